#include "registry/actors/host_meter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "raregistry/registry/top/top.pb.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kMeterWindow = raft::Millis(5'000);
constexpr raft::Duration kIdleReportInterval = raft::Millis(60'000);
constexpr raft::Duration kReportIntervalMax = raft::Millis(300'000);
// For all healthy hosts of a type. Reports shorten the nodes' recordings.
constexpr int64_t kFleetBytesPerSecond = 4096;
constexpr size_t kMeterReportBytesMax = 2048;
constexpr raft::Duration kRankedAsSlow = raft::Millis(100);
// Every warning about a key needs a refusal, or a handler or wait this long.
constexpr uint64_t kTroubleMicros = 250'000;
// Even with the longest texts, these leave room for the busiest key.
constexpr size_t kHungRowsMax = 4;
constexpr size_t kSlowRowsMax = 3;
constexpr size_t kBusyRowsMax = 5;

// Dividing by a power of two is exact, and so the same on every machine.
float RateIn(raft::Duration window, uint64_t count) {
  const uint64_t scaled =
      count * 256'000'000 / std::max(window, kMeterWindow).value();
  return static_cast<float>(scaled) / 256;
}

void AddKeyRow(const Ranking::Row& row, raft::Duration window,
               top::HostReport* report) {
  const uint64_t runs = std::max<uint64_t>(row.times.runs, 1);
  top::KeyLoad* key = report->add_keys();
  key->set_key(row.key);
  key->set_method(row.label);
  key->set_calls_per_second(RateIn(window, row.count));
  key->set_handler_micros(row.times.run_micros / runs);
  key->set_wait_micros(row.times.wait_micros / runs);
  key->set_caller_session(row.caller);
  if (std::max(key->handler_micros(), key->wait_micros()) >= kTroubleMicros) {
    report->set_troubled(true);
  }
}

// A key and method that are in both rankings get one row. A few slow runs among
// many quick ones do not make that handler slow, unless they fill half of the
// window.
void AddKeyRows(std::vector<Ranking::Row> slow, std::vector<Ranking::Row> busy,
                raft::Duration window, top::HostReport* report) {
  for (Ranking::Row& row : slow) {
    const auto same = std::ranges::find_if(busy, [&](const Ranking::Row& one) {
      return one.key == row.key && one.label == row.label;
    });
    if (same != busy.end()) {
      if (2 * row.times.runs < same->times.runs &&
          std::cmp_less(2 * row.times.run_micros, window.value())) {
        row = *same;
      }
      row.count = std::max(row.count, same->count);
      busy.erase(same);
    }
    AddKeyRow(row, window, report);
  }
  busy.resize(std::min(busy.size(), kBusyRowsMax));
  for (const Ranking::Row& row : busy) AddKeyRow(row, window, report);
}

void AddHungRows(std::vector<HostCondition::Handler> hung, raft::Time now,
                 top::HostReport* report) {
  std::ranges::sort(hung, {}, [](const HostCondition::Handler& one) {
    return std::pair(one.running.since, one.running.activation);
  });
  hung.resize(std::min(hung.size(), kHungRowsMax));
  for (const HostCondition::Handler& one : hung) {
    const char* hook = one.stopping ? "(stop)" : "(start)";
    top::KeyLoad* key = report->add_keys();
    key->set_key(Ranking::Shortened(one.key));
    key->set_method(one.running.method.empty() ? hook : one.running.method);
    key->set_hung_micros((now - one.running.since).value());
    report->set_troubled(true);
  }
}

raft::Duration IntervalAfter(const top::HostReport& report, size_t hosts) {
  if (report.troubled()) return kMeterWindow;
  const auto bytes = static_cast<int64_t>(hosts * report.ByteSizeLong());
  return std::clamp(raft::Millis(bytes * 1'000 / kFleetBytesPerSecond),
                    report.keys().empty() ? kIdleReportInterval : kMeterWindow,
                    kReportIntervalMax);
}

}  // namespace

void HostMeter::NoteRun(const Call& call, raft::Duration took,
                        raft::Duration waited, const Env& env) {
  if (!env.options.reports) return;
  ++calls_;
  const auto rank = [&](Ranking& ranking, uint64_t weight) {
    Ranking::Times* times =
        ranking.Add(call.key, weight, call.method, call.caller.value());
    if (times == nullptr) return;
    ++times->runs;
    times->run_micros += took.value();
    times->wait_micros += std::max<int64_t>(waited.value(), 0);
  };
  rank(busy_, 1);
  if (took >= kRankedAsSlow) rank(slow_, took.value());
}

void HostMeter::NoteRefused(const Call& call, std::string_view cause,
                            const Env& env) {
  if (!env.options.reports) return;
  ++calls_;
  ++refused_;
  busy_.Add(call.key, 1, call.method, call.caller.value());
  causes_.Add(cause.substr(0, cause.find(" (see ")));  // Advice would not fit.
}

std::string HostMeter::TakeReport(const std::string& type,
                                  const HostCondition& condition, Route route,
                                  raft::Time now) {
  const raft::Duration window = now - window_start_;
  if (window < kMeterWindow && route.session == route_.session) return "";
  window_start_ = now;
  top::HostReport report;
  report.set_type(type);
  report.set_session(route.session.value());
  report.set_troubled(refused_ > 0);
  report.set_calls_per_second(RateIn(window, std::exchange(calls_, 0)));
  report.set_refused_per_second(RateIn(window, std::exchange(refused_, 0)));
  for (const auto& cause : causes_.Top(1)) report.set_refusal_cause(cause.key);
  AddHungRows(condition.hung(), now, &report);
  AddKeyRows(slow_.Top(kSlowRowsMax), busy_.Top(SIZE_MAX), window, &report);
  for (Ranking* ranking : {&busy_, &slow_, &causes_}) ranking->Clear();

  // The shorter interval applies, so that trouble and its end are both reported
  // at the end of their window.
  const raft::Duration interval = IntervalAfter(report, condition.peers() + 1);
  if (route == route_ && now - sent_ < std::min(interval, interval_)) return "";
  route_ = route;
  sent_ = now;
  interval_ = interval;
  report.set_interval_millis(static_cast<uint32_t>(interval.value() / 1'000));
  while (report.ByteSizeLong() > kMeterReportBytesMax) {
    report.mutable_keys()->RemoveLast();
  }
  return report.SerializeAsString();
}

}  // namespace raregistry::registry

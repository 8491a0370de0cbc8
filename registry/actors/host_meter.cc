#include "registry/actors/host_meter.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "raregistry/registry/meters/top.pb.h"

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
constexpr size_t kJobRowsMax = 2;
constexpr size_t kFailingRowsMax = 1;
// A slow message matters only if messages wait this long, or calls wait for it.
constexpr raft::Duration kTroubleMessageWait = raft::Millis(5'000);
// One call is refused repeatedly until its timeout, which is 5 s by default.
constexpr raft::Duration kLastingRefusals = raft::Millis(6'000);
constexpr uint64_t kLastingRefusalsMin = 10;
constexpr raft::Duration kRepeatedRefusal = raft::Millis(2'500);
constexpr raft::Duration kRefusalGapMax = raft::Millis(15'000);

// Dividing by a power of two is exact, and so the same on every machine.
float RateIn(raft::Duration window, uint64_t count) {
  const uint64_t scaled =
      count * 256'000'000 / std::max(window, kMeterWindow).value();
  return static_cast<float>(scaled) / 256;
}

uint64_t MeanWait(const Ranking::Row& row) {
  return row.times.wait_micros / std::max<uint64_t>(row.times.runs, 1);
}

top::KeyLoad LoadOfKey(const Ranking::Row& row, raft::Duration window) {
  top::KeyLoad key;
  key.set_key(row.key);
  key.set_method(row.label);
  key.set_calls_per_second(RateIn(window, row.count));
  key.set_handler_micros(row.times.run_micros /
                         std::max<uint64_t>(row.times.runs, 1));
  key.set_wait_micros(MeanWait(row));
  key.set_caller_session(row.caller);
  return key;
}

void AddKeyRow(const Ranking::Row& row, raft::Duration window,
               top::HostReport* report) {
  const top::KeyLoad& key = *report->add_keys() = LoadOfKey(row, window);
  if (std::max(key.handler_micros(), key.wait_micros()) >= kTroubleMicros) {
    report->set_troubled(true);
  }
}

// The wait of a slow message's row is that of the calls to its key. A
// subscription may just follow the job.
void AddJobRows(const std::vector<Ranking::Row>& jobs,
                const std::vector<Ranking::Row>& busy, raft::Duration window,
                top::HostReport* report) {
  for (const Ranking::Row& job : jobs) {
    top::KeyLoad& key = *report->add_keys() = LoadOfKey(job, window);
    key.set_message_wait_micros(key.wait_micros());
    const auto calls = std::ranges::find(busy, job.key, &Ranking::Row::key);
    const bool called =
        calls != busy.end() &&
        CallSource::FromWire(calls->caller) != HostMeter::kSubscriptions;
    key.set_wait_micros(called ? MeanWait(*calls) : 0);
    if (std::cmp_greater_equal(key.message_wait_micros(),
                               kTroubleMessageWait.value())) {
      report->set_troubled(true);
    }
  }
}

void AddFailingRows(const CallMeter& failures, raft::Time now,
                    top::HostReport* report) {
  std::vector<top::FailingCalls> methods;
  failures.AddTo(now, &methods);
  CallMeter::KeepWorst(kFailingRowsMax, &methods);
  for (top::FailingCalls& calls : methods) {
    calls.clear_key();
    *report->add_failing() = std::move(calls);
    report->set_troubled(true);
  }
}

void RankRun(const HostMeter::Call& call, uint64_t weight, raft::Duration took,
             raft::Duration waited, Ranking* ranking) {
  Ranking::Times* times =
      ranking->Add(call.key, weight, call.method, call.caller.ToWire());
  if (times == nullptr) return;
  ++times->runs;
  times->run_micros += took.value();
  times->wait_micros += std::max<int64_t>(waited.value(), 0);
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

// A job may be merely slow. The node knows whether other messages wait for it.
void AddHungRows(const HostCondition& condition, raft::Time now,
                 top::HostReport* report) {
  std::vector<HostCondition::Handler> hung = condition.hung();
  std::ranges::sort(hung, {}, [](const HostCondition::Handler& one) {
    return std::tuple(one.job, one.running.since, one.running.activation);
  });
  hung.resize(std::min(hung.size(), kHungRowsMax));
  for (const HostCondition::Handler& one : hung) {
    const char* hook = one.stopping ? "(stop)" : "(start)";
    top::KeyLoad* key = report->add_keys();
    key->set_key(Ranking::Shortened(one.key));
    key->set_method(one.running.method.empty() ? hook : one.running.method);
    key->set_hung_micros((now - one.running.since).value());
    if (one.job && !condition.stuck()) {
      key->set_caller_session(HostMeter::kMessages.ToWire());
    }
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

void HostMeter::Count(CallSource caller, bool failed) {
  ++calls_;
  if (failed) ++failed_;
  if (caller_votes_ == 0 && caller != caller_) {
    caller_ = caller;
    caller_calls_ = 0;
  }
  if (caller == caller_) ++caller_calls_;
  caller_votes_ = caller == caller_ ? caller_votes_ + 1 : caller_votes_ - 1;
}

void HostMeter::NoteRun(const Call& call, raft::Duration took,
                        raft::Duration waited, const Env& env,
                        const CallMeter::Result& result) {
  if (!env.options.reports) return;
  Count(call.caller, result.error != Error::kOk);
  RankRun(call, 1, took, waited, &busy_);
  if (took >= kRankedAsSlow) RankRun(call, took.value(), took, waited, &slow_);
  // An exception is one of a subscription's ordinary responses.
  if (call.caller == kSubscriptions) return;
  failures_.Note({"", call.key, call.method}, result, env.now);
}

// The nodes know which messages keep failing.
void HostMeter::NoteMessage(std::string_view key, const ActorMessage& message,
                            const ActorResult& result, const Env& env) {
  if (!env.options.reports) return;
  const Call call{key, message.method, kMessages};
  Count(kMessages, result.failed());
  const raft::Duration took = result.took;
  if (took < kRankedAsSlow) return RankRun(call, 1, took, {}, &busy_);
  raft::Duration waited;
  if (env.clock_offset != raft::Duration(0)) {
    waited = std::max(raft::Duration(0), (env.now + env.clock_offset) -
                                             (message.waits_since() + took));
  }
  RankRun(call, took.value() + waited.value(), took, waited, &jobs_);
}

void HostMeter::NoteRefused(const Call& call, std::string_view cause,
                            const Env& env) {
  if (!env.options.reports) return;
  ++calls_;
  ++refused_;
  if (env.now - last_refusal_ > kRefusalGapMax) series_ = 0;
  if (series_ == 0) first_refusal_ = env.now;
  // An activation has no caller, and one call retries it many times.
  if (series_ == 0 || call.caller != CallSource() || call.key != counted_key_ ||
      env.now - counted_at_ >= kRepeatedRefusal) {
    ++series_;
    counted_key_ = call.key;
    counted_at_ = env.now;
  }
  last_refusal_ = env.now;
  busy_.Add(call.key, 1, call.method, call.caller.ToWire());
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
  begun_ = begun_.value_or(now);
  report.set_uptime_micros(std::max<int64_t>((now - *begun_).value(), 1));
  report.set_troubled(refused_ > 0);
  const bool lasting = refused_ > 0 && series_ >= kLastingRefusalsMin &&
                       last_refusal_ >= first_refusal_ + kLastingRefusals;
  report.set_refusals(lasting ? top::HostReport::LASTING
                              : top::HostReport::BRIEF);
  caller_votes_ = 0;
  if (2 * std::exchange(caller_calls_, 0) > calls_ - refused_) {
    report.set_caller_session(caller_.ToWire());
  }
  report.set_calls_per_second(RateIn(window, std::exchange(calls_, 0)));
  report.set_refused_per_second(RateIn(window, std::exchange(refused_, 0)));
  report.set_failed_per_second(RateIn(window, std::exchange(failed_, 0)));
  for (const auto& cause : causes_.Top(1)) report.set_refusal_cause(cause.key);
  AddFailingRows(failures_, now, &report);
  AddHungRows(condition, now, &report);
  const std::vector<Ranking::Row> busy = busy_.Top(SIZE_MAX);
  AddKeyRows(slow_.Top(kSlowRowsMax), busy, window, &report);
  AddJobRows(jobs_.Top(kJobRowsMax), busy, window, &report);
  for (Ranking* ranking : {&busy_, &slow_, &jobs_, &causes_}) ranking->Clear();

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

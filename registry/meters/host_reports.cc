#include "registry/meters/host_reports.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "registry/meters/call_source.h"
#include "registry/meters/program_meter.h"
#include "registry/meters/ranking.h"

namespace raregistry::registry {
namespace {

constexpr size_t kReportBytesMax = 2 << 10;
constexpr int kReportKeysMax = 32;
constexpr int kReportTargetsMax = 8;
constexpr uint32_t kIntervalMillisMax = 300'000;
// A response lists hosts up to this size, and their keys up to half of it.
constexpr size_t kListedBytesMax = 128 << 10;
// Viewers ignore shorter waits of messages.
constexpr uint64_t kBurstMicros = 5'000'000;

// False for NaN too.
bool IsRate(float rate) { return rate >= 0 && rate <= 1e9F; }

std::string NameOfCaller(const StateMachine& state, uint64_t caller_session) {
  const CallSource caller = CallSource::FromWire(caller_session);
  switch (caller.kind) {
    case CallSource::Kind::kUnknown:
      break;
    case CallSource::Kind::kProgram:
      return NameOfSession(state, caller.session);
    case CallSource::Kind::kSubscriptions:
      return "subscriptions";
    case CallSource::Kind::kMessages:
      return "messages and timers";
  }
  return "";
}

// Clearing the text instead would keep the unknown fields of a newer program.
top::FailingCalls FiguresOf(const top::FailingCalls& calls) {
  top::FailingCalls out;
  out.set_calls(calls.calls());
  out.set_failed(calls.failed());
  out.set_millis(calls.millis());
  out.set_error(calls.error());
  return out;
}

top::HostReport FiguresOf(const top::HostReport& report) {
  top::HostReport out;
  out.set_interval_millis(report.interval_millis());
  out.set_troubled(report.troubled());
  out.set_calls_per_second(report.calls_per_second());
  out.set_refused_per_second(report.refused_per_second());
  out.set_failed_per_second(report.failed_per_second());
  out.set_refusals(report.refusals());
  out.set_uptime_micros(report.uptime_micros());
  for (const top::FailingCalls& calls : report.failing()) {
    *out.add_failing() = FiguresOf(calls);
  }
  for (const top::KeyLoad& key : report.keys()) {
    top::KeyLoad* added = out.add_keys();
    added->set_calls_per_second(key.calls_per_second());
    added->set_handler_micros(key.handler_micros());
    added->set_hung_micros(key.hung_micros());
    added->set_wait_micros(key.wait_micros());
    added->set_message_wait_micros(key.message_wait_micros());
    const CallSource caller = CallSource::FromWire(key.caller_session());
    if (caller.kind != CallSource::Kind::kProgram) {
      added->set_caller_session(caller.ToWire());
    }
  }
  return out;
}

// Equal names get equal placeholders, so that the viewer can group reports.
std::string PlaceholderOf(const StateMachine& state, const std::string& name) {
  const Revision hosts = state.TypeOf(name + std::string(kActorHostsSuffix));
  return std::to_string(
      (hosts != Revision() ? hosts : state.TypeOf(name)).value());
}

// How long messages have waited for a running actor, or for a free thread.
raft::Duration WaitBehind(const StateMachine& state, const std::string& name,
                          const std::string& key, ClusterTime now) {
  constexpr int kVisitsMax = 16;
  const MessageStore& messages = state.messages();
  const Revision type = state.TypeOf(name);
  if (!messages.Has(type)) return {};
  std::vector<ClusterTime> due;
  int visits = 0;
  messages.ForEachAfter(
      type, {.key = key},
      [&](const std::string& owner, const ActorMessage& message) {
        if (owner != key) return false;
        if (message.IsDue(now)) due.push_back(message.waits_since());
        return ++visits < kVisitsMax;
      });
  std::ranges::sort(due);
  // The oldest is the one that runs.
  ClusterTime since = due.size() > 1 ? std::min(due[1], now) : now;
  for (const auto line : {MessageStore::kImmediate, MessageStore::kTimed}) {
    const MessageStore::Actors& waiting = messages.ActorsIn(type, line);
    if (waiting.empty()) continue;
    since = std::min(since, waiting.begin()->second.first->waits_since());
  }
  return now - since;
}

// The due messages of one actor type.
class Backlog {
 public:
  // Visits only the actors that have due messages, and at most `visits` of
  // their messages.
  Backlog(const StateMachine& state, const std::string& name, ClusterTime now,
          size_t visits)
      : visits_(visits) {
    const MessageStore& messages = state.messages();
    const Revision type = state.TypeOf(name);
    if (!messages.Has(type)) return;
    running_ = messages.ActorsIn(type, MessageStore::kTaken).size();
    std::set<std::string_view> seen;
    for (size_t i = 0; i < MessageStore::kLines; ++i) {
      const auto line = static_cast<MessageStore::Line>(i);
      for (const auto& [position, actor] : messages.ActorsIn(type, line)) {
        if (visits_ == 0 || !actor.first->IsDue(now)) break;
        if (!seen.insert(*actor.key).second) continue;
        AddActor(messages, type, actor, now);
      }
    }
  }

  size_t visits_left() const { return visits_; }

  // The type's hosts finish `per_second` messages, and `job` is a slow one.
  bool EndsSoon(double per_second, const top::KeyLoad& job) const {
    const double of_key =
        1e6 / static_cast<double>(std::max<uint64_t>(job.handler_micros(), 1));
    const double of_threads =
        of_key * static_cast<double>(std::max<size_t>(running_, 1));
    return visits_ > 0 && all_.EndsSoon(std::max(per_second, of_threads)) &&
           (fullest_.count < 2 || fullest_.EndsSoon(of_key));
  }

 private:
  // The scan leaves an actor after this many messages that are not due.
  static constexpr int kPendingMax = 16;
  static constexpr double kInflowSeconds = 3;
  static constexpr double kWaitSecondsMax = 120;

  struct Queue {
    double count = 0;
    double inflow = 0;  // Per second.
    double oldest_seconds = 0;

    void Add(raft::Duration waited) {
      const double seconds = static_cast<double>(waited.value()) / 1e6;
      ++count;
      if (seconds < kInflowSeconds) inflow += 1 / kInflowSeconds;
      oldest_seconds = std::max(oldest_seconds, seconds);
    }
    // Half of the pace counts, because a host's rate includes its calls, and a
    // handler's time excludes the commits.
    bool EndsSoon(double pace) const {
      return pace / 2 > inflow &&
             oldest_seconds + count / (pace / 2 - inflow) <= kWaitSecondsMax;
    }
  };

  void AddActor(const MessageStore& messages, Revision type,
                const MessageStore::Waiting& actor, ClusterTime now) {
    Queue of_key;
    const auto add = [&](const ActorMessage& message) {
      of_key.Add(now - message.waits_since());
      all_.Add(now - message.waits_since());
    };
    add(*actor.first);
    if (--visits_ == 0) return;
    int pending = 0;
    messages.ForEachAfter(
        type, {*actor.key, actor.first->id},
        [&](const std::string& owner, const ActorMessage& message) {
          if (owner != *actor.key) return false;
          if (message.IsDue(now)) {
            add(message);
          } else {
            ++pending;
          }
          return --visits_ > 0 && pending <= kPendingMax;
        });
    if (of_key.count > fullest_.count) fullest_ = of_key;
  }

  Queue all_;
  Queue fullest_;       // Of one key.
  size_t running_ = 0;  // The actors whose messages a host has taken.
  size_t visits_;       // Left. With none, the counts are incomplete.
};

// A burst of messages is no trouble while the hosts work it off, so the viewer
// does not get its waits.
void ClearWaitsOfBursts(const StateMachine& state, ClusterTime now,
                        top::NodeReport* out) {
  constexpr size_t kVisitsMax = 20'000;  // For all types together.
  const auto waits = [](const top::KeyLoad& key) {
    return key.hung_micros() == 0 && key.message_wait_micros() >= kBurstMicros;
  };
  std::map<std::string, double> paces;
  std::set<std::string> waiting;
  for (const top::Host& host : out->hosts()) {
    double of_listed_keys = 0;
    for (const top::KeyLoad& key : host.report().keys()) {
      if (!waits(key)) continue;
      waiting.insert(host.type());
      of_listed_keys += key.calls_per_second();
    }
    const bool mostly_messages =
        CallSource::FromWire(host.report().caller_session()).kind ==
        CallSource::Kind::kMessages;
    paces[host.type()] +=
        mostly_messages ? host.report().calls_per_second() : of_listed_keys;
  }
  // Half of the visits are reserved for the types in equal shares.
  std::map<std::string, Backlog> backlogs;
  size_t spare = kVisitsMax / 2;
  for (const std::string& type : waiting) {
    const size_t visits = spare + kVisitsMax / 2 / waiting.size();
    spare = backlogs.try_emplace(type, state, type, now, visits)
                .first->second.visits_left();
  }
  for (top::Host& host : *out->mutable_hosts()) {
    for (top::KeyLoad& key : *host.mutable_report()->mutable_keys()) {
      if (waits(key) &&
          backlogs.at(host.type()).EndsSoon(paces[host.type()], key)) {
        key.clear_message_wait_micros();
      }
    }
  }
}

top::Host* ListHost(const StateMachine& state, const std::string& type,
                    uint64_t session, top::NodeReport* out) {
  top::Host* host = out->add_hosts();
  host->set_type(type);
  host->set_session(session);
  host->set_name(NameOfSession(state, session));
  return host;
}

}  // namespace

std::optional<top::HostReport> HostReports::Parse(const std::string& bytes) {
  top::HostReport report;
  if (bytes.size() > kReportBytesMax || !report.ParseFromString(bytes) ||
      report.keys_size() > kReportKeysMax ||
      !IsRate(report.calls_per_second()) ||
      !IsRate(report.refused_per_second()) ||
      !IsRate(report.failed_per_second()) ||
      report.failing_size() > kReportTargetsMax) {
    return std::nullopt;
  }
  for (const top::KeyLoad& key : report.keys()) {
    if (!IsRate(key.calls_per_second())) return std::nullopt;
  }
  return report;
}

void HostReports::Redact(const StateMachine& state, top::NodeReport* out) {
  for (top::Host& host : *out->mutable_hosts()) {
    host.set_type(PlaceholderOf(state, host.type()));
    host.clear_name();
    if (host.has_report()) *host.mutable_report() = FiguresOf(host.report());
  }
  for (std::string& type : *out->mutable_hostless_types()) {
    type = PlaceholderOf(state, type);
  }
  for (top::CallerReport& caller : *out->mutable_callers()) {
    top::CallerReport figures;
    figures.set_id(caller.id());
    figures.set_age_micros(caller.age_micros());
    for (const top::FailingCalls& calls : caller.failing()) {
      top::FailingCalls& added = *figures.add_failing() = FiguresOf(calls);
      added.set_registry(PlaceholderOf(state, calls.registry()));
    }
    for (const top::HungServer& hung : caller.hung()) {
      figures.add_hung()->set_micros(hung.micros());
    }
    caller = std::move(figures);
  }
}

void HostReports::Add(top::HostReport report, raft::Time now) {
  const std::pair key(report.session(), report.type());
  if (reports_.size() == kReportsMax && !reports_.contains(key)) {
    if (!report.troubled()) return;
    const auto healthy = std::ranges::find_if(reports_, [](const auto& entry) {
      return !entry.second.report.troubled();
    });
    if (healthy == reports_.end()) return;
    reports_.erase(healthy);
  }
  reports_[key] = {std::move(report), now};
}

void HostReports::Expire(const StateMachine& state, raft::Time now) {
  std::erase_if(reports_, [&](const auto& entry) {
    const auto& [report, received] = entry.second;
    const int64_t interval =
        std::min(report.interval_millis(), kIntervalMillisMax);
    return now - received > raft::Millis(3 * interval) ||
           !state.HasSession(SessionId(report.session()));
  });
}

void HostReports::AddTo(const StateMachine& state, raft::Time now,
                        top::NodeReport* out, ClusterTime cluster_time) const {
  std::vector<const Entry*> order;
  order.reserve(reports_.size());
  for (const auto& [key, entry] : reports_) order.push_back(&entry);
  std::ranges::sort(order, std::greater(), [](const Entry* entry) {
    return std::pair(entry->report.troubled(),
                     entry->report.calls_per_second());
  });
  size_t bytes = 0;
  for (const Entry* entry : order) {
    if (bytes > kListedBytesMax) break;
    top::Host* host =
        ListHost(state, entry->report.type(), entry->report.session(), out);
    host->set_age_micros((now - entry->received).value());
    top::HostReport& report = *host->mutable_report() = entry->report;
    if (bytes > kListedBytesMax / 2) report.clear_keys();
    for (top::KeyLoad& key : *report.mutable_keys()) {
      key.set_caller(NameOfCaller(state, key.caller_session()));
      // A shortened key finds no messages.
      if (key.hung_micros() == 0 || key.key().size() > Ranking::kTextBytesMax) {
        continue;
      }
      key.set_message_wait_micros(
          1 +
          WaitBehind(state, report.type(), key.key(), cluster_time).value());
    }
    report.set_caller(NameOfCaller(state, report.caller_session()));
    bytes += host->ByteSizeLong();
  }
  ClearWaitsOfBursts(state, cluster_time, out);
  size_t registered = 0;
  size_t visited = 0;
  for (const auto& [created, hosts] : state.registries()) {
    const std::string& name = hosts.name();
    if (!name.ends_with(kActorHostsSuffix) ||
        hosts.kind() != RegistryKind::kDuplicate) {
      continue;
    }
    const std::string type(name, 0, name.size() - kActorHostsSuffix.size());
    registered += hosts.registrations();
    hosts.ForEachUnder(kActorHostsKey, [&](const Record& record) {
      if (++visited > 2 * kReportsMax || bytes > kListedBytesMax) return false;
      const uint64_t session = record.pid().session.value();
      if (!state.Ended(record) && !reports_.contains({session, type})) {
        bytes += ListHost(state, type, session, out)->ByteSizeLong();
      }
      return true;
    });
  }
  if (visited > 2 * kReportsMax || bytes > kListedBytesMax) {
    const size_t listed = out->hosts_size();
    out->set_hosts_omitted(
        static_cast<uint32_t>(std::max({registered, size(), listed}) - listed));
  }
}

}  // namespace raregistry::registry

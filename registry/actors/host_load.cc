#include "registry/actors/host_load.h"

#include <algorithm>
#include <set>

namespace raregistry::registry {
namespace {

constexpr raft::Duration kBatchTimeMax = raft::Millis(500);
// Beyond so many callers, a method forgets their times and learns them again.
constexpr size_t kTimedCallersMax = 1'024;
// Stands for the time of a caller whose calls have only been shed so far.
constexpr raft::Duration kOnlyShed(-1);

}  // namespace

HostLoad::HostLoad(const HostActors& settings) {
  std::set<std::string> names(settings.methods.begin(), settings.methods.end());
  names.insert(settings.reads.begin(), settings.reads.end());
  names.insert("");
  for (const std::string& name : names) {
    methods_.push_back({{name}, std::ranges::count(settings.reads, name) > 0});
  }
}

size_t HostLoad::FindMethod(const std::string& name) const {
  const auto found = std::ranges::partition_point(
      methods_, [&](const Method& one) { return one.counts.method < name; });
  return found != methods_.end() && found->counts.method == name
             ? found - methods_.begin()
             : kUnknownMethod;
}

std::vector<MethodCounts> HostLoad::Counts() const {
  std::vector<MethodCounts> counts;
  counts.reserve(methods_.size());
  for (const Method& method : methods_) counts.push_back(method.counts);
  return counts;
}

void HostLoad::NoteRun(size_t method, const ActorResult& result) {
  methods_[method].counts.handler_us += result.took.value();
  if (result.status != ActorResult::Status::kNotRun) {
    methods_[method].times.Add(result.took);
  }
}

raft::Duration HostLoad::FirstTime(size_t method, SessionId caller,
                                   raft::Duration timeout) const {
  const Method& one = methods_[method];
  const auto own = one.first_time_of.find(caller.value());
  const bool is_new = own == one.first_time_of.end();
  if (!is_new && own->second != kOnlyShed) return own->second;
  // A new caller whose quick calls were taken for slow ones could be refused
  // again and again, so that the host would never learn better.
  return !is_new || 2 * one.first_time.value() > timeout.value()
             ? std::min(one.first_time, kBatchTime)
             : one.first_time;
}

bool HostLoad::HasTimed(size_t method, SessionId caller) const {
  const auto& times = methods_[method].first_time_of;
  const auto own = times.find(caller.value());
  return own != times.end() && own->second != kOnlyShed;
}

void HostLoad::NoteFirstRun(size_t method, SessionId caller,
                            raft::Duration took) {
  const auto update = [took](raft::Duration* average) {
    *average = raft::Duration((3 * average->value() + took.value()) / 4);
  };
  Method& one = methods_[method];
  update(&one.first_time);
  if (one.first_time_of.size() > kTimedCallersMax) one.first_time_of.clear();
  raft::Duration& own =
      one.first_time_of.try_emplace(caller.value(), took).first->second;
  if (own == kOnlyShed) own = took;
  update(&own);
}

void HostLoad::NoteShed(size_t method, SessionId caller) {
  Method& one = methods_[method];
  if (one.first_time_of.size() > kTimedCallersMax) one.first_time_of.clear();
  one.first_time_of.try_emplace(caller.value(), kOnlyShed);
}

// A request that returns to its caller will arrive again, here or elsewhere.
void HostLoad::NoteEnded(size_t method, CallOutcome outcome,
                         raft::Duration latency) {
  MethodCounts& counts = methods_[method].counts;
  --counts.queued;
  if (outcome == CallOutcome::kNoProcess || outcome == CallOutcome::kRetry) {
    return;
  }
  if (outcome == CallOutcome::kFull) {
    ++counts.refused;
    return;
  }
  ++(outcome == CallOutcome::kReplied ? counts.succeeded : counts.failed);
  const int64_t us = latency.value();
  counts.latency_us += us;
  ++counts.latencies[std::ranges::lower_bound(kActorLatencyBoundsUs, us) -
                     kActorLatencyBoundsUs.begin()];
}

void HostLoad::NoteMessage(size_t method, const ActorResult& result,
                           raft::Duration latency) {
  NoteQueued(method);
  NoteRun(method, result);
  NoteEnded(method,
            result.ok() ? CallOutcome::kReplied : CallOutcome::kRejected,
            latency);
}

raft::Time HostLoad::LatestStart(size_t method,
                                 std::optional<raft::Duration> own,
                                 raft::Time arrived, raft::Time deadline,
                                 raft::Time now) const {
  RunTimes estimate = times(method);
  if (own.has_value() && *own < estimate.usual()) estimate.Add(*own);
  return estimate.LatestStart(arrived, deadline, now < overloaded_until_,
                              commit_time());
}

// Commits should take at most a tenth of a busy actor's time.
raft::Duration HostLoad::BatchTime(raft::Duration earned) const {
  return std::clamp(
      std::max(earned, raft::Duration(10 * commit_time().value())), kBatchTime,
      kBatchTimeMax);
}

}  // namespace raregistry::registry

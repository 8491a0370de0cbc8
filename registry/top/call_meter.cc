#include "registry/top/call_meter.h"

#include <algorithm>
#include <utility>

#include "raregistry/registry/top/top.pb.h"
#include "registry/top/ranking.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kStreakWindow = raft::Millis(5'000);
// Longer than a restart or a failover, which may fail calls too.
constexpr raft::Duration kLastingAfter = raft::Millis(8'000);
// A target counts as failing for this long after its last failure.
constexpr raft::Duration kFailingFor = raft::Millis(12'000);
// The failures of a program that calls once a minute still form a streak.
constexpr raft::Duration kStreakMemory = raft::Millis(65'000);
// An application's error has the weight 1. Calls keep failing if the weight
// reaches a third of the calls, and recover below a quarter.
constexpr int64_t kWeightOfFault = 3;
// Subtracted from the weight, so that bad luck in a few calls is no trouble.
constexpr int64_t kWeightOfChance = 4;
constexpr int64_t kFailuresMin = 3;
constexpr int64_t kPastCallsKept = 16;
constexpr size_t kMeteredRegistriesMax = 32;
constexpr size_t kOwnStreaksMax = 8;  // in one registry
constexpr size_t kCausesMax = 3;
constexpr size_t kCauseBytesMax = 256;

// One more byte lets Ranking::Shortened mark the cut.
std::string_view Bounded(std::string_view name) {
  return name.substr(0, Ranking::kTextBytesMax + 1);
}

uint32_t Saturated(int64_t value) {
  return static_cast<uint32_t>(std::clamp<int64_t>(value, 1, UINT32_MAX));
}

}  // namespace

bool CallMeter::Streak::IsOver(raft::Time now) const {
  return now - last_failure > kStreakMemory ||
         (now - window_begun >= kStreakWindow &&
          4 * window.weight < window.calls);
}

void CallMeter::Streak::EndWindow(raft::Time now) {
  const int64_t divisor = past.calls > kPastCallsKept ? 2 : 1;
  past = {past.calls / divisor + window.calls,
          past.failed / divisor + window.failed,
          past.weight / divisor + window.weight};
  past_time = (now - window_begun) + past_time.value() / divisor;
  for (Cause& cause : causes) cause.count /= 2;
  window = {};
  window_begun = now;
}

// A new cause inherits the count of the rarest, so a common one is never lost.
void CallMeter::Streak::AddCause(const Result& result) {
  const std::string_view text = result.text.substr(0, kCauseBytesMax);
  auto cause = std::ranges::find_if(causes, [&](const Cause& one) {
    return one.error == result.error && one.text == text;
  });
  if (cause == causes.end()) {
    if (causes.size() < kCausesMax) causes.emplace_back();
    cause = std::ranges::min_element(causes, {}, &Cause::count);
    cause->error = result.error;
    cause->text = text;
  }
  ++cause->count;
}

// The current window must be bad too, or one late failure would revive a burst.
bool CallMeter::Streak::KeepsFailing() const {
  return last_failure - begun >= kLastingAfter &&
         past.failed + window.failed >= kFailuresMin &&
         4 * window.weight >= window.calls &&
         3 * (past.weight + window.weight - kWeightOfChance) >=
             past.calls + window.calls;
}

CallMeter::Streak* CallMeter::Find(const Target& target, bool may_begin,
                                   raft::Time now) {
  auto registry = streaks_.find(Bounded(target.registry));
  if (registry == streaks_.end()) {
    if (!may_begin || streaks_.size() == kMeteredRegistriesMax) return nullptr;
    registry = streaks_.emplace(Bounded(target.registry), Streaks()).first;
  }
  Streaks& streaks = registry->second;
  std::string_view name =
      Bounded(target.method.empty() ? target.key : target.method);
  auto found = streaks.find(name);
  if (found != streaks.end()) return &found->second;
  if (!may_begin || streaks.size() >= kOwnStreaksMax) name = {};
  found = streaks.find(name);
  if (found != streaks.end()) return &found->second;
  if (!may_begin) return nullptr;
  return &streaks.emplace(name, Streak{now, now, now}).first->second;
}

void CallMeter::Count(const Target& target, const Result& result,
                      raft::Time now) {
  if (now >= sweep_at_) Sweep(now);
  const bool failed = result.error != Error::kOk;
  Streak* streak = Find(target, failed, now);
  if (streak != nullptr && streak->IsOver(now)) {
    Sweep(now);
    streak = Find(target, failed, now);
  }
  if (streak == nullptr) return;
  if (now - streak->window_begun >= kStreakWindow) streak->EndWindow(now);
  ++streak->window.calls;
  if (!failed) return;
  ++streak->window.failed;
  streak->window.weight += result.of_application ? 1 : kWeightOfFault;
  streak->key = Bounded(target.key);
  streak->method = Bounded(target.method);
  streak->AddCause(result);
  const raft::Time before = std::exchange(streak->last_failure, now);
  streak->lasts =
      (streak->lasts && now - before < kFailingFor) || streak->KeepsFailing();
  if (streak->lasts) failing_until_ = now + kFailingFor;
}

void CallMeter::Sweep(raft::Time now) {
  sweep_at_ = now + kStreakWindow;
  failing_until_ = {};
  for (auto& [registry, streaks] : streaks_) {
    std::erase_if(streaks,
                  [now](const auto& one) { return one.second.IsOver(now); });
    for (const auto& [name, streak] : streaks) {
      if (!streak.lasts) continue;
      failing_until_ =
          std::max(failing_until_, streak.last_failure + kFailingFor);
    }
  }
  std::erase_if(streaks_, [](const auto& one) { return one.second.empty(); });
}

void CallMeter::AddTo(raft::Time now,
                      std::vector<top::FailingCalls>* out) const {
  for (const auto& [registry, streaks] : streaks_) {
    for (const auto& [name, streak] : streaks) {
      if (!streak.lasts || streak.IsOver(now) ||
          now - streak.last_failure >= kFailingFor) {
        continue;
      }
      top::FailingCalls& added = out->emplace_back();
      added.set_registry(Ranking::Shortened(registry));
      added.set_method(Ranking::Shortened(streak.method));
      added.set_key(Ranking::Shortened(streak.key));
      added.set_several(name.empty());
      added.set_calls(Saturated(streak.past.calls + streak.window.calls));
      added.set_failed(Saturated(streak.past.failed + streak.window.failed));
      added.set_millis(Saturated(
          ((now - streak.window_begun).value() + streak.past_time.value()) /
          1'000));
      const Cause& cause =
          *std::ranges::max_element(streak.causes, {}, &Cause::count);
      added.set_error(static_cast<uint32_t>(cause.error));
      added.set_error_text(cause.text);
    }
  }
}

void CallMeter::KeepWorst(size_t count,
                          std::vector<top::FailingCalls>* targets) {
  std::ranges::stable_sort(*targets, [](const auto& a, const auto& b) {
    return uint64_t{a.failed()} * b.millis() >
           uint64_t{b.failed()} * a.millis();
  });
  targets->resize(std::min(targets->size(), count));
}

}  // namespace raregistry::registry

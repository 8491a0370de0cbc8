#include "registry/meters/call_meter.h"

#include <algorithm>
#include <utility>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/meters/ranking.h"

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
constexpr size_t kCauseBytesMax = 240;

// One more byte lets Ranking::Shortened mark the cut.
std::string_view Bounded(std::string_view name) {
  return name.substr(0, Ranking::kTextBytesMax + 1);
}

uint32_t Saturated(int64_t value) {
  return static_cast<uint32_t>(std::clamp<int64_t>(value, 1, UINT32_MAX));
}

}  // namespace

bool CallMeter::Streak::HasGoodWindow(raft::Time now) const {
  return now - window_begun >= kStreakWindow &&
         4 * window.weight < window.calls;
}

bool CallMeter::Streak::IsOver(raft::Time now) const {
  return now - last_failure > kStreakMemory ||
         (!follows_bad && HasGoodWindow(now));
}

bool CallMeter::Streak::IsFailing(raft::Time now) const {
  return lasts && now - last_failure < kFailingFor && !HasGoodWindow(now);
}

void CallMeter::Streak::EndWindow(raft::Time now) {
  follows_bad = !HasGoodWindow(now);
  lasts = lasts && follows_bad;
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
         (follows_bad ? past.failed : 0) + window.failed >= kFailuresMin &&
         4 * window.weight >= window.calls &&
         3 * (past.weight + window.weight - kWeightOfChance) >=
             past.calls + window.calls;
}

CallMeter::Streak* CallMeter::Find(Table* table, std::string_view registry_name,
                                   std::string_view name, bool may_begin,
                                   raft::Time now) {
  auto registry = table->find(Bounded(registry_name));
  if (registry == table->end()) {
    if (!may_begin || table->size() == kMeteredRegistriesMax) return nullptr;
    registry = table->emplace(Bounded(registry_name), Streaks()).first;
  }
  Streaks& streaks = registry->second;
  name = Bounded(name);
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
  CountIn(&streaks_, target.method.empty() ? target.key : target.method, target,
          result, now);
  if (target.address.empty()) return;
  // Hosts report their handlers' errors themselves.
  CountIn(&of_hosts_, target.address, target,
          result.of_application ? Result() : result, now);
}

void CallMeter::CountIn(Table* table, std::string_view name,
                        const Target& target, const Result& result,
                        raft::Time now) {
  const bool failed = result.error != Error::kOk;
  Streak* streak = Find(table, target.registry, name, failed, now);
  if (streak != nullptr &&
      (streak->HasGoodWindow(now) || streak->IsOver(now))) {
    Sweep(now);
    streak = Find(table, target.registry, name, failed, now);
  }
  if (streak == nullptr) return;
  if (now - streak->window_begun >= kStreakWindow) streak->EndWindow(now);
  ++streak->window.calls;
  if (!failed) return;
  ++streak->window.failed;
  const bool of_host = table == &of_hosts_;
  streak->window.weight +=
      result.of_application || of_host ? 1 : kWeightOfFault;
  streak->key = Bounded(target.key);
  streak->method = Bounded(target.method);
  streak->AddCause(result);
  const raft::Time before = std::exchange(streak->last_failure, now);
  // A host gets few of the calls, and in a large fleet one is always unlucky.
  const int64_t calls = streak->past.calls + streak->window.calls;
  const int64_t failures = streak->past.failed + streak->window.failed;
  const bool begins =
      streak->KeepsFailing() && (!of_host || 3 * (failures - 2) >= 2 * calls);
  streak->lasts = begins || (streak->lasts && now - before < kFailingFor);
  if (streak->lasts) failing_until_ = now + kFailingFor;
}

void CallMeter::Sweep(raft::Time now) {
  sweep_at_ = now + kStreakWindow;
  failing_until_ = {};
  for (Table* table : {&streaks_, &of_hosts_}) {
    for (auto& [registry, streaks] : *table) {
      std::erase_if(streaks,
                    [now](const auto& one) { return one.second.IsOver(now); });
      for (const auto& [name, streak] : streaks) {
        if (!streak.IsFailing(now)) continue;
        failing_until_ =
            std::max(failing_until_, streak.last_failure + kFailingFor);
      }
    }
    std::erase_if(*table, [](const auto& one) { return one.second.empty(); });
  }
}

bool CallMeter::HasFailingStreak(raft::Time now) const {
  for (const Table* table : {&streaks_, &of_hosts_}) {
    for (const auto& [registry, streaks] : *table) {
      for (const auto& [name, streak] : streaks) {
        if (streak.IsFailing(now)) return true;
      }
    }
  }
  return false;
}

top::FailingCalls CallMeter::Streak::Encode(raft::Time now) const {
  top::FailingCalls out;
  out.set_method(Ranking::Shortened(method));
  out.set_key(Ranking::Shortened(key));
  out.set_calls(Saturated(past.calls + window.calls));
  out.set_failed(Saturated(past.failed + window.failed));
  out.set_millis(
      Saturated(((now - window_begun).value() + past_time.value()) / 1'000));
  const Cause& cause = *std::ranges::max_element(causes, {}, &Cause::count);
  out.set_error(static_cast<uint32_t>(cause.error));
  out.set_error_text(cause.text);
  return out;
}

// A host is listed only if no method shows its error already.
void CallMeter::AddTo(raft::Time now,
                      std::vector<top::FailingCalls>* out) const {
  for (const Table* table : {&streaks_, &of_hosts_}) {
    for (const auto& [registry, streaks] : *table) {
      for (const auto& [name, streak] : streaks) {
        if (!streak.IsFailing(now)) continue;
        top::FailingCalls calls = streak.Encode(now);
        calls.set_registry(Ranking::Shortened(registry));
        calls.set_several(name.empty() || table == &of_hosts_);
        if (table == &of_hosts_) {
          if (std::ranges::any_of(*out, [&](const top::FailingCalls& other) {
                return other.registry() == calls.registry() &&
                       other.error_text() == calls.error_text();
              })) {
            continue;
          }
          calls.set_address(Ranking::Shortened(name));
        }
        out->push_back(std::move(calls));
      }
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

#include "sim/workloads/actors/message_plans.h"

#include <cstdlib>

#include "sim/workloads/actors/application.h"

namespace raregistry::sim {

registry::OutgoingMessage MessagePlans::Draw(const std::string& key,
                                             Draws* draws) {
  const uint64_t what = draws->Below(100);
  const char* method = what < 5    ? kFlaky
                       : what < 7  ? kStubborn
                       : what < 8  ? kUnknownMethod
                       : what < 10 ? kNewMethod
                                   : kAppend;
  if (what >= 97 && poisons_) method = kPoison;
  const uint64_t number = history_->Begin("", kDurableType, key, method);
  amounts_[number] = draws->Between(1, 100);
  registry::OutgoingMessage out{.registry = kDurableType,
                                .key = key,
                                .method = method,
                                .request = std::to_string(number)};
  if (draws->Chance(30'000)) out.request.append(2'000, ' ');
  if (draws->Chance(150'000)) {
    out.delay = raft::Millis(draws->Between(1, 1'500));
  }
  return out;
}

// A handler sends less than one message on average, so that chains end.
const MessagePlans::Plan& MessagePlans::Of(uint64_t number,
                                           const std::string& key, bool quiet,
                                           registry::ClusterTime now) {
  using Kind = registry::OutgoingMessage::Kind;
  const auto [entry, is_new] = plans_.try_emplace(number);
  Plan& plan = entry->second;
  if (!is_new || quiet || history_->MethodOf(number) == kClear) return plan;
  Draws draws(seed_, Stream::kOperation, number, 0, 0, 0);
  if (draws.Chance(200'000)) {
    const std::string to = ActorKey(draws.Below(kActorKeys));
    for (uint64_t n = 1 + draws.Below(3); n > 0; --n) {
      plan.push_back(Draw(to, &draws));
      spent_[number] += AmountOf(std::stoull(plan.back().request));
    }
  }
  while (draws.Chance(250'000)) {
    const std::string name = draws.Chance(500'000) ? "a" : "b";
    const bool is_new_kind =
        now != registry::ClusterTime() && draws.Chance(400'000);
    if (draws.Chance(300'000)) {
      plan.push_back({.kind = Kind::kCancelTimer, .timer = name});
      if (is_new_kind) plan.back() = {.kind = Kind::kCancelTimers};
      continue;
    }
    const registry::OutgoingMessage drawn = Draw(key, &draws);
    amounts_[std::stoull(drawn.request)] = 0;
    plan.push_back({.kind = Kind::kSetTimer,
                    .timer = name,
                    .method = drawn.method,
                    .request = drawn.request,
                    .delay = raft::Millis(draws.Exponential(100))});
    if (!is_new_kind) continue;
    // Some of these times have passed at the commit.
    plan.back().kind = Kind::kSetTimerAt;
    plan.back().delay = plan.back().delay + (now.micros() - 50'000);
  }
  return plan;
}

int64_t MessagePlans::AmountOf(uint64_t number) const {
  const auto found = amounts_.find(number);
  return found == amounts_.end() ? 0 : found->second;
}

int64_t MessagePlans::BalanceOf(const std::string& state) const {
  int64_t balance = 0;
  char* end = nullptr;
  for (const char* item = state.c_str(); *item != 0; item = end + 1) {
    const uint64_t number = std::strtoull(item, &end, 10);
    if (*end != ',') break;
    const auto spent = spent_.find(number);
    balance += AmountOf(number) - (spent == spent_.end() ? 0 : spent->second);
  }
  return balance;
}

}  // namespace raregistry::sim

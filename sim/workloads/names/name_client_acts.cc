// The random actions of a simulated program.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "sim/workloads/names/name_client.h"

namespace raregistry::sim {

using registry::HeldId;
using registry::QuestionId;

// One step of the program: it takes a name, changes its value, gives it back,
// or looks it up.
void NameClient::Act() {
  Draws draws(seed_, Stream::kOperation, process_, self_.life(), actions_);
  watching_->TakeMore();
  if (options_.cancels_monitors) watching_->CancelMonitors(actions_);
  if (rests_) {
    for (const std::string& key : servers_now_) CallServer(&draws, key);
    return;
  }
  if (options_.race) return Race(&draws);
  if (draws.Chance(15'000)) return End(&draws);
  if (options_.updates != nullptr && draws.Chance(400'000)) {
    return ActOnValues(&draws);
  }
  if (options_.operators && draws.Chance(200'000)) {
    return ActOnRenewed(&draws);
  }
  // A name that it waits for has a value too.
  const auto asked = std::ranges::find_if(holdings_, [](const auto& entry) {
    return entry.second.state == Holding::State::kAsked;
  });
  if (asked != holdings_.end() && draws.Chance(150'000)) {
    return Update(&asked->second);
  }
  if (draws.Chance(500'000)) return ActOnServers(&draws);
  const bool unique = !draws.Chance(250'000);
  const uint64_t number = unique ? draws.Below(kUniqueKeys) : 0;
  const bool lock = unique && draws.Chance(350'000);
  const std::string key = lock ? kLockedName : "name-" + std::to_string(number);
  const std::string registry = unique ? kUniqueNames : kDuplicateNames;
  const auto same = [&](const auto& entry) {
    return entry.second.registry == registry && entry.second.key == key &&
           entry.second.state != Holding::State::kAsked;
  };
  const auto found = std::ranges::find_if(holdings_, same);
  const uint64_t what = draws.Below(100);
  // Now and then a second Held for a name that the program has already.
  if (found == holdings_.end() || what < 8) {
    return Hold(&draws, registry, unique, key, lock);
  }
  if (what < 60 && found->second.state == Holding::State::kHeld) {
    // Some in quick succession: one of them finds a command open.
    for (uint64_t n = draws.Below(3) + 1; n > 0; --n) Update(&found->second);
    if (what < 30) Ask(found->second, /*released=*/false);
    return;
  }
  const Holding old = found->second;
  Release(old.id);
  if (what < 75) Ask(old, /*released=*/true);
  if (what < 90) Hold(&draws, registry, unique, key, lock);
}

// The registry is now of one kind and now of the other. It keeps the name for a
// short time, so that an operator can drop the registry.
void NameClient::ActOnRenewed(Draws* draws) {
  const auto own = std::ranges::find_if(holdings_, [](const auto& entry) {
    return entry.second.registry == kRenewed;
  });
  const uint64_t what = draws->Below(100);
  if (own == holdings_.end()) {
    return Hold(draws, kRenewed, /*unique=*/what < 65, kRenewedName,
                /*lock=*/false);
  }
  if (own->second.state == Holding::State::kAsked) return;
  if (what < 10) return Update(&own->second);
  if (what < 20) return Ask(own->second, /*released=*/false);
  Release(own->first);
}

// Usually calls a server several times in a row. Occasionally starts a server,
// or stops its own.
void NameClient::ActOnServers(Draws* draws) {
  const std::string key = "server-" + std::to_string(draws->Below(kServerKeys));
  const uint64_t what = draws->Below(100);
  if (what < 75) {
    for (uint64_t n = draws->Below(4) + 1; n > 0; --n) CallServer(draws, key);
    return;
  }
  const auto own = std::ranges::find_if(holdings_, [&](const auto& entry) {
    return entry.second.serves && entry.second.key == key &&
           entry.second.state != Holding::State::kLost;
  });
  if (own != holdings_.end()) return Release(own->first);
  Serve(draws, key, /*waits=*/what < 90);
}

// Tries once per run of the program to become the server, and then calls the
// winner.
void NameClient::Race(Draws* draws) {
  // Retry occasionally, or a run would test nothing after its server crashed.
  if (last_held_ == 0 || draws->Chance(5'000)) {
    return Serve(draws, "server-0", /*waits=*/false);
  }
  if (draws->Chance(100'000)) CallServer(draws, "server-0");
}

void NameClient::Serve(Draws* draws, const std::string& key, bool waits) {
  Holding holding;
  holding.id = HeldId(++last_held_);
  holding.registry = kServers;
  holding.key = key;
  holding.asked = scheduler_->now();
  holding.serves = true;
  holding.waits = waits;
  holding.value = int64_t{process_} * 1'000'000 + ++last_value_;
  holding.deadline = holding.waits ? raft::Time::Never()
                                   : DeadlineIn(draws->Between(30, 1'200));
  holdings_.emplace(holding.id, holding);
  serving_->Add(holding.id, key);
  self_->Do(registry::HoldName{.held = holding.id,
                               .registry = kServers,
                               .key = key,
                               .value = holding.value,
                               .deadline = holding.deadline,
                               .waits = holding.waits,
                               .serves = true});
}

void NameClient::CallServer(Draws* draws, const std::string& key) {
  // At the end there is time for each reply.
  const int64_t patience_ms = rests_ ? 1'500 : draws->Between(20, 1'500);
  serving_->Call(key, DeadlineIn(patience_ms));
}

void NameClient::End(Draws* draws) {
  const raft::Time now = self_.now();
  ends_by_ = now + raft::Millis(draws->Between(200, 3'000));
  for (uint64_t n = draws->Below(4); n > 0; --n) {
    serving_->Call(ServerKey(draws->Below(kServerKeys)), *ends_by_,
                   /*promised=*/true);
  }
  self_->Do(registry::EndWaits{});
  serving_->RemoveAll();
  self_->Do(registry::EndProgram{*ends_by_});
}

std::string NameClient::WhyNotServed(const std::vector<std::string>& servers) {
  servers_now_ = servers;
  if (!up() || ends_by_.has_value()) return "is down";
  const std::string why = serving_->not_replied();
  if (serving_->open_calls() > 0) return "waits for a reply; " + why;
  if (std::exchange(last_calls_, true) && why.empty()) return "";
  serving_->ForgetReplies();
  act_due_ = true;
  self_.Wake();
  return "begins; " + why;
}

void NameClient::Hold(Draws* draws, const std::string& registry, bool unique,
                      const std::string& key, bool lock) {
  Holding holding;
  holding.id = HeldId(++last_held_);
  holding.registry = registry;
  holding.asked = scheduler_->now();
  holding.unique = unique;
  holding.lock = lock;
  holding.key = key;
  holding.value = int64_t{process_} * 1'000'000 + ++last_value_;
  holding.deadline = DeadlineIn(draws->Between(30, 1'200));
  holdings_.emplace(holding.id, holding);
  self_->Do(registry::HoldName{.held = holding.id,
                               .registry = registry,
                               .kind = KindOf(unique),
                               .key = key,
                               .value = holding.value,
                               .deadline = holding.deadline,
                               .lock = lock,
                               .waits = lock && !draws->Chance(250'000)});
}

void NameClient::Update(Holding* holding) {
  holding->value = int64_t{process_} * 1'000'000 + ++last_value_;
  self_->Do(registry::UpdateName{holding->id, holding->value});
}

void NameClient::Release(HeldId id) {
  holdings_.erase(id);
  released_.emplace(id, HeldId(last_held_));
  self_->Do(registry::ReleaseName{id});
  serving_->Remove(id, registry::StopCause::kReleased);
}

void NameClient::Ask(const Holding& holding, bool released) {
  const QuestionId question(++last_question_);
  questions_.emplace(question, Question{.about = holding.id,
                                        .released = released,
                                        .session = SessionOf(holding).session,
                                        .value = holding.value,
                                        .registry = holding.registry,
                                        .key = holding.key,
                                        .unique = holding.unique,
                                        .asked = scheduler_->now()});
  const std::string& registry = holding.registry;
  self_->Do(registry::AskAboutName{
      .question = question,
      .registry = registry,
      .kind = KindOf(holding.unique),
      .key = holding.key,
      .body = registry::ReadOperation(registry::Lookup{registry, holding.key}),
      .deadline = DeadlineIn(800),
      .all_holders = question.value() % 3 == 0});
  if (question.value() % 5 == 0 && registry != kRenewed) {
    watching_->Await(registry, KindOf(holding.unique), holding.key);
  }
}

}  // namespace raregistry::sim

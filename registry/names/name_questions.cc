// Handles requests about names, and the work that waits for a name's response.
#include <algorithm>
#include <utility>

#include "raft/base/check.h"
#include "registry/names/names.h"

namespace raregistry::registry {
namespace {

// How long a request relies on the cached kind of a registry.
constexpr raft::Duration kStands = raft::Millis(10'000);

// The freshness of a stale read, or nullptr for any other request.
const Freshness* StalenessOf(const AskAboutName& ask) {
  const auto* read = std::get_if<ReadRequest>(&ask.body);
  return read != nullptr && read->freshness.max_age.has_value()
             ? &read->freshness
             : nullptr;
}

// A request about the cluster has no registry, and CreateRegistry compares the
// kind itself.
bool DependsOnKind(const AskAboutName& ask) {
  const auto* operation = std::get_if<Operation>(&ask.body);
  return !ask.registry.empty() &&
         (operation == nullptr ||
          !std::holds_alternative<CreateRegistry>(*operation));
}

bool OnlyChecksKind(const AskAboutName& ask) {
  const auto* read = std::get_if<ReadOperation>(&ask.body);
  return read != nullptr && std::holds_alternative<ListRegistries>(*read) &&
         !ask.registry.empty();
}

// A stale read must work without a leader, and so must its check of the kind.
CallBody KindsRequestFor(const AskAboutName& ask) {
  const Freshness* staleness = StalenessOf(ask);
  if (staleness == nullptr) return ReadOperation(ListRegistries{});
  return ReadRequest{ListRegistries{}, *staleness};
}

}  // namespace

std::vector<Registration> WithoutReplaced(std::vector<Registration> found) {
  const auto is_second = [](const Registration& one) {
    return one.pid.local >= kSecondProcess;
  };
  if (std::ranges::none_of(found, is_second)) return found;
  const auto holder = [](const Registration& one) {
    return std::pair(one.pid.session, one.pid.local % kSecondProcess);
  };
  absl::btree_map<std::pair<SessionId, uint64_t>, Revision> newest;
  for (const Registration& one : found) {
    Revision& revision = newest[holder(one)];
    revision = std::max(revision, one.revision);
  }
  std::erase_if(found, [&](const Registration& one) {
    return one.revision < newest.at(holder(one));
  });
  return found;
}

// A request is sent only after this client's earlier changes to the name. After
// me.Update("b"), a lookup must find "b". After me = {}, it must find no
// holder.
void Names::OnEvent(const AskAboutName& event, NameEffects* effects) {
  const QuestionId id = event.question;
  Question question{.ask = event,
                    .before = event.key.empty()
                                  ? BarrierOfAll(event.registry)
                                  : BarrierOf({event.registry, event.key},
                                              /*released_only=*/false)};
  // During an outage, a stale read would wait for writes that it need not show.
  if (StalenessOf(event) != nullptr) question.before.clear();
  if (event.from_stop) {
    std::erase_if(question.before, [this](const Barrier::value_type& one) {
      return names_.at(one.first).program_is<Name::Finishing>();
    });
  }
  CHECK(questions_.emplace(id, std::move(question)).second);
  question_times_.emplace(event.deadline, id);
  if (event.all_holders) {
    gatherings_.emplace(id, Gathering{AllHolders({event.registry, event.key}),
                                      event.deadline - now_});
  }
  StartOrWait(id, effects);
}

void Names::OnEvent(const WithdrawQuestion& event, NameEffects* effects) {
  const auto found = questions_.find(event.question);
  if (found == questions_.end()) return;
  if (!found->second.started) {
    return Answer(event.question, Failure{Error::kUnavailable, ""}, effects);
  }
  effects->push_back(CancelRead{found->second.call});
}

// Names get their responses in about the order of the barrier, so each entry is
// examined only once or twice.
void Names::StartOrWait(QuestionId id, NameEffects* effects) {
  Barrier& before = questions_.at(id).before;
  while (!before.empty() && IsAnswered(before.back())) before.pop_back();
  if (before.empty()) return StartQuestion(id, effects);
  waiting_[names_.at(before.back().first).key].push_back(id);
}

// A member serves a lookup in the same way for both kinds of registry. The
// client therefore checks the kind first, and repeats the check periodically,
// because the registry may have been replaced.
bool Names::NeedsKind(const AskAboutName& ask) const {
  const auto standing = standing_.find(ask.registry);
  return DependsOnKind(ask) &&
         (standing == standing_.end() || standing->second.kind != ask.kind ||
          now_ - standing->second.seen >= kStands);
}

bool Names::IsPlainRead(const AskAboutName& ask) const {
  return std::holds_alternative<ReadOperation>(ask.body) && !ask.all_holders &&
         !ask.key.empty() && !NeedsKind(ask) &&
         (unsettled_.empty() ||
          BarrierOf({ask.registry, ask.key}, /*released_only=*/false).empty());
}

void Names::StartQuestion(QuestionId id, NameEffects* effects) {
  Question& question = questions_.at(id);
  const AskAboutName& ask = question.ask;
  question.started = true;
  question.asks_kind = NeedsKind(ask);
  if (!question.asks_kind && OnlyChecksKind(ask)) {
    return Answer(id, ReadReply(), effects);
  }
  const CallId call(++last_call_);
  calls_.emplace(call, id);
  question.call = call;
  effects->push_back(
      StartCall{call, question.asks_kind ? KindsRequestFor(ask) : ask.body,
                ask.deadline});
}

void Names::OnKind(QuestionId id, const CallResult& result,
                   NameEffects* effects) {
  const auto* reply = std::get_if<ReadReply>(&result);
  if (reply == nullptr || reply->error != Error::kOk) {
    return Answer(id, result, effects);
  }
  NoteKinds(*reply);
  const AskAboutName& ask = questions_.at(id).ask;
  const auto standing = standing_.find(ask.registry);
  if (standing == standing_.end()) {
    return Answer(id,
                  ReadReply{.error = Error::kNotFound,
                            .detail = "registry",
                            .revision = reply->revision},
                  effects);
  }
  const RegistryKind kind = standing->second.kind;
  if (kind != ask.kind) {
    return Answer(id,
                  Failure{Error::kKindMismatch, std::string(ToString(kind))},
                  effects);
  }
  StartQuestion(id, effects);
}

void Names::OnHolders(QuestionId id, CallResult result, NameEffects* effects) {
  auto& [holders, timeout] = gatherings_.at(id);
  auto* page = std::get_if<ReadReply>(&result);
  if (page == nullptr) return Answer(id, std::move(result), effects);
  if (std::optional<ReadReply> all = holders.Take(std::move(*page))) {
    return Answer(id, *std::move(all), effects);
  }
  raft::Time& deadline = questions_.at(id).ask.deadline;
  question_times_.erase({deadline, id});
  deadline = std::max(deadline, now_ + timeout);
  const CallId call(++last_call_);
  calls_.emplace(call, id);
  effects->push_back(StartCall{.call = call,
                               .body = holders.Next(),
                               .deadline = deadline,
                               .extendable = true});
}

void Names::Answer(QuestionId id, CallResult result, NameEffects* effects) {
  const auto found = questions_.find(id);
  question_times_.erase({found->second.ask.deadline, id});
  questions_.erase(found);
  gatherings_.erase(id);
  if (auto* reply = std::get_if<ReadReply>(&result)) {
    reply->registrations = WithoutReplaced(std::move(reply->registrations));
  }
  effects->push_back(RequestCompleted{id, std::move(result)});
}

Names::Barrier Names::BarrierOf(const Key& key, bool released_only) const {
  Barrier barrier;
  const auto same_key = by_key_.find(key);
  if (same_key == by_key_.end()) return barrier;
  for (const HeldId held : same_key->second) {
    const Name& name = names_.at(held);
    if (name.released()) {
      barrier.emplace_back(held, UINT64_MAX);  // until it is gone
    } else if (!released_only && name.wishes.answered < name.wishes.last) {
      barrier.emplace_back(held, name.wishes.last);
    }
  }
  return barrier;
}

Names::Barrier Names::BarrierOfAll(const std::string& registry) const {
  Barrier all;
  for (const HeldId held : unsettled_) {
    const Name& name = names_.at(held);
    if (name.key.first != registry || !IsUnsettled(name)) continue;
    all.emplace_back(held, name.released() ? UINT64_MAX : name.wishes.last);
  }
  return all;
}

bool Names::Passed(const Barrier& barrier) const {
  return std::ranges::all_of(
      barrier, [this](const auto& one) { return IsAnswered(one); });
}

std::string Names::WhyNotPassed(const Barrier& barrier) const {
  const bool at_work =
      std::ranges::any_of(barrier, [this](const Barrier::value_type& one) {
        const auto found = names_.find(one.first);
        return found != names_.end() &&
               found->second.program_is<Name::Finishing>() && !IsAnswered(one);
      });
  return std::string(at_work ? kNameIsAtWork : kNameIsBusy);
}

// The value of a queued name is invisible, so no request waits for an update of
// that value. For example, B is a standby for A's server, changes its value,
// and then calls A.
bool Names::IsAnswered(const std::pair<HeldId, uint64_t>& wish) const {
  const auto found = names_.find(wish.first);
  if (found == names_.end()) return true;
  const Name& name = found->second;
  return name.wishes.answered >= wish.second ||
         (name.cluster_is<Name::Queued>() && !name.released());
}

void Names::PumpWaiting(const Key& key, NameEffects* effects) {
  const auto found = waiting_.find(key);
  if (found == waiting_.end()) return;
  const auto waiters = std::move(found->second);
  waiting_.erase(found);
  for (const auto& waiter : waiters) {
    if (const auto* held = std::get_if<HeldId>(&waiter)) {
      const auto name = names_.find(*held);
      if (name == names_.end()) continue;
      if (!Passed(name->second.delays.before)) {
        waiting_[key].push_back(waiter);
      } else {
        Pump(*held, effects);
      }
      continue;
    }
    const QuestionId id = std::get<QuestionId>(waiter);
    if (questions_.contains(id)) StartOrWait(id, effects);
  }
}

}  // namespace raregistry::registry

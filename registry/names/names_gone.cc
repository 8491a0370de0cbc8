// Handles holders whose program may have exited without the cluster noticing;
// see registry/protocol/life.h. A client that is refused a name, or waits for a
// name, asks which process holds the name. If the host reports that this
// process has exited, the client ends the holder's session.
#include <algorithm>
#include <utility>

#include "registry/names/names.h"

namespace raregistry::registry {
namespace {

// Members of release 1.0 do not report the process, and a refusal must not wait
// for them.
constexpr raft::Duration kLifeWait = raft::Millis(250);
constexpr raft::Duration kEndWait = raft::Millis(1'000);

}  // namespace

// Returns false if the holder's process cannot be checked.
bool Names::AskForLife(const Name& name, const Registration& holder,
                       NameEffects* effects) {
  const SessionId session = holder.pid.session;
  const bool own = std::ranges::any_of(
      sessions_, [&](const Session& one) { return one.id == session; });
  if (!judges_[name.of_locks() ? 1 : 0] || own) return false;
  const auto [suspect, is_new] = suspects_.try_emplace(session);
  if (!is_new) return true;
  suspect->second.of_locks = name.of_locks();
  const CallId call(++last_call_);
  calls_.emplace(call, SuspectAsked{session, name.of_locks()});
  effects->push_back(
      StartCall{call,
                ReadOperation(Sessions{.after = SessionId(session.value() - 1),
                                       .limit = 1}),
                now_ + kLifeWait});
  return true;
}

bool Names::Doubts(HeldId held, Name* name, const NameLost& refusal,
                   NameEffects* effects) {
  if (refusal.error != Error::kAlreadyRegistered ||
      !refusal.holder.has_value() ||
      !AskForLife(*name, *refusal.holder, effects)) {
    return false;
  }
  name->delays.suspect = refusal.holder->pid.session;
  suspects_.at(name->delays.suspect).refused.emplace(held, refusal);
  return true;
}

void Names::OnSuspect(const SuspectAsked& asked, const CallResult& result,
                      NameEffects* effects) {
  const Error error = ErrorOf(result);
  if (asked.ends) {
    const bool ended = error == Error::kOk || error == Error::kNotFound;
    return Conclude(asked.session, ended, effects);
  }
  const auto* reply = std::get_if<ReadReply>(&result);
  if (reply == nullptr || error != Error::kOk) {
    return Conclude(asked.session, /*ended=*/false, effects);
  }
  if (reply->sessions.empty() ||
      reply->sessions.front().session != asked.session) {
    return Conclude(asked.session, /*ended=*/true, effects);
  }
  const std::string& life = reply->sessions.front().life;
  if (life.empty()) return Conclude(asked.session, /*ended=*/false, effects);
  effects->push_back(JudgeProgram{asked.session, life});
}

void Names::OnEvent(const ProgramJudged& event, NameEffects* effects) {
  const auto found = suspects_.find(event.session);
  if (found == suspects_.end()) return;
  if (!event.gone) return Conclude(event.session, /*ended=*/false, effects);
  const CallId call(++last_call_);
  const bool of_locks = found->second.of_locks;
  calls_.emplace(call, SuspectAsked{event.session, of_locks, /*ends=*/true});
  effects->push_back(
      StartCall{call, Operation(EndSession{event.session}), now_ + kEndWait});
}

// Retries the refused names if the session has ended. Otherwise, reports the
// refusals to the program.
void Names::Conclude(SessionId session, bool ended, NameEffects* effects) {
  const Suspect suspect = std::move(suspects_.at(session));
  suspects_.erase(session);
  for (const auto& [held, refusal] : suspect.refused) {
    const auto found = names_.find(held);
    if (found == names_.end()) continue;
    Name& name = found->second;
    name.delays.suspect = SessionId();
    if (!ended && !name.released()) Lose(held, &name, refusal, effects);
    Pump(held, effects);
  }
}

}  // namespace raregistry::registry

// The sessions of a program, where it takes messages, and its end.
#include <algorithm>
#include <utility>

#include "registry/program/program.h"
#include "registry/protocol/life.h"

namespace raregistry::registry {
namespace {

// To end a session that holds nothing is a courtesy: nobody waits for it long.
constexpr raft::Duration kCourtesy = raft::Millis(200);
// Between two attempts to take messages.
constexpr raft::Duration kListenPause = raft::Millis(1'000);

}  // namespace

bool Program::EndsWithConnection(uint32_t which) const {
  return !options_.client.life.empty() &&
         (which != 1 || options_.client.grace == raft::Duration(0));
}

void Program::WantSessionFor(uint32_t which, ProgramEffects* effects) {
  if (std::exchange(wanted_[which], true)) return;
  WantSession want{.which = which, .nonce = options_.client.nonce};
  if (which == 0) {
    want.grace = raft::Duration(0);
  } else if (which == kHostSession) {
    want.nonce += "*";
    want.grace = raft::Duration(0);
    want.ttl = options_.actors.lease;
  } else {
    want.nonce += "+";
    want.grace = options_.client.grace;
  }
  if (EndsWithConnection(which)) {
    want.nonce = WithLife(std::move(want.nonce), options_.client.life);
  }
  ToClient(want, effects);
}

// Tells all parts when a session or its lease has changed; true if one has.
bool Program::SeeSessions(ProgramEffects* effects) {
  bool changed = false;
  for (uint32_t which = 0; which < seen_.size(); ++which) {
    if (!wanted_[which]) continue;
    const SessionId session = client_.session(which);
    if (which == 1) NameHost(effects);
    const SessionSeen now{
        .session = session,
        .valid_until = client_.session_valid_until(which),
        .of_locks = which == 1,
        .has_host = which == 1 && session != SessionId() &&
                    host_known_.session == session,
        .learns_of_removals =
            session != SessionId() && client_.learns_of_removals(which)};
    if (now == seen_[which]) continue;
    seen_[which] = now;
    changed = true;
    effects->push_back(now);
    if (which == 1) servers_.OnSession(session, effects);
    ToNames(now, effects);
  }
  if (actors_.has_value()) SeeActorSessions(effects);
  return changed;
}

void Program::AskToListen(ProgramEffects* effects) {
  if (listen_asked_ || now_ < listen_at_) return;
  const LinkId link = client_.session_link();
  if (link == LinkId()) return;  // LinkOpened asks
  listen_asked_ = true;
  effects->push_back(Listen{link});
}

void Program::OnEvent(Listening event, ProgramEffects* effects) {
  listen_asked_ = false;
  if (!event.address.empty()) {
    address_ = std::move(event.address);
    return ToActors(OwnAddress{address_}, effects);
  }
  ToActors(OwnAddress{address_, event.why}, effects);
  listen_at_ = now_ + kListenPause;
  // A server that is wanted now cannot begin; one that waits in the background
  // may have better luck later.
  ToNames(GiveUpWaiting{.all = false, .why = std::move(event.why)}, effects);
}

// Before the first name of a server is registered in this session: a caller
// that finds the name finds the address.
//
// The request does not wait for the session, because only a request makes the
// client ask again for a session that was refused:
//   the account has all its sessions, so that of a standby is refused; others
//   end theirs; the standby waits for its address to be known, for ever
void Program::NameHost(ProgramEffects* effects) {
  if (!serves_) return;
  const SessionId session = client_.session(1);
  if (host_asked_ && host_asked_for_.session == SessionId()) {
    host_asked_for_.session = session;
  }
  if (session == SessionId() && servers_.size() == 0) return;
  if (address_.empty()) return AskToListen(effects);
  const bool known = session != SessionId() && host_known_.session == session &&
                     host_known_.address == address_;
  if (host_asked_ || now_ < listen_at_ || known) return;
  host_asked_ = true;
  host_asked_for_ = {session, address_};
  StartOwn(HostOfSession{}, Operation(SetHost{address_}), raft::Time::Never(),
           1, effects);
}

// --------------------------------------------------------------------- end

void Program::OnEvent(EndWaits, ProgramEffects* effects) {
  if (stage_ != Stage::kRuns) return;
  stage_ = Stage::kEnds;
  ToNames(GiveUpWaiting{.all = true, .why = std::string(kProgramEnds)},
          effects);
  ViewsEffects wanted;
  views_.EndAll(Failure{Error::kUnavailable, std::string(kProgramEnds)},
                &wanted);
  OnViews(std::move(wanted), effects);
  servers_.StopAll(effects);
  ToActors(DrainAllActors{}, effects);
}

void Program::OnEvent(EndProgram event, ProgramEffects* effects) {
  if (stage_ >= Stage::kSends) return;
  if (stage_ == Stage::kRuns) OnEvent(EndWaits{}, effects);
  stage_ = Stage::kSends;
  end_by_ = event.deadline;
  // The rest of the time is for the end of the sessions.
  const int64_t left = (end_by_ - now_).value();
  send_until_ = now_ + raft::Duration(left / 2);
  run_until_ = now_ + std::max(raft::Duration(left / 2),
                               raft::Duration(left - kCourtesy.value()));
  ToCalls(FlushMessages{}, effects);
  ToActors(FlushMessages{}, effects);
}

void Program::ContinueExit(ProgramEffects* effects) {
  if (stage_ == Stage::kSends &&
      (now_ >= send_until_ || (calls_.unanswered() + sends_.size() == 0 &&
                               !(actors_.has_value() && actors_->calling()))) &&
      (now_ >= run_until_ || servers_.size() + ActorObjects() == 0)) {
    Leave(effects);
  }
  if (stage_ == Stage::kLeaves && ending_sessions_ == 0) {
    stage_ = Stage::kEnded;
    effects->push_back(ProgramEnded{});
  }
}

// The holders learn of the loss before the sessions end and other programs can
// get the names. A Register that is applied after EndSession is refused. If a
// server has not stopped, or a message has no response, the names of servers
// and locks stay until the lease expires, as after a kill. Otherwise the next
// server could start beside the old one.
void Program::Leave(ProgramEffects* effects) {
  ToActors(AbandonActorCalls{}, effects);
  for (const QuestionId question : sends_.Abandon()) {
    effects->push_back(RequestCompleted{
        question, Failure{Error::kUnavailable, std::string(kProgramEnds)}});
  }
  stage_ = Stage::kLeaves;
  effects->push_back(ProgramLeaves{});
  const raft::Time deadline =
      names_.MayHoldAnything() || (actors_.has_value() && actors_->hosting())
          ? end_by_
          : std::min(end_by_, now_ + kCourtesy);
  for (uint32_t which = 0; which < wanted_.size(); ++which) {
    if (client_.session(which) == SessionId() || deadline <= now_) continue;
    if (which == 1 && servers_.size() > 0) continue;
    if (which == 1 && actors_.has_value() && actors_->objects(which) > 0) {
      continue;
    }
    ++ending_sessions_;
    StartOwn(EndOfSession{}, Operation(EndSession{}), deadline, which, effects);
  }
}

}  // namespace raregistry::registry

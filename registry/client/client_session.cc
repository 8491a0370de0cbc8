// The life of a client's sessions: opened under a nonce, kept alive, ended or
// lost.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/check.h"
#include "registry/client/client.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {

raft::Time Client::session_valid_until(size_t which) const {
  const SessionState& session = sessions_[which];
  if (session.phase != SessionPhase::kOpen) return raft::Time();
  if (!Leased(session)) return raft::Time::Never();
  // A twentieth is left to the leader's clock, which may be faster by the
  // declared error of 5 %.
  const int64_t ttl = session.ttl.value();
  return session.lease_start + raft::Duration(ttl - ttl / 20);
}

Sequence Client::LowWater(const SessionState& session) {
  return session.unanswered.empty() ? session.next_sequence
                                    : *session.unanswered.begin();
}

bool Client::WindowOpen(const SessionState& session) {
  return session.phase == SessionPhase::kOpen &&
         session.next_sequence - LowWater(session) < kReplyWindow - 1;
}

Client::SessionState* Client::SessionOf(SessionId id) {
  if (id == SessionId()) return nullptr;
  const auto found = std::ranges::find(sessions_, id, &SessionState::id);
  return found == sessions_.end() ? nullptr : &*found;
}

raft::Duration Client::KeepAliveInterval(const SessionState& session) const {
  return raft::Duration(
      std::max<int64_t>(session.ttl.value() / options_.keep_alives, 1));
}

raft::Duration Client::ShortestLease() const {
  std::optional<raft::Duration> shortest;
  for (const SessionState& session : sessions_) {
    if (!Leased(session)) continue;
    shortest = std::min(session.ttl, shortest.value_or(session.ttl));
  }
  return shortest.value_or(raft::Millis(10'000));
}

raft::Time Client::KeepAliveDue(const SessionState& session) const {
  const LaneState& lane = command_lane();
  if (session.keep_alive_outstanding || !lane.route.Ready(now_) ||
      lane.leave.has_value()) {
    return raft::Time::Never();  // or something else comes first
  }
  const bool renews = session.phase == SessionPhase::kOpen && Leased(session);
  const raft::Time due = renews ? session.keep_alive_due : raft::Time::Never();
  const bool writes =
      session.phase == SessionPhase::kOpening || !session.unanswered.empty();
  if (!writes || lane.outstanding.empty()) return due;
  // A late command may be waiting for slow disks, and a retry would only start
  // that wait again. A keep-alive needs no disk, and shows that the link works.
  const raft::Time silent_since =
      std::max(lane.outstanding.begin()->second.sent, lane.last_answer);
  if (session.keep_alive_sent > silent_since) return due;
  const raft::Duration wait((options_.attempt_timeout.value() + 1) / 2);
  return std::min(due, silent_since + wait);
}

// On a new connection. A new leader counts the silence of everybody from its
// beginning, and must not wait for a third of the TTL to hear of this client:
//   cut off for 7/8 of the TTL, then the leader changes: 3/8 are left
void Client::KeepAliveSoon() {
  for (SessionState& session : sessions_) {
    session.keep_alive_due = std::min(session.keep_alive_due, now_);
  }
}

void Client::OnEvent(const WantSession& event, ClientEffects*) {
  CHECK_GE(event.nonce.size(), kNonceBytesMin);
  CHECK_LE(event.nonce.size(), kNonceBytesMax - 8);
  if (sessions_.size() <= event.which) sessions_.resize(event.which + 1);
  SessionState& session = sessions_[event.which];
  CHECK(session.phase == SessionPhase::kNone);
  session.nonce = event.nonce;
  session.grace = event.grace;
  session.ttl = event.ttl.value_or(options_.session_ttl);
  if (event.ttl.has_value()) {  // See DialTimeout in client.cc.
    command_lane().route.LimitDialTimeout(
        raft::Duration(std::max(session.ttl, kTtlMin).value() / 6));
  }
  session.reopen = true;
  session.phase = SessionPhase::kWanted;
}

// A repeated nonce of a live session gives that session, so opening is retried
// freely under one nonce; a session after it needs another.
std::string Client::NonceOf(const SessionState& session) {
  if (session.generation == 0) return session.nonce;
  std::string nonce = session.nonce + "~" + std::to_string(session.generation);
  CHECK_LE(nonce.size(), kNonceBytesMax);
  return nonce;
}

void Client::PumpSessions(ClientEffects* effects) {
  for (size_t which = 0; which < sessions_.size(); ++which) {
    SessionState& session = sessions_[which];
    if (session.phase == SessionPhase::kWanted) {
      const Command open{.operation = OpenSession{NonceOf(session), session.ttl,
                                                  options_.identity}};
      if (!session.first_open_sent.has_value()) session.first_open_sent = now_;
      session.phase = SessionPhase::kOpening;
      Emit(&command_lane(), OpenAttempt{which},
           CommandRequest{raft::Bytes(EncodeCommand(open))}, effects);
    } else if (KeepAliveDue(session) <= now_) {
      session.keep_alive_sent = now_;
      if (session.phase != SessionPhase::kOpen || !Leased(session)) {
        // It names no session, because it only tests the link.
        Emit(&command_lane(), KeepAliveAttempt{}, KeepAliveRequest{}, effects);
        continue;
      }
      session.keep_alive_outstanding = true;
      Emit(&command_lane(), KeepAliveAttempt{session.id},
           KeepAliveRequest{.session = session.id,
                            .acknowledged = LowWater(session),
                            .grace = session.grace,
                            .removed_after = session.removals_known},
           effects);
    }
  }
}

void Client::OnOpenResponse(const OpenAttempt& attempt,
                            const ClientResponse& response,
                            ClientEffects* effects) {
  SessionState& session = sessions_[attempt.which];
  CHECK(session.phase == SessionPhase::kOpening);
  const auto* reply = std::get_if<CommandReply>(&response.body);
  if (reply != nullptr && reply->error == Error::kOk &&
      reply->session != SessionId()) {
    // A cluster that was formatted anew gives out the same numbers again:
    //   A holds x in session 7; the new cluster gives x to B, and session 7 to
    //   A A sees that the lease of session 7 runs, and believes in x
    // That session is left to its lease.
    if (std::ranges::count(sessions_had_, reply->session) > 0) {
      return LeaveSession(&session, {}, /*open_another=*/true, effects);
    }
    session.phase = SessionPhase::kOpen;
    session.id = reply->session;
    if (options_.is_program) {
      session.removals_known = Revision(session.id.value());
    }
    // Not from the attempt that was answered: an earlier one may have opened
    // the session.
    session.lease_start = *session.first_open_sent;
    session.keep_alive_due = session.lease_start + KeepAliveInterval(session);
    if (session.grace.has_value()) {  // it says it
      session.keep_alive_due = std::min(session.keep_alive_due, now_);
    }
    effects->push_back(SessionOpened{session.id});
    return;
  }
  const Error error = ErrorOf(response.body);
  const auto* failure = std::get_if<Failure>(&response.body);
  const bool again = failure != nullptr && (error == Error::kNotLeader ||
                                            error == Error::kUnavailable ||
                                            error == Error::kOutcomeUnknown);
  if (again) {
    session.phase = SessionPhase::kWanted;
    return;
  }
  std::string detail = "the cluster opened no session";
  const std::string& why = failure != nullptr ? failure->detail
                           : reply != nullptr ? reply->detail
                                              : std::string();
  if (!why.empty()) detail += ": " + why;
  LeaveSession(&session,
               {error == Error::kOk ? Error::kInvalid : error, detail},
               /*open_another=*/false, effects);
}

void Client::OnKeepAliveResponse(const KeepAliveAttempt& attempt,
                                 raft::Time sent,
                                 const ClientResponse& response,
                                 ClientEffects* effects) {
  SessionState* session = SessionOf(attempt.session);
  if (session == nullptr) return;
  session->keep_alive_outstanding = false;
  const Error error = ErrorOf(response.body);
  const bool failed = std::holds_alternative<Failure>(response.body);
  if (error == Error::kSessionExpired) {
    OnSessionExpired(attempt.session, effects);
  } else if (error == Error::kOk && !failed) {
    session->lease_start = std::max(session->lease_start, sent);
    session->keep_alive_due = sent + KeepAliveInterval(*session);
    TendGraceLink(*session, sent, effects);
    const auto* reply = std::get_if<KeepAliveReply>(&response.body);
    session->learns_of_removals =
        reply != nullptr && reply->removals.has_value();
    releases_early_ = reply != nullptr && !reply->lease_only;
    if (!session->learns_of_removals) return;
    const Removals& removals = *reply->removals;
    session->removals_known = removals.through;
    if (removals.incomplete || !removals.processes.empty()) {
      effects->push_back(NamesRemoved{session->id, removals});
    }
  } else if (error != Error::kNotLeader && error != Error::kUnavailable &&
             error != Error::kOutcomeUnknown) {
    // Nothing that another attempt at once would change.
    session->keep_alive_due = now_ + KeepAliveInterval(*session);
  }
}

bool Client::IsEndOfOwnSession(const Call& call) const {
  const auto* command = std::get_if<Command>(&call.body);
  if (command == nullptr) return false;
  const auto* end = std::get_if<EndSession>(&command->operation);
  return end != nullptr &&
         (end->target == SessionId() || end->target == command->session);
}

void Client::OnSessionExpired(SessionId id, ClientEffects* effects) {
  SessionState* session = SessionOf(id);
  if (session == nullptr) return;
  effects->push_back(SessionLost{id});
  LeaveSession(session, {Error::kSessionExpired, "the session was lost"},
               session->reopen, effects);
}

void Client::OnSessionEnded(SessionId id, ClientEffects* effects) {
  SessionState* session = SessionOf(id);
  if (session == nullptr) return;
  LeaveSession(session, {Error::kSessionExpired, "the session was ended"},
               /*open_another=*/false, effects);
}

// What is outstanding may still bring a true answer (of before the end), so it
// waits for it, its link's end or its deadline. What waits to be sent again
// could only be told that the session is no more: it is answered now. What was
// never sent goes to the next session, if there is one.
void Client::LeaveSession(SessionState* session, Failure refusal,
                          bool open_another, ClientEffects* effects) {
  constexpr size_t kSessionsRemembered = 64;
  if (session->id != SessionId()) sessions_had_.push_back(session->id);
  if (sessions_had_.size() > kSessionsRemembered) {
    sessions_had_.erase(sessions_had_.begin());
  }
  SessionState next{.nonce = std::move(session->nonce),
                    .grace = session->grace,
                    .ttl = session->ttl,
                    .reopen = session->reopen,
                    .generation = session->generation + 1,
                    .commands = std::move(session->commands)};
  *session = std::move(next);
  if (open_another) {
    session->phase = SessionPhase::kWanted;
  } else {
    session->refusal = refusal;
  }
  std::vector<CallId> over;
  for (const auto& [sequence, id] : session->commands) {
    const bool fresh = sequence == Sequence(UINT64_MAX);
    if (!fresh || !open_another) over.push_back(id);
  }
  for (const CallId id : over) {
    GiveUp(id, refusal.error, refusal.detail, effects);
  }
}

}  // namespace raregistry::registry

// The grace link: a second connection of a busy program to the leader, whose
// end tells the leader that the program has died.
//
// The kernel resets the connection of a killed process if a response is unread,
// and a reset is no death (registry/node/links.h). The command link of a busy
// program often has unread responses. The grace link carries nothing but copies
// of keep-alives, so it almost never has any.
//
// The leader watches the newest connection on which it has heard a session. The
// client therefore dials the grace link after the leader has answered on the
// command link, and again whenever the command link is the newer one. That
// needs nothing from the node, and works with every release that knows a grace.
//
// Except in BypassResponses, keep-alives on the command link renew the lease,
// and limit the dials of this link. If a proxy closes this link, the leader
// begins to count the grace, and a leader before release 1.3 stops only when it
// hears the session on a newer connection. So a link that was used once is
// always replaced, and a session whose grace is no shorter than its lease never
// states it here: that grace promises a single holder, whatever a proxy does.
#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "registry/client/client.h"

namespace raregistry::registry {
namespace {

// A session is busy from this command on. A program that registers a name or
// two and then only keeps them needs no second connection.
constexpr Sequence kBusyFromCommand(8);

bool EndsEarly(raft::Duration grace, const ClientOptions& options) {
  return grace < options.session_ttl ||
         options.session_ttl == raft::Duration(0);
}

}  // namespace

bool Client::HasGrace(const SessionState& session) {
  return session.phase == SessionPhase::kOpen && session.grace.has_value();
}

bool Client::NeedsGraceLink() const {
  if (command_lane().detour.has_value()) return false;
  const auto ends_early = [this](const SessionState& session) {
    return HasGrace(session) && EndsEarly(*session.grace, options_);
  };
  const auto is_busy = [](const SessionState& session) {
    return session.next_sequence > kBusyFromCommand;
  };
  return options_.is_program && std::ranges::any_of(sessions_, ends_early) &&
         (std::ranges::any_of(sessions_, is_busy) ||
          !LaneAs(Lane::kGrace).route.address().empty());
}

void Client::OnCommandNumbered(Sequence sequence, ClientEffects* effects) {
  if (sequence == kBusyFromCommand && NeedsGraceLink() &&
      LaneAs(Lane::kGrace).route.link() == LinkId()) {
    KeepAliveSoon();
    PumpSessions(effects);
  }
}

// A proxy may turn a reset into an orderly end, so the client never closes the
// link to save a connection. It replaces a link that is silent, and one that is
// older than the command link, after the leader has heard every session there.
void Client::TendGraceLink(const SessionState& renewed, raft::Time sent,
                           ClientEffects* effects) {
  if (!options_.is_program) return;
  LaneState& lane = LaneAs(Lane::kGrace);
  const raft::Duration patience(KeepAliveInterval(renewed).value() / 2);
  const bool silent = !lane.outstanding.empty() &&
                      lane.outstanding.begin()->second.sent + patience <= sent;
  if (lane.route.link() > command_lane().route.link() && !silent) {
    if (lane.route.Ready(now_)) TellGrace(renewed, effects);
    return;
  }
  const bool all_heard =
      std::ranges::none_of(sessions_, [this](const SessionState& session) {
        return HasGrace(session) && (session.keep_alive_outstanding ||
                                     session.keep_alive_due <= now_);
      });
  if (!all_heard) return;
  if (lane.route.link() != LinkId()) DropLink(&lane, {}, effects);
  if (!NeedsGraceLink()) return;
  lane.route.OnAnswered();  // Allows hints again.
  DialGraceLink(command_lane().route.address(), effects);
}

void Client::DialGraceLink(const std::string& address, ClientEffects* effects) {
  ClientRoute& route = LaneAs(Lane::kGrace).route;
  route.OnHint(now_, address);
  if (auto dial = route.Dial(now_, last_link_ + 1)) {
    ++last_link_;
    effects->push_back(*std::move(dial));
  }
}

// The attempt names no session, because its fate does not concern the lease.
void Client::TellGrace(const SessionState& session, ClientEffects* effects) {
  if (!HasGrace(session) || !EndsEarly(*session.grace, options_)) return;
  Emit(&LaneAs(Lane::kGrace), KeepAliveAttempt{},
       KeepAliveRequest{.session = session.id, .grace = session.grace},
       effects);
}

// No window can foresee that small commands get large responses. A keep-alive
// that waits behind those is repeated on this link, and renews the lease there.
void Client::BypassResponses(ClientEffects* effects) {
  if (!options_.is_program || now_ < bypass_at_ ||
      command_lane().detour.has_value()) {
    return;
  }
  LaneState& lane = LaneAs(Lane::kGrace);
  const raft::Duration pause(ShortestLease().value() / 12);
  for (const SessionState& session : sessions_) {
    if (!session.keep_alive_outstanding ||
        now_ < session.keep_alive_sent + pause ||
        now_ < session.lease_start + KeepAliveInterval(session)) {
      continue;
    }
    if (lane.route.link() == LinkId()) {
      bypass_at_ = now_ + pause;
      lane.route.OnAnswered();  // Allows hints again.
      return DialGraceLink(command_lane().route.address(), effects);
    }
    if (!lane.route.Ready(now_)) return;
    bypass_at_ = now_ + pause;
    KeepAliveRequest copy{.session = session.id,
                          .removed_after = session.removals_known};
    if (HasGrace(session) && EndsEarly(*session.grace, options_)) {
      copy.grace = session.grace;
    }
    Emit(&lane, KeepAliveAttempt{session.id}, copy, effects);
  }
}

// Behind a load balancer, the address of the command link may lead to another
// node this time.
void Client::OnGraceResponse(const Outstanding& attempt,
                             const ClientResponse& response,
                             ClientEffects* effects) {
  LaneState& lane = LaneAs(Lane::kGrace);
  const auto* failure = std::get_if<Failure>(&response.body);
  const auto* reply = std::get_if<KeepAliveReply>(&response.body);
  SessionState* session =
      SessionOf(std::get<KeepAliveAttempt>(attempt.asker).session);
  // Removals must be handled in order with the responses on the command link.
  if (session != nullptr && reply != nullptr && reply->error == Error::kOk &&
      (!reply->removals.has_value() ||
       (!reply->removals->incomplete && reply->removals->processes.empty()))) {
    session->lease_start = std::max(session->lease_start, attempt.sent);
  }
  if (failure == nullptr) {
    lane.answered = true;
  } else if (failure->error == Error::kNotLeader) {
    const bool follow = command_lane().route.Ready(now_) &&
                        lane.route.HintUsable(now_, failure->leader_address);
    DropLink(&lane, {}, effects);
    if (follow) DialGraceLink(failure->leader_address, effects);
  }
}

// The leader still watches the broken link, so one that worked is replaced
// soon. One that never worked waits for the next regular keep-alive.
void Client::OnGraceLinkClosed() {
  if (!std::exchange(LaneAs(Lane::kGrace).answered, false)) return;
  for (SessionState& session : sessions_) {
    session.keep_alive_due =
        std::min(session.keep_alive_due, now_ + options_.backoff_min);
  }
}

}  // namespace raregistry::registry

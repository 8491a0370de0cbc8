// What the leader itself logs: sessions that are silent, back, or over, and
// replies that nobody needs any more. And keep-alives, which depend on all
// that.
#include <algorithm>
#include <string>
#include <utility>

#include "raft/base/check.h"
#include "registry/node/node.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

// A node that supports only earlier cluster versions reports no removed names.
constexpr raft::Version kRemovalsSince{6};

// Calls f with parts of `all` that make entries of a bounded size.
template <typename T, typename F>
void InParts(const std::vector<T>& all, F&& f) {
  for (size_t at = 0; at < all.size(); at += kLeasesPerCheckMax) {
    const size_t end = std::min(all.size(), at + kLeasesPerCheckMax);
    f(std::vector<T>(all.begin() + static_cast<std::ptrdiff_t>(at),
                     all.begin() + static_cast<std::ptrdiff_t>(end)));
  }
}

Failure NotYours(bool known) {
  return {.error = Error::kPermissionDenied,
          .detail = std::string(known ? kOtherSession : kWrongSecret)};
}

}  // namespace

// Who may end a session, and when. No lease is revoked by a deposed or slow
// leader, and none is renewed after it was revoked:
//   - Only a leader whose own no-op is committed (Leases::StartLeading).
//   - A leader back from a pause longer than an election timeout is none any
//     more: the Tick that begins its first turn ends its leadership (raft's
//     check-quorum), and with it every lease that it was about to end.
//   - A deposed leader that does not know it proposes in vain: the end is a log
//     entry, and only the true leader's entries commit.
//   - Once proposed, an end is not taken back, and no keep-alive of that
//     session is answered "ok" any more (AnswerKeepAlive).
void Node::ProposeNews() {
  LeaseNews news = leases_.Take(now_);
  if (ClosesSessions()) {
    for (const SessionId session : links_.TakeDue(now_)) {
      if (leases_.EndNow(session)) news.closed.push_back(session);
    }
    for (const SessionId session : ended_lives_.Take(
             state_, leases_, links_, now_, limits().Batch(kKeysPageMax))) {
      if (leases_.EndNow(session)) news.closed.push_back(session);
    }
  }
  // A marked session's keep-alives wait for a commit. While followers withhold
  // their acknowledgments, one late keep-alive would therefore cost the lease.
  if (behavior().limits_log_memory() && config_.memory > 0 &&
      (!news.first.empty() || !news.further.empty()) &&
      raft_.last_index() > raft_.commit() &&
      now_ >= snapshots_.committed_at() + config_.raft.election) {
    ++counters_.expiries_refused;
    leases_.Refused({.first = std::exchange(news.first, {}),
                     .further = std::exchange(news.further, {})},
                    now_);
  }
  InParts(news.back, [this](std::vector<SessionId> part) {
    ProposeOwn(MarkSessions{.eighths = 0, .sessions = std::move(part)});
  });
  InParts(news.first, [this](std::vector<SessionId> part) {
    ProposeOwn(MarkSessions{kFirstMark, std::move(part)});
  });
  InParts(news.further, [this](std::vector<SessionId> part) {
    ProposeOwn(MarkSessions{kFurtherMark, std::move(part)});
  });
  InParts(news.ended, [this](std::vector<SessionId> part) {
    ProposeOwn(ExpireSessions{std::move(part)});
  });
  InParts(news.closed, [this](std::vector<SessionId> part) {
    ProposeOwn(CloseSessions{std::move(part)});
  });
  if (leases_.leading()) {
    if (auto secret = access_.TakeProposal(state_, term_)) {
      ProposeOwn(*std::move(secret));
    }
  }
  batch_news_ = std::move(news);
  InParts(std::exchange(acknowledged_, {}),
          [this](std::vector<Acknowledgement> part) {
            ProposeOwn(ForgetReplies{std::move(part)});
          });
}

void Node::ProposeOwn(Operation operation) {
  CHECK(is_leader());
  Command command{.operation = std::move(operation)};
  batch_payloads_.push_back(raft::Bytes(EncodeCommand(command)));
  batch_.push_back(PendingEntry{kSelf, 0, std::move(command)});
}

// Before the leader has applied its first entry it cannot tell.
bool Node::MayRenew(ConnectionId connection, SessionId session) const {
  return !leases_.leading() || access_.MayRenew(state_, connection, session);
}

// When the round that confirms a keep-alive must begin. A routine keep-alive
// that closely follows a round waits for the next round, at most until the
// regular heartbeat wakes all members anyway.
raft::Time Node::KeepAliveRoundAt(const KeepAliveRequest& body) const {
  if (!behavior().batches_keep_alives()) return now_;
  // Only a client's own periodic keep-alives acknowledge replies. A caller may
  // be waiting for any other keep-alive, such as that of an HTTP request.
  const bool periodic = body.acknowledged != Sequence();
  const bool crowded =
      reads_.size() + backlog_.size() >= limits().waiting_reads / 4;
  if (!periodic || crowded || raft_.peers().empty()) return now_;
  const raft::Duration pause = std::min(
      leases_.RenewalSlack(body.session, now_),
      raft::Duration(static_cast<int64_t>(limits().keep_alive_pause_us)));
  if (reads_.SinceLastRound(now_) >= pause) return now_;
  return std::min(now_ + pause, raft_.heartbeat_due());
}

// The request renews the lease, not the response; see Leases::Heard.
void Node::OnKeepAlive(ConnectionId connection, uint64_t request,
                       const KeepAliveRequest& body, Effects* effects) {
  ++counters_.keep_alives;
  if (!is_leader()) {
    Answer(connection, request, NotLeader(), effects);
    return;
  }
  if (!MayRenew(connection, body.session)) {
    return Answer(connection, request,
                  NotYours(access_.SignatureOf(state_, connection).has_value()),
                  effects);
  }
  const raft::Time round_at = KeepAliveRoundAt(body);
  leases_.Heard(body.session, now_);
  // A session that has ended gets no link, which nothing would ever remove: its
  // client may not know yet. Before its first entry is applied a leader cannot
  // tell.
  if (!leases_.leading() || state_.HasSession(body.session)) {
    links_.OnKeepAlive(body.session, connection, request, body.grace);
  }
  // A client that keeps sending commands acknowledges its replies in those.
  if (state_.version() >= ForgetReplies::kSince &&
      state_.KeepsReplyBelow(body.session, body.acknowledged)) {
    ++counters_.replies_forgotten;
    acknowledged_.push_back({body.session, body.acknowledged});
  }
  WaitingRead read{connection, request,
                   KeepAlive{body.session, term_, body.removed_after}};
  if (round_at > now_) return reads_.Hold(std::move(read), round_at);
  Wait(std::move(read), effects);
}

// "Ok" is a promise that no leader ends the session for a TTL from the arrival
// on, so only the leadership that heard the arrival may give it:
//   n1 leads t2; n2 is elected in t3 and counts every silence from now on
//   n1, not knowing, hears a keep-alive; steps down; forwards the read to n2
//   n2 gives an index; n1 answers "ok", but n2's count is older than that.
// If an uncommitted entry would end the session, the response waits for that
// entry. It also waits while the log has a mark that may not have been removed,
// because the next leader would count on top of that mark.
void Node::AnswerKeepAlive(const WaitingRead& read, const KeepAlive& keep_alive,
                           Effects* effects) {
  const SessionId session = keep_alive.session;
  if (!is_leader() || term_ != keep_alive.term) {
    FailRead(read, effects);
    return;
  }
  // What says that it is back may only be proposed at the end of this turn.
  const bool returning = leases_.returning(session);
  if (returning || leases_.unsettled(session)) {
    const raft::Index until = raft_.last_index() + (returning ? 1 : 0);
    CHECK_GT(until, state_.applied());
    if (leases_.ending(session)) {
      effects->emplace_back(
          raft::Probe{raft::ProbeId::kKeepAliveWaitedForExpiry});
    }
    reads_.Defer(until, read);
    return;
  }
  if (leases_.marked(session)) {  // the log did not take it: ask again
    FailRead(read, effects);
    return;
  }
  if (!MayRenew(read.connection, session)) {  // now it can tell
    return Answer(
        read.connection, read.request,
        NotYours(access_.SignatureOf(state_, read.connection).has_value()),
        effects);
  }
  const bool open = state_.HasSession(session);
  if (!open) links_.Remove(session);
  KeepAliveReply reply{open ? Error::kOk : Error::kSessionExpired};
  if (open && keep_alive.removed_after != Revision() &&
      config_.raft.versions.understands >= kRemovalsSince) {
    reply.removals = removals_.After(session, keep_alive.removed_after);
    budget_.Spend(Job::kReads, kStepWork * reply.removals->processes.size());
  }
  reply.lease_only = lease_only();
  Answer(read.connection, read.request, std::move(reply), effects);
}

}  // namespace raregistry::registry

// Handing over leadership, at a client's or at the host's request. What Raft
// does of it is in raft/raft_transfer.cc; here is who is told what.
#include <algorithm>
#include <string>
#include <utility>

#include "raft/base/check.h"
#include "registry/node/audit_result.h"
#include "registry/node/node.h"
#include "registry/protocol/rules.h"

namespace raregistry::registry {
namespace {

// The leader tries for one election timeout. Within a second one, the target is
// elected if it was told in time. Otherwise another voter may win an election.
raft::Duration TimeForTransfer(const raft::Raft& raft) {
  return raft::Duration(3 * raft.config().election.value() +
                        raft.TimeOfSyncs(5).value());
}

}  // namespace

void Node::OnTransfer(ConnectionId connection, uint64_t request,
                      const TransferRequest& body, Effects* effects) {
  const auto refuse = [&](Failure failure) {
    Answer(connection, request, std::move(failure), effects);
  };
  if (!is_leader()) return refuse(NotLeader());
  const Rules rules = RulesOf(body);
  if (Failure denied =
          access_.Refusal(permissions(), connection, rules.permission.need());
      denied.error != Error::kOk) {
    return refuse(std::move(denied));
  }
  // Whoever asks again was answered before, perhaps without hearing it.
  const raft::NodeId to = raft_.members().Resolve(body.to);
  if (to == config_.raft.self) {
    return Answer(connection, request, TransferReply{.leader = to}, effects);
  }
  // Raft would take the new target, with new time for it: two who do not agree
  // could keep writes away for as long as they like.
  const raft::NodeId under_way = raft_.transfer_to();
  if (under_way.valid() && to.valid() && to != under_way) {
    return refuse({.error = Error::kUnavailable,
                   .detail = "leadership is being transferred to " +
                             raft::ToString(under_way)});
  }
  if (transfers_.size() >= config_.limits.Batch(kWaitingTransfersMax)) {
    return refuse(
        {.error = Error::kUnavailable, .detail = std::string(kOverloaded)});
  }
  for (const raft::Peer& peer : raft_.peers()) {
    const bool lags = peer.follower.stalled ||
                      (peer.follower.pressure & raft::kLongBacklog) != 0;
    if (peer.id == to && lags && peer.follower.answered) {
      return refuse({.error = Error::kUnavailable,
                     .detail = raft::ToString(to) + " has stalled"});
    }
  }
  RequestTransfer({connection, request, to}, effects);
  const Failure result = FailureAmong(*effects, connection, request);
  access_.Audit(state_, connection,
                {.action = rules.audit.action,
                 .subject = rules.audit.subject,
                 .error = result.error,
                 .detail = result.detail});
}

void Node::RequestTransfer(const WaitingTransfer& asked, Effects* effects) {
  const bool awaits_abandoned = behavior().awaits_ordered_target() &&
                                !transfers_.empty() &&
                                !raft_.transfer_to().valid();
  transfer_asked_ = asked;
  StepRaft(raft::TransferLeadership{asked.to}, effects);
  transfer_asked_ = {};
  // The new transfer gets its own time, and the earlier requests share it.
  if (awaits_abandoned && raft_.transfer_to().valid()) {
    ++counters_.transfers;
    transfers_until_ = now_ + TimeForTransfer(raft_);
  }
}

void Node::OnTransferBegun(const raft::TransferBegun& begun) {
  if (transfers_.empty()) {
    ++counters_.transfers;
    transfers_until_ = now_ + TimeForTransfer(raft_);
  }
  if (transfer_asked_.connection == kSelf) return;
  transfer_asked_.to = begun.to;
  transfers_.push_back(transfer_asked_);
}

void Node::OnTransferRefused(Effects* effects) {
  if (transfer_asked_.connection == kSelf) return;
  Failure failure{.error = Error::kUnavailable,
                  .detail = "no other voter answers"};
  const raft::Member* to = raft_.members().Find(transfer_asked_.to);
  if (to != nullptr && to->after == raft::Standing::kVoter) {
    failure.detail = raft::ToString(to->node) + " needs a snapshot first";
  } else if (transfer_asked_.to.valid()) {
    failure = {.error = Error::kNotFound,
               .detail = raft::ToString(transfer_asked_.to) + " is no voter"};
  } else if (raft_.members().Count(raft::Half::kAfter, raft::Standing::kVoter) <
             2) {
    failure = {.error = Error::kNotFound, .detail = "there is no other voter"};
  }
  Answer(transfer_asked_.connection, transfer_asked_.request,
         std::move(failure), effects);
}

// Raft abandons a transfer after an election timeout, so that writes resume. On
// a long round trip, the target's campaign arrives later than that:
//   1. n2 catches up after 160 ms, and n1 tells it to campaign.
//   2. n1 abandons the transfer after 300 ms.
//   3. n2's request for a vote arrives after 320 ms, and n2 becomes the leader.
// A target is told to campaign as soon as it has the whole log. `target` is the
// target before the last step of Raft. If there was none, the step that
// abandoned the transfer has already decided to wait.
bool Node::MayStillTakeOver(raft::NodeId target) const {
  if (!behavior().awaits_ordered_target()) return false;
  return !target.valid() ||
         std::ranges::any_of(raft_.peers(), [&](const raft::Peer& peer) {
           return peer.id == target &&
                  peer.follower.progress.match() >= raft_.last_index();
         });
}

// After each step of Raft, while somebody waits.
void Node::AnswerTransfers(bool may_take_over, Effects* effects) {
  const raft::NodeId leader = raft_.leader();
  const bool over = !is_leader() && leader.valid();
  const bool given_up =
      is_leader() && !raft_.transfer_to().valid() && !may_take_over;
  if (!over && !given_up && now_ < transfers_until_) return;
  for (const WaitingTransfer& waiting : std::exchange(transfers_, {})) {
    if (over && leader == waiting.to) {
      Answer(waiting.connection, waiting.request, TransferReply{leader},
             effects);
      continue;
    }
    Failure failure{
        .error = Error::kOutcomeUnknown,
        .detail = raft::ToString(waiting.to) + " has not taken over in time"};
    // Of a later term than the order: too late to be obeyed.
    if (over) {
      failure = {.error = Error::kUnavailable,
                 .detail = raft::ToString(leader) + " was elected instead"};
    }
    // The line of the request names the account; it may have hung up since.
    const AuditRule line = RulesOf(TransferRequest{waiting.to}).audit;
    access_.Audit(state_, waiting.connection,
                  {.account = "-",
                   .action = line.action,
                   .subject = line.subject,
                   .error = failure.error,
                   .detail = failure.detail});
    Answer(waiting.connection, waiting.request, std::move(failure), effects);
  }
}

}  // namespace raregistry::registry

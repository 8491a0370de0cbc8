// Commands, from request to reply.
#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/check.h"
#include "registry/node/node.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

void ProbeNotExecuted(NotExecuted why, Effects* effects) {
  switch (why) {
    case NotExecuted::kNo:
      return;
    case NotExecuted::kSessionOver:
      effects->emplace_back(
          raft::Probe{raft::ProbeId::kSessionOverBeforeCommand});
      return;
    case NotExecuted::kRepeated:
      effects->emplace_back(
          raft::Probe{raft::ProbeId::kRepeatAnsweredFromKept});
      return;
    case NotExecuted::kCompacted:
      effects->emplace_back(
          raft::Probe{raft::ProbeId::kRepeatAnsweredCompacted});
      return;
  }
}

// The registry of a Register, as ListRegistries would show it to the sender. A
// retry gets its kept reply even if the sender has lost every permission since.
std::optional<RegistryOrigin> OriginFor(const StateMachine& state,
                                        const Command& command) {
  const auto* operation = std::get_if<Register>(&command.operation);
  if (operation == nullptr) return std::nullopt;
  const Registry* registry = state.FindRegistry(operation->registry);
  if (registry == nullptr) return std::nullopt;
  if (!state.accounts().open() &&
      state.HasReply(command.session, command.sequence) &&
      !state.WhyDenied(command.by, ReadOperation(ListRegistries{})).empty()) {
    return std::nullopt;
  }
  return RegistryOrigin{registry->kind(), registry->created()};
}

}  // namespace

void Node::OnCommand(ConnectionId connection, uint64_t request,
                     const CommandRequest& body, Effects* effects) {
  ++counters_.commands;
  if (!is_leader()) {
    ++counters_.commands_refused;
    budget_.Spend(Job::kCommands, kItemWork);
    Answer(connection, request, NotLeader(), effects);
    return;
  }
  const auto count_opening = [this] {
    budget_.Spend(Job::kCommands,
                  kStepWork * (batch_.size() + pending_.size()));
    const auto opens = [this](const PendingEntry& entry) {
      return Quotas::OpensAnonymousSession(state_, entry.command);
    };
    return static_cast<uint64_t>(std::ranges::count_if(batch_, opens) +
                                 std::ranges::count_if(pending_, opens));
  };
  const bool accounts_pending =
      batch_changes_accounts_ || accounts_seen_ > state_.applied();
  const Room room = RoomOfQuorum();
  const Admission::View view{
      config_, raft_, state_, access_, messages_.clock(), load_, memory_, room,
      leases_.leading(), now_, accounts_pending};
  Admission::Candidate candidate{connection, body.command};
  Command& command = candidate.command;
  Failure failure = admission_.CheckContent(view, &candidate);
  budget_.Spend(
      Job::kCommands, WorkOfChecking(command, candidate.payload.size()),
      {connection, command.session, OperationName(command.operation)});
  if (failure.error == Error::kOk) {
    // An idle front end closes its session, and OnClient has counted that.
    if (std::holds_alternative<EndSession>(command.operation) &&
        IsFrontEnd(command.session) &&
        access_.SignatureOf(state_, connection) == Revision()) {
      --counters_.anonymous;
    }
    if (const auto* take = std::get_if<TakeMessages>(&command.operation)) {
      candidate.allowance = messages_.OnTake(
          connection, command.session, take->registry, MessageContext(effects));
    }
    failure = admission_.Admit(view, &candidate, count_opening);
  }
  if (candidate.lacks_room) {
    ++counters_.commands_without_room;
    effects->emplace_back(raft::Probe{raft::ProbeId::kRefusedWithoutRoom});
  }
  // A denied command is a sign of life, wherever it is denied.
  if ((failure.error == Error::kOk || candidate.denied) &&
      MayRenew(connection, command.session)) {
    leases_.Heard(command.session, now_);
    links_.Heard(command.session, connection, /*grace=*/std::nullopt);
  }
  if (failure.error != Error::kOk) {
    ++counters_.commands_refused;
    Answer(connection, request, std::move(failure), effects);
    return;
  }
  batch_changes_accounts_ |=
      command.by != Revision() &&
      std::holds_alternative<ChangeAccount>(command.operation);
  SpaceLargeCommand(body.command.size());
  PendingLoad::Share load =
      load_.Add(state_, command, candidate.payload.size(), candidate.growth);
  batch_.push_back({connection, request, std::move(command), std::move(load)});
  batch_payloads_.push_back(std::move(candidate.payload));
}

void Node::ProposeBatch(Effects* effects) {
  if (batch_.empty()) return;
  batch_changes_accounts_ = false;
  if (states_disputed_ && is_leader()) {
    return RefuseBatch(Failure{.error = Error::kUnavailable,
                               .detail = std::string(kStatesDisputed)},
                       effects);
  }
  ++counters_.proposals;
  raft::Propose propose;
  propose.payloads.swap(batch_payloads_);
  StepRaft(propose, effects);
  CHECK(batch_.empty());
  // Keep the allocation for the next turn.
  propose.payloads.clear();
  batch_payloads_.swap(propose.payloads);
}

void Node::OnProposed(const raft::Proposed& proposed) {
  CHECK_EQ(proposed.count, batch_.size());
  CHECK_EQ(proposed.term, term_);
  if (pending_.empty()) pending_first_ = proposed.first;
  // Entries that name members stand between commands, and nobody waits for
  // them.
  CHECK_LE(pending_first_ + pending_.size(), proposed.first);
  pending_.resize(proposed.first - pending_first_, PendingEntry());
  std::ranges::move(batch_, std::back_inserter(pending_));
  counters_.proposed += batch_.size();
  counters_.sessions_expired += batch_news_.ended.size();
  counters_.sessions_closed += batch_news_.closed.size();
  counters_.sessions_marked +=
      batch_news_.first.size() + batch_news_.further.size();
  counters_.sessions_back += batch_news_.back.size();
  batch_.clear();
  batch_news_ = {};
}

// Nothing of the batch is in the log, so both answers are definite.
void Node::OnProposalRefused(const raft::ProposalRefused& refused,
                             Effects* effects) {
  Failure failure = NotLeader();
  if (refused.reason == raft::RefusalReason::kOverloaded) {
    failure = Failure{.error = Error::kUnavailable,
                      .detail = std::string(kOverloaded)};
  }
  if (refused.reason == raft::RefusalReason::kTransferring) {
    failure = Failure{.error = Error::kUnavailable,
                      .detail = "leadership is being transferred"};
  }
  RefuseBatch(failure, effects);
}

void Node::RefuseBatch(const Failure& failure, Effects* effects) {
  for (const PendingEntry& entry : batch_) {
    load_.Remove(entry.load);
    if (entry.connection == kSelf) continue;
    ++counters_.commands_refused;
    Answer(entry.connection, entry.request, failure, effects);
  }
  counters_.expiries_refused += batch_news_.empty() ? 0 : 1;
  leases_.Refused(batch_news_, now_);
  links_.Refused(batch_news_.closed, now_ + kExpiryRetry);
  batch_.clear();
  batch_payloads_.clear();
  batch_news_ = {};
}

void Node::OnCommitted(raft::Index through, Effects* effects) {
  snapshots_.OnCommitted(now_);
  ApplyThrough(through, effects);
}

// What the budget leaves over is applied in the next turns, and the commit
// index waits for it.
void Node::ApplyThrough(raft::Index through, Effects* effects) {
  while (state_.applied() < through && budget_.Has(Job::kApply) &&
         !ApplyingWaits()) {
    const raft::Entry& entry = *raft_.FindEntry(state_.applied() + 1);
    if (entry.index == accounts_seen_) watches_.WakeAll();
    const ConnectionId connection =
        !pending_.empty() && entry.index == pending_first_
            ? pending_.front().connection
            : kSelf;
    const auto work = [this] {
      return state_.work() + WorkOf(0, 2 * state_.snapshot_backlog());
    };
    const uint64_t before = work();
    ApplyEntry(entry, effects);
    WorkCause cause = state_.last_command();
    cause.connection = connection;
    budget_.Spend(Job::kApply,
                  work() - before + WorkOf(0, entry.payload.size()), cause);
  }
  TellLeases();
  AnswerAppliedReads(effects);
}

void Node::TellLeases() {
  leases_.Follow(state_.version());
  for (const SessionChange& change : state_.TakeSessionChanges()) {
    if (change.silent.has_value()) {
      leases_.Mark(change.session, *change.silent);
    } else if (!change.opened) {
      leases_.Remove(change.session);
      links_.Remove(change.session);
      removals_.OnSessionEnded(change.session);
    } else if (change.ttl > raft::Duration(0)) {
      leases_.Add(change.session, change.ttl, now_);
    }
  }
}

void Node::ApplyEntry(const raft::Entry& entry, Effects* effects) {
  ++counters_.applied;
  ++applied_in_turn_;
  snapshots_.OnApplied(raft::EntryBytes(entry));
  std::optional<PendingEntry> pending = TakePending(entry);
  std::optional<Audited> audited;
  std::optional<RegistryOrigin> origin;
  if (pending.has_value()) {
    if (behavior().states_registry_kinds()) {
      origin = OriginFor(state_, pending->command);
    }
    audited = AccessControl::ToAudit(state_, pending->command);
  }
  CommandReply reply =
      pending.has_value() && entry.kind == raft::EntryKind::kCommand
          ? state_.Apply(entry.index, std::move(pending->command))
          : state_.Apply(entry);
  ProbeNotExecuted(state_.not_executed(), effects);
  // The no-op of our own term: from here on we are known to be the leader, and
  // keep-alives can be answered. Silence counts no earlier, and on top of what
  // the leaders before have marked.
  if (is_leader() && entry.term == term_ &&
      entry.kind == raft::EntryKind::kNoop) {
    TellLeases();
    leases_.StartLeading(now_);
    // A client may have gone on to call for a session whose end this member had
    // not applied yet (simulate_names 9435942 clock, at 85a4dc7).
    links_.RemoveUnless(
        [this](SessionId session) { return state_.HasSession(session); });
  }
  if (IsMarked(entry.index) || comparison_.MarkedByOthers(entry.index)) {
    MarkState();
  }
  if (!pending.has_value()) return;
  // What was denied Answer tells.
  if (audited.has_value() && reply.error != Error::kPermissionDenied) {
    audited->error = reply.error;
    if (reply.error != Error::kOk) audited->detail = reply.detail;
    audited->revision = reply.revision;
    access_.Audit(state_, pending->connection, *std::move(audited));
  }
  if (pending->connection == kSelf) return;
  if (state_.has_identities()) state_.IdentifyHolder(&reply);
  if (reply.error == Error::kOk) reply.origin = origin;
  Answer(pending->connection, pending->request, std::move(reply), effects);
}

// Pending entries are of the term we lead, and a leader's own entries are
// overwritten only after it has stepped down, which empties pending_.
std::optional<Node::PendingEntry> Node::TakePending(const raft::Entry& entry) {
  if (pending_.empty() || entry.index < pending_first_) return std::nullopt;
  CHECK_EQ(entry.index, pending_first_);
  CHECK_EQ(entry.term, term_);
  PendingEntry pending = std::move(pending_.front());
  pending_.pop_front();
  ++pending_first_;
  load_.Remove(pending.load);
  return pending;
}

// Leadership is lost. The entries are in our log and perhaps in others: the
// next leader may commit or overwrite them, and we might not learn which for
// long. The client asks again, with the same sequence.
void Node::AbandonPending(Effects* effects) {
  for (const PendingEntry& entry : pending_) {
    // The next leader audits the command only if its client retries.
    if (auto audited = AccessControl::ToAudit(state_, entry.command)) {
      audited->error = Error::kOutcomeUnknown;
      access_.Audit(state_, entry.connection, *std::move(audited));
    }
    load_.Remove(entry.load);
    if (entry.connection == kSelf) continue;
    ++counters_.outcome_unknown;
    effects->emplace_back(raft::Probe{raft::ProbeId::kDeposedWithCommands});
    Answer(
        entry.connection, entry.request,
        Failure{.error = Error::kOutcomeUnknown, .detail = "leadership lost"},
        effects);
  }
  pending_.clear();
}

}  // namespace raregistry::registry

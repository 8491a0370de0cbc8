// Reads, on any member: linearizable by ReadIndex (thesis 6.4), or from this
// member's state at once, if the client has asked for no more.
#include <algorithm>
#include <utility>

#include "registry/node/access/pending_permissions.h"
#include "registry/node/node.h"
#include "registry/node/read_cost.h"
#include "registry/protocol/rules.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {

void Node::OnRead(ConnectionId connection, uint64_t request,
                  const ReadRequest& body, Effects* effects) {
  ++counters_.reads;
  Failure failure;
  failure.error = ValidateRead(body.operation, &failure.detail);
  if (failure.error != Error::kOk) {
    Answer(connection, request, std::move(failure), effects);
    return;
  }
  if (const auto* changes = std::get_if<Changes>(&body.operation)) {
    return OnChanges(connection, request, *changes, body.identities, effects);
  }
  if (const auto* due = std::get_if<DueActors>(&body.operation)) {
    if (!is_leader()) return Answer(connection, request, NotLeader(), effects);
    return messages_.OnDue(connection, request, *due, MessageContext(effects));
  }
  if (const auto* backup = std::get_if<Backup>(&body.operation);
      backup != nullptr && backup->snapshot != raft::EntryId()) {
    failure = access_.Refusal(permissions(), connection, body.operation);
    if (failure.error != Error::kOk) {
      return Answer(connection, request, std::move(failure), effects);
    }
    return backups_.Read(connection, request, *backup, effects);
  }
  snapshots_.OnRead(now_);
  WaitingRead read{connection, request, body.operation, body.freshness,
                   body.identities};
  if (limits().page_items != UINT64_MAX) {
    read.what = WithPageOf(limits().page_items, body.operation);
  }
  // A vector and a queue need as much again as the read itself.
  read.bytes = 2 * sizeof(read) + HeapBytesOf(body.operation);
  // As long as a leader is known, a newer answer costs one round trip.
  const raft::Duration most =
      raft_.leader().valid() ? config_.raft.heartbeat : kAgeUnknown;
  if (IsFresh(read.freshness, reads_.Age(now_), most)) {
    read.age = reads_.Age(now_);
    return Serve(std::move(read), effects);
  }
  if (IsStalledFollower()) return FailRead(read, effects);
  Wait(std::move(read), effects);
}

bool Node::IsFresh(const Freshness& asked, raft::Duration age,
                   raft::Duration age_max) const {
  // A removed node learns of no later change, not even of accounts.
  if (IsOutside() && HasAccessRulesOfVersion4(config_.raft)) return false;
  // Not under permissions that the log has superseded: pending_permissions.h.
  if (accounts_seen_ > state_.applied()) return false;
  return !asked.linearizable() &&
         (!asked.at_least || state_.applied() >= *asked.at_least) &&
         (!asked.max_age || age <= std::min(*asked.max_age, age_max));
}

ReadReply Node::ReadFor(const WaitingRead& read) const {
  const auto& operation = std::get<ReadOperation>(read.what);
  ReadReply reply = access_.Read(state_, read.connection, operation,
                                 read.identities, limits().page_bytes);
  if (reply.messages.has_value()) {
    MessageService::AddTotals(leader_view(), std::get<ListMessages>(operation),
                              &*reply.messages);
  }
  reply.call_denied = reply.hosts.empty() && !reply.registrations.empty() &&
                      behavior().states_causes() &&
                      access_.DeniesCall(state_, read.connection, operation);
  const auto* queue = std::get_if<Queue>(&operation);
  if (queue != nullptr && queue->asks_for_kind() && reply.error == Error::kOk &&
      behavior().states_registry_kinds()) {
    const Registry& registry = *state_.FindRegistry(queue->registry);
    reply.registries.push_back({registry.name(), registry.kind(),
                                registry.registrations(), registry.created()});
  }
  return reply;
}

void Node::Serve(WaitingRead&& read, Effects* effects) {
  if (backlog_.IsClearFor(read.connection, budget_)) {
    Respond(read, Job::kReads, effects);
  } else if (read.age.has_value() && !HasRoomToWait(read)) {
    RefuseRead(read, effects);
  } else {
    backlog_.Add(std::move(read));
  }
}

// A read without a read index fails with `unavailable`, never with an empty
// result: a caller that took the name for free would start a second holder.
void Node::Respond(const WaitingRead& read, Job job, Effects* effects) {
  if (read.age.has_value() && !IsFresh(read.freshness, *read.age)) {
    ++counters_.reads_failed;
    budget_.Spend(job, kItemWork);
    Failure failure{.error = Error::kUnavailable,
                    .detail = std::string(kNoReadIndex)};
    // Not ourselves: then the client can do better elsewhere.
    if (!is_leader() && (raft_.leader().valid() || IsOutside())) {
      failure = NotLeader();
    }
    return Answer(read.connection, read.request, std::move(failure), effects);
  }
  const auto& operation = std::get<ReadOperation>(read.what);
  const WorkCause cause{read.connection, SessionId(), OperationName(operation)};
  const std::optional<uint64_t> skipping =
      legacy_scheduling()
          ? 0
          : WorkOfSkipping(state_, operation, limits().batch_items);
  if (!skipping.has_value()) {
    budget_.Spend(job, budget_.share(), cause);
    return RefuseRead(read, effects);
  }
  ReadReply reply = ReadFor(read);
  if (read.age.has_value()) reply.age = *read.age;
  budget_.Spend(
      job, *skipping + WorkOfSearch(operation, reply) + WorkOfResponse(reply),
      cause);
  if (job == Job::kScans && backlog_.output_full() &&
      BytesOfResponse(reply) > limits().reserved_response_bytes) {
    return backlog_.Hold(read);
  }
  Answer(read.connection, read.request, std::move(reply), effects);
}

void Node::RefuseRead(const WaitingRead& read, Effects* effects) {
  ++counters_.reads_failed;
  Answer(
      read.connection, read.request,
      Failure{.error = Error::kUnavailable, .detail = std::string(kOverloaded)},
      effects);
}

// A flood of reads must not cost other clients their leases.
bool Node::HasRoomToWait(const WaitingRead& read) const {
  const Limits& limits = config_.limits;
  const uint64_t count = reads_.size() + backlog_.size();
  if (legacy_scheduling()) return count < limits.waiting_reads;
  if (std::holds_alternative<KeepAlive>(read.what)) {
    return count < WithReserve(limits.waiting_reads);
  }
  const uint64_t bytes = reads_.bytes() + backlog_.bytes();
  const uint64_t bytes_max = limits.request_bytes + UnusedMemory() / 8;
  if (count < limits.waiting_reads && bytes < bytes_max) return true;
  // The other half of the reserve is for keep-alives alone.
  return 2 * count + 1 <
             limits.waiting_reads + WithReserve(limits.waiting_reads) &&
         bytes < WithReserve(bytes_max) && !backlog_.Has(read.connection) &&
         !reads_.EndsWithTwoOf(read.connection);
}

void Node::Wait(WaitingRead&& read, Effects* effects) {
  if (!HasRoomToWait(read)) return RefuseRead(read, effects);
  reads_.Add(std::move(read));
}

// All reads of the turn share one read index, begun after they arrived.
void Node::RequestReadIndex(Effects* effects) {
  const std::optional<raft::ReadId> id = reads_.BeginRound(now_);
  if (!id.has_value()) return;
  ++counters_.read_rounds;
  StepRaft(raft::ReadIndex{*id}, effects);
}

void Node::OnReadReady(const raft::ReadReady& ready, Effects* effects) {
  PendingReads::Round round = reads_.TakeRound(ready.id);
  // Another leader gave the index, and may be far ahead of us:
  //   n1 hears a keep-alive and, in the same turn, of n2, which leads
  //   n2 gives the index 900; the disk of n1 hangs, and it never gets there
  // What is refused in any case must not wait for that.
  if (!is_leader()) {
    FailReads(PendingReads::ExtractKeepAlives(&round.reads), effects);
  }
  reads_.AwaitIndex(ready.index, std::move(round));
  AnswerAppliedReads(effects);
}

void Node::FailReads(const std::vector<WaitingRead>& reads, Effects* effects) {
  for (const WaitingRead& read : reads) FailRead(read, effects);
}

void Node::AnswerAppliedReads(Effects* effects) {
  reads_.OnApplied(state_.applied());
  reads_put_off_ = false;
  while (reads_.HasDue(state_.applied())) {
    // Reads may use a second share to enter the backlog, so that keep-alives
    // need not wait for other responses.
    reads_put_off_ = budget_.spent(Job::kReads) / 2 >= budget_.share();
    if (reads_put_off_) return;
    for (WaitingRead& read : reads_.TakeDue()) {
      if (const auto* keep_alive = std::get_if<KeepAlive>(&read.what)) {
        AnswerKeepAlive(read, *keep_alive, effects);
        budget_.Spend(Job::kReads, kItemWork);
      } else if (std::holds_alternative<Backup>(
                     std::get<ReadOperation>(read.what))) {
        BeginBackup(read, effects);
      } else {
        Serve(std::move(read), effects);
      }
      budget_.Spend(Job::kReads, 4 * kStepWork);
    }
  }
}

// Everything that was committed when the request arrived is applied.
void Node::BeginBackup(const WaitingRead& read, Effects* effects) {
  Failure refusal = access_.Refusal(permissions(), read.connection,
                                    std::get<ReadOperation>(read.what));
  if (refusal.error != Error::kOk) {
    return Answer(read.connection, read.request, std::move(refusal), effects);
  }
  if (backups_.Begin(read.connection, read.request, state_.applied(),
                     raft_.snapshot(), effects)) {
    access_.Audit(state_, read.connection,
                  {.action = RulesOf(Backup()).audit.action,
                   .revision = state_.applied()});
  }
}

void Node::FailRead(const WaitingRead& read, Effects* effects) {
  WaitingRead unconfirmed = read;
  unconfirmed.age = reads_.Age(now_);
  // A failure is short, and tells the client to try another node.
  if (!IsFresh(read.freshness, *unconfirmed.age)) {
    return Respond(unconfirmed, Job::kReads, effects);
  }
  Serve(std::move(unconfirmed), effects);
}

}  // namespace raregistry::registry

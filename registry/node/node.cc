#include "registry/node/node.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"
#include "registry/node/access/pending_permissions.h"
#include "registry/protocol/counters.h"
#include "registry/protocol/rules.h"

namespace raregistry::registry {
namespace {

template <typename... Fs>
struct Overloaded : Fs... {
  using Fs::operator()...;
};
template <typename... Fs>
Overloaded(Fs...) -> Overloaded<Fs...>;

// To renew an HTTP session, a node that does not know it reads its lease.
bool IsLeaseRead(const raft::Config& config, const StateMachine& state,
                 const ReadRequest& request) {
  const auto* sessions = std::get_if<Sessions>(&request.operation);
  return sessions != nullptr && sessions->limit == 1 &&
         HasAccessRulesOfVersion4(config) &&
         state.HasSession(sessions->after + 1);
}

}  // namespace

Node::Node(const NodeConfig& config, raft::Restored restored, raft::Time now)
    : Node(config, std::move(restored),
           LoadedState(config.limits.leases_per_check), now) {}

Node::Node(Node&&) noexcept = default;
Node::~Node() = default;

Node::Node(const NodeConfig& config, raft::Restored restored,
           LoadedState loaded, raft::Time now)
    : config_(config),
      raft_(config.raft, std::move(restored), now),
      state_(std::move(loaded.state)),
      leases_(std::move(loaded.leases)),
      now_(now),
      role_(raft_.role()),
      term_(raft_.term()),
      snapshots_(loaded.bytes, behavior()) {
  CHECK(config_.limits.valid());
  CHECK_EQ(state_.applied(), raft_.snapshot().index);
  leases_.Follow(state_.version());
  FollowState();
  NoteLeader();
  accounts_seen_ =
      FindAccountChange(raft_, state_.applied(), config.account_change);
  memory_.Set(config.raft.self, config.memory);
  snapshots_.OnRecovered(
      std::min(config.wal_records, raft_.last_index() - state_.applied()));
}

// Passes each event to the parts that it concerns.
//
// When a client closes its connection, its commands and reads stay in progress.
// Their responses then have no recipient, which is allowed (node_io.h).
void Node::Step(const Event& event, Effects* effects) {
  std::visit(
      Overloaded{
          [&](const raft::Tick& tick) {
            now_ = std::max(now_, tick.now);
            StepRaft(tick, effects);
          },
          [&](const raft::Receive& receive) { StepRaft(receive, effects); },
          [&](const raft::PeerClosed& closed) { StepRaft(closed, effects); },
          [&](const raft::PeerUnenrolled& found) { StepRaft(found, effects); },
          [&](const raft::PeerOpened& opened) {
            mark_soon_ = true;
            StepRaft(opened, effects);
            SendClock(effects);
          },
          [&](const raft::PersistDone& done) {
            snapshots_.OnSynced();
            StepRaft(done, effects);
          },
          [&](const ClientReceived& received) { OnClient(received, effects); },
          [&](const ClientClosed& closed) {
            access_.Drop(closed.connection);
            backlog_.Drop(closed.connection);
            watches_.Drop(closed.connection);
            messages_.Drop(closed.connection, now_);
            backups_.Drop(closed.connection);
            if (closed.ended) links_.Ended(closed.connection, now_);
          },
          [&](const OutputFull& output) {
            backlog_.OnOutput(output);
            if (output.connection == ConnectionId()) return;
            watches_.Pause(output.connection, output.full);
          },
          [&](const OutputReserve& reserve) { backlog_.OnReserve(reserve); },
          [&](const raft::Flush&) { OnFlush(effects); },
          [&](const raft::TransferLeadership& transfer) {
            RequestTransfer({.connection = kSelf, .to = transfer.to}, effects);
          },
          [&](const SnapshotWritten& written) {
            OnSnapshotWritten(written, effects);
          },
          [&](const raft::SnapshotRead& one) { OnSnapshotRead(one, effects); },
          [&](const raft::SnapshotStored& done) { StepRaft(done, effects); },
          [&](const StateReceived& received) {
            OnStateReceived(received, effects);
          },
          [&](const RoomTried& tried) { OnRoomTried(tried, effects); },
          [&](const MemberMemory& told) { memory_.Set(told.node, told.bytes); },
          [&](const PeerLife& peer) {
            ended_lives_.Note(peer.life, peer.ended, now_);
          },
          [&](const ClockReading& one) {
            messages_.OnClockReading(one.node, one.time, raft_, now_);
            if (one.node == config_.raft.self) SendClock(effects);
          },
          [&](const ClientKnown& known) {
            access_.SetCaller(known.connection, known.caller);
          },
          [&](const AdminSecret& told) {
            access_.SetAdminSecret(told.secret_sha256);
          },
          [&](const raft::ChangeMembers& one) { OnEnrollment(one, effects); },
          [&](const raft::EntriesRead& read) { StepRaft(read, effects); },
          [&](const raft::Founded& founded) { StepRaft(founded, effects); },
          [&](const StateMarksReceived& received) {
            OnStateMarks(received, effects);
          },
      },
      event);
}

void Node::StepRaft(const raft::Input& input, Effects* effects) {
  CHECK(outputs_.empty());
  const raft::NodeId target = raft_.transfer_to();
  raft_.Step(input, &outputs_);
  accounts_seen_ =
      TrackAccountChange(raft_, input, state_.applied(), accounts_seen_);
  // Before the outputs: a Committed of this very step may speak of indexes
  // where another leader's entries replaced the ones that we promised to
  // answer.
  if (raft_.role() != role_ || raft_.term() != term_) OnRoleMoved(effects);
  for (raft::Output& output : outputs_) Handle(&output, effects);
  outputs_.clear();
  NoteLeader();
  if (!transfers_.empty()) AnswerTransfers(MayStillTakeOver(target), effects);
  if (!changes_.empty()) AnswerChanges(effects);
}

void Node::Handle(raft::Output* output, Effects* effects) {
  std::visit(
      Overloaded{
          [&](raft::Persist& persist) {
            effects->emplace_back(std::move(persist));
          },
          [&](raft::Send& send) {
            if (Withholds(send.message)) return;
            effects->emplace_back(std::move(send));
          },
          [&](raft::Probe& probe) { effects->emplace_back(probe); },
          [&](raft::Halt& halt) { effects->emplace_back(halt); },
          [&](raft::Proposed& proposed) { OnProposed(proposed); },
          [&](raft::ProposalRefused& refused) {
            OnProposalRefused(refused, effects);
          },
          [&](raft::Committed& committed) {
            OnCommitted(committed.through, effects);
          },
          [&](raft::ReadReady& ready) { OnReadReady(ready, effects); },
          [&](raft::ReadFailed& failed) {
            FailReads(reads_.TakeRound(failed.id).reads, effects);
          },
          [](raft::RoleChanged&) {},  // seen by StepRaft already
          [&](raft::MembersChanged& changed) {
            effects->emplace_back(changed);
          },
          [&](raft::ChangeBegun& begun) { OnChangeBegun(begun); },
          [&](raft::ChangeRefused& refused) {
            OnChangeRefused(refused, effects);
          },
          [&](raft::ReadSnapshot& read) { effects->emplace_back(read); },
          [&](raft::StoreSnapshot& store) { OnStoreSnapshot(&store, effects); },
          [&](raft::ReadEntries& read) { effects->emplace_back(read); },
          [&](raft::LogUnreadable& halt) { effects->emplace_back(halt); },
          [&](raft::SnapshotInstalled& installed) {
            OnSnapshotInstalled(installed, effects);
          },
          [&](raft::SnapshotUseless& useless) {
            if (useless.snapshot == raft_.snapshot()) SnapshotUnreadable();
          },
          [&](raft::TransferBegun& begun) { OnTransferBegun(begun); },
          [&](raft::TransferRefused&) { OnTransferRefused(effects); },
      },
      *output);
}

void Node::OnRoleMoved(Effects* effects) {
  const bool led = role_ == raft::Role::kLeader;
  role_ = raft_.role();
  term_ = raft_.term();
  if (led) {
    AbandonPending(effects);
    // A keep-alive may wait for an entry of ours that is never committed.
    FailReads(reads_.TakeKeepAlives(), effects);
    for (const DueRequests::Request& request : messages_.TakeAll()) {
      Answer(request.connection, request.id, NotLeader(), effects);
    }
    leases_.StopLeading();
    links_.Clear();
    catch_up_log_.Clear();
    acknowledged_.clear();
  }
  if (is_leader()) ++counters_.leaderships;
  // Nodes whose logs are all full must not pass the leadership around.
  hand_over_at_ =
      led ? now_ + raft::Duration(100 * config_.raft.election.value())
          : std::max(hand_over_at_, NextHandOver());
  mark_soon_ = true;
}

void Node::OnClient(const ClientReceived& event, Effects* effects) {
  const ConnectionId connection = event.connection;
  const uint64_t id = event.request.id;
  const std::optional<Revision> by = access_.SignatureOf(state_, connection);
  const auto* renewal = std::get_if<KeepAliveRequest>(&event.request.body);
  counters_.anonymous +=
      by == Revision() && (renewal == nullptr || !IsFrontEnd(renewal->session));
  std::visit(Overloaded{
                 [&](const CommandRequest& request) {
                   OnCommand(connection, id, request, effects);
                 },
                 [&](const ReadRequest& request) {
                   const auto is_free = [&] {
                     return IsLeaseRead(config_.raft, state_, request) &&
                            access_.Refusal(permissions(), connection,
                                            request.operation)
                                    .error == Error::kOk;
                   };
                   Quotas& quotas = admission_.quotas();
                   if (quotas.enabled() && !is_free() &&
                       !quotas.WithinRate(state_, by, request.operation,
                                          now_)) {
                     ++counters_.reads;
                     ++counters_.reads_failed;
                     return Answer(connection, id, quotas.TooManyRequests(),
                                   effects);
                   }
                   OnRead(connection, id, request, effects);
                 },
                 [&](const KeepAliveRequest& request) {
                   OnKeepAlive(connection, id, request, effects);
                 },
                 [&](const StatusRequest& request) {
                   // It samples the messages of each actor type.
                   budget_.Spend(
                       Job::kCommands,
                       WorkOf(64 + 32 * state_.messages().type_count(), 0),
                       {connection, SessionId(), request.kName});
                   const Rules rules = RulesOf(request);
                   Failure refusal = access_.Refusal(permissions(), connection,
                                                     rules.permission.need());
                   if (refusal.error != Error::kOk) {
                     return Answer(connection, id, std::move(refusal), effects);
                   }
                   if (!rules.audit.action.empty()) {
                     access_.Audit(state_, connection,
                                   {.action = rules.audit.action,
                                    .subject = rules.audit.subject});
                   }
                   Answer(connection, id, Status(), effects);
                 },
                 [&](const TransferRequest& request) {
                   OnTransfer(connection, id, request, effects);
                 },
                 [&](const ChangeMembersRequest& request) {
                   OnChangeMembers(connection, id, request, effects);
                 },
             },
             event.request.body);
}

// The turn's end. Silent sessions are looked for here and not at the Tick:
// after a pause, the keep-alives that waited in the sockets have been heard by
// now.
void Node::OnFlush(Effects* effects) {
  if (HasUnapplied()) ApplyThrough(raft_.commit(), effects);
  if (reads_put_off_) AnswerAppliedReads(effects);
  ProposeNews();
  ProposeBatch(effects);
  RequestReadIndex(effects);
  HandOverIfLogIsFull(effects);
  const raft::LogUse use = EndTurnOfLog(effects);
  StepRaft(raft::Flush{.hold_commit = HasUnapplied(), .use = use}, effects);
  while (auto next = backlog_.Take(state_, limits().batch_items, &budget_)) {
    Respond(next->first, next->second, effects);
  }
  FreeEnded();
  AnswerWatchers(effects);
  if (!messages_.clock().exchanges()) SendClock(effects);
  if (messages_.HasWork(state_, now_)) messages_.Flush(MessageContext(effects));
  GoOnWithSnapshot(effects);
  TellStateMarks(effects);
  budget_.EndTurn();
}

void Node::FreeEnded() {
  const uint64_t applied = std::exchange(applied_in_turn_, 0);
  if (legacy_scheduling()) return LegacyFreeEnded(applied);
  const uint64_t before = state_.work();
  const SessionId session =
      state_.freeing() ? state_.freeing_session() : SessionId();
  state_.FreeEnded(WaitsForSnapshot() ? 0 : UINT64_MAX,
                   budget_.Left(Job::kFreeing));
  budget_.Spend(Job::kFreeing, state_.work() - before, {.session = session});
}

bool Node::HasWorkLeft() const {
  return (state_.freeing() && !WaitsForSnapshot()) ||
         (HasUnapplied() && !ApplyingWaits()) ||
         (!is_leader() && IsBehind() && reads_.AwaitsIndex()) ||
         reads_put_off_ || backlog_.ready() ||
         (ClosesSessions() && ended_lives_.IsDue(leases_, now_)) ||
         watches_.HasWorkLeft(backlog_.output_full());
}

raft::Time Node::NextDeadline() const {
  if (HasWorkLeft()) return now_;
  const raft::Time deadline = std::min(
      {raft_.NextDeadline(), leases_.NextDeadline(), reads_.held_until(),
       watches_.NextDeadline(config_.raft.election),
       ClosesSessions() ? links_.NextDeadline() : raft::Time::Never()});
  return std::min(
      {deadline, snapshots_.NextDeadline(), SnapshotHoldEnd(),
       messages_.NextDeadline(),
       large_command_at_ > now_ ? large_command_at_ : raft::Time::Never(),
       transfers_.empty() ? raft::Time::Never() : transfers_until_,
       changes_.empty() ? raft::Time::Never() : changes_.front().until});
}

void Node::Answer(ConnectionId connection, uint64_t request,
                  decltype(ClientResponse::body)&& body, Effects* effects) {
  if (!state_.accounts().open() || access_.has_callers()) {
    const auto look = [&](const auto& reply) {
      if constexpr (requires { reply.detail; }) {
        if (reply.error != Error::kPermissionDenied) return;
        ++counters_.denied;
        access_.Audit(state_, connection,
                      {.error = reply.error, .detail = reply.detail});
      }
    };
    std::visit(look, body);
  }
  auto& reply =
      std::get<Reply>(effects->emplace_back(std::in_place_type<Reply>));
  reply.connection = connection;
  reply.response.id = request;
  reply.response.body = std::move(body);
}

Failure Node::NotLeader() const {
  Failure failure{.error = Error::kNotLeader};
  const raft::NodeId leader = raft_.leader();
  for (const raft::Peer& peer : raft_.peers()) {
    if (peer.id == leader) {
      failure.leader_address = MemberOf(leader, peer.contact).client_address;
    }
  }
  if (failure.leader_address.empty() && IsOutside()) {
    failure.detail = std::string(kNotMember);
  }
  return failure;
}

LeaderView Node::leader_view() const {
  return {.state = state_,
          .raft = raft_,
          .leading = leases_.leading(),
          .leading_since = leases_.leading_since(),
          .has_heard =
              [this](SessionId id) { return leases_.HeardAsLeader(id); },
          .now = now_,
          .cluster_now = cluster_time(),
          .clock_settled = messages_.clock().IsSettled(now_),
          .legacy_scheduling = legacy_scheduling(),
          .batch_items = config_.limits.batch_items};
}

MessageService::Context Node::MessageContext(Effects* effects) {
  return {.view = leader_view(),
          .access = access_,
          .permissions = permissions(),
          .requests_max = config_.limits.watchers,
          .cluster_full =
              [this] { return memory_.RecordsAreFull(memory_use()); },
          .respond = [this, effects](ConnectionId connection, uint64_t request,
                                     ResponseBody&& body) {
            Answer(connection, request, std::move(body), effects);
          }};
}

void Node::SendClock(Effects* effects) {
  const std::optional<ClusterTime> own =
      messages_.ShareClock(raft_, state_, now_);
  if (!own.has_value()) return;
  for (const raft::Peer& peer : raft_.peers()) {
    effects->emplace_back(SendClockReading{peer.id, *own});
  }
}

NodeSizes Node::sizes() const {
  const PendingReads::Sizes reads = reads_.sizes();
  const bool may_hold = is_leader() && now_ < reads_.held_until();
  return {.of_turn = batch_.size() + batch_payloads_.size() +
                     acknowledged_.size() + reads.of_turn +
                     (may_hold ? 0 : reads.held),
          .counted_reads = reads.counted + backlog_.size(),
          .asked_reads = reads.rounds,
          .complete_soon = reads.unapplied_indexes,
          .complete_at = reads.last_unapplied,
          .lease_checks = leases_.checks(),
          .leases_returning = leases_.coming_back(),
          .leases_early = leases_.early(),
          .links = links_.size(),
          .link_connections = links_.connections(),
          .links_waiting = links_.waiting()};
}

void Node::AddNonzeroCounters(StatusReply* status) const {
  const auto add = [status](const CounterSpec& counter, uint64_t value) {
    AddCounter(status, counter, value);
  };
  add(counters::kCatchUpsAbandoned, catch_up_log_.abandoned());
  add(counters::kNameReleaseLease, lease_only() ? 1 : 0);
  add(counters::kWatchesRefused, counters_.watches_refused);
  add(counters::kSnapshotsAbandoned, counters_.snapshots_abandoned);
  add(counters::kWaitsForMemory, WaitsForMemory() ? 1 : 0);
  add(counters::kPermissionsPending,
      PermissionsAreOutdated(raft_, state_.applied(), accounts_seen_) ? 1 : 0);
  add(counters::kReceiptBytes, state_.records().receipt_bytes());
  add(counters::kReceipts, state_.records().receipt_count());
  add(counters::kRecordBytes, state_.records().record_bytes());
  add(counters::kRecords, state_.records().record_count());
  add(counters::kRecordsFull, state_.records().record_count() > 0 &&
                                  memory_.RecordsAreFull(memory_use()));
  MessageTotals all;
  bool cautious = false;
  for (const auto& [type, totals] :
       state_.MessageTotalsByType(cluster_time())) {
    all.pending += totals.pending;
    all.failing += totals.failing;
    all.parked += totals.parked;
    all.sent_in_future += totals.sent_in_future;
    cautious |= state_.mailboxes().CautionOf(
                    state_.CreatedOf(type).value_or(Revision()), cluster_time(),
                    state_.version()) != nullptr;
  }
  add(counters::kMessages, all.pending);
  add(counters::kMessagesFailing, all.failing);
  add(counters::kMessagesParked, all.parked);
  if (!legacy_scheduling()) {
    add(counters::kMessagesSentInFuture, all.sent_in_future);
  }
  if (cautious) add(counters::kMessagesCautious, 1);
  if (const auto skew = messages_.clock().skew(); skew > kClockSkewTolerated) {
    add(counters::kClockSkewMs, skew.value() / 1'000);
  }
  add(counters::kDiskStalled, raft_.stall() == raft::Stall::kSyncOverdue);
  for (const raft::NodeId member : raft_.StalledMembers()) {
    AddCounter(status, counters::kStalled, 1, ToString(member));
  }
}

StatusReply Node::Status() const {
  StatusReply status;
  status.cluster = config_.cluster;
  status.node = config_.raft.self;
  status.role = raft_.role();
  status.leader = raft_.leader();
  status.term = raft_.term();
  status.commit = raft_.commit();
  status.applied = state_.applied();
  status.last_index = raft_.last_index();
  status.state_digest_high = state_.digest().high;
  status.state_digest_low = state_.digest().low;
  status.sessions = state_.session_count();
  status.registrations = state_.registration_count();
  status.room = room_;
  status.short_of_memory = memory_.IsShort(memory_use());
  const bool snapshots_fail = behavior().reads_log_back() && CannotFreeLog();
  if ((status.short_of_memory || snapshots_fail) && room_ == Room::kEnough) {
    status.room = Room::kShort;
  }
  status.members = StatusOf(raft_.members());
  status.version = state_.version();
  status.version_held = raft_.version_held();
  const auto add = [&status](const CounterSpec& counter, uint64_t value) {
    AddCounter(&status, counter, value);
  };
  add(counters::kAnonymousRequests, counters_.anonymous);
  add(counters::kApplied, counters_.applied);
  add(counters::kCommands, counters_.commands);
  add(counters::kCommandsRefused, counters_.commands_refused);
  add(counters::kCommandsWithoutRoom, counters_.commands_without_room);
  add(counters::kDenied, counters_.denied);
  add(counters::kExpiriesRefused, counters_.expiries_refused);
  add(counters::kKeepAlives, counters_.keep_alives);
  add(counters::kLeaderships, counters_.leaderships);
  add(counters::kOutcomeUnknown, counters_.outcome_unknown);
  add(counters::kProposals, counters_.proposals);
  add(counters::kProposed, counters_.proposed);
  add(counters::kReadRounds, counters_.read_rounds);
  add(counters::kReads, counters_.reads);
  add(counters::kReadsFailed, counters_.reads_failed);
  add(counters::kRepliesForgotten, counters_.replies_forgotten);
  add(counters::kSessionsBack, counters_.sessions_back);
  add(counters::kSessionsClosed, counters_.sessions_closed);
  add(counters::kSessionsExpired, counters_.sessions_expired);
  add(counters::kSessionsMarked, counters_.sessions_marked);
  add(counters::kSnapshotsFailed, counters_.snapshots_failed);
  add(counters::kSnapshotsInstalled, counters_.snapshots_installed);
  add(counters::kSnapshotsTaken, counters_.snapshots_taken);
  add(counters::kSnapshotsUnreadable, counters_.snapshots_unreadable);
  add(counters::kStatesDisputed, states_disputed_ ? 1 : 0);
  add(counters::kTransfers, counters_.transfers);
  add(counters::kWatchers, watches_.size());
  add(counters::kWatches, counters_.watches);
  add(counters::kWatchesWoken, counters_.watches_woken);
  AddNonzeroCounters(&status);
  return status;
}

LoadedState::LoadedState(size_t leases_per_check) : leases(leases_per_check) {}

LostSessions Node::TakeLostSessions() {
  return std::exchange(lost_sessions_, {});
}

}  // namespace raregistry::registry

// Boot and the turn.
#include "registry/replica/replica.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/base/check.h"
#include "raft/storage/format/disk_record.h"
#include "raft/storage/format/identity.h"
#include "registry/protocol/counters.h"
#include "registry/replica/trace_header.h"

namespace raregistry::registry {
namespace {

template <typename... Fs>
struct Overloaded : Fs... {
  using Fs::operator()...;
};
template <typename... Fs>
Overloaded(Fs...) -> Overloaded<Fs...>;

std::string Names(const std::vector<raft::NodeId>& nodes) {
  std::string names;
  for (const raft::NodeId node : nodes) {
    if (!names.empty()) names += ", ";
    names += ToString(node);
  }
  return names;
}

std::vector<raft::NodeId> MemberIds(const ReplicaOptions& options) {
  std::vector<raft::NodeId> ids;
  for (const MemberStatus& member : options.members) ids.push_back(member.node);
  std::sort(ids.begin(), ids.end());
  return ids;
}

absl::Status CheckOptions(const ReplicaOptions& options) {
  if (options.heartbeat <= raft::Duration(0) ||
      options.election <= options.heartbeat) {
    return absl::InvalidArgumentError(
        "the heartbeat must be above 0 and below the election timeout");
  }
  if (options.versions.understands < raft::kFirstVersion ||
      options.versions.understands > raft::kNewestVersion ||
      options.versions.allows < raft::kFirstVersion ||
      options.versions.allows > options.versions.understands) {
    return absl::InvalidArgumentError(
        "the allowed cluster version is not one that this release supports");
  }
  if (!options.raft_limits.valid() || !options.limits.valid()) {
    return absl::InvalidArgumentError("a limit is 0 or above its maximum");
  }
  const std::vector<raft::NodeId> ids = MemberIds(options);
  if (ids.size() > size_t{raft::kVotersMax}) {
    return absl::InvalidArgumentError("a new cluster can have at most " +
                                      std::to_string(raft::kVotersMax) +
                                      " members");
  }
  for (size_t i = 0; i < ids.size(); ++i) {
    if (!ids[i].valid())
      return absl::InvalidArgumentError(
          "a member has node number 0; numbers begin at 1");
    if (i > 0 && ids[i].slot == ids[i - 1].slot) {
      return absl::InvalidArgumentError("two members have node number " +
                                        std::to_string(ids[i].slot));
    }
  }
  return absl::OkStatus();
}

// Whether members have come or gone since the first ones.
bool NamesMembers(const raft::storage::Recovered& recovered) {
  return (recovered.snapshot.has_value() &&
          !recovered.snapshot->configuration.empty()) ||
         std::any_of(recovered.log.begin(), recovered.log.end(),
                     [](const raft::Entry& entry) {
                       return entry.kind == raft::EntryKind::kConfig;
                     });
}

std::string GivenUpText(const std::string& data_dir) {
  return data_dir +
         " belongs to a cluster that was replaced: `registryd recover` or "
         "`registryd restore` started a new cluster from another disk. Move "
         "the files out of this directory and start the node again; it then "
         "prints the commands to join the new cluster";
}

// Whose directory is it? A node that votes with somebody else's memory, or in a
// cluster that it was not formatted for, can elect a second leader.
absl::Status CheckIdentity(const ReplicaOptions& options,
                           const raft::storage::Recovered& recovered) {
  const raft::storage::Identity& identity = recovered.identity;
  if (recovered.disk.cluster == raft::kGivenUp) {
    return absl::FailedPreconditionError(GivenUpText(options.data_dir));
  }
  if (options.cluster != raft::ClusterId(0) &&
      options.cluster != identity.cluster) {
    return absl::FailedPreconditionError(
        options.data_dir + " belongs to cluster " +
        std::to_string(identity.cluster.value()) + ", not to cluster " +
        std::to_string(options.cluster.value()) +
        "; set the cluster_token with which it was formatted");
  }
  if (options.self.valid() && options.self != identity.node) {
    return absl::FailedPreconditionError(absl::StrCat(
        "data directory ", options.data_dir, " belongs to node ",
        ToString(identity.node), ", not to ", ToString(options.self)));
  }
  if (identity.initial_voters.empty() || NamesMembers(recovered)) {
    return absl::OkStatus();
  }
  const std::vector<raft::NodeId> ids = MemberIds(options);
  // A recovered cluster begins with this node alone, whatever the list says.
  // The operator may have added the other members to it, for the RivalCheck.
  if (ids != identity.initial_voters &&
      !raft::IsRecovered(recovered.disk.cluster)) {
    return absl::FailedPreconditionError(
        options.data_dir + " was formatted for the members " +
        Names(identity.initial_voters) + ", but the configuration names " +
        Names(ids) +
        "; restore the original list, and change members with `registryctl "
        "member`. To grow the cluster, keep the new list, and name the new "
        "nodes in `joiners`");
  }
  if (!std::binary_search(ids.begin(), ids.end(), identity.node)) {
    return absl::FailedPreconditionError(options.data_dir + " belongs to " +
                                         ToString(identity.node) +
                                         ", which is not a member");
  }
  return absl::OkStatus();
}

// Before the recovered log is moved into the node.
TraceWriter BeginTrace(const ReplicaOptions& options, const Ports& ports,
                       const BootState& boot, raft::Time now) {
  TraceWriter trace(ports.trace);
  if (ports.trace == nullptr) return trace;
  const raft::storage::Recovered& recovered = boot.opened.recovered;
  trace.Begin(MakeTraceHeader(options, recovered, now), recovered,
              boot.state_bytes.size());
  trace.State(boot.state_bytes);
  return trace;
}

// Who votes before the log says otherwise.
raft::Membership MembersAtFirst(const ReplicaOptions& options,
                                const raft::storage::Identity& identity,
                                const std::vector<raft::NodeId>& voters) {
  std::vector<MemberStatus> members;
  for (const MemberStatus& member : options.members) {
    const bool votes = voters.empty() ||
                       std::ranges::find(voters, member.node) != voters.end();
    if (!identity.initial_voters.empty() && votes) members.push_back(member);
  }
  return FirstMembers(members);
}

NodeConfig MakeNodeConfig(const ReplicaOptions& options, const BootState& boot,
                          const ReplicaFounding& founding) {
  const raft::storage::Recovered& recovered = boot.opened.recovered;
  const raft::storage::Identity& identity = recovered.identity;
  return NodeConfig{
      .raft = {.self = identity.node,
               .members = MembersAtFirst(options, identity, founding.voters()),
               .heartbeat = options.heartbeat,
               .election = options.election,
               .seed = options.seed,
               .boot = options.boot,
               .limits = options.raft_limits,
               .versions = options.versions,
               .founded = founding.may_stand(),
               .behavior = options.behavior},
      .cluster = identity.cluster,
      .session_ttl_max = options.session_ttl_max,
      .lease_only = options.lease_only,
      .memory = options.memory,
      .wal_records = recovered.records,
      .account_change = boot.account_change,
      .limits = options.limits};
}

raft::Restored RestoredFrom(BootState* boot) {
  raft::storage::Recovered* recovered = &boot->opened.recovered;
  raft::Restored restored{.term = recovered->term,
                          .vote = recovered->vote,
                          .log = std::move(recovered->log),
                          .base = recovered->base,
                          .long_log = std::move(boot->long_log)};
  if (recovered->snapshot.has_value()) {
    restored.snapshot = recovered->snapshot->id.last;
    restored.members =
        raft::DecodeMembership(recovered->snapshot->configuration);
    restored.version = recovered->snapshot->version;
  }
  return restored;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Replica>> Replica::Boot(
    const ReplicaOptions& options, const Ports& ports, raft::Time now,
    const raft::storage::Warn& warn) {
  CHECK(ports.vfs != nullptr);
  if (absl::Status status = CheckOptions(options); !status.ok()) return status;
  absl::StatusOr<BootState> boot = LoadBootState(options, ports, now, warn);
  if (!boot.ok()) return boot.status();
  return Start(options, ports, *std::move(boot), now);
}

absl::StatusOr<std::unique_ptr<Replica>> Replica::Start(
    const ReplicaOptions& options, const Ports& ports, BootState boot,
    raft::Time now) {
  if (absl::Status status = CheckOptions(options); !status.ok()) return status;
  absl::Status status = CheckIdentity(options, boot.opened.recovered);
  if (!status.ok()) return status;
  return std::unique_ptr<Replica>(
      new Replica(options, ports, std::move(boot), now));
}

Replica::Replica(const ReplicaOptions& options, const Ports& ports,
                 BootState boot, raft::Time now)
    : options_(options),
      describe_host_(ports.describe_host),
      add_times_(ports.add_times),
      now_(now),
      trace_(BeginTrace(options, ports, boot, now)),
      founding_(&options_, boot.opened.recovered),
      node_(MakeNodeConfig(options, boot, founding_), RestoredFrom(&boot),
            boot.loaded.has_value()
                ? *std::move(boot.loaded)
                : LoadedState(options.limits.leases_per_check),
            now),
      connections_(&options_, boot.opened.recovered.identity.cluster,
                   boot.opened.recovered.identity.node, ports.transport,
                   &trace_, &founding_, this),
      disk_(&options_, ports, std::move(boot.opened), &trace_, this) {
  connections_.MeetMembers(node_.raft().peers());
}

void Replica::OnTime(raft::Time now) {
  if (halted()) return;
  trace_.Time(now);
  ++turns_;
  now_ = std::max(now_, now);
  Step(raft::Tick{now_});
  connections_.OnTime();
  for (const auto& read : connections_.PollPeers()) disk_.Do(read);
  intake_.SetLinkRoom(connections_.RoomForCommands());
}

void Replica::OnAccepted(ConnectionId connection, Listener listener) {
  if (!halted()) connections_.OnAccepted(connection, listener);
}

void Replica::OnOpened(ConnectionId connection) {
  if (!halted()) connections_.OnOpened(connection);
}

void Replica::OnBytes(ConnectionId connection, std::string_view bytes) {
  if (!halted()) connections_.OnBytes(connection, bytes);
}

void Replica::OnClosed(ConnectionId connection) {
  if (!halted()) connections_.OnClosed(connection);
}

void Replica::OnEnded(ConnectionId connection) {
  if (!halted()) connections_.OnEnded(connection);
}

void Replica::OnRefused(ConnectionId connection) {
  if (!halted()) connections_.OnRefused(connection);
}

void Replica::OnDiskDone(uint64_t job, absl::Status status) {
  if (!halted()) disk_.OnDone(job, std::move(status));
}

void Replica::OnWalDone(uint64_t job, absl::Status status, WalResult result) {
  if (!halted()) disk_.OnWalDone(job, std::move(status), result);
}

void Replica::OnBulkDone(uint64_t job, absl::Status status, BulkResult result) {
  if (!halted()) disk_.OnBulkDone(job, std::move(status), std::move(result));
}

void Replica::OnReadDone(uint64_t job, const absl::Status& status,
                         std::vector<raft::LogPiece> pieces) {
  if (!halted()) disk_.OnReadDone(job, status, std::move(pieces));
}

void Replica::OnTurnEnd() {
  if (halted()) return;
  trace_.TurnEnd();
  while (std::optional<ClientReceived> received = intake_.Take(node_)) {
    StepNode(*std::move(received));
  }
  Step(raft::Flush{});
  Found();
  const size_t bytes_max = trace_.checkpoint_bytes(node_.raft().last_index() -
                                                   node_.raft().commit());
  if (bytes_max > 0 && CanBeSaved()) SaveCheckpoint(bytes_max);
  EndTurn();
}

void Replica::EndTurn() {
  // The disk first: its thread can begin while we talk to the network.
  disk_.Submit();
  connections_.SendQueued();
  intake_.SetLinkRoom(connections_.RoomForCommands());
  const raft::Raft& raft = node_.raft();
  trace_.Turn(raft.role(), raft.term(), raft.commit(), raft.last_index());
}

// What a node does before it is a member. At the end of a turn, so that an
// answer of this turn counts.
void Replica::Found() {
  if (node_.raft().last_index() > raft::Index(0)) founding_.BeMember();
  const bool begins_wait = founding_.CountWait(now_);
  // A founder that still waits may get entries of one that has ended its wait,
  // and must know before who was left out.
  if (const bool founded = founding_.may_stand();
      begins_wait || founded != node_.raft().config().founded) {
    Step(raft::Founded{founded, founding_.voters()});
  }
  if (const raft::DiskRecord* record = founding_.to_remember()) {
    disk_.Remember(*record);
  }
  if (const std::optional<raft::FounderSays> says =
          founding_.TakeSaying(now_)) {
    connections_.QueueToFounders(*says);
  }
}

void Replica::HandOver(raft::NodeId to) {
  if (halted()) return;
  trace_.HandOver(to);
  if (node_.raft().role() != raft::Role::kLeader) return;
  hand_over_until_ = now_ + raft::Duration(2 * options_.election.value()) +
                     node_.raft().TimeOfSyncs(2);
  Step(raft::TransferLeadership{to});
}

void Replica::SetAdminSecret(const std::string& sha256) {
  if (halted()) return;
  trace_.AdminSecret(sha256);
  Step(AdminSecret{sha256});
}

void Replica::OnWallClock(ClusterTime reading) {
  if (halted()) return;
  trace_.WallClock(reading);
  Step(ClockReading{node_.raft().config().self,
                    std::clamp(reading, ClusterTime(), kClusterTimeMax)});
}

bool Replica::HandingOver() const {
  if (halted() || now_ >= hand_over_until_) return false;
  const raft::Raft& raft = node_.raft();
  return raft.role() == raft::Role::kLeader ? raft.transfer_to().valid()
                                            : !raft.leader().valid();
}

raft::Time Replica::NextDeadline() const {
  if (halted()) return raft::Time::Never();
  if (intake_.IsReady(node_)) return now_;
  const raft::Time hand_over =
      HandingOver() ? hand_over_until_ : raft::Time::Never();
  return std::min({node_.NextDeadline(), connections_.NextDeadline(),
                   connections_.NextPoll(intake_.WaitsForLinks()),
                   founding_.NextDeadline(), disk_.NextDeadline(), hand_over});
}

void Replica::Step(const Event& event) {
  if (const auto* received = std::get_if<ClientReceived>(&event)) {
    const Intake::Verdict verdict = intake_.Offer(*received, node_);
    if (verdict == Intake::Verdict::kRefused) {
      Reply reply{received->connection,
                  {received->request.id,
                   Failure{Error::kUnavailable, std::string(kOverloaded)}}};
      connections_.QueueToClient(&reply);
    }
    if (verdict != Intake::Verdict::kPass) return;
  } else if (const auto* closed = std::get_if<ClientClosed>(&event)) {
    intake_.Drop(closed->connection);
  } else if (const auto* output = std::get_if<OutputFull>(&event)) {
    intake_.OnOutput(*output);
  }
  StepNode(event);
}

void Replica::StepNode(const Event& event) {
  CHECK(effects_.empty());
  node_.Step(event, &effects_);
  trace_.Step(event, effects_);
  if (observer_) observer_(event, effects_);
  for (Effect& effect : effects_) {
    Perform(event, &effect);
    if (halted()) break;
  }
  effects_.clear();
  // Not before: it may close a connection, which is a step of its own.
  if (std::exchange(members_changed_, false)) {
    connections_.MeetMembers(node_.raft().peers());
  }
}

void Replica::Perform(const Event& cause, Effect* effect) {
  std::visit(
      Overloaded{
          [this](raft::Persist& persist) { disk_.Append(std::move(persist)); },
          [this](raft::Send& send) { connections_.QueueToPeer(send); },
          [&](Reply& reply) {
            if (auto* status = std::get_if<StatusReply>(&reply.response.body)) {
              AddCounters(status);
              if (auto* meter = connections_.meter(); meter || describe_host_) {
                return connections_.QueueToClient(&reply, [&] {
                  if (describe_host_) describe_host_(status);
                  if (meter) meter->AddTo(cause, status);
                  AddReleases(status);
                });
              }
            }
            auto* read = std::get_if<ReadReply>(&reply.response.body);
            if (read != nullptr && read->history && add_times_) {
              return connections_.QueueToClient(&reply,
                                                [&] { add_times_(read); });
            }
            connections_.QueueToClient(&reply);
          },
          [](raft::Probe&) {},  // for observers
          [this](raft::Halt& halt) { Halt(halt); },
          [this](raft::MembersChanged&) { members_changed_ = true; },
          [this](WriteSnapshot& write) { disk_.Do(std::move(write)); },
          [this](AbandonSnapshot& abandon) { disk_.Do(abandon); },
          [this](raft::ReadSnapshot& read) {
            if (!connections_.Postpone(read)) disk_.Do(read);
          },
          [this](raft::StoreSnapshot& store) { disk_.Store(std::move(store)); },
          [this](raft::ReadEntries& read) { disk_.Read(read); },
          [this](raft::LogUnreadable& unreadable) { Halt(unreadable); },
          [this](ReleaseLog& release) { disk_.Release(release); },
          [this](SendStateMarks& send) { connections_.QueueToPeer(send); },
          [this](SendClockReading& send) { connections_.QueueToPeer(send); },
          [this](StateDiffers& differs) { Halt(differs); },
      },
      *effect);
}

// Clients learn the founding ID only from a hello, so they must reconnect when
// it changes. Otherwise they would use sessions in a cluster that they take for
// another one. Traces of earlier releases lack these closes.
void Replica::Remembered() {
  const raft::FoundingId before = founding_id();
  founding_.Remembered();
  if (founding_.given_up()) return Leave(GivenUpText(options_.data_dir));
  if (founding_id() != before &&
      options_.versions.understands >= raft::Version(6)) {
    connections_.CloseClients();
  }
}

void Replica::Leave(std::string reason) {
  disk_refused_ = true;
  Halt(std::move(reason));
}

absl::Status Replica::RecordHalt(raft::storage::Vfs* vfs) const {
  return rolled_back_ ? raft::storage::RecordRollback(vfs, options_.data_dir)
                      : absl::OkStatus();
}

void Replica::Halt(const raft::Halt& halt) {
  rolled_back_ = true;
  Halt(
      "the disk lost data that was already synced: this node acknowledged the "
      "Raft log entry at index " +
      std::to_string(halt.index.value()) + " of term " +
      std::to_string(halt.term.value()) + ", but no longer has it. " +
      raft::storage::HowToComeBack(options_.data_dir,
                                   node_.raft().config().self));
}

void Replica::Halt(const raft::LogUnreadable& unreadable) {
  Halt(absl::StrCat("the Raft log could not be read at index ",
                    unreadable.index.value(),
                    ", which this node has to apply: ", disk_.read_error()));
}

void Replica::Halt(const StateDiffers& differs) {
  state_differs_ = true;
  Halt("this node's state differs from the majority's: after index " +
       std::to_string(differs.index.value()) +
       " was applied, a majority of the members had a different state. " +
       raft::storage::HowToComeBack(options_.data_dir,
                                    node_.raft().config().self));
}

// After a failed sync nobody knows what the disk holds (the kernel may have
// dropped the pages and would report success the next time), so nothing is
// retried, nothing more is promised, and what this turn queued is not sent.
void Replica::Halt(std::string reason) {
  halt_reason_ = std::move(reason);
  connections_.Halt();
  disk_.Halt();
}

StatusReply Replica::Status() const {
  StatusReply status = node_.Status();
  AddCounters(&status);
  AddReleases(&status);
  return status;
}

void Replica::AddReleases(StatusReply* status) const {
  status->release = options_.release;
  if (const auto* meter = connections_.meter()) meter->AddPeerReleases(status);
}
void Replica::AddCounters(StatusReply* status) const {
  connections_.AddCounters(status);
  disk_.AddCounters(status);
  intake_.AddCounters(status);
  AddCounter(status, counters::kTurns, turns_);
}

}  // namespace raregistry::registry

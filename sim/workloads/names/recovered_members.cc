#include "sim/workloads/names/recovered_members.h"

#include <utility>

#include "raft/base/check.h"
#include "registry/protocol/members.h"
#include "registry/wire/command_codec.h"
#include "sim/cluster/addresses.h"

namespace raregistry::sim {
namespace {

constexpr char kDirectory[] = "data";  // as in Cluster
// The time of day when a world begins.
constexpr uint64_t kBeginsAt = 1'800'000'000;

// Added to the process in events of its disk: jobs of the disk that it had
// before the disaster may still be scheduled.
constexpr Process kDisksFrom = 1'000;

SimDisk BlankDisk() {
  SimDisk disk;
  CHECK(disk.MakeDir(kDirectory).ok());
  return disk;
}

raft::storage::Identity FirstIdentity(uint32_t node, uint32_t nodes) {
  raft::storage::Identity identity{.cluster = kClusterId,
                                   .node = MemberAt(node).node};
  for (uint32_t i = 0; i < nodes; ++i) {
    identity.initial_voters.push_back(MemberAt(i).node);
  }
  return identity;
}

}  // namespace

RecoveredMembers::Member::Member(uint64_t seed, uint32_t node,
                                 const SimDisk& its_disk, Scheduler* scheduler)
    : disk(its_disk),
      queue(seed, kDisksFrom + node, DiskProfile(), scheduler),
      turns(seed, node, scheduler, NodeClock(Instant(), 0, 0)) {}

RecoveredMembers::RecoveredMembers(uint64_t seed,
                                   const std::vector<SimDisk>& disks,
                                   Scheduler* scheduler, SimNetwork* network,
                                   Ledger* ledger)
    : seed_(seed),
      scheduler_(scheduler),
      network_(network),
      ledger_(ledger),
      nodes_(static_cast<uint32_t>(disks.size())) {
  for (uint32_t i = 0; i < disks.size(); ++i) {
    members_.emplace(i, std::make_unique<Member>(seed, i, disks[i], scheduler));
  }
}

absl::StatusOr<registry::Survivor> RecoveredMembers::Read(SimDisk disk) {
  return registry::ReadSurvivor(&disk, kDirectory);
}

std::optional<uint32_t> RecoveredMembers::Choose(bool highest) const {
  std::optional<uint32_t> chosen;
  std::pair<raft::Term, raft::Index> rank;
  for (uint32_t i = 0; i < nodes_; ++i) {
    const auto survivor = Read(members_.at(i)->disk);
    if (!survivor.ok()) continue;
    const std::pair own(survivor->last.term, survivor->last.index);
    if (chosen.has_value() && (highest ? own <= rank : own >= rank)) continue;
    chosen = i;
    rank = own;
  }
  return chosen;
}

registry::StateMachine RecoveredMembers::StateOn(uint32_t node) const {
  absl::StatusOr<registry::Survivor> survivor = Read(members_.at(node)->disk);
  CHECK(survivor.ok());
  return std::move(survivor->state);
}

void RecoveredMembers::Recover(uint32_t node) {
  Member& member = *members_.at(node);
  absl::StatusOr<registry::Survivor> survivor =
      registry::ReadSurvivor(&member.disk, kDirectory);
  CHECK(survivor.ok());
  CHECK(registry::BeginAnew(&member.disk, kDirectory, *std::move(survivor),
                            NewClusterAt(node))
            .ok());
  GoOnWith(node);
}

void RecoveredMembers::Restore(uint32_t node, registry::StateMachine state) {
  SimDisk& disk = members_.at(node)->disk;
  disk = BlankDisk();
  CHECK(registry::BeginElsewhere(&disk, kDirectory, FirstIdentity(node, nodes_),
                                 std::move(state), NewClusterAt(node))
            .ok());
  GoOnWith(node);
}

// All restores happen in the same second, so they have the same first index.
void RecoveredMembers::RestoreEverywhere(const registry::StateMachine& state) {
  restored_everywhere_ = true;
  for (uint32_t node = 0; node < nodes_; ++node) {
    SimDisk& disk = members_.at(node)->disk;
    disk = BlankDisk();
    CHECK(registry::BeginElsewhere(&disk, kDirectory,
                                   FirstIdentity(node, nodes_), state,
                                   NewClusterAt(node))
              .ok());
  }
  state_ = std::move(Read(members_.at(0)->disk)->state);
  ledger_->Follow([this]() -> const registry::StateMachine& { return state_; });
}

void RecoveredMembers::FormatAll(raft::Duration founding_wait) {
  founding_wait_ = founding_wait;
  ledger_->NumbersBeginAgain();
  ledger_->Follow([this]() -> const registry::StateMachine& { return state_; });
  for (uint32_t node = 0; node < nodes_; ++node) {
    SimDisk& disk = members_.at(node)->disk;
    disk = BlankDisk();
    CHECK(raft::storage::Format(&disk, kDirectory, FirstIdentity(node, nodes_),
                                {.disk = NewClusterAt(node).disk})
              .ok());
    CHECK(Boot(node));
  }
}

void RecoveredMembers::StartCopy(uint32_t node, Process as) {
  auto copy =
      std::make_unique<Member>(seed_, as, members_.at(node)->disk, scheduler_);
  copy->disk.Kill();
  members_.emplace(as, std::move(copy));
  network_->Listen(as, registry::Listener::kPeer, PeerAddress(as));
  CHECK(Boot(as));
}

registry::NewCluster RecoveredMembers::NewClusterAt(uint32_t node) const {
  const uint64_t now =
      kBeginsAt +
      static_cast<uint64_t>(scheduler_->now() - Instant()) / 1'000'000;
  return {.disk = raft::DiskId(now * 100 + node),
          .unix_seconds = now,
          .contact = ContactOf(MemberAt(node))};
}

void RecoveredMembers::GoOnWith(uint32_t node) {
  Member& member = *members_.at(node);
  state_ = std::move(Read(member.disk)->state);
  recovered_ = node;
  member.was_recovered = true;
  ledger_->Follow([this]() -> const registry::StateMachine& { return state_; });
  CHECK(Boot(node));
}

void RecoveredMembers::Return(uint32_t node) {
  if (members_.at(node)->replica == nullptr) Boot(node);
}

bool RecoveredMembers::HasGivenUp(uint32_t node) const {
  const Member& member = *members_.at(node);
  return member.replica == nullptr || member.replica->disk_refused();
}

registry::ReplicaOptions RecoveredMembers::OptionsOf(uint32_t node) const {
  registry::ReplicaOptions options;
  options.data_dir = kDirectory;
  for (uint32_t i = 0; i < nodes_; ++i) {
    options.members.push_back(MemberAt(i));
  }
  options.peer_address = PeerAddress(node);
  options.seed = seed_;
  options.founding_wait = founding_wait_.value_or(raft::Duration(0));
  options.boot = raft::Mix(seed_, node, members_.at(node)->boots);
  options.storage = raft::storage::StorageOptions::Tiny();
  return options;
}

// False: the directory is refused.
bool RecoveredMembers::Boot(uint32_t node) {
  Member& member = *members_.at(node);
  ++member.boots;
  const registry::Ports ports{.vfs = &member.disk,
                              .transport = network_->transport(node),
                              .disk = &member.queue};
  auto replica =
      registry::Replica::Boot(OptionsOf(node), ports, member.turns.Read());
  if (!replica.ok()) return false;
  member.replica = *std::move(replica);
  member.turns.NewLife();
  network_->StartProcess(node);
  if (restored_everywhere_) BeginRivalCheck(node);
  if (node == recovered_ || (founding_wait_.has_value() && node < nodes_)) {
    member.replica->SetObserver(
        [this, &member](const registry::Event&, const registry::Effects&) {
          Follow(member.replica->node());
        });
  }
  member.turns.Request();
  return true;
}

void RecoveredMembers::Stop(uint32_t node) {
  Member& member = *members_.at(node);
  if (member.replica == nullptr) return;
  network_->KillProcess(node);
  member.replica.reset();
  member.queue.Clear();
  member.inbox.clear();
  member.check.reset();
  member.check_inbox.clear();
  member.disk.Kill();
  member.turns.Die();
}

// Entry by entry: what is true for a moment only may have been told.
void RecoveredMembers::Follow(const registry::Node& node) {
  while (state_.applied() < node.state().applied()) {
    const raft::Entry& entry = node.raft().entry(state_.applied() + 1);
    const registry::CommandReply reply = state_.Apply(entry);
    state_.FreeEnded(UINT64_MAX);
    ledger_->OnApply(entry,
                     entry.kind == raft::EntryKind::kCommand
                         ? registry::DecodeCommand(entry.payload.view())
                         : std::nullopt,
                     reply);
  }
}

void RecoveredMembers::OnNetworkInput(uint32_t node, NetworkInput input) {
  Member& member = *members_.at(node);
  if (member.replica == nullptr) return;
  if (member.check != nullptr) {
    member.check_inbox.push_back(std::move(input));
    return member.turns.Request();
  }
  member.inbox.push_back(
      [input = std::move(input)](registry::Replica* replica) {
        Dispatch(input, replica);
      });
  member.turns.Request();
}

void RecoveredMembers::OnEvent(const SimEvent& event) {
  Member& member = *members_.at(event.who % kDisksFrom);
  if (member.replica == nullptr) return;
  if (event.kind == SimEvent::Kind::kDiskJob) {
    if (event.who < kDisksFrom) return;
    SimDiskQueue::Completion done = member.queue.OnEvent(event);
    if (!done.ran) return;
    member.inbox.push_back([done = std::move(done)](registry::Replica* r) {
      r->OnDiskDone(done.job, done.status);
    });
    member.turns.Request();
  } else if (event.kind != SimEvent::Kind::kRestart &&
             member.turns.OnEvent(event)) {
    RunTurn(event.who);
  }
}

void RecoveredMembers::RunTurn(uint32_t node) {
  Member& member = *members_.at(node);
  if (member.check != nullptr) return RunRivalCheckTurn(node);
  member.replica->OnTime(member.turns.Read());
  for (const auto& input : std::exchange(member.inbox, {})) {
    input(member.replica.get());
  }
  member.replica->OnTurnEnd();
  if (member.replica->halted()) {
    // It starts again, as a service does, and is refused.
    Stop(node);
    member.halted = true;
    if (node < nodes_ && Boot(node)) return;
  }
  if (member.replica != nullptr) {
    member.turns.SetDeadline(member.replica->NextDeadline());
  }
}

}  // namespace raregistry::sim

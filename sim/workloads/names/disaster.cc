#include "sim/workloads/names/disaster.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "raft/base/check.h"
#include "registry/recovery/lease_wait.h"

namespace raregistry::sim {
namespace {

enum DisasterPhase : uint64_t {
  kDisaster = Disaster::kFirstPhase,  // all members are gone
  kRecover,                           // an operator goes on with one node
  kWrong,         // that was the wrong one, which is stopped
  kRecoverAgain,  // ... and the right one
  kReturn,        // members that were only cut off come back
  kCopy,
  kStartRestored,  // one of several restored nodes starts, or starts again
};

constexpr int64_t kBackupPollUs = 100'000;
constexpr int kBackupPollsMax = 20;

// The lease to assume for sessions that `known` lacks. It is the usual one, but
// docs/recovery.md tells the operator to wait for a longer lease that began
// after the disk or the backup was written.
raft::Duration UnknownLease(const registry::StateMachine& known,
                            const registry::StateMachine& committed) {
  std::set<registry::SessionId> sessions;
  known.ForEachLeasedSession([&](registry::SessionId id, raft::Duration,
                                 uint32_t) { sessions.insert(id); });
  raft::Duration longest = raft::Millis(kUsualLeaseMs);
  committed.ForEachLeasedSession(
      [&](registry::SessionId id, raft::Duration lease, uint32_t) {
        if (!sessions.contains(id)) longest = std::max(longest, lease);
      });
  return longest;
}

}  // namespace

void Disaster::After(int64_t us, uint64_t phase) {
  world_.scheduler->After(us, {SimEvent::Kind::kPhase, 0, phase});
}

void Disaster::Start() {
  const NameScenario& scenario = *world_.scenario;
  if (scenario.names.way_back == RecoveryMethod::kNotNeeded) return;
  Draws draws(scenario.seed, Stream::kFaults);
  // Often at once, when some disks lack what others have acknowledged.
  const int64_t later_us =
      draws.Chance(600'000) ? 1 : draws.Between(1, 800'000);
  // The network delivers a late copy of a frame on whichever connection stands
  // then. No real one carries a frame of one cluster into the next.
  const int64_t quiet_us = scenario.names.way_back == RecoveryMethod::kFormat
                               ? SimNetwork::kDuplicateLateUs
                               : 0;
  After(scenario.plan.heal_at_us + quiet_us + later_us, kDisaster);
}

void Disaster::OnPhase(uint64_t phase) {
  const NameScenario& scenario = *world_.scenario;
  Draws draws(scenario.seed, Stream::kFaults, phase);
  switch (static_cast<DisasterPhase>(phase)) {
    case kDisaster:
      members_ = std::make_unique<RecoveredMembers>(
          scenario.seed, world_.cluster->End(), world_.scheduler,
          world_.network, world_.ledger);
      if (scenario.names.way_back != RecoveryMethod::kFormat) {
        return Prepare(kRecover);
      }
      // Here the members wait for the leases, not the operator.
      members_->FormatAll(registry::LeaseWait(
          registry::StateMachine(),
          raft::Millis(std::max(kUsualLeaseMs, scenario.names.long_lease_ms))));
      began_ = true;
      return After(draws.Between(2'500'000, 4'000'000), kCopy);
    case kRecover:
    case kRecoverAgain:
      return Recover(&draws);
    case kWrong:
      if (AwaitsBackup()) return After(kBackupPollUs, kWrong);
      members_->Stop();
      return Prepare(kRecoverAgain);
    case kReturn:
      return BringOthersBack();
    case kStartRestored:
      return StartRestored();
    case kCopy:
      copied_ = true;
      return members_->StartCopy(
          static_cast<uint32_t>(draws.Below(scenario.config.nodes)),
          world_.layout.spare);
  }
}

// The nodes start in any order: at once, during each other's checks, around the
// end of the first check, or after it. Some are killed and started again.
void Disaster::RestoreEverywhere(Draws* draws) {
  members_->RestoreEverywhere(backup_);
  began_ = true;
  restored_everywhere_ = true;
  const uint32_t nodes = world_.scenario->config.nodes;
  for (uint32_t node = 0; node < nodes; ++node) {
    starts_.push_back(node);
    if (draws->Chance(300'000)) starts_.push_back(node);
  }
  for (size_t i = starts_.size(); i > 1; --i) {
    std::swap(starts_[i - 1], starts_[draws->Below(i)]);
  }
  const int64_t check_us = registry::RivalCheck::kRetryFor.value();
  const std::pair<int64_t, int64_t> delays_us[] = {
      {1, 1'000},
      {1, check_us},
      {check_us, check_us + registry::RivalCheck::kRetryPause.value()},
      {check_us, check_us * 3 / 2}};
  const auto [least_us, most_us] = delays_us[draws->Below(4)];
  After(1, kStartRestored);
  for (size_t i = 1; i < starts_.size(); ++i) {
    After(draws->Between(least_us, most_us), kStartRestored);
  }
}

void Disaster::StartRestored() {
  members_->Restart(starts_.back());
  starts_.pop_back();
}

void Disaster::Prepare(uint64_t phase) {
  const RecoveryMethod way = world_.scenario->names.way_back;
  Draws draws(world_.scenario->seed, Stream::kFaults, phase, 1);
  // A backup of a restored cluster is restored twice.
  const bool twice = ++tries_ == 2 && way == RecoveryMethod::kRestore;
  // Restores are rare, and only a repeated one can give out a token again.
  const bool repeats =
      draws.Chance(way == RecoveryMethod::kRestore ? 700'000 : 300'000);
  wrong_ = twice || (tries_ == 1 && repeats);
  registry::StateMachine known;
  if (way == RecoveryMethod::kRecover) {
    const std::optional<uint32_t> disk = members_->Choose(!wrong_);
    hopeless_ = !disk.has_value();
    if (hopeless_) return;
    disk_ = *disk;
    known = members_->StateOn(disk_);
  } else if (way == RecoveryMethod::kRestore) {
    if (tries_ <= 2) ChooseBackup(&draws);
    known = backup_;
  }
  const raft::Duration unknown = UnknownLease(known, state());
  const raft::Duration wait = registry::LeaseWait(known, unknown);
  counts_.with_a_long_lease +=
      wait > registry::LeaseWait(registry::StateMachine(), unknown);
  waited_us_ += wait.value();
  waits_ = true;
  After(wait.value(), phase);
}

// Mostly the last file. Without any, the operator restores an empty state.
void Disaster::ChooseBackup(Draws* draws) {
  const std::vector<BackupRules::File>& files = world_.backups->files();
  if (files.empty()) return;
  const BackupRules::File& file = tries_ == 1 && draws->Chance(300'000)
                                      ? files[draws->Below(files.size())]
                                      : files.back();
  absl::StatusOr<registry::StateMachine> loaded = LoadBackup(file.bytes);
  CHECK(loaded.ok());
  backup_ = *std::move(loaded);
  ++counts_.from_a_file;
  counts_.from_a_restored += began_ && file.revision >= first_index_;
}

bool Disaster::AwaitsBackup() {
  if (world_.scenario->names.way_back != RecoveryMethod::kRestore ||
      tries_ != 1) {
    return false;
  }
  const std::vector<BackupRules::File>& files = world_.backups->files();
  return (files.empty() || files.back().revision < first_index_) &&
         ++backup_polls_ <= kBackupPollsMax;
}

void Disaster::Recover(Draws* draws) {
  waits_ = false;
  if (world_.scenario->names.restore_everywhere &&
      world_.scenario->names.way_back != RecoveryMethod::kRecover) {
    wrong_ = false;
    return RestoreEverywhere(draws);
  }
  // Sessions and tokens are indexes: none may come again.
  const raft::Index given_out = state().applied();
  if (world_.scenario->names.way_back == RecoveryMethod::kRecover) {
    members_->Recover(disk_);
  } else {
    members_->Restore(
        static_cast<uint32_t>(draws->Below(world_.scenario->config.nodes)),
        backup_);
  }
  began_ = true;
  first_index_ = state().applied();
  if (state().applied() <= given_out) {
    world_.violations->Add(Violation::Kind::kSafety, "tokens_rise",
                           "a recovered cluster begins at index " +
                               std::to_string(state().applied().value()) +
                               ", and the one before has given out " +
                               std::to_string(given_out.value()));
  }
  if (wrong_) {
    After(draws->Between(1, 500'000), kWrong);
  } else if (draws->Chance(500'000)) {
    After(draws->Between(1, 500'000), kReturn);
  }
}

// Two members that come back are a majority of the old cluster until they hear
// of the new one. No program may reach them before: the manual says so.
void Disaster::BringOthersBack() {
  for (uint32_t node = 0; node < world_.scenario->config.nodes; ++node) {
    if (members_->WasRecovered(node)) continue;
    for (Process client = world_.layout.first_actor;
         client < world_.layout.spare; ++client) {
      world_.network->AddBlock(node, client, SimNetwork::Block::kHold);
      world_.network->AddBlock(client, node, SimNetwork::Block::kHold);
    }
    members_->Return(node);
    returned_.push_back(node);
  }
}

Finding Disaster::Unfinished() const {
  if (restored_everywhere_ &&
      (members_->ServingNodes() != 1 ||
       members_->yielded() + 1 != world_.scenario->config.nodes)) {
    return {"one_restore", std::to_string(members_->ServingNodes()) +
                               " restored nodes serve, and " +
                               std::to_string(members_->yielded()) +
                               " have yielded"};
  }
  if (waits_ || wrong_) return {"recovers", "the recovery is not finished"};
  for (const uint32_t node : returned_) {
    if (members_->HasGivenUp(node)) continue;
    return {"gives_up",
            "n" + std::to_string(node + 1) + " goes on without its cluster"};
  }
  if (!copied_) return {};
  for (uint32_t node = 0; node < world_.scenario->config.nodes; ++node) {
    if (!members_->HasHalted(node)) continue;
    return {"copy_stops", "n" + std::to_string(node + 1) + " has halted"};
  }
  if (members_->HasHalted(world_.layout.spare)) return {};
  return {"copy_stops", "the copy of a member runs on"};
}

}  // namespace raregistry::sim

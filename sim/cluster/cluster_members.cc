// Formats and replaces the disks of nodes, starts nodes on wrong disks, and
// mixes members of different releases.
#include <algorithm>
#include <string>
#include <utility>

#include "raft/base/check.h"
#include "raft/storage/storage.h"
#include "sim/cluster/addresses.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/cluster_internal.h"

namespace raregistry::sim {
namespace {

constexpr char kStrangeDir[] = "strange";
constexpr int64_t kAtOnceUs = 1'000;
constexpr std::string_view kNotOnOwnDisk =
    "it excludes nodes that rejoin, a recovered cluster and a replaced disk";

raft::DiskId DiskOf(raft::NodeId node) { return raft::DiskId(node.slot); }

}  // namespace

void Cluster::FormatDisk(uint32_t node) {
  raft::storage::Identity identity{.cluster = kClusterId, .node = IdOf(node)};
  for (uint32_t i = 0; node < first_voters() && i < first_voters(); ++i) {
    identity.initial_voters.push_back(IdOf(i));
  }
  raft::Founders founders;
  for (const raft::NodeId founder : identity.initial_voters) {
    founders.push_back({founder, DiskOf(founder)});
  }
  raft::DiskRecord disk{.disk = DiskOf(IdOf(node))};
  if (options_.old_release) {
    disk = {};  // the old release gave disks no ID
  } else if (!founders.empty() && !options_.unfounded) {
    disk = raft::FoundedBy(founders, IdOf(node));
  }
  Draws draws(options_.seed, Stream::kBoot, node, 0);
  Node& formatted = at(node);
  if (draws.Chance(250'000)) {
    formatted.file_operations = static_cast<uint32_t>(draws.Below(12));
    const absl::Status first =
        raft::storage::Format(&formatted.disk, kDataDir, identity, disk);
    formatted.file_operations.reset();
    formatted.disk.Crash(draws.Next());
    if (first.ok()) return;
  }
  const absl::Status status =
      raft::storage::Format(&formatted.disk, kDataDir, identity, disk);
  violations_->Judged("format");
  // A crash after the last step leaves the directory formatted.
  if (status.ok() || absl::IsFailedPrecondition(status)) return;
  violations_->Add(Violation::Kind::kCrash, "format", status.ToString());
}

// Records the permanent loss of a copy, like corruption that prevents a boot.
bool Cluster::LoseCopy(uint32_t node) {
  const Copies copies = CopiesNow();
  // If all disks were lost, their replacements could legally found a new
  // cluster.
  if (options_.beyond_minority || !budget_.Intact(node, copies)) return false;
  absl::StatusOr<DiskState> before = Recover(at(node).disk);
  if (!before.ok()) return false;
  const DiskDamage damage{*std::move(before), std::nullopt};
  if (damage.harmless() || !budget_.Allows(node, damage, copies)) return false;
  budget_.OnDamage(node, damage);
  CHECK(budget_.OnRefused(node));
  return true;
}

// Whether the leader counts the node as a voter in either joint configuration.
bool Cluster::VotesAtLeader(uint32_t node) const {
  const std::optional<uint32_t> leads = leader();
  if (!leads.has_value()) return false;
  const raft::Membership& members = replica(*leads)->node().raft().members();
  const raft::Member* member = members.Find(IdOf(node));
  return member != nullptr && (member->before == raft::Standing::kVoter ||
                               member->after == raft::Standing::kVoter);
}

Deviation Cluster::ReplaceDisk(uint32_t node, StrangeDisk kind,
                               int64_t down_us) {
  Node& victim = at(node);
  // A sole initial member that is formatted again founds a cluster of its own.
  if (kind == StrangeDisk::kBlank && first_voters() == 1) {
    kind = StrangeDisk::kOtherCluster;
  }
  if (victim.stranger.has_value() || enrollment_ != nullptr || replaced_) {
    return {kNotOnOwnDisk};
  }
  if (kind == StrangeDisk::kOtherNode) {
    if (size() == 1) return {"there is no other node"};
    victim.wrong_directory = true;
    if (up(node)) Die(node, /*power=*/false, down_us);
    return {};
  }
  // Release 1.0 admits any node that states the right node number.
  const bool old = std::ranges::any_of(nodes_, [](const auto& one) {
    return one->versions.understands == raft::kFirstVersion;
  });
  // A node that may join later, or is a learner, may be admitted as a learner
  // on its blank disk. It would then hold a copy that the budget does not
  // count.
  const bool joins = options_.first_voters != 0;
  // Before the first commit, the nodes may legally found the cluster again.
  const bool blank = checker_->committed() == raft::Index(0);
  // Only an initial member is formatted with the list of initial members.
  const bool listed = kind != StrangeDisk::kBlank || node < first_voters();
  const bool welcome =
      (joins && kind == StrangeDisk::kBlankJoiner) ||
      (kind == StrangeDisk::kBlankVoter && !VotesAtLeader(node));
  if (options_.old_release || old || blank || !listed || !IsMember(node) ||
      welcome || !LoseCopy(node)) {
    ++effects_.damage_withheld;
    if (blank) return {kNothingCommitted};
    if (options_.old_release || old) return {"release 1.0 admits any disk"};
    if (!listed || !IsMember(node) || welcome) {
      return {"this kind of disk does not fit the node's membership"};
    }
    if (options_.beyond_minority) return {"it excludes beyond_minority"};
    return {"the cluster could not spare this copy of the data"};
  }
  ++effects_.disks_replaced;
  if (up(node)) Die(node, /*power=*/false, down_us);
  victim.disk.ForgetErrors();
  victim.disk.set_capacity(0);
  victim.disk.set_read_only(false);
  victim.stranger = kind;
  FormatStrangeDisk(node, kind);
  ScheduleRestart(node, down_us);
  return {};
}

void Cluster::FormatStrangeDisk(uint32_t node, StrangeDisk kind) {
  raft::storage::Identity identity{.cluster = kClusterId, .node = IdOf(node)};
  // The disk ID differs from that of the node's previous disk.
  raft::DiskRecord disk{.disk = raft::DiskId(1000 + node)};
  if (kind == StrangeDisk::kBlank) {
    for (uint32_t i = 0; i < first_voters(); ++i) {
      identity.initial_voters.push_back(IdOf(i));
    }
  } else if (kind == StrangeDisk::kOtherCluster) {
    identity.initial_voters = {IdOf(node)};
    disk = raft::FoundedBy({{IdOf(node), disk.disk}}, IdOf(node));
  }
  const absl::Status status =
      raft::storage::Format(&at(node).disk, kStrangeDir, identity, disk);
  if (status.ok()) return;
  violations_->Add(Violation::Kind::kCrash, "format", status.ToString());
}

void Cluster::ApplyStrangeness(uint32_t node,
                               registry::ReplicaOptions* options) const {
  const Node& booting = *nodes_[node];
  if (!booting.stranger.has_value()) return;
  options->data_dir = kStrangeDir;
  if (*booting.stranger == StrangeDisk::kOtherCluster) {
    std::erase_if(options->members, [node](const registry::MemberStatus& one) {
      return one.node != IdOf(node);
    });
    if (options->members.empty()) options->members = {MemberAt(node)};
  }
}

// A node on a foreign disk must stay inactive, or run only its own cluster.
void Cluster::CheckStranger(uint32_t node) {
  Node& stranger = at(node);
  const registry::Node& seen = stranger.replica->node();
  const raft::Raft& raft = seen.raft();
  const bool own = *stranger.stranger == StrangeDisk::kOtherCluster;
  const bool wrong =
      (own ? raft.members().members.size() != 1 || seen.state().session_count()
           : raft.last_index() > raft::Index(0) || raft.vote().valid() ||
                 raft.role() != raft::Role::kFollower);
  violations_->Judged("stranger");
  if (!wrong) return;
  violations_->Add(Violation::Kind::kSafety, "stranger",
                   ToString(IdOf(node)) +
                       " runs on a disk that is none of this cluster, and "
                       "takes part in it: " +
                       ToText(raft.members()) + ", last index " +
                       std::to_string(raft.last_index().value()));
}

// All members must admit a member that runs on its own disk, unless that member
// was removed before it had an entry.
void Cluster::CheckRefused(uint32_t node) {
  for (const registry::RefusedPeer& refused : at(node).replica->TakeRefused()) {
    // The refused peer may be a clone, or an earlier incarnation or cluster.
    if (enrollment_ != nullptr || replaced_) return;
    violations_->Judged("refused_member");
    const uint32_t other = refused.node.slot - 1u;
    // A release that does not introduce itself is admitted only as a member,
    // and this node may be the last to learn of the membership.
    const bool old = at(other).versions.understands < raft::kNewestVersion;
    // The peer's hello may have been in transit while the peer was upgraded.
    const bool was_old = refused.refusal == raft::Refusal::kTooOld;
    if (was_old && old && healed_) Upgrade(other);
    const raft::Membership& known = at(node).replica->node().raft().members();
    if (at(node).stranger.has_value() || at(other).stranger.has_value() ||
        old || was_old || !IsMember(other) ||
        known.Find(IdOf(other)) == nullptr) {
      continue;
    }
    violations_->Add(Violation::Kind::kLiveness, "refused_member",
                     ToString(IdOf(node)) + " refuses " +
                         ToString(refused.node) +
                         ", which stands on its own disk: reason " +
                         std::to_string(static_cast<int>(refused.refusal)));
  }
}

// Starts a node on another node's data directory. The node must refuse to boot,
// instead of voting with the other node's state.
void Cluster::TryWrongDirectory(uint32_t node, const registry::Ports& ports) {
  if (!std::exchange(at(node).wrong_directory, false)) return;
  registry::ReplicaOptions options = ReplicaOptionsOf(node);
  options.self = IdOf((node + 1) % size());
  const auto replica =
      registry::Replica::Boot(options, ports, at(node).turns.Read());
  violations_->Judged("identity");
  if (!replica.ok()) return;
  violations_->Add(Violation::Kind::kSafety, "identity",
                   ToString(options.self) + " starts on the directory of " +
                       ToString(IdOf(node)));
}

// A leader may raise the cluster version only when every member supports it.
void Cluster::CheckVersion(uint32_t node, const raft::Persist& persist) {
  if (replica(node)->node().raft().role() != raft::Role::kLeader) return;
  raft::Version risen;
  for (const raft::Entry& entry : persist.entries) {
    if (entry.kind != raft::EntryKind::kVersion) continue;
    risen = *raft::DecodeVersion(entry.payload.view());
  }
  for (uint32_t i = 0; i < size(); ++i) {
    if (at(i).allowed >= risen || !IsMember(i)) continue;
    violations_->Add(Violation::Kind::kSafety, "version",
                     ToString(IdOf(node)) +
                         " raises the cluster version, and " +
                         ToString(IdOf(i)) + " was never upgraded");
  }
}

Deviation Cluster::ChangeRelease(uint32_t node,
                                 const sim::ChangeRelease& change) {
  Node& changed = at(node);
  // A cluster that has committed nothing needs all its initial members, as soon
  // as one of them runs the new release.
  if (enrollment_ != nullptr || replaced_ || changed.stranger.has_value() ||
      checker_->committed() == raft::Index(0)) {
    return {checker_->committed() == raft::Index(0) ? kNothingCommitted
                                                    : kNotOnOwnDisk};
  }
  const bool old =
      change.old && std::ranges::none_of(nodes_, [](const auto& one) {
        return one->stranger.has_value();
      });
  ++effects_.releases_changed;
  changed.versions = raft::kNewestVersions;
  changed.behavior = raft::Behavior(change.release);
  // Every second change returns to release 1.0. The other changes cycle through
  // the releases between 1.0 and this release.
  const uint64_t turn = options_.seed + effects_.releases_changed / 2;
  const raft::Version between(
      2 + static_cast<uint32_t>(turn % (raft::kNewestVersion.value() - 2)));
  const raft::Version before =
      effects_.releases_changed % 2 == 0 ? raft::kFirstVersion : between;
  if (old || change.held) changed.versions.allows = before;
  if (old) changed.versions.understands = before;
  if (up(node)) Die(node, /*power=*/false, change.down_us);
  if (old == change.old) return {};
  return {"no old release may run beside a replaced disk", false};
}

// If the old release refuses to open the data directory, the operator starts
// the new release again.
bool Cluster::RefusedAsTooOld(uint32_t node, const absl::Status& status) {
  Node& refusing = at(node);
  if (refusing.versions.understands == raft::kNewestVersion ||
      !absl::IsFailedPrecondition(status)) {
    return false;
  }
  ReportFailure(node, "is upgraded, because its old release refuses to start");
  ++effects_.releases_refused;
  refusing.versions = raft::kNewestVersions;
  refusing.behavior = {};
  ScheduleRestart(node, kAtOnceUs);
  return true;
}

// Once the cluster version has risen, all members on older releases are
// eventually upgraded.
void Cluster::UpgradeTheRest() {
  bool risen = false;
  for (uint32_t i = 0; i < size(); ++i) {
    risen |= up(i) && replica(i)->node().raft().needs() > raft::kFirstVersion;
  }
  risen |= checker_->state().version() > raft::kFirstVersion;
  if (!risen) return;
  for (uint32_t i = 0; i < size(); ++i) {
    if (at(i).versions.understands < raft::kNewestVersion) Upgrade(i);
  }
}

void Cluster::Upgrade(uint32_t node) {
  at(node).versions = raft::kNewestVersions;
  at(node).behavior = {};
  if (up(node)) Die(node, /*power=*/false, kHealedRestartUs);
}

void Cluster::NoteSnapshotAndRole(uint32_t node, const registry::Event& event) {
  Node& seen = at(node);
  const raft::Raft& raft = seen.replica->node().raft();
  // A node's own snapshot is never ahead of what it had applied.
  if (raft.snapshot().index > seen.applied) {
    seen.new_snapshot_until = scheduler_->now() + options_.election.value();
    seen.asked_to_lead = false;
  }
  seen.applied = seen.replica->node().state().applied();
  if (raft.role() == raft::Role::kLeader &&
      scheduler_->now() < seen.new_snapshot_until) {
    ++effects_.leaders_after_snapshot;
    seen.new_snapshot_until = Instant();
  }
  if (!std::holds_alternative<raft::Flush>(event)) return;
  const raft::Member* self = raft.members().Find(seen.id);
  if (self != nullptr && self->after == raft::Standing::kLearner) {
    ++effects_.learner_turns;
  }
  if (raft.role() != raft::Role::kLeader) return;
  bool is_older = false;
  bool is_newer = false;
  for (uint32_t i = 0; i < size(); ++i) {
    is_older |= up(i) && seen.behavior.release() < at(i).behavior.release();
    is_newer |= up(i) && seen.behavior.release() > at(i).behavior.release();
  }
  effects_.turns_of_older_leader += is_older;
  effects_.turns_of_newer_leader += is_newer;
}

// The leader refuses until it has heard that the snapshot is installed, so this
// asks in each of its turns.
void Cluster::HandOverAfterSnapshot(uint32_t node) {
  registry::Replica& replica = *at(node).replica;
  const raft::Raft& raft = replica.node().raft();
  if (raft.role() != raft::Role::kLeader) return;
  for (uint32_t i = 0; i < size() && !raft.transfer_to().valid(); ++i) {
    Node& next = at(i);
    if (next.asked_to_lead || scheduler_->now() >= next.new_snapshot_until) {
      continue;
    }
    replica.HandOver(next.id);
    next.asked_to_lead = raft.transfer_to().valid();
  }
}

// Until the first election, the other nodes' clocks run at a quarter of their
// speed, so the chosen node times out first. Enrollment would take too long so.
void Cluster::FavorFirstLeader() {
  for (uint32_t node = 0; node < size() && enrollment_ == nullptr; ++node) {
    if (node == *options_.first_leader) continue;
    SetClockRate(node, -750'000);
    slowed_ |= 1U << node;
  }
}

// Among nodes that enroll, another node may win, and then hands over.
void Cluster::FollowFirstElection(uint32_t node) {
  const int64_t elections =
      scheduler_->now().value() / options_.election.value();
  if ((slowed_ >> node & 1) != 0 && (elections >= 3 || !leaders_.empty())) {
    slowed_ &= ~(1U << node);
    SetClockRate(node, 0);
  }
  registry::Replica& replica = *at(node).replica;
  const raft::Raft& raft = replica.node().raft();
  if (enrollment_ != nullptr && effects_.transfers_begun == 0 &&
      leaders_.size() == 1 && node != *options_.first_leader &&
      raft.role() == raft::Role::kLeader) {
    replica.HandOver(id(*options_.first_leader));
  }
}

bool Cluster::MissedFirstLeader() const {
  if (!options_.first_leader.has_value() || leaders_.empty()) return false;
  auto first = leaders_.begin();
  if (enrollment_ != nullptr && first->second != options_.first_leader &&
      leaders_.size() > 1) {
    ++first;
  }
  return first->second != options_.first_leader;
}

}  // namespace raregistry::sim

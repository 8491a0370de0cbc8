#include "registry/replica/replica_founding.h"

#include <utility>
#include <variant>

#include "raft/base/check.h"

namespace raregistry::registry {
namespace {

using raft::DiskId;
using raft::FoundingId;
using raft::Introduction;
using raft::NodeId;
using raft::Stage;

// Both know their cluster, and it is not the same.
bool Differ(FoundingId one, FoundingId other) {
  return one != FoundingId(0) && other != FoundingId(0) && one != other;
}
bool Same(FoundingId one, FoundingId other) {
  return one != FoundingId(0) && one == other;
}

// Formatted by release 1.0, which gave disks no names.
template <typename T>
bool Nameless(const T& one) {
  return one.disk == DiskId(0);
}

bool HasEntries(const raft::storage::Recovered& recovered) {
  return recovered.snapshot.has_value() || !recovered.log.empty();
}

Stage StageOf(const raft::storage::Recovered& recovered,
              raft::Version release) {
  // A term without an entry and without founders is a vote in a cluster of
  // release 1.0, unless the disk has an id. Otherwise:
  //   n3 votes, gives up its set because n1's disk is replaced, and restarts
  //   n3 claims to be a member, so no cluster is ever founded
  // Traces of earlier releases lack this exception.
  const bool started_over =
      !Nameless(recovered.disk) && release >= raft::Version(4);
  const bool voted = !started_over && recovered.term > raft::Term(0) &&
                     recovered.disk.cluster == FoundingId(0);
  const bool first = !recovered.identity.initial_voters.empty();
  if (HasEntries(recovered) || (first && voted)) return Stage::kMember;
  return first ? Stage::kFounder : Stage::kJoiner;
}

// Whether the log of the node that says this has an entry.
bool ShowsEntries(const raft::Message& message) {
  if (const auto* vote = std::get_if<raft::VoteRequest>(&message)) {
    return vote->last_index > raft::Index(0);
  }
  // Only a leader sends these messages, after it has appended its first entry.
  return std::holds_alternative<raft::AppendRequest>(message) ||
         std::holds_alternative<raft::Heartbeat>(message) ||
         std::holds_alternative<raft::SnapshotRequest>(message);
}

}  // namespace

ReplicaFounding::ReplicaFounding(const ReplicaOptions* options,
                                 const raft::storage::Recovered& recovered)
    : options_(options),
      old_(options->versions.understands == raft::kFirstVersion),
      stage_(StageOf(recovered, options->versions.understands)),
      record_(recovered.disk),
      waits_(options->founding_wait > raft::Duration(0)) {
  // A simulated member of release 1.0 knows nothing of this, nor does a trace
  // of one: there, all may talk.
  if (old_) stage_ = Stage::kMember;
  if (stage_ == Stage::kFounder && record_.founded &&
      record_.disk == DiskId(0)) {
    stage_ = Stage::kMember;
  }
  if (stage_ != Stage::kFounder) return;
  machine_.emplace(
      raft::Founding::Options{.self = recovered.identity.node,
                              .list = recovered.identity.initial_voters,
                              .absent = options->absent,
                              .boot = options->boot},
      record_);
}

bool ReplicaFounding::founded() const {
  return !founding() || machine_->founded();
}

bool ReplicaFounding::CountWait(raft::Time now) {
  if (!waits_ || !founding() || !founded()) return false;
  const bool begins = waits_until_ == raft::Time::Never();
  if (begins) waits_until_ = now + options_->founding_wait;
  waits_ = now < waits_until_;
  return begins;
}

std::vector<NodeId> ReplicaFounding::voters() const {
  std::vector<NodeId> voters;
  if (!record().founded) return voters;
  for (const raft::Founder& founder : record().founders) {
    voters.push_back(founder.node);
  }
  return voters;
}

Introduction ReplicaFounding::introduction() const {
  return {.stage = stage_, .disk = record().disk, .cluster = record().cluster};
}

raft::Refusal ReplicaFounding::Judge(NodeId node, const Introduction& them,
                                     const raft::Membership& members) const {
  if (old_) return raft::Refusal::kNone;
  const raft::DiskRecord& own = record();
  if (raft::IsRecovered(own.cluster) && them.cluster != own.cluster &&
      them.stage != Stage::kJoiner) {
    return raft::Refusal::kOtherCluster;
  }
  const raft::Member* member = members.Find(node);
  if (them.stage == Stage::kOldRelease) {
    // It says nothing of itself. It may be a member; it cannot be one that this
    // node has not heard of, in a cluster that a later release founded.
    return member == nullptr && own.cluster != FoundingId(0)
               ? raft::Refusal::kStranger
               : raft::Refusal::kNone;
  }
  if (stage_ == Stage::kFounder) {
    // It is this node that is in the wrong place; the others say why.
    const bool stands = them.stage == Stage::kMember;
    return stands && !Together(node, them) ? raft::Refusal::kOtherCluster
                                           : raft::Refusal::kNone;
  }
  if (them.stage == Stage::kFounder && !Same(own.cluster, them.cluster) &&
      (member == nullptr || !Together(node, them))) {
    return member != nullptr ? raft::Refusal::kOtherDisk
                             : raft::Refusal::kStranger;
  }
  if (Differ(own.cluster, them.cluster)) return raft::Refusal::kOtherCluster;
  // A voter has entries. One without any has lost what it had acknowledged:
  //   n1 and n4 acknowledge a name; n4's disk is replaced, and formatted to
  //   join again under its old number; n1 dies, and n4 elects n3, which lacks
  //   it
  // In a joint phase it must count in neither half, though it leaves:
  //   {n1 .. n5} become {n1 n2 n3}; n1, n4 and n5 have acknowledged a name;
  //   n5's disk is replaced; n1 dies, and n3 and n5 elect n2, which lacks it
  const bool votes =
      member != nullptr && (member->before == raft::Standing::kVoter ||
                            member->after == raft::Standing::kVoter);
  if (them.stage == Stage::kJoiner && votes) return raft::Refusal::kOtherDisk;
  const raft::Founder* founder = FindFounder(own.founders, node);
  const bool known = founder != nullptr && founder->disk != DiskId(0) &&
                     them.disk != DiskId(0);
  return known && founder->disk != them.disk ? raft::Refusal::kOtherDisk
                                             : raft::Refusal::kNone;
}

// Whether both may be of one cluster although one of them has no entry yet.
// What release 1.0 formatted is believed, as that release did; a blank disk
// that a later one formatted is not.
bool ReplicaFounding::Together(NodeId node, const Introduction& them) const {
  const raft::DiskRecord& own = record();
  if (Same(own.cluster, them.cluster)) return true;
  if (Differ(own.cluster, them.cluster)) return false;
  if (Nameless(own)) {
    return them.stage != Stage::kFounder || them.disk == DiskId(0) ||
           them.cluster != FoundingId(0);
  }
  if (!Nameless(them)) return false;
  const raft::Founder* founder = FindFounder(own.founders, node);
  return founder != nullptr ? founder->disk == DiskId(0)
                            : own.founders.empty() && stage_ == Stage::kMember;
}

bool ReplicaFounding::MayTalk(NodeId node, const Introduction& them) const {
  if (old_) return true;
  switch (stage_) {
    case Stage::kFounder: {
      if (!machine_->founded()) return false;
      // Release 1.0 does not say on which disk it runs: it is believed.
      if (them.stage == Stage::kOldRelease) {
        return FindFounder(record().founders, node) != nullptr;
      }
      return Together(node, them);
    }
    case Stage::kJoiner:
      // It takes no entry before it is durable in which cluster:
      //   n4 joins, cannot write that, and is elected
      //   n2's disk is another cluster's; n4 knows of none, and lets it in
      return them.stage != Stage::kFounder &&
             (them.cluster == FoundingId(0) || them.cluster == record_.cluster);
    case Stage::kMember:
    case Stage::kOldRelease:
      return them.stage != Stage::kFounder || Together(node, them);
  }
  return false;
}

void ReplicaFounding::Greeted(NodeId node, const Introduction& them) {
  if (founding()) {
    if (them.stage == Stage::kMember) {
      machine_->HearFounded(them.cluster);
      if (Nameless(record())) BeMember();
    }
    answer_ = true;
  } else if (stage_ == Stage::kJoiner && them.stage == Stage::kMember &&
             record_.cluster == FoundingId(0) &&
             them.cluster != FoundingId(0)) {
    // Only members of a cluster dial one that joins: this is where it belongs.
    adopting_ = record_;
    adopting_->cluster = them.cluster;
  }
  // A peer that has connected may report only afterward that it refuses this
  // node.
  if (node == refused_by_ && stage_ != Stage::kJoiner) {
    refusal_ = raft::Refusal::kNone;
  }
}

void ReplicaFounding::Lost(NodeId node) {
  if (founding()) machine_->Lose(node);
}

void ReplicaFounding::Missed(NodeId node) {
  if (founding()) machine_->Miss(node);
}

void ReplicaFounding::HearStanding() {
  if (founding()) machine_->HearStanding();
}

void ReplicaFounding::Hear(NodeId from, const raft::FounderSays& says) {
  if (!founding()) return;
  machine_->Hear(from, says);
  // A founded node speaks no more by itself; and two of them, each answering
  // the other, would never come to an end.
  answer_ |= machine_->founded() && !says.founded;
}

void ReplicaFounding::HeldBack(NodeId from, const Introduction& them,
                               const raft::Message& message) {
  if (!founding()) return;
  if (them.stage != Stage::kOldRelease) {
    // Only a founded node sends Raft messages, and such a node knows that all
    // founders hold the set.
    machine_->HearFounded(them.cluster);
  } else if (ShowsEntries(message)) {
    Nameless(record()) ? BeMember()
                       : Refused(from, raft::Refusal::kOtherDisk, them.cluster);
  } else if (std::holds_alternative<raft::VoteRequest>(message)) {
    machine_->HearBlankOldRelease(from);
  }
}

void ReplicaFounding::Refused(NodeId by, raft::Refusal refusal,
                              FoundingId theirs) {
  HearStanding();
  if (stage_ != Stage::kJoiner && founded() &&
      refusal == raft::Refusal::kOtherCluster &&
      raft::IsSupersededBy(record().cluster, theirs)) {
    adopting_ = {.disk = record().disk, .cluster = raft::kGivenUp};
  }
  // Several say the same.
  if (std::exchange(refusal_, refusal) != refusal) refused_by_ = by;
  by_recovered_ = raft::IsRecovered(theirs);
}

void ReplicaFounding::BeMember() {
  if (stage_ == Stage::kMember) return;
  stage_ = Stage::kMember;
  refusal_ = raft::Refusal::kNone;
  if (machine_.has_value()) machine_->End();
}

const raft::DiskRecord* ReplicaFounding::to_remember() const {
  if (adopting_.has_value()) return &*adopting_;
  return founding() ? machine_->to_store() : nullptr;
}

void ReplicaFounding::Remembered() {
  if (adopting_.has_value()) {
    record_ = *std::exchange(adopting_, std::nullopt);
    machine_.reset();  // it has said its last word: this is no founder
  } else if (machine_.has_value() && machine_->to_store() != nullptr) {
    machine_->Stored();
  }
}

std::optional<raft::FounderSays> ReplicaFounding::TakeSaying(raft::Time now) {
  if (!founding()) return std::nullopt;
  const bool due = !machine_->founded() && now >= say_at_;
  raft::FounderSays says = machine_->Say();
  if (!due && !answer_ && says == said_) return std::nullopt;
  answer_ = false;
  say_at_ = now + options_->heartbeat;
  said_ = says;
  return says;
}

raft::Time ReplicaFounding::NextDeadline() const {
  if (may_stand()) return raft::Time::Never();
  // A sole founder is founded by its format: the first turn begins the wait.
  return waits_until_ == raft::Time::Never() ? say_at_ : waits_until_;
}

std::optional<FoundingTrouble> ReplicaFounding::trouble() const {
  if (stage_ == Stage::kMember) {
    if (refusal_ == raft::Refusal::kNone) return std::nullopt;
    return FoundingTrouble{
        .refusal = refusal_, .by = refused_by_, .by_recovered = by_recovered_};
  }
  const bool joins = stage_ == Stage::kJoiner;
  if (refusal_ == raft::Refusal::kNone && founded() && !joins) {
    return std::nullopt;
  }
  return FoundingTrouble{
      .refusal = refusal_,
      .by = refused_by_,
      .by_recovered = by_recovered_,
      .waits = founding() ? machine_->waits() : raft::Founding::Waits(),
      .joins = joins};
}

}  // namespace raregistry::registry

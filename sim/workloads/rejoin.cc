// The workload `rejoin`. The nodes start with empty disks and enroll
// themselves. An operator adds the joiners, may remove a number, and at the end
// empties the disks that are of no use. sim/rules/README.md lists the rules.
#include <algorithm>
#include <deque>
#include <vector>

#include "registry/enrollment/founding_stall.h"
#include "registry/protocol/members.h"
#include "sim/clients/program_workload.h"
#include "sim/clients/request_program.h"
#include "sim/cluster/addresses.h"

namespace raregistry::sim {
namespace {

class RejoinWorkload : public ProgramWorkload {
 public:
  RejoinWorkload(WorkloadHost* host, const WorkloadSpec& spec, Process first)
      : host_(host),
        cluster_(host->cluster),
        removed_slot_(spec.Get("remove")) {
    auto program = std::make_unique<RequestProgram>(
        host, first, raft::Millis(1'000), [this](Draws*) { Act(); });
    operator_ = program.get();
    host->Add<SimulatedClient>(first, std::move(program));
    const uint32_t voters = host->scenario.config.first_voters;
    for (uint32_t node = voters; voters > 0 && node < cluster_->size();
         ++node) {
      changes_.push_back({.node = MemberAt(node).node,
                          .to = raft::Standing::kLearner,
                          .promote = true,
                          .contact = ContactOf(MemberAt(node))});
    }
    if (removed_slot_ > 0) {
      changes_.push_back({.node = MemberAt(removed_slot_ - 1).node});
    }
  }

  Finding Unsettled() override {
    if (cluster_->enrollment() == nullptr) return {};  // After a disaster.
    if (committed_ != host_->checker->committed()) {
      committed_ = host_->checker->committed();
      committed_at_ = host_->scheduler->now();
    }
    if (HasMajority(members())) cluster_->EmptyUselessDisks();
    Act();
    const std::string why = WhyNotHealed();
    if (why.empty()) return {};
    return {"heals", why + "; the members are " + ToText(members())};
  }

  int64_t extra_patience_us() const override { return 18'000'000; }

  bool ExcusesStall() override {
    if (cluster_->enrollment() == nullptr) return false;
    // The voters have changed while corruption was still undetected.
    const bool changes = removing_ || host_->scenario.config.first_voters > 0;
    if (changes && cluster_->effects().copies_refused > 0 &&
        !cluster_->Recoverable()) {
      return true;
    }
    // After a lost disk, one founder started over while another one was
    // elected. The operator must be told to recover the cluster.
    if (committed_ == raft::Index(0) && host_->checker->leaders() > 0) {
      const RejoinEffects& effects = cluster_->rejoin_effects();
      return effects.disk_wiped + effects.blank_image_restored > 0 &&
             ReportsFoundingStall();
    }
    majority_lost_ = host_->scenario.config.beyond_minority &&
                     !std::ranges::all_of(
                         cluster_->enrollment()->PossibleMemberships(),
                         std::bind_front(&RejoinWorkload::HasMajority, this));
    if (majority_lost_) CheckLostMajority();
    return majority_lost_;
  }

  void Count(Counters* counters) const override {
    AddCounters("", cluster_->rejoin_effects(), counters);
    AddCounter("number_removed", removed_slot_ > 0 && changes_.empty(),
               counters);
    if (!host_->scenario.config.beyond_minority) return;
    AddCounter("majority_lost", majority_lost_, counters);
  }

 private:
  const raft::Membership& members() const { return host_->checker->members(); }

  // Each change is repeated until the cluster confirms it.
  void Act() {
    if (changes_.empty() || !operator_->idle() ||
        cluster_->enrollment() == nullptr) {
      return;
    }
    const bool removes = changes_.front().to == raft::Standing::kNone;
    if (removes && !removing_) {
      removing_ = host_->scheduler->now() >
                      Instant(host_->scenario.plan.heal_at_us / 2) &&
                  AllVoteExcept(0);
      if (!removing_) return;
      cluster_->ExpectRemoval();
    }
    operator_->Call(
        registry::ChangeMembersRequest{{changes_.front()}},
        [this, removes](const registry::CallResult& result) {
          if (registry::ErrorOf(result) != registry::Error::kOk) return;
          if (removes && cluster_->enrollment() != nullptr) {
            cluster_->enrollment()->OnRemoved(changes_.front().node.slot);
          }
          changes_.pop_front();
        });
  }

  // Whether the machines still have the disks of a majority of the voters.
  bool HasMajority(const raft::Membership& members) const {
    return std::ranges::all_of(
        std::array{raft::Half::kBefore, raft::Half::kAfter},
        [&](raft::Half half) {
          const size_t present = std::ranges::count_if(
              members.members, [&](const raft::Member& member) {
                return member.in(half) == raft::Standing::kVoter &&
                       cluster_->HasCopy(member.node);
              });
          return 2 * present > members.Count(half, raft::Standing::kVoter);
        });
  }

  bool AllVoteExcept(uint32_t slot) const {
    for (uint32_t node = 0; node < cluster_->size(); ++node) {
      const raft::Member* member = members().Find(cluster_->id(node));
      const bool votes = member != nullptr && cluster_->HasCopy(member->node) &&
                         member->before == raft::Standing::kVoter &&
                         member->after == raft::Standing::kVoter;
      if (votes == (node + 1 == slot)) return false;
    }
    return true;
  }

  std::string WhyNotHealed() const {
    // Each crash during an enrollment uses up an incarnation.
    for (uint32_t node = 0; node < cluster_->size(); ++node) {
      if (cluster_->id(node).incarnation > kIncarnationsMax) return "";
    }
    host_->violations->Judged("heals");
    if (committed_ == raft::Index(0)) return "no entry is committed";
    if (!changes_.empty()) return "a membership change does not succeed";
    return AllVoteExcept(removed_slot_) ? "" : "a machine has the wrong role";
  }

  // Asks each node what net/server asks it for the diagnostic log.
  bool ReportsFoundingStall() const {
    std::vector<registry::MemberStatus> initial;
    const uint32_t voters = host_->scenario.config.first_voters;
    while (initial.size() < (voters > 0 ? voters : cluster_->size())) {
      initial.push_back(MemberAt(initial.size()));
    }
    for (uint32_t node = 0; node < cluster_->size(); ++node) {
      if (!cluster_->up(node)) continue;
      const raft::NodeId id = cluster_->id(node);
      const registry::Applicant* applicant = cluster_->applicant(node);
      const auto trouble = cluster_->replica(node)->trouble();
      const bool reports =
          applicant != nullptr && !applicant->finished()
              ? IsUnenrolled(id) &&
                    registry::FoundersLackData(applicant->wait(), id, initial)
              : trouble.has_value() && registry::StartedOverTooLate(
                                           trouble->refusal, trouble->waits);
      if (reports) return true;
    }
    return false;
  }

  void CheckLostMajority() const {
    bool waits = host_->scheduler->now() - committed_at_ > 3'000'000;
    for (uint32_t node = 0; node < cluster_->size(); ++node) {
      const registry::Applicant* applicant = cluster_->applicant(node);
      if (applicant == nullptr || !IsUnenrolled(cluster_->id(node))) continue;
      waits &= applicant->wait().response.verdict ==
               raft::EnrollmentVerdict::kNoMajority;
    }
    host_->violations->Judged("lost_majority_waits");
    if (waits) return;
    host_->violations->Add(Violation::Kind::kSafety, "lost_majority_waits",
                           "a majority of the disks is lost, but the nodes do "
                           "not wait for a recovery");
  }

  WorkloadHost* const host_;
  Cluster* const cluster_;
  const uint32_t removed_slot_;
  RequestProgram* operator_ = nullptr;
  std::deque<raft::MemberChange> changes_;
  raft::Index committed_;
  Instant committed_at_;
  bool removing_ = false;
  bool majority_lost_ = false;
};

std::string WhyNoRejoin(const Scenario& scenario, const WorkloadSpec& spec) {
  const WorldConfig& config = scenario.config;
  if (config.nodes < 2 || config.nodes > kRejoiningNodesMax ||
      (spec.Has("remove") && config.nodes != kRejoiningNodesMax)) {
    return "it has 2 to 5 nodes, and `remove` needs 5";
  }
  if (config.old_release || ChangesMembers(scenario) ||
      !scenario.plan.lingering.empty()) {
    return "it excludes old_release, other membership changes and `then` lines";
  }
  return "";
}

const bool kRejoinWorkload = RegisterWorkload(
    "rejoin",
    {
        // A voter is replaced after `silence_ms`. `remove` is a node's number.
        .options = {{"silence_ms", 0, 10'000},
                    {"remove", 0, kRejoiningNodesMax}},
        .why_invalid = WhyNoRejoin,
        .make = MakeWorkload<RejoinWorkload>,
    });

}  // namespace
}  // namespace raregistry::sim

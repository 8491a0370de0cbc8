#include "sim/workloads/rejoin/rejoin_world.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "registry/protocol/members.h"
#include "sim/cluster/addresses.h"
#include "sim/workloads/rejoin/machine.h"
#include "sim/workloads/rejoin/workload.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kSecond = 1'000'000;
constexpr Instant kFaultsEnd{20 * kSecond};
constexpr int64_t kLongestFault = 3 * kSecond;
constexpr int64_t kTimeToHeal = 30 * kSecond;

class RejoinWorld : public NetworkSink {
 public:
  RejoinWorld(uint64_t seed, const Observers& observers);
  SimulationResult Run();

 private:
  // The processes are the nodes, one machine for clones, and the client.
  Process clone() const { return nodes_; }
  Process client() const { return nodes_ + 1; }

  void OnNetworkInput(Process process, NetworkInput input) override;
  void RunFor(int64_t micros);
  void After(int64_t micros, std::function<void()> action);
  void Note(const std::string& fault, uint32_t node);

  void InjectFault();
  bool MayLoseDisk(uint32_t node) const;
  void ReplaceDisk(uint32_t node, const SimDisk& disk,
                   const std::string& fault);
  void ReattachOldDisk(uint32_t node);
  void StartClone(uint32_t node, int64_t length);
  void Partition(uint32_t node, int64_t length);
  void RemoveNumber(uint32_t node);

  bool HasMajority(const raft::Membership& members) const;
  std::string WhyNotHealed(size_t writes) const;
  void CheckEnd();
  void CheckWrites();
  void CheckLostMajority();

  Draws draws_;
  const uint32_t nodes_ = draws_.Chance(500'000) ? 3 : 5;
  // Disks are lost beyond a minority, as long as one disk with data is left.
  const bool reckless_ = draws_.Chance(200'000);
  const bool removes_ = nodes_ == 5 && draws_.Chance(300'000);
  const raft::Duration silence_ = raft::Millis(draws_.Between(0, 1'500));
  Scheduler scheduler_;
  SimNetwork network_;
  EnrollmentRules rules_;
  EnrollingMachine::Context context_;
  std::vector<std::unique_ptr<EnrollingMachine>> machines_;
  std::unique_ptr<EnrollmentWorkload> workload_;
  std::vector<std::function<void()>> actions_;
  std::map<uint32_t, SimDisk> blank_images_;
  std::map<uint32_t, SimDisk> old_disks_;
  std::set<raft::NodeId> lost_;
  std::optional<uint32_t> removed_;
  bool lost_before_version_4_ = false;
  std::map<std::string, uint64_t> faults_;
};

RejoinWorld::RejoinWorld(uint64_t seed, const Observers& observers)
    : draws_(seed, Stream::kFaults),
      network_(seed, nodes_ + 2, &scheduler_, this),
      rules_(&scheduler_, &observers, silence_),
      context_{.seed = seed,
               .settings = {.rejoin = true, .silence = silence_},
               .scheduler = &scheduler_,
               .network = &network_,
               .rules = &rules_} {
  const int64_t initial =
      draws_.Chance(500'000) ? nodes_ : draws_.Between(1, 3);
  for (uint32_t i = 0; i < nodes_; ++i) {
    context_.listed.push_back(MemberAt(i));
    if (i >= initial) {
      context_.settings.joiners.push_back(MemberAt(i).node.slot);
    }
  }
  // Frames are not duplicated. A late duplicate would be moved to a connection
  // with the next incarnation, which TCP cannot do.
  const LinkProfile link{.delay_us = draws_.Between(100, 5'000),
                         .tail = 5'000,
                         .tail_us = 100'000,
                         .split = 100'000};
  for (Process i = 0; i <= clone(); ++i) {
    machines_.push_back(std::make_unique<EnrollingMachine>(&context_, i, i));
    if (i < nodes_) machines_[i]->StartAfter(draws_.Between(0, kSecond / 2));
    for (Process to = 0; to <= clone(); ++to) network_.SetProfile(i, to, link);
  }
  workload_ = std::make_unique<EnrollmentWorkload>(&context_, client());
  for (const uint8_t slot : context_.settings.joiners) {
    const registry::MemberStatus member = MemberAt(slot - 1U);
    workload_->Change({.node = member.node,
                       .to = raft::Standing::kLearner,
                       .promote = true,
                       .contact = ContactOf(member)});
  }
}

void RejoinWorld::OnNetworkInput(Process process, NetworkInput input) {
  process == client() ? workload_->OnNetworkInput(std::move(input))
                      : machines_[process]->OnNetworkInput(std::move(input));
}

void RejoinWorld::After(int64_t micros, std::function<void()> action) {
  scheduler_.After(micros, {SimEvent::Kind::kFaultEnd, 0, actions_.size()});
  actions_.push_back(std::move(action));
}

void RejoinWorld::RunFor(int64_t micros) {
  scheduler_.After(micros, {SimEvent::Kind::kPhase});
  while (rules_.violations().empty()) {
    const SimEvent event = scheduler_.Pop();
    if (event.kind == SimEvent::Kind::kPhase) return;
    if (event.kind <= SimEvent::Kind::kDialTimeout) {
      network_.OnEvent(event);
    } else if (event.kind == SimEvent::Kind::kFaultEnd) {
      std::exchange(actions_[event.arg], nullptr)();
    } else if (event.who == client()) {
      workload_->OnEvent(event);
    } else {
      machines_[event.who]->OnEvent(event);
    }
  }
}

// ------------------------------------------------------------------ faults

void RejoinWorld::Note(const std::string& fault, uint32_t node) {
  ++faults_[fault];
  rules_.Narrate(absl::StrCat(fault, " on machine ", node + 1));
}

void RejoinWorld::InjectFault() {
  for (uint32_t i = 0; i < nodes_; ++i) {
    if (machines_[i]->replica() != nullptr &&
        IsUnenrolled(machines_[i]->id())) {
      blank_images_[i] = machines_[i]->disk();
    }
  }
  const auto node = static_cast<uint32_t>(draws_.Below(nodes_));
  const int64_t length = draws_.Between(0, kLongestFault);
  switch (draws_.Below(12)) {
    case 0:
      Note("crash", node);
      machines_[node]->Stop(/*power=*/draws_.Chance(500'000));
      return machines_[node]->StartAfter(length / 3);
    case 1:
      Note("pause", node);
      return machines_[node]->Pause(scheduler_.now() + length);
    case 2:
    case 3:
      return Partition(node, length);
    case 4:
    case 5:
      return StartClone(node, length);
    case 6:
      return ReattachOldDisk(node);
    case 7:
      return RemoveNumber(node);
    case 8:
      return ReplaceDisk(node, blank_images_[node], "blank_image_restored");
    default:
      return ReplaceDisk(node, SimDisk(), "disk_wiped");
  }
}

bool RejoinWorld::MayLoseDisk(uint32_t node) const {
  if (rules_.committed() == raft::Index(0)) {
    return !lost_before_version_4_ &&
           nodes_ - context_.settings.joiners.size() >= 3;
  }
  if (reckless_) {
    return std::any_of(
        machines_.begin(), machines_.begin() + nodes_, [&](const auto& other) {
          return other != machines_[node] && other->has_durable_entries();
        });
  }
  // A lost learner counts too, because the leader may be about to promote it.
  std::set<uint8_t> impaired = {MemberAt(node).node.slot};
  size_t voters = removes_ ? nodes_ - 1 : nodes_;
  for (const raft::Membership& members : rules_.PossibleMemberships()) {
    voters = std::min(
        voters, members.Count(raft::Half::kBefore, raft::Standing::kVoter));
    for (const raft::Member& member : members.members) {
      if (lost_.contains(member.node)) impaired.insert(member.node.slot);
    }
  }
  return 2 * impaired.size() < voters;
}

void RejoinWorld::ReplaceDisk(uint32_t node, const SimDisk& disk,
                              const std::string& fault) {
  if (!MayLoseDisk(node)) return;
  Note(fault, node);
  EnrollingMachine& machine = *machines_[node];
  if (machine.has_durable_entries()) old_disks_[node] = machine.disk();
  lost_.insert(machine.id());
  lost_before_version_4_ |= rules_.version() < raft::kEnrollmentVersion;
  machine.Install(disk, node);
  machine.StartAfter(draws_.Exponential(kSecond / 4) % kLongestFault);
}

// The volume was only unmounted. Its incarnation may have been replaced by now.
// In that case, the operator empties it at the end.
void RejoinWorld::ReattachOldDisk(uint32_t node) {
  if (!old_disks_.contains(node) || !MayLoseDisk(node)) return;
  const auto old = old_disks_.extract(node);
  ReplaceDisk(node, old.mapped(), "old_disk_reattached");
}

// A clone has the configuration of a node, but another address. Its disk is
// empty, or a copy of the node's disk. A copy of the only voter would be a
// second cluster, which is outside the fault model.
void RejoinWorld::StartClone(uint32_t node, int64_t length) {
  if (rules_.committed() == raft::Index(0)) return;
  const registry::Replica* original = machines_[node]->replica();
  const bool copies = draws_.Chance(500'000) && original != nullptr &&
                      original->node().raft().committed_members().Count(
                          raft::Half::kBefore, raft::Standing::kVoter) > 2;
  Note(copies ? "disk_cloned" : "configuration_cloned", node);
  machines_[clone()]->Install(copies ? machines_[node]->disk() : SimDisk(),
                              node);
  machines_[clone()]->StartAfter(0);
  After(length, [this] { machines_[clone()]->Stop(/*power=*/false); });
}

void RejoinWorld::Partition(uint32_t node, int64_t length) {
  Note("partition", node);
  const auto block = draws_.Chance(500'000) ? SimNetwork::Block::kHold
                                            : SimNetwork::Block::kLose;
  const bool complete = draws_.Chance(500'000);
  for (Process other = 0; other <= clone(); ++other) {
    for (const std::pair<Process, Process>& link :
         {std::pair(node, other), std::pair(other, node)}) {
      if (other == node || (!complete && draws_.Chance(500'000))) continue;
      network_.AddBlock(link.first, link.second, block);
      After(length, [=, this] {
        network_.RemoveBlock(link.first, link.second, block);
      });
    }
  }
}

void RejoinWorld::RemoveNumber(uint32_t node) {
  if (!removes_ || removed_.has_value() ||
      rules_.members().Count(raft::Half::kBefore, raft::Standing::kVoter) <
          nodes_) {
    return;
  }
  Note("number_removed", node);
  removed_ = node;
  workload_->Change({.node = MemberAt(node).node});
}

// --------------------------------------------------------- the end of a run

// Whether the machines still have the disks of a majority of the voters.
bool RejoinWorld::HasMajority(const raft::Membership& members) const {
  return std::ranges::all_of(
      std::array{raft::Half::kBefore, raft::Half::kAfter},
      [&](raft::Half half) {
        const size_t present = std::ranges::count_if(
            members.members, [&](const raft::Member& member) {
              return member.in(half) == raft::Standing::kVoter &&
                     machines_[member.node.slot - 1]->id() == member.node;
            });
        return 2 * present > members.Count(half, raft::Standing::kVoter);
      });
}

std::string RejoinWorld::WhyNotHealed(size_t writes) const {
  if (workload_->acknowledged().size() == writes) return "no write succeeds";
  if (workload_->has_changes()) return "a membership change does not succeed";
  for (uint32_t i = 0; i < nodes_; ++i) {
    const raft::Member* member = rules_.members().Find(machines_[i]->id());
    const bool votes = member != nullptr &&
                       member->before == raft::Standing::kVoter &&
                       member->after == raft::Standing::kVoter;
    if (votes == (i == removed_)) {
      return ToString(machines_[i]->id()) + " has the wrong role";
    }
    const registry::Replica* replica = machines_[i]->replica();
    if (votes && (replica == nullptr || replica->node().state().applied() + 10 <
                                            rules_.committed())) {
      return ToString(machines_[i]->id()) + " does not catch up";
    }
  }
  return "";
}

void RejoinWorld::CheckWrites() {
  for (const std::string& key : workload_->acknowledged()) {
    const bool exists =
        std::ranges::any_of(machines_, [&key](const auto& machine) {
          const registry::Replica* replica = machine->replica();
          return replica != nullptr &&
                 !replica->node()
                      .state()
                      .Read(
                          registry::Lookup{EnrollmentWorkload::kRegistry, key})
                      .registrations.empty();
        });
    if (!exists) {
      return rules_.Add(Violation::Kind::kSafety, "writes_survive",
                        "the acknowledged name " + key + " is lost");
    }
  }
}

void RejoinWorld::CheckLostMajority() {
  ++faults_["majority_lost"];
  const raft::Index committed = rules_.committed();
  RunFor(3 * kSecond);
  bool wrong = rules_.committed() != committed;
  for (uint32_t i = 0; i < nodes_; ++i) {
    if (!IsUnenrolled(machines_[i]->id()) ||
        machines_[i]->applicant() == nullptr) {
      continue;
    }
    wrong |= machines_[i]->applicant()->wait().response.verdict !=
             raft::EnrollmentVerdict::kNoMajority;
  }
  if (!wrong) return;
  rules_.Add(Violation::Kind::kSafety, "lost_majority_waits",
             "a majority of the disks is lost, but the nodes do not wait for a "
             "recovery");
}

void RejoinWorld::CheckEnd() {
  const size_t writes = workload_->acknowledged().size();
  for (int64_t waited = 0;
       waited < kTimeToHeal && !WhyNotHealed(writes).empty();
       waited += kSecond) {
    RunFor(kSecond);
    if (!HasMajority(rules_.members())) continue;
    for (uint32_t i = 0; i < nodes_; ++i) {
      const raft::NodeId id = machines_[i]->id();
      if (!lost_.contains(id) || IsUnenrolled(id) || !id.valid() ||
          rules_.members().Find(id) != nullptr) {
        continue;
      }
      Note("replaced_disk_emptied", i);
      machines_[i]->Install(SimDisk(), i);
      machines_[i]->StartAfter(0);
    }
  }
  if (!rules_.violations().empty()) return;
  const std::string why = WhyNotHealed(writes);
  if (why.empty()) return CheckWrites();
  // The version cannot rise without the lost member, so an operator must act.
  if (lost_before_version_4_ && rules_.leaders() > 0 &&
      rules_.version() < raft::kEnrollmentVersion) {
    return;
  }
  const std::vector<raft::Membership> possible = rules_.PossibleMemberships();
  if (reckless_ &&
      !std::ranges::all_of(possible,
                           std::bind_front(&RejoinWorld::HasMajority, this))) {
    return CheckLostMajority();
  }
  rules_.Add(Violation::Kind::kLiveness, "heals",
             why + "; the members are " + ToText(rules_.members()));
}

SimulationResult RejoinWorld::Run() {
  while (scheduler_.now() < kFaultsEnd && rules_.violations().empty()) {
    RunFor(draws_.Exponential(kSecond / 2));
    InjectFault();
  }
  context_.cuts_power = false;
  RunFor(kLongestFault);
  CheckEnd();
  faults_["power_cut_in_setup"] = context_.power_cuts;
  return {.violations = rules_.violations().list(),
          .digest = rules_.trail().digest(),
          .steps = rules_.trail().steps(),
          .events = rules_.trail().steps(),
          .simulated_us = scheduler_.now().value(),
          .nodes = nodes_,
          .operations = workload_->acknowledged().size(),
          .leaders = rules_.leaders(),
          .committed = rules_.committed().value(),
          .faults = {faults_.begin(), faults_.end()},
          .counts = {{"enrollments", rules_.enrollments()}}};
}

}  // namespace

SimulationResult SimulateRejoin(uint64_t seed, const Observers& observers) {
  return RejoinWorld(seed, observers).Run();
}

}  // namespace raregistry::sim

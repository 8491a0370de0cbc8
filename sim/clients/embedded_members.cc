#include "sim/clients/embedded_members.h"

#include <algorithm>
#include <utility>

namespace raregistry::sim {
namespace {

// A host whose node does not boot starts after this time, as a mere client.
constexpr int64_t kHostDownUsMax = 3'000'000;
// Another program needs this long to get the lock of the data directory.
constexpr int64_t kTakeOverUs = 1'000;

EmbeddingProgram* FirstThatIsUp(
    const std::vector<EmbeddingProgram*>& programs) {
  const auto found = std::ranges::find_if(programs, &EmbeddingProgram::up);
  return found == programs.end() ? nullptr : *found;
}

}  // namespace

EmbeddedMembers::EmbeddedMembers(Cluster* cluster,
                                 const std::vector<EmbeddingProgram*>& programs)
    : cluster_(cluster), was_up_(cluster->size()) {
  for (size_t i = 0; i < programs.size(); ++i) {
    const size_t node = i / kProgramsOnAMachine;
    if (node >= cluster_->size()) break;
    machines_.resize(node + 1);
    machines_[node].programs.push_back(programs[i]);
    programs[i]->ObserveFate(std::bind_front(&EmbeddedMembers::OnFate, this,
                                             static_cast<uint32_t>(i)));
  }
  cluster_->SetLives(std::bind_front(&EmbeddedMembers::LifeOfNextHost, this));
}

// Predicts the choice of FindHost, which follows the boot.
std::string EmbeddedMembers::LifeOfNextHost(uint32_t node) const {
  if (node >= machines_.size()) return "";
  const Machine& machine = machines_[node];
  const EmbeddingProgram* host = machine.host;
  if (host == nullptr) host = FirstThatIsUp(machine.programs);
  if (host == nullptr) host = machine.dead_host;
  return host == nullptr ? "" : host->Life();
}

void EmbeddedMembers::FollowNodes() {
  for (uint32_t node = 0; node < was_up_.size(); ++node) {
    const bool up = cluster_->up(node);
    if (was_up_[node] && !up) OnNodeDied(node);
    was_up_[node] = up;
    if (node < machines_.size() && machines_[node].host == nullptr) {
      FindHost(node);
    }
  }
}

// The counters of the cluster tell how the node died.
void EmbeddedMembers::OnNodeDied(uint32_t node) {
  const ClusterEffects now = cluster_->effects();
  const ClusterEffects before = std::exchange(before_, now);
  if (node >= machines_.size() || machines_[node].host == nullptr) return;
  const bool power = now.power_losses > before.power_losses;
  if (!power &&
      (now.halts > before.halts || now.clean_stops > before.clean_stops)) {
    machines_[node].host = nullptr;
    return;
  }
  counts_.leaders += now.leaders_crashed > before.leaders_crashed ? 1 : 0;
  CrashTogether(node, power, kHostDownUsMax);
}

void EmbeddedMembers::OnFate(uint32_t program, ProgramFate fate,
                             int64_t length_us) {
  const uint32_t node = program / kProgramsOnAMachine;
  Machine& machine = machines_[node];
  if (machine.host != machine.programs[program % kProgramsOnAMachine]) return;
  if (fate == ProgramFate::kPaused) {
    ++counts_.paused;
    cluster_->Pause(node, length_us);
  } else if (fate == ProgramFate::kEnded) {
    // The next life starts while the node still hands over its leadership.
    ++counts_.stopped;
    cluster_->CleanStop(node, kTakeOverUs);
  } else {
    counts_.leaders += cluster_->leader() == node ? 1 : 0;
    CrashTogether(node, fate == ProgramFate::kLostPower, length_us);
  }
}

// The node or the host is down already, and ignores the crash.
void EmbeddedMembers::CrashTogether(uint32_t node, bool power,
                                    int64_t down_us) {
  ++(power ? counts_.lost_power : counts_.killed);
  Machine& machine = machines_[node];
  machine.dead_host = std::exchange(machine.host, nullptr);
  for (EmbeddingProgram* program : machine.programs) {
    if (power || program == machine.dead_host) program->Crash(power, down_us);
  }
  machine.revived =
      cluster_->up(node) && FirstThatIsUp(machine.programs) != nullptr;
  cluster_->Crash(node, power, machine.revived ? kTakeOverUs : down_us);
}

void EmbeddedMembers::FindHost(uint32_t node) {
  Machine& machine = machines_[node];
  EmbeddingProgram* const running = FirstThatIsUp(machine.programs);
  if (!cluster_->up(node)) {
    if (machine.dead_host != nullptr && running != nullptr &&
        !std::exchange(machine.revived, true)) {
      cluster_->Revive(node);
    }
    return;
  }
  EmbeddingProgram* const dead_host = std::exchange(machine.dead_host, nullptr);
  machine.host = running != nullptr ? running : dead_host;
  if (dead_host == nullptr) return;
  ++(machine.host == dead_host ? counts_.restarted : counts_.taken_over);
  machine.host->Restart();
}

}  // namespace raregistry::sim

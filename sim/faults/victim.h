// Victim: whom a fault befalls.
#ifndef RAREGISTRY_SIM_FAULTS_VICTIM_H_
#define RAREGISTRY_SIM_FAULTS_VICTIM_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "raft/base/fields.h"

namespace raregistry::sim {

// A node by its number, or by the part that it plays when the fault happens
// (then any node, if nobody plays it).
struct Victim {
  // The node at which a fault's condition has held; see BindThat.
  static constexpr uint32_t kThat = 999;
  static constexpr uint32_t kLeader = 1000;
  // The node after the leader. kFollower + 1 is the node after that, and so on.
  static constexpr uint32_t kFollower = 1001;
  uint32_t node = 0;
  bool is_role() const { return node >= kLeader; }
  // The node's number in a cluster of `nodes` that `leader` leads.
  uint32_t Resolve(std::optional<uint32_t> leader, uint32_t nodes) const {
    return (is_role() ? leader.value_or(0) + node - kLeader : node) % nodes;
  }
  bool operator==(const Victim&) const = default;
  RAREGISTRY_FIELDS(node)
};

// Which of two directions is cut, seen from the victim.
enum class Way : uint8_t { kBoth = 0, kOut = 1, kIn = 2 };
std::string_view ToString(Way way);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_VICTIM_H_

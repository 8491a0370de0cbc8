// EmbeddedMembers: nodes that run inside programs, as with raregistry::Member.
//
// The programs of machine i share node i. One of them is the host, whose
// process runs the node. Nodes without a machine of programs are separate
// servers.
//   - When the node or its host is killed, both die at the same instant. A
//     power loss also kills the other programs of the machine.
//   - When the host is paused, so is the node.
//   - When the host ends in good order, the node stops cleanly.
//   - A program of the machine that is up takes a dead node over at once.
//     Otherwise node and host restart together, the host with a new life.
//   - A node that stops because of its disk leaves its host running.
//   - A node tells its peers the life of the host that boots it.
#ifndef RAREGISTRY_SIM_CLIENTS_EMBEDDED_MEMBERS_H_
#define RAREGISTRY_SIM_CLIENTS_EMBEDDED_MEMBERS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "raft/base/fields.h"
#include "sim/clients/simulated_client.h"
#include "sim/cluster/cluster.h"

namespace raregistry::sim {

inline constexpr uint32_t kProgramsOnAMachine = 2;

struct EmbeddedMemberCounts {
  uint64_t killed = 0;      // A node together with its host.
  uint64_t lost_power = 0;  // Likewise.
  uint64_t leaders = 0;     // Of both kinds, the node was the leader.
  uint64_t paused = 0;
  uint64_t stopped = 0;
  uint64_t taken_over = 0;  // By another program of the machine.
  uint64_t restarted = 0;   // Together with the next life of the host.
  RAREGISTRY_FIELDS(killed, lost_power, leaders, paused, stopped, taken_over,
                    restarted)
};

class EmbeddedMembers {
 public:
  // The cluster and the programs outlive this object.
  EmbeddedMembers(Cluster* cluster,
                  const std::vector<EmbeddingProgram*>& programs);

  // Call this after every event. It applies the fate of nodes to their hosts.
  void FollowNodes();

  const EmbeddedMemberCounts& counts() const { return counts_; }

 private:
  struct Machine {
    std::vector<EmbeddingProgram*> programs;
    EmbeddingProgram* host = nullptr;
    EmbeddingProgram* dead_host = nullptr;  // Until the node is up again.
    bool revived = false;                   // Since the host died.
  };

  // Applies the fate of a program to the node that it runs, if any.
  void OnFate(uint32_t program, ProgramFate fate, int64_t length_us);
  void OnNodeDied(uint32_t node);
  void CrashTogether(uint32_t node, bool power, int64_t down_us);
  void FindHost(uint32_t node);
  std::string LifeOfNextHost(uint32_t node) const;

  Cluster* const cluster_;
  std::vector<Machine> machines_;  // By node.
  std::vector<bool> was_up_;       // Likewise, but for all nodes.
  ClusterEffects before_;          // After the last death of a node.
  EmbeddedMemberCounts counts_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLIENTS_EMBEDDED_MEMBERS_H_

// Simulates how the kernel closes the connections of a killed process.
#ifndef RAREGISTRY_SIM_CLIENTS_UNREAD_H_
#define RAREGISTRY_SIM_CLIENTS_UNREAD_H_

#include <vector>

#include "sim/world/sim_network.h"

namespace raregistry::sim {

// Kills a process whose next turn would have read `inbox`. The connections that
// have bytes there are reset, and the others end as in SimNetwork::KillProcess.
// Returns whether any bytes were unread.
inline bool KillWithInbox(SimNetwork* network, Process process,
                          const std::vector<NetworkInput>& inbox) {
  bool unread = false;
  for (const NetworkInput& input : inbox) {
    if (input.kind != NetworkInput::Kind::kBytes) continue;
    network->transport(process)->Close(input.connection);
    unread = true;
  }
  network->KillProcess(process);
  return unread;
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLIENTS_UNREAD_H_

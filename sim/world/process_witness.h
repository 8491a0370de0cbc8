// A ProcessWitness learns of the lives of all simulated client processes, so
// that a component's rules apply wherever that component runs.
#ifndef RAREGISTRY_SIM_WORLD_PROCESS_WITNESS_H_
#define RAREGISTRY_SIM_WORLD_PROCESS_WITNESS_H_

#include "raft/base/types.h"
#include "sim/world/scheduler.h"

namespace raregistry::registry {
class ClientLink;
class ProgramLink;
struct ClientOptions;
struct ProgramOptions;
}  // namespace raregistry::registry

namespace raregistry::sim {

class ProcessWitness {
 public:
  virtual ~ProcessWitness() = default;
  virtual void OnConnect(Process process, raft::Time now,
                         const registry::ClientOptions& options,
                         registry::ClientLink* link) = 0;
  virtual void OnConnect(Process process, raft::Time now,
                         const registry::ProgramOptions& options,
                         registry::ProgramLink* link) = 0;
  // The process is about to destroy its link, if it has one.
  virtual void OnDisconnect(Process process) = 0;
  virtual void OnPause(Instant until) = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORLD_PROCESS_WITNESS_H_

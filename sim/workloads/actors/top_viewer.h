// TopViewer asks the nodes for their load, as `registryctl top` does.
//   top_is_current  a node always has a summary, which shows each report under
//                   its own host, and not long after the next one was due
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_TOP_VIEWER_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_TOP_VIEWER_H_

#include <cstdint>

#include "sim/clients/request_program.h"

namespace raregistry::sim {

class TopViewer : public RequestProgram {
 public:
  TopViewer(ClientContext* world, Process process);

  void Count(Counters* counters) const override;

 private:
  void Ask();
  void Check(const registry::CallResult& result);

  ClientContext* const world_;
  uint64_t keys_ = 0;
  uint64_t clients_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_TOP_VIEWER_H_

// RecordWorkload chooses the requests of one HTTP client under /v1/records. The
// client writes as a holder and as an operator, repeats earlier writes, and
// keeps using a token until a write is refused. HttpRecordRules checks the
// results.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_RECORD_WORKLOAD_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_RECORD_WORKLOAD_H_

#include <cstdint>
#include <string>
#include <vector>

#include "sim/workloads/http/http_caller.h"
#include "sim/world/random.h"

namespace raregistry::sim {

// It survives the crashes of its client, as if it kept its token in a file.
class RecordWorkload {
 public:
  RecordWorkload(HttpCaller* caller, Process process)
      : caller_(caller), session_("checkpointer-" + std::to_string(process)) {}

  // Sends one request. No other request may have used `value`.
  void Act(Draws* draws, int64_t value);

 private:
  void Acquire(const std::string& name, Draws* draws, int64_t value);
  void SaveAsHolder(Draws* draws, int64_t value);

  HttpCaller* const caller_;
  const std::string session_;
  std::string name_;             // REGISTRY/KEY
  uint64_t token_ = 0;           // 0 if it holds no name.
  std::vector<HttpCall> saves_;  // In the order of their sequence numbers.
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_RECORD_WORKLOAD_H_

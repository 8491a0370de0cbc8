// FailureReports tells the program's node while calls keep failing or a server
// hangs, for `registryctl top`. Otherwise it sends nothing, and wakes nobody.
#ifndef RAREGISTRY_REGISTRY_PROGRAM_FAILURE_REPORTS_H_
#define RAREGISTRY_REGISTRY_PROGRAM_FAILURE_REPORTS_H_

#include <string>
#include <utility>

#include "raft/base/types.h"
#include "registry/client/client.h"
#include "registry/meters/call_meter.h"
#include "registry/program/servers.h"

namespace raregistry::registry {

class FailureReports {
 public:
  struct Meters {
    const CallMeter* servers = nullptr;
    const CallMeter* actors = nullptr;  // may be null
    const Servers* own_servers = nullptr;
  };

  // May be in the past.
  raft::Time Due(Meters meters, raft::Time now) const;
  // Returns an encoded top::CallerReport. The last one of a series is empty.
  std::string Take(Meters meters, const Client& client, raft::Time now);
  // See FailureExplained.
  void Explain(std::string text, raft::Time now) {
    explained_ = std::move(text);
    explained_at_ = now;
  }

 private:
  raft::Time sent_;
  bool failing_ = false;  // according to the last report
  std::string explained_;
  raft::Time explained_at_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROGRAM_FAILURE_REPORTS_H_

// ImportStop decides when an import stops early, and explains why.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_IMPORT_STOP_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_IMPORT_STOP_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "raft/base/types.h"

namespace raregistry::tools::registryctl {

class ImportStop {
 public:
  struct Timeout {
    raft::Time begun;
    std::string_view detail;     // from the client
    bool may_duplicate = false;  // a retry could register the name twice
    bool suspended = false;      // this process was stopped past the deadline
  };

  void OnSignal() { interrupted_ = true; }
  // The cluster has accepted or rejected a line.
  void OnProgress(raft::Time now) { progress_ = now; }
  // Returns whether to retry the line. If not, the import stops. Lines compete
  // for a quota, so a line's timeout is no failure while other lines finish.
  bool OnTimeout(const Timeout& timeout);

  bool stopped() const { return interrupted_ || timed_out_ > 0; }
  size_t timed_out() const { return timed_out_; }
  // Empty if the import is complete.
  std::string Summary(size_t unsent) const;

 private:
  raft::Time progress_;
  size_t timed_out_ = 0;
  bool interrupted_ = false;
  bool over_quota_ = false;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_IMPORT_STOP_H_

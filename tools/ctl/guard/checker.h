// Checker is a process that runs the readiness check of `registryctl run`
// periodically, for as long as the guard listens. It is no child of the guard,
// which takes all its descendants for processes of the command.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_CHECKER_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_CHECKER_H_

#include <cstdint>
#include <optional>
#include <string>

#include "raft/base/types.h"

namespace raregistry::tools::registryctl {

struct ReadinessCheck {
  std::string command;  // for the shell; if it is empty, connect to the address
  std::string host;
  uint16_t port = 0;
  raft::Duration interval;  // between the end of one check and the next check
  raft::Duration timeout;
  int64_t failures_max = 0;
};

class Checker {
 public:
  // Forks the process, so call it before there is a second thread. The process
  // ends when Close has been called on each copy of this object.
  explicit Checker(const ReadinessCheck& check);
  Checker(const Checker&) = delete;
  Checker& operator=(const Checker&) = delete;
  ~Checker() { Close(); }

  bool ok() const { return socket_ >= 0; }
  void Begin() const;
  // The next result, if there is one: empty, or why the check has failed.
  std::optional<std::string> Next();
  void Close();

 private:
  int socket_ = -1;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_CHECKER_H_

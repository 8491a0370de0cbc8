// ChangeRunner implements `registryctl watch --run=COMMAND`.
#ifndef RAREGISTRY_TOOLS_CTL_CHANGE_RUNNER_H_
#define RAREGISTRY_TOOLS_CTL_CHANGE_RUNNER_H_

#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>

#include "raft/base/types.h"

namespace raregistry::tools::registryctl {

// Runs a shell command after changes, never twice at the same time. All changes
// during a run cause one more run.
class ChangeRunner {
 public:
  // Each run first waits a random time of up to `spread`, so that a thousand
  // machines do not reload at once.
  ChangeRunner(std::string command, raft::Duration spread, bool retries);
  ChangeRunner(const ChangeRunner&) = delete;
  ChangeRunner& operator=(const ChangeRunner&) = delete;
  ~ChangeRunner();  // waits for the current run

  void Changed();

 private:
  void Work();
  bool RunOnce() const;

  const std::string command_;
  const raft::Duration spread_;
  const bool retries_;  // a failed command, without a further change
  std::mutex mutex_;
  std::condition_variable told_;
  bool changed_ = false;
  bool over_ = false;
  std::thread thread_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_CHANGE_RUNNER_H_

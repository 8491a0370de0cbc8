// ChangeRunner implements `registryctl watch --run=COMMAND`.
#ifndef RAREGISTRY_TOOLS_CTL_CHANGE_RUNNER_H_
#define RAREGISTRY_TOOLS_CTL_CHANGE_RUNNER_H_

#include <signal.h>
#include <sys/types.h>

#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "raft/base/types.h"

namespace raregistry::tools::registryctl {

// Runs a shell command after changes, never twice at the same time. All changes
// during a run cause one more run. A signal that tells this process to stop
// takes effect only after the current run has ended.
class ChangeRunner {
 public:
  // Each run first waits a random time of up to `spread`, so that a thousand
  // machines do not reload at once. Create the runner before any other thread,
  // because all threads must block the signals that it receives.
  ChangeRunner(std::string command, raft::Duration spread, bool retries);
  ChangeRunner(const ChangeRunner&) = delete;
  ChangeRunner& operator=(const ChangeRunner&) = delete;
  ~ChangeRunner();  // waits for the current run

  void Changed();

 private:
  void Work();
  bool RunOnce();
  void AwaitCommand();
  void EndRun();
  // Handles signals and reaps children until `done` is true, or until `until`.
  void Await(raft::Time until, const std::function<bool()>& done);
  bool stopping() const { return over_ || stop_signal_ != 0; }

  const std::string command_;
  const raft::Duration spread_;
  const bool retries_;  // a failed command, without a further change
  sigset_t original_mask_ = {};
  int signals_ = -1;  // signalfd(2)
  int wake_ = -1;     // eventfd(2), written after a change of the next two
  std::atomic<bool> changed_ = false;
  std::atomic<bool> over_ = false;

  // Only the thread uses these fields.
  int stop_signal_ = 0;
  pid_t process_ = 0;           // of the current run; 0 once it is reaped
  int status_ = 0;              // of the last run, as of waitpid(2)
  std::vector<pid_t> earlier_;  // the descendants from before the current run

  std::thread thread_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_CHANGE_RUNNER_H_

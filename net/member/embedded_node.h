// EmbeddedNode: carries out the plan of a raregistry::Member. It waits for the
// lock of the data directory, formats an empty directory, and runs the node.
#ifndef RAREGISTRY_NET_MEMBER_EMBEDDED_NODE_H_
#define RAREGISTRY_NET_MEMBER_EMBEDDED_NODE_H_

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "net/member/plan.h"
#include "net/member/start.h"
#include "net/server/log.h"
#include "net/server/posix_vfs.h"

namespace raregistry::net {

class DirectoryLock;
class Server;

struct MemberState {
  enum class Kind : uint8_t {
    kRuns,
    kWaits,
    kNoNode,
    kRefused,  // its settings are invalid
    kFailed,
  };
  Kind kind = Kind::kWaits;
  std::string message = {};
  // This machine's node is ready, in any process, or the machine has none.
  bool ready = false;
  bool permanent = false;  // only an operator can change the state
};

// All methods except Run are thread-safe.
class EmbeddedNode {
 public:
  EmbeddedNode(const absl::StatusOr<MemberFacts>& facts, Log log);

  // The plan that the constructor has computed.
  const MemberPlan& plan() const { return plan_; }
  bool needs_thread() const;

  using PlanChanged = std::function<void(const MemberPlan&)>;
  // Returns after Stop, or when nothing is left to do. Call it on a thread that
  // blocks all signals; the node's other threads inherit that. `resolved` gets
  // each plan that replaces the first.
  void Run(const PlanChanged& resolved);
  // Ends the state with a failure, if there is no thread for Run.
  void Fail(const std::string& message);
  // Asks Run to return, and waits for that, but not for a disk or a resolver
  // that hangs. Returns whether Run has returned.
  bool Stop();

  MemberState state() const;
  // Returns `ready` as soon as it is true or permanent, or after the timeout.
  bool WaitUntilReady(std::optional<std::chrono::milliseconds> timeout) const;
  // Waits until the node has started in some process, or has failed to start.
  // If the disk hangs, it gives up after a few seconds, for all later calls
  // too.
  void WaitForStart();

 private:
  void Adopt(const MemberPlan& plan);
  MemberPlan ResolveOwnNode(const PlanChanged& resolved);
  void RunNode(const MemberPlan& plan, const PlanChanged& changed);
  // Returns the error that a retry cannot cure, or OK after Stop.
  absl::Status ServeWithRetries(const MemberPlan& plan);
  void FailOnPorts(MemberPlan plan, const std::string& text,
                   const PlanChanged& changed);
  // Waits until `path` leads to another directory. Returns false after Stop.
  bool AwaitOtherDirectory(const std::string& path);
  void WarnOfOtherList(const MemberPlan& plan, const std::string& recorded);
  void EndWaitForStart();
  // Reads the data directory, and returns the result of JudgeDirectory.
  absl::Status CheckDirectory(const MemberPlan& plan);
  // Returns null after Stop.
  absl::StatusOr<std::unique_ptr<DirectoryLock>> AwaitLock(
      const MemberPlan& plan);
  absl::Status Format(const MemberPlan& plan, const PosixVfs& locked);
  // Returns an error if the node did not start, was refused, or lost its
  // directory before it served. Otherwise returns OK after Stop.
  absl::Status LockAndServe(const MemberPlan& plan);
  // Returns true if the node has enrolled, and must be started again.
  absl::StatusOr<bool> StartAndServe(const MemberPlan& plan,
                                     const DirectoryLock* lock,
                                     PosixVfs* locked);
  absl::StatusOr<std::unique_ptr<Server>> StartServer(
      const RegistrydConfig& config, const DirectoryLock* lock);
  absl::Status Serve(Server* server, const RegistrydConfig& config);
  void Set(MemberState state);
  // Returns false after Stop.
  bool Pause(raft::Duration duration);

  const Log log_;
  const MemberFacts facts_;
  const MemberPlan plan_;

  // Only the thread of Run uses these.
  DirectoryKind directory_ = DirectoryKind::kBlank;  // at the last check
  bool seen_formatted_ = false;
  FileId checked_;    // the directory of the last check
  FileId formatted_;  // the directory that this process has formatted
  std::optional<FileId> served_on_;  // by the node of another process
  bool may_switch_ = true;           // to another directory at the same path
  bool warned_of_list_ = false;
  std::string final_refusal_;

  mutable std::mutex mutex_;
  mutable std::condition_variable changed_;
  // Guarded by mutex_.
  MemberState state_;
  Server* server_ = nullptr;  // while it serves
  bool start_decided_ = false;
  bool stopping_ = false;
  bool returned_ = false;
  bool disk_hung_ = false;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_MEMBER_EMBEDDED_NODE_H_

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
  bool permanent = false;  // the state will not change any more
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
  // each plan that replaces one with kResolve.
  void Run(const PlanChanged& resolved);
  // Ends the state with a failure, if there is no thread for Run.
  void Fail(const std::string& message);
  // Asks Run to return, and waits for that, but not for a disk or a resolver
  // that hangs. Returns whether Run has returned.
  bool Stop();

  MemberState state() const;
  // Returns `ready` as soon as it is true or permanent, or after the timeout.
  bool WaitUntilReady(std::optional<std::chrono::milliseconds> timeout) const;

 private:
  void Adopt(const MemberPlan& plan);
  MemberPlan ResolveOwnNode(const PlanChanged& resolved);
  void RunNode(const MemberPlan& plan);
  // Reads the data directory, and returns the result of JudgeDirectory.
  absl::Status CheckDirectory(const MemberPlan& plan);
  // Returns null after Stop.
  absl::StatusOr<std::unique_ptr<DirectoryLock>> AwaitLock(
      const MemberPlan& plan);
  absl::Status Format(const MemberPlan& plan);
  // Returns an error if the node did not start, and otherwise OK after Stop or
  // after a final refusal.
  absl::Status LockAndServe(const MemberPlan& plan);
  // Returns true if the node has enrolled, and must be started again.
  absl::StatusOr<bool> StartAndServe(const MemberPlan& plan,
                                     const DirectoryLock* lock);
  absl::StatusOr<std::unique_ptr<Server>> StartServer(
      const RegistrydConfig& config, const DirectoryLock* lock);
  void Serve(Server* server, const RegistrydConfig& config);
  void Set(MemberState state);
  // Returns false after Stop.
  bool Pause(raft::Duration duration);

  const Log log_;
  const MemberFacts facts_;
  const MemberPlan plan_;

  // Only the thread of Run uses these.
  DirectoryKind directory_ = DirectoryKind::kBlank;  // at the last check
  bool seen_formatted_ = false;
  std::string final_refusal_;

  mutable std::mutex mutex_;
  mutable std::condition_variable changed_;
  // Guarded by mutex_.
  MemberState state_;
  Server* server_ = nullptr;  // while it serves
  bool stopping_ = false;
  bool returned_ = false;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_MEMBER_EMBEDDED_NODE_H_

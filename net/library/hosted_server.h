// HostedServer runs a server that a program has started under a name.
// registry::ServerLife decides the steps, and this class performs them on a
// server thread.
#ifndef RAREGISTRY_NET_LIBRARY_HOSTED_SERVER_H_
#define RAREGISTRY_NET_LIBRARY_HOSTED_SERVER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/library/callbacks.h"
#include "net/library/reply_flow.h"
#include "net/library/result.h"
#include "net/library/server_threads.h"
#include "registry/calls/calls_receiver.h"
#include "registry/calls/mailbox.h"
#include "registry/program/server_life.h"
#include "registry/protocol/command.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// Called on any thread.
using MessageAnswered = std::function<void(const registry::CallTicket&,
                                           registry::CallOutcome, std::string)>;

// The reply to a message that a server answers after its handler has returned.
class PendingReply {
 public:
  PendingReply(const registry::CallTicket& ticket, MessageAnswered answered)
      : ticket_(ticket), answered_(std::move(answered)) {}
  ~PendingReply() { Answer("it gave no reply", /*failed=*/true); }
  PendingReply(const PendingReply&) = delete;
  PendingReply& operator=(const PendingReply&) = delete;
  // Only the first reply has an effect.
  void Answer(std::string_view text, bool failed);
  void Refuse(std::string_view why);

 private:
  void Give(registry::CallOutcome outcome, std::string_view text);

  const registry::CallTicket ticket_;
  const MessageAnswered answered_;
  std::atomic<bool> given_ = false;
};

// The argument of the on_start and on_stop callbacks.
struct ServerEvent {
  std::string_view key;
  uint64_t token = 0;
  registry::StopCause cause = registry::StopCause::kReleased;
  bool successor_may_run = false;
};

// A program's server in the type-erased form that the public header passes in.
struct ServerFunction {
  // Creates an instance: a copy of the server, or the result of its factory.
  std::function<std::shared_ptr<void>()> copy;
  // Returns false if the handler threw. `reply` then describes the exception.
  std::function<bool(void* copy, const registry::Mailbox::Item& message,
                     uint64_t token, std::string* reply)>
      run;
  // Used instead of `run` for a server that replies later.
  std::function<void(void* copy, const registry::Mailbox::Item& message,
                     uint64_t token, std::unique_ptr<PendingReply> reply)>
      run_later;
  bool is_factory = false;
  bool is_plain = false;  // it was not given as a ServerSpec
  std::function<void(const ServerEvent&)> on_start;  // may be empty
  std::function<void(const ServerEvent&)> on_stop;   // may be empty
  // This is the last member, so that an assignment releases it last.
  Callbacks::Ticket ticket;
};

// All arguments of Start or Standby.
struct ServerPlan {
  ServerFunction function;
  registry::Value value = std::string();
  bool ambiguous = false;  // it has both a factory and a server
};

// Callbacks from a server to its client. Any thread may call them.
struct ServerOwner {
  registry::HeldId held;
  std::shared_ptr<ReplyFlow> replies;
  MessageAnswered answered;
  std::function<void(const Answer&)> report;
  // The server could not start, so its name must be released.
  std::function<void(const Answer&)> failed;
  // The server and all of its callbacks have been destroyed.
  std::function<void()> stopped;
};

class HostedServer : public std::enable_shared_from_this<HostedServer> {
 public:
  HostedServer(NameText name, ServerFunction function,
               std::shared_ptr<ServerThreads> threads, ServerOwner owner);

  // ---- called by the background thread

  void Won(const registry::NameHeld& held, raft::Time valid_until);
  void Queued();
  void SeeSession(registry::SessionId session, raft::Time valid_until);
  // Queues a message without waking a thread, so WakeForWork must follow.
  // Returns false if the queue is full.
  bool Put(registry::Mailbox::Item item);
  // Wakes the server after messages have arrived or the lease has expired.
  void WakeForWork();
  // Removes the messages that have not begun, and returns them in order.
  std::vector<registry::CallTicket> TakeBack();
  std::optional<registry::ServerLife::Running> Inspect();
  void ReportHang(raft::Duration time) const;
  // Stops the server permanently, after the current step.
  void End(registry::StopCause cause);
  // Whether it has stopped permanently and all its messages are answered.
  bool IsOver();
  const NameText& name() const { return name_; }

  // The process whose handler runs on this thread; 0 if there is none.
  static registry::Pid Running();
  // Whether this thread runs a stop callback or destroys a server.
  static bool Stopping();

 private:
  using Step = registry::ServerLife::Step;

  void Wake(std::unique_lock<std::mutex> lock);
  void WakeInTurn();                                   // under the lock
  void LackThread(registry::ServerLife::Action next);  // under the lock
  void HoldBackMessages();                             // under the lock
  std::optional<Step> BeginStep(std::unique_lock<std::mutex>* lock);
  void Work();
  // These run without the lock.
  void Perform(const Step& step);
  void Start(const Step& step);
  void Abandon();
  void Fail(const std::string& what, const std::string& thrown);
  void Stop(const Step& step);
  void Run(const registry::Mailbox::Item& message, uint64_t token);

  const NameText name_;
  const std::shared_ptr<ServerThreads> threads_;
  const ServerOwner owner_;
  // Released programs may treat every report as the permanent loss of a name,
  // so the notices about a plain server go to std::cerr.
  const bool is_plain_;
  std::mutex mutex_;
  registry::ServerLife life_;
  registry::Pid process_;
  std::atomic<uint64_t> unanswered_ = 0;  // messages that are answered later
  bool working_ = false;                  // a thread performs the steps
  ServerThreads::Job job_ = 0;            // under a bound: its latest turn
  // Used only by the thread that runs the steps.
  ServerFunction function_;
  std::shared_ptr<void> copy_;  // the instance; nullptr: there is none
  std::string copy_threw_;      // why there is none
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_HOSTED_SERVER_H_

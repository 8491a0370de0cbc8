// HostedServer: a server that a program has started under a name. Its messages
// wait here, and run one at a time on a thread of the program's.
#ifndef RAREGISTRY_NET_LIBRARY_HOSTED_SERVER_H_
#define RAREGISTRY_NET_LIBRARY_HOSTED_SERVER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/library/held_state.h"
#include "net/library/threads.h"
#include "registry/calls/calls_receiver.h"
#include "registry/calls/mailbox.h"
#include "registry/protocol/command.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// Called on any thread.
using MessageAnswered = std::function<void(const registry::CallTicket&,
                                           registry::CallOutcome, std::string)>;

// The answer that a server gives later.
class PendingReply {
 public:
  PendingReply(const registry::CallTicket& ticket, MessageAnswered answered)
      : ticket_(ticket), answered_(std::move(answered)) {}
  ~PendingReply() { Answer("it gave no reply", /*failed=*/true); }
  PendingReply(const PendingReply&) = delete;
  PendingReply& operator=(const PendingReply&) = delete;
  // Only the first one counts.
  void Answer(std::string_view text, bool failed);
  void Refuse(std::string_view why);

 private:
  void Give(registry::CallOutcome outcome, std::string_view text);

  const registry::CallTicket ticket_;
  const MessageAnswered answered_;
  std::atomic<bool> given_ = false;
};

// A program's function, as the header passes it: run a copy of it, which began
// when the name was won.
struct ServerFunction {
  std::function<std::shared_ptr<void>()> copy;
  // False: it threw `reply`.
  std::function<bool(void* copy, const registry::Mailbox::Item& message,
                     uint64_t token, std::string* reply)>
      run;
  // Instead: answers later.
  std::function<void(void* copy, const registry::Mailbox::Item& message,
                     uint64_t token, std::unique_ptr<PendingReply> reply)>
      run_later;
};

class HostedServer : public std::enable_shared_from_this<HostedServer> {
 public:
  // The threads outlive it.
  HostedServer(NameText name, ServerFunction function, Threads* threads,
               MessageAnswered answered);

  // ---- called by the background thread

  // It has the name, or has it again: a fresh copy of the function begins.
  void Won(registry::Pid process, std::shared_ptr<const SessionClock> clock,
           uint64_t token);
  // Wakes no thread: GoOn must follow. False: too many messages wait.
  bool Put(registry::Mailbox::Item item);
  // Messages have come, or the lease goes on after it had perhaps run out.
  void GoOn();
  // What was not begun, in order, and is not begun here any more.
  std::vector<registry::CallTicket> TakeBack();
  // Nothing comes any more.
  void Release();
  // A message of it runs, or has no answer yet.
  bool IsAtWork();
  const NameText& name() const { return name_; }

  // The process whose function runs on this thread; 0: none.
  static registry::Pid Running();

 private:
  void Wake(std::unique_lock<std::mutex> lock);
  void Work();
  void Copy(std::unique_lock<std::mutex>* lock);
  void Run(const registry::Mailbox::Item& message, uint64_t token);

  const NameText name_;
  const ServerFunction function_;
  Threads* const threads_;
  const MessageAnswered answered_;
  std::mutex mutex_;
  registry::Mailbox mailbox_;
  registry::Pid process_;
  std::shared_ptr<const SessionClock> clock_;  // of the registration
  uint64_t token_ = 0;
  std::atomic<uint64_t> unanswered_ = 0;  // messages that are answered later
  bool working_ = false;                  // a thread looks after the mailbox
  bool released_ = false;
  // Of the thread that works.
  std::shared_ptr<void> copy_;  // nullptr: to copy it threw this
  std::string copy_threw_;
  uint64_t copy_token_ = 0;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_HOSTED_SERVER_H_

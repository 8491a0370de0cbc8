// Mailbox queues the messages for one process, and decides whether the next
// message may begin. Its host runs the process.
//
// The messages of a congested caller are held back in their order, while those
// of other callers pass them.
#ifndef RAREGISTRY_REGISTRY_CALLS_MAILBOX_H_
#define RAREGISTRY_REGISTRY_CALLS_MAILBOX_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "raft/base/types.h"
#include "registry/calls/calls_receiver.h"
#include "registry/calls/run_times.h"

namespace raregistry::registry {

// The limits of one process's queue. Further messages are refused.
inline constexpr size_t kMailboxMessagesMax = 65'536;
inline constexpr size_t kMailboxBytesMax = 64 << 20;

// A copy is independent of the original.
class Mailbox {
 public:
  struct Item {
    CallTicket ticket;
    std::string text;
    // The names that the host has verified for the caller; may be null.
    std::shared_ptr<const std::vector<std::string>> caller_names = nullptr;
    raft::Time arrived = {};
    raft::Time deadline = raft::Time::Never();  // the caller's
    // Set by Begin. The host responds with kFull instead of running it.
    bool late = false;
    uint64_t number = 0;  // set by Put
  };

  // Returns false if the queue is full. The host then responds with kFull.
  bool Put(Item item);
  // A host calls this before it asks for the next message. It holds back the
  // messages of congested connections, and lets those of the others continue.
  void HoldBack(const std::function<bool(ConnectionId)>& is_congested);

  // Returns the next message if the process may begin it. Only one message runs
  // at a time. None begins after `held_until`, because another process may hold
  // the name by then:
  //   A is cut off for longer than its lease, and B starts. An earlier message
  //   is still queued at A, which learns of the change last.
  std::optional<Item> Begin(raft::Time now, raft::Time held_until);
  // With a backlog, the next Begin shows how long this message has taken.
  void End() {
    running_ = false;
    backlog_ = !items_.empty();
    if (!backlog_) began_.reset();
  }
  bool running() const { return running_; }
  // Ignores the messages that are held back.
  bool empty() const { return items_.empty(); }

  // Removes the messages that have not begun. The host responds with
  // kNoProcess.
  std::deque<Item> TakeAll();
  // Removes the messages whose deadline is not after `time`.
  std::vector<CallTicket> TakeExpiring(raft::Time time);

 private:
  void Restore(std::deque<Item>* held_back);
  void RestoreAll();

  std::deque<Item> items_;
  // These are older than the messages of the same connection in items_.
  std::map<ConnectionId, std::deque<Item>> held_back_;
  uint64_t last_number_ = 0;
  size_t size_ = 0;  // like bytes_, this includes held_back_
  size_t bytes_ = 0;
  bool running_ = false;
  bool backlog_ = false;
  std::optional<raft::Time> began_;
  RunTimes times_;
  raft::Time overloaded_until_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CALLS_MAILBOX_H_

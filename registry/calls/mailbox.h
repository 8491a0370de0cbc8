// Mailbox queues the messages for one process, and decides whether the next
// message may begin. Its host runs the process.
#ifndef RAREGISTRY_REGISTRY_CALLS_MAILBOX_H_
#define RAREGISTRY_REGISTRY_CALLS_MAILBOX_H_

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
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
  };

  // Returns false if the queue is full. The host then responds with kFull.
  bool Put(Item item) {
    if (items_.size() >= kMailboxMessagesMax ||
        bytes_ + item.text.size() > kMailboxBytesMax) {
      return false;
    }
    bytes_ += item.text.size();
    items_.push_back(std::move(item));
    return true;
  }

  // Returns the next message if the process may begin it. Only one message runs
  // at a time. None begins after `held_until`, because another process may hold
  // the name by then:
  //   A is cut off for longer than its lease, and B starts. An earlier message
  //   is still queued at A, which learns of the change last.
  std::optional<Item> Begin(raft::Time now, raft::Time held_until) {
    if (running_ || items_.empty() || now >= held_until) return std::nullopt;
    running_ = true;
    Item next = std::move(items_.front());
    items_.pop_front();
    bytes_ -= next.text.size();
    if (began_.has_value()) times_.Add(now - *began_);
    next.late =
        next.deadline != raft::Time::Never() &&
        now >= (backlog_ ? times_.LatestStart(next.arrived, next.deadline,
                                              now < overloaded_until_)
                         : next.deadline);
    // After a single stall, a backlog of quick messages can still be served.
    const int64_t work = times_.usual().value() * (std::ssize(items_) + 1);
    if (next.late && 2 * work >= (now - next.arrived).value()) {
      overloaded_until_ = now + (next.deadline - next.arrived);
    }
    began_ = next.late ? std::nullopt : std::optional(now);
    return next;
  }
  // With a backlog, the next Begin shows how long this message has taken.
  void End() {
    running_ = false;
    backlog_ = !items_.empty();
    if (!backlog_) began_.reset();
  }
  bool running() const { return running_; }
  bool empty() const { return items_.empty(); }

  // Removes the messages that have not begun. The host responds with
  // kNoProcess.
  std::deque<Item> TakeAll() {
    bytes_ = 0;
    return std::exchange(items_, {});
  }

 private:
  std::deque<Item> items_;
  size_t bytes_ = 0;
  bool running_ = false;
  bool backlog_ = false;
  std::optional<raft::Time> began_;
  RunTimes times_;
  raft::Time overloaded_until_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CALLS_MAILBOX_H_

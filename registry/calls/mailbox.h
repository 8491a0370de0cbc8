// Mailbox: the messages that wait for one process, and whether the next may
// begin. Its host runs the process.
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

namespace raregistry::registry {

// What waits for one process; more is refused.
inline constexpr size_t kMailboxMessagesMax = 65'536;
inline constexpr size_t kMailboxBytesMax = 64 << 20;

// Copyable, deeply.
class Mailbox {
 public:
  struct Item {
    CallTicket ticket;
    std::string text;
    // The names that the host has verified for the caller; may be null.
    std::shared_ptr<const std::vector<std::string>> caller_names = nullptr;
  };

  // False: too many wait; answer kFull.
  bool Put(Item item) {
    if (items_.size() >= kMailboxMessagesMax ||
        bytes_ + item.text.size() > kMailboxBytesMax) {
      return false;
    }
    bytes_ += item.text.size();
    items_.push_back(std::move(item));
    return true;
  }

  // The next message, if there is one and its process may begin it. One at a
  // time; and none once the process may have lost its name, because then
  // another one may have begun under it:
  //   A is cut off for longer than its lease; B starts; a message that came
  //   before waits at A, and A is told last of all
  std::optional<Item> Begin(raft::Time now, raft::Time held_until) {
    if (running_ || items_.empty() || now >= held_until) return std::nullopt;
    running_ = true;
    Item next = std::move(items_.front());
    items_.pop_front();
    bytes_ -= next.text.size();
    return next;
  }
  void End() { running_ = false; }
  bool running() const { return running_; }
  bool empty() const { return items_.empty(); }

  // What was not begun, and never will be: answer kNoProcess.
  std::deque<Item> TakeAll() {
    bytes_ = 0;
    return std::exchange(items_, {});
  }

 private:
  std::deque<Item> items_;
  size_t bytes_ = 0;
  bool running_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CALLS_MAILBOX_H_

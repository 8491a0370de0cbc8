// Callbacks tracks the callbacks that the library keeps for one handle, so that
// CancelAndWait can wait until all of them have been destroyed.
#ifndef RAREGISTRY_NET_LIBRARY_CALLBACKS_H_
#define RAREGISTRY_NET_LIBRARY_CALLBACKS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "net/library/condition.h"
#include "net/library/wait_graph.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// Marks the calling thread as running the program's code for a handle.
class CallbackScope {
 public:
  // For a background thread, on which any callback may depend.
  static constexpr char kEveryHandle = 0;

  explicit CallbackScope(WaitGraph::Handle handle);
  ~CallbackScope();
  CallbackScope(const CallbackScope&) = delete;
  CallbackScope& operator=(const CallbackScope&) = delete;

 private:
  friend class CallbackWait;
  const WaitGraph::Handle handle_;
  const CallbackScope* const outer_;
};

// Enters the calling thread's wait for a handle into the process's WaitGraph. A
// cycle can include handles of several clients.
class CallbackWait {
 public:
  explicit CallbackWait(WaitGraph::Handle target);
  ~CallbackWait();
  CallbackWait(const CallbackWait&) = delete;
  CallbackWait& operator=(const CallbackWait&) = delete;

  bool allowed() const { return allowed_; }

 private:
  const WaitGraph::Handle target_;
  WaitGraph::Handles running_;
  bool allowed_ = false;
};

// Thread-safe.
class Callbacks : public std::enable_shared_from_this<Callbacks> {
 public:
  // Wait blocks while a ticket exists. A ticket points to this object.
  using Ticket = std::shared_ptr<const Callbacks>;
  Ticket NewTicket();

  // Gives `function` a ticket, and calls and destroys it in a CallbackScope.
  template <typename Argument>
  std::function<void(Argument)> Track(std::function<void(Argument)> function) {
    if (function == nullptr) return nullptr;
    struct Tracked {
      ~Tracked() {
        const CallbackScope scope(ticket.get());
        call = nullptr;
      }
      Ticket ticket;
      std::function<void(Argument)> call;
    };
    auto tracked = std::make_shared<Tracked>();
    tracked->ticket = NewTicket();
    tracked->call.swap(function);
    return [tracked = std::move(tracked)](Argument argument) {
      const CallbackScope scope(tracked->ticket.get());
      tracked->call(argument);
    };
  }

  // Returns a function that runs `work`, unless Wait has run it. ~Client
  // postpones work until all running callbacks have returned, so a callback
  // that only waited for that work would never return.
  std::function<void()> Offer(std::function<void()> work);

  // Returns false at once if the wait could never end.
  bool Wait();

 private:
  void RunOffered(uint64_t id);

  std::mutex mutex_;
  Condition changed_;
  size_t tickets_ = 0;
  uint64_t last_offer_ = 0;
  std::map<uint64_t, std::function<void()>> offered_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_CALLBACKS_H_

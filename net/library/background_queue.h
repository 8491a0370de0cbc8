// BackgroundQueue passes work from other threads to the background thread,
// until that thread exits. The thread runs one slice of the work in each turn,
// so that it renews its leases however much is queued.
#ifndef RAREGISTRY_NET_LIBRARY_BACKGROUND_QUEUE_H_
#define RAREGISTRY_NET_LIBRARY_BACKGROUND_QUEUE_H_

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "net/library/hosted_actors.h"
#include "net/library/open_requests.h"
#include "net/runtime/event_loop.h"
#include "registry/calls/calls.h"
#include "registry/program/program_io.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

class Background;

class BackgroundQueue {
 public:
  using Told = std::function<void(const registry::MessageDone&)>;
  using Work = std::function<void(Background*)>;
  struct Caller {
    Told told;
    OpenRequests::Place place;
  };
  static constexpr size_t kSliceMax = 1024;

  BackgroundQueue(net::EventLoop* loop, Background* behind,
                  const registry::CallsOptions& limits);
  // These return false if the thread has exited, so that the work will never
  // run.
  bool Post(Work work);
  // While many updates are queued, this replaces the name's queued value. The
  // new value then overtakes other work. That is safe because every other write
  // of a name's value blocks its caller until the write has left this queue.
  bool Update(registry::HeldId held, registry::Value value);
  // At most kSliceMax, plus one for each name.
  size_t queued_updates() const { return queued_updates_; }
  // Messages are frequent, so they are batched: all that arrive before the
  // thread runs share one wake-up and one task. A call beyond the limits is
  // refused through `told`, on the calling thread.
  bool Call(registry::StartMessage start, Told told);
  bool Answer(registry::MessageRun run);
  bool Complete(ActorTaskDone done);

  // The background thread calls one of these before each turn. The turn after
  // Close runs all remaining work.
  void BeginSlice();
  void Close();

  // Why no member of the cluster is reachable. Empty if a member is.
  std::string trouble() const;
  void set_trouble(std::string trouble);

 private:
  struct Messages {
    std::vector<registry::MessageRun> answers;
    std::vector<ActorTaskDone> actor_tasks;
    std::vector<std::pair<registry::StartMessage, Caller>> calls;
  };
  // The most message slots that are kept.
  static constexpr size_t kKeptMax = 1024;

  template <typename Add>
  bool AddMessage(Add add);
  void TakeMessages();
  std::optional<OpenRequests::Place> Admit(const registry::StartMessage& start);
  void PostLocked(Work work);
  // Counts a piece of work toward this turn's slice, unless the work must wait.
  bool JoinSlice();
  void PostBacklog();

  mutable std::mutex mutex_;
  std::string trouble_;
  net::EventLoop* loop_;  // nullptr: closed
  Background* const background_;
  // Separate from mutex_, so that the woken thread does not block on the thread
  // that woke it.
  std::mutex messages_mutex_;
  Messages messages_;
  OpenRequests server_calls_;
  OpenRequests actor_calls_;
  const std::string too_many_actor_calls_;
  std::atomic<size_t> queued_updates_ = 0;
  // Guarded by mutex_. Each is the last queued update of its name.
  std::map<registry::HeldId, std::shared_ptr<registry::Value>> replaceable_;

  // Only the background thread uses these.
  Messages taken_;
  size_t slice_left_ = kSliceMax;
  std::deque<Work> backlog_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_BACKGROUND_QUEUE_H_

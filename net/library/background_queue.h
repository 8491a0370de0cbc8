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
#include <variant>
#include <vector>

#include "net/library/hosted_actors.h"
#include "net/library/open_requests.h"
#include "net/library/reply_flow.h"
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
  using Answered = std::function<void(registry::CallResult&&)>;
  struct Request {
    std::variant<registry::AskAboutName, registry::ConfirmUpdate,
                 registry::SaveOwnRecord, registry::StoreMessage>
        event;
    Answered answered;  // called once, on the background thread
  };
  static constexpr size_t kSliceMax = 1024;

  BackgroundQueue(net::EventLoop* loop, Background* behind,
                  const registry::CallsOptions& limits);
  // If the thread has exited, the request fails on the calling thread.
  void Ask(Request&& request);
  // These return false if the thread has exited, so that the work will never
  // run.
  bool Post(Work work);
  // While many updates are queued, this replaces the name's queued value. The
  // new value then overtakes other work. That is safe because every other write
  // of a name's value blocks its caller until the write has left this queue.
  bool Update(registry::HeldId held, registry::Value value);
  // At most kSliceMax, plus one for each name.
  size_t queued_updates() const { return queued_updates_; }
  // A call beyond the limits is refused through `told`, on the calling thread.
  bool Call(registry::StartMessage start, Told told);
  bool Answer(registry::MessageRun run);
  ReplyFlow& reply_flow() { return reply_flow_; }
  bool Complete(ActorTaskDone done);

  // The background thread calls one of these before each turn. The turn after
  // Close runs all remaining work.
  void BeginSlice();
  void Close();

  // Why no member of the cluster is reachable. Empty if a member is.
  std::string trouble() const;
  void set_trouble(std::string trouble);
  // See Program::servers_refusal.
  std::optional<registry::Failure> servers_refusal() const;
  void set_servers_refusal(std::optional<registry::Failure> refusal);

 private:
  using QueuedCall = std::pair<registry::StartMessage, Caller>;
  // The frequent kinds of work need no closure, which would be allocated.
  using Item = std::variant<Work, Request, QueuedCall, registry::MessageRun,
                            ActorTaskDone>;

  template <typename Kind>
  bool Add(Kind&& item);
  template <typename Kind>
  void AddLocked(Kind&& item);
  void TakeItems();
  void Run(Item& item);
  std::optional<OpenRequests::Place> Admit(const registry::StartMessage& start);
  void PostBacklog();
  void HandleReply(registry::MessageRun&& reply);

  mutable std::mutex mutex_;
  std::string trouble_;
  std::optional<registry::Failure> servers_refusal_;
  net::EventLoop* loop_;  // nullptr: closed
  Background* const background_;
  // Separate from mutex_, so that the woken thread does not block on the thread
  // that woke it.
  std::mutex items_mutex_;
  std::vector<Item> items_;
  OpenRequests server_calls_;
  OpenRequests actor_calls_;
  const std::string too_many_actor_calls_;
  ReplyFlow reply_flow_;
  std::atomic<size_t> queued_updates_ = 0;
  // Guarded by mutex_. Each is the last queued update of its name.
  std::map<registry::HeldId, std::shared_ptr<registry::Value>> replaceable_;

  // Only the background thread uses these.
  std::vector<Item> taken_;
  size_t slice_left_ = kSliceMax;
  std::deque<Work> backlog_;
  // Replies have a slice of their own, so that no backlog of requests delays
  // them.
  size_t reply_bytes_left_ = ReplyFlow::kQueuedBytesMax;
  std::deque<registry::MessageRun> replies_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_BACKGROUND_QUEUE_H_

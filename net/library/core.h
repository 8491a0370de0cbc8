// Core is the state that all objects of one raregistry::Client share. Its
// methods run on the program's threads: they post work to the background thread
// and wait for the result.
//
//   program's threads            background thread              worker
//   Hold, Lookup, Add  -- Post -->  Background  -- report -->  Options::report
//         ^---- Waiter, HeldState ----'
#ifndef RAREGISTRY_NET_LIBRARY_CORE_H_
#define RAREGISTRY_NET_LIBRARY_CORE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "net/library/background.h"
#include "net/library/held_state.h"
#include "net/library/hosted_actors.h"
#include "net/library/hosted_server.h"
#include "net/library/memory_cluster.h"
#include "net/library/open_requests.h"
#include "net/library/result.h"
#include "net/library/server_threads.h"
#include "net/library/settings.h"
#include "net/library/threads.h"
#include "net/library/view_state.h"
#include "net/library/waiter.h"
#include "net/library/worker.h"
#include "raft/base/types.h"
#include "registry/calls/calls.h"
#include "registry/names/names.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

class Core {
 public:
  using Each = Watcher::Each;

  explicit Core(Settings settings);
  ~Core();
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  // True in a forked child. The threads and the session then belong to the
  // parent, and a mutex may be locked forever, so no other method may be
  // called.
  bool InForkedChild() const;

  std::shared_ptr<HeldState> Hold(const NameText& name,
                                  const registry::Value& value,
                                  registry::HeldId* held);
  // A `timeout_ms` of 0 or less does not wait, and INT64_MAX waits forever.
  std::shared_ptr<HeldState> Lock(const NameText& name,
                                  const registry::Value& value,
                                  int64_t timeout_ms, registry::HeldId* held);
  // Like Hold, or Lock without a timeout, but returns before it has a result.
  std::shared_ptr<HeldState> BeginHold(const NameText& name,
                                       const registry::Value& value, bool lock,
                                       registry::HeldId* held);
  uint64_t NewWaitId() { return ++last_wait_; }
  void WaitThen(const std::shared_ptr<HeldState>& state, uint64_t wait,
                Each then);
  void LostThen(const std::shared_ptr<HeldState>& state, uint64_t wait,
                Each then);
  std::shared_ptr<void> ShareLossWait(HeldState& state, Each then,
                                      std::shared_ptr<void> context);
  // With `waits`, the server waits in the background until the name is free.
  std::shared_ptr<HeldState> Start(const NameText& name, bool waits,
                                   ServerPlan plan, registry::HeldId* held);
  void Update(const HeldState& state, registry::HeldId held,
              registry::Value value);
  void GiveBack(registry::HeldId held);
  HeldObjects& held_objects() { return held_objects_; }
  Answer Lookup(const NameText& name);
  void LookupThen(NameText name, int64_t timeout_ms, Each then);
  Answer Add(const NameText& name, int64_t difference);

  // A `timeout_ms` of INT64_MAX selects the timeout of the settings. With 0 or
  // less, the call fails. With a `method`, the call goes to an actor.
  using ActorMethod = std::optional<std::string>;
  Answer Call(const NameText& name, std::string_view text, int64_t timeout_ms,
              const ActorMethod& method = {});
  // `then` is called once, on another thread.
  void CallThen(NameText name, std::string_view text, int64_t timeout_ms,
                Each then, const ActorMethod& method = {});
  // Does not wait, so it returns only the errors that are known immediately.
  Answer Send(const NameText& name, std::string_view text);
  // Calls every holder. The result has an entry for each holder, and that
  // holder's result at the same index in `each`.
  Answer CallAll(const NameText& name, std::string_view text,
                 int64_t timeout_ms);
  Answer SendAll(const NameText& name, std::string_view text);

  // The result of each call, a key and a request, is in `each`.
  Answer CallEach(const std::string& type, const std::string& method,
                  const std::vector<std::pair<std::string, std::string>>& calls,
                  int64_t timeout_ms);
  void CallAndForget(const NameText& name, std::string_view text,
                     int64_t timeout_ms, const std::string& method);
  std::vector<registry::MethodCounts> CountsOf(const HostedActors& host);
  Answer StoreMessage(const registry::SendToActor& send);
  // Without `then`, a failure is reported.
  void StoreMessageThen(registry::SendToActor send, int64_t timeout_ms,
                        Each then);
  registry::SubscriptionId NewSubscriptionId() {
    return registry::SubscriptionId(++last_watch_);
  }
  // Requires that invalid() is kOk.
  Answer CancelMessage(const NameText& name, registry::ActorMessageId id);
  std::shared_ptr<HostedActors> Host(HostSettings settings);
  Answer Drain(HostedActors& host, int64_t timeout_ms);
  // Drains the host, and waits for its handlers and hooks. Returns false
  // without waiting if that would deadlock.
  bool EndHost(const std::shared_ptr<HostedActors>& host);

  // These wait for the result. They require that invalid() is kOk.
  registry::CallResult Await(BackgroundQueue::Request&& request);
  registry::CallResult Exchange(registry::AskAboutName ask);
  // kOk, or why no call can work.
  const Answer& invalid() const { return invalid_; }
  // A `timeout_ms` of INT64_MAX selects the timeout of the settings.
  raft::Time DeadlineAfter(int64_t timeout_ms) const;

  // Why the client reaches no member; empty if it does, or has not tried.
  std::string Trouble() const;
  // What Held::error returns.
  Answer ErrorOf(const HeldState& held) const;

  // The view runs until EndWatch or, with `once`, until the listing is
  // complete. `each` is called for every change.
  std::shared_ptr<ViewState> Watch(const NameText& name,
                                   const registry::KeyRange& range, bool once,
                                   uint64_t* watch, Each each = nullptr,
                                   bool until_found = false);
  // Calls `ended` once when the registration ends, unless EndWatch comes first.
  std::shared_ptr<ViewState> Monitor(const NameText& name,
                                     const Answer::Entry& registration,
                                     uint64_t* watch, Each ended);
  void EndWatch(uint64_t watch);
  // Lists the names that have the key of `name` as a prefix.
  Answer List(const NameText& name);
  // A `timeout_ms` of INT64_MAX selects the timeout of the settings.
  Answer Wait(const NameText& name, int64_t timeout_ms);

  // Runs `work` on the background thread; false once the client has ended.
  bool Post(std::function<void(Background*)> work);
  // Null if the client could not start.
  const std::shared_ptr<BackgroundQueue>& queue() const { return queue_; }
  // These run a callback of the program on the pool. Once the pool has ended,
  // Close or a wait for `of` runs it, and after that the calling thread does.
  void RunCallback(const std::function<void()>& work, Callbacks* of = nullptr);
  void RunCallback(const char* what, NameText about, Each then, Answer result,
                   Callbacks* of = nullptr);
  // Passes `result` to a callback, as CallGuarded does. A closed client may
  // pass another result, or drop the callback; see RestartCount.
  void Complete(const char* what, const NameText& about, const Answer& result,
                const Each& then);
  // Passes `what` to Options::report, on another thread.
  void Report(const Answer& what);
  // Reports why something has ended, unless the whole client is ending.
  void ReportEnd(const Answer& why) {
    if (!closing_) Report(why);
  }
  bool closing() const { return closing_; }

  // Cancels all waits for names and changes, lets running callbacks finish,
  // releases all names and stops the threads. Blocked and later calls fail.
  void Close();

 private:
  // A callback of the program, from the start of its request until it has run.
  struct Completion {
    const char* what;
    NameText about;
    Each then;
    Answer result;
    std::optional<OpenRequests::Place> place;
  };
  // Takes ownership. A closure that holds a plain pointer is not allocated.
  void RunCallback(Completion* completion, Callbacks* of = nullptr);
  // The result must run exactly once, and deletes `completion`.
  std::function<void()> WorkOf(Completion* completion);
  Answer Check(const NameText& name) const;
  static registry::AskAboutName LookupOf(const NameText& name,
                                         raft::Time deadline);
  static registry::Failure TooManyRequests();
  void ReportBlockedCallbacks();
  // At the end of Close. Returns false after that.
  bool DoLater(std::function<void()> work);
  std::shared_ptr<HeldState> Hold(std::shared_ptr<HeldState> state,
                                  registry::HoldName hold,
                                  registry::HeldId* held, bool blocks = true);
  // Makes `then` a callback of the Held, which runs on a pool.
  HeldState::Then CallbackOfLoss(HeldState* state, Each then, bool of_token);
  void GiveUpLock(registry::HeldId held, const Answer& why);
  raft::Time Deadline() const;
  // In an actor's handler, the default is limited by its caller's deadline.
  raft::Time DeadlineOfWait(int64_t timeout_ms) const;
  // Returns kOk, or why the call is invalid.
  Answer CheckCall(const NameText& name, std::string_view text) const;
  // Like Lookup, and also returns the addresses of the holders that run
  // servers.
  Answer LookupServers(const NameText& name,
                       std::vector<registry::ProcessAt>* holders,
                       bool* call_denied);
  // What the caller does while its message is in flight.
  enum class CallerDoes : uint8_t {
    kWait,    // blocks, so a server cannot call itself this way
    kGoOn,    // continues, and gets a callback
    kForget,  // may exit; the message is still delivered
  };
  // False once the client has ended.
  bool StartCall(const NameText& name, std::string_view text,
                 raft::Time deadline, CallerDoes does,
                 std::optional<registry::ProcessAt> only,
                 std::function<void(const registry::MessageDone&)> told,
                 const ActorMethod& method = {});

  // Waits for the actors of all hosts, which EndWaits has begun to stop.
  void FinishHosts();

  // Reports callbacks that still run long after shutdown has begun. Calling the
  // returned function cancels the report.
  std::function<void()> SayWhatRunsLong();

  const Settings settings_;
  const uint64_t forks_;  // the fork count when the client was created
  Answer invalid_;        // why no call can work, if so
  std::atomic<uint64_t> last_held_ = 0;
  std::atomic<uint64_t> last_watch_ = 0;
  std::atomic<uint64_t> last_wait_ = 0;
  std::atomic<uint64_t> last_host_ = 0;
  // Set if the cluster runs in this program.
  std::shared_ptr<MemoryCluster> memory_;
  Worker worker_;                 // for reports
  Workers workers_;               // for watch callbacks
  raft::Time report_blocked_at_;  // guarded by the lock of threads_
  // For servers and reply callbacks.
  Threads threads_{"rareg-server", [this] { ReportBlockedCallbacks(); }};
  // For stop tokens, which must not wait behind blocked callbacks, and for the
  // callbacks of LostThen once threads_ accepts no more work.
  Threads loss_threads_{"rareg-loss"};
  Threads actor_threads_{"rareg-actor"};
  HeldObjects held_objects_;
  // For LookupThen and SendThen. The program's threads limit blocking requests.
  OpenRequests open_requests_{100'000, 256 << 20};
  std::atomic<bool> reported_dropped_call_ = false;
  std::atomic<bool> reported_retries_ = false;
  std::atomic<bool> reported_denied_send_ = false;
  const std::shared_ptr<ServerThreads> server_threads_ =
      std::make_shared<ServerThreads>(&threads_, settings_.max_server_threads);
  std::mutex mutex_;
  std::vector<std::shared_ptr<HostedActors>> hosts_;  // guarded by mutex_
  // Guarded by mutex_; runs after threads_ ends.
  std::vector<std::function<void()>> late_;
  std::atomic<bool> closed_ = false;  // set under mutex_
  std::atomic<bool> closing_ = false;
  std::atomic<bool> functions_run_ = true;  // until Close has waited for them
  std::unique_ptr<Background> background_;
  std::shared_ptr<BackgroundQueue>
      queue_;  // to the background thread, which it outlives
  std::thread thread_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_CORE_H_

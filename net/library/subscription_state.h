// SubscriptionState is the state behind a raregistry::Subscription. It keeps
// only the latest result, so a slow subscriber skips results and delays nobody.
#ifndef RAREGISTRY_NET_LIBRARY_SUBSCRIPTION_STATE_H_
#define RAREGISTRY_NET_LIBRARY_SUBSCRIPTION_STATE_H_

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "net/library/callbacks.h"
#include "net/library/result.h"
#include "registry/actors/actors_io.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

class Core;
class SubscriptionState;

// One result while its callback runs, and what the callback asks for.
struct Delivery {
  std::shared_ptr<const Answer> result;
  SubscriptionState* of = nullptr;  // may be null if `result` is an error
  bool last = false;
  std::optional<std::string> request = {};  // the next one
  uint64_t number = 0;  // for PutBack; 0 if the result cannot be put back
};

// Thread-safe.
class SubscriptionState
    : public std::enable_shared_from_this<SubscriptionState> {
 public:
  using Callback = std::function<void(Delivery*)>;
  struct Watched {
    NameText name;
    std::string method;
    std::string request;
  };

  // `core` must exist until Cancel, and while its threads run.
  SubscriptionState(Core* core, Watched watched, Callback each);

  const NameText& name() const { return name_; }
  const std::string& method() const { return method_; }

  void Begin();
  // Ignores a result for an earlier request. `last` ends the subscription.
  // Before Begin, the ID is 0.
  void Put(registry::SubscriptionId id, std::shared_ptr<const Answer> result,
           bool last);
  // Ends the subscription for a failure in the program. Returns the last
  // result.
  std::shared_ptr<const Answer> Fail(std::string_view failure);
  void NextThen(uint64_t wait, Callback then);
  // Ends that NextThen with `why`, if it still waits.
  void EndWait(uint64_t wait, const Answer& why);
  // Offers a result again that its receiver has not used, unless a newer result
  // exists or has been delivered.
  void PutBack(const Delivery& unused);
  void Cancel();
  bool WaitForCallbacks() { return callbacks_->Wait(); }

 private:
  // Each of these releases the lock.
  void Subscribe(std::unique_lock<std::mutex> lock);
  void Dispatch(std::unique_lock<std::mutex> lock);
  void RunEach();
  void RunThen(Callback then, Delivery delivery);
  // Runs without the lock.
  void Deliver(const char* what, const Callback& callback, Delivery* delivery);
  // Requires the lock.
  void End(std::shared_ptr<const Answer> why);

  Core* const core_;
  const NameText name_;
  const std::string method_;
  const bool has_each_;
  const std::shared_ptr<Callbacks> callbacks_ = std::make_shared<Callbacks>();
  std::mutex mutex_;
  std::string request_;
  registry::SubscriptionId id_;  // of `request_`
  Callback each_;                // empty once it has got the last result
  bool running_ = false;         // RunEach owns `each_`
  Callback then_;
  uint64_t wait_ = 0;        // of `then_`
  uint64_t deliveries_ = 0;  // Only the last delivery can be put back.
  std::shared_ptr<const Answer> latest_;  // null once it has been taken
  std::shared_ptr<const Answer> end_;
  bool canceled_ = false;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_SUBSCRIPTION_STATE_H_

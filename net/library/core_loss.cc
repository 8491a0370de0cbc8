// The part of Core that announces the loss of a name.
#include <functional>
#include <memory>
#include <utility>

#include "net/library/core.h"
#include "net/runtime/event_loop.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// Close finishes loss_threads_ after the other callbacks, which may wait for
// the event, and before it releases the names. Only `state` calls the result.
HeldState::Then Core::CallbackOfLoss(HeldState* state, Each then,
                                     bool of_token) {
  then = state->callbacks()->Track(std::move(then));
  return [this, state, of_token,
          then = std::move(then)](const Answer& why) mutable {
    const std::function<void()> work = WorkOf(
        new Completion{of_token ? "stop_token" : "LostThen", state->name(),
                       std::exchange(then, nullptr), why});
    if (!of_token && threads_.RunShort(work)) return;
    if (loss_threads_.RunShort(work, state->MayDelayClose())) return;
    RunCallback(work, state->callbacks().get());
  };
}

// Background::EndWaits does not see a name that is requested during Close.
void Core::LostThen(const std::shared_ptr<HeldState>& state, uint64_t wait,
                    Each then) {
  if (closing_) state->ClientEnds();
  state->LostThen(
      wait, CallbackOfLoss(state.get(), std::move(then), /*of_token=*/false));
}

std::shared_ptr<void> Core::ShareLossWait(HeldState& state, Each then,
                                          std::shared_ptr<void> context) {
  if (closing_) state.ClientEnds();
  return state.ShareLossWait(
      NewWaitId(), CallbackOfLoss(&state, std::move(then), /*of_token=*/true),
      std::move(context));
}

// The leader ends a silent session an eighth of a lease after its lease, and
// the release waits as long. If only the responses are lost, an immediate
// release could start the next holder before this program has heard of its
// loss.
void Core::GiveUpLock(registry::HeldId held, const Answer& why) {
  const Alarms::Key release(net::Now() + raft::Millis(settings_.lease_ms / 8),
                            NewWaitId());
  Post([=](Background* thread) { thread->GiveUpLock(held, why, release); });
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#include "net/library/background_queue.h"

#include <cstdint>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "net/library/background.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

BackgroundQueue::BackgroundQueue(net::EventLoop* loop, Background* behind,
                                 const registry::CallsOptions& limits)
    : loop_(loop),
      background_(behind),
      server_calls_(limits.messages_max, limits.bytes_max),
      actor_calls_(limits.messages_max, limits.bytes_max),
      too_many_actor_calls_(
          absl::StrCat("this program has too many unanswered calls (at most ",
                       limits.messages_max, " calls and ",
                       limits.bytes_max >> 20, " MiB)")) {}

bool BackgroundQueue::Post(Work work) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (loop_ == nullptr) return false;
  PostLocked(std::move(work));
  return true;
}

bool BackgroundQueue::Update(registry::HeldId held, registry::Value value) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (loop_ == nullptr) return false;
  if (const auto found = replaceable_.find(held); found != replaceable_.end()) {
    *found->second = std::move(value);
    return true;
  }
  const auto latest = std::make_shared<registry::Value>(std::move(value));
  const bool replaceable = ++queued_updates_ > kSliceMax;
  if (replaceable) replaceable_.emplace(held, latest);
  PostLocked([this, held, latest, replaceable](Background* background) {
    --queued_updates_;
    if (replaceable) {
      const std::lock_guard<std::mutex> taking(mutex_);
      replaceable_.erase(held);
    }
    background->Do(registry::UpdateName{held, std::move(*latest)});
  });
  return true;
}

void BackgroundQueue::PostLocked(Work work) {
  loop_->Post([this, work = std::move(work)]() mutable {
    if (JoinSlice()) return work(background_);
    backlog_.push_back(std::move(work));
  });
}

bool BackgroundQueue::JoinSlice() {
  if (slice_left_ == 0 || !backlog_.empty()) return false;
  --slice_left_;
  return true;
}

void BackgroundQueue::BeginSlice() {
  slice_left_ = kSliceMax;
  PostBacklog();
}

// This needs no lock, because only the background thread changes loop_.
void BackgroundQueue::PostBacklog() {
  if (backlog_.empty()) return;
  loop_->Post([this] {
    for (; slice_left_ > 0 && !backlog_.empty(); --slice_left_) {
      backlog_.front()(background_);
      backlog_.pop_front();
    }
  });
}

// mutex_ is held until the wake-up is posted. Otherwise a second thread could
// add its message and post the end of the program first.
template <typename Add>
bool BackgroundQueue::AddMessage(Add add) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (loop_ == nullptr) return false;
  bool first = false;
  {
    const std::lock_guard<std::mutex> adding(messages_mutex_);
    first = messages_.answers.empty() && messages_.calls.empty() &&
            messages_.actor_tasks.empty();
    add();
  }
  if (first) loop_->Post([this] { TakeMessages(); });
  return true;
}

// ActorCalls later refuses a call in the reserve if its actor has other calls.
std::optional<OpenRequests::Place> BackgroundQueue::Admit(
    const registry::StartMessage& start) {
  const size_t bytes = start.text.size();
  if (!start.method.has_value()) return server_calls_.Admit(bytes);
  if (auto place = actor_calls_.Admit(bytes)) return place;
  const std::hash<std::string> hash;
  return actor_calls_.AdmitToReserve(
      bytes, 31 * hash(start.registry) + hash(start.key));
}

bool BackgroundQueue::Call(registry::StartMessage start, Told told) {
  const std::optional<OpenRequests::Place> place = Admit(start);
  if (!place.has_value()) {
    told({.error = registry::Error::kUnavailable,
          .text = start.method.has_value()
                      ? too_many_actor_calls_
                      : std::string(registry::kOverloaded)});
    return true;
  }
  const bool added = AddMessage([&] {
    messages_.calls.emplace_back(std::move(start),
                                 Caller{std::move(told), *place});
  });
  if (!added) place->Release();
  return added;
}

bool BackgroundQueue::Answer(registry::MessageRun run) {
  return AddMessage([&] { messages_.answers.push_back(std::move(run)); });
}

bool BackgroundQueue::Complete(ActorTaskDone done) {
  return AddMessage([&] { messages_.actor_tasks.push_back(std::move(done)); });
}

void BackgroundQueue::TakeMessages() {
  {
    const std::lock_guard<std::mutex> lock(messages_mutex_);
    std::swap(taken_, messages_);
  }
  for (registry::MessageRun& run : taken_.answers) {
    background_->Do(std::move(run));
  }
  for (ActorTaskDone& done : taken_.actor_tasks) {
    std::visit([this](auto& run) { background_->Do(std::move(run)); }, done);
  }
  for (auto& call : taken_.calls) {
    if (JoinSlice()) {
      background_->Call(std::move(call.first), std::move(call.second));
      continue;
    }
    backlog_.emplace_back(
        [call = std::move(call)](Background* background) mutable {
          background->Call(std::move(call.first), std::move(call.second));
        });
  }
  taken_.answers.clear();
  taken_.actor_tasks.clear();
  taken_.calls.clear();
  // The next messages use the same memory, unless these were a burst.
  if (taken_.answers.capacity() + taken_.calls.capacity() +
          taken_.actor_tasks.capacity() >
      kKeptMax) {
    taken_ = {};
  }
}

std::string BackgroundQueue::trouble() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return trouble_;
}

void BackgroundQueue::set_trouble(std::string trouble) {
  const std::lock_guard<std::mutex> lock(mutex_);
  trouble_ = std::move(trouble);
}

void BackgroundQueue::Close() {
  const std::lock_guard<std::mutex> lock(mutex_);
  slice_left_ = SIZE_MAX;
  PostBacklog();
  loop_ = nullptr;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

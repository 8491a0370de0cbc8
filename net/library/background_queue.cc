#include "net/library/background_queue.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "net/library/background.h"
#include "registry/client/in_place.h"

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

template <typename Kind>
bool BackgroundQueue::Add(Kind&& item) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (loop_ == nullptr) return false;
  AddLocked(std::forward<Kind>(item));
  return true;
}

// All items that arrive before the thread runs share one wake-up.
template <typename Kind>
void BackgroundQueue::AddLocked(Kind&& item) {
  std::unique_lock<std::mutex> lock(items_mutex_);
  items_.emplace_back(std::forward<Kind>(item));
  if (items_.size() > 1) return;
  lock.unlock();
  loop_->Post([this] { TakeItems(); });
}

bool BackgroundQueue::Post(Work work) { return Add(std::move(work)); }

void BackgroundQueue::Ask(Request&& request) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (loop_ != nullptr) return AddLocked(std::move(request));
  lock.unlock();
  request.answered(registry::Failure{registry::Error::kUnavailable,
                                     std::string(registry::kProgramEnds)});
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
  AddLocked<Work>([this, held, latest, replaceable](Background* background) {
    --queued_updates_;
    if (replaceable) {
      const std::lock_guard<std::mutex> taking(mutex_);
      replaceable_.erase(held);
    }
    background->Do(registry::UpdateName{held, std::move(*latest)});
  });
  return true;
}

void BackgroundQueue::BeginSlice() {
  slice_left_ = kSliceMax;
  reply_bytes_left_ = ReplyFlow::kQueuedBytesMax;
  PostBacklog();
}

// This needs no lock, because only the background thread changes loop_.
void BackgroundQueue::PostBacklog() {
  if (backlog_.empty() && replies_.empty()) return;
  loop_->Post([this] {
    for (; reply_bytes_left_ > 0 && !replies_.empty(); replies_.pop_front()) {
      HandleReply(std::move(replies_.front()));
    }
    for (; slice_left_ > 0 && !backlog_.empty(); --slice_left_) {
      backlog_.front()(background_);
      backlog_.pop_front();
    }
  });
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
  const bool added =
      Add(QueuedCall(std::move(start), Caller{std::move(told), *place}));
  if (!added) place->Release();
  return added;
}

bool BackgroundQueue::Answer(registry::MessageRun run) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (loop_ == nullptr) return false;
  reply_flow_.OnQueued(ReplyFlow::BytesOf(run));
  AddLocked(std::move(run));
  return true;
}

void BackgroundQueue::HandleReply(registry::MessageRun&& reply) {
  const size_t bytes = ReplyFlow::BytesOf(reply);
  reply_bytes_left_ -= std::min(bytes, reply_bytes_left_);
  background_->Do(std::move(reply));
  reply_flow_.OnHandled(bytes);
}

bool BackgroundQueue::Complete(ActorTaskDone done) {
  return Add(std::move(done));
}

void BackgroundQueue::TakeItems() {
  {
    const std::lock_guard<std::mutex> lock(items_mutex_);
    taken_.swap(items_);
  }
  for (Item& item : taken_) {
    if (auto* run = std::get_if<registry::MessageRun>(&item)) {
      if (reply_bytes_left_ > 0 && replies_.empty()) {
        HandleReply(std::move(*run));
      } else {
        replies_.push_back(std::move(*run));
      }
    } else if (auto* done = std::get_if<ActorTaskDone>(&item)) {
      // The results of actors never wait for a slice.
      std::visit([this](auto& one) { background_->Do(std::move(one)); }, *done);
    } else if (slice_left_ > 0 && backlog_.empty()) {
      --slice_left_;
      Run(item);
    } else if (auto* work = std::get_if<Work>(&item)) {
      backlog_.push_back(std::move(*work));
    } else {
      backlog_.emplace_back(
          [this, kept = std::move(item)](Background*) mutable { Run(kept); });
    }
  }
  registry::ClearForReuse(&taken_);
}

void BackgroundQueue::Run(Item& item) {
  if (auto* request = std::get_if<Request>(&item)) {
    background_->Ask(std::move(*request));
  } else if (auto* call = std::get_if<QueuedCall>(&item)) {
    background_->Call(std::move(call->first), std::move(call->second));
  } else {
    std::get<Work>(item)(background_);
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

std::optional<registry::Failure> BackgroundQueue::servers_refusal() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return servers_refusal_;
}

void BackgroundQueue::set_servers_refusal(
    std::optional<registry::Failure> refusal) {
  const std::lock_guard<std::mutex> lock(mutex_);
  servers_refusal_ = std::move(refusal);
}

void BackgroundQueue::Close() {
  const std::lock_guard<std::mutex> lock(mutex_);
  slice_left_ = reply_bytes_left_ = SIZE_MAX;
  PostBacklog();
  loop_ = nullptr;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

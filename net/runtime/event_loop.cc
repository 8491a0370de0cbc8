#include "net/runtime/event_loop.h"

#include <time.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "net/runtime/name_lookup.h"
#include "net/runtime/ready_set.h"
#include "net/runtime/signal_watch.h"
#include "raft/base/check.h"

namespace raregistry::net {
namespace {

// A turn reads at most this much; what is left waits for the next one.
constexpr size_t kTurnBytesMax = 2 << 20;
// The longest sleep, so that an unforeseen stall heals itself.
constexpr raft::Duration kSleepMax = raft::Millis(1000);
// A sleep that ends this late was prolonged by more than rounding.
constexpr raft::Duration kOverslept = raft::Millis(5);
// The queue gives its memory back after a larger burst of posts.
constexpr size_t kPostsKeptMax = 4096;

}  // namespace

raft::Time Now() {
  timespec now;
  CHECK_EQ(clock_gettime(CLOCK_BOOTTIME, &now), 0);
  return raft::Time(int64_t{now.tv_sec} * 1'000'000 + now.tv_nsec / 1000);
}

Arena::Arena(size_t size)
    : data_(std::make_unique_for_overwrite<char[]>(size)), size_(size) {}

std::string_view Arena::Keep(size_t size) {
  CHECK_LE(size, free_size());
  const std::string_view kept(free_begin(), size);
  used_ += size;
  return kept;
}

struct EventLoop::Impl {
  explicit Impl(EventLoop* loop) : names(loop) {}

  Arena arena{kTurnBytesMax};

  struct SocketOwner {
    Participant* participant = nullptr;
    uint64_t key = 0;
  };
  ReadySet sockets;
  absl::flat_hash_map<int, SocketOwner> socket_owners;  // by descriptor

  std::vector<Participant*> participants;
  std::vector<Participant*> active;  // takes part in the next handlers' run
  bool in_handlers = false;
  // A turn swaps these with `active` and `posted`, to reuse their memory.
  std::vector<Participant*> active_in_turn;
  std::vector<std::function<void()>> posted_in_turn;

  std::mutex mutex;
  std::vector<std::function<void()>> posted;  // under mutex
  // Set under mutex while nothing is posted, so the next Post sees it.
  std::atomic<bool> sleeping = false;
  std::atomic<bool> stop = false;

  std::optional<SignalWatch> signals;
  std::function<void(int)> on_signal;
  NameLookup names;

  void TakePosted() {
    const std::lock_guard<std::mutex> lock(mutex);
    posted.swap(posted_in_turn);
    if (!signals.has_value()) return;
    bool hangup = false;
    while (const std::optional<int> number = signals->Take()) {
      // One reload covers them all, and many in a turn would stall the node.
      if (*number == SIGHUP && std::exchange(hangup, true)) continue;
      posted_in_turn.emplace_back([this, one = *number] { on_signal(one); });
    }
  }

  raft::Time EarliestDeadline() const {
    raft::Time earliest = raft::Time::Never();
    for (const Participant* participant : participants) {
      earliest = std::min(earliest, participant->deadline_);
    }
    return earliest;
  }

  // Returns the milliseconds for which the next poll may sleep.
  int BeginSleep(raft::Time wake_by) {
    if (!active.empty()) return 0;
    const raft::Duration sleep = std::min(wake_by - Now(), kSleepMax);
    if (sleep <= raft::Duration(0)) return 0;
    const std::lock_guard<std::mutex> lock(mutex);
    if (!posted.empty()) return 0;
    sleeping = true;
    return static_cast<int>((sleep.value() + 999) / 1000);
  }

  void ActivateDue(raft::Time now, bool everyone) {
    for (Participant* participant : participants) {
      if (participant->active_) continue;
      if (!everyone && now < participant->deadline_) continue;
      participant->active_ = true;
      active.push_back(participant);
    }
  }
};

EventLoop::EventLoop() : impl_(std::make_unique<Impl>(this)) {}

EventLoop::~EventLoop() { CHECK(impl_->participants.empty()); }

void EventLoop::Run() {
  while (!stopped()) Turn(raft::Time::Never());
}

void EventLoop::RunUntil(const std::function<bool()>& done) {
  while (!stopped() && !done()) Turn(raft::Time::Never());
}

void EventLoop::Turn(raft::Time wake_by) {
  Impl& loop = *impl_;
  CHECK(!loop.in_handlers);
  wake_by = std::min(wake_by, loop.EarliestDeadline());
  const int sleep_ms = loop.BeginSleep(wake_by);
  Poll(sleep_ms);
  // A caller that was paused as its sleep ended, until after its deadline, has
  // only this turn to find the response that has arrived meanwhile.
  if (sleep_ms > 0 && Now() - wake_by > kOverslept) Poll(0);

  loop.arena.Clear();
  for (size_t i = 0; i < loop.active.size(); ++i) {
    loop.active[i]->Read(&loop.arena);
  }
  loop.TakePosted();
  std::vector<std::function<void()>>& posted = loop.posted_in_turn;
  const raft::Time now = Now();
  loop.ActivateDue(now, /*everyone=*/!posted.empty());

  // From here on, Activate collects for the next turn.
  std::vector<Participant*>& active = loop.active_in_turn;
  active.swap(loop.active);
  for (Participant* participant : active) participant->active_ = false;
  loop.in_handlers = true;
  for (Participant* participant : active) participant->OnTime(now);
  for (Participant* participant : active) participant->Deliver();
  for (const std::function<void()>& work : posted) work();
  for (Participant* participant : active) participant->OnTurnEnd();
  for (Participant* participant : active) participant->Write();
  loop.in_handlers = false;
  for (Participant* participant : active) {
    participant->deadline_ = participant->NextDeadline();
    if (participant->HasMore()) Activate(participant);
  }
  active.clear();
  posted.clear();
  if (posted.capacity() > kPostsKeptMax) posted.shrink_to_fit();
}

void EventLoop::WakeAt(raft::Time time) { impl_->sockets.WakeAt(time); }

void EventLoop::Post(std::function<void()> work) {
  Impl& loop = *impl_;
  {
    const std::lock_guard<std::mutex> lock(loop.mutex);
    loop.posted.push_back(std::move(work));
    if (!loop.sleeping) return;
    loop.sleeping = false;
  }
  loop.sockets.Wake();
}

void EventLoop::Stop() {
  impl_->stop.store(true);
  impl_->sockets.Wake();
}

bool EventLoop::stopped() const { return impl_->stop.load(); }

void EventLoop::OnSignals(const std::vector<int>& signals,
                          std::function<void(int)> on_signal) {
  CHECK(!impl_->signals.has_value());
  impl_->signals.emplace(signals, &impl_->sockets);
  impl_->on_signal = std::move(on_signal);
}

void EventLoop::Add(Participant* participant) {
  CHECK(!impl_->in_handlers);
  impl_->participants.push_back(participant);
}

void EventLoop::Remove(Participant* participant) {
  CHECK(!impl_->in_handlers);
  std::erase(impl_->participants, participant);
  std::erase(impl_->active, participant);
}

void EventLoop::Activate(Participant* participant) {
  if (participant->active_) return;
  participant->active_ = true;
  impl_->active.push_back(participant);
}

bool EventLoop::AddSocket(int descriptor, Participant* owner, uint64_t key) {
  if (!impl_->sockets.Add(descriptor, static_cast<uint64_t>(descriptor))) {
    return false;
  }
  impl_->socket_owners[descriptor] = {owner, key};
  return true;
}

void EventLoop::RemoveSocket(int descriptor) {
  impl_->sockets.Remove(descriptor);
  impl_->socket_owners.erase(descriptor);
}

void EventLoop::Poll(int timeout_ms) {
  Impl& loop = *impl_;
  const std::span<const epoll_event> events = loop.sockets.Take(timeout_ms);
  loop.sleeping = false;
  for (const epoll_event& event : events) {
    const auto [participant, key] =
        loop.socket_owners.at(static_cast<int>(event.data.u64));
    Activate(participant);
    participant->OnSocketEvent(key, event.events);
  }
}

NameLookup& EventLoop::names() { return impl_->names; }

void LoopDoor::Post(std::function<void()> work) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (loop_ != nullptr) loop_->Post(std::move(work));
}

void LoopDoor::Close() {
  const std::lock_guard<std::mutex> lock(mutex_);
  loop_ = nullptr;
}

}  // namespace raregistry::net

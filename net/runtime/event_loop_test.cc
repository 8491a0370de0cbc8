#include "net/runtime/event_loop.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>

#include <csignal>
#include <functional>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "net/runtime/socket.h"
#include "net/runtime/tcp_test_ends.h"
#include "raft/base/types.h"

namespace raregistry::net {
namespace {

// Records the polling calls of one thread, which the linker redirects here.
struct PollSpy {
  int waits = 0;
  int changes = 0;
  int wake_ups = 0;
  int last_timeout = 0;
  int last_events = 0;
  int last_descriptor = -1;
  std::function<void()> before_wait, after_wait;  // each runs once
};
thread_local PollSpy spy;

}  // namespace

decltype(epoll_wait) RealWait asm("__real_epoll_wait");
decltype(epoll_wait) SpiedWait asm("__wrap_epoll_wait");
decltype(epoll_ctl) RealChange asm("__real_epoll_ctl");
decltype(epoll_ctl) SpiedChange asm("__wrap_epoll_ctl");
decltype(eventfd_write) RealWakeUp asm("__real_eventfd_write");
decltype(eventfd_write) SpiedWakeUp asm("__wrap_eventfd_write");

int SpiedWait(int set, epoll_event* events, int most, int timeout) {
  ++spy.waits;
  spy.last_timeout = timeout;
  if (spy.before_wait) std::exchange(spy.before_wait, nullptr)();
  spy.last_events = RealWait(set, events, most, timeout);
  if (spy.after_wait) std::exchange(spy.after_wait, nullptr)();
  return spy.last_events;
}

int SpiedChange(int set, int how, int descriptor, epoll_event* event) noexcept {
  ++spy.changes;
  spy.last_descriptor = descriptor;
  return RealChange(set, how, descriptor, event);
}

int SpiedWakeUp(int descriptor, eventfd_t value) {
  ++spy.wake_ups;
  return RealWakeUp(descriptor, value);
}

namespace {

using transport_testing::RawSocket;

// While this object exists, the process can open only `left` more descriptors.
class DescriptorShortage {
 public:
  explicit DescriptorShortage(rlim_t left) {
    const int lowest = dup(STDERR_FILENO);
    close(lowest);
    getrlimit(RLIMIT_NOFILE, &before_);
    const rlimit limit{lowest + left, before_.rlim_max};
    EXPECT_EQ(setrlimit(RLIMIT_NOFILE, &limit), 0);
  }
  ~DescriptorShortage() { setrlimit(RLIMIT_NOFILE, &before_); }

 private:
  rlimit before_{};
};

class EventLoopTest : public testing::Test {
 protected:
  void SetUp() override {
    address_ = *transport_.Bind("127.0.0.1:0", registry::Listener::kClient);
    ASSERT_TRUE(transport_.Start(&handler_).ok());
    peer_.emplace(address_);
    AwaitAccepted(1);
    loop_.Turn(Now());
    spy = {};
  }
  void AwaitAccepted(size_t count) {
    loop_.RunUntil([&] { return handler_.accepted_.size() == count; });
  }
  void Turn() { loop_.Turn(raft::Time::Never()); }

  EventLoop loop_;
  transport_testing::Recorder handler_;
  TcpTransport transport_{&loop_};
  std::string address_;
  std::optional<RawSocket> peer_;
};

TEST_F(EventLoopTest, ARequestCostsOnePollingCall) {
  handler_.on_bytes = [&](auto id, auto) { transport_.Send(id, "y"); };
  for (size_t sent = 1; sent <= 100; ++sent) {
    peer_->Write("x");
    loop_.RunUntil([&] { return handler_.received_[1].size() == sent; });
    ASSERT_EQ(peer_->Read(1), "y");
  }
  EXPECT_EQ(spy.waits, 100);
  EXPECT_EQ(spy.changes + spy.wake_ups, 0);
}

TEST_F(EventLoopTest, OnlyTheFirstPostDuringASleepMakesASystemCall) {
  int ran = 0;
  const auto post_two = [&] {
    for (int i = 0; i < 2; ++i) loop_.Post([&] { ++ran; });
  };
  for (int sleeps = 1; sleeps <= 3; ++sleeps) {
    spy.before_wait = post_two;
    Turn();
    EXPECT_EQ(spy.last_events, 1);
    loop_.Post(post_two);
    Turn();
    Turn();
    EXPECT_EQ(spy.last_timeout, 0);
    EXPECT_EQ(spy.wake_ups, sleeps);
    EXPECT_EQ(ran, 4 * sleeps);
  }
}

// A caller is paused past its deadline just as its sleep ends, and its response
// arrives meanwhile. The response counts in this turn only.
TEST_F(EventLoopTest, ATurnThatOversleptCollectsAllThatIsReady) {
  for (bool slept = false; !slept;) {
    const raft::Time deadline = Now() + raft::Millis(1);
    spy.after_wait = [&] {
      slept = spy.last_timeout > 0;
      if (slept) peer_->Write("x");
      while (Now() < deadline + raft::Millis(20)) std::this_thread::yield();
    };
    loop_.Turn(deadline);
  }
  EXPECT_EQ(handler_.received_[1], "x");
}

TEST_F(EventLoopTest, ThePreciseTimerEndsEachSleep) {
  for (int i = 0; i < 3; ++i) {
    loop_.WakeAt(Now() + raft::Micros(100));
    Turn();
    EXPECT_EQ(spy.last_events, 1);
  }
}

TEST_F(EventLoopTest, EveryLoopReceivesASignalUntilItEnds) {
  std::vector<int> first, second;
  std::optional<EventLoop> other(std::in_place);
  other->OnSignals({SIGUSR1, SIGUSR2}, [&](int one) { first.push_back(one); });
  loop_.OnSignals({SIGUSR1}, [&](int one) { second.push_back(one); });
  for (const int number : {SIGUSR1, SIGUSR1, SIGUSR2}) std::raise(number);
  other->Turn(Now());
  Turn();
  EXPECT_EQ(first, (std::vector{SIGUSR1, SIGUSR1, SIGUSR2}));
  other.reset();
  EXPECT_EQ(std::signal(SIGUSR2, SIG_DFL), SIG_DFL);
  spy.before_wait = [] {
    std::thread([] {
      spy = {};  // The handler must not be the first to use it.
      std::raise(SIGUSR1);
    }).join();
  };
  Turn();
  EXPECT_EQ(spy.last_events, 1);
  EXPECT_EQ(second, std::vector(3, SIGUSR1));
}

TEST_F(EventLoopTest, PendingHangupsAreMerged) {
  std::vector<int> seen;
  loop_.OnSignals({SIGHUP}, [&](int one) { seen.push_back(one); });
  for (size_t turn = 1; turn <= 2; ++turn) {
    for (int i = 0; i < 5; ++i) std::raise(SIGHUP);
    Turn();
    EXPECT_EQ(seen, std::vector(turn, SIGHUP));
  }
}

TEST_F(EventLoopTest, BothEndsOfAConnectionAreRegisteredOnceAndTuned) {
  transport_.Connect(address_);
  const int dialed = spy.last_descriptor;
  AwaitAccepted(2);
  loop_.RunUntil([&] { return !handler_.opened_.empty(); });
  EXPECT_EQ(spy.changes, 2);
  for (const int end : {dialed, spy.last_descriptor}) {
    EXPECT_TRUE(Socket(dup(end)).IsTuned());
  }
  EXPECT_FALSE(Socket::Open(AF_INET).IsTuned());
}

TEST_F(EventLoopTest, AcceptingResumesAfterALackOfDescriptors) {
  const RawSocket waiting(address_);
  {
    const DescriptorShortage shortage(0);
    transport_.Connect(address_);
    const int before = handler_.turns_;
    loop_.RunUntil([&] { return transport_.counters().accept_failed == 2; });
    EXPECT_LE(handler_.turns_ - before, 4);
    EXPECT_EQ(handler_.closed_.size(), 1u);
  }
  AwaitAccepted(2);
}

TEST_F(EventLoopTest, WithoutDescriptorsTheConstructorThrows) {
  for (const rlim_t left : {0, 1}) {
    const DescriptorShortage shortage(left);
    EXPECT_THROW(EventLoop(), std::system_error);
    EXPECT_EQ(Socket::Open(AF_INET).is_open(), left == 1);
  }
}

}  // namespace
}  // namespace raregistry::net

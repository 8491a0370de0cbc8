// How a client uses a link of limited bandwidth.
#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <variant>

#include "gtest/gtest.h"
#include "registry/client/client_test_hand.h"

namespace raregistry::registry::client_test {
namespace {

struct Upload {
  int64_t bytes_per_ms = 0;
  int64_t round_trip_ms = 1;
  int64_t disk_ms = 0;
  size_t value_bytes = 30'000;
  uint64_t count = 200;
  bool by_program = false;
};

// Returns the simulated milliseconds. No command may be repeated, and the lease
// must hold throughout.
int64_t TimeOf(const Upload& upload) {
  ClientOptions options = Options();
  options.is_program = upload.by_program;
  options.open_session = !upload.by_program;
  Hand hand(options);
  if (upload.by_program) hand.Step(WantSession{.nonce = options.nonce});
  hand.OpenSessionNow();
  for (uint64_t call = 1; call <= upload.count; ++call) {
    const Register write{.registry = "r",
                         .key = "k",
                         .value = std::string(upload.value_bytes, 'v')};
    hand.Start(call, Operation(write), Time::Never());
  }
  std::multimap<Time, ClientResponse> responses;
  Time link_free;
  while (hand.done.size() < upload.count && !testing::Test::HasFailure()) {
    for (const ClientRequest& request : std::exchange(hand.requests, {})) {
      link_free = std::max(link_free, hand.now);
      ClientResponse response{request.id, KeepAliveReply{}};
      int64_t delay_ms = upload.round_trip_ms;
      if (const auto* write = std::get_if<CommandRequest>(&request.body)) {
        link_free =
            link_free + raft::Micros(1'000 * std::ssize(write->command.view()) /
                                     upload.bytes_per_ms);
        response.body = CommandReply{};
        delay_ms += upload.disk_ms;
      }
      responses.emplace(link_free + Millis(delay_ms), response);
    }
    const auto next = responses.begin();
    hand.TickTo(std::min(next->first, hand.client.NextDeadline()));
    EXPECT_GT(hand.client.session_valid_until(), hand.now);
    EXPECT_TRUE(hand.closes.empty());
    if (next->first > hand.now) continue;
    hand.Step(ResponseReceived{hand.link, responses.extract(next).mapped()});
  }
  return (hand.now - Time(0)).value() / 1'000;
}

TEST(SlowLinkTest, WritesFillTheLinkAndKeepTheLease) {
  EXPECT_LT(TimeOf({.bytes_per_ms = 125}), 49'000);
  EXPECT_LT(TimeOf({.bytes_per_ms = 250, .round_trip_ms = 80}), 25'000);
}

TEST(SlowLinkTest, OneWriteMayTakeAlmostAThirdOfTheLease) {
  EXPECT_LT(TimeOf({.bytes_per_ms = 21, .value_bytes = 60'000, .count = 20}),
            58'000);
}

TEST(SlowLinkTest, AFastDistantLinkGetsAWideWindow) {
  EXPECT_LT(TimeOf({.bytes_per_ms = 125'000, .round_trip_ms = 80}), 10 * 80);
}

TEST(SlowLinkTest, ASlowDiskDoesNotNarrowTheWindow) {
  EXPECT_LT(TimeOf({.bytes_per_ms = 125'000, .disk_ms = 400}), 5 * 400);
}

TEST(SlowLinkTest, AProgramsWideWindowStaysWithinTheBytesOfItsLink) {
  Upload upload{.bytes_per_ms = 1'250'000,
                .disk_ms = 3,
                .value_bytes = 1'000,
                .count = 4'000,
                .by_program = true};
  EXPECT_LT(TimeOf(upload), 20 * 4);  // 64 at a time would need 63 syncs.
  upload.bytes_per_ms = 50;           // 512 at a time would outlast the lease.
  EXPECT_LT(TimeOf(upload), 85'000);
}

TEST(SlowLinkTest, ARenewalThatWaitsForASharedRoundIsNoDistance) {
  ClientOptions options = Options();
  options.is_program = true;
  options.open_session = false;
  Hand hand(options);
  hand.Step(WantSession{.nonce = options.nonce});
  hand.OpenSessionNow();
  for (const int64_t delay_ms : {45, 45, 45, 200, 200}) {
    EXPECT_EQ(hand.client.pipeline(), 1U);
    hand.requests.clear();
    while (hand.requests.empty()) hand.TickTo(hand.client.NextDeadline());
    hand.TickTo(hand.now + Millis(delay_ms));
    hand.Answer(hand.last(), KeepAliveReply{});
  }
  EXPECT_GT(hand.client.pipeline(), 1U);
}

TEST(SlowLinkTest, OnlyItsArrivalReleasesALargeReply) {
  ByteWindow window;
  const CommandReply large{.previous = std::string(64 << 10, 'v')};
  window.OnResponse(window.OnRequest(50, Time(0)), &large);
  window.OnLinkClosed();
  const ByteWindow::Mark command = window.OnRequest(50, Time(0));
  window.OnResponse(window.OnRequest(0, Time(0)), nullptr);  // a keep-alive
  EXPECT_FALSE(window.open());
  window.OnResponse(command, &large);
  EXPECT_TRUE(window.open());
}

TEST(SlowLinkTest, SmallWritesDoNotKeepAWideWindowOpen) {
  ByteWindow window;
  Time now(0);
  const auto stays_open = [&](int64_t bytes) {
    now = now + Millis(1'000);
    const ByteWindow::Mark mark = window.OnRequest(bytes, now);
    const bool open = window.open();
    window.Adapt(mark, now, now + Millis(1), Millis(250));
    window.OnResponse(mark, nullptr);
    return open;
  };
  EXPECT_FALSE(stays_open(200'000));
  EXPECT_TRUE(stays_open(200'000));
  for (int second = 0; second < 10; ++second) stays_open(50);
  EXPECT_FALSE(stays_open(30'000));
}

TEST(SlowLinkTest, AFastLinkThatStopsInsideAResponseIsLeftAsUsual) {
  Hand hand;
  hand.OpenSessionNow();
  hand.Start(1, Get("k"));
  hand.Step(BytesArrived{hand.link});
  hand.RunTo(hand.now + Options().attempt_timeout);
  EXPECT_EQ(hand.closes.size(), 1U);
}

TEST(SlowLinkTest, ASlowCallToAnotherProgramExcusesALateResponse) {
  Hand hand;
  hand.OpenSessionNow();
  hand.Start(1, Get("k"));
  hand.Step(SlowCallAdvanced{});
  hand.RunTo(hand.now + Millis(3'000));
  EXPECT_TRUE(hand.closes.empty());
}

TEST(SlowLinkTest, AQuietClientWaitsWhileNoOtherMemberRespondsEither) {
  Hand hand(WithLeaderCheck(Options()));
  hand.OpenSessionNow();
  const LinkId link = hand.link;
  hand.RunTo(Time(0) + Millis(5'900));
  EXPECT_EQ(std::ranges::count(hand.closes, link), 0);
  hand.RunTo(Time(0) + Millis(6'000));
  EXPECT_EQ(std::ranges::count(hand.closes, link), 1);
}

TEST(SlowLinkTest, ArrivingBytesPostponeOnlyExtendableDeadlines) {
  Hand hand;
  hand.OpenSessionNow();
  const Time lease_end = hand.client.session_valid_until();
  hand.Step(StartCall{.call = CallId(1), .body = Get("k"), .extendable = true});
  hand.Start(2, Get("k"));
  while (hand.now < Time(0) + Millis(20'000)) {
    hand.RunTo(hand.now + Millis(500));
    hand.Step(BytesArrived{hand.link});
  }
  EXPECT_TRUE(hand.closes.empty());
  EXPECT_FALSE(hand.done.contains(1));
  EXPECT_EQ(hand.ResultOf(2), Error::kUnavailable);
  EXPECT_EQ(hand.client.session_valid_until(), lease_end);

  hand.RunTo(hand.now + Millis(5'000));
  EXPECT_FALSE(hand.closes.empty());
  EXPECT_EQ(hand.ResultOf(1), Error::kUnavailable);
}

TEST(SlowLinkTest, AResponseThatKeepsBreakingOffFailsAndSaysSo) {
  ClientOptions options = Options();
  options.open_session = false;
  Hand hand(options);
  hand.Step(StartCall{.call = CallId(1), .body = Get("k"), .extendable = true});
  int attempts = 0;
  for (; !hand.done.contains(1) && attempts < 10; ++attempts) {
    hand.Open();
    for (int i = 0; i < 20; ++i) {
      hand.Step(BytesArrived{hand.link});
      hand.RunTo(hand.now + Millis(500));
    }
    const size_t dials = hand.dials.size();
    hand.Cut();
    while (!hand.done.contains(1) && hand.dials.size() == dials) {
      hand.TickTo(hand.client.NextDeadline());
    }
  }
  EXPECT_EQ(attempts, 4);
  EXPECT_NE(std::get<Failure>(hand.done.at(1)).detail.find("broke off"),
            std::string::npos);
}

}  // namespace
}  // namespace raregistry::registry::client_test

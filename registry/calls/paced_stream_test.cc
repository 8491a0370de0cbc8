#include "registry/calls/paced_stream.h"

#include <algorithm>
#include <deque>
#include <string>

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

struct PacedTransfer {
  int64_t bytes_per_ms = 0;
  int64_t round_trip_ms = 1;
  size_t frame_bytes = 5'000;
  int frames = 1'000;
};
struct PacedTimes {
  int64_t total_ms = 0;
  int64_t longest_queue_ms = 0;
};

// All frames must arrive in order.
PacedTimes TimesOf(const PacedTransfer& transfer) {
  constexpr auto kType = raft::FrameType::kClientRequest;
  const auto payload = [&](int number) {
    return std::to_string(number) + std::string(transfer.frame_bytes, 'x');
  };
  PacedStream stream;
  stream.SetProbe(kType, "probe");
  for (int i = 0; i < transfer.frames; ++i) stream.Add(kType, payload(i));
  raft::FrameDecoder decoder(raft::kFrameBytesMax);
  std::deque<int64_t> echoes;
  int64_t now_us = 0;
  int64_t free_us = 0;
  int64_t queue_us = 0;
  int arrived = 0;
  while (true) {
    const std::string batch = stream.Take(raft::Time(now_us));
    decoder.Feed(batch);
    raft::Frame frame;
    while (decoder.Next(&frame) != raft::FrameDecoder::Result::kNeedMore) {
      free_us = std::max(free_us, now_us) +
                1'000 * std::ssize(frame.payload) / transfer.bytes_per_ms;
      if (frame.payload == "probe") {
        echoes.push_back(free_us + 1'000 * transfer.round_trip_ms);
      } else {
        EXPECT_EQ(frame.payload, payload(arrived++));
      }
    }
    queue_us = std::max(queue_us, free_us - now_us);
    if (echoes.empty()) break;
    now_us = echoes.front();
    echoes.pop_front();
    stream.OnEcho(raft::Time(now_us));
  }
  EXPECT_EQ(arrived, transfer.frames);
  return {free_us / 1'000, queue_us / 1'000};
}

TEST(PacedStreamTest, FillsASlowLinkButNotItsQueue) {
  for (const int64_t round_trip_ms : {1, 80}) {
    const PacedTimes times = TimesOf({125, round_trip_ms});
    EXPECT_LT(times.total_ms, 41'000);
    EXPECT_LT(times.longest_queue_ms, 700);
  }
}

TEST(PacedStreamTest, SendsHugeFramesOneAtATime) {
  const PacedTimes times =
      TimesOf({.bytes_per_ms = 125, .frame_bytes = 300'000, .frames = 8});
  EXPECT_LT(times.total_ms, 19'300);
  EXPECT_LT(times.longest_queue_ms, 2'500);
}

TEST(PacedStreamTest, WidensOnAFastDistantLink) {
  EXPECT_LT(TimesOf({125'000, 80}).total_ms, 8 * 80);
  EXPECT_LT(TimesOf({125'000, 600}).total_ms, 8 * 600);
}

TEST(PacedStreamTest, EchoesBehindLargeRequestsAreNotDistance) {
  const auto second_window = [](int64_t hello_ms) {
    constexpr auto kType = raft::FrameType::kClientResponse;
    PacedStream stream;
    stream.SetProbe(kType, "probe");
    stream.AddUrgent(raft::FrameType::kHello, "hello");
    raft::Time now;
    stream.Take(now);
    now = now + raft::Millis(hello_ms);
    stream.OnBytes(now);
    for (int i = 0; i < 20; ++i) stream.Add(kType, std::string(60'000, 'x'));
    stream.Take(now);
    now = now + raft::Millis(700);
    stream.OnBytes(now);
    while (stream.oldest_probe().has_value()) stream.OnEcho(now);
    return stream.Take(now).size();
  };
  EXPECT_LT(second_window(/*hello_ms=*/20), 130'000U);
  EXPECT_GT(second_window(/*hello_ms=*/700), 400'000U);
}

TEST(PacedStreamTest, ReleasesEverythingAtExit) {
  PacedStream stream;
  stream.SetProbe(raft::FrameType::kClientResponse, "probe");
  for (int i = 0; i < 3; ++i) {
    stream.Add(raft::FrameType::kClientResponse, std::string(100'000, 'x'));
  }
  EXPECT_LT(stream.Take({}).size(), 101'000U);
  stream.StopPacing();
  EXPECT_GT(stream.Take({}).size(), 200'000U);
  EXPECT_TRUE(stream.empty());
}

}  // namespace
}  // namespace raregistry::registry

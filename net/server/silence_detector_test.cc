#include "net/server/silence_detector.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <random>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

// What happened to a peer in one second.
struct PeerSecond {
  bool expected = false;
  bool responded = false;
};

// The definition, for a timeout of three seconds: the last four checks expected
// the peer, and it has not responded since the first of them.
bool IsSilent(const std::vector<PeerSecond>& history) {
  return history.size() >= 4 &&
         std::all_of(history.end() - 4, history.end(),
                     [](PeerSecond second) { return second.expected; }) &&
         std::none_of(history.end() - 3, history.end(),
                      [](PeerSecond second) { return second.responded; });
}

TEST(SilenceDetectorTest, AgreesWithTheDefinitionOnRandomHistories) {
  size_t detections = 0;
  for (uint64_t seed = 0; seed < 100; ++seed) {
    std::mt19937_64 random(seed);
    SilenceDetector detector(raft::Millis(3'000));
    std::array<std::vector<PeerSecond>, 4> histories;
    raft::Time now(0);
    for (int step = 0; step < 100; ++step) {
      now = now + raft::Millis(1'000);
      std::vector<raft::NodeId> expected;
      std::vector<raft::NodeId> silent;
      uint8_t slot = 0;
      for (std::vector<PeerSecond>& history : histories) {
        const raft::NodeId peer{++slot, 1};
        history.push_back(
            {.expected = random() % 8 > 0, .responded = random() % 4 == 0});
        if (history.back().responded) detector.OnResponse(peer, now);
        if (history.back().expected) expected.push_back(peer);
        if (IsSilent(history)) silent.push_back(peer);
      }
      ASSERT_EQ(detector.Check(expected, now), silent) << "seed " << seed;
      detections += silent.size();
    }
  }
  EXPECT_GT(detections, 1'000u);
}

}  // namespace
}  // namespace raregistry::net

#include "sim/cluster/write_times.h"

#include <initializer_list>

#include "gtest/gtest.h"

namespace raregistry::sim {
namespace {

WriteTimes WritesAt(std::initializer_list<int64_t> times_us,
                    int64_t first_fault_us, int64_t end_us) {
  using Response = std::variant<registry::CommandReply, registry::Failure>;
  WriteTimes writes;
  for (const int64_t us : times_us) {
    writes.OnResponse(Instant(us), Response(registry::CommandReply()));
    writes.OnResponse(Instant(us + 5), Response(registry::Failure()));
    writes.OnResponse(
        Instant(us + 6),
        Response(registry::CommandReply{.error = registry::Error::kNoSpace}));
  }
  writes.SetPeriod(first_fault_us, end_us);
  return writes;
}

TEST(WriteTimesTest, TheStartCountsOnlyFromTheFirstFault) {
  EXPECT_EQ(WritesAt({50, 60, 80}, 70, 90).Longest(), (WriteGap{60, 20}));
  EXPECT_EQ(WritesAt({50, 60, 80}, 10, 90).Longest(), (WriteGap{10, 40}));
}

TEST(WriteTimesTest, AnOutageCountsAlthoughItNeverEnds) {
  EXPECT_EQ(WritesAt({10, 20}, 15, 90).Longest(), (WriteGap{20, 70}));
  EXPECT_EQ(WritesAt({10, 20, 500}, 15, 90).Longest(), (WriteGap{20, 70}));
  EXPECT_EQ(WritesAt({}, 15, 90).Longest(), (WriteGap{0, 90}));
}

TEST(WriteTimesTest, AnOutageNeedsAClientThatKeepsTrying) {
  using enum registry::Error;
  WriteTimes writes = WritesAt({1'000'000, 4'000'000}, 2'000'000, 4'000'000);
  for (int64_t us = 1'100'000; us < 4'000'000; us += 100'000) {
    writes.OnWaited(Instant(us), Instant(us + 5'000), kAlreadyRegistered);
    writes.OnWaited(Instant(us), Instant(us + 5'000), kOk, /*write=*/false);
  }
  writes.OnWaited(Instant(3'995'000), Instant(4'000'000), kOk);
  EXPECT_EQ(writes.LongestOutage(), WriteGap());
  writes.OnWaited(Instant(3'100'000), Instant(4'000'000), kOk);
  EXPECT_EQ(writes.LongestOutage(), (WriteGap{3'100'000, 900'000, true}));
  writes.OnWaited(Instant(1'100'000), Instant(2'000'000), kUnavailable);
  EXPECT_EQ(writes.LongestOutage(), (WriteGap{1'000'000, 1'000'000, true}));
  writes.OnWaited(Instant(2'100'000), Instant(3'000'000), kOutcomeUnknown);
  EXPECT_EQ(writes.LongestOutage(), (WriteGap{1'000'000, 3'000'000}));
}

TEST(WriteTimesTest, AnOutageThatOutlastsTheLastCallIsALowerBound) {
  WriteTimes writes = WritesAt({1'000'000}, 2'000'000, 2'500'000);
  writes.OnWaited(Instant(2'500'000), Instant(4'000'000),
                  registry::Error::kUnavailable);
  EXPECT_EQ(writes.LongestOutage(), (WriteGap{2'500'000, 1'500'000, true}));
}

TEST(WriteTimesTest, SlowRefusalsAreNoLongOutage) {
  WriteTimes writes = WritesAt({1'000'000}, 2'000'000, 5'000'000);
  const registry::Error taken = registry::Error::kAlreadyRegistered;
  for (int64_t us = 1'000'000; us < 5'000'000; us += 300'000) {
    writes.OnWaited(Instant(us), Instant(us + 300'000), taken);
    writes.OnResponse(
        Instant(us + 300'000),
        registry::ResponseBody(registry::CommandReply{.error = taken}));
  }
  EXPECT_EQ(writes.LongestOutage().length_us, 300'000);
}

TEST(WriteTimesTest, AWindowCutsAGap) {
  const WriteTimes writes = WritesAt({10, 20, 80, 90}, 15, 100);
  EXPECT_EQ(writes.Longest(30), (WriteGap{30, 50}));
  EXPECT_EQ(writes.Longest({}, 45), (WriteGap{20, 25}));
  EXPECT_EQ(writes.Longest(40, 50), (WriteGap{40, 10}));
  EXPECT_EQ(writes.Longest(80), (WriteGap{80, 10}));
}

}  // namespace
}  // namespace raregistry::sim

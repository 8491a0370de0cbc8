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
  WriteTimes writes = WritesAt({1'000'000, 4'000'000}, 2'000'000, 4'000'000);
  EXPECT_EQ(writes.LongestOutage(), WriteGap());
  writes.OnWaited(Instant(3'100'000), Instant(4'000'000));
  writes.OnWaited(Instant(1'100'000), Instant(2'000'000));
  EXPECT_EQ(writes.LongestOutage(), WriteGap());
  writes.OnWaited(Instant(2'100'000), Instant(3'000'000));
  EXPECT_EQ(writes.LongestOutage(), (WriteGap{1'000'000, 3'000'000}));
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

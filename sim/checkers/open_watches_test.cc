#include "sim/checkers/open_watches.h"

#include "gtest/gtest.h"

namespace raregistry::sim {
namespace {

constexpr registry::ConnectionId kFirst{3};
constexpr registry::ConnectionId kSecond{4};

registry::ClientReceived Ask(registry::ConnectionId connection, uint64_t id,
                             registry::ReadOperation what) {
  return {.connection = connection,
          .request = {id, registry::ReadRequest{.operation = std::move(what)}}};
}

TEST(OpenWatchesTest, GoWithTheirAnswerOrTheirConnection) {
  OpenWatches watches(1);
  watches.OnRequest(0, Ask(kFirst, 1, registry::Changes{}));
  watches.OnRequest(0, Ask(kFirst, 2, registry::Lookup{}));
  watches.OnRequest(0, Ask(kFirst, 3, registry::Changes{}));
  watches.OnRequest(0, Ask(kSecond, 1, registry::Changes{}));
  EXPECT_EQ(watches.WhyNot(0, 3), "");
  EXPECT_NE(watches.WhyNot(0, 2), "");  // one was lost
  watches.OnReply(0, {kFirst, {.id = 1}});
  EXPECT_EQ(watches.WhyNot(0, 2), "");
  EXPECT_NE(watches.WhyNot(0, 3), "");  // one watch has leaked
  watches.OnClosed(0, kFirst);
  EXPECT_EQ(watches.WhyNot(0, 1), "");
  watches.OnBoot(0);
  EXPECT_EQ(watches.WhyNot(0, 0), "");
}

}  // namespace
}  // namespace raregistry::sim

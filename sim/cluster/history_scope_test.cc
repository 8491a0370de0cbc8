#include "sim/cluster/history_scope.h"

#include "gtest/gtest.h"

namespace raregistry::sim {
namespace {

using registry::Lookup;
using registry::Operation;
using registry::ReadOperation;

TEST(HistoryScopeTest, OmitsOnlyWhatAnUnmodeledCommandMayChange) {
  const Operation claim = registry::Claim{"locks", "claimed"};
  const Operation force = registry::ForceRelease{"locks", "forced"};
  const Operation act =
      registry::ActFor{.what = registry::Register{"locks", "over-http"}};
  const Operation drop = registry::DropRegistry{"dropped"};
  const HistoryScope scope(
      {{.body = claim}, {.body = force}, {.body = act}, {.body = drop}});

  EXPECT_TRUE(scope.Includes(claim));
  EXPECT_TRUE(scope.Includes(ReadOperation(Lookup{"locks", "claimed"})));
  EXPECT_TRUE(scope.Includes(Operation(registry::CreateRegistry{"locks"})));
  EXPECT_FALSE(scope.Includes(force));
  EXPECT_FALSE(scope.Includes(ReadOperation(Lookup{"locks", "forced"})));
  EXPECT_FALSE(
      scope.Includes(ReadOperation(registry::Count{"locks", "over-http"})));
  EXPECT_FALSE(scope.Includes(ReadOperation(Lookup{"dropped", "any"})));
}

}  // namespace
}  // namespace raregistry::sim

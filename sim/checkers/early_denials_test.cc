#include "sim/checkers/early_denials.h"

#include "gtest/gtest.h"

namespace raregistry::sim {
namespace {

TEST(EarlyDenialsTest, AHopelessCommandMustStayOutOfTheLog) {
  constexpr auto kMissing = CommandVerdict::Need::kMissing;
  EXPECT_NE(WhyWrongVerdict({.need = kMissing}), "");
  EXPECT_EQ(WhyWrongVerdict({.denied = true, .need = kMissing}), "");
}

TEST(EarlyDenialsTest, ACommandThatMaySucceedMustNotBeDenied) {
  constexpr auto kMissing = CommandVerdict::Need::kMissing;
  for (CommandVerdict verdict :
       {CommandVerdict{.need = CommandVerdict::Need::kMet},
        CommandVerdict{.need = kMissing, .has_reply = true},
        CommandVerdict{.need = kMissing, .change_pending = true}}) {
    EXPECT_EQ(WhyWrongVerdict(verdict), "");
    verdict.denied = true;
    EXPECT_NE(WhyWrongVerdict(verdict), "");
  }
}

}  // namespace
}  // namespace raregistry::sim

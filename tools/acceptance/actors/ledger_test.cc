#include "tools/acceptance/actors/ledger.h"

#include "gtest/gtest.h"

namespace raregistry::tools {
namespace {

class LedgerTest : public testing::Test {
 protected:
  Ledger::Violation Read(const Ledger::History& response) {
    return ledger_.Succeeded(ledger_.BeginRead(), response);
  }

  Ledger ledger_;
  const Ledger::Call first_ = ledger_.BeginWrite(0);
  const Ledger::Call second_ = ledger_.BeginWrite(0);
};

TEST_F(LedgerTest, OnlyAConcurrentReadMayMissAWrite) {
  const Ledger::Call concurrent = ledger_.BeginRead();
  EXPECT_EQ(ledger_.Succeeded(first_, {0}), "");
  EXPECT_EQ(ledger_.Succeeded(concurrent, {}), "");
  EXPECT_EQ(Read({}), "a response is stale");
}

TEST_F(LedgerTest, FindsLostRepeatedAndInventedWrites) {
  EXPECT_EQ(ledger_.Succeeded(first_, {0}), "");
  EXPECT_EQ(Read({1}), "a response contradicts an earlier response");
  EXPECT_EQ(Read({0, 0}), "a write was applied twice");
  EXPECT_EQ(Read({0, 2}), "an applied write was never issued");
  EXPECT_EQ(ledger_.Succeeded(second_, {0}),
            "a write received another call's response");
}

TEST_F(LedgerTest, FindsAnEffectBeforeOrAfterARefusal) {
  EXPECT_EQ(Read({0}), "");
  EXPECT_EQ(ledger_.Refused(first_), "a refused write was applied");
  EXPECT_EQ(ledger_.Refused(second_), "");
  EXPECT_EQ(Read({0, 1}), "a refused write was applied");
}

TEST_F(LedgerTest, OrdersOnlyTheAcknowledgedWritesOfOneCaller) {
  EXPECT_EQ(ledger_.Succeeded(ledger_.BeginWrite(1), {2}), "");
  EXPECT_EQ(ledger_.Succeeded(second_, {2, 1}), "");
  EXPECT_EQ(Read({2, 1, 0}), "");
  EXPECT_EQ(ledger_.CheckOrder(), "");
  EXPECT_EQ(ledger_.Succeeded(first_, {2, 1, 0}), "");
  EXPECT_EQ(ledger_.CheckOrder(),
            "a caller's writes were applied out of order");
}

}  // namespace
}  // namespace raregistry::tools

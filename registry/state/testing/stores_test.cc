// Tests RecordStore and Mailboxes without a StateMachine.
#include <cstdint>
#include <string>

#include "gtest/gtest.h"
#include "registry/state/mailboxes.h"
#include "registry/state/record_store.h"

namespace raregistry::registry {
namespace {

class StoreAloneTest : public ::testing::Test {
 protected:
  static constexpr Revision kType{2};
  static constexpr SessionId kSession{3};

  StateUpdate At(uint64_t revision) {
    return {Revision(revision), ClusterTime(100), digest_, work_};
  }

  StateDigest digest_;
  uint64_t work_ = 0;
};

TEST_F(StoreAloneTest, AReceiptLeavesTheDigestBeforeItsMemoryIsFreed) {
  RecordStore store;
  store.PutRecord({kType, "k"}, {"value", Revision(5)}, At(5));
  const StateDigest with_record = digest_;
  store.PutReceipt({kSession, "t", 0}, {Sequence(1), false, "ok"}, At(5));
  SaveRecord retry{"t", "k"};
  retry.calls = {{kSession, 0, Sequence(1)}};
  const auto denied = [](SessionId) { return RecordStore::Caller::kDenied; };
  EXPECT_EQ(store.ConflictsOf(retry, denied).at(0).response, "ok");

  store.RetireReceipts(kSession, At(6));
  EXPECT_EQ(digest_, with_record);
  EXPECT_EQ(store.FindReceipt(kSession, "t", 0), nullptr);
  EXPECT_GT(store.receipt_bytes(), 0U);
  EXPECT_EQ(store.FreeReceipt(kSession, Revision(6), At(6)), 1U);
  EXPECT_EQ(store.receipt_bytes(), 0U);
}

TEST_F(StoreAloneTest, ADeliveryWithAnOldTokenCountsAsInterrupted) {
  Mailboxes mailboxes;
  mailboxes.Send(kType, kSession, {"t", "k", "m"}, At(5));
  const TakeMessages::Actor actor{"k", 1};
  const auto batch = mailboxes.Offer(kType, actor, Revision(), kSession,
                                     Allowance::kUntried, At(6));
  ASSERT_EQ(batch.size(), 1U);
  mailboxes.Take(kType, "k", batch, Revision(6), kSession, At(6));

  EXPECT_TRUE(
      mailboxes
          .Offer(kType, actor, Revision(), kSession, Allowance::kUntried, At(7))
          .empty());
  const MessagePage page =
      mailboxes.List(kType, {"t"}).messages.value_or(MessagePage());
  EXPECT_EQ(page.messages.at(0).interruptions, 1U);
  EXPECT_FALSE(page.messages.at(0).taken());
  EXPECT_EQ(mailboxes.RecomputeDigest(), digest_);
}

}  // namespace
}  // namespace raregistry::registry

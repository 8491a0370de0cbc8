#include "registry/meters/call_meter.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "raregistry/registry/meters/top.pb.h"

namespace raregistry::registry {
namespace {

class CallMeterTest : public testing::Test {
 protected:
  static constexpr CallMeter::Target kPut{"carts", "k", "Put"};
  static constexpr CallMeter::Result kThrew{Error::kInvalid, "no", true};
  static constexpr CallMeter::Result kLate{Error::kUnavailable, "late"};

  // Makes 100 calls a second, of which `percent` end with `result`. Returns
  // whether they counted as failing at any time.
  bool Call(int seconds, int percent, const CallMeter::Result& result) {
    bool failing = false;
    for (int i = 0; i < 100 * seconds; ++i) {
      Pass(10);
      meter.Note(kPut,
                 i * percent % 100 < percent ? result : CallMeter::Result(),
                 now);
      failing |= meter.IsFailing(now);
    }
    return failing;
  }
  void Pass(int millis) { now = now + raft::Millis(millis); }
  std::vector<top::FailingCalls> Failing() const {
    std::vector<top::FailingCalls> targets;
    meter.AddTo(now, &targets);
    return targets;
  }

  CallMeter meter;
  raft::Time now;
};

TEST_F(CallMeterTest, OccasionalErrorsAndShortOutagesAreHealthy) {
  EXPECT_FALSE(Call(60, 30, kThrew));
  EXPECT_FALSE(Call(60, 5, kLate));
  for (int restart = 0; restart < 5; ++restart) {
    EXPECT_FALSE(Call(15, 0, kLate));
    EXPECT_FALSE(Call(6, 100, kLate));
  }
  EXPECT_FALSE(Call(20, 0, kLate));
  EXPECT_FALSE(meter.Needs(Error::kOk));
}

TEST_F(CallMeterTest, RepeatedBurstsKeepFailing) {
  EXPECT_FALSE(Call(6, 100, kThrew));
  for (int burst = 0; burst < 5; ++burst) {
    Call(5, 0, kThrew);
    EXPECT_TRUE(Call(6, 100, kThrew));
  }
}

TEST_F(CallMeterTest, FindsOneUnreachableHostOfMany) {
  for (int i = 0; i < 1'000; ++i) {
    Pass(10);
    meter.Note({"carts", "k", "Put", "h:" + std::to_string(i % 50)},
               i % 50 == 7 ? kLate : CallMeter::Result(), now);
  }
  ASSERT_EQ(Failing().size(), 1U);
  EXPECT_EQ(Failing()[0].address(), "h:7");
}

TEST_F(CallMeterTest, RandomFaultsBlameNoHost) {
  for (const uint64_t hosts : {10, 50, 500}) {
    for (uint64_t i = 0; i < 30'000; ++i) {
      Pass(20);
      const std::string address = std::to_string(raft::Mix(i, 1) % hosts);
      meter.Note({"carts", "k", "Put", address},
                 raft::Mix(i, 2) % 20 == 0 ? kLate : CallMeter::Result(), now);
      ASSERT_FALSE(meter.IsFailing(now)) << hosts << " hosts, call " << i;
    }
  }
}

TEST_F(CallMeterTest, OneLateFailureDoesNotReviveABurst) {
  Call(4, 100, kLate);
  Call(5, 0, kLate);
  meter.Note(kPut, kLate, now);
  EXPECT_FALSE(meter.IsFailing(now));
}

TEST_F(CallMeterTest, CallsKeepFailingUntilTheyRecoverOrStop) {
  EXPECT_TRUE(Call(9, 50, kThrew));
  ASSERT_EQ(Failing().size(), 1U);
  const top::FailingCalls calls = Failing()[0];
  EXPECT_EQ(calls.method(), "Put");
  EXPECT_EQ(200 * calls.failed() / calls.calls(), 100U);
  EXPECT_EQ(1'000 * calls.failed() / calls.millis(), 50U);
  Call(7, 0, kThrew);
  EXPECT_FALSE(meter.IsFailing(now));
  EXPECT_TRUE(Call(9, 15, kLate));
  Pass(12'000);
  EXPECT_FALSE(meter.IsFailing(now));
  EXPECT_TRUE(Failing().empty());
}

// Otherwise an idle program would send an empty report every second.
TEST_F(CallMeterTest, IsFailingOnlyWhileItHasATargetToReport) {
  for (int good_calls = 0; good_calls < 700; good_calls += 10) {
    meter = {};
    Call(9, 100, kLate);
    for (int i = 0; i < good_calls; ++i) {
      Pass(10);
      meter.Note(kPut, {}, now);
    }
    for (int second = 0; second < 13; ++second, Pass(1'000)) {
      ASSERT_EQ(meter.IsFailing(now), !Failing().empty())
          << good_calls << " good calls, then idle for " << second << " s";
    }
  }
}

TEST_F(CallMeterTest, ThreeTimeoutsOfASlowCallerSuffice) {
  for (const int pause : {5'000, 60'000}) {
    meter = {};
    for (int calls = 1; calls <= 3; ++calls) {
      Pass(pause);
      meter.Note(kPut, kLate, now);
      EXPECT_EQ(meter.IsFailing(now), calls == 3);
    }
  }
}

TEST_F(CallMeterTest, FindsOneMethodAndItsCommonestError) {
  for (int i = 0; i < 100; ++i) {
    Pass(100);
    for (int j = 0; j < 20; ++j) meter.Note({"carts", "k", "Get"}, {}, now);
    const std::string text = i % 5 < 2 ? "down" : std::to_string(i);
    meter.Note(kPut, {Error::kInvalid, text, true}, now);
  }
  ASSERT_EQ(Failing().size(), 1U);
  EXPECT_EQ(Failing()[0].error_text(), "down");
  EXPECT_EQ(Failing()[0].calls(), Failing()[0].failed());
}

TEST_F(CallMeterTest, JudgesManyServersTogetherInBoundedMemory) {
  const std::string text(5'000, 'x');
  for (int i = 0; i < 10'000; ++i) {
    Pass(1);
    meter.Note({std::to_string(i % 100) + text, std::to_string(i) + text},
               {Error::kUnavailable, text}, now);
  }
  std::vector<top::FailingCalls> targets = Failing();
  EXPECT_EQ(targets.size(), 32U);
  CallMeter::KeepWorst(1, &targets);
  EXPECT_TRUE(targets.at(0).several());
  EXPECT_LT(targets[0].ByteSizeLong(), 512U);
}

}  // namespace
}  // namespace raregistry::registry

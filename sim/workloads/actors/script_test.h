// The fixture of the tests that use MessageScript.
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_SCRIPT_TEST_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_SCRIPT_TEST_H_

#include <cctype>
#include <string>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "sim/scenario/features.h"
#include "sim/workloads/actors/message_script.h"
#include "sim/world/random.h"

namespace raregistry::sim {

class ScriptTest : public testing::Test, protected MessageScript {
 protected:
  // Each test has its own shape. --gtest_random_seed=N draws other shapes.
  ScriptTest() {
    raft::Digest name;
    name.AddText(testing::UnitTest::GetInstance()->current_test_info()->name());
    const uint64_t shape = name.value() + GTEST_FLAG_GET(random_seed);
    scenario.config.nodes = shape % 3 == 0 ? 5 : 3;
    members =
        static_cast<Members>(Draws(shape, ShapeKey::kScriptMembers).Below(3));
    DrawShape(shape, &scenario.config);
  }

  // Sends a message whose request is the time at which it is due.
  void SendAt(int ms, const std::string& key, int delay_ms = 0) {
    Send({.registry = "t",
          .key = key,
          .request = std::to_string(ms + delay_ms),
          .delay = raft::Millis(delay_ms)});
    ++expected_;
  }
  // Each message of SendAt has taken effect, and within this time.
  void ExpectDoneWithin(int limit_ms) {
    int done = 0;
    for (const Effect& effect : effects) {
      if (effect.request.empty() || std::isdigit(effect.request[0]) == 0) {
        continue;
      }
      ++done;
      const int late_ms = effect.ms - std::stoi(effect.request);
      ASSERT_LE(late_ms, limit_ms) << effect.key << " at " << effect.request;
      // Two correct wall clocks differ by up to 400 ms.
      ASSERT_GE(late_ms, -400) << "never_early";
    }
    EXPECT_EQ(done, expected_);
  }
  registry::MessageTotals Totals() const {
    return state().MessageTotalsByType({})["t"];
  }
  static std::string Key(int number) { return "k" + std::to_string(number); }

  int expected_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_SCRIPT_TEST_H_

// Hosts that fetch ahead because their handlers have been quick. All times are
// virtual.
#include <algorithm>
#include <functional>
#include <string>

#include "gtest/gtest.h"
#include "sim/workloads/actors/script_test.h"

namespace raregistry::sim {
namespace {

class QuickMessages : public ScriptTest {
 protected:
  static constexpr int kBurstMs = 2'000;

  // After a warm-up, `jobs` messages become due at once. `job` handles them.
  void Burst(
      int jobs, int length_ms, const std::function<void(Handler*)>& job,
      const std::function<void(int)>& tick = [](int) {}) {
    expected_ = jobs;
    const std::string request = std::to_string(kBurstMs);
    handle = [&](Handler* handler) {
      handler->ms = 0;
      if (handler->request == request) return job(handler);
      const bool starts = handler->request == "start";
      if (!starts && handler->request != "warm") return;
      for (int i = 0; i < (starts ? jobs : 60); ++i) {
        handler->result.outgoing.push_back(
            {.registry = "t",
             .key = starts ? Key(i) : handler->key + Key(i),
             .method = "m",
             .request = starts ? request : "quick"});
      }
    };
    Play(length_ms, [&](int ms) {
      if (ms % 100 == 0 && ms / 100 < 3 * std::ssize(hosts)) {
        Send({"t", "w" + Key(ms), "", "warm"});
      }
      // A small host gets little of a burst, but its turn at single messages.
      if (ms < kBurstMs - 100) Send({"t", "s" + Key(ms), "", "quick"});
      if (ms == kBurstMs) {
        takes = 0;
        Send({"t", "sender", "", "start"});
      }
      tick(ms);
    });
  }
};

TEST_F(QuickMessages, AreTakenInWholeOffers) {
  hosts.resize(1);
  Burst(4 * registry::kTakenActorsMax, 3'000, [](Handler*) {});
  ExpectDoneWithin(1'000);
  EXPECT_EQ(takes, 1 + 4);
}

// The backlog grows throughout, so no scan reaches the end of the line. The
// drained hosts ignore their offers, and the scan continues behind those.
TEST_F(QuickMessages, ThatWereOfferedInVainDoNotStarveBehindABacklog) {
  for (const size_t drained : {0, 1, 3}) {
    SCOPED_TRACE(drained);
    MessageScript script;
    script.hosts.resize(2 + drained);
    script.handle = [](Handler* handler) { handler->ms = 20; };
    script.Play(4'000, [&](int ms) {
      for (size_t host = 0; host < drained && ms == 500; ++host) {
        script.Do(host, registry::DrainActors{registry::ActorHostId(1)});
      }
      for (int i = 0; i < 8; ++i) {
        script.Send({"t", Key(ms + i), "", std::to_string(ms)});
      }
    });
    const auto count_before = [&](int ms) {
      return std::ranges::count_if(script.effects, [ms](const Effect& effect) {
        return std::stoi(effect.request) < ms;
      });
    };
    // The hosts have time for the messages of about one second.
    EXPECT_EQ(count_before(600), 480);
    EXPECT_EQ(count_before(1'400), std::ssize(script.effects));
  }
}

TEST_F(QuickMessages, ThatHangBlockNoCallsToOtherActors) {
  hosts.resize(1);
  Burst(
      40, kBurstMs + 400, [](Handler* handler) { handler->ms = 3'600'000; },
      [this](int ms) {
        for (int i = 0; i < 40 && ms == kBurstMs + 100; ++i) Call(Key(i));
      });
  EXPECT_EQ(std::ranges::count(effects, "", &Effect::request),
            40 - int{kThreads} / 2);
}

TEST_F(QuickMessages, ThatBecomeSlowMoveToAHostWithThreads) {
  hosts = {{.threads = 2}, {.threads = 600}};
  Burst(256, 8'000, [](Handler* handler) { handler->ms = 4'000; });
  ExpectDoneWithin(5'500);
}

// The crashed hosts stay down, so that each crash meets a warm host.
TEST_F(QuickMessages, BesideAPoisonMessageAreNotParked) {
  hosts.resize(5);
  restart_ms = 6'000;
  int crashes = 0;
  registry::MessageTotals totals;
  Burst(
      256, 12'000,
      [&](Handler* handler) {
        handler->crashes = handler->key == Key(100);
        crashes += handler->crashes ? 1 : 0;
      },
      [&](int) { totals = Totals(); });
  EXPECT_EQ(crashes, 4);
  EXPECT_EQ(totals.parked, 1U);
  --expected_;
  ExpectDoneWithin(8'000);
}

}  // namespace
}  // namespace raregistry::sim

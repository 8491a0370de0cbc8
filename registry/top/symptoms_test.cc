// Incidents and healthy loads, from the requests to the warnings.
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "registry/top/symptoms_fixture.h"

namespace raregistry::registry {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

TEST_F(SymptomsTest, OneProgramsWritesKeepFailingBesideABusierProgram) {
  Start();
  App shop = Open("shop");
  App bank = Open("bank");
  const auto write = [&] {
    EXPECT_EQ(Do(&shop, Register{"dropped", "k"}), Error::kNotFound);
    for (int i = 0; i < 10; ++i) {
      world.Ask<ReadReply>(shop.link, ReadRequest{Lookup{"locks", "k"}});
      Do(&bank, Register{"locks", "k"});
    }
  };
  Repeat(6, write);
  EXPECT_EQ(Warnings(), "");
  Repeat(5, write);
  ExpectThenClear(
      "requests_failing: Writes of the client shop of the account admin keep "
      "failing on n. .*not_found: the registry does not exist");
}

TEST_F(SymptomsTest, AWrongSecret) {
  Start();
  Repeat(11, [&] {
    const App shop = Connect(0, "shop[" + std::to_string(++serial) + "]", 'x');
    Send(shop, ReadRequest{Lookup{"locks", "k"}});
    Pass(50);
    world.Close(shop.link);
  });
  ExpectThenClear("denied: n1 keeps denying requests of the client shop \\(");
}

TEST_F(SymptomsTest, ALimitKeepsRefusing) {
  Start();
  App shop = Open("shop");
  const Register large{"locks", "k", std::string(kValueBytesMax + 1, 'v')};
  Repeat(11, [&] { Send(shop, ReplicaHarness::Encoded(Next(&shop, large))); });
  ExpectThenClear(
      "refusals: n. keeps refusing writes that are too large.*shop");
}

TEST_F(SymptomsTest, RejectedConnectionsAndCertificates) {
  NodeMeter::Rejections rejections;
  sources.rejections = [&rejections] { return rejections; };
  Start();
  Repeat(11, [&] { ++rejections.at_limit; });
  ExpectThenClear("refusals: n. keeps refusing connections");
  Repeat(11, [&] { ++rejections.certificates; });
  ExpectThenClear("denied: n. keeps rejecting the certificates");
}

TEST_F(SymptomsTest, AQuotaMattersOnlyIfItKeepsRefusing) {
  limits.requests_per_second = 20;
  Start();
  const App shop = Connect(0, "shop", 'g');
  const auto burst = [&] {
    for (int i = 0; i < 60; ++i) Send(shop, ReadRequest{Lookup{"locks", "k"}});
  };
  Repeat(5, burst);  // as long as a client retries one request
  for (int i = 0; i < 24; ++i) EXPECT_EQ(Warnings(), "");
  Repeat(11, burst);
  EXPECT_THAT(Warnings(), testing::MatchesRegex("flood: [^\n]*shop[^\n]*\n"));
}

TEST_F(SymptomsTest, WritesStayUnanswered) {
  Start();
  App shop = Open("shop");
  for (size_t i = 0; i < meters.size(); ++i) world.disk(i).held = true;
  Send(shop, ReplicaHarness::Encoded(Next(&shop, Register{"locks", "k"})));
  Pass(3'000);
  EXPECT_THAT(Warnings(), HasSubstr("unanswered: Writes have waited on n"));
  for (size_t i = 0; i < meters.size(); ++i) world.disk(i).held = false;
  Pass(15'000);
  EXPECT_EQ(Warnings(), "");
}

// No node lives through all three elections.
TEST_F(SymptomsTest, EachLeaderInTurnIsKilled) {
  Start();
  for (size_t i = 0; i < meters.size(); ++i) {
    EXPECT_EQ(Warnings(), "");
    world.Ask<TransferReply>(Connect(world.Leader(), "ctl").link,
                             TransferRequest{ReplicaHarness::Id(i)});
    Pass(200);
    Restart(i);
  }
  ExpectThenClear(
      "repeated_elections: The cluster has lost its leader 3 times");
}

TEST_F(SymptomsTest, AFollowerKeepsRestartingOrFallingSilent) {
  Start();
  const size_t follower = (world.Leader() + 1) % meters.size();
  for (int i = 0; i < 4; ++i) Restart(follower);
  ExpectThenClear("node_restarts: n. has restarted 4 times");
  for (int i = 0; i < 3; ++i) {
    world.delay_to[follower] = raft::Millis(4'500);
    Pass(4'500);
    world.delay_to[follower] = {};
    Pass(5'000);  // until the delayed bytes have arrived
  }
  ExpectThenClear("node_restarts: n. has stopped responding to the leader 3");
}

TEST_F(SymptomsTest, ALinkKeepsDelayingHeartbeats) {
  Start();
  const size_t follower = (world.Leader() + 1) % meters.size();
  const auto stutter = [&](int seconds) {
    for (int ms = 0; ms < 1'000 * seconds; ms += 10) {
      world.delay_to[follower] = raft::Millis(ms % 1'000 < 50 ? 250 : 0);
      world.Run(raft::Millis(10));
      EndTurns();
    }
  };
  stutter(4);
  EXPECT_EQ(Warnings(), "");
  stutter(10);
  ExpectThenClear("slow_link: .* loses or delays ..% of the heartbeats");
}

TEST_F(SymptomsTest, TheNoticeOfAnInvalidFrameEnds) {
  Start();
  world.Write(world.Dial(0, Listener::kClient), std::string(64, 'x'));
  Pass(28'000);
  ASSERT_EQ(Summary().notices.size(), 1U);
  EXPECT_EQ(Summary().notices[0].kind(), "invalid_frames");
  Pass(1'500);
  EXPECT_TRUE(Summary().notices.empty());
}

TEST_F(SymptomsTest, ANodeKnowsItsOwnCrashes) {
  sources.crashes = {world.now(), raft::Time(2), raft::Time(1)};
  Start();
  ExpectThenClear("node_restarts: n1 has crashed or been killed 3 times");
}

TEST_F(SymptomsTest, AProgramKeepsDyingUnderChangingLeaders) {
  Start();
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(Warnings(), "");
    Transfer();
    Crash(Hold("shop[" + std::to_string(i) + "]", 10'000));
  }
  EXPECT_THAT(Warnings(), HasSubstr("program_restarts: The program shop@h has "
                                    "died or been evicted 3 times"));
}

TEST_F(SymptomsTest, ALeaseIsLostAgainAndAgain) {
  Start();
  for (const std::string program : {"shop", ""}) {
    for (int i = 0; i < 3; ++i) {
      const App app = Hold(program, 1'000, "same session name");
      Repeat(1, [&] { Renew(app); });
      Pass(1'500);
    }
    ExpectThenClear(program.empty()
                        ? "lost_leases: A program has lost its lease 3 times"
                        : "lost_leases: The program shop@h has lost its lease");
  }
}

TEST_F(SymptomsTest, ALostNameStaysAbsentAmongManyOtherMisses) {
  Start();
  const App shop = Connect((world.Leader() + 1) % meters.size(), "shop");
  App db = Open("db", 10'000);
  Do(&db, CreateRegistry{"services"});
  Do(&db, Register{"services", "db"});
  Crash(db);
  Repeat(14, [&] {
    for (int i = 0; i < 10; ++i) {
      Send(shop, ReadRequest{Lookup{"services", std::to_string(++serial)}});
    }
    Send(shop, ReadRequest{Lookup{"services", "db"}});
  });
  ExpectThenClear(
      "requests_failing: .* the name services/db .*its last holder was lost");
}

TEST_F(SymptomsTest, DeniedLookupsDoNotHideALostName) {
  Start();
  App db = Open("db", 10'000);
  Do(&db, CreateRegistry{"services"});
  Do(&db, ChangeAccount{"intruder", CreateAccount{{}, Secret('s')}});
  Do(&db, Register{"services", "db"});
  Crash(db);
  const App shop = Connect(world.Leader(), "shop");
  const App intruder = Connect(world.Leader(), "intruder", 's');
  const auto flood = [&] {
    for (int i = 0; i < 30; ++i) {
      Send(intruder, ReadRequest{Lookup{"services", "secret"}});
    }
  };
  Repeat(2, flood);
  Repeat(12, [&] {
    Send(shop, ReadRequest{Lookup{"services", "db"}});
    flood();
  });
  EXPECT_THAT(Warnings(), HasSubstr("the name services/db"));
}

TEST_F(SymptomsTest, AWatchedPoolIsLost) {
  Start();
  App web = Open("web", 10'000);
  Do(&web, CreateRegistry{"pools", RegistryKind::kDuplicate});
  Do(&web, Register{"pools", "web", "h:80"});
  Crash(web);
  const App shop = Connect(world.Leader(), "shop");
  Send(shop,
       ReadRequest{Changes{
           .registry = "pools",
           .range = KeyRange::OfPrefix("web"),
           .after = world.replica(world.Leader()).node().state().applied(),
           .wait = kChangesWaitMax}});
  Send(
      Connect(world.Leader(), "ctl"),
      ReadRequest{Changes{
          .registry = "pools", .range = KeyRange::OfKey("web"), .newest = 10}});
  Pass(12'000);
  EXPECT_THAT(Warnings(), HasSubstr("the name pools/web"));
  world.Close(shop.link);
  Pass(15'000);
  EXPECT_EQ(Warnings(), "");
}

TEST_F(SymptomsTest, AServiceThatComesAndGoesIsMissingButALockIsNot) {
  Start();
  const App shop = Connect(world.Leader(), "shop");
  const auto look = [&] {
    Send(shop, ReadRequest{Lookup{"locks", "job"}});
    for (const char* key : {"retired", "never", "db"}) {
      Send(shop, ReadRequest{Lookup{"services", key}});
    }
  };
  // No lookup ever finds a holder.
  for (int run = 0; run < 7; ++run) {
    App db = Open("db", 10'000);
    Do(&db, CreateRegistry{"services"});
    Do(&db, Register{"services", "db", "h:5432"});
    Do(&db, Register{"locks", "job", "h:17"});
    if (run == 0) Do(&db, Register{"services", "retired", "h:1"});
    Do(&db, EndSession{db.session});
    Repeat(4, look);
  }
  EXPECT_THAT(Warnings(), Not(ContainsRegex("/(job|retired|never)")));
  ExpectThenClear("requests_failing: .* services/db .*keeps coming and going");
}

TEST_F(SymptomsTest, AServiceThatIsRestartedAndThenRetiredIsHealthy) {
  Start();
  const App shop = Connect(world.Leader(), "shop");
  const auto look = [&] { Send(shop, ReadRequest{Lookup{"services", "db"}}); };
  for (int run = 0; run < 4; ++run) {
    App db = Open("db", 60'000);
    Do(&db, CreateRegistry{"services"});
    Do(&db, Register{"services", "db", "h:5432"});
    Repeat(5, look);
    Do(&db, EndSession{db.session});
    Repeat(1, look);
  }
  Repeat(12, look);
  EXPECT_EQ(Warnings(), "");
}

TEST_F(SymptomsTest, RollingRestartsAndTransfersAreHealthy) {
  Start();
  for (size_t i = 0; i < 4 * meters.size(); ++i) {
    if (world.Leader() == i % meters.size()) Transfer();
    Restart(i % meters.size());
    Transfer();
    EXPECT_EQ(Warnings(), "");
  }
}

TEST_F(SymptomsTest, ARollingDeployIsHealthyEvenIfItKills) {
  Start();
  std::vector<App> instances(6);
  for (App& app : instances) app = Hold("shop", 10'000);
  for (App& app : instances) Crash(std::exchange(app, Hold("shop", 10'000)));
  EXPECT_EQ(Warnings(), "");
}

TEST_F(SymptomsTest, UnrenewedLeasesAndShortLivedProgramsAreHealthy) {
  Start();
  Repeat(12, [&] {
    Hold("cron", 1'000);
    const App curl = Hold("curl", 1'000);
    Renew(curl);  // while the front end registers a second name
    App job = Hold("job", 1'000);
    Renew(job);
    const std::string own = std::to_string(++serial);
    EXPECT_EQ(Do(&job, Register{own, "k"}), Error::kNotFound);
    Do(&job, CreateRegistry{own});
    Do(&job, EndSession{});
  });
  EXPECT_EQ(Warnings(), "");
}

// Python closes the stream of its holds at any exit, and then also deletes the
// session unless it has crashed.
TEST_F(SymptomsTest, AClosedHoldIsADeathUnlessADeleteFollows) {
  Start();
  App front = Open("front");
  for (const bool deletes : {true, false}) {
    for (int i = 0; i < 6; ++i) {
      const std::string nonce = "python-session-" + std::to_string(++serial);
      const ActFor open{.nonce = nonce,
                        .ttl = raft::Millis(10'000),
                        .holds = true,
                        .what = Register{"locks", "k"},
                        .identity = {"h", "shop"}};
      const Revision held = world.Do(front.link, Next(&front, open)).revision;
      Do(&front, ActFor{.nonce = nonce, .held = held, .what = EndSession{}});
      if (i % 2 == 0) Pass(50);
      if (deletes) Do(&front, ActFor{.nonce = nonce, .what = EndSession{}});
      Pass(200);
    }
    EXPECT_EQ(Warnings().empty(), deletes);
  }
}

// A front end renews a session while it waits for a lock.
TEST_F(SymptomsTest, WaitingForALockIsNoRenewal) {
  Start();
  for (int i = 0; i < 3; ++i) {
    App curl = Open("curl", 1'000);
    Repeat(1, [&] { Renew(curl); });
    Do(&curl, Register{"locks", "k"});
    Renew(curl);
    Pass(1'500);
  }
  EXPECT_EQ(Warnings(), "");
}

TEST_F(SymptomsTest, ContentionAndOccasionalErrorsAreHealthy) {
  Start();
  App holder = Open("holder");
  App rival = Open("rival");
  App sloppy = Open("sloppy");
  Do(&holder, Register{"locks", "k", "v"});
  uint64_t waiters = 0;
  Repeat(12, [&] {
    EXPECT_EQ(Do(&rival, Register{"locks", "k"}), Error::kAlreadyRegistered);
    EXPECT_EQ(Do(&rival, Claim{"locks", "k", {}, ++waiters}), Error::kOk);
    EXPECT_EQ(
        Do(&holder, UpdateValue{"locks", "k", SetValue{"w"}, Revision(1)}),
        Error::kConflict);
    Do(&sloppy, Register{"typo", "k"});
    for (int i = 0; i < 9; ++i) Do(&sloppy, Register{"locks", "own"});
  });
  EXPECT_EQ(Warnings(), "");
  JsonWriter json;
  WriteTop(Summary(), &json);
  EXPECT_THAT(json.Take(),
              testing::AllOf(
                  ContainsRegex(R"("failed_per_second":[45],"age_us":1[45])"),
                  ContainsRegex(R"("registry":"locks","key":"k","waiters":60,)"
                                R"("holder":"holder@h","held_us":1[12])")));
}

TEST_F(SymptomsTest, ABusyLockIsStuckButALeadersLockIsNot) {
  Start();
  App shop = Open("shop");
  App rival = Open("rival");
  const auto change_hands = [&](const std::string& key) {
    EXPECT_EQ(Do(&rival, Register{"locks", key}), Error::kOk);
    EXPECT_EQ(Do(&rival, Unregister{"locks", key}), Error::kOk);
  };
  // The leader's lock has had as many holders, but not recently.
  Repeat(5, [&] { change_hands("leader"); });
  Pass(17'000);
  Repeat(5, [&] { change_hands("ledger"); });
  for (const std::string key : {"leader", "ledger"}) {
    Do(&shop, Register{"locks", key});
    Do(&rival, Claim{"locks", key, {}, key == "leader" ? 1U : 0U});
  }
  Pass(12'000);
  Do(&rival, EndProcess{});  // It times out, and tries again.
  EXPECT_EQ(Warnings(), "");
  Pass(2'000);
  Do(&rival, Claim{"locks", "ledger"});
  Pass(8'000);
  EXPECT_THAT(Warnings(),
              testing::MatchesRegex("stuck_lock: The lock locks/ledger [^\n]* "
                                    "shop@h has [^\n]*; 1 waiter [^\n]*\n"));
  EXPECT_THAT(Warnings('g'), HasSubstr("stuck_lock: A lock seems to"));
  Do(&rival, EndProcess{});  // Now it backs off for longer.
  Pass(12'000);
  EXPECT_EQ(Warnings(), "");
  Do(&rival, Claim{"locks", "ledger"});
  EXPECT_THAT(Warnings(), HasSubstr("stuck_lock: The lock locks/ledger"));
  Do(&shop, Unregister{"locks", "ledger"});
  Do(&shop, Claim{"locks", "ledger"});
  EXPECT_EQ(Warnings(), "");
}

TEST_F(SymptomsTest, AGrowingQueueIsStuckButStandbysAreNot) {
  Start();
  App holder = Open("holder");
  App waiter = Open("waiter");
  Do(&holder, Register{"locks", "leader"});
  Do(&holder, Register{"locks", "report"});
  for (uint32_t i = 1; i <= 9; ++i) {
    Do(&waiter, Claim{"locks", "leader", {}, i});
    Pass(i == 1 ? 25'000 : 1'100);
  }
  EXPECT_EQ(Warnings(), "");
  for (uint32_t i = 1; i <= 12; ++i) {
    if (i == 7) {
      EXPECT_EQ(Warnings(), "");
    }
    Do(&waiter, Claim{"locks", "report", {}, i});
    Pass(2'200);
  }
  EXPECT_THAT(Warnings(),
              testing::MatchesRegex("stuck_lock: The lock locks/report [^\n]*; "
                                    "12 waiters [^\n]*\n"));
  Pass(10'000);
  EXPECT_EQ(Warnings(), "");
}

TEST_F(SymptomsTest, ANameThatKeepsExpiringIsANoticeButDeduplicationIsNot) {
  Start();
  App front = Open("front");
  // A PUT that opens its session sends no keep-alive.
  const auto put = [&](const std::string& program, const std::string& key) {
    const ActFor open{.nonce = "the-session-name-of-" + program,
                      .ttl = raft::Millis(1'000),
                      .what = Register{"locks", key},
                      .identity = {"h", program}};
    EXPECT_EQ(Do(&front, open), Error::kOk);
  };
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(Summary().notices.empty());
    put("shop", "payments");
    put("dedup", std::to_string(i));
    Pass(2'000);
  }
  const TopSummary summary = Summary();
  EXPECT_TRUE(summary.warnings.empty());
  ASSERT_EQ(summary.notices.size(), 1U);
  EXPECT_EQ(summary.notices[0].kind(), "name_expires");
  EXPECT_THAT(summary.notices[0].text,
              ContainsRegex("locks/payments has expired 3 times.*shop@h"));
  EXPECT_TRUE(Summary('g').notices.empty());
  Pass(15'000);
  EXPECT_TRUE(Summary().notices.empty());
}

}  // namespace
}  // namespace raregistry::registry

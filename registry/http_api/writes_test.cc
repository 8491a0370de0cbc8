// Writes through the dispatchers of two nodes, against the state machine. The
// simulator (sim/workloads/http) adds concurrency, leases and lost connections.
#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <random>
#include <string>
#include <variant>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "registry/http_api/dispatcher.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry::writes_test {
namespace {

// Calls run one at a time, in the order in which they were started. A call that
// waits for changes stays open until RunWaits.
class TwoNodes : private RequestEntropy {
 public:
  struct Exchange {
    int status = 0;  // 0: no response yet
    std::string body;
    bool ended = false;  // of a stream
    std::optional<raft::Duration> silence_max;
  };

  explicit TwoNodes(raft::Version version = raft::kNewestVersion,
                    bool lease_only = false) {
    // What the nodes know may lag behind the cluster.
    const raft::Version actual = std::max(version, ActFor::kSince);
    state_.Apply(raft::Entry{.index = Revision(1),
                             .kind = raft::EntryKind::kVersion,
                             .payload = raft::Bytes(EncodeVersion(actual))});
    for (size_t i = 0; i < 2; ++i) {
      nodes_.emplace_back(static_cast<RequestEntropy*>(this), lease_only)
          .SetClusterVersion(version);
    }
    session_ = Apply({.operation = OpenSession{"both-nodes", {}}}).session;
  }

  HttpRequestId Start(const std::string& method, const std::string& target,
                      const std::string& body = "", size_t node = 0) {
    const HttpRequestId id(exchanges_.size() + 1);
    exchanges_[id];
    nodes_[node].OnRequest(id, {.method = method, .body = body},
                           *ParseTarget("/v1/" + target), now_);
    Run();
    return id;
  }
  Exchange Ask(const std::string& method, const std::string& target,
               const std::string& body = "", size_t node = 0) {
    return at(Start(method, target, body, node));
  }
  const Exchange& at(HttpRequestId id) const { return exchanges_.at(id); }

  void HalfClose(HttpRequestId id) {
    nodes_[0].OnHalfClose(id, now_);
    Run();
  }
  void Reset(HttpRequestId id) {
    nodes_[0].OnConnectionLost(id, now_);
    Run();
  }
  // Time passes, and every call that waits for changes reports none.
  void RunWaits(int64_t ms) {
    now_ = now_ + raft::Millis(ms);
    for (const auto& [node, call] : std::exchange(waits_, {})) {
      nodes_[node].OnCallResult(call, ReadReply{.revision = revision()}, now_);
    }
    Run();
  }

  CommandReply Do(Operation operation) {
    ++sequence_;
    return Apply({.session = session_,
                  .sequence = sequence_,
                  .acknowledged = sequence_,
                  .operation = std::move(operation)});
  }
  std::vector<Registration> Holders(const std::string& registry,
                                    const std::string& key) const {
    return state_.Read(Lookup{registry, key}).registrations;
  }
  Revision revision() const { return state_.applied(); }
  uint64_t sessions() const { return state_.session_count() - 1; }
  raft::Duration last_timeout() const { return last_timeout_; }
  uint64_t renewals() const { return renewals_; }

  // Chooses the failure of a call; kOk for none. A command that fails with
  // kOutcomeUnknown is applied.
  std::function<Error(const CallBody&)> failure = [](const CallBody&) {
    return Error::kOk;
  };

 private:
  std::string NewNonce() override {
    return absl::StrCat("nonce-of-", ++nonces_);
  }
  Secret NewSecret() override { return {}; }

  CommandReply Apply(Command command) {
    return state_.Apply(revision() + 1, std::move(command));
  }

  void Run() {
    for (bool busy = true; std::exchange(busy, false);) {
      for (size_t node = 0; node < nodes_.size(); ++node) {
        nodes_[node].OnTime(now_);
        for (const DispatcherEffect& effect : nodes_[node].TakeEffects()) {
          busy = true;
          Perform(node, effect);
        }
      }
    }
  }

  void Perform(size_t node, const DispatcherEffect& effect) {
    if (const auto* call = std::get_if<StartClusterCall>(&effect)) {
      last_timeout_ = call->timeout;
      const auto* read = std::get_if<ReadRequest>(&call->body);
      if (read != nullptr && std::holds_alternative<Changes>(read->operation)) {
        waits_.emplace_back(node, call->call);
      } else {
        nodes_[node].OnCallResult(call->call, Execute(call->body), now_);
      }
    } else if (const auto* sent = std::get_if<SendResponse>(&effect)) {
      exchanges_[sent->request] = {sent->response.status, sent->response.body};
    } else if (const auto* begun = std::get_if<BeginStream>(&effect)) {
      exchanges_[begun->request] = {begun->first.status, begun->first.body};
      exchanges_[begun->request].silence_max = begun->silence_max;
    } else if (const auto* end = std::get_if<EndStream>(&effect)) {
      exchanges_[end->request].ended = true;
    }
  }

  CallResult Execute(const CallBody& body) {
    const Error error = failure(body);
    if (const auto* operation = std::get_if<Operation>(&body)) {
      if (error == Error::kOk) return Do(*operation);
      if (error == Error::kOutcomeUnknown) Do(*operation);
      return Failure{.error = error};
    }
    if (error != Error::kOk) return Failure{.error = Error::kUnavailable};
    if (const auto* renewal = std::get_if<KeepAliveRequest>(&body)) {
      ++renewals_;
      return KeepAliveReply{state_.HasSession(renewal->session)
                                ? Error::kOk
                                : Error::kSessionExpired};
    }
    return state_.Read(std::get<ReadRequest>(body).operation);
  }

  StateMachine state_;
  std::deque<RequestDispatcher> nodes_;
  SessionId session_;
  Sequence sequence_;
  raft::Time now_ = raft::Time() + raft::Millis(1);
  std::map<HttpRequestId, Exchange> exchanges_;
  std::vector<std::pair<size_t, ClusterCallId>> waits_;
  raft::Duration last_timeout_;
  uint64_t nonces_ = 0;
  uint64_t renewals_ = 0;
};

bool Says(const TwoNodes::Exchange& exchange, int status,
          std::string_view text) {
  return exchange.status == status && exchange.body.find(text) != text.npos;
}

constexpr char kLockOfAnn[] = "names/locks/job?session=ann-session";
constexpr char kLockOfBob[] = "names/locks/job?session=bob-session";
std::string With(std::string_view target, std::string_view more) {
  return std::string(target) + std::string(more);
}

// Ann holds the lock, and Bob has a session.
void Prepare(TwoNodes* cluster) {
  ASSERT_EQ(cluster->Ask("PUT", With(kLockOfAnn, "&ttl=30s&create=unique"), "a")
                .status,
            200);
  ASSERT_EQ(cluster->Ask("PUT", "sessions/bob-session?ttl=30s").status, 200);
}

TEST(WritesTest, WrongKindChangesNothingAtAnyNode) {
  TwoNodes cluster;
  const std::string name = "names/dup/mine?session=ann-session&ttl=30s";
  ASSERT_EQ(cluster.Ask("PUT", name + "&create=duplicate", "old").status, 200);
  const auto before = cluster.Holders("dup", "mine");
  for (const size_t node : {0u, 1u}) {
    for (const char* value : {"old", "new"}) {
      EXPECT_TRUE(Says(cluster.Ask("PUT", name + "&create=unique", value, node),
                       409, "kind_mismatch"));
      EXPECT_EQ(cluster.Holders("dup", "mine"), before);
    }
  }
}

TEST(WritesTest, RepeatedPutWritesNothing) {
  TwoNodes cluster;
  const std::string put = With(kLockOfAnn, "&ttl=30s&create=unique");
  for (int i = 0; i < 2; ++i) cluster.Ask("PUT", put, "a");
  const Revision before = cluster.revision();
  EXPECT_EQ(cluster.Ask("PUT", put, "a").status, 200);
  EXPECT_EQ(cluster.revision(), before);
}

TEST(WritesTest, AHoldToleratesSilenceForItsLease) {
  for (const char* target :
       {"names/r/k?create=unique&hold", "sessions/ann-session?hold"}) {
    for (const auto& [ttl, ms] : {std::pair("&ttl=1s", 3'000),
                                  {"&ttl=7s", 7'000},
                                  {"", 10'000},
                                  {"&ttl=60s", 10'000}}) {
      TwoNodes cluster;
      const HttpRequestId hold = cluster.Start("PUT", With(target, ttl));
      EXPECT_EQ(cluster.at(hold).silence_max, raft::Millis(ms))
          << target << ttl;
    }
  }
}

// Each renewal is followed by a newline, which probes the client's machine.
TEST(WritesTest, ALongLeaseDoesNotDelayTheProbesOfAnUnnamedHold) {
  TwoNodes cluster;
  cluster.Start("PUT", "names/r/k?create=unique&hold&ttl=60s");
  const uint64_t before = cluster.renewals();
  for (int i = 0; i < 3; ++i) cluster.RunWaits(3'334);
  EXPECT_EQ(cluster.renewals(), before + 3);
}

TEST(WritesTest, RefusedHoldKeepsTheOtherNamesOfItsSession) {
  TwoNodes cluster;
  Prepare(&cluster);
  cluster.Ask("PUT", "names/locks/other?session=bob-session", "b");
  EXPECT_EQ(cluster.Ask("PUT", With(kLockOfBob, "&hold"), "b").status, 409);
  EXPECT_EQ(cluster.Holders("locks", "other").size(), 1u);
  EXPECT_EQ(cluster.Ask("PUT", "names/locks/job?hold", "c").status, 409);
  EXPECT_EQ(cluster.sessions(), 2u);
}

TEST(WritesTest, RefusedHoldLeavesTheSessionWithItsConnection) {
  TwoNodes cluster;
  Prepare(&cluster);
  const HttpRequestId first =
      cluster.Start("PUT", "names/locks/other?session=bob-session&hold", "b");
  EXPECT_EQ(cluster.Ask("PUT", With(kLockOfBob, "&hold"), "b").status, 409);
  cluster.HalfClose(first);
  EXPECT_TRUE(cluster.Holders("locks", "other").empty());
}

TEST(WritesTest, OnlyFinEndsANamedSession) {
  TwoNodes cluster;
  cluster.Reset(cluster.Start("PUT", "sessions/ann-session?hold"));
  EXPECT_EQ(cluster.sessions(), 1u);
  cluster.HalfClose(cluster.Start("PUT", "sessions/ann-session?hold&grace=1s"));
  EXPECT_EQ(cluster.sessions(), 1u);
  cluster.RunWaits(1'000);
  EXPECT_EQ(cluster.sessions(), 0u);
}

TEST(WritesTest, WithLeaseOnlyAHoldOutlivesItsConnection) {
  for (const auto close : {&TwoNodes::HalfClose, &TwoNodes::Reset}) {
    for (const std::string query :
         {"", "&session=bob-session", "&session=bob-session&grace=1s",
          "&session=bob-session&process=1"}) {
      SCOPED_TRACE(query);
      TwoNodes cluster(raft::kNewestVersion, /*lease_only=*/true);
      Prepare(&cluster);
      (cluster.*close)(cluster.Start("PUT", "names/locks/other?hold" + query));
      const uint64_t renewals = cluster.renewals();
      cluster.RunWaits(5'000);
      const std::vector<Registration> held = cluster.Holders("locks", "other");
      ASSERT_EQ(held.size(), 1u);
      EXPECT_EQ(cluster.renewals(), renewals);
      cluster.Ask("DELETE",
                  absl::StrCat("sessions/", held[0].pid.session.value()));
      EXPECT_TRUE(cluster.Holders("locks", "other").empty());
    }
  }
}

TEST(WritesTest, WithLeaseOnlyAClosedWaitEndsOnlyAnUnnamedSession) {
  TwoNodes cluster(raft::kNewestVersion, /*lease_only=*/true);
  Prepare(&cluster);
  const uint64_t sessions = cluster.sessions();
  cluster.HalfClose(cluster.Start("PUT", "names/locks/job?hold&wait=20s"));
  EXPECT_EQ(cluster.sessions(), sessions);
  cluster.Ask("PUT", "names/locks/other?session=bob-session");
  cluster.HalfClose(cluster.Start("PUT", With(kLockOfBob, "&hold&wait=20s")));
  EXPECT_EQ(cluster.Holders("locks", "other").size(), 1u);
}

TEST(WritesTest, HoldOfAProcessReleasesOnlyThatProcess) {
  TwoNodes cluster;
  Prepare(&cluster);
  const std::string other = "names/locks/other?session=bob-session";
  const HttpRequestId held =
      cluster.Start("PUT", other + "&process=1&hold", "b");
  cluster.HalfClose(
      cluster.Start("PUT", With(kLockOfBob, "&process=2&hold&wait=20s"), "b"));
  EXPECT_EQ(cluster.Holders("locks", "other").size(), 1u);
  cluster.Ask("DELETE", kLockOfAnn);
  EXPECT_TRUE(cluster.Holders("locks", "job").empty());

  cluster.Ask("PUT", With(kLockOfBob, "&process=3"), "b");
  cluster.HalfClose(held);
  EXPECT_TRUE(cluster.Holders("locks", "other").empty());
  EXPECT_EQ(cluster.Holders("locks", "job").size(), 1u);
}

TEST(WritesTest, CommandOfANewerVersionHasAShortTimeout) {
  TwoNodes cluster(ActFor::kSince);
  cluster.Ask("DELETE", kLockOfAnn);
  EXPECT_EQ(cluster.last_timeout(), kCallTimeout);
  cluster.Ask("DELETE", With(kLockOfAnn, "&process=1"));
  EXPECT_LT(cluster.last_timeout(), kCallTimeout);
  TwoNodes just_created(raft::kFirstVersion);
  just_created.Ask("DELETE", kLockOfAnn);
  EXPECT_GT(just_created.last_timeout(), cluster.last_timeout());
  EXPECT_LT(just_created.last_timeout(), kCallTimeout);
}

TEST(WritesTest, DeleteCancelsAWaitingPut) {
  for (const std::string process : {"", "&process=7"}) {
    TwoNodes cluster;
    Prepare(&cluster);
    const std::string bob = kLockOfBob + process;
    const HttpRequestId put = cluster.Start("PUT", bob + "&wait=60s", "b");
    cluster.RunWaits(10'000);
    EXPECT_EQ(cluster.at(put).status, 0);
    EXPECT_EQ(cluster.Ask("DELETE", bob, "", 1).status, 200);
    cluster.Ask("DELETE", kLockOfAnn);
    cluster.RunWaits(10'000);
    EXPECT_TRUE(Says(cluster.at(put), 409,
                     process.empty() ? "already_registered" : "conflict"));
    EXPECT_TRUE(cluster.Holders("locks", "job").empty());
  }
}

TEST(WritesTest, ReleasedProcessIsRefusedInEitherOrder) {
  TwoNodes cluster;
  cluster.Ask("PUT", "sessions/bob-session?ttl=30s");
  const std::string bob = With(kLockOfBob, "&process=1");
  EXPECT_EQ(cluster.Ask("DELETE", bob).status, 200);
  EXPECT_TRUE(Says(cluster.Ask("PUT", bob + "&create=unique", "b"), 409,
                   "\"detail\":\"process\""));
  EXPECT_EQ(
      cluster.Ask("PUT", With(kLockOfBob, "&process=2&create=unique"), "b")
          .status,
      200);
  EXPECT_EQ(cluster.Ask("DELETE", bob).status, 200);
  EXPECT_EQ(cluster.Holders("locks", "job").size(), 1u);
}

TEST(WritesTest, HalfClosedWaiterIsNotRenewed) {
  TwoNodes cluster;
  Prepare(&cluster);
  const HttpRequestId put =
      cluster.Start("PUT", With(kLockOfBob, "&wait=60s"), "b");
  cluster.HalfClose(put);
  const uint64_t before = cluster.renewals();
  cluster.Ask("DELETE", kLockOfAnn);
  cluster.RunWaits(1);
  EXPECT_EQ(cluster.at(put).status, 200);
  EXPECT_EQ(cluster.renewals(), before);
}

TEST(WritesTest, WaitingProcessDoesNotRenewItsSession) {
  TwoNodes cluster;
  Prepare(&cluster);
  const HttpRequestId put =
      cluster.Start("PUT", With(kLockOfBob, "&process=1&hold&wait=60s"), "b");
  const uint64_t before = cluster.renewals();
  for (int i = 0; i < 4; ++i) cluster.RunWaits(10'000);
  cluster.Ask("DELETE", kLockOfAnn);
  cluster.RunWaits(1);
  EXPECT_EQ(cluster.at(put).status, 200);
  EXPECT_EQ(cluster.renewals(), before);
}

TEST(WritesTest, LoserOfTheRaceForACounterLeavesNoSession) {
  TwoNodes cluster;
  cluster.failure = [&cluster](const CallBody& body) {
    if (std::holds_alternative<ActFor>(std::get<Operation>(body)) &&
        cluster.Holders("c", "n").empty()) {
      cluster.Do(Register{"c", "n", int64_t{10}});
    }
    return Error::kOk;
  };
  EXPECT_EQ(cluster.Ask("POST", "names/c/n?add=1&create&output=value").body,
            "11\n");
  EXPECT_EQ(cluster.sessions(), 0u);
}

TEST(WritesTest, CutOffNodeEndsAHoldAndLeavesTheRestOfTheLease) {
  TwoNodes cluster;
  const HttpRequestId hold =
      cluster.Start("PUT", "names/locks/job?hold&ttl=10s&create=unique", "a");
  // Renewals fail; a cleanup would succeed.
  cluster.failure = [](const CallBody& body) {
    return std::holds_alternative<Operation>(body) ? Error::kOk
                                                   : Error::kUnavailable;
  };
  cluster.RunWaits(9'499);
  EXPECT_FALSE(cluster.at(hold).ended);
  cluster.RunWaits(1);
  EXPECT_TRUE(cluster.at(hold).ended);
  EXPECT_EQ(cluster.Holders("locks", "job").size(), 1u);
}

TEST(WritesTest, LostSessionOfTheNodeIsNotTheClients) {
  TwoNodes cluster;
  cluster.failure = [](const CallBody&) { return Error::kSessionExpired; };
  EXPECT_EQ(cluster.Ask("PUT", "sessions/ann-session?ttl=30s").status, 503);
}

TEST(WritesTest, RefusesWhatMeansNothing) {
  TwoNodes cluster;
  for (const auto& [method, target] :
       std::vector<std::pair<std::string, std::string>>{
           {"DELETE", "names/r/k?force=false"},
           {"DELETE", "names/r/k?force=maybe"},
           {"DELETE", "names/r/k?force&process=1"},
           {"DELETE", "sessions/0"},
           {"DELETE", "sessions/12?process=1"},
           {"PUT", "names/r/k?hold=off"},
           {"PUT", "names/r/k?hold&process=1"},
           {"PUT", With(kLockOfAnn, "&hold&process=1&grace=1s")},
           {"PUT", With(kLockOfAnn, "&process=9007199254740992")},
           {"POST", With(kLockOfAnn, "&process=1&add=1&create")}}) {
    EXPECT_EQ(cluster.Ask(method, target).status, 400) << method << target;
  }
}

TEST(WritesTest, CounterIsNotCreatedForAnExpectedRevision) {
  TwoNodes cluster;
  EXPECT_EQ(cluster.Ask("POST", "names/c/n?add=1&create&expect=5").status, 404);
  EXPECT_TRUE(cluster.Holders("c", "n").empty());
}

void FailAtRandom(std::mt19937_64* draws, TwoNodes* cluster) {
  cluster->failure = [draws](const CallBody&) {
    const uint64_t fate = (*draws)() % 10;
    return fate == 0   ? Error::kUnavailable
           : fate == 1 ? Error::kOutcomeUnknown
                       : Error::kOk;
  };
}

// Through whichever nodes, and however often it is sent.
TEST(WritesTest, NumberedAdditionCountsOnceAndARefusalChangesNothing) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    std::mt19937_64 draws(seed);
    TwoNodes cluster;
    FailAtRandom(&draws, &cluster);
    for (int count = 1; count <= 10; ++count) {
      SCOPED_TRACE(absl::StrCat("seed ", seed, ", count ", count));
      TwoNodes::Exchange post;
      do {
        cluster.Ask("PUT", "sessions/client-one?ttl=30s", "", draws() % 2);
        const auto before = cluster.Holders("counters", "all");
        post = cluster.Ask(
            "POST",
            absl::StrCat("names/counters/all?add=1&create&output=value&session="
                         "client-one&sequence=",
                         count),
            "", draws() % 2);
        if (post.status != 200 && post.status != 504) {
          ASSERT_EQ(cluster.Holders("counters", "all"), before);
        }
      } while (post.status != 200);
      ASSERT_EQ(post.body, absl::StrCat(count, "\n"));
    }
  }
}

TEST(WritesTest, StatusTellsWhatHappenedToTheName) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    std::mt19937_64 draws(seed);
    TwoNodes cluster;
    FailAtRandom(&draws, &cluster);
    for (int i = 0; i < 40; ++i) {
      SCOPED_TRACE(absl::StrCat("seed ", seed, ", request ", i));
      const std::string client = absl::StrCat("client-", draws() % 3);
      const std::string name = "names/r/key?session=" + client;
      const std::string value = absl::StrCat(client, draws() % 2);
      const bool put = draws() % 3 != 0;
      const char* kind = draws() % 2 == 0 ? "unique" : "duplicate";
      const char* ttl = draws() % 4 == 0 ? "" : "&ttl=30s";
      const size_t node = draws() % 2;
      const auto before = cluster.Holders("r", "key");
      const int status =
          (put ? cluster.Ask("PUT", absl::StrCat(name, "&create=", kind, ttl),
                             value, node)
               : cluster.Ask("DELETE", name, "", node))
              .status;
      const auto after = cluster.Holders("r", "key");
      if (status == 200) {
        ASSERT_EQ(std::ranges::count(after, Value(value), &Registration::value),
                  put ? 1 : 0);
      } else if (status != 504) {
        ASSERT_EQ(after, before);
      }
    }
  }
}

}  // namespace
}  // namespace raregistry::registry::writes_test

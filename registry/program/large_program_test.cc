// A Program with many names, holders or monitors, 80 ms away from a real Node.
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "raregistry/registry/meters/top.pb.h"
#include "registry/node/testing/node_harness.h"
#include "registry/program/program.h"

namespace raregistry::registry {
namespace {

class LargeProgramTest : public testing::Test {
 protected:
  static constexpr raft::Duration kRoundTrip = raft::Millis(80);
  static constexpr int kRoundsPerLease = 125;
  // Keeps the program's requests apart from those of the harness.
  static constexpr uint64_t kFirstRequest = uint64_t{1} << 40;

  explicit LargeProgramTest(const Limits& limits = {},
                            raft::Versions versions = raft::kNewestVersions,
                            raft::Behavior behavior = {})
      : world_(1, limits, versions, behavior) {
    world_.Leader();
    world_.Run(raft::Millis(500));  // the cluster version rises
    other_ = world_.Open(0, raft::Duration(0));
    Write(CreateRegistry{"u", RegistryKind::kUnique});
    Write(CreateRegistry{"d", RegistryKind::kDuplicate});
    Do(raft::Tick{world_.now()});
  }

  static ProgramOptions DistantOptions() {
    return {.client = {.endpoints = {"a:1"},
                       .nonce = "nonce-of-one-life",
                       .learn_members = false}};
  }

  // A command of another client, which is beside the node.
  CommandReply Write(Operation operation, SessionId session = {}) {
    session = session == SessionId() ? other_ : session;
    const Sequence sequence = ++sequences_[session];
    world_.Step(
        0, ClientReceived{
               ConnectionId(9),
               {kFirstRequest - 1,
                CommandRequest{raft::Bytes(EncodeCommand(
                    {session, sequence, sequence, std::move(operation)}))}}});
    world_.Settle();
    responses_.merge(world_.TakeAnswers(kFirstRequest));
    return std::get<CommandReply>(
        world_.TakeAnswers(kFirstRequest - 1).begin()->second);
  }
  void Do(ProgramEvent event) {
    ProgramEffects effects;
    program_.Step(std::move(event), &effects);
    for (ProgramEffect& effect : effects) {
      if (const auto* open = std::get_if<OpenLink>(&effect)) {
        dials_.push_back(open->link);
      } else if (auto* send = std::get_if<SendRequest>(&effect)) {
        send->request.id += kFirstRequest;
        link_of_[send->request.id] = send->link;
        requests_.push_back(std::move(*send));
      } else {
        told_.push_back(std::move(effect));
      }
    }
  }
  void RoundTrip() {
    ++rounds_;
    for (SendRequest& send : std::exchange(requests_, {})) {
      ++sent_;
      world_.Step(0, ClientReceived{ConnectionId(100 + send.link.value()),
                                    std::move(send.request)});
    }
    world_.Run(kRoundTrip);
    Do(raft::Tick{world_.now()});
    for (const LinkId link : std::exchange(dials_, {})) Do(LinkOpened{link});
    responses_.merge(world_.TakeAnswers(kFirstRequest));
    std::vector<std::pair<uint64_t, ResponseBody>> arrived;
    for (auto& [id, body] : std::exchange(responses_, {})) {
      const bool overtakes =
          reads_overtake_ && std::holds_alternative<ReadReply>(body);
      arrived.emplace(overtakes ? arrived.begin() : arrived.end(), id,
                      std::move(body));
    }
    for (auto& [id, body] : arrived) {
      Do(ResponseReceived{link_of_.at(id),
                          {id - kFirstRequest, std::move(body)}});
    }
  }
  void Run(int rounds) {
    while (rounds-- > 0) RoundTrip();
  }
  // Returns the number of round trips until so many effects have occurred.
  template <typename Effect>
  int RoundsUntil(size_t count) {
    const int begun = rounds_;
    while (Told<Effect>().size() < count && rounds_ < begun + 1'000) {
      RoundTrip();
    }
    return rounds_ - begun;
  }
  template <typename Effect>
  std::vector<const Effect*> Told() const {
    std::vector<const Effect*> found;
    for (const ProgramEffect& effect : told_) {
      if (const auto* one = std::get_if<Effect>(&effect)) found.push_back(one);
    }
    return found;
  }
  const ViewUpdate* Listed() const {
    for (const ViewResponse* response : Told<ViewResponse>()) {
      if (response->news.has_value()) return &*response->news;
    }
    return nullptr;
  }

  static std::string KeyOf(uint64_t i) { return "k" + std::to_string(i); }
  void HoldMany(uint64_t count) {
    for (uint64_t i = 1; i <= count; ++i) Hold(i);
  }
  void Hold(uint64_t i, const std::string& registry = "u") {
    Do(HoldName{.held = HeldId(i),
                .registry = registry,
                .key = KeyOf(i),
                .deadline = raft::Time::Never()});
  }
  size_t RequestsOfSecondHold() {
    Hold(1);
    Run(10);
    const size_t before = sent_;
    Hold(2);
    Run(10);
    EXPECT_EQ(Told<NameHeld>().size(), 2U);
    return sent_ - before;
  }
  // Afterward, the program knows "u" as unique, and holds no name.
  void HoldAndRelease() {
    Hold(1);
    Run(10);
    Do(ReleaseName{HeldId(1)});
    Run(2);
    told_.clear();
  }
  void Recreate(RegistryKind kind) {
    ASSERT_EQ(Write(DropRegistry{"u"}).error, Error::kOk);
    Write(CreateRegistry{"u", kind});
  }
  // The node executes the only waiting request, and its link then breaks.
  void LoseResponse() {
    ASSERT_EQ(requests_.size(), 1U);
    const SendRequest send = std::exchange(requests_, {}).front();
    world_.Step(
        0, ClientReceived{ConnectionId(100 + send.link.value()), send.request});
    world_.Settle();
    Do(LinkClosed{send.link});
  }
  void Monitor(uint64_t id, Revision token) {
    Do(WatchNames{.view = ViewId(id),
                  .registry = "d",
                  .kind = RegistryKind::kDuplicate,
                  .range = KeyRange::OfKey("pool"),
                  .until_gone = token,
                  .follows_updates = true});
  }
  void ExpectAllServers(size_t count, size_t address_bytes) {
    for (size_t i = 0; i < count; ++i) {
      const SessionId session = world_.Open(0, raft::Duration(0));
      Write(SetHost{std::string(address_bytes, 'h')}, session);
      Write(Register{"d", "pool", "", 1}, session);
    }
    Do(AskAboutName{.question = QuestionId(1),
                    .registry = "d",
                    .kind = RegistryKind::kDuplicate,
                    .key = "pool",
                    .body = ReadOperation(Lookup{"d", "pool"}),
                    .deadline = world_.now() + raft::Millis(400),
                    .all_holders = true});
    EXPECT_LE(RoundsUntil<RequestCompleted>(1), 12);
    const auto& all =
        std::get<ReadReply>(Told<RequestCompleted>().at(0)->result);
    EXPECT_EQ(all.registrations.size(), count);
    EXPECT_EQ(all.hosts.size(), count);
  }

  NodeHarness world_;
  Program program_{DistantOptions(), raft::Time(0)};
  SessionId other_;
  int rounds_ = 0;
  size_t sent_ = 0;              // requests of the program
  bool reads_overtake_ = false;  // as when commands wait for a disk
  std::vector<SendRequest> requests_;
  std::map<uint64_t, ResponseBody> responses_;
  ProgramEffects told_;

 private:
  std::map<SessionId, Sequence> sequences_;
  std::vector<LinkId> dials_;
  std::map<uint64_t, LinkId> link_of_;
};

TEST_F(LargeProgramTest, AHoldIsOneRequestAmongManyRegistries) {
  for (uint64_t i = 0; i < 500; ++i) Write(CreateRegistry{KeyOf(i)});
  EXPECT_EQ(RequestsOfSecondHold(), 1U);
}

class OmittedKindsTest : public LargeProgramTest {
 protected:
  OmittedKindsTest()
      : LargeProgramTest({}, raft::kNewestVersions,
                         raft::Behavior(raft::Release::k1_5)) {}
};

TEST_F(OmittedKindsTest, AHoldAlsoListsTheRegistries) {
  EXPECT_EQ(RequestsOfSecondHold(), 2U);
}

class FirstHoldTest : public LargeProgramTest {
 protected:
  FirstHoldTest() { reads_overtake_ = true; }
  uint64_t entries() { return world_.node(0).state().applied() - before_; }

  const Revision before_ = world_.node(0).state().applied();
};

// The first round trip opens the connection.
TEST_F(FirstHoldTest, AnExistingRegistryIsNotCreated) {
  HoldMany(3);
  EXPECT_EQ(RoundsUntil<NameHeld>(3), 3);
  EXPECT_EQ(entries(), 1U + 3U);
}

TEST_F(FirstHoldTest, AMissingRegistryCostsOnlyItsCreation) {
  Hold(1, "new");
  EXPECT_EQ(RoundsUntil<NameHeld>(1), 4);
  EXPECT_EQ(entries(), 3U);
}

TEST_F(FirstHoldTest, ALateKindChangesNothing) {
  reads_overtake_ = false;
  Hold(1);
  EXPECT_EQ(RoundsUntil<NameHeld>(1), 4);
  EXPECT_EQ(entries(), 3U);
}

TEST_F(FirstHoldTest, NothingIsRegisteredInTheOtherKind) {
  Hold(1, "d");
  Run(10);
  EXPECT_EQ(Told<NameLost>().at(0)->error, Error::kKindMismatch);
  EXPECT_EQ(entries(), 2U);  // OpenSession and CreateRegistry
}

TEST_F(LargeProgramTest, AListOfAKnownRegistryIsOneRequest) {
  HoldAndRelease();
  const size_t before = sent_;
  Hold(2);
  Do(WatchNames{.view = ViewId(1),
                .registry = "u",
                .kind = RegistryKind::kUnique,
                .once = true});
  Run(10);
  ASSERT_NE(Listed(), nullptr);
  EXPECT_EQ(Listed()->changes.size(), 1U);
  EXPECT_EQ(sent_ - before, 2U);  // Register and List
}

TEST_F(LargeProgramTest, AResponseRevealsThatTheKindHasChanged) {
  HoldAndRelease();
  Recreate(RegistryKind::kDuplicate);
  Hold(2);
  EXPECT_EQ(RoundsUntil<NameLost>(1), 1);
  EXPECT_EQ(Told<NameLost>().at(0)->error, Error::kKindMismatch);
  Run(2);
  EXPECT_TRUE(Told<NameHeld>().empty());
  EXPECT_EQ(world_.node(0).state().registration_count(), 0U);
}

TEST_F(LargeProgramTest, AKeptReplyDoesNotCountInANewerRegistry) {
  HoldAndRelease();
  Recreate(RegistryKind::kDuplicate);
  Hold(2);
  LoseResponse();
  ASSERT_EQ(Write(Unregister{"u", KeyOf(2), 0, /*any_owner=*/true}).removed,
            1U);
  Recreate(RegistryKind::kUnique);
  Write(Register{"u", KeyOf(2), ""});
  Run(10);
  EXPECT_TRUE(Told<NameHeld>().empty());
  EXPECT_EQ(Told<NameLost>().at(0)->error, Error::kAlreadyRegistered);
}

TEST_F(LargeProgramTest, NamesAreRegisteredAndReleasedInAPipeline) {
  HoldMany(10'000);
  EXPECT_LE(RoundsUntil<NameHeld>(10'000), 40);
  for (uint64_t i = 1; i <= 10'000; ++i) Do(ReleaseName{HeldId(i)});
  Run(15);
  EXPECT_EQ(world_.node(0).state().registration_count(), 0U);
}

TEST_F(LargeProgramTest, RemovalsAreNoticedWithinALeaseAndCostOnlyThemselves) {
  HoldMany(1'000);
  RoundsUntil<NameHeld>(1'000);
  for (uint64_t i = 500; i < 1'000; i += 50) {
    Write(Unregister{.registry = "u", .key = KeyOf(i), .any_owner = true});
  }
  const size_t before = sent_;
  EXPECT_LE(RoundsUntil<NameLost>(10), kRoundsPerLease / 2);
  Run(kRoundsPerLease);
  EXPECT_EQ(Told<NameLost>().size(), 10U);
  EXPECT_LE(sent_ - before, 40U);
}

class ProgramOfAnOlderClusterTest : public LargeProgramTest {
 protected:
  ProgramOfAnOlderClusterTest()
      : LargeProgramTest({}, {raft::Version(5), raft::Version(5)}) {}
};

TEST_F(ProgramOfAnOlderClusterTest, ChecksOneNameWithEachKeepAlive) {
  HoldMany(2);
  RoundsUntil<NameHeld>(2);
  Write(Unregister{.registry = "u", .key = KeyOf(2), .any_owner = true});
  EXPECT_LE(RoundsUntil<NameLost>(1), kRoundsPerLease);
}

TEST_F(LargeProgramTest, AllOf1800ServersAreFound) {
  ExpectAllServers(1'800, 15);
}

// The six pages take longer than the timeout.
TEST_F(LargeProgramTest, ServersWithTheLongestAddressesAreFound) {
  ExpectAllServers(2'400, kHostBytesMax);
}

TEST_F(LargeProgramTest, HoldersBeyondTheLimitOfALookupAreFound) {
  for (uint64_t i = 1; i <= 20; ++i) {
    Write(Register{"d", "pool", std::string(kValueBytesMax, 'v'), i});
  }
  Do(AskAboutName{.question = QuestionId(1),
                  .registry = "d",
                  .kind = RegistryKind::kDuplicate,
                  .key = "pool",
                  .body = ReadOperation(Lookup{"d", "pool"}),
                  .deadline = world_.now() + raft::Millis(5'000),
                  .all_holders = true});
  RoundsUntil<RequestCompleted>(1);
  EXPECT_EQ(std::get<ReadReply>(Told<RequestCompleted>().at(0)->result)
                .registrations.size(),
            20U);
}

TEST_F(LargeProgramTest, AHundredThousandNamesAreListedInFewRoundTrips) {
  for (uint64_t i = 0; i < 100'000; ++i) Write(Register{"u", KeyOf(i), "v"});
  Do(WatchNames{.view = ViewId(1), .registry = "u", .once = true});
  Run(22);
  ASSERT_NE(Listed(), nullptr);
  EXPECT_EQ(Listed()->changes.size(), 100'000U);
}

TEST_F(LargeProgramTest, MonitorsOfAKeyShareOneCopyAndOneWatch) {
  std::vector<Revision> tokens;
  for (uint64_t i = 1; i <= 1'000; ++i) {
    tokens.push_back(Write(Register{"d", "pool", "", i}).revision);
  }
  for (uint64_t i = 1; i <= 1'000; ++i) Monitor(i, tokens[i - 1]);
  Run(30);
  EXPECT_LE(program_.entries(), 2'010U);
  EXPECT_EQ(world_.node(0).watchers(), 1U);

  // The holder 5 updates its value, and the holder 7 leaves.
  Write(Register{"d", "pool", "new", 5 + kSecondProcess});
  Write(EndProcess{5});
  Write(EndProcess{7});
  Run(3);
  ASSERT_EQ(Told<RegistrationGone>().size(), 1U);
  EXPECT_EQ(Told<RegistrationGone>()[0]->view, ViewId(7));

  // These join late: an ended holder, the updated one, and a token of nobody.
  Monitor(1'001, tokens[6]);
  Monitor(1'002, tokens[4]);
  Monitor(1'003, Revision(1'000'000));
  Run(kRoundsPerLease / 2);
  ASSERT_EQ(Told<RegistrationGone>().size(), 3U);
  EXPECT_EQ(
      Told<RegistrationGone>()[2]->change.value_or(RegistrationChange()).gone,
      Reason::kProcessEnded);
  EXPECT_EQ(Told<RegistrationGone>()[1]->view, ViewId(1'003));

  Write(EndSession{});
  Run(5);
  std::set<ViewId> ended;
  for (const auto* gone : Told<RegistrationGone>()) ended.insert(gone->view);
  EXPECT_EQ(ended.size(), 1'003U);
  EXPECT_EQ(program_.entries(), 0U);
  EXPECT_EQ(world_.node(0).watchers(), 0U);
}

class ProgramWithShortHistoryTest : public LargeProgramTest {
 protected:
  ProgramWithShortHistoryTest() : LargeProgramTest({.history_changes = 4}) {}
};

TEST_F(ProgramWithShortHistoryTest, AReloadTellsAnUpdateFromAnEnd) {
  Monitor(1, Write(Register{"d", "pool", "", 1}).revision);
  Monitor(2, Write(Register{"d", "pool", "", 2}).revision);
  Run(10);
  Write(Register{"d", "pool", "", 3});  // ends the waiting request
  Write(Register{"d", "pool", "new", 1 + kSecondProcess});
  Write(EndProcess{1});
  Write(EndProcess{2});
  for (uint64_t i = 10; i < 30; ++i) Write(Register{"d", "pool", "", i});
  Run(10);
  ASSERT_EQ(Told<RegistrationGone>().size(), 1U);
  EXPECT_EQ(Told<RegistrationGone>()[0]->view, ViewId(2));
}

TEST_F(LargeProgramTest, FinishedWaitsLeaveNoWatchAtTheNode) {
  Write(Register{"u", "held", "v"});
  for (const auto& [id, key] : {std::pair(1, "held"), std::pair(2, "free")}) {
    Do(WatchNames{.view = ViewId(id),
                  .registry = "u",
                  .range = KeyRange::OfKey(key),
                  .until_found = true});
  }
  Do(HoldName{.held = HeldId(1),
              .registry = "u",
              .key = "held",
              .deadline = world_.now() + raft::Millis(1'000),
              .lock = true,
              .waits = true});
  Run(10);
  EXPECT_EQ(world_.node(0).watchers(), 2U);  // for "free", and for the lock
  Do(EndView{ViewId(1)});
  Do(EndView{ViewId(2)});
  RoundsUntil<NameLost>(1);
  Run(2);
  EXPECT_EQ(world_.node(0).watchers(), 0U);
  EXPECT_EQ(program_.client().unfinished_calls(), 0U);
}

TEST_F(LargeProgramTest, ACanceledMonitorLeavesNothingInAnyPhase) {
  const Revision token = Write(Register{"d", "pool", "", 1}).revision;
  // The client must not need a response for that, because of outages.
  for (int rounds = 0; rounds < 8; ++rounds) {
    Monitor(1 + rounds, token);
    Run(rounds);
    Do(EndView{ViewId(1 + rounds)});
    EXPECT_EQ(program_.entries(), 0U) << rounds;
    EXPECT_LE(program_.names().entries(), 2U) << "only the registries' kinds";
    EXPECT_EQ(program_.client().unfinished_calls(), 0U) << rounds;
    Run(2);
    EXPECT_EQ(world_.node(0).watchers(), 0U) << rounds;
  }
  Write(EndSession{});
  Run(5);
  EXPECT_TRUE(Told<RegistrationGone>().empty());
}

TEST_F(LargeProgramTest, ViewsThatEndDuringAnOutageLeaveNothing) {
  for (uint64_t id = 1; id <= 10; ++id) {
    Do(WatchNames{
        .view = ViewId(id), .registry = "u", .kind = RegistryKind::kUnique});
    Do(EndView{ViewId(id)});
  }
  EXPECT_EQ(program_.entries() + program_.names().entries(), 0U);
  EXPECT_EQ(program_.client().unfinished_calls(), 0U);
}

class ReportingHostTest : public LargeProgramTest {
 protected:
  ReportingHostTest() {
    ProgramOptions options = DistantOptions();
    options.actors.reports = true;
    program_ = Program(options, world_.now());
    Do(HostActors{.host = ActorHostId(1), .type = "rooms", .durable = true});
  }

  // Removes the reports from the network, and returns their number.
  size_t LoseReports(int rounds, bool has_leader) {
    size_t reports = 0;
    while (rounds-- > 0) {
      if (!Told<Listen>().empty()) Do(Listening{"h:1"});
      told_.clear();
      reports += std::erase_if(requests_, [](const SendRequest& send) {
        const auto* status = std::get_if<StatusRequest>(&send.request.body);
        return status != nullptr && !status->host_report.empty();
      });
      if (!has_leader) {
        for (const SendRequest& send : std::exchange(requests_, {})) {
          responses_.emplace(send.request.id, Failure{Error::kUnavailable});
        }
      }
      RoundTrip();
      closed_links_ += Told<CloseLink>().size();
    }
    return reports;
  }

  size_t closed_links_ = 0;
};

TEST_F(ReportingHostTest, ALostReportIsNeitherRepeatedNorTakenForSilence) {
  EXPECT_EQ(LoseReports(2 * kRoundsPerLease, /*has_leader=*/true), 1U);
  EXPECT_EQ(closed_links_, 0U);
}

TEST_F(ReportingHostTest, ReportsContinueWithoutALeader) {
  LoseReports(kRoundsPerLease, /*has_leader=*/true);
  LoseReports(2 * kRoundsPerLease, /*has_leader=*/false);
  EXPECT_GE(LoseReports(2 * kRoundsPerLease, /*has_leader=*/false), 3U);
}

class ReportingCallerTest : public LargeProgramTest {
 protected:
  ReportingCallerTest() {
    ProgramOptions options = DistantOptions();
    options.actors.reports = true;
    program_ = Program(options, world_.now());
  }

  // Starts `call`, if there is one, in each round. Returns the reports.
  std::vector<top::CallerReport> Reports(int rounds, StartMessage call = {}) {
    std::vector<top::CallerReport> reports;
    while (rounds-- > 0) {
      call.message = MessageId(rounds_ + 1);
      call.deadline = world_.now() + raft::Millis(500);
      if (!call.key.empty()) Do(call);
      for (const SendRequest& send : requests_) {
        const auto* status = std::get_if<StatusRequest>(&send.request.body);
        if (status == nullptr) continue;
        EXPECT_TRUE(
            reports.emplace_back().ParseFromString(status->caller_report));
      }
      RoundTrip();
    }
    return reports;
  }
};

TEST_F(ReportingCallerTest, ReportsOnlyWhileCallsKeepFailing) {
  const StartMessage call{.registry = "u", .key = "absent"};
  EXPECT_EQ(Reports(kRoundsPerLease * 3 / 4, call).size(), 0U);
  auto reports = Reports(kRoundsPerLease, call);
  ASSERT_EQ(reports.size(), 2U);
  EXPECT_EQ(reports[0].failing().at(0).key(), "absent");
  reports = Reports(2 * kRoundsPerLease);
  ASSERT_FALSE(reports.empty());
  EXPECT_EQ(reports.back().failing_size(), 0);
  EXPECT_EQ(Reports(kRoundsPerLease).size(), 0U);
}

TEST_F(ReportingCallerTest, AReportHasTheHostsExplanation) {
  Do(FailureExplained{"no program hosts this type (and why)"});
  const auto reports =
      Reports(kRoundsPerLease, {.registry = "u", .key = "k", .method = "Put"});
  EXPECT_EQ(reports.at(0).failing().at(0).error_text(),
            "no program hosts this type (and why)");
}

TEST_F(ReportingCallerTest, CountsTheDenialsOfARelay) {
  for (const auto& method :
       {std::optional<std::string>(), std::optional<std::string>("Put")}) {
    const auto reports = Reports(
        2 * kRoundsPerLease,
        {.registry = "u", .key = "k", .method = method, .denied = true});
    ASSERT_FALSE(reports.empty());
    const top::FailingCalls& calls = reports.back().failing().at(0);
    EXPECT_EQ(calls.method(), method.value_or(""));
    EXPECT_EQ(static_cast<Error>(calls.error()), Error::kPermissionDenied);
  }
}

}  // namespace
}  // namespace raregistry::registry

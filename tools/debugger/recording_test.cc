// Three members of release 2 were recorded: a lease ran out, then all stopped.
#include "tools/debugger/recording.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/debugger/clock_position.h"
#include "tools/debugger/reconstruction.h"
#include "tools/debugger/show.h"

namespace raregistry::tools {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

MemberTrace Read(int member) {
  const std::string path =
      absl::StrCat("testdata/traces/v2/n", member, ".trace");
  std::ifstream file(path, std::ios::binary);
  return {.path = path, .bytes = {std::istreambuf_iterator<char>(file), {}}};
}

Recording AllMembers() {
  std::vector<MemberTrace> lives;
  for (const int member : {2, 3, 1}) lives.push_back(Read(member));
  return Recording(std::move(lives));
}

std::vector<std::string> StoryOf(const Run& run) {
  std::vector<std::string> told;
  Walk(run, {}, [&](const Stop& stop) {
    for (const RunEvent& turned : stop.story) {
      told.push_back(ToString(turned.place) + " " + turned.text);
    }
    return true;
  });
  return told;
}

TEST(Recording, MembersInTheOrderOfCause) {
  const Recording recording = AllMembers();
  EXPECT_TRUE(recording.as_recorded());
  EXPECT_EQ(recording.voters(), 3u);
  EXPECT_THAT(
      StoryOf(recording),
      ElementsAre("n3:41 n3 leads term 1",
                  "n3:374 services/db is free: the lease of session 6 ran out",
                  "n3:458 n3 loses n1 and n2; they stopped",
                  "n3:458 no majority: 1 of 3 members. Nothing is committed "
                  "from here on",
                  "n3:511 n3 does not lead any more: it hears no majority"));
}

// Nothing arrives before it was sent, and what arrived is known on both sides.
TEST(Recording, MessagesFindTheirOtherEnd) {
  const Recording recording = AllMembers();
  std::map<Place, raft::Time> seen;
  size_t arrived = 0;
  size_t unknown = 0;
  Walk(recording, {}, [&](const Stop& stop) {
    seen[stop.turn.place] = stop.turn.at;
    for (const Item& item : stop.turn.in) {
      if (item.kind != ItemKind::kMessage) continue;
      ++arrived;
      unknown += !item.other.valid();
      if (item.other.valid()) {
        EXPECT_TRUE(seen.contains(item.other)) << ToString(stop.turn.place);
      }
    }
    return true;
  });
  EXPECT_GT(arrived, 100u);
  EXPECT_EQ(unknown, 0u);
}

// The clocks of two machines differ by the time since their starts.
TEST(Recording, ClocksOfSeveralMachines) {
  const raft::Duration hour = raft::Millis(3'600'000);
  MessageMatcher matcher;
  // n1 sends at 5 s and n2 gets it an hour and 100 us later by its clock; back
  // it takes as long.
  const raft::NodeId n1{1, 1};
  const raft::NodeId n2{2, 1};
  const raft::Message there = raft::Heartbeat{.term = raft::Term(1)};
  const raft::Message back = raft::HeartbeatReply{.term = raft::Term(1)};
  const raft::Time sent(5'000'000);
  matcher.OnStep({n1, 1}, sent, raft::Flush{}, {raft::Send{n2, there}});
  matcher.OnStep({n2, 1}, sent + hour + raft::Micros(100),
                 raft::Receive{.from = n1, .message = there, .versions = {}},
                 {raft::Send{n1, back}});
  matcher.OnStep({n1, 2}, sent + raft::Micros(200),
                 raft::Receive{.from = n2, .message = back, .versions = {}},
                 {});
  const MessageMatcher::Clocks clocks = matcher.Align();
  EXPECT_EQ(clocks.ahead.at(n2), hour);
  EXPECT_EQ(clocks.error, raft::Micros(100));
}

TEST(Recording, OneMemberAlone) {
  const Recording recording({Read(1)});
  EXPECT_THAT(StoryOf(recording),
              testing::Contains(testing::HasSubstr("services/db is free")));
}

size_t CountLost(const Run& run) {
  size_t lost = 0;
  Walk(run, {}, [&](const Stop& stop) {
    lost += std::ranges::count_if(stop.turn.out, &Item::lost);
    return true;
  });
  return lost;
}

TEST(Recording, AMessageIsNotLostIfItsReceiverWasNotRecorded) {
  EXPECT_EQ(CountLost(Recording({Read(3)})), 0u);
  MemberTrace half = Read(1);
  half.bytes.resize(half.bytes.size() / 2);
  EXPECT_EQ(CountLost(Recording({half, Read(3)})), 0u);
}

raft::Message Beat(uint64_t round) {
  return raft::Heartbeat{.term = raft::Term(1), .round = raft::Round(round)};
}

TEST(Recording, FollowersAreAlignedWithoutTheirLeader) {
  MessageMatcher matcher;
  const auto hear = [&](uint8_t slot, uint64_t round, int64_t seconds) {
    matcher.OnStep({{slot, 1}, round}, raft::Time(seconds * 1'000'000),
                   raft::Receive{{3, 1}, Beat(round), {}}, {});
  };
  hear(1, 6, 1);
  hear(1, 7, 5);
  hear(2, 6, 12);  // This recording begins later in round 6.
  hear(2, 7, 13);
  EXPECT_EQ(matcher.Align().ahead.at({2, 1}), raft::Millis(8'000));
}

TEST(Recording, IdenticalMessagesAreMatchedByTheirTimes) {
  const raft::NodeId n1{1, 1};
  const raft::NodeId n2{2, 1};
  const raft::Time first(1'000'000);
  const raft::Time second(2'000'000);
  MessageMatcher matcher;
  const auto exchange = [&](Place place, raft::Time at, raft::NodeId peer) {
    matcher.OnStep(place, at, raft::Receive{peer, Beat(1), {}},
                   {raft::Send{peer, Beat(1)}});
  };
  exchange({n1, 1}, first, n2);
  exchange({n1, 2}, second, n2);
  exchange({n2, 1}, second, n1);
  matcher.UseTimes(matcher.Align(), {{n1, {first}}, {n2, {second}}});
  const auto matches = matcher.Match();
  EXPECT_EQ(matches.at(n2).sent[0].step, 2u);
  EXPECT_EQ(matches.at(n2).arrived[0].step, 2u);
}

// Reads the files whose names contain `part`.
Recording Failover(const std::string& release, const std::string& part = "") {
  std::vector<MemberTrace> lives;
  for (const auto& entry : std::filesystem::directory_iterator(
           "testdata/traces/failover/" + release)) {
    const std::string name = entry.path().filename();
    if (name.find(part) == std::string::npos) continue;
    std::ifstream file(entry.path(), std::ios::binary);
    lives.push_back(
        {.path = name, .bytes = {std::istreambuf_iterator<char>(file), {}}});
  }
  return Recording(std::move(lives));
}

TEST(Recording, TheStoryHasEvictionsKillsAndActions) {
  const std::string story = absl::StrJoin(StoryOf(Failover("1.5")), "\n");
  for (const char* text :
       {"a client transfers the leadership to n1\n",
        "(registryctl on ops) evicts session 9\n",
        "s/job is free: session 9 (billing on web1) was evicted\n",
        "deletes the record s/k1\n",
        "deletes the record s/k6; that makes 6 such actions",
        "drops the registry s, which fails: conflict\n",
        "n2 loses n1, whose trace ends here: killed\n"}) {
    EXPECT_THAT(story, HasSubstr(text));
    EXPECT_EQ(story.find(text), story.rfind(text)) << text;
  }
  EXPECT_THAT(story, Not(HasSubstr("deletes the record s/k5")));
  EXPECT_THAT(story, Not(HasSubstr("n1 loses")));
  EXPECT_THAT(story, Not(HasSubstr("private")));
  EXPECT_THAT(StoryOf(Failover("1.5", "n3")),
              testing::Contains(HasSubstr("s/k1 (result not recorded)")));
}

TEST(Recording, AShortFreezeBeginsWithTheFirstMessageThatWaited) {
  const Recording recording = Failover("1.7-freeze");
  EXPECT_THAT(StoryOf(recording),
              testing::Contains(HasSubstr("did not run for 1.175s")).Times(2));
  const std::string scenario = Reconstruct(recording, {}, "").scenario;
  for (const char* victim : {"follower", "follower2"}) {
    EXPECT_THAT(scenario,
                testing::ContainsRegex(absl::StrCat(
                    "Pause victim=", victim, " length_us=1175...  # a guess")));
  }
  EXPECT_THAT(Reconstruct(Failover("1.5"), {}, "").scenario,
              Not(HasSubstr("Pause victim=")));
}

TEST(Recording, TheStoryHasRestarts) {
  EXPECT_THAT(StoryOf(Failover("1.5")),
              testing::Contains(HasSubstr("n1 starts again, after 1.135s")));
  EXPECT_THAT(StoryOf(Failover("1.5", "asked")),
              testing::Contains(HasSubstr(" starts again")).Times(1));
}

// The traces of n1, with the wall clock of the killed process set ahead.
Recording WithWallClockAhead(int64_t us) {
  std::vector<MemberTrace> lives = Failover("1.5", "n1").lives();
  std::string changed;
  registry::wire::TraceRecord record;
  for (registry::TraceReader reader(lives[0].bytes);
       reader.Next(&record).value_or(false);) {
    if (record.has_wall_clock()) {
      record.set_wall_clock(record.wall_clock() + us);
    }
    registry::AppendTraceRecord(record.SerializeAsString(), &changed);
  }
  return Recording({{.path = "changed", .bytes = changed},
                    {.path = lives[1].path, .bytes = lives[1].bytes},
                    {.path = "copy", .bytes = changed}});
}

// A year later, the machine has been rebooted, so its uptime can be shorter.
TEST(Recording, ARebootDoesNotReverseTheTraces) {
  const Recording recording = WithWallClockAhead(31'536'000'000'000);
  ASSERT_EQ(recording.lives().size(), 2U);
  EXPECT_EQ(recording.lives()[1].path, "changed");
  EXPECT_TRUE(recording.as_recorded());
  EXPECT_THAT(StoryOf(recording),
              Not(testing::Contains(HasSubstr("runs again"))));
}

// A node keeps running after it has saved a recording of a dispute.
TEST(Recording, ATraceThatItsProcessOutlivesIsNoKill) {
  const MemberTrace killed = Failover("1.5", "killed").lives()[0];
  const std::string part = killed.bytes.substr(0, killed.bytes.size() * 9 / 10);
  const Recording recording({{.path = "differs.trace", .bytes = part},
                             {.path = killed.path, .bytes = killed.bytes}});
  int ends = 0;
  recording.Play({}, {.on_turn = [](auto&, auto&) { return true; },
                      .on_end = [&ends](auto, auto, auto) { ++ends; }});
  EXPECT_EQ(ends, 1);
}

TEST(Recording, AStepOfTheWallClockIsNoReboot) {
  for (const int64_t us : {30'000'000, -30'000'000}) {
    const Recording recording = WithWallClockAhead(us);
    EXPECT_EQ(recording.lives()[0].path, "changed");
    EXPECT_LT(recording.end() - recording.begin(), raft::Millis(20'000));
  }
}

TEST(Recording, ClockTimesOfAKilledNode) {
  const Recording killed = Failover("1.5", "killed");
  std::string warning;
  const auto find = [&](const char* text, RangeEnd side = RangeEnd::kUntil) {
    EXPECT_TRUE(CheckPositionSyntax(text).ok()) << text;
    return FindPosition(killed, text, side, absl::FixedTimeZone(12 * 3600),
                        &warning);
  };
  const absl::Time time = absl::FromCivil(
      absl::CivilSecond(2026, 12, 31, 12, 54, 18), absl::UTCTimeZone());
  const raft::Time at = killed.TimeAt(time).value_or(raft::Time());
  for (const char* text :
       {"2026-12-31T12:54:18Z", "2026-12-31t13:54:18.000+01:00",
        "2026-12-31 12:54:18 UTC", "2027-01-01 00:54:18", "00:54:18", "0:54:18",
        "12:54:18Z"}) {
    EXPECT_TRUE(find(text).value() == RunPosition::After(at - killed.begin()))
        << text;
  }
  EXPECT_TRUE(find("1:30").value() == *RunPosition::Parse("n1:30"));
  EXPECT_EQ(warning, "");
  EXPECT_TRUE(find("01:30").value() == RunPosition::End());
  EXPECT_THAT(warning, HasSubstr("is after the recording"));
  EXPECT_THAT(
      find("23:59").status().ToString(),
      HasSubstr(
          "is before the recording, which lasts from 2027-01-01 00:54:1"));
  EXPECT_FALSE(find("01:30", RangeEnd::kFrom).ok());
  const absl::Status bad_zone = absl::InvalidArgumentError("unknown TZ");
  EXPECT_EQ(
      FindPosition(killed, "12:54:18", RangeEnd::kUntil, bad_zone, &warning)
          .status(),
      bad_zone);
  EXPECT_TRUE(
      FindPosition(killed, "12:54:18Z", RangeEnd::kUntil, bad_zone, &warning)
          .ok());
  for (const char* text : {"25:00:00", "2026-02-30 10:00", "infinite-past"}) {
    EXPECT_FALSE(CheckPositionSyntax(text).ok()) << text;
  }
  EXPECT_THAT(FindPosition(AllMembers(), "12:54", RangeEnd::kFrom,
                           absl::UTCTimeZone(), &warning)
                  .status()
                  .ToString(),
              HasSubstr("has no clock times"));
}

TEST(Recording, AFileNameGivesTheTimeOnlyWithoutReadings) {
  MemberTrace life = Read(1);
  life.path = "n1-20260301-120337-asked.trace";
  EXPECT_THAT(Recording({life}).Headline(), HasSubstr("2026-03-01 12:03:3"));
  life.bytes = Failover("1.5", "n2").lives()[0].bytes;
  EXPECT_THAT(Recording({life}).Headline(), HasSubstr("2026-12-31 12:54:1"));
}

// The digests are those that `registryctl status` printed after the dump.
TEST(Recording, EarlierReleasesShowTheirStateLogAndTimeline) {
  struct Sample {
    const char* release;
    const char* commit;
    uint64_t digest;
    const char* election;
  };
  for (const Sample& sample :
       {Sample{"1.2", "7cd5b43", 0xcba53842ed5d, "n3 leads term 2\n"},
        {"1.3", "ca17524", 0x68f352e7ff23, "n3 leads term 3\n"},
        {"1.4", "121344c", 0x2a43c182b0e3, "n2 leads term 2\n"}}) {
    const Recording recording = Failover(sample.release);
    EXPECT_FALSE(recording.as_recorded());
    EXPECT_THAT(recording.Headline(), HasSubstr("not replayed exactly"));
    for (const MemberTrace& life : recording.lives()) {
      EXPECT_TRUE(life.problem.ok()) << life.problem;
      EXPECT_THAT(life.notice, HasSubstr(sample.commit));
      if (life.path.ends_with("killed.trace")) continue;
      EXPECT_EQ(life.report.digest.high >> 16, sample.digest) << life.path;
    }
    testing::internal::CaptureStdout();
    EXPECT_TRUE(Show(recording, {.story = true, .state = "log"}).ok());
    EXPECT_THAT(testing::internal::GetCapturedStdout(),
                testing::AllOf(
                    HasSubstr(sample.election), HasSubstr("was evicted"),
                    HasSubstr("Register s/after2"), Not(HasSubstr("unknown"))));
  }
}

TEST(Recording, AnEarlierLeaderAloneLacksItsOwnEntries) {
  EXPECT_THAT(StoryOf(Failover("1.4", "n2")),
              testing::Contains(HasSubstr("n2 are unknown after entry 12")));
  EXPECT_EQ(Failover("1.2-single").lives()[0].report.applied.value(), 7u);
}

// Removing a turn that only answers a heartbeat leaves a valid recording.
TEST(Recording, AMessageThatItsRecordedReceiverMissesIsLost) {
  const MemberTrace leader = Failover("1.5", "killed").lives()[0];
  const MemberTrace follower = Failover("1.5", "n2").lives()[0];
  ASSERT_EQ(CountLost(Recording({leader, follower})), 0u);
  registry::TraceReader reader(follower.bytes);
  registry::wire::TraceRecord record;
  for (size_t begin = 0; reader.Next(&record).value_or(false);) {
    if (!record.has_turn()) continue;
    MemberTrace cut{.bytes = follower.bytes};
    cut.bytes.erase(begin, reader.offset() - begin);
    begin = reader.offset();
    const Recording recording({leader, cut});
    if (recording.as_recorded() && CountLost(recording) == 1) return;
  }
  FAIL() << "no missing message was reported";
}

}  // namespace
}  // namespace raregistry::tools

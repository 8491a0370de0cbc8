// Tests the parsing of conditions, places and display options.
#include "tools/debugger/condition.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace raregistry::tools {
namespace {

raft::NodeId N(uint8_t slot) { return {slot, 1}; }

Turn Example() {
  Turn turn{.place = {N(2), 1597}, .at = raft::Time(7'440'000), .steps = 4};
  turn.after.role = raft::Role::kLeader;
  turn.after.term = raft::Term(2);
  turn.before.applied = raft::Index(26);
  turn.after.applied = raft::Index(27);
  turn.disk_took = raft::Millis(150);
  turn.sessions = {registry::SessionId(17)};
  turn.new_calls = {{.keys = {"services/web"}, .session = turn.sessions[0]}};
  turn.calls = {{.error = registry::Error::kUnavailable,
                 .keys = {"services/a"},
                 .session = registry::SessionId(5)},
                {.keys = {"services/b"}}};
  registry::RegistrationChange change{.key = "db"};
  change.gone = registry::Reason::kLeaseRanOut;
  change.registration.pid.session = registry::SessionId(9);
  turn.names.push_back({"services", change});
  turn.keys = {"services/web", "services/a", "services/b"};
  return turn;
}

bool Holds(const std::string& text) {
  const absl::StatusOr<Condition> condition = Condition::Parse(text);
  EXPECT_TRUE(condition.ok()) << text << ": " << condition.status();
  return condition.ok() && condition->Holds(Example(), false);
}

TEST(Condition, AllPartsMustHold) {
  for (const char* text :
       {"member=n2", "role=leader", "term=2", "term>=1", "term<=2", "entry=27",
        "applied=27", "key=services/db gone", "gone", "key=services/web",
        "session=17", "answer=unavailable", "disk>=100ms", "disk=150ms",
        "  role=leader   term=2 "}) {
    EXPECT_TRUE(Holds(text)) << text;
  }
  for (const char* text :
       {"member=n1", "role=follower", "term>=3", "entry=26", "entry=28",
        "key=services/web gone", "key=services/x", "session=18",
        "answer=not_found", "disk>=151ms", "paused>=1ms", "no_majority",
        "undelivered", "differs", "role=leader term=3"}) {
    EXPECT_FALSE(Holds(text)) << text;
  }
}

TEST(Condition, TheWordsAboutACallMatchOneCall) {
  for (const char* text :
       {"key=services/b answer=ok", "key=services/a answer=unavailable",
        "session=5 answer=unavailable", "session=17 key=services/web",
        "gone session=9 key=services/db", "gone key=services/db answer=ok"}) {
    EXPECT_TRUE(Holds(text)) << text;
  }
  for (const char* text :
       {"key=services/a answer=ok", "key=services/web answer=ok",
        "session=5 answer=ok", "session=17 answer=unavailable",
        "session=17 key=services/b", "session=5", "gone session=17"}) {
    EXPECT_FALSE(Holds(text)) << text;
  }
  for (const char* text : {"answer=ok answer=conflict", "session=1 session=2",
                           "gone key=a/b key=a/c"}) {
    EXPECT_NE(Condition::Parse(text)->WhyNeverSimulated(3), "") << text;
  }
}

TEST(Condition, ComparisonsMeanWhatTheySay) {
  for (const char* text : {"term>1", "term<3", "entry>=2", "entry<99"}) {
    EXPECT_TRUE(Holds(text)) << text;
  }
  for (const char* text : {"term>2", "term<2", "entry>27", "disk<100ms"}) {
    EXPECT_FALSE(Holds(text)) << text;
  }
  EXPECT_TRUE(Holds("term>-1"));
  EXPECT_EQ(Condition::Parse("term<=0")->WhyNeverSimulated(3), "");
  for (const char* text : {"term<=-1", "term=-1", "entry<0"}) {
    EXPECT_FALSE(Holds(text)) << text;
    EXPECT_NE(Condition::Parse(text)->WhyNeverSimulated(3), "") << text;
  }
}

TEST(Condition, SaysWhatIsWrong) {
  const auto problem = [](const std::string& text) {
    return absl::StrCat(Condition::Parse(text).status().message());
  };
  EXPECT_EQ(problem("roll=leader"),
            "'roll' is no condition (did you mean role?)");
  EXPECT_NE(problem("term").find("term needs a value"), std::string::npos);
  EXPECT_NE(problem("gone=yes").find("takes no value"), std::string::npos);
  EXPECT_NE(problem("term=two"), "");
  EXPECT_NE(problem("disk>=100"), "") << "of what?";
  EXPECT_NE(problem(""), "");
}

TEST(RunPosition, PlacesAndTimes) {
  const raft::Time begin(1'000'000);
  const auto reached = [&](const std::string& text) {
    const absl::StatusOr<RunPosition> position = RunPosition::Parse(text);
    EXPECT_TRUE(position.ok()) << text;
    return position.ok() && position->Reached(Example(), begin);
  };
  EXPECT_TRUE(reached("begin"));
  EXPECT_TRUE(reached("6.44s"));
  EXPECT_TRUE(reached("n2:1597"));
  EXPECT_TRUE(reached("n2:1600")) << "the last of its four steps";
  EXPECT_FALSE(reached("n2:1601"));
  EXPECT_FALSE(reached("n1:1597"));
  EXPECT_FALSE(reached("6.5s"));
  EXPECT_FALSE(reached("end"));
  for (const char* text : {"n2", "n2:", "n2:0", ":5", "7", "s", "-1s", "x:1"}) {
    EXPECT_FALSE(RunPosition::Parse(text).ok()) << text;
  }
}

TEST(TurnFilter, MembersNamesAndSessions) {
  const auto shows = [](const std::vector<std::string>& words) {
    const absl::StatusOr<TurnFilter> only = TurnFilter::Parse(words);
    EXPECT_TRUE(only.ok());
    return only.ok() && only->Shows(Example());
  };
  EXPECT_TRUE(shows({}));
  EXPECT_TRUE(shows({"n2"}));
  EXPECT_FALSE(shows({"n1"}));
  EXPECT_TRUE(shows({"n1", "n2", "services/db"}));
  EXPECT_TRUE(shows({"17:"}));
  EXPECT_FALSE(shows({"services/none", "18"}));
  EXPECT_FALSE(TurnFilter::Parse({"services"}).ok());
}

}  // namespace
}  // namespace raregistry::tools

// What is written as text is read back equal: every scenario that a seed draws,
// and every type of fault and of operation with every field set.
#include "sim/scenario/scenario_text.h"

#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "sim/scenario/every_field.h"
#include "sim/scenario/field_text.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {
namespace {

// ------------------------------------------- values with every field set

template <typename T>
void FillOne(T* value, int64_t* next);

template <typename T>
void FillFields(T* value, int64_t* next) {
  EveryField(*value, [next](std::string_view, const auto& field) {
    FillOne(const_cast<std::remove_cvref_t<decltype(field)>*>(&field), next);
  });
}

template <typename T>
void Fill(std::optional<T>* value, int64_t* next) {
  FillOne(&value->emplace(), next);
}
template <typename T>
void Fill(std::vector<T>* values, int64_t* next) {
  for (int i = 0; i < 3; ++i) FillOne(&values->emplace_back(), next);
}
// The last alternative is not the one that a default value has.
template <typename... Ts>
void Fill(std::variant<Ts...>* value, int64_t* next) {
  value->template emplace<sizeof...(Ts) - 1>();
  FillOne(&std::get<sizeof...(Ts) - 1>(*value), next);
}

template <typename T>
void FillOne(T* value, int64_t* next) {
  ++*next;
  if constexpr (std::is_same_v<T, bool>) {
    *value = !*value;
  } else if constexpr (std::is_same_v<T, raft::Release>) {
    *value = raft::Release::k1_5;
  } else if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
    *value = static_cast<T>(std::is_enum_v<T> ? 1 : *next);
  } else if constexpr (raft::IsStrongNumber<T>::value) {
    *value = T(static_cast<typename T::rep>(*next));
  } else if constexpr (std::is_same_v<T, Victim>) {
    value->node = *next % 9 + *next % 2 * Victim::kLeader;
  } else if constexpr (std::is_same_v<T, raft::Time>) {
    *value = T(*next);
  } else if constexpr (std::is_same_v<T, std::string>) {
    *value = "a \"b\"=\\#\n" + std::string(1, '\0') + std::to_string(*next);
  } else if constexpr (raft::HasFields<T>) {
    FillFields(value, next);
  } else {
    Fill(value, next);
  }
}

template <typename V, size_t... kIndex>
std::vector<V> OneOfEach(std::index_sequence<kIndex...>) {
  std::vector<V> all;
  int64_t next = 0;
  const auto add = [&](auto one) {
    all.push_back(one);  // nothing but defaults
    FillFields(&one, &next);
    all.push_back(one);
  };
  (add(std::variant_alternative_t<kIndex, V>()), ...);
  return all;
}
template <typename V>
std::vector<V> OneOfEach() {
  return OneOfEach<V>(std::make_index_sequence<std::variant_size_v<V>>());
}

ScenarioFile Read(const std::string& text) {
  absl::StatusOr<ScenarioFile> file = ParseScenario(text);
  EXPECT_TRUE(file.ok()) << file.status().message();
  return file.ok() ? *std::move(file) : ScenarioFile();
}
std::string ErrorOf(const std::string& text) {
  const absl::StatusOr<ScenarioFile> file = ParseScenario(text);
  return file.ok() ? "" : std::string(file.status().message());
}

TEST(ScenarioTextTest, EveryDrawnScenarioIsReadBackEqual) {
  for (const Profile profile : kProfiles) {
    for (uint64_t seed = 1; seed <= 200; ++seed) {
      const Scenario drawn =
          DrawScenario({.seed = seed, .seconds = 4, .profile = profile});
      ASSERT_TRUE(Read(ToText(drawn)).scenario == drawn)
          << "seed " << seed << " of profile " << ToString(profile);
    }
  }
}

// Whatever alternatives there are: a new fault takes part by itself.
TEST(ScenarioTextTest, EveryFaultIsReadBackEqual) {
  Scenario scenario;
  scenario.config.nodes = 9;
  scenario.config.first_voters = 3;
  scenario.plan.heal_at_us = 8;
  scenario.config.clients = 900;  // the numbers set are processes of these
  scenario.plan.lingering = OneOfEach<Fault>();
  // These need a workload; name_scenario_test.cc reads them back.
  std::erase_if(scenario.plan.lingering, [](const Fault& fault) {
    return HasTrait<kNeedsRejoin>(fault) ||
           std::holds_alternative<LoseCluster>(fault);
  });
  for (const Fault& fault : scenario.plan.lingering) {
    scenario.plan.faults.push_back({7, fault});
  }
  // An operator's request needs a time, and a change of members needs a member.
  std::erase_if(scenario.plan.lingering, HasTrait<kNeedsOperator>);
  std::erase(scenario.plan.lingering, Fault(EndFaults()));
  std::erase(scenario.plan.faults, TimedFault{7, Reconfigure()});
  const Scenario read = Read(ToText(scenario)).scenario;
  ASSERT_EQ(read.plan.faults.size(), 2 * (std::variant_size_v<Fault> - 3) - 1);
  for (size_t i = 0; i < read.plan.faults.size(); ++i) {
    EXPECT_TRUE(read.plan.faults[i] == scenario.plan.faults[i])
        << ToText(scenario.plan.faults[i].fault, 9);
  }
  EXPECT_TRUE(read == scenario);
}

TEST(ScenarioTextTest, EveryOperationIsReadBackEqual) {
  Scenario scenario;
  for (const registry::Operation& one : OneOfEach<registry::Operation>()) {
    scenario.operations.push_back({.at_us = 1, .client = 3, .body = one});
  }
  for (const registry::ReadOperation& one :
       OneOfEach<registry::ReadOperation>()) {
    scenario.operations.push_back(
        {.at_us = 2, .client = 4, .body = one, .compare = true});
  }
  const Scenario read = Read(ToText(scenario)).scenario;
  ASSERT_EQ(read.operations.size(), scenario.operations.size());
  for (size_t i = 0; i < read.operations.size(); ++i) {
    EXPECT_TRUE(read.operations[i] == scenario.operations[i])
        << raft::Describe(scenario.operations[i].body);
  }
}

// ActFor::Fields skips them while they are not set.
TEST(ScenarioTextTest, TheGuardsOfActForAreRead) {
  const Scenario scenario =
      Read("op 5 ActFor what=Claim what.process=2 kind=duplicate fenced=yes")
          .scenario;
  const registry::ActFor act{.what = registry::Claim{.process = 2},
                             .kind = registry::RegistryKind::kDuplicate,
                             .fenced = true};
  ASSERT_EQ(scenario.operations.size(), 1u);
  EXPECT_TRUE(scenario.operations[0].body == registry::CallBody(act));
  EXPECT_TRUE(Read(ToText(scenario)).scenario == scenario);
}

TEST(ScenarioTextTest, TheMessagesOfASaveAreReadBackEqual) {
  const registry::SaveRecord save{
      .calls = {{registry::SessionId(7), 0, registry::Sequence(3), true, ":,"}},
      .base = registry::Revision(4),
      .messages = {
          .outgoing = {{.kind = registry::OutgoingMessage::Kind::kSetTimer,
                        .timer = "a:b, c",
                        .delay = raft::Millis(5)}},
          .failed = {{registry::ActorMessageId(9), "x"}}}};
  Scenario scenario;
  scenario.operations = {{.at_us = 5, .body = registry::Operation(save)}};
  EXPECT_TRUE(Read(ToText(scenario)).scenario.operations ==
              scenario.operations);
}

TEST(ScenarioTextTest, AConfigurationIsReadBackEqual) {
  Scenario scenario;
  int64_t next = 10;
  FillFields(&scenario.config, &next);
  scenario.config.nodes = 3;
  scenario.config.first_voters = 2;
  scenario.config.clients = 2;
  scenario.config.heartbeat_us = 1;
  scenario.config.old_version = 2;
  scenario.config.leader = Victim{1};
  EXPECT_TRUE(Read(ToText(scenario)).scenario == scenario);
}

TEST(ScenarioTextTest, ReadsWhatAPersonWrites) {
  const ScenarioFile file = Read(R"(# A deposed leader.
seed 7
config nodes=5 links.delay_us=900   # slow links
config clients=4
op 120000 client=2 Register registry="unique" key="#1" value="v 2" process=1
op 110000 Lookup client=1 registry="unique" key="a\x22b"
heal 6000000
then SlowDisk victim=leader percent=3000 length_us=2000000
at 900000 Crash victim=n2 power=yes down_us=300000
expect safety committed_is_durable
)");
  const Scenario& scenario = file.scenario;
  EXPECT_EQ(scenario.seed, 7u);
  EXPECT_EQ(scenario.config.nodes, 5u);
  EXPECT_EQ(scenario.config.clients, 4u);
  EXPECT_EQ(scenario.config.links.delay_us, 900);
  EXPECT_EQ(scenario.config.links.jitter_us, LinkProfile().jitter_us);
  EXPECT_EQ(scenario.plan.heal_at_us, 6'000'000);
  ASSERT_EQ(scenario.operations.size(), 2u);
  const TimedOperation first{
      .at_us = 110'000,
      .client = 1,
      .body = registry::ReadOperation(registry::Lookup{"unique", "a\"b"})};
  EXPECT_TRUE(scenario.operations[0] == first);
  const TimedOperation second{
      .at_us = 120'000,
      .client = 2,
      .body = registry::Operation(registry::Register{
          .registry = "unique", .key = "#1", .value = "v 2", .process = 1})};
  EXPECT_TRUE(scenario.operations[1] == second);
  const TimedFault crash{
      900'000, Crash{.victim = {1}, .power = true, .down_us = 300'000}};
  ASSERT_EQ(scenario.plan.faults.size(), 1u);
  EXPECT_TRUE(scenario.plan.faults[0] == crash);
  ASSERT_EQ(scenario.plan.lingering.size(), 1u);
  EXPECT_EQ(ToText(scenario.plan.lingering[0], 5),
            "SlowDisk victim=leader percent=3000 length=2s");
  EXPECT_TRUE(file.expect == (Verdict{"safety", "committed_is_durable"}));
  EXPECT_TRUE(Read(ToText(file)) == file);
}

TEST(ScenarioTextTest, LeavesOutWhatIsUsual) {
  Scenario scenario{.seed = 3};
  EXPECT_EQ(ToText(scenario), "seed 3\nheal 0s\n");
  scenario.config.lying_disks = true;
  scenario.plan.faults = {{5, Crash{}}};
  EXPECT_EQ(ToText(ScenarioFile{scenario, Verdict{}}),
            "seed 3\nconfig lying_disks=yes\nat 5 Crash victim=n1\nheal 0\n"
            "expect ok\n");
}

TEST(ScenarioTextTest, ErrorsNameTheLineAndTheField) {
  EXPECT_EQ(ErrorOf("seed 1\n\nsede 2\n"),
            "line 3: a line begins with seed, config, at, when, and, random, "
            "heal, then, op, workload, steps, disable or "
            "expect, not \"sede\"");
  EXPECT_EQ(ErrorOf("at 5 PowerCut dwn_us=3"),
            "line 1: no field \"dwn_us\" here; there are down");
  EXPECT_NE(ErrorOf("at 5 Crush victim=n1")
                .find("line 1: no fault \"Crush\"; did you mean Crash?"),
            std::string::npos);
  EXPECT_EQ(ErrorOf("at 5 PowerCut down_us=soon"),
            "line 1: field \"down_us\" wants a time such as 1.5s, 300ms or "
            "250us, not soon");
  EXPECT_EQ(ErrorOf("at 5 Crash power=maybe"),
            "line 1: field \"power\" wants yes or no, not maybe");
  EXPECT_EQ(ErrorOf("at 5 Crash victim=lead"),
            "line 1: field \"victim\" wants leader, follower or a node (n1), "
            "not lead");
  EXPECT_NE(ErrorOf("at 5 Crash victim=n0"), "");
  EXPECT_EQ(ErrorOf("at 5 Partition way=up"),
            "line 1: field \"way\" wants both or out or in, not up");
  EXPECT_EQ(ErrorOf("at 5 PowerCut down_us=1 down_us=2"),
            "line 1: field \"down_us\" is set twice");
  EXPECT_EQ(ErrorOf("config nodes=5000000000"),
            "line 1: field \"nodes\" wants a whole number of at most 32 bits, "
            "from 0, not 5000000000");
  EXPECT_EQ(ErrorOf("op 5 Lookup key=bare"),
            "line 1: field \"key\" wants text in quotes, not bare");
  EXPECT_EQ(ErrorOf("op 5 UpdateValue change=Add"),
            "line 1: field \"change\" wants SetValue or AddValue, not Add");
  EXPECT_EQ(ErrorOf("seed 1 2"),
            "line 1: stray word \"2\" here; there are none");
  EXPECT_EQ(ErrorOf("seed x"),
            "line 1: a seed is a whole number of at most 64 bits, from 0, not "
            "\"x\"");
  EXPECT_EQ(ErrorOf("heal"),
            "line 1: expected a time such as 1.5s, 300ms or 250us");
  EXPECT_EQ(ErrorOf("op 5 Lookup key=\"a"),
            "line 1: a quote is not closed: \"a");
  EXPECT_EQ(ErrorOf("expect ok\nexpect ok"),
            "line 2: a scenario ends in one way only");
}

TEST(ScenarioTextTest, RefusesWhatCannotBeRun) {
  EXPECT_EQ(ErrorOf("# seed 1\n"),
            "the scenario is empty, or contains only comments");
  EXPECT_EQ(ErrorOf("# CR ends lines\rconfig nodes=0\r"),
            "line 2: there are 1 to 9 nodes");
  EXPECT_EQ(ErrorOf("config nodes=0"), "line 1: there are 1 to 9 nodes");
  EXPECT_EQ(ErrorOf("config clients=0"), "line 1: there are 1 to 1000 clients");
  EXPECT_EQ(ErrorOf("config election_us=5"),
            "line 1: the election timeout must be longer than a heartbeat");
  EXPECT_NE(ErrorOf("at 5 Clog from=0 to=9"), "");
  EXPECT_NE(ErrorOf("at 5 PowerCut down_us=-1"), "");
  EXPECT_NE(ErrorOf("at -5 PowerCut"), "");
  EXPECT_NE(ErrorOf("then PowerCut down_us=-1"), "");
  EXPECT_EQ(ErrorOf("op 5 client=6 ListRegistries"),
            "line 1: there is no client 6; the clients are 0 to 5");
  EXPECT_NE(ErrorOf("op 5 StatusRequest"), "");
  EXPECT_EQ(ErrorOf("at 5 ClockRate rate_ppm=-7"), "");
}

TEST(ScenarioTextTest, ReadableLinesMeanTheSameAsThoseOfRelease15) {
  const std::pair<std::string, std::string> cases[] = {
      {"Kill victim=n2 length=.3s", "Crash victim=n2 down_us=300000"},
      {"Power program=\"n2\" length_us=7",
       "Crash victim=n2 power=yes down_us=7"},
      {"stop victim=leader down=1min",
       "CleanStop victim=leader down_us=60000000"},
      {"Freeze victim=n1 length=2ms", "Pause length_us=2000"},
      {"Kill victim=leader,n3",
       "Crash victim=n3\nat 1500000 Crash victim=leader"},
      {"Partition side=n3,n4 direction=in length=1us",
       "Partition side=8 with=n3 way=in length_us=1"},
      {"Partition side=n1,n3 length=1us", "Partition side=4 length_us=1"},
      {"Topology cuts=n1>n3,n2>n1 length=1us", "Topology cuts=260 length_us=1"},
      {"ClientCut members=n2,n5 length=1us",
       "ClientCut members=18 length_us=1"},
      {"Clog from=client1 to=n2 length=1us", "Clog from=6 to=1 length_us=1"},
      {"Weather profile.tail=2.5% profile.tail_us=1ms length=1us",
       "Weather profile.tail=25000 profile.tail_us=1000 length_us=1"}};
  for (const auto& [readable, old] : cases) {
    EXPECT_TRUE(Read("at 1.5s " + readable + "; config nodes=5") ==
                Read("config nodes=5\nat 1500000 " + old))
        << readable;
  }
}

TEST(ScenarioTextTest, TheRunLastsAsLongAsItsLinesNeed) {
  const Scenario scenario =
      Read(
          "at 9s Kill victim=n1 length=5s\nat 10s Kill victim=n2\n"
          "op 30s ListRegistries")
          .scenario;
  EXPECT_EQ(scenario.plan.heal_at_us, 15'000'000);
  EXPECT_GT(scenario.EndUs(), 30'000'000);
}

TEST(ScenarioTextTest, RefusesALineThatWouldNotRunAsWritten) {
  const std::pair<std::string, std::string> cases[] = {
      {"at 2s Kill victim=n1", "would never strike"},
      {"at 1000000 Crash victim=n5", "no n5 in a cluster of 3"},
      {"at 1s Kill victim=follower3", "no follower3"},
      {"at 1s Partition side=n1,n4 length=1s", "no n4"},
      {"at 1s Partition side=n1", "needs the field `length`"},
      {"at 1s Kill length=1s", "needs the field `victim`"},
      {"at 1s Kill victim=n1 length=5", "wants a time such as"},
      {"at 1s Freeze victim=n1 length=5", "wants a time such as"},
      {"at 1 s Kill victim=n1", "write 1s without a space"},
      {"at 1.5 Kill victim=n1", "is not a time"},
      {"at 0.5us Kill victim=n1", "is not a time"},
      {"at 99999999999h Kill victim=n1", "is not a time"},
      {"at 1s ClientCrash client=6", "no client 6"},
      {"op 9s ListRegistries", "after the end of the run"},
      {"at 1s Weather profile.drop=10 length=1s", "a percentage"},
      {"at 1s Flap victim=n1 length=1s", "needs the field `cut`"},
      {"expect safty vote_once", "expected ok, seen"},
      {"expect safety gravity", "there is no rule"},
      {"heal 1s", "heals only once"},
      {"at 1s LoseCluster", "needs a workload"},
      {"disable gravity", "there is no rule"},
      {"at 1s \x1b[2J", "\\x1b[2J"}};
  for (const auto& [line, reason] : cases) {
    const std::string error =
        ErrorOf("seed 1\nheal 2s\n" + line + "\nconfig length=5s");
    EXPECT_TRUE(error.starts_with("line 3: ") &&
                error.find(reason) != error.npos)
        << line << ": " << error;
  }
}

TEST(ScenarioTextTest, AcceptsWhatRelease15Wrote) {
  EXPECT_EQ(ErrorOf("seed 1\nat 9 Pause victim=n1\nheal 5\nexpect ok\n"), "");
  EXPECT_EQ(ErrorOf("at 1 Partition side=4294967294 with=n2"), "");
  const std::string other_node = "seed 1\nat 1 Crash victim=n5\nheal 5\n";
  EXPECT_NE(ErrorOf(other_node), "");
  EXPECT_EQ(ErrorOf("# Made from a recording.\n" + other_node), "");
}

TEST(ScenarioTextTest, IgnoresTheLimitsThatBecameConstants) {
  EXPECT_EQ(Read("config clients=2 bounds.node.attach_kinds=no "
                 "bounds.node.holder_wait=200ms "
                 "bounds.node.snapshot_attempts=2")
                .scenario.config,
            WorldConfig{.clients = 2});
}

TEST(ScenarioTextTest, ALimitOfZeroStillSelectsItsRelease) {
  const auto releases = [](const std::string& limits) {
    return Read("config " + limits).scenario.config.releases;
  };
  for (const char* limit :
       {"bounds.node.holder_wait_us=0", "bounds.node.snapshot_attempts=0",
        "bounds.raft.read_fallback=0ms",
        "bounds.node.frame_progress_bytes=0"}) {
    EXPECT_EQ(releases(limit), std::vector{raft::Release::k1_5}) << limit;
  }
  EXPECT_EQ(releases("bounds.node.work_per_turn=0 bounds.node.holder_wait=0"),
            std::vector{raft::Release::k1_4});
  EXPECT_TRUE(releases("bounds.node.snapshot_syncs=0").empty());
  for (const char* separator : {" ", "\nconfig "}) {
    EXPECT_EQ(releases(std::string("releases=1.6") + separator +
                       "bounds.node.holder_wait=0"),
              std::vector{raft::Release::k1_6});
    EXPECT_EQ(releases(std::string("bounds.node.holder_wait=0") + separator +
                       "bounds.node.work_per_turn=0"),
              std::vector{raft::Release::k1_4});
  }
}

TEST(ScenarioTextTest, RefusesReleasesThatItCannotRun) {
  EXPECT_NE(ErrorOf("config releases=1.5,9.9").find("1.5 or 1.6"),
            std::string::npos);
  EXPECT_EQ(ErrorOf("config releases=1.5,1.5,1.6,1.6"),
            "line 1: `releases` has more entries than there are nodes");
}

TEST(ScenarioTextTest, ReadsFilesAsEditorsSaveThem) {
  const ScenarioFile clean = Read("seed 2\nat 1s Kill victim=n2\n");
  for (const char* text :
       {"# a\rseed 2 # b; c\rat 1s Kill victim=n2\n",
        "\xef\xbb\xbfseed 2\r\n\tAt\xc2\xa0 1s Kill victim=n2 \r\n"}) {
    EXPECT_TRUE(Read(text) == clean) << text;
  }
  EXPECT_NE(ErrorOf(std::string("\xff\xfes\0", 4)).find("UTF-16"),
            std::string::npos);
}

TEST(FieldTextTest, QuotesAnyBytes) {
  std::string every;
  for (int i = 0; i < 256; ++i) every += static_cast<char>(i);
  std::string back;
  EXPECT_TRUE(Unquote(Quoted(every), &back));
  EXPECT_EQ(back, every);
  for (const char* bad :
       {"", "\"", "x", "\"a", "\"\\\"", "\"\\x1\"", "\"\\xg0\"", "\"a\"b\""}) {
    EXPECT_FALSE(Unquote(bad, &back)) << bad;
  }
}

}  // namespace
}  // namespace raregistry::sim

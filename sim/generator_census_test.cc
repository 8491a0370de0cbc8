// Counts what the scenario generators produce, without simulating anything.
// The ranges are repeated here on purpose, so that a generator cannot narrow
// one unnoticed.
#include <map>
#include <set>
#include <string>
#include <type_traits>
#include <variant>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "sim/scenario/scenario_gen.h"

namespace raregistry::sim {
namespace {

struct NumberRange {
  int64_t low;
  int64_t high;
};

// The range of a fault's field in a world of five nodes and six clients.
NumberRange RangeOfField(const std::string& name) {
  static const auto* const kRanges = new std::map<std::string, NumberRange>{
      {"ahead_us", {1, 80'000'000}},
      {"bytes_per_second", {0, 200'000}},
      {"client", {0, 5}},
      {"corrupt", {0, 3'000}},
      {"crashes_in_boot", {0, 3}},
      {"cuts", {0, int64_t{15} << 32}},
      {"delay_us", {0, 20'000}},
      {"drop", {0, 100'000}},
      {"duplicate", {0, 100'000}},
      {"effects", {0, 30}},
      {"first", {0, 10}},
      {"from", {0, 10}},
      {"jitter_us", {0, 5'000}},
      {"members", {1, 31}},
      {"operations", {0, 30}},
      {"order", {0, 30}},
      {"percent", {100, 20'000}},
      {"rate_ppm", {-kClockRateMaxPpm, kClockRateMaxPpm}},
      {"reorder", {0, 100'000}},
      {"room", {0, 24 << 10}},
      {"salt", {0, 1'000'000}},
      {"second", {0, 10}},
      {"side", {0, 31}},
      {"skip", {0, 30}},
      {"split", {0, 100'000}},
      {"tail", {0, 100'000}},
      {"tail_us", {0, 20'000}},
      {"to", {0, 10}},
      {"wild_ppm", {-1'000'000, 9'000'000}}};
  return name.ends_with("_us") && !kRanges->contains(name)
             ? NumberRange{1, 800'000}
             : kRanges->at(name);
}

// Each observation also states which values its subject should take.
class Census {
 public:
  void Choice(const std::string& subject, int64_t value,
              const std::set<int64_t>& offered) {
    for (const int64_t one : offered) {
      seen_[absl::StrCat(subject, "=", one)] |= one == value;
    }
  }
  void Number(const std::string& subject, int64_t value, NumberRange range) {
    const int64_t tenth = (range.high - range.low) / 10;
    seen_[subject + " in its lowest tenth"] |= value <= range.low + tenth;
    seen_[subject + " in its top tenth"] |= value >= range.high - tenth;
  }
  void Kind(std::string_view name) { kinds_.emplace(name); }

  void Add(const TimedFault& timed, int64_t heal_us) {
    Kind(NameOf(timed.fault));
    const std::string name(NameOf(timed.fault));
    Number(name + ".at_us", timed.at_us, {1, heal_us});
    std::visit([&](const auto& one) { Field(name, "", one); }, timed.fault);
  }

  std::vector<std::string> Missing() const {
    std::vector<std::string> missing;
    for (const auto& [what, seen] : seen_) {
      if (!seen) missing.push_back(what);
    }
    return missing;
  }
  const std::set<std::string>& kinds() const { return kinds_; }

 private:
  template <typename T>
  void Field(const std::string& path, const std::string& name, const T& value) {
    if constexpr (std::is_same_v<T, bool>) {
      Choice(path, value, {0, 1});
    } else if constexpr (std::is_same_v<T, raft::Release>) {
      EXPECT_EQ(value, raft::kCurrentRelease);
    } else if constexpr (std::is_enum_v<T>) {
      for (int i = 0; ToString(static_cast<T>(i)) != "?"; ++i) {
        Choice(path, static_cast<int64_t>(value), {i});
      }
    } else if constexpr (std::is_same_v<T, Victim>) {
      for (uint32_t i = 0; i < 5; ++i) {
        Choice(path, value.node, {i, Victim::kLeader + i});
      }
    } else if constexpr (std::is_same_v<T, std::optional<Victim>>) {
      Choice(path + " is set", value.has_value(), {0, 1});
      if (value.has_value()) Field(path, name, *value);
    } else if constexpr (std::is_integral_v<T>) {
      Number(path, static_cast<int64_t>(value), RangeOfField(name));
    } else if constexpr (raft::HasFields<T>) {
      value.Fields([&](std::string_view inner, const auto& field) {
        const std::string text(inner);
        this->Field(path + "." + text, text, field);
      });
    } else {
      ADD_FAILURE() << "The census cannot count " << path;
    }
  }

  std::map<std::string, bool> seen_;
  std::set<std::string> kinds_;
};

// Calls `visit` with `cases` scenarios, at the sizes that a property gets.
template <typename F>
void ForEachCase(const rc::Gen<Scenario>& generator, int cases, F visit) {
  rc::Random random(1);
  for (int i = 0; i < cases; ++i) {
    visit(generator(random.split(), i % rc::kNominalSize).value());
  }
}

TEST(GeneratorCensusTest, EveryFieldOfEveryFaultHasItsWholeRange) {
  Census census;
  ForEachCase(AnyScenario(Profile::kAll), 3'000, [&](const Scenario& scenario) {
    if (scenario.config.nodes < 5 || scenario.config.clients < 5) return;
    for (const TimedFault& timed : scenario.plan.faults) {
      census.Add(timed, 2'000'000);
    }
  });
  EXPECT_EQ(census.kinds().size(), 43U);
  EXPECT_THAT(census.Missing(), testing::IsEmpty());
}

TEST(GeneratorCensusTest, WorkloadsMeetEveryKindOfFault) {
  Census census;
  ForEachCase(AnyScenarioWith("writer"), 100, [&](const Scenario& scenario) {
    for (const TimedFault& timed : scenario.plan.faults) {
      census.Kind(NameOf(timed.fault));
      census.Number("at_us", timed.at_us, {1, scenario.plan.heal_at_us});
    }
  });
  for (const Fault& kind : GeneratedFaultKinds(Profile::kAll)) {
    EXPECT_EQ(census.kinds().count(std::string(NameOf(kind))), 1U)
        << NameOf(kind);
  }
  EXPECT_THAT(census.Missing(), testing::IsEmpty());
}

// The first cases of a property have the smallest size.
TEST(GeneratorCensusTest, TheConfigurationHasItsWholeRangeAtTheSmallestSize) {
  Census census;
  rc::Random random(1);
  for (int i = 0; i < 1'000; ++i) {
    const auto [seed, config, plan, operations, workloads, steps, disabled] =
        AnyScenario(Profile::kAll)(random.split(), 0).value();
    const auto choice = [&](const char* name, uint64_t value,
                            std::initializer_list<uint64_t> offered) {
      census.Choice(name, static_cast<int64_t>(value),
                    {offered.begin(), offered.end()});
    };
    census.Number("seed", static_cast<int64_t>(seed), {0, 999});
    choice("nodes", config.nodes, {3, 5});
    choice("clients", config.clients, {2, 3, 4, 5, 6});
    census.Choice("election", config.election_us / 1000, {150, 200, 300, 400});
    choice("segment", config.segment_bytes >> 10, {2, 4, 16, 64});
    census.Number("disk.job", config.disk.job_us, {50, 400});
    census.Number("disk.jitter", config.disk.jitter_us, {10, 200});
    census.Number("links.delay", config.links.delay_us, {30, 1'500});
    census.Number("links.jitter", config.links.jitter_us, {10, 300});
    const raft::Limits& limits = config.bounds.raft;
    choice("append", limits.append_entries, {1, 3, raft::kAppendEntriesMax});
    choice("inflight", limits.inflight_appends,
           {1, 3, raft::kInflightAppendsMax});
    choice("uncommitted", limits.uncommitted_bytes,
           {500, 5'000, raft::kUncommittedBytesMax});
    choice("inputs", config.bounds.inputs_per_turn, {0, 1, 3});
    for (const Fault& fault : plan.lingering) {
      census.Kind(NameOf(fault));
      if (const auto* cut = std::get_if<Partition>(&fault)) {
        census.Kind(ToString(cut->way));
      } else {
        census.Number("percent", std::get<SlowDisk>(fault).percent,
                      {1'000, 6'000});
      }
    }
  }
  EXPECT_THAT(census.kinds(), testing::UnorderedElementsAre("Partition", "in",
                                                            "out", "SlowDisk"));
  EXPECT_THAT(census.Missing(), testing::IsEmpty());
}

template <typename T>
void CountRequest(const T& request, Census* census) {
  if constexpr (requires { request.index(); }) {
    std::visit([&](const auto& one) { CountRequest(one, census); }, request);
  } else {
    const std::string name(T::kName);
    census->Kind(name);
    if constexpr (requires { request.any_owner; }) {
      census->Choice(name + ".any_owner", request.any_owner, {0, 1});
    }
    if constexpr (requires { request.process + 0; }) {
      census->Choice(name + ".process", static_cast<int64_t>(request.process),
                     {0, 1, 2});
    }
    if constexpr (requires { request.key.back(); }) {
      census->Choice(name + ".key", request.key.back() - '0', {0, 1, 2, 3});
    }
    if constexpr (std::is_same_v<T, registry::Register>) {
      census->Choice("is unique", request.registry == kUniqueRegistry, {0, 1});
      census->Number("value", std::get<int64_t>(request.value), {0, 1'000});
    }
  }
}

TEST(GeneratorCensusTest, OperationsHaveTheirWholeRange) {
  Census census;
  ForEachCase(AnyScenario(Profile::kAll), 100, [&](const Scenario& scenario) {
    for (const TimedOperation& one : scenario.operations) {
      census.Number("at_us", one.at_us, {0, 3'400'000});
      census.Choice("client", one.client, {0, 1, 2, 3, 4, 5});
      census.Choice("compare", one.compare, {0, 1});
      CountRequest(one.body, &census);
    }
  });
  EXPECT_THAT(census.kinds(),
              testing::UnorderedElementsAre(
                  "Register", "Unregister", "UpdateValue", "EndProcess",
                  "EndSession", "Count", "Keys", "Lookup", "TransferRequest"));
  EXPECT_THAT(census.Missing(), testing::IsEmpty());
}

}  // namespace
}  // namespace raregistry::sim

// Runs whose digests are known (testdata/seeds/golden.txt). They
// are the same on every machine, with every compiler and sanitizer; they change
// when the product or the simulator behaves otherwise, and then the change says
// so:
//
//   ./bazelw run //sim:golden_test -- --rewrite
//
// The digests are the same for every supported compiler and Protobuf release.
#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"
#include "sim/scenario/mixed.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/workloads.h"
#include "sim/scenario/worlds.h"
#include "sim/simulation.h"

namespace raregistry::sim {
namespace {

constexpr uint64_t kSeeds = 42;
constexpr uint64_t kMembershipSeeds = 6;  // beside those
constexpr uint64_t kQuietSeeds = 6;       // and these
constexpr uint64_t kLeasesSeeds = 6;      // and these
constexpr uint64_t kWorldSeeds = 2;       // of each other world
// Those before Profile::kMembership take turns.
constexpr size_t kProfilesInTurn = 7;
constexpr char kFile[] = "testdata/seeds/golden.txt";
constexpr size_t kShown = 5;

bool rewrite = false;

// "PROFILE SEED DIGEST", one for each seed, the profiles in turn.
std::vector<std::string> RunAll() {
  std::vector<std::string> lines;
  const auto add = [&lines](std::string_view name, const Scenario& scenario) {
    char digest[17];
    std::snprintf(digest, sizeof digest, "%016" PRIx64,
                  Simulate(scenario).digest);
    lines.push_back(std::string(name) + " " + std::to_string(scenario.seed) +
                    " " + digest);
  };
  const auto run = [&add](Profile profile, uint64_t seed) {
    add(ToString(profile), DrawScenario({.seed = seed, .profile = profile}));
  };
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    run(kProfiles[seed % kProfilesInTurn], seed);
  }
  for (uint64_t seed = 1; seed <= kMembershipSeeds; ++seed) {
    run(Profile::kMembership, seed);
  }
  for (uint64_t seed = 1; seed <= kQuietSeeds; ++seed) {
    run(Profile::kQuiet, seed);
  }
  for (uint64_t seed = 1; seed <= kLeasesSeeds; ++seed) {
    run(Profile::kLeases, seed);
  }
  for (const std::string& world : Worlds()) {
    if (!KindOfWorld(world).has_programs) continue;
    for (uint64_t seed = 1; seed <= kWorldSeeds; ++seed) {
      const Scenario scenario = DrawWorld(world, {.seed = seed});
      if (seed == 1 || !IsRace(scenario)) add(world, scenario);
    }
  }
  for (const auto& [name, kind] : WorkloadKinds()) {
    if (!kind.alone)
      add("workload:" + name, DrawMixed({.seed = 1, .seconds = 4}, name));
  }
  for (uint64_t seed = 1;; ++seed) {
    if (const std::optional<Scenario> slow = DrawSlowSite({.seed = seed})) {
      add("workload:slow_site", *slow);
      break;
    }
  }
  return lines;
}

std::vector<std::string> ReadLines(const std::string& path) {
  std::vector<std::string> lines;
  std::ifstream file(path);
  std::string line;
  while (std::getline(file, line)) {
    if (!line.starts_with('#')) lines.push_back(line);
  }
  return lines;
}

void Rewrite(const std::vector<std::string>& runs) {
  const char* workspace = std::getenv("BUILD_WORKSPACE_DIRECTORY");
  ASSERT_NE(workspace, nullptr) << "--rewrite works under `bazel run` only";
  std::ofstream file(std::string(workspace) + "/" + kFile);
  file << "# Digests of runs: profile or world, seed, digest. See "
          "sim/golden_test.cc.\n";
  for (const std::string& run : runs) file << run << "\n";
  ASSERT_TRUE(file.flush().good()) << "cannot write " << kFile;
}

TEST(GoldenTest, RunsAreWhatTheyWere) {
  std::vector<std::string> golden = ReadLines(kFile);
  ASSERT_FALSE(golden.empty()) << kFile << " is empty or missing";
  if (rewrite) return Rewrite(RunAll());
  const std::vector<std::string> runs = RunAll();
  ASSERT_EQ(golden.size(), runs.size());
  std::string first;
  size_t differ = 0;
  for (size_t i = 0; i < runs.size(); ++i) {
    if (runs[i] == golden[i]) continue;
    if (++differ <= kShown) {
      first += "  was " + golden[i] + "\n  is  " + runs[i] + "\n";
    }
  }
  EXPECT_EQ(differ, 0u)
      << differ << " of " << runs.size() << " runs are not what they were:\n"
      << first
      << "If product or simulator are meant to behave otherwise, say in the "
         "commit message that digests change and why, and write the new "
         "ones:\n  ./bazelw run //sim:golden_test -- --rewrite\n"
         "If not, something that should not decide does: compare the steps of "
         "one such run before and after,\n  ./bazelw run //tools:simulate -- "
         "--seed=N --profile=NAME --trail_out=FILE --steps=FROM..TO";
}

}  // namespace
}  // namespace raregistry::sim

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  for (int i = 1; i < argc; ++i) {
    if (std::string_view(argv[i]) == "--rewrite")
      raregistry::sim::rewrite = true;
  }
  return RUN_ALL_TESTS();
}

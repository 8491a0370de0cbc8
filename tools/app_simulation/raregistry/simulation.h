// Tests an application's own code under faults, on virtual time. Link the
// library raregistry-simulation into tests only. docs/simulation.md is the
// manual. This API is experimental, and may change in the next release.
//
//   TEST(Bank, KeepsItsMoney) {
//     auto report = Explore({.harsh = true}, [](World& world) {
//       for (auto name : {"a", "b", "c"}) world.Start(name, BankMain);
//       world.RunWithFaults(20s);
//       EXPECT_EQ(TotalBalance(), 1000);
//     });
//     EXPECT_TRUE(report) << report;
//   }
//
// Each seed runs the function in a forked process with a cluster of its own,
// which every Client finds without options. Changes that the function makes to
// variables are therefore invisible after Explore.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_RAREGISTRY_SIMULATION_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_RAREGISTRY_SIMULATION_H_

#include <raregistry/client.h>
#include <raregistry/simulation_frameworks.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace raregistry::simulation {

using Duration = std::chrono::microseconds;

// The kinds of fault that RunWithFaults may inject into programs and nodes.
// Unless all are off, some seeds also split sends and cause spurious wake-ups.
struct Faults {
  bool kills = true;       // SIGKILL, and a restart
  bool stops = true;       // SIGTERM, and a restart after the exit
  bool freezes = true;     // no thread of the program runs
  bool partitions = true;  // cut or slow links, and reset connections
};

struct Options {
  int nodes = 3;  // 1 to 7
  // The number of runs. RAREGISTRY_SEEDS=A..B overrides this and `first_seed`.
  int seeds = 100;
  Faults faults = {};
  // Runs only these faults, as in Report::scenario, under `seeds` schedules.
  // RAREGISTRY_SCENARIO overrides it. If that has a seed, it runs once; under a
  // debugger, it then does not fork.
  std::string scenario = {};
  uint64_t first_seed = 1;
  // If true, the cluster has no programs of its own. The first `nodes` machines
  // of World::Start are its members, and their programs must have a Member.
  bool embedded = false;
  // The test fails as hung after this much virtual time outside RunWithFaults.
  Duration time_limit = std::chrono::minutes(5);
  int jobs = 0;        // concurrent runs; 0 means one for each core
  bool shrink = true;  // removes the faults that a failure does not need
  // Adds power failures that lose unsynced file data and leave connections
  // half-open, durable handlers that run twice, late messages, clocks that
  // differ, splits of small sends, SIGPIPE, and an empty working directory.
  bool harsh = false;
};

class World;

// A handle for scripted faults. Copies refer to the same program.
class Program {
 public:
  // Ends the program at once; no destructor runs. It stays down until Restart.
  void Kill() const;
  // Sends SIGTERM and waits for the exit. The program stays down until Restart.
  // The test fails if the program needs more than 60 s.
  void Stop() const;
  // Kills the program if it is running, and calls its function again.
  void Restart() const;
  // These two return at once.
  void Freeze(Duration duration) const;
  void Isolate(Duration duration) const;
  bool running() const;

 private:
  friend class World;
  explicit Program(size_t index) : index_(index) {}
  size_t index_;
};

// The simulated cluster and its programs. Any simulated thread may call these
// functions.
class World {
 public:
  // Runs `main` as a new program. Programs with the same `machine` share an
  // address and a Member's data directory; the default is a machine called
  // `name`. Names consist of letters, digits, '.', '-' and '_'.
  //
  // `main` returns nothing or an exit code. A program that ends with a code
  // other than 0, also through `exit`, restarts after a second. Variables that
  // `main` captures by reference survive kills. Declare them before any Client
  // of the test, whose destructor lets the programs run.
  template <typename Main>
  Program Start(std::string_view name, Main main,
                std::string_view machine = {}) {
    const auto run = [main = std::move(main)]() mutable {
      if constexpr (std::is_same_v<decltype(main()), int>) {
        return main();
      } else {
        main();
        return 0;
      }
    };
    return Launch(name, run, machine);
  }
  // The program of a node, from 1 to Options::nodes, unless nodes are embedded.
  Program Node(int number);
  // Starts random faults during `duration`, and restarts the programs that they
  // have ended. Some faults outlast a lease. It returns 5 s after the last
  // repair, for an election. If a program has ended, it waits until the leases
  // have expired: 13 s by default. Programs also get up to two minutes to
  // notice half-open connections.
  void RunWithFaults(Duration duration);
  // Lets a fault strike the calling program here. Call it in a fake, before and
  // after the effect, and without holding a mutex.
  void Pause();
  // Fails the test if `condition` is true in no run, unless the test runs one
  // seed or a scenario. Some run must reach this call.
  void Sometimes(std::string_view label, bool condition);
  // Shows `text` in the row of the calling program on the page.
  void Note(std::string_view text);
  // Ends the run as failed. Shrinking keeps `rule`, so put values that vary
  // into `detail`.
  [[noreturn]] void Fail(std::string_view rule, std::string_view detail = {});
  // Returns a number from 0 to below - 1 that depends on the seed.
  uint64_t Random(uint64_t below);

 private:
  Program Launch(std::string_view name, std::function<int()> main,
                 std::string_view machine);
};

struct Report {
  // True if every run has passed.
  explicit operator bool() const { return failure.empty(); }

  uint64_t seed = 0;          // of the failed run
  std::string failure = {};   // what broke
  std::string scenario = {};  // the seed and the remaining faults
  std::string page = {};      // the path of an HTML file, if one was drawn
  std::string faults = {};    // the faults that struck, in words, one a line
  std::string command = {};   // repeats the run
  std::string remarks = {};   // what passed runs did, or output; warnings
  int passed = 0;             // the runs before the first failure
  Duration simulated = {};    // the virtual time of those runs
  // A hash of all thread switches and sent bytes, up to the first failure. It
  // repeats for the same executable.
  uint64_t digest = 0;
};

std::ostream& operator<<(std::ostream& out, const Report& report);

namespace internal {

// The parts that need the application's own libraries.
struct Application {
  std::function<void(World&)> test;
  std::string (*run_node)();
  Framework framework;
};

Report Explore(const Options& options, const Application& application,
               const Tools& tools);

// Returns the reason if the node fails.
inline std::string RunNode() {
  StopSignals stop;
  const Member member;
  while (!stop.WaitFor(std::chrono::seconds(1))) {
    const Error error = member.error();
    if (error.code != Code::kOk && error.code != Code::kWaiting) {
      return error.message;
    }
  }
  return "";
}

}  // namespace internal

// Runs `test(World&)` once for each seed, and reports the first failure. A run
// fails through World::Fail, an assertion of GoogleTest, Catch2 or doctest, an
// uncaught exception, a crash, a sanitizer's report, a deadlock, a program that
// keeps exiting, or a call that cannot be simulated.
template <typename Test>
[[nodiscard]] Report Explore(const Options& options, Test test) {
  return internal::Explore(options,
                           {.test = [&test](World& world) { test(world); },
                            .run_node = &internal::RunNode,
                            .framework = internal::JoinGoogleTest<Test>()},
                           internal::JoinOtherTools<Test>());
}

}  // namespace raregistry::simulation

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_RAREGISTRY_SIMULATION_H_

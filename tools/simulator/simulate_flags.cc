#include "tools/simulator/simulate_flags.h"

#include <algorithm>
#include <cstdio>
#include <limits>
#include <string_view>
#include <utility>

#include "absl/strings/str_join.h"

namespace raregistry::tools {
namespace {

constexpr int64_t kSeedMax = std::numeric_limits<int64_t>::max();

constexpr char kHelpIntroduction[] =
    R"(simulate: runs a whole cluster on virtual time, injects faults, and checks its rules

Usage: simulate [FLAGS]
       simulate --merge FILE...

A seed determines all random choices, so every run can be repeated. A scenario is a text file that
lists the faults of a run. A fault "strikes" if it is injected as written. A fault that would
destroy the majority is "withheld" (skipped) or "redirected" to another node. A step is one event
of the simulation; the steps of all nodes share one numbering. docs/fault-suites.md is the guide.

Examples:
  simulate --seed=7 --story                  run one seed, and list its main events
  simulate --seeds=1..2000 --jobs=2          run many seeds
  simulate --seeds=1..200 --world=mixed      run programs that use the client library
  simulate --scenario=my.scenario --strict   run a file, and require that its faults strike
  simulate --scenario=failing.scenario --shrink --scenario_out=small.scenario

A scenario file:
  config nodes=5 leader=n1 client_faults=no
  workload writer
  at 1s Kill victim=leader length=500ms
  at 3s Partition side=n4,n5 length=2s
  expect seen election from=1s until=2s
  expect never election from=2s
  expect write_gap<=1.5s
)";

constexpr char kHelpExitCodes[] = R"(
Exit codes:
   0  no rule was violated, or the scenario ended as its `expect` line says
   2  the command line or the scenario file is invalid
   3  the condition of --break never held
  10  a safety rule was violated
  11  a progress (liveness) rule was violated
  12  the clients' history is not linearizable
  13  two runs of the same seed differed
  14  the simulation crashed, or a node could not start
  15  a fault did not strike as --strict or --require_effects demands,
      a pair never struck (--require_aims), or a rule slept (--require_judgments)
  16  the scenario passed although it expects a failure, or another `expect` line
      or the `result` of an `op` line was not met
)";

template <typename Range>
absl::Status ParseRange(std::string_view text, Range* range) {
  const absl::StatusOr<NumberRange> parsed = ParseNumberRange(text);
  if (parsed.ok()) *range = *parsed;
  return parsed.status();
}

// "I/N", I from 0.
absl::Status ParseShard(std::string_view text, NumberRange* shard) {
  const size_t slash = std::min(text.find('/'), text.size());
  const absl::StatusOr<int64_t> index = ParseInteger(text.substr(0, slash));
  const absl::StatusOr<int64_t> count =
      ParseInteger(text.substr(std::min(slash + 1, text.size())));
  if (!index.ok() || !count.ok() || *index < 0 || *index >= *count) {
    return absl::InvalidArgumentError("a shard is I/N, from 0/N to N-1/N");
  }
  *shard = {static_cast<uint64_t>(*index), static_cast<uint64_t>(*count)};
  return absl::OkStatus();
}

absl::Status ParseProfile(std::string_view text, sim::Profile* profile) {
  std::string names;
  for (const sim::Profile known : sim::kProfiles) {
    if (text == sim::ToString(known)) {
      *profile = known;
      return absl::OkStatus();
    }
    names += (names.empty() ? "" : ", ") + std::string(sim::ToString(known));
  }
  return absl::InvalidArgumentError("a profile is one of " + names);
}

void DeclareRuns(Flags* flags, SimulateOptions* options) {
  flags->Number("seed", &options->seed, 0, kSeedMax, "N", "run one seed");
  flags->Add(
      "seeds",
      [options](std::string_view text) {
        options->seeds_given = true;
        return ParseRange(text, &options->seeds);
      },
      "A..B", "run each of these seeds");
  flags->Text("scenario", &options->scenario_file, "FILE",
              "run this scenario; --seed and --seeds replace its own seed");
  sim::SeedOptions* each = &options->sweep.each;
  flags->Number("crash_points", &each->crash_points, 0, kSeedMax, "S",
                "repeat a short run of seed S with a crash at each I/O call in "
                "turn; the repetitions are numbered, and --seed or --seeds "
                "then selects them by number");
  flags->Number("disk_life", &each->disk_life, 0, kSeedMax, "S",
                "like --crash_points, but each repetition interrupts one file "
                "operation of a node, or flips a bit in one byte of its files");
}

void DeclareDraws(Flags* flags, SimulateOptions* options) {
  // Flags::Choice would list the worlds on one line, which is too wide.
  const auto set_world = [options](std::string_view text) {
    options->world = text;
    if (std::ranges::count(sim::Worlds(), text) > 0) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "\"" + options->world + "\" is not one of " +
        absl::StrJoin(sim::Worlds(), "|") + net::Hint("", text, sim::Worlds()));
  };
  flags->Add(
      "world", set_world, "NAME",
      "the kind of clients: " + absl::StrJoin(sim::Worlds(), ", ") +
          ". `cluster` (the default) sends protocol requests without the "
          "client library, `mixed` runs a "
          "random mix of programs, and the others each test one feature");
  sim::SeedOptions* each = &options->sweep.each;
  flags->Add(
      "profile",
      [each](std::string_view text) {
        return ParseProfile(text, &each->profile);
      },
      "NAME",
      "the kind of faults: all (default), net, disk, clock, process, healthy "
      "(no faults), storm (all kinds in every run), membership, quiet (an "
      "almost idle cluster), leases, corners (rare situations), accounts, "
      "degraded (lasting faults) or distant (long round trips); "
      "docs/internals/testing.md describes the profiles and worlds");
  flags->Number("seconds", &each->seconds, 1, 3600, "S",
                "the simulated length of a run");
  flags->Number("nodes", &options->nodes, 3, 7, "N",
                "the number of nodes (default: random)");
  flags->Number("operations", &each->operations_per_second, 1, 100'000, "N",
                "client requests per simulated second (default: random)");
  flags->Switch(
      "standard", &each->standard,
      "use default timeouts, limits and latencies instead of random ones");
}

void DeclareChecks(Flags* flags, SimulateOptions* options) {
  flags->Switch("strict", &options->strict,
                "fail if a fault of the --scenario is withheld or redirected, "
                "or if the condition of an `expect seen` line does not hold "
                "with every seed (otherwise, one seed is enough)");
  flags->Switch("require_effects", &options->require_effects,
                "fail if some kind of fault had no effect in any run");
  flags->Switch("require_judgments", &options->require_judgments,
                "print how often each rule judged; fail if a rule that this "
                "world and profile require never did, or if any rule never did "
                "after a family of faults that it should cover");
  flags->Switch("require_aims", &options->require_aims,
                "print how often each pair of a state and a fault struck; fail "
                "if one never did, although it was drawn 40 times");
  flags->Switch("check_determinism", &options->sweep.check_determinism,
                "run each seed twice, and compare the runs");
  flags->Switch(
      "sealed", &options->sweep.sealed,
      "fail a run that uses a real clock, file or thread (default: true)");
  flags->Repeated("disable_rule", &options->sweep.disabled_rules, "NAME,...",
                  "do not check these rules, for an experiment; the name "
                  "`liveness` stands for all rules of progress");
}

void DeclareResults(Flags* flags, SimulateOptions* options) {
  flags->Switch("counters", &options->counters,
                "also print all counters of faults and events");
  flags->Switch("json", &options->json, "print the result as JSON");
  flags->Switch("shrink", &options->shrink,
                "reduce a failing run to a small scenario that violates the "
                "same rule, or fails the same expectation; Ctrl-C keeps the "
                "best one so far");
  flags->Text("scenario_out", &options->scenario_out, "FILE",
              "write the scenario of one run, or the result of --shrink");
}

void DeclareLook(Flags* flags, SimulateOptions* options) {
  LookOptions* look = &options->look;
  flags->Text("html", &options->html, "FILE", "write the run as a web page");
  DeclareShow(flags, &options->show);
  flags->Switch("verbose", &look->narrative,
                "print each fault, change of roles and action of a program");
  flags->Add(
      "steps",
      [look](std::string_view text) { return ParseRange(text, &look->steps); },
      "FROM..TO", "print the steps with these numbers in full");
  flags->Add(
      "steps_us",
      [look](std::string_view text) {
        return ParseRange(text, &look->steps_us);
      },
      "FROM..TO", "print the steps between these times, in microseconds");
  flags->Text("trail_out", &look->trail_out, "FILE",
              "write the run's digest (a hash of its steps) after every 64th "
              "step, to find where two runs diverge");
  flags->Text("history_out", &options->history_out, "FILE",
              "write the clients' requests and responses");
  flags->Text("raft_steps_out", &options->raft_steps_out, "FILE",
              "write the Raft steps as JSON lines, which tools/tla checks "
              "against a TLA+ specification");
}

void DeclareSweep(Flags* flags, SimulateOptions* options) {
  flags->Number("jobs", &options->jobs, 1, 256, "J",
                "run this many seeds in parallel");
  flags->Add(
      "shard",
      [options](std::string_view text) {
        return ParseShard(text, &options->shard);
      },
      "I/N", "split the seeds into N parts, and run part I, counted from 0");
  flags->Text(
      "json_out", &options->json_out, "FILE",
      "append results to this file, and skip the seeds that it already has");
  flags->Number("chunk", &options->chunk, 1, 1'000'000'000, "N",
                "with --json_out, save after this many seeds");
  flags->Switch("merge", &options->merge,
                "combine the FILEs that --json_out or --json wrote");
  flags->Text("digests_out", &options->digests_out, "FILE",
              "write each seed with the digest of its run");
}

void DeclareLists(Flags* flags, SimulateOptions* options) {
  flags->Switch("list_faults", &options->list_faults,
                "list the faults, with examples and fields");
  flags->Switch("list_rules", &options->list_rules,
                "list the rules that runs must satisfy");
  flags->Switch("help", &options->help, "print this text");
}

constexpr std::pair<const char*, void (*)(Flags*, SimulateOptions*)>
    kFlagGroups[] = {
        {"Choose the runs", DeclareRuns},
        {"Choose what a seed generates, without --scenario", DeclareDraws},
        {"Choose the checks", DeclareChecks},
        {"Results", DeclareResults},
        {"Inspect one run (a turn is one iteration of a node's event loop)",
         DeclareLook},
        {"Run many seeds", DeclareSweep},
        {"Look up", DeclareLists}};

}  // namespace

void DeclareSimulateFlags(Flags* flags, SimulateOptions* options) {
  for (const auto& [title, declare] : kFlagGroups) declare(flags, options);
}

void PrintSimulateHelp() {
  std::fputs(kHelpIntroduction, stdout);
  for (const auto& [title, declare] : kFlagGroups) {
    SimulateOptions defaults;
    Flags flags;
    declare(&flags, &defaults);
    std::printf("\n%s:\n%s", title, flags.Help().c_str());
  }
  std::printf(
      "\nConditions for --break, `expect seen` and `expect never` (join them "
      "with spaces to require all in\none turn of one node):\n%s%s",
      Condition::Help().c_str(), kHelpExitCodes);
}

void WarnOfIgnoredFlags(const SimulateOptions& options) {
  const std::string drawn = OptionsText(options.sweep.each);
  if (options.scenario.has_value() && !drawn.empty()) {
    std::fprintf(stderr, "simulate: a --scenario ignores %s; edit the file\n",
                 drawn.c_str());
  }
  if ((options.show.wanted() || !options.html.empty()) &&
      (options.shrink || !options.scenario_out.empty())) {
    std::fputs(
        "simulate: --shrink and --scenario_out are ignored when a run is "
        "inspected; write the file first\n",
        stderr);
  }
}

std::string WhyInvalidFlags(
    const absl::StatusOr<std::vector<std::string>>& words,
    const SimulateOptions& options) {
  if (!words.ok()) return std::string{words.status().message()};
  if (!words->empty() && !options.merge) {
    return "unexpected argument \"" + words->front() +
           "\"; a scenario is given as --scenario=FILE";
  }
  if (options.strict &&
      (!options.scenario.has_value() || !options.json_out.empty() ||
       (!options.one() && !options.show.breaks.empty()))) {
    return "--strict needs a --scenario, and excludes --json_out and a search "
           "with --break";
  }
  if (!options.json_out.empty() && options.scenario.has_value()) {
    if (sim::ExpectsResults(options.scenario->scenario)) {
      return "--json_out does not judge the `result` of an `op` line; use "
             "--json, with --shard if necessary";
    }
    for (const sim::Expectation& outcome : options.scenario->outcomes) {
      if (outcome.kind == sim::Expectation::Kind::kSeen) continue;
      return "--json_out does not keep the result of `expect " +
             ToText(outcome) + "`; use --json, with --shard if necessary";
    }
  }
  const bool one = options.look.wanted() || options.show.wanted() ||
                   !options.html.empty() || !options.history_out.empty() ||
                   !options.raft_steps_out.empty() || options.shrink ||
                   !options.scenario_out.empty();
  // Of many runs, the first is found in which a condition holds.
  if (one && !options.one() && options.show.breaks.empty()) {
    return "inspecting, shrinking or writing a run needs one seed (--seed=N) "
           "or a --scenario";
  }
  const sim::SeedOptions& each = options.sweep.each;
  if (options.require_judgments &&
      (one || each.crash_points.has_value() || each.disk_life.has_value())) {
    return "--require_judgments excludes --crash_points, --disk_life and the "
           "flags that inspect, shrink or write a run";
  }
  const bool drawn_names = sim::KindOfWorld(options.world).has_programs;
  if (drawn_names && options.scenario.has_value()) {
    return "a --scenario has its own world; omit --world";
  }
  const bool read_names = options.scenario.has_value() &&
                          !options.scenario->scenario.workloads.empty();
  if ((drawn_names || read_names) && !options.history_out.empty()) {
    return "--history_out needs --world=cluster";
  }
  return sim::WhyNotDrawn(options.world, each);
}

}  // namespace raregistry::tools

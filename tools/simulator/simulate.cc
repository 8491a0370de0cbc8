// simulate runs simulated clusters (sim/) and checks their rules. See --help in
// simulate_flags.cc, and docs/fault-suites.md.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <iterator>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "registry/checker/history/history.h"
#include "sim/crash_points.h"
#include "sim/disk_life.h"
#include "sim/rules/rules.h"
#include "sim/scenario/mixed.h"
#include "sim/scenario/worlds.h"
#include "sim/simulation.h"
#include "sim/simulation_counts.h"
#include "tools/common/args.h"
#include "tools/common/caller_path.h"
#include "tools/debugger/annotated_run.h"
#include "tools/debugger/page/page.h"
#include "tools/debugger/show.h"
#include "tools/simulator/fault_report.h"
#include "tools/simulator/listings.h"
#include "tools/simulator/outcomes.h"
#include "tools/simulator/progress.h"
#include "tools/simulator/raft_steps.h"
#include "tools/simulator/simulate_aims.h"
#include "tools/simulator/simulate_flags.h"
#include "tools/simulator/simulate_judgments.h"
#include "tools/simulator/simulate_look.h"
#include "tools/simulator/simulate_report.h"
#include "tools/simulator/simulate_shrink.h"
#include "tools/simulator/simulated_run.h"
#include "tools/sweep/campaign.h"
#include "tools/sweep/simulate_sweep.h"

namespace raregistry::tools {
namespace {

using Options = SimulateOptions;

constexpr int kExitUsage = 2;
// More missed faults than this are listed only with --strict.
constexpr size_t kMissesListed = 3;

// The options of the one seed that is asked for, or of the first.
sim::SeedOptions FirstOf(const SweepOptions& sweep) {
  sim::SeedOptions first = sweep.each;
  first.seed = sweep.first_seed;
  return first;
}

// `written` gets the numbers of the faults that a file lists; see
// AddRandomFaults.
sim::Scenario ScenarioOf(const Options& options, const sim::SeedOptions& one,
                         std::vector<size_t>* written = nullptr) {
  sim::Scenario scenario;
  if (options.scenario.has_value()) {
    scenario = options.scenario->scenario;
    scenario.seed = one.seed;
    const auto numbers = AddRandomFaults(options.scenario->random, &scenario);
    if (written != nullptr) *written = numbers;
  } else {
    scenario = sim::KindOfWorld(options.world).has_programs
                   ? sim::DrawWorld(options.world, one)
                   : sim::ScenarioOf(one);
  }
  scenario.disabled_rules = options.sweep.disabled_rules;
  return scenario;
}

// The one scenario that is asked for.
sim::Scenario ScenarioOf(const Options& options) {
  return ScenarioOf(options, FirstOf(options.sweep));
}

// A report omits the faults of `random` lines, which differ from seed to seed.
FaultReport ReportOf(const Options& options) {
  return FaultReport(options.scenario.has_value() ? options.scenario->scenario
                                                  : ScenarioOf(options));
}

bool WriteHistory(const std::string& file, const sim::Scenario& scenario) {
  const sim::SimulationResult result = sim::Simulate(scenario);
  std::ofstream out(CallerPath(file), std::ios::binary);
  for (const auto& entry : result.history) {
    std::string line;
    registry::checker::AppendHistoryLine(entry, &line);
    out << line;
  }
  out.close();
  if (!out) std::fprintf(stderr, "simulate: cannot write %s\n", file.c_str());
  return static_cast<bool>(out);
}

int Usage(const absl::Status& status) {
  std::fprintf(stderr, "simulate: %s\n", std::string(status.message()).c_str());
  return kExitUsage;
}

// Prints and saves the smallest scenario that still violates the rule or, if
// `expectation` is given, still fails that. Returns `code` if that succeeds.
int ShrinkAndTell(const Options& options, const sim::Scenario& failing,
                  const FailedExpectation* expectation, int code) {
  const absl::StatusOr<ShrinkReport> shrunk =
      ShrinkFailure(failing, expectation);
  if (!shrunk.ok()) {
    std::fprintf(stderr, "simulate: %s\n",
                 std::string(shrunk.status().message()).c_str());
    return kExitNonDeterministic;
  }
  const ShrinkReport& report = *shrunk;
  std::string out = options.scenario_out;
  const absl::Status status =
      out.empty() ? absl::OkStatus() : WriteScenario(out, report.file);
  if (!status.ok()) out.clear();
  const std::string told =
      options.json ? ToJson(report) + "\n" : ToText(report, out);
  std::fwrite(told.data(), 1, told.size(), stdout);
  if (!status.ok()) return Usage(status);
  return report.fails_alone ? code : kExitNonDeterministic;
}

// Returns the exit code, or nullopt if the run has nothing to shrink.
std::optional<int> Shrink(const Options& options, const SweepResult& result) {
  sim::ScenarioFile file = options.scenario.value_or(sim::ScenarioFile());
  file.scenario = ScenarioOf(options);
  file.random.clear();
  if (!result.failures.empty()) {
    return ShrinkAndTell(options, file.scenario, nullptr,
                         ExitCode(result.failures));
  }
  const absl::StatusOr<FailedExpectation> failed =
      FailedExpectation::Choose(file);
  if (failed.ok()) {
    return ShrinkAndTell(options, failed->file().scenario, &*failed,
                         kExitUnexpected);
  }
  std::fprintf(stderr, "nothing to shrink: %s\n",
               std::string(failed.status().message()).c_str());
  return std::nullopt;
}

absl::Status WriteDigests(const std::string& file, const SweepResult& result) {
  std::ofstream out(CallerPath(file), std::ios::binary);
  for (const auto& [seed, digest] : result.digests) {
    char line[48];
    std::snprintf(line, sizeof line, "%llu %016llx\n",
                  static_cast<unsigned long long>(seed),
                  static_cast<unsigned long long>(digest));
    out << line;
  }
  out.close();
  return out ? absl::OkStatus()
             : absl::UnavailableError("cannot write " + file);
}

// `faults` is null unless all runs have the same faults.
absl::StatusOr<SweepRecord> RunSweep(const Options& options,
                                     FaultReport* faults) {
  SweepOptions sweep = options.sweep;
  if (faults != nullptr) {
    sweep.on_strike = std::bind_front(&FaultReport::Add, faults);
    sweep.on_unissued = std::bind_front(&FaultReport::AddUnissued, faults);
  }
  Progress progress;
  uint64_t runs = 0;
  std::set<uint64_t> failed;
  sweep.on_run = [&] {
    progress.Show(absl::StrCat(++runs, " of ",
                               sweep.last_seed - sweep.first_seed + 1,
                               " seeds, ", failed.size(), " failed"));
  };
  FailurePrinter printer(FlagsOf(sweep), options.scenario_file,
                         /*advise=*/!options.shrink && !options.show.wanted());
  const OnFailure on_failure = [&](const SweepFailure& failure) {
    progress.Clear();
    failed.insert(failure.seed);
    printer.Print(failure);
  };
  if (!options.json_out.empty()) {
    return RunCampaign({.sweep = sweep,
                        .file = CallerPath(options.json_out),
                        .chunk = static_cast<uint64_t>(options.chunk)},
                       on_failure, [&progress](const NumberRange& chunk) {
                         progress.Clear();
                         std::fprintf(stderr, "seeds %s are done\n",
                                      ToText(chunk).c_str());
                       });
  }
  SweepRecord record = RecordOf(sweep, Sweep(sweep, on_failure));
  if (!options.digests_out.empty()) {
    const absl::Status status =
        WriteDigests(options.digests_out, record.result);
    if (!status.ok()) return status;
  }
  return record;
}

// Prints what was found; the exit code that tells it.
int Tell(const Options& options, const SweepRecord& record,
         const std::string& faults) {
  if (options.json) {
    std::printf("%s\n", ToJson(record).c_str());
  } else {
    PrintSummary(record, faults);
    if (options.counters) PrintCounters(record.result);
    if (options.require_effects || (options.counters && !options.one())) {
      PrintCoverage(record.result);
    }
    if (options.require_judgments) PrintJudgments(record);
    if (options.require_aims) PrintAims(record.result.counts);
  }
  std::fflush(stdout);
  const SweepResult& result = record.result;
  if (!result.failures.empty()) return ExitCode(result.failures);
  if ((options.require_judgments && !AllRulesJudged(record)) ||
      (options.require_aims && !AllAimsStruck(result.counts))) {
    return kExitVoid;
  }
  if (!options.require_effects || !IsVoid(result)) return 0;
  std::fprintf(stderr,
               "simulate: too few faults took effect; try more seeds\n");
  return kExitVoid;
}

int RunMerge(const Options& options) {
  std::vector<std::string> files;
  for (const std::string& word : options.words) {
    files.push_back(CallerPath(word));
  }
  const absl::StatusOr<SweepRecord> sum = MergeFiles(files);
  if (!sum.ok()) return Usage(sum.status());
  FailurePrinter printer(sum->options, "", /*advise=*/true);
  for (const SweepFailure& one : sum->result.failures) printer.Print(one);
  return Tell(options, *sum, "");
}

sim::Scenario ScenarioOfSeed(const Options& options, uint64_t seed) {
  sim::SeedOptions one = options.sweep.each;
  one.seed = seed;
  return ScenarioOf(options, one);
}

// Finds the first seed with which one of the conditions of --break holds.
int LookForBreak(const Options& options) {
  const std::vector<Condition>& wanted = options.show.breaks;
  Progress progress;
  const uint64_t last = options.sweep.last_seed;
  for (uint64_t seed = options.sweep.first_seed; seed <= last; ++seed) {
    progress.Show(absl::StrCat("looking at seed ", seed));
    std::vector<std::string> seen;
    const SimulatedRun run(ScenarioOfSeed(options, seed));
    Find(run, false, [&](const Stop& stop) {
      for (const Condition& condition : wanted) {
        if (HoldsAny({condition}, stop)) seen.push_back(condition.text());
      }
      return !seen.empty();
    });
    if (seen.empty()) continue;
    progress.Clear();
    const std::string line = absl::StrCat("seen with --seed=", seed, ": ",
                                          absl::StrJoin(seen, "; "), "\n");
    std::fputs(line.c_str(), options.json ? stderr : stdout);
    return 0;
  }
  progress.Clear();
  for (const Condition& condition : wanted) {
    const std::string line =
        absl::StrCat("never seen: ", condition.text(), "; --seed=", last,
                     " --story shows what happened\n");
    std::fputs(line.c_str(), stderr);
  }
  return kNeverHeld;
}

// Reports the faults of a scenario file that did not strike as written.
int CheckFaults(const Options& options, const FaultReport& faults,
                const SweepResult& result) {
  const size_t most = options.strict || options.json ? SIZE_MAX : kMissesListed;
  const std::string missed =
      MissedLeaderText(result) + faults.Missed(options.one(), most);
  if (!options.scenario.has_value() || missed.empty()) return 0;
  std::fputs(missed.c_str(), stderr);
  if (!options.strict) return 0;
  std::fputs("simulate: failed, because not every line ran as written\n",
             stderr);
  return kExitVoid;
}

SweepResult FailuresOf(const SweepResult& result, uint64_t seed) {
  SweepResult one;
  for (const SweepFailure& failure : result.failures) {
    if (failure.seed == seed) one.failures.push_back(failure);
  }
  return one;
}

// Compares the result, whose exit code is `code`, with the expected end.
int CheckVerdict(const Options& options, const SweepResult& result, int code) {
  if (!options.scenario.has_value() || !options.scenario->expect.has_value()) {
    return code;
  }
  const sim::Verdict& expected = *options.scenario->expect;
  if (options.one()) {
    code = ExitCodeOf(expected, result);
  } else if (options.strict && !expected.ok()) {
    code = 0;
    for (uint64_t seed = options.sweep.first_seed;
         code == 0 && seed <= options.sweep.last_seed; ++seed) {
      code = ExitCodeOf(expected, FailuresOf(result, seed));
    }
  }
  return code;
}

// Judges the outcomes of the runs that have ended as the scenario expects, and
// prints the failures.
OutcomeVerdict CheckOutcomes(const Options& options,
                             const SweepResult& result) {
  if (!options.scenario.has_value()) return {};
  const sim::ScenarioFile& file = *options.scenario;
  OutcomeVerdict verdict = JudgeSeeds(
      file, options.sweep, options.strict,
      [&](uint64_t seed) -> std::optional<sim::Scenario> {
        const sim::Verdict ended = VerdictOf(FailuresOf(result, seed));
        if (!ended.ok() && ended != file.expect) return std::nullopt;
        return ScenarioOfSeed(options, seed);
      });
  FailurePrinter printer(FlagsOf(options.sweep), options.scenario_file,
                         /*advise=*/!options.show.wanted());
  for (const SweepFailure& failure : verdict.failures) printer.Print(failure);
  return verdict;
}

// The run as replay shows one; its verdict is the exit code.
int ShowRun(const Options& options) {
  const SimulatedRun simulated(ScenarioOf(options));
  std::vector<UnmetExpectation> unmet;
  if (options.scenario.has_value() && simulated.result().violations.empty()) {
    unmet = JudgeOutcomes(options.scenario->outcomes, simulated);
  }
  AnnotatedRun run(&simulated);
  CHECK(run.Read(NotesOf(unmet)).ok());
  if (!options.json) std::printf("%s\n", run.Headline().c_str());
  ShowOptions show = options.show;
  show.json = options.json;
  const absl::StatusOr<int> shown =
      show.wanted() ? Show(run, show) : absl::StatusOr<int>(0);
  if (!shown.ok()) return Usage(shown.status());
  std::fflush(stdout);
  FaultReport faults = ReportOf(options);
  const absl::StatusOr<SweepRecord> record = RunSweep(options, &faults);
  if (!record.ok()) return Usage(record.status());
  const SweepResult& result = record->result;
  if (!options.html.empty()) {
    std::string rule;
    for (const SweepFailure& failure : result.failures) {
      rule = failure.kind + ", " + failure.checker + ": " + failure.text;
    }
    const absl::Status status =
        WritePage(run, show, CallerPath(options.html), rule);
    if (!status.ok()) return Usage(status);
  }
  const int missed = CheckFaults(options, faults, result);
  int code = ExitCode(result.failures);
  if (options.strict) code = CheckVerdict(options, result, code);
  for (const SweepFailure& one : CheckOutcomes(options, result).failures) {
    // A run that is only inspected has never failed because of `expect seen`.
    const bool counts = options.strict || one.checker != "seen";
    if (code == 0 && counts) code = kExitUnexpected;
  }
  return code != 0 ? code : std::max(missed, *shown);
}

int Run(Options options) {
  if (options.merge) return RunMerge(options);
  const std::vector<NumberRange> part =
      Shard(options.seeds, options.shard.first, options.shard.last);
  if (part.empty()) return 0;  // more shards than seeds
  options.sweep.first_seed = part.front().first;
  options.sweep.last_seed = part.front().last;
  if (!options.one() && !options.show.breaks.empty()) {
    return LookForBreak(options);
  }
  if (const std::string& file = options.raft_steps_out; !file.empty()) {
    const absl::Status status = WriteRaftSteps(ScenarioOf(options), file);
    if (!status.ok()) return Usage(status);
  }
  if (options.show.wanted() || !options.html.empty()) return ShowRun(options);
  if (options.look.wanted()) {
    const absl::Status status = LookClosely(ScenarioOf(options), options.look);
    if (!status.ok()) return Usage(status);
  }
  // The repetitions of an enumeration have no planned fault of their own.
  const sim::SeedOptions& each = options.sweep.each;
  std::optional<FaultReport> faults;
  if (options.scenario.has_value() ||
      (options.one() && !each.crash_points && !each.disk_life)) {
    faults.emplace(ReportOf(options));
  }
  const absl::StatusOr<SweepRecord> record =
      RunSweep(options, faults ? &*faults : nullptr);
  if (!record.ok()) return Usage(record.status());
  if (options.shrink) {
    if (const auto code = Shrink(options, record->result)) return *code;
  }
  if (!options.history_out.empty() &&
      !WriteHistory(options.history_out, ScenarioOf(options))) {
    return kExitUsage;
  }
  if (!options.scenario_out.empty()) {
    sim::ScenarioFile file{ScenarioOf(options), VerdictOf(record->result)};
    if (options.scenario) file.outcomes = options.scenario->outcomes;
    const absl::Status status = WriteScenario(options.scenario_out, file);
    if (!status.ok()) return Usage(status);
  }
  std::string struck;
  if (faults && options.json_out.empty()) struck = faults->Struck(options.one());
  if (options.scenario.has_value())
    struck += RandomText(*options.scenario) + RefusedText(record->result);
  const OutcomeVerdict outcomes = CheckOutcomes(options, record->result);
  SweepRecord judged = *record;
  if (options.scenario.has_value()) {
    judged.scenario_command = ScenarioCommand(options.scenario_file);
  }
  std::ranges::copy(outcomes.failures,
                    std::back_inserter(judged.result.failures));
  int code = Tell(options, judged, struck);
  std::fputs(outcomes.seen.c_str(), options.json ? stderr : stdout);
  const int missed = faults ? CheckFaults(options, *faults, record->result) : 0;
  code = CheckVerdict(options, record->result, code);
  if (code == 0 && !outcomes.failures.empty()) code = kExitUnexpected;
  return code != 0 ? code : missed;
}

// Those that are asked for, or all.
absl::Status ChooseAmong(uint64_t places, Options* options) {
  if (!options->seeds_given && !options->seed.has_value()) {
    options->seeds = {0, places - 1};
  }
  if (options->seeds.last < places) return absl::OkStatus();
  return absl::InvalidArgumentError("the run has places 0.." +
                                    std::to_string(places - 1));
}

// The places of --crash_points or --disk_life.
absl::Status ChoosePlaces(Options* options) {
  const sim::SeedOptions& each = options->sweep.each;
  if (each.crash_points.has_value()) {
    const auto seed = static_cast<uint64_t>(*each.crash_points);
    return ChooseAmong(sim::CrashPoints(seed).size(), options);
  }
  if (!each.disk_life.has_value()) return absl::OkStatus();
  // Thousands of places share what the undisturbed run has shown.
  sim::DiskLife life(static_cast<uint64_t>(*each.disk_life));
  const uint64_t places = life.size();
  options->sweep.simulate = [life = std::move(life),
                             rules = options->sweep.disabled_rules](
                                const sim::SeedOptions& one) {
    sim::Scenario scenario = life.At(one.seed);
    scenario.disabled_rules = rules;
    return sim::Simulate(scenario);
  };
  return ChooseAmong(places, options);
}

// What a sweep runs for each seed, unless ChoosePlaces has decided that.
void ChooseWorld(Options* options) {
  if (options->scenario.has_value()) {
    // What it leaves open, the seed decides: that of the file, or others.
    const sim::Scenario& scenario = options->scenario->scenario;
    if (!options->seeds_given && !options->seed.has_value()) {
      options->seeds = {scenario.seed, scenario.seed};
    }
  } else if (options->sweep.simulate) {
    return;
  } else if (sim::KindOfWorld(options->world).has_programs) {
    options->sweep.world = options->world;
  }
  std::vector<std::string> pairs;
  if (sim::KindOfWorld(options->world).requires_pairs && !options->one()) {
    pairs = sim::AllowedPairs();
  }
  options->sweep.simulate = [all = *options,
                             pairs](const sim::SeedOptions& one) {
    std::vector<size_t> written;
    const sim::Scenario scenario = ScenarioOf(all, one, &written);
    sim::SimulationResult result =
        sim::Simulate(scenario, {.counts_judgments = all.require_judgments});
    if (all.require_aims) CountAims(scenario.plan, &result);
    if (all.scenario.has_value()) KeepStrikesOf(written, &result.strikes);
    if (all.require_judgments && all.scenario.has_value()) {
      result.counts.emplace_back(kRunsOfScenario, 1);
    }
    if (!all.sweep.world.empty()) sim::RequirePairs(pairs, &result);
    return result;
  };
}

// Combines the rules of --disable_rule and of the scenario's `disable` lines.
absl::Status ChooseRules(Options* options) {
  std::vector<std::string>& disabled = options->sweep.disabled_rules;
  std::set<std::string> rules =
      absl::StrSplit(absl::StrJoin(disabled, ","), ',', absl::SkipEmpty());
  if (options->scenario.has_value()) {
    const sim::Scenario& scenario = options->scenario->scenario;
    for (const std::string& rule : scenario.disabled_rules) rules.insert(rule);
  }
  disabled.assign(rules.begin(), rules.end());
  for (const std::string& rule : rules) {
    const std::string why = sim::WhyNotDisabled(rule);
    if (!why.empty()) return absl::InvalidArgumentError(why);
  }
  return absl::OkStatus();
}

int Main(const std::vector<std::string>& args) {
  Options options;
  Flags flags;
  DeclareSimulateFlags(&flags, &options);
  const absl::StatusOr<std::vector<std::string>> words = flags.Parse(args);
  if (options.help) PrintSimulateHelp();
  if (options.list_faults) ListFaults();
  if (options.list_rules) ListRules();
  if (options.help || options.list_faults || options.list_rules) return 0;
  if (words.ok() && !options.scenario_file.empty()) {
    absl::StatusOr<sim::ScenarioFile> read =
        ReadScenario(options.scenario_file);
    if (!read.ok()) return Usage(read.status());
    options.scenario = *std::move(read);
  }
  if (options.nodes.has_value()) {
    options.sweep.each.nodes = static_cast<uint32_t>(*options.nodes);
  }
  const std::string error = WhyInvalidFlags(words, options);
  if (!error.empty()) {
    return Usage(absl::InvalidArgumentError(error + "\nsee simulate --help"));
  }
  if (const absl::Status rules = ChooseRules(&options); !rules.ok()) {
    return Usage(rules);
  }
  WarnOfIgnoredFlags(options);
  options.sweep.jobs = static_cast<int>(options.jobs);
  if (options.seed.has_value()) {
    options.seeds.first = options.seeds.last =
        static_cast<uint64_t>(*options.seed);
  }
  const absl::Status places = ChoosePlaces(&options);
  if (!places.ok()) return Usage(places);
  ChooseWorld(&options);
  options.sweep.keep_digests = !options.digests_out.empty();
  options.words = *words;
  return Run(std::move(options));
}

}  // namespace
}  // namespace raregistry::tools

int main(int argc, char** argv) {
  return raregistry::tools::Main(
      std::vector<std::string>(argv + 1, argv + argc));
}

// replay: a debugger for recorded members. It runs the traces that registryd
// --record wrote (registry/ports/trace.h) again, and compares every step.
#include "registry/replica/replay.h"

#include <sys/stat.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "registry/ports/trace.h"
#include "registry/replica/replay_checks.h"
#include "tools/common/args.h"
#include "tools/common/caller_path.h"
#include "tools/common/clock_time.h"
#include "tools/common/output.h"
#include "tools/debugger/annotated_run.h"
#include "tools/debugger/clock_position.h"
#include "tools/debugger/condition.h"
#include "tools/debugger/incident.h"
#include "tools/debugger/name_history.h"
#include "tools/debugger/page/page.h"
#include "tools/debugger/reconstruction.h"
#include "tools/debugger/recording.h"
#include "tools/debugger/redaction.h"
#include "tools/debugger/show.h"
#include "tools/inspect/compare_builds.h"
#include "tools/inspect/comparison_report.h"

namespace raregistry::tools {
namespace {

namespace fs = std::filesystem;

constexpr char kReplayName[] = "raregistry-replay";
constexpr int kMismatch = 1;
constexpr int kUnusable = 2;
constexpr int kViolation = 4;

int Unusable(const std::string& path, const std::string& why) {
  std::fprintf(stderr, "%s: %s\n", path.c_str(), why.c_str());
  return kUnusable;
}

std::optional<std::string> ReadFile(const std::string& path) {
  std::error_code error;
  if (!fs::is_regular_file(CallerPath(path), error)) return std::nullopt;
  std::ifstream file(CallerPath(path), std::ios::binary);
  std::string bytes{std::istreambuf_iterator<char>(file), {}};
  if (file.bad()) return std::nullopt;
  return bytes;
}

// Of a file that does not begin with a header, this returns only the beginning,
// which suffices to say so.
std::optional<std::string> ReadTrace(const std::string& path) {
  std::error_code error;
  if (!fs::is_regular_file(CallerPath(path), error)) return std::nullopt;
  std::string head(1 << 20, '\0');
  std::ifstream file(CallerPath(path), std::ios::binary);
  head.resize(file.read(head.data(), std::ssize(head)).gcount());
  registry::wire::TraceRecord first;
  const bool is_trace =
      registry::TraceReader(head).Next(&first).value_or(false) &&
      first.has_header();
  return is_trace || file.bad() ? ReadFile(path) : head;
}

// The traces in a folder, by name; a file is itself.
std::vector<std::string> TracesIn(const std::string& path) {
  std::error_code error;
  if (!fs::is_directory(CallerPath(path), error)) return {path};
  std::vector<std::string> traces;
  for (const auto& entry : fs::directory_iterator(CallerPath(path), error)) {
    if (entry.path().extension() == ".trace" && entry.is_regular_file(error)) {
      traces.push_back(path + (path.ends_with('/') ? "" : "/") +
                       entry.path().filename().string());
    }
  }
  std::ranges::sort(traces);
  return traces;
}

// A process that was killed leaves no more than it was writing.
void TellCut(const registry::ReplayReport& report) {
  if (report.cut_off_bytes == 0) return;
  std::printf("  the trace ends within a record (%zu bytes of it)\n",
              report.cut_off_bytes);
}

void TellSkipped(const registry::ReplayReport& report) {
  if (report.ends_early) {
    std::puts(
        "  the recording ends early: the node kept running while its flight "
        "recorder waited for a checkpoint");
  }
  if (report.watches_skipped == 0) return;
  std::printf("  skipped the responses to %" PRIu64
              " of the watches: the recording omits their changes up to "
              "revision %" PRIu64 "\n",
              report.watches_skipped, report.history_after.value());
  if (!report.congested) return;
  std::printf("  step %" PRIu64
              " and the later steps cannot be compared: a client was held "
              "back, perhaps because of a skipped response\n",
              report.steps + 1);
}

// What went another way than it was recorded; the exit code for it.
int TellMismatch(const registry::ReplayReport& report) {
  if (!Differs(report)) return 0;
  std::printf("  step %" PRIu64 " (offset %zu): %s\n", report.mismatch->step,
              report.mismatch->offset,
              ShownMismatch(report.mismatch->what).c_str());
  if (report.release != RAREGISTRY_RELEASE) {
    std::printf(
        "  recorded by release %s; release %s decides otherwise from that step "
        "on\n",
        report.release.c_str(), RAREGISTRY_RELEASE);
  }
  return kMismatch;
}

int Replay(const std::string& path,
           std::vector<registry::CheckedRecording>* all,
           std::set<size_t>* hashes) {
  const std::optional<std::string> trace = ReadTrace(path);
  if (!trace.has_value()) return Unusable(path, "cannot be read");
  if (const std::string notice = OldReleaseNotice(*trace); !notice.empty()) {
    return Unusable(path, notice +
                              ". This build can show it with --story, --turns, "
                              "--state or --html");
  }
  absl::StatusOr<registry::CheckedRecording> checked =
      registry::ReplayAndCheck(path, *trace);
  if (!checked.ok()) {
    return Unusable(path, std::string(checked.status().message()));
  }
  const registry::ReplayReport* report = &checked->report;
  std::printf("%s: %s, %" PRIu64 " inputs, %" PRIu64
              " steps as recorded, term %" PRIu64 ", applied %" PRIu64
              ", digest %016" PRIx64 "%016" PRIx64 "\n",
              path.c_str(), ToString(report->node).c_str(), report->inputs,
              report->steps, report->term.value(), report->applied.value(),
              report->digest.high, report->digest.low);
  TellCut(*report);
  TellSkipped(*report);
  const int code = TellMismatch(*report);
  if (hashes->insert(std::hash<std::string>()(*trace)).second) {
    TellViolations(checked->violations);
    all->push_back(*std::move(checked));
  } else {
    std::printf("  it is a copy of an earlier file, and is not compared\n");
  }
  return code;
}

// A violation is proven even if another file is unusable.
int CheckTraces(const std::vector<std::string>& paths) {
  std::vector<registry::CheckedRecording> all;
  std::set<size_t> hashes;
  std::set<int> codes;
  for (const std::string& path : paths) {
    codes.insert(Replay(path, &all, &hashes));
  }
  bool violated = TellComparison(all);
  for (const auto& one : all) violated |= !one.violations.empty();
  if (violated && !codes.contains(kMismatch)) return kViolation;
  // A step that cannot be compared must not hide one that differs.
  const bool cut_short = std::ranges::any_of(
      all, [](const auto& one) { return one.report.mismatch.has_value(); });
  return *codes.rbegin() == 0 && cut_short ? kUnusable : *codes.rbegin();
}

// For the flags that show recordings, whose standard output may be JSON.
bool WarnOfViolations(const Recording& recording) {
  std::vector<registry::CheckedRecording> all;
  std::vector<std::string> violations;
  for (const MemberTrace& life : recording.lives()) {
    if (!life.notice.empty()) continue;
    auto checked = registry::ReplayAndCheck(life.path, life.bytes);
    if (!checked.ok()) continue;
    for (const std::string& text : checked->violations) {
      violations.push_back(life.path + ": " + text);
    }
    all.push_back(*std::move(checked));
  }
  for (const auto& cluster : registry::CompareRecordings(all)) {
    std::ranges::copy(cluster.violations, std::back_inserter(violations));
  }
  for (const std::string& text : violations) {
    std::fprintf(stderr, "VIOLATION: %s\n", text.c_str());
  }
  return !violations.empty();
}

// Files that are made of what was recorded.
struct Outputs {
  std::string html;
  std::string scenario;
  std::string faults;
  std::string programs;  // no file, but the names for `faults`
  std::string against;   // no file, but the other build
  std::string history;   // no file, but a name
  std::string notes;     // an input
  bool exact() const { return !(scenario + against + faults).empty(); }
  bool wanted() const { return exact() || !html.empty() || !history.empty(); }
};

absl::Status WriteReconstruction(const Reconstruction& made,
                                 const std::string& file) {
  std::ofstream out(CallerPath(file), std::ios::binary);
  out << made.scenario;
  out.close();
  if (!out) return absl::UnavailableError("cannot write " + file);
  std::printf("%s: %s", file.c_str(), made.report.c_str());
  return absl::OkStatus();
}

absl::Status WriteScenario(const Run& run, const ShowOptions& options,
                           const std::string& file) {
  absl::Status status = WriteReconstruction(
      Reconstruct(run, options,
                  options.breaks.empty() ? "" : options.breaks.front().text()),
      file);
  if (status.ok() && !options.breaks.empty()) {
    std::printf(
        "  the seeds that go like it: simulate --scenario=%s "
        "--seeds=1..200\n",
        file.c_str());
  }
  return status;
}

// What is made from a recording is as private as the recording.
absl::Status KeepPrivate(const Outputs& outputs) {
  umask(077);
  for (const std::string& file :
       {outputs.html, outputs.scenario, outputs.faults}) {
    std::error_code error;
    if (file.empty() || !fs::is_regular_file(CallerPath(file), error)) continue;
    fs::permissions(CallerPath(file),
                    fs::perms::owner_read | fs::perms::owner_write, error);
    if (error) {
      return absl::UnavailableError("cannot make " + file +
                                    " private: " + error.message());
    }
  }
  return absl::OkStatus();
}

absl::Status Write(const Run& run, const ShowOptions& options,
                   const Outputs& outputs) {
  absl::Status status = KeepPrivate(outputs);
  if (status.ok() && !outputs.html.empty()) {
    status = WritePage(run, options, CallerPath(outputs.html));
  }
  if (status.ok() && !outputs.scenario.empty()) {
    status = WriteScenario(run, options, outputs.scenario);
  }
  if (status.ok() && !outputs.faults.empty()) {
    const auto made = ConvertIncident(run, options, outputs.programs);
    status =
        made.ok() ? WriteReconstruction(*made, outputs.faults) : made.status();
  }
  return status;
}

int PrintHistory(const Recording& recording, const std::string& name,
                 const ShowOptions& options) {
  if (!options.json) std::printf("%s\n", recording.Headline().c_str());
  const std::string lines = NameHistory(recording, name, options);
  std::fputs(lines.c_str(), stdout);
  if (!lines.empty()) return 0;
  std::fprintf(stderr,
               "no change of %s was found; --state=names lists the names\n",
               name.c_str());
  return kNeverHeld;
}

// --from and --until as they were typed. Their meaning depends on the
// recording.
struct TypedRange {
  std::optional<std::string> from;
  std::optional<std::string> until;
};

Flags::Setter KeepPosition(std::optional<std::string>* kept) {
  return [kept](std::string_view text) {
    return CheckPositionSyntax(kept->emplace(text));
  };
}

absl::Status SetRange(const Recording& recording, const TypedRange& range,
                      ShowOptions* options) {
  for (const RangeEnd side : {RangeEnd::kFrom, RangeEnd::kUntil}) {
    const bool from = side == RangeEnd::kFrom;
    const std::optional<std::string>& text = from ? range.from : range.until;
    if (!text.has_value() || recording.members().empty()) continue;
    std::string warning;
    const absl::StatusOr<RunPosition> position =
        FindPosition(recording, *text, side, LocalZone(), &warning);
    if (!position.ok()) return position.status();
    if (!warning.empty()) {
      std::fprintf(stderr, "warning: %s\n", warning.c_str());
    }
    (from ? options->from : options->until.emplace()) = *position;
  }
  return absl::OkStatus();
}

// Returns false if an output needs an exact replay that is not possible.
bool WarnOfOldReleases(const Recording& recording, const Outputs& outputs) {
  if (recording.replayed()) return true;
  for (const MemberTrace& life : recording.lives()) {
    if (life.notice.empty()) continue;
    std::fprintf(stderr, "%s: %s\n", life.path.c_str(), life.notice.c_str());
  }
  const bool possible = !outputs.exact();
  std::fputs(possible ? "Without a replay, sent messages, responses, votes, "
                        "connections and disk writes are unknown,\nand the "
                        "rules of Raft are not checked.\n"
                      : "--against, --scenario_out and --faults_out need an "
                        "exact replay.\n",
             stderr);
  return possible;
}

// The recording of a killed node may be older than an upgrade.
void LeaveOutOldReleases(std::vector<MemberTrace>* lives,
                         std::vector<std::string>* paths) {
  const auto old = [](const MemberTrace& life) {
    return !OldReleaseNotice(life.bytes).empty();
  };
  if (std::ranges::all_of(*lives, old)) return;
  for (const MemberTrace& life : *lives) {
    if (!old(life)) continue;
    std::fprintf(stderr, "warning: %s is left out: %s\n", life.path.c_str(),
                 OldReleaseNotice(life.bytes).c_str());
    std::erase(*paths, life.path);
  }
  std::erase_if(*lives, old);
}

int ShownExitCode(const Recording& recording, bool violated, int code) {
  if (std::ranges::any_of(recording.lives(), Differs, &MemberTrace::report)) {
    return std::max(code, kMismatch);
  }
  if (violated) return kViolation;
  const bool cut_short = std::ranges::any_of(
      recording.lives(),
      [](const MemberTrace& life) { return life.report.mismatch.has_value(); });
  return cut_short ? std::max(code, kUnusable) : code;
}

int ShowTraces(std::vector<std::string> paths, ShowOptions options,
               const TypedRange& range, const Outputs& outputs) {
  int code = 0;
  std::vector<MemberTrace> lives;
  for (const std::string& path : paths) {
    std::optional<std::string> bytes = ReadTrace(path);
    if (bytes.has_value()) {
      lives.push_back({.path = path, .bytes = *std::move(bytes)});
    } else {
      code = Unusable(path, "cannot be read");
    }
  }
  if (outputs.exact()) LeaveOutOldReleases(&lives, &paths);
  const Recording recording(std::move(lives));
  if (!WarnOfOldReleases(recording, outputs)) return kUnusable;
  const bool any = std::ranges::any_of(recording.lives(), &MemberTrace::usable);
  AnnotatedRun annotated(&recording);
  if (!outputs.notes.empty()) {
    const std::optional<std::string> notes = ReadFile(outputs.notes);
    if (!notes.has_value()) return Unusable(outputs.notes, "cannot be read");
    const absl::Status read = annotated.Read(*notes);
    if (!read.ok()) return Unusable(outputs.notes, std::string(read.message()));
  }
  absl::StatusOr<int> shown = 0;
  if (absl::Status set = SetRange(recording, range, &options); !set.ok()) {
    shown = set;
  } else if (any && !outputs.against.empty()) {
    const absl::StatusOr<bool> alike =
        BehaveAlike(recording, CallerPath(outputs.against), paths);
    if (!alike.ok()) shown = alike.status();
    if (alike.ok() && !*alike) shown = kMismatch;
  } else if (any && outputs.wanted()) {
    const absl::Status status = Write(annotated, options, outputs);
    if (!outputs.history.empty()) {
      shown = PrintHistory(recording, outputs.history, options);
    }
    if (!status.ok()) shown = status;
  } else if (any) {
    if (!options.json) std::printf("%s\n", recording.Headline().c_str());
    shown = Show(annotated, options);
  }
  if (!shown.ok()) {
    return Unusable(kReplayName, std::string(shown.status().message()));
  }
  code = std::max(code, *shown);
  std::fflush(stdout);
  for (const MemberTrace& life : recording.lives()) {
    if ((life.report.watches_skipped > 0 || life.report.ends_early) &&
        !options.json) {
      std::printf("%s:\n", life.path.c_str());
      TellSkipped(life.report);
    }
    if (!life.problem.ok()) {
      code = Unusable(life.path, std::string(life.problem.message()));
    } else if (life.report.cut_off_bytes > 0 && !options.json) {
      std::printf("%s:\n", life.path.c_str());
      TellCut(life.report);
    } else if (Differs(life.report) && !options.json) {
      std::printf("%s: not as recorded\n", life.path.c_str());
      TellMismatch(life.report);
    }
  }
  const bool violated = WarnOfViolations(recording);
  return ShownExitCode(recording, violated, code);
}

// Each group begins at the given flag, in the order of their declaration.
std::string GroupedFlags(const Flags& flags) {
  std::string text = "\n" + flags.Help();
  for (const auto& [flag, title] : {std::pair("history", "Choose what to show"),
                                    {"from", "Choose a part of the recording"},
                                    {"html", "Write a file"},
                                    {"against", "Other flags"}}) {
    text.insert(text.find(absl::StrCat("\n  --", flag)),
                absl::StrCat("\n\n", title, ":"));
  }
  return text;
}

int PrintHelp(const Flags& flags) {
  std::printf(
      R"(raregistry-replay: a debugger for the recordings of a cluster's nodes

Usage: raregistry-replay [FLAGS] FILE|DIRECTORY...

Recordings come from `registryctl debug fetch DIR` or `registryd --record=DIR`.
Without flags, the program runs each recording again, compares every step with
the recorded step, and checks the rules of Raft. Flags such as --story and
--turns also merge the recordings of one cluster into a single timeline.

A step is the handling of one input, such as a message. A turn is one iteration
of a member's event loop, and consists of steps. --turns prints their positions.%s
Positions for --from and --until:
  n2:1597               the turn of node 2 that contains step 1597
  7.44s                 the time since the start of the recording
  09:03 or 09:03:07.5   a local time of day; append Z or UTC for that zone
  '2026-03-01 09:03'    a local date and time
  2026-03-01T09:03:07Z  a time in the format of RFC 3339

Conditions for --break (join them with spaces to require all of them):
%s
Examples:
  raregistry-replay --story --from=14:03 --until=14:05 incident/
  raregistry-replay --state='records=cart/*' --until=14:03:07 incident/
  raregistry-replay --history=services/db incident/
  raregistry-replay --break='key=services/db gone' --why incident/
  raregistry-replay --html=run.html incident/

Exit codes:
  0  success
  1  a step differs from the recording, or from the build given with --against
  2  usage error, or a file cannot be replayed or compared to its end
  3  no turn meets the condition, or the name of --history never changes
  4  every step matches the recording, but a rule of Raft was violated
)",
      GroupedFlags(flags).c_str(), Condition::Help().c_str());
  return 0;
}

int Main(const std::vector<std::string>& args) {
  ShowOptions options;
  Outputs outputs;
  bool help = false;
  bool redact = false;
  Flags flags;
  TypedRange range;
  flags.Text("history", &outputs.history, "REGISTRY/KEY",
             "list when a name moved, from whom, to whom and why");
  DeclareShow(&flags, &options, KeepPosition(&range.from),
              KeepPosition(&range.until));
  flags.Text("html", &outputs.html, "FILE", "write the run as a web page");
  flags.Text("scenario_out", &outputs.scenario, "FILE",
             "write the run as a scenario for `simulate --scenario`");
  flags.Text("faults_out", &outputs.faults, "FILE",
             "write a scenario for your fault test, with the crashes and the "
             "periods in which a program was frozen or disconnected");
  flags.Text("programs", &outputs.programs, "RECORDED=TESTED,...",
             "with --faults_out, give each recorded PROGRAM or PROGRAM@MACHINE "
             "the name that it has in the test");
  flags.Text("against", &outputs.against, "PROGRAM",
             "compare with another build of raregistry-replay, and show the "
             "first turn that differs");
  flags.Text("notes", &outputs.notes, "FILE",
             "internal: a failed fault test passes this file to add its faults "
             "and programs to the timeline");
  flags.Switch("redact", &redact,
               "replace stored texts and integers with placeholders, also in "
               "written files; names and the lengths of texts stay visible");
  flags.Switch("json", &options.json,
               "print one JSON object per line; needs a flag such as --story");
  flags.Switch("help", &help, "print this help and exit");
  const absl::StatusOr<std::vector<std::string>> words = flags.Parse(args);
  if (!words.ok()) {
    return Unusable(kReplayName, std::string(words.status().message()));
  }
  if (help) return PrintHelp(flags);
  if (!outputs.programs.empty() && outputs.faults.empty()) {
    return Unusable(kReplayName, "--programs needs --faults_out");
  }
  if (redact && !outputs.against.empty()) {
    return Unusable(
        kReplayName,
        "--redact excludes --against, which prints the other build's values");
  }
  if (redact) RedactValues();
  std::vector<std::string> paths;
  for (const std::string& word : *words) {
    const std::vector<std::string> traces = TracesIn(word);
    if (traces.empty()) return Unusable(word, "no *.trace is in this folder");
    paths.insert(paths.end(), traces.begin(), traces.end());
  }
  if (paths.empty()) {
    return Unusable(kReplayName,
                    "no recording was given; see raregistry-replay --help");
  }
  if (options.wanted() || outputs.wanted()) {
    return ShowTraces(paths, options, range, outputs);
  }
  if (options.json) {
    std::fputs("warning: --json needs a flag such as --story\n", stderr);
  }
  return CheckTraces(paths);
}

}  // namespace
}  // namespace raregistry::tools

int main(int argc, char** argv) {
  using namespace raregistry::tools;
  OpenStandardFiles();
  const int code =
      Main(std::vector<std::string>(argv + std::min(argc, 1), argv + argc));
  return FinishOutput(kReplayName, code, kUnusable);
}

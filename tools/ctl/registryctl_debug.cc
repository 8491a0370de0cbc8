// registryctl debug dump and fetch: save and download flight recordings.
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "net/runtime/event_loop.h"
#include "registry/text/plain_detail.h"
#include "tools/ctl/ask_members.h"
#include "tools/ctl/recording_download.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

constexpr raft::Duration kDumpPatience = raft::Millis(30'000);
constexpr std::chrono::milliseconds kPause{100};

struct DumpResult {
  std::string node;
  registry::RecorderStatus recorder;
  bool ends_early = false;  // the recorder was paused at the request
};

// Null unless the member has refused the request for lack of a permission.
const registry::Failure* DenialIn(const Answer& answer) {
  const auto* failure = std::get_if<registry::Failure>(&answer.result);
  return failure != nullptr &&
                 failure->error == registry::Error::kPermissionDenied
             ? failure
             : nullptr;
}

DumpResult ResultOf(const std::string& node, const Answer& answer) {
  DumpResult dumped{.node = node, .recorder = {}};
  if (const registry::Failure* denial = DenialIn(answer)) {
    dumped.recorder.error = "permission_denied: " + denial->detail;
  } else if (answer.status() == nullptr) {
    dumped.recorder.error = "no answer";
  } else if (!answer.status()->recorder.has_value()) {
    dumped.recorder.error =
        "it has no recorder: recorder_mib is 0, or it writes a trace (record)";
  } else {
    dumped.recorder = *answer.status()->recorder;
    if (dumped.recorder.saving) dumped.recorder.error = "not written in time";
  }
  return dumped;
}

std::string SpanText(uint64_t seconds) {
  if (seconds < 120) return absl::StrCat(seconds, " s");
  if (seconds < uint64_t{120} * 60) return absl::StrCat(seconds / 60, " min");
  return absl::StrCat(seconds / 3600, " h");
}

void Print(const Invocation& ctl, const std::vector<DumpResult>& all) {
  if (ctl.json()) {
    JsonWriter json;
    json.BeginObject().Key("members").BeginArray();
    for (const auto& [node, recorder, ends_early] : all) {
      json.BeginObject();
      json.Key("node").Text(node);
      json.Key("seconds").Unsigned(recorder.file_seconds);
      json.Key("bytes").Unsigned(recorder.file_bytes);
      json.Key("file").Text(recorder.file);
      json.Key("error").Text(recorder.error);
      json.EndObject();
    }
    json.EndArray().EndObject();
    return PrintJson(&json);
  }
  std::vector<std::vector<std::string>> rows = {
      {"NODE", "SPAN", "SIZE", "FILE"}};
  for (const auto& [node, recorder, ends_early] : all) {
    if (!recorder.error.empty()) {
      rows.push_back(
          {node, "-", "-",
           Shown(registry::PlainDetail(registry::Error::kOk, recorder.error))});
      continue;
    }
    rows.push_back(
        {node, SpanText(recorder.file_seconds),
         absl::StrFormat("%.1f MiB",
                         static_cast<double>(recorder.file_bytes) / (1 << 20)),
         Shown(recorder.file)});
  }
  PrintTable(rows);
}

// Runs `work(node, endpoint)` on a thread for each member, as soon as that
// member responds. `on_silent(node, answer)` gives the result of the others.
// Returns an exit code if no member responds.
template <typename Result, typename Work, typename OnSilent>
std::optional<int> ForEachMember(const Invocation& ctl, const Work& work,
                                 const OnSilent& on_silent,
                                 std::map<std::string, Result>* results) {
  std::vector<std::jthread> threads;
  const FoundMembers found = FindMembers(
      ctl.endpoints(), ctl.timeout(),
      [&](const std::string& node, const std::string& endpoint) {
        threads.emplace_back([&work, node, endpoint, out = &(*results)[node]] {
          *out = work(node, endpoint);
        });
      });
  for (const auto& [node, endpoint] : found.silent) {
    const auto failure =
        std::ranges::find(found.failures, endpoint, &Answer::endpoint);
    (*results)[node] = on_silent(
        node, failure != found.failures.end() ? *failure : Answer{endpoint});
  }
  if (!results->empty()) return std::nullopt;
  for (const Answer& answer : found.failures) {
    if (const registry::Failure* denial = DenialIn(answer)) {
      return ctl.Report(denial->error, denial->detail);
    }
    if (IsOfAnotherCluster(answer.result)) {
      return ctl.Report(registry::Error::kUnavailable, DetailOf(answer.result));
    }
  }
  // Scripts may compare the JSON field `detail`.
  return ctl.Report(registry::Error::kUnavailable,
                    ctl.json() ? "no member answers"
                               : "no member responded at " +
                                     absl::StrJoin(ctl.endpoints(), ", "));
}

void WarnOfEarlyEnd(const std::string& node) {
  std::fprintf(stderr,
               "warning: the recording of %s ends before this request, because "
               "its flight recorder is waiting for a checkpoint; a larger "
               "recorder_mib makes that rarer\n",
               node.c_str());
}

int DumpAll(const Invocation* ctl) {
  const raft::Time until = net::Now() + ctl->timeout(kDumpPatience);
  const auto dump = [&](const std::string& node, const std::string& endpoint) {
    const auto ask = [&](bool save) {
      return ResultOf(node, AskMembers({endpoint}, {.save_recording = save},
                                       ctl->timeout())[0]);
    };
    const auto await = [&](DumpResult result) {
      while (result.recorder.saving && net::Now() < until) {
        std::this_thread::sleep_for(kPause);
        result = ask(false);
      }
      return result;
    };
    // The recording in progress may be old, or may wait for another client.
    if (ask(false).recorder.saving) await(ask(true));
    const DumpResult begun = ask(true);
    const bool paused = begun.recorder.saving && begun.recorder.bytes == 0;
    DumpResult result = await(begun);
    result.ends_early = paused && result.recorder.error.empty();
    return result;
  };
  std::map<std::string, DumpResult> results;
  if (auto code = ForEachMember(*ctl, dump, ResultOf, &results)) return *code;
  std::vector<DumpResult> all;
  for (const auto& [node, result] : results) {
    all.push_back(result);
    if (result.ends_early) WarnOfEarlyEnd(node);
  }
  Print(*ctl, all);
  const bool complete = std::ranges::all_of(
      all, [](const DumpResult& one) { return one.recorder.error.empty(); });
  return complete ? kDone : kRefused;
}

void PrintDownloads(const Invocation& ctl, const std::vector<Download>& all) {
  if (ctl.json()) {
    JsonWriter json;
    json.BeginObject().Key("recordings").BeginArray();
    for (const Download& one : all) {
      json.BeginObject();
      json.Key("node").Text(one.node);
      json.Key("id").Text(one.id);
      json.Key("bytes").Unsigned(one.bytes);
      json.Key("file").Text(one.file);
      json.Key("error").Text(one.error);
      json.EndObject();
    }
    json.EndArray().EndObject();
    return PrintJson(&json);
  }
  std::vector<std::vector<std::string>> rows = {{"NODE", "SIZE", "FILE"}};
  for (const Download& one : all) {
    if (one.error.empty()) {
      rows.push_back({one.node, absl::StrCat((one.bytes + 1023) / 1024, " KiB"),
                      Shown(one.file)});
    } else {
      rows.push_back({one.node, "-", Shown(one.error)});
    }
  }
  PrintTable(rows);
}

void WarnOfLateCaptures(const std::vector<Download>& all) {
  raft::Time first = raft::Time::Never();
  for (const Download& one : all) {
    first = std::min(first, one.captured_at.value_or(first));
  }
  for (const Download& one : all) {
    if (!one.captured_at.has_value()) continue;
    const int64_t seconds = (*one.captured_at - first).value() / 1'000'000;
    if (seconds < 2) continue;
    std::fprintf(stderr,
                 "warning: %s was busy, and captured its recording %s after "
                 "the first member; the recordings may not overlap\n",
                 one.node.c_str(), SpanText(seconds).c_str());
  }
}

int FetchAll(const Invocation& ctl, const DownloadOptions& options) {
  const std::string& directory = options.directory;
  if ((mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST) ||
      access((directory + "/.").c_str(), W_OK) != 0) {
    const std::string why = std::strerror(errno);
    return ctl.Refuse("cannot write to the directory " + Shown(directory) +
                      ": " + why);
  }
  // A write beyond `ulimit -f` then fails like a write to a full disk.
  std::signal(SIGXFSZ, SIG_IGN);
  DownloadTurns turns;
  const auto fetch = [&](const std::string& node, const std::string& endpoint) {
    return DownloadRecordings(node, endpoint, options, &turns);
  };
  const auto silent = [](const std::string& node, const Answer& answer) {
    const registry::Failure* denial = DenialIn(answer);
    return std::vector<Download>{
        {.node = node,
         .error = denial != nullptr ? "permission_denied: " + denial->detail
                                    : NoResponseFrom(answer.endpoint)}};
  };
  std::map<std::string, std::vector<Download>> results;
  if (auto code = ForEachMember(ctl, fetch, silent, &results)) return *code;
  std::vector<Download> all;
  for (const auto& [node, downloads] : results) {
    all.insert(all.end(), downloads.begin(), downloads.end());
    if (!downloads.empty() && downloads[0].ends_early) WarnOfEarlyEnd(node);
  }
  if (all.empty()) {
    return ctl.Report(registry::Error::kNotFound,
                      "no member has such a saved recording");
  }
  WarnOfLateCaptures(all);
  PrintDownloads(ctl, all);
  const bool complete = std::ranges::all_of(
      all, [](const Download& one) { return one.error.empty(); });
  return complete ? kDone : kRefused;
}

}  // namespace

int RunDebug(Invocation* ctl) {
  DownloadOptions options;
  ctl->flags().Switch("saved", &options.saved,
                      "fetch: download the recordings that were saved earlier");
  ctl->flags().Text("match", &options.match, "TEXT",
                    "with --saved: download only the recordings whose ID, such "
                    "as 20261222-011539-killed, contains TEXT");
  if (auto code = ctl->Parse(1, 2)) return *code;
  const bool fetch = ctl->word(0) == "fetch";
  if (!fetch && ctl->word(0) != "dump") {
    return ctl->Usage("unknown subcommand " + Shown(ctl->word(0)) +
                      "; expected dump or fetch");
  }
  if (fetch && ctl->words() < 2) return ctl->Usage("fetch needs a directory");
  if (!fetch && (ctl->words() > 1 || options.saved)) {
    return ctl->Usage("only fetch accepts a directory or --saved");
  }
  if (!options.match.empty() && !options.saved) {
    return ctl->Usage("--match needs --saved");
  }
  if (!fetch) return DumpAll(ctl);
  options.directory = ctl->word(1);
  options.timeout = ctl->timeout(kDumpPatience);
  return FetchAll(*ctl, options);
}

}  // namespace raregistry::tools::registryctl

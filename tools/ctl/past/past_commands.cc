// registryctl past: the list of subcommands, and `range`.
#include "tools/ctl/past/past_commands.h"

#include <algorithm>
#include <cstdio>

#include "absl/strings/str_cat.h"
#include "tools/ctl/past/past_source.h"

namespace raregistry::tools::registryctl {
namespace {

constexpr const Command* kPastSubcommands[] = {
    &kPastRange,  &kPastCopy, &kPastVersions, &kPastKeys, &kPastExport,
    &kPastBackup, &kPastPlan, &kPastShow,     &kPastApply};

constexpr Command kPastOverview = {
    .name = "past",
    .words = "SUBCOMMAND ...",
    .summary = "read earlier states of records, and undo a mistake",
    .example =
        "registryctl past versions accounts ann --from=/var/lib/raregistry",
    .notes = R"(
Subcommands:
  past range               show which times and revisions can be read
  past copy DIR            save a node's past to a new directory, before it expires
  past versions TYPE KEY   show each state of a record, with its time and writer
  past keys TYPE           list the keys that were written or deleted
  past export TYPE         print earlier records, or discarded messages
  past backup FILE         write a backup of an earlier state
  past plan TYPE ... PLAN  write the file PLAN, which lists the records to restore
  past show FILE           print a plan or an undo file with its values
  past apply PLAN          restore them while the cluster serves

TYPE is an actor type, or another registry that contains records. In `plan`,
select the records with a KEY, --prefix, --keys or --all.

All but `show` and `apply` read the files at --from, whose node may be running.
Except for `range` and `copy`, they need as much memory as the node's state. Run
`registryctl past SUBCOMMAND --help` for details.)"};

std::string WordOf(const Command& subcommand) {
  return std::string(subcommand.name.substr(kPastOverview.name.size() + 1));
}

const Command* FindSubcommand(const std::string& word) {
  for (const Command* subcommand : kPastSubcommands) {
    if (WordOf(*subcommand) == word) return subcommand;
  }
  return nullptr;
}

// A line of `past range`. The times are the extremes that --at accepts, or 0.
struct CoverageRow {
  const char* status;
  registry::Revision first;
  registry::Revision last;
  int64_t first_ms = 0;
  int64_t last_ms = 0;
};

std::vector<CoverageRow> CoverageOf(const PastSource& source) {
  const registry::PastContents& contents = source.reader().contents();
  std::vector<CoverageRow> rows;
  for (const registry::PastRange& range : contents.ranges) {
    if (!rows.empty() && rows.back().last + 1 < range.first) {
      rows.push_back({"gap", rows.back().last + 1, range.first - 1});
    }
    CoverageRow row{"committed", range.first, range.committed};
    for (const raft::storage::Mark& mark : contents.marks) {
      if (!mark.caught_up || !range.IsCommitted(mark.applied.index)) continue;
      if (row.first_ms == 0) row.first_ms = mark.unix_ms;
      row.last_ms = mark.until_ms;
    }
    rows.push_back(row);
    if (range.committed < range.last) {
      rows.push_back({"uncommitted", range.committed + 1, range.last});
    }
  }
  if (source.gap_end() > rows.back().last) {
    rows.push_back({"gap", rows.back().last + 1, source.gap_end()});
  }
  return rows;
}

int RunPastRange(Invocation* ctl) {
  PastSource source(ctl, /*has_point=*/false);
  if (auto code = ParseOffline(ctl, 0, 0)) return *code;
  if (auto code = source.Open()) return *code;
  if (ctl->json()) {
    PrintJsonObject(WriteCoverage, &source);
  } else {
    PrintCoverage(&source);
  }
  return kDone;
}

}  // namespace

void WriteCoverage(PastSource* source, JsonWriter* json) {
  json->Key("ranges").BeginArray();
  for (const CoverageRow& row : CoverageOf(*source)) {
    json->BeginObject().Key("status").Text(row.status);
    json->Key("first").Unsigned(row.first.value());
    json->Key("last").Unsigned(row.last.value());
    json->Key("first_unix_ms").Number(row.first_ms);
    json->Key("last_unix_ms").Number(row.last_ms).EndObject();
  }
  json->EndArray().Key("limit").Text(source->Limit().first);
  json->Key("problems").BeginArray();
  for (const std::string& problem : source->reader().contents().problems) {
    json->Text(problem);
  }
  json->EndArray();
}

void PrintCoverage(PastSource* source) {
  std::vector<std::vector<std::string>> table = {
      {"STATUS", "FIRST", "LAST", "FROM", "UNTIL"}};
  for (const CoverageRow& row : CoverageOf(*source)) {
    table.push_back({row.status, absl::StrCat(row.first.value()),
                     absl::StrCat(row.last.value()),
                     LocalTimeText(row.first_ms), LocalTimeText(row.last_ms)});
  }
  PrintTable(table);
  const auto [limit, explanation] = source->Limit();
  std::printf("limit: %s (%s)\n", limit.c_str(), explanation.c_str());
  const std::vector<registry::PastRange>& ranges = source->reader().ranges();
  if (ranges.size() > 1 || source->gap_end() != registry::Revision()) {
    source->Say("another member may have this history without a gap");
  }
  if (ranges.back().committed < ranges.back().last) {
    source->Say(
        "the newest revisions need --uncommitted until the node notes that "
        "they are committed");
  }
}

const Command kPastRange = {
    .name = "past range",
    .words = "--from=PATH",
    .summary = "show which times and revisions can be read",
    .example = "registryctl past range --from=/var/lib/raregistry",
    .notes = R"(
The last line names the limit that keeps the history from reaching further back.)",
    .run = RunPastRange};

std::optional<int> ParseOffline(Invocation* ctl, size_t words_min,
                                size_t words_max) {
  static constexpr bool kAlways = true;
  ctl->AsksNobodyIf(&kAlways);
  return ctl->Parse(words_min, words_max);
}

int RunPast(Invocation* ctl) {
  std::vector<std::string> args = ctl->args();
  Invocation overview(kPastOverview, args);
  PastSource source(&overview);  // Its flags may precede the subcommand.
  const auto rest = overview.flags().Parse(args, /*stop_at_word=*/true);
  if (!rest.ok() || rest->empty() || rest->front() == "-h") {
    return ParseOffline(&overview, 1, 1).value_or(kWrongUsage);
  }
  const Command* subcommand = FindSubcommand(rest->front());
  if (subcommand == nullptr) {
    return overview.Usage("unknown subcommand " + Shown(rest->front()) +
                          "; expected range, copy, versions, keys, export, "
                          "backup, plan, show or apply");
  }
  args.erase(args.end() - std::ssize(*rest));
  Invocation invocation(*subcommand, std::move(args));
  return subcommand->run(&invocation);
}

int CompletePast(const std::vector<std::string>& words,
                 std::string_view begun) {
  const auto word = std::ranges::find_if(words, FindSubcommand);
  if (word == words.end()) {
    for (const Command* one : kPastSubcommands) std::puts(WordOf(*one).c_str());
  } else if (begun.starts_with('-')) {
    const Command& subcommand = *FindSubcommand(*word);
    Invocation invocation(subcommand, {std::string(kListFlags)});
    return subcommand.run(&invocation);
  }
  return kDone;
}

}  // namespace raregistry::tools::registryctl

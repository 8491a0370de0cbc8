// `registryctl past plan` compares past records with the running cluster.
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "registry/undo/record_undo.h"
#include "tools/common/caller_path.h"
#include "tools/ctl/bulk_records.h"
#include "tools/ctl/cluster_messages.h"
#include "tools/ctl/past/key_list.h"
#include "tools/ctl/past/live_cluster.h"
#include "tools/ctl/past/past_commands.h"
#include "tools/ctl/past/past_output.h"
#include "tools/ctl/past/past_source.h"
#include "tools/ctl/target_file.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Error;
using registry::KeyRange;
using registry::ListRecords;

constexpr size_t kPreviewRows = 20;
constexpr size_t kPreviewValueBytes = 32;

struct PlanScope {
  KeyRange range;
  std::set<std::string> keys;  // if empty, all keys of the range
  bool keep_new = false;

  bool Has(const std::string& key) const {
    return keys.empty() ? range.Has(key) : keys.contains(key);
  }
};

std::string PreviewOf(const std::string& value) {
  if (value.empty()) return "-";
  return ShownValue(value.substr(0, kPreviewValueBytes)) +
         (value.size() > kPreviewValueBytes ? "..." : "");
}

class Planner {
 public:
  Planner(const Invocation& ctl, const PlanScope& scope, PastSource* source,
          PastOutput* file)
      : ctl_(ctl), scope_(scope), source_(*source), file_(*file) {}

  int Run() {
    if (auto code = Begin()) return *code;
    if (auto code = scope_.keys.empty() ? CompareRange() : CompareKeys()) {
      return *code;
    }
    if (foreign_) return RefuseSource();
    if (compared_ == counts_["unknown_keys"]) {
      return source_.Fail(absl::OutOfRangeError(
          "no selected key has a record, either now or at that revision"));
    }
    if (!verified_) {
      source_.Say(
          "warning: cannot verify that --from holds this cluster's data; check "
          "the plan before you apply it");
    }
    CompareMessages();
    writer_.End();
    Flush();
    if (written_.ok()) written_ = file_.Finish();
    source_.progress().Clear();
    if (!written_.ok()) return ctl_.Refuse(std::string{written_.message()});
    Print(ctl_.word(ctl_.words() - 1));
    return kDone;
  }

 private:
  std::optional<int> Begin() {
    registry::PlanHeader header{.registry = name_};
    if (auto code = cluster_.Identify(ctl_, &header)) return code;
    const registry::ReadReply first = Page(cluster_.Call(
        {registry::ReadOperation(ListRecords{name_, scope_.range, {}, 1})})[0]);
    if (first.error != Error::kOk) return ctl_.Report(first);
    // A recovered cluster continues the history of its predecessor.
    const raft::FoundingId founding = source_.reader().contents().founding;
    if (source_.cluster() != header.cluster ||
        source_.revision() > first.revision ||
        (founding != raft::FoundingId() && founding != header.founding &&
         !raft::IsRecovered(header.founding))) {
      return RefuseSource();
    }
    verified_ = founding != raft::FoundingId() && founding == header.founding;
    may_be_ahead_ = !verified_ && raft::IsRecovered(header.founding);
    const auto listed =
        cluster_.Call({registry::ReadOperation(registry::ListRegistries{})});
    if (const auto* reply = std::get_if<registry::ReadReply>(&listed.front())) {
      for (const registry::RegistryInfo& live : reply->registries) {
        if (live.name == name_ && MustMatch(live.created, type_) &&
            live.created != type_) {
          return RefuseSource();
        }
      }
    }
    header.planned = first.revision;
    writer_.Header(header);
    json_.BeginObject().Key("changes").BeginArray();
    return std::nullopt;
  }

  int RefuseSource() {
    source_.progress().Clear();
    return ctl_.Refuse(
        "--from holds the data of another cluster than --endpoints");
  }

  // Whether the source must have what the cluster wrote at `live`. The source's
  // own version dates from `past`, which is 0 if it has none.
  bool MustMatch(registry::Revision live, registry::Revision past) const {
    return live <= source_.revision() &&
           (!may_be_ahead_ || (past != registry::Revision() && past <= live));
  }

  // A registry that was dropped has no records.
  registry::ReadReply Page(const registry::CallResult& result) {
    const auto* page = std::get_if<registry::ReadReply>(&result);
    if (page == nullptr) return {registry::ErrorOf(result), DetailOf(result)};
    if (page->error != Error::kNotFound) return *page;
    if (!std::exchange(dropped_, true)) {
      source_.Say(
          "warning: the registry was dropped; before you apply the plan, run "
          "`registryctl create " +
          Shown(name_) + " --kind=unique`");
    }
    return {.revision = page->revision};
  }

  std::optional<int> CompareRange() {
    const auto& records = source_.state().records().records();
    auto old =
        records.lower_bound(registry::RecordKey(type_, scope_.range.from));
    // Compares the past records up to `live`, which no longer exist.
    const auto catch_up = [&](const std::string* live) {
      for (; old != records.end(); ++old) {
        const auto& [type, key] = old->first;
        if (type != type_ || !scope_.Has(key) || (live && key > *live)) break;
        if (live == nullptr || key < *live) Compare(key, {});
      }
    };
    ListRecords list{name_, scope_.range};
    for (bool more = true; more;) {
      const auto page = Page(cluster_.Call({registry::ReadOperation(list)})[0]);
      if (page.error != Error::kOk) return ctl_.Report(page);
      for (size_t i = 0; i < page.keys.size(); ++i) {
        catch_up(&page.keys[i]);
        Compare(page.keys[i], page.registrations[i]);
        list.after = page.keys[i];
      }
      more = page.more;
    }
    catch_up(nullptr);
    return std::nullopt;
  }

  std::optional<int> CompareKeys() {
    for (auto key = scope_.keys.begin(); key != scope_.keys.end();) {
      std::vector<registry::CallBody> reads;
      for (auto next = key;
           next != scope_.keys.end() &&
           reads.size() < registry::UndoOptions().batch_keys;) {
        reads.emplace_back(registry::ReadOperation(
            ListRecords{name_, KeyRange::OfKey(*next++)}));
      }
      for (const auto& result : cluster_.Call(std::move(reads))) {
        registry::ReadReply page = Page(result);
        if (page.error != Error::kOk) return ctl_.Report(page);
        page.registrations.resize(1);
        Compare(*key++, page.registrations[0]);
      }
    }
    return std::nullopt;
  }

  // `live` has an empty value if the key has no record now.
  void Compare(const std::string& key, const registry::Registration& live) {
    ++compared_;
    source_.progress().Show(
        [this] { return absl::StrCat(compared_, " records compared"); });
    const auto* old = source_.state().FindRecord(name_, key);
    const std::string then = old != nullptr ? old->value : "";
    const auto& now = std::get<std::string>(live.value);
    const auto written = old != nullptr ? old->modified : registry::Revision();
    if (!now.empty() && MustMatch(live.modified, written)) {
      const bool same = then == now && written == live.modified;
      verified_ |= same;
      foreign_ |= !same;
    }
    if (then.empty() && now.empty()) {
      if (counts_["unknown_keys"]++ < kPreviewRows) {
        source_.Say("warning: the key " + ShownValue(key) +
                    " has no record, either now or at that revision");
      }
      return;
    }
    if (then == now || (then.empty() && scope_.keep_new)) {
      ++counts_[then == now ? "unchanged" : "kept"];
      return;
    }
    const char* action =
        then.empty() ? "delete" : (now.empty() ? "recreate" : "replace");
    ++counts_[action];
    if (ctl_.json()) {
      json_.BeginObject().Key("key").Text(key);
      json_.Key("action").Text(action).EndObject();
    } else if (rows_.size() <= kPreviewRows) {
      rows_.push_back({action, Shown(key), PreviewOf(now), PreviewOf(then)});
    } else {
      rows_.resize(kPreviewRows + 2, {"..."});
    }
    writer_.Step(key, {raft::Bytes(then), live.modified,
                       static_cast<uint32_t>(now.size())});
    if (writer_.buffered() >= registry::kPlanBlockBytes) Flush();
  }

  void Flush() {
    const std::string block = writer_.Take();
    if (written_.ok()) written_ = file_.Write(block);
  }

  // A timer that was set again under its name counts as the same timer.
  void CompareMessages() {
    constexpr auto kTimer = registry::ActorMessage::Kind::kTimer;
    const registry::MessageStore& old = source_.state().messages();
    std::map<std::string, uint64_t> counts = {{"messages_gone", 0},
                                              {"timers_gone", 0},
                                              {"messages_new", 0},
                                              {"timers_new", 0}};
    old.ForEachAfter(type_, {}, [&](const std::string& key, const auto& one) {
      if (scope_.Has(key)) {
        ++counts[one.kind == kTimer ? "timers_gone" : "messages_gone"];
      }
      return true;
    });
    ClusterMessages access(ctl_);
    const MessageSelection selection{name_, scope_.range};
    MessagePager pager(&access, &selection, /*with_successors=*/true);
    while (!dropped_ && pager.Next()) {
      for (size_t i = 0; i < pager.reply().keys.size(); ++i) {
        const std::string& key = pager.reply().keys[i];
        const registry::ActorMessage& one = pager.page().messages[i];
        if (!scope_.Has(key)) continue;
        const bool timer = one.kind == kTimer;
        uint64_t& gone = counts[timer ? "timers_gone" : "messages_gone"];
        if ((timer ? old.FindTimer(type_, key, one.source)
                   : old.Find(type_, key, one.id)) == nullptr) {
          ++counts[timer ? "timers_new" : "messages_new"];
        } else if (gone > 0) {  // Two pages can show the same timer.
          --gone;
        }
      }
    }
    if (pager.reply().error == Error::kOk) return counts_.merge(counts);
    source_.Say("warning: cannot compare the messages and timers: " +
                Shown(pager.reply().detail));
  }

  void Print(const std::string& path) {
    if (ctl_.json()) {
      json_.EndArray().Key("registry").Text(name_).Key("plan").Text(path);
      json_.Key("revision").Unsigned(source_.revision().value());
      for (const auto& [name, count] : counts_) json_.Key(name).Unsigned(count);
      return PrintJson(&json_.EndObject());
    }
    if (rows_.size() > 1) PrintTable(rows_);
    std::string text = absl::StrCat(
        "wrote ", Shown(path), ": ", counts_["replace"], " to replace, ",
        counts_["recreate"], " to recreate, ", counts_["delete"],
        " to delete, ", counts_["unchanged"], " unchanged\n");
    for (const auto& [name, label] :
         {std::pair("kept", "new records that are kept"),
          {"unknown_keys", "keys without a record"},
          {"messages_gone", "messages that are gone, and will not be restored"},
          {"timers_gone", "timers that are gone, and will not be restored"},
          {"messages_new",
           "newer messages, which will run on the restored states"},
          {"timers_new",
           "newer timers, which will run on the restored states"}}) {
      if (counts_[name] > 0) {
        absl::StrAppend(&text, label, ": ", counts_[name], "\n");
      }
    }
    std::fputs(text.c_str(), stdout);
    if (rows_.size() > 1) {
      source_.Say("to see every change in full, run `registryctl past show " +
                  path + "`");
    }
  }

  const Invocation& ctl_;
  const PlanScope& scope_;
  PastSource& source_;
  PastOutput& file_;
  const std::string name_ = ctl_.word(0);
  const registry::Revision type_ = source_.state().TypeOf(name_);
  LiveCluster cluster_{ctl_.ReadOptions()};
  registry::PlanWriter writer_;
  absl::Status written_;
  bool dropped_ = false;
  bool verified_ = false;  // The source is known to be from this cluster.
  bool foreign_ = false;
  bool may_be_ahead_ = false;  // It may have writes that a recovery lost.
  uint64_t compared_ = 0;
  // By JSON field.
  std::map<std::string, uint64_t> counts_ = {{"replace", 0},
                                             {"recreate", 0},
                                             {"delete", 0},
                                             {"unchanged", 0},
                                             {"kept", 0}};
  std::vector<std::vector<std::string>> rows_ = {
      {"ACTION", "KEY", "NOW", "THEN"}};
  JsonWriter json_;
};

// Returns the problem, or an empty string.
std::string LoadPlanKeys(const std::string& path, PlanScope* scope) {
  std::FILE* file =
      path == "-" ? stdin : std::fopen(CallerPath(path).c_str(), "rbe");
  if (file == nullptr) {
    return "cannot read " + path + ": " + std::strerror(errno);
  }
  absl::StatusOr<std::set<std::string>> keys = ReadKeyList(file);
  if (file != stdin) std::fclose(file);
  if (!keys.ok()) return absl::StrCat(path, ":", keys.status().message());
  scope->keys = *std::move(keys);
  return scope->keys.empty() ? path + " lists no keys" : "";
}

// A forgotten argument must not destroy a backup or an undo file.
std::string WhyNotPlanPath(const std::string& path) {
  std::error_code error;
  const bool exists = std::filesystem::exists(path, error);
  if (path.ends_with(".undo") ||
      (exists && !std::filesystem::is_regular_file(path, error))) {
    return "PLAN must be a regular file whose name does not end in .undo";
  }
  if (std::filesystem::exists(path + ".undo", error)) {
    return path + ".undo belongs to an earlier plan; choose another name";
  }
  std::string magic(registry::kPlanMagic);
  std::ifstream(path).read(magic.data(), std::ssize(magic));
  if (magic == registry::kPlanMagic) return "";
  return path + " exists and is not a plan; choose another name";
}

int RunPastPlan(Invocation* ctl) {
  PastSource source(ctl);
  PlanScope scope;
  std::optional<std::string> prefix;
  std::optional<std::string> keys;
  bool all = false;
  ctl->flags().Text("prefix", &prefix, "PREFIX",
                    "select the keys that start with PREFIX");
  ctl->flags().Text(
      "keys", &keys, "FILE",
      "select the keys in FILE, one on each line; - is standard input");
  ctl->flags().Switch("all", &all, "select every key");
  ctl->flags().Switch("keep-new", &scope.keep_new,
                      "do not delete records that were created after the "
                      "chosen time or revision");
  if (auto code = ctl->Parse(1, 3)) return *code;
  const std::string& path = ctl->word(ctl->words() - 1);
  if (ctl->words() == 1 || path.empty() || path == "-") {
    return ctl->Usage("PLAN, the name of the file to write, is missing");
  }
  if ((ctl->words() == 3) + all + prefix.has_value() + keys.has_value() != 1) {
    return ctl->Usage(
        "pass PLAN, and exactly one of KEY, --prefix, --keys and --all");
  }
  if (prefix == "") {
    return ctl->Usage("the prefix is empty; to select every key, pass --all");
  }
  if (auto code = source.RefuseAsOutput(CallerPath(path))) return *code;
  std::string problem = WhyNotPlanPath(CallerPath(path));
  if (problem.empty() && keys.has_value()) {
    problem = LoadPlanKeys(*keys, &scope);
  }
  if (!problem.empty()) return ctl->Refuse(problem);
  if (ctl->words() == 3) scope.keys = {ctl->word(1)};
  scope.range = scope.keys.empty() ? KeyRange::OfPrefix(prefix.value_or(""))
                                   : KeyRange{*scope.keys.begin(),
                                              *scope.keys.rbegin() + '\0'};
  TargetFile file(CallerPath(path));
  if (!file.trouble().ok()) {
    return ctl->Refuse(std::string{file.trouble().message()});
  }
  if (auto code = source.Load()) return *code;
  if (auto code = source.RequireRegistry(ctl->word(0))) return *code;
  PastOutput output(&source, CallerPath(path), &file);
  return Planner(*ctl, scope, &source, &output).Run();
}

}  // namespace

const Command kPastPlan = {
    .name = "past plan",
    .words = "TYPE [KEY] PLAN",
    .summary = "write a plan that returns records to their past values",
    .example =
        "registryctl past plan accounts --prefix=eu/ --ago=1h "
        "--from=/var/lib/raregistry fix.plan",
    .notes = R"(
The command compares the past with the running cluster, and shows what `past apply` would replace,
recreate and delete. It changes nothing. Select the records with KEY, --prefix, --keys or --all.
A plan restores no messages or timers.)",
    .run = RunPastPlan};

}  // namespace raregistry::tools::registryctl

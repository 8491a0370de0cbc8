// registryctl past: `versions` and `keys`, which follow the changes of records.
#include <algorithm>
#include <cstdio>
#include <functional>
#include <set>
#include <span>
#include <unordered_set>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "tools/ctl/past/change_filters.h"
#include "tools/ctl/past/past_commands.h"
#include "tools/ctl/past/past_operation.h"
#include "tools/ctl/past/past_source.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Revision;

// Valid only until the next entry.
struct RecordVersion {
  const std::string& key;
  bool initial = false;  // It was written before the interval.
  const registry::StoredRecord* record = nullptr;  // null: deleted
  decltype(registry::Command::by) by = {};
  registry::SessionId session;
  std::span<const registry::SavedCall> calls;
};

// Finds the changes of the records that the words TYPE [KEY] select. It looks
// at the state, because a command may be a patch, a retry, or refused.
class VersionWalk {
 public:
  using Visit = std::function<void(const RecordVersion&)>;

  VersionWalk(Invocation* ctl, PastSource* source)
      : ctl_(*ctl),
        source_(*source),
        until_(ctl,
               "stop at this time, age or revision (default: the newest)") {}

  std::optional<int> Run(const Visit& visit) {
    if (auto code = source_.point_given() ? source_.Load() : source_.Open()) {
      return code;
    }
    const absl::StatusOr<Revision> until =
        until_.given() ? until_.In(&source_) : source_.Newest();
    if (!until.ok()) return source_.Fail(until.status());
    const Revision end = *until;
    const auto& ranges = source_.reader().ranges();
    if (end < std::max(source_.revision(), ranges.front().first)) {
      return ctl_.Usage("--until precedes the first revision to read");
    }
    if (auto code =
            source_.point_given() ? Walk(end, visit) : WalkAll(end, visit)) {
      return code;
    }
    return type_existed_ ? std::nullopt : source_.RequireRegistry(ctl_.word(0));
  }

  // The walk skips the later changes of these keys.
  std::unordered_set<std::string>& listed() { return listed_; }

 private:
  std::optional<int> WalkAll(Revision end, const Visit& visit) {
    const auto& ranges = source_.reader().ranges();
    for (size_t i = 0;; ++i) {
      if (auto code = source_.LoadAt(ranges[i].first)) return code;
      if (i + 1 == ranges.size() || end < ranges[i + 1].first) {
        return Walk(end, visit);
      }
      if (auto code = Walk(source_.reader().EndOf(ranges[i]), visit)) {
        return code;
      }
      source_.Say(
          "warning: the history has a gap here; another member may have the "
          "missing changes");
    }
  }

  std::optional<int> Walk(Revision end, const Visit& visit) {
    type_existed_ |= source_.state().CreatedOf(ctl_.word(0)).has_value();
    if (ctl_.words() > 1 && Find(ctl_.word(1)) != nullptr) {
      visit(
          {.key = ctl_.word(1), .initial = true, .record = Find(ctl_.word(1))});
    }
    const auto after = [&](const raft::Entry& entry,
                           const registry::CommandReply& reply) {
      if (!pending_.has_value()) return;
      const registry::StoredRecord* record = Find(pending_->key);
      if (record == nullptr ? !existed_ : record->modified != entry.index) {
        return;
      }
      type_existed_ = true;
      pending_->record = record;
      // A node acts for its HTTP clients.
      if (reply.session != registry::SessionId()) {
        pending_->session = reply.session;
      }
      visit(*pending_);
    };
    return source_.Advance(
        end, {std::bind_front(&VersionWalk::Before, this), after});
  }

  void Before(const raft::Entry& entry) {
    pending_.reset();
    command_ = CommandThatMentions(entry, ctl_.word(ctl_.words() - 1),
                                   source_.state());
    if (!command_.has_value()) return;
    const auto* save = SaveIn(*command_);
    const auto* force =
        std::get_if<registry::ForceRelease>(&command_->operation);
    if (save == nullptr && force == nullptr) return;
    const std::string& key = save != nullptr ? save->key : force->key;
    if (ctl_.words() > 1 && key != ctl_.word(1)) return;
    if (listed_.contains(key)) return;
    const bool may_delete =
        save == nullptr || save->deletes() || save->base != Revision();
    existed_ = may_delete && Find(key) != nullptr;
    pending_.emplace(RecordVersion{
        .key = key, .by = command_->by, .session = command_->session});
    if (save != nullptr) pending_->calls = save->calls;
  }

  const registry::StoredRecord* Find(const std::string& key) const {
    return source_.state().FindRecord(ctl_.word(0), key);
  }

  const Invocation& ctl_;
  PastSource& source_;
  UntilFlag until_;
  std::unordered_set<std::string> listed_;
  std::optional<registry::Command> command_;  // that is being applied
  std::optional<RecordVersion> pending_;      // what the entry may change
  bool existed_ = false;                      // the record that it may delete
  bool type_existed_ = false;
};

void WriteSession(const PastSource& source, registry::SessionId session,
                  JsonWriter* json) {
  const registry::ProgramIdentity identity = ProgramOf(source.state(), session);
  json->Key("session").Unsigned(session.value());
  json->Key("program").Text(identity.program);
  json->Key("machine").Text(identity.machine);
}

std::string SessionText(const PastSource& source, registry::SessionId session) {
  const registry::ProgramIdentity identity = ProgramOf(source.state(), session);
  if (identity.empty()) return absl::StrCat("session ", session.value());
  return Shown(identity.program + " on " + identity.machine);
}

// A table with fitted columns would have to keep every version in memory.
void PrintVersion(const PastSource& source, const RecordVersion& version,
                  bool as_json) {
  const registry::StoredRecord* record = version.record;
  const Revision revision =
      record != nullptr ? record->modified : source.revision();
  const char* change = version.initial     ? "initial"
                       : record != nullptr ? "write"
                                           : "delete";
  if (as_json) {
    return PrintJsonObject([&](JsonWriter* json) {
      json->Key("revision").Unsigned(revision.value());
      json->Key("unix_ms").Number(source.TimeOf(revision));
      json->Key("change").Text(change);
      if (record != nullptr) json->Key("record").Text(record->value);
      if (version.initial) return;
      json->Key("account").Text(AccountOf(source.state(), version.by));
      WriteSession(source, version.session, json);
      json->Key("callers").BeginArray();
      for (const registry::SavedCall& call : version.calls) {
        WriteSession(source, call.session, &json->BeginObject());
        json->EndObject();
      }
      json->EndArray();
    });
  }
  absl::PrintF("%-8d  %-29s  %-7s", revision.value(),
               LocalTimeText(source.TimeOf(revision)), change);
  if (record != nullptr) absl::PrintF("  %s", ShownValue(record->value));
  if (!version.initial) {
    absl::PrintF("  by %s as %s", SessionText(source, version.session),
                 Shown(AccountOf(source.state(), version.by)));
  }
  std::set<std::string> callers;
  for (const registry::SavedCall& call : version.calls) {
    callers.insert(SessionText(source, call.session));
  }
  absl::PrintF("%s%s\n", callers.empty() ? "" : ", called by ",
               absl::StrJoin(callers, ", "));
}

int RunPastVersions(Invocation* ctl) {
  PastSource source(ctl);
  VersionWalk walk(ctl, &source);
  if (auto code = ParseOffline(ctl, 2, 2)) return *code;
  bool found = false;
  const std::optional<int> code = walk.Run([&](const RecordVersion& version) {
    found = true;
    source.progress().Clear();
    PrintVersion(source, version, ctl->json());
  });
  if (code.has_value() || found) return code.value_or(kDone);
  return source.Fail(absl::OutOfRangeError(
      "there was no record " + ctl->word(1) + " at these revisions"));
}

// Quotes a key that ReadKeyList or a terminal would not take literally.
std::string KeyLine(const std::string& key) {
  const bool plain = Shown(key) == key && registry::IsValidUtf8(key) &&
                     absl::StripAsciiWhitespace(key) == key &&
                     !key.starts_with('"') && !key.starts_with("\ufeff");
  return plain ? key : "\"" + absl::CEscape(key) + "\"";
}

int RunPastKeys(Invocation* ctl) {
  PastSource source(ctl);
  VersionWalk walk(ctl, &source);
  WriterFilter writer(
      ctl, "changes",
      "only changes written by this program (an actor's host, not its caller)");
  std::string prefix;
  bool deleted = false;
  Flags& flags = ctl->flags();
  flags.Text("prefix", &prefix, "PREFIX", "only keys that start with PREFIX");
  flags.Switch("deleted", &deleted, "only deletions");
  if (auto code = ParseOffline(ctl, 1, 1)) return *code;
  const std::optional<int> code = walk.Run([&](const RecordVersion& version) {
    if (version.key.starts_with(prefix) &&
        (!deleted || version.record == nullptr) &&
        writer.Matches(source.state(), version.session, version.by)) {
      walk.listed().insert(version.key);
    }
  });
  if (code.has_value()) return *code;
  std::vector<std::string> keys(walk.listed().begin(), walk.listed().end());
  std::ranges::sort(keys);
  for (const std::string& key : keys) {
    if (ctl->json()) {
      PrintJsonObject([&](JsonWriter* json) { json->Key("key").Text(key); });
    } else {
      std::puts(KeyLine(key).c_str());
    }
  }
  source.Say(absl::StrCat("keys found: ", keys.size()));
  return kDone;
}

}  // namespace

const Command kPastVersions = {
    .name = "past versions",
    .words = "TYPE KEY --from=PATH",
    .summary = "show each state of a record, with its time and writer",
    .example =
        "registryctl past versions accounts ann --ago=1h "
        "--from=/var/lib/raregistry",
    .notes = R"(
Each line has the revision, the time, the change, the value, the writer and the
programs whose calls caused that write. The list starts at the point that --at,
--ago or --revision gives, or else as early as possible. A time can be a second late.)",
    .run = RunPastVersions};

const Command kPastKeys = {
    .name = "past keys",
    .words = "TYPE --from=PATH",
    .summary = "list the keys of records that were written or deleted",
    .example =
        "registryctl past keys accounts --program=bank --ago=1h "
        "--from=/var/lib/raregistry >keys",
    .notes = R"(
The command lists the keys that changed after the point that --at, --ago or
--revision gives. Pass its output and the same point to `past plan --keys`.)",
    .run = RunPastKeys};

}  // namespace raregistry::tools::registryctl

// registryctl: records.
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "net/client.h"
#include "registry/http_api/record_write.h"
#include "registry/text/record_text.h"
#include "tools/common/output.h"
#include "tools/ctl/bulk_records.h"
#include "tools/ctl/cluster_messages.h"
#include "tools/ctl/guard/enclosing_lock.h"
#include "tools/ctl/leftover_messages.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Error;
using registry::ReadReply;

struct RecordFlags {
  std::optional<std::string> prefix;
  std::optional<std::string> file;
  std::optional<int64_t> token;
  bool keys_only = false;
  bool force = false;
  bool all = false;
  bool discard_messages = false;
  bool many() const { return all || prefix.has_value(); }
};

// Returns an empty string if the arguments fit the subcommand.
std::string WhyRecordUsageIsWrong(const Invocation& ctl,
                                  const std::string& subcommand,
                                  const RecordFlags& flags) {
  const bool list = subcommand == "list";
  const bool put = subcommand == "put";
  const bool writes = put || subcommand == "delete";
  if (!list && !writes && subcommand != "get") {
    return "unknown subcommand " + Shown(subcommand) +
           Hint("", subcommand, {"list", "get", "put", "delete"});
  }
  if (!list && flags.keys_only) return "--keys-only applies only to `list`";
  if (subcommand != "delete") {
    if (flags.all) return "--all applies only to `delete`";
    if (flags.discard_messages) {
      return "--discard-messages applies only to `delete`";
    }
    if (!list && flags.prefix.has_value()) {
      return "--prefix applies only to `list` and `delete`";
    }
  } else if (flags.all && flags.prefix.has_value()) {
    return "pass only one of --prefix and --all";
  } else if (flags.prefix == "") {
    // An unset shell variable must not delete everything.
    return "the prefix is empty; to delete every record, pass --all";
  }
  if (!put && flags.file.has_value()) return "--file applies only to `put`";
  if (!writes && flags.force) {
    return "--force applies only to `put` and `delete`";
  }
  if (flags.token.has_value() && (!flags.force || flags.many())) {
    return "--token requires --force and one key";
  }
  std::vector<std::string> wanted = {"REGISTRY"};
  if (!list && !flags.many()) wanted.emplace_back("KEY");
  if (put && !flags.file.has_value()) wanted.emplace_back("VALUE");
  if (ctl.words() < wanted.size()) return wanted[ctl.words()] + " is missing";
  if (ctl.words() == wanted.size()) return "";
  return "unexpected argument \"" + Shown(ctl.word(wanted.size())) + "\"";
}

void PrintRecordTable(const ReadReply& page, bool keys_only, bool heading) {
  std::vector<std::vector<std::string>> rows;
  if (heading) rows.push_back({"KEY", "MODIFIED", "VALUE"});
  for (size_t i = 0; i < page.keys.size(); ++i) {
    const registry::Registration& record = page.registrations[i];
    rows.push_back({Shown(page.keys[i]),
                    std::to_string(record.modified.value()),
                    ShownValue(record.value)});
  }
  if (keys_only) {
    for (std::vector<std::string>& row : rows) row.pop_back();
  }
  PrintTable(rows);
}

int PrintRecords(const Invocation& ctl, const RecordFlags& flags) {
  net::BlockingClient client({.client = ctl.ReadOptions()});
  registry::ListRecords list{
      .registry = ctl.word(0),
      .range = registry::KeyRange::OfPrefix(flags.prefix.value_or("")),
      .keys_only = flags.keys_only};
  JsonWriter json;
  json.BeginObject();
  json.Key("registry").Text(list.registry);
  json.Key("records").BeginArray();
  ReadReply page;
  do {
    page = ctl.Read(&client, list);
    if (page.error != Error::kOk) return ctl.Report(page);
    if (!ctl.json() && !ctl.bare()) {
      PrintRecordTable(page, list.keys_only, !list.after.has_value());
    }
    for (size_t i = 0; i < page.keys.size(); ++i) {
      list.after = page.keys[i];
      if (ctl.json()) {
        registry::WriteListedRecord(page, i, list.keys_only, &json);
      } else if (ctl.bare()) {
        PrintBare(list.keys_only ? page.keys[i] : page.registrations[i].value);
      }
    }
    if (!OutputStillWorks()) return kNotPrinted;
  } while (page.more);
  json.EndArray();
  json.Key("revision").Unsigned(page.revision.value());
  json.EndObject();
  if (ctl.json()) PrintJson(&json);
  return kDone;
}

int PrintRecord(const Invocation& ctl) {
  net::BlockingClient client({.client = ctl.ReadOptions()});
  const ReadReply page = ctl.Read(
      &client,
      registry::ListRecords{.registry = ctl.word(0),
                            .range = registry::KeyRange::OfKey(ctl.word(1))});
  if (page.error != Error::kOk) return ctl.Report(page);
  if (page.keys.empty()) return ctl.Report(Error::kNotFound, "record");
  if (ctl.json()) {
    PrintJsonObject(registry::WriteRecordFields, ctl.word(0), page);
  } else if (ctl.bare()) {
    const auto& bytes = std::get<std::string>(page.registrations[0].value);
    std::fwrite(bytes.data(), 1, bytes.size(), stdout);
  } else {
    PrintRecordTable(page, /*keys_only=*/false, /*heading=*/true);
  }
  return kDone;
}

// Adds the token of an enclosing lock with the record's name. The current
// holder is irrelevant: a command that has lost its lock must fail, and not
// write with token 0. Returns an exit code.
int UseEnclosingLock(const Invocation& ctl,
                     registry::RecordWriteRequest* request) {
  const auto locks = EnclosingLocks(request->save.registry, request->save.key);
  if (locks.empty() || request->force) return kDone;
  net::BlockingClient client({.client = ctl.ReadOptions()});
  const registry::CallResult result = client.Call(registry::StatusRequest{});
  const auto* status = std::get_if<registry::StatusReply>(&result);
  if (status == nullptr) {
    return ctl.Report(registry::ErrorOf(result), DetailOf(result));
  }
  for (const EnclosingLock& lock : locks) {
    if (lock.cluster != status->cluster.value()) continue;
    request->save.token = registry::Revision(lock.token);
    request->session = lock.nonce;
    break;
  }
  return kDone;
}

struct StoredRecord {
  registry::CommandReply reply;
  bool released = false;
  RevisionBefore before = {};
};

StoredRecord WriteRecord(const Invocation& ctl,
                         const registry::RecordWriteRequest& request) {
  net::BlockingClient client({.client = ctl.WriteOptions(kRecordWriterLease)});
  registry::RecordWrite write(request);
  std::optional<registry::CommandReply> reply;
  while (!reply.has_value()) reply = write.Take(client.Call(write.next()));
  if (client.session() != registry::SessionId()) {
    client.Do(registry::EndSession{}, kEndTimeout);
  }
  if (request.session.has_value() &&
      (reply->error == Error::kNotOwner || reply->error == Error::kNotFound)) {
    reply->error = Error::kNotOwner;
    reply->detail = "the enclosing `registryctl lock` has lost its lock";
  }
  return {*std::move(reply), write.released()};
}

// `discarded` is null without --discard-messages.
void PrintStored(const Invocation& ctl, const registry::SaveRecord& save,
                 const StoredRecord& stored, const SweepResult* discarded) {
  const uint64_t revision = stored.reply.revision.value();
  if (ctl.json()) {
    PrintJsonObject([&](JsonWriter* json) {
      registry::WriteRecordSavedFields(save, stored.reply.revision,
                                       stored.released, json);
      if (discarded != nullptr) {
        WriteLeftoverFields(*discarded, json);
      }
      WriteRevisionBefore(stored.before, json);
    });
  } else if (!ctl.bare()) {
    std::printf("%s%s the record at revision %s\n",
                stored.released ? "released the name and " : "",
                save.deletes() ? "deleted" : "saved",
                std::to_string(revision).c_str());
    if (discarded != nullptr) {
      std::printf("discarded %s\n", MessageCount(discarded->changed).c_str());
    }
  }
}

// The deletion comes first, so that a refused deletion discards nothing. A
// message can therefore run before the discard, and create the record again.
int DiscardAfterDeletion(const Invocation& ctl,
                         const registry::RecordWriteRequest& request,
                         const MessageSelection& actor, StoredRecord stored) {
  const SweepResult discarded = DiscardLeftoverMessages(ctl, actor);
  if (stored.before.value == 0) {
    stored.before = discarded.before;
    SayRevisionBefore(ctl, stored.before);
  }
  if (discarded.error != Error::kOk) {
    return ctl.Report(discarded.error, discarded.detail);
  }
  net::BlockingClient reader({.client = ctl.ReadOptions()});
  const ReadReply found =
      ctl.Read(&reader, registry::ListRecords{.registry = actor.type,
                                              .range = actor.range,
                                              .keys_only = true});
  if (found.error != Error::kOk) {
    return ctl.Report(found);
  }
  if (!found.keys.empty() && discarded.remaining == 0) {
    const StoredRecord again = WriteRecord(ctl, request);
    if (again.reply.error != Error::kOk) {
      std::fputs(
          "registryctl records: the messages were discarded, but the actor "
          "had already created its record again\n",
          stderr);
      return ctl.Report(again.reply);
    }
    stored = {again.reply, stored.released || again.released, stored.before};
  }
  PrintStored(ctl, request.save, stored, &discarded);
  return ReportRemaining(discarded);
}

// An empty value deletes the record.
int StoreRecord(const Invocation& ctl, const std::string& value,
                const RecordFlags& flags) {
  registry::RecordWriteRequest request{
      .save = {.registry = ctl.word(0),
               .key = ctl.word(1),
               .token = registry::Revision(flags.token.value_or(0)),
               .value = value},
      .force = flags.force};
  const int code = UseEnclosingLock(ctl, &request);
  if (code != kDone) return code;
  StoredRecord stored = WriteRecord(ctl, request);
  if (stored.reply.error != Error::kOk) {
    return ctl.Report(stored.reply);
  }
  if (value.empty() && stored.reply.removed > 0) {
    stored.before.Note(stored.reply.revision);
    SayRevisionBefore(ctl, stored.before);
  }
  const MessageSelection actor{.type = ctl.word(0),
                               .range = registry::KeyRange::OfKey(ctl.word(1))};
  if (flags.discard_messages) {
    return DiscardAfterDeletion(ctl, request, actor, stored);
  }
  PrintStored(ctl, request.save, stored, /*discarded=*/nullptr);
  if (value.empty()) {
    WarnOfLeftoverMessages(ctl, actor);
  }
  return kDone;
}

// Reads at most one byte more than a record can hold.
absl::StatusOr<std::string> ReadRecordFile(const std::string& path) {
  const bool piped = path == "-";
  std::FILE* file = piped ? stdin : std::fopen(path.c_str(), "rbe");
  if (file == nullptr) return absl::UnknownError(std::strerror(errno));
  std::string bytes(registry::kValueBytesMax + 1, '\0');
  bytes.resize(std::fread(bytes.data(), 1, bytes.size(), file));
  const int error = std::ferror(file) != 0 ? errno : 0;
  if (!piped) std::fclose(file);
  if (error != 0) return absl::UnknownError(std::strerror(error));
  return bytes;
}

int PutRecord(const Invocation& ctl, const RecordFlags& flags) {
  const absl::StatusOr<std::string> value =
      flags.file.has_value() ? ReadRecordFile(*flags.file) : ctl.word(2);
  if (!value.ok()) {
    return ctl.Refuse("cannot read " + Shown(flags.file.value_or("")) + ": " +
                      std::string{value.status().message()});
  }
  if (value->empty()) {
    return ctl.Refuse(
        "a record cannot be empty; to remove it, use `records delete`");
  }
  return StoreRecord(ctl, *value, flags);
}

}  // namespace

int RunRecords(Invocation* ctl) {
  RecordFlags flags;
  ctl->flags().Text("prefix", &flags.prefix, "PREFIX",
                    "list or delete the keys that start with PREFIX");
  ctl->flags().Switch("all", &flags.all, "delete every record in the registry");
  ctl->flags().Switch("keys-only", &flags.keys_only,
                      "list the records without their values");
  ctl->flags().Text("file", &flags.file, "FILE",
                    "read the value from FILE, or from standard input for -");
  ctl->flags().Switch("force", &flags.force,
                      "release the name first if a program holds it");
  ctl->flags().Switch("discard-messages", &flags.discard_messages,
                      "also delete the actors' messages and timers");
  ctl->flags().Number("token", &flags.token, 1, INT64_MAX, "TOKEN",
                      "with --force, release only the holder with this fencing "
                      "token, which `lookup` shows as REVISION");
  if (auto code = ctl->Parse(1, 4)) return *code;
  const std::string subcommand = ctl->TakeSubcommand();
  const std::string problem = WhyRecordUsageIsWrong(*ctl, subcommand, flags);
  if (!problem.empty()) return ctl->Usage(problem);
  if (subcommand == "list") return PrintRecords(*ctl, flags);
  if (subcommand == "get") return PrintRecord(*ctl);
  if (subcommand == "put") return PutRecord(*ctl, flags);
  if (flags.many()) {
    return DeleteRecords(*ctl, flags.prefix.value_or(""), flags.force,
                         flags.discard_messages);
  }
  return StoreRecord(*ctl, "", flags);
}

}  // namespace raregistry::tools::registryctl

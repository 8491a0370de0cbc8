// registryctl: list, watch.
#include <algorithm>
#include <cstdio>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "net/client.h"
#include "registry/client/cluster_ids.h"
#include "registry/client/view.h"
#include "registry/http_api/change_cursor.h"
#include "registry/text/plain_detail.h"
#include "registry/text/read_results.h"
#include "tools/common/output.h"
#include "tools/ctl/address_file.h"
#include "tools/ctl/change_runner.h"
#include "tools/ctl/followed_names.h"
#include "tools/ctl/outage_notices.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Error;
using registry::KeyRange;
using registry::ReadReply;
using registry::Reason;
using registry::RegistrationChange;

// How often a watch checks that its output still has a reader.
constexpr raft::Duration kWatchWait = raft::Millis(2000);

void Print(const RegistrationChange& change,
           const registry::SessionIdentities& identities, bool json) {
  if (!json) {
    std::string line = std::to_string(change.revision.value()) + "  " +
                       std::string(registry::EventOf(change)) + "  " +
                       Shown(change.key) + "  " +
                       ShownValue(change.registration.value) + "  " +
                       ShownPid(change.registration.pid);
    if (change.gone != Reason::kNone) {
      line += "  " + std::string(ToString(change.gone));
    }
    std::printf("%s\n", line.c_str());
    return;
  }
  JsonWriter out;
  Write(change, &out, identities);
  PrintJson(&out);
}

void PrintComplete(registry::Revision revision, bool json) {
  if (!json) {
    std::printf("%s  complete\n", std::to_string(revision.value()).c_str());
    return;
  }
  JsonWriter out;
  registry::WriteListComplete(revision, &out);
  PrintJson(&out);
}

void PrintUpdate(const Invocation& ctl, const registry::ViewUpdate& news) {
  for (const RegistrationChange& change : news.changes) {
    Print(change, news.identities, ctl.json());
  }
  if (!news.listed) return;
  PrintComplete(news.revision, ctl.json());
  if (news.changes.empty() && ctl.words() == 2 &&
      (ctl.word(1).ends_with('/') || ctl.word(1).ends_with('*'))) {
    std::fprintf(stderr,
                 "registryctl watch: no program holds the exact name %s; to "
                 "watch all keys that start with a prefix, use --prefix\n",
                 Shown(ctl.word(1)).c_str());
  }
}

struct WatchFlags {
  void Declare(Flags* flags) {
    flags->Text("prefix", &prefix, "PREFIX",
                "include only keys that start with PREFIX");
    flags->Text("run", &command, "COMMAND",
                "run this shell command at startup and after each change");
    flags->Time("spread", &spread, "TIME",
                "wait a random time, at most TIME, before each --run command");
    flags->Text("write", &file, "FILE", "keep the addresses in this file");
    flags->Text(
        "line", &line, "TEXT",
        "with --write, the template for each line; {} is replaced by the "
        "address, and {host} and {port} by its parts (default: {})");
    flags->Text(
        "if_empty", &if_empty, "TEXT",
        "with --write, the line to write when no address is registered");
    flags->Switch("keep_expired", &keep_expired,
                  "with --write, if expired leases empty the list, keep the "
                  "addresses that expired during the last minute");
    flags->Number("after", &after, 0, INT64_MAX, "REVISION",
                  "start with the changes after REVISION instead of a list");
  }

  // Returns null if the flags fit together.
  const char* Mistake(bool has_key) const {
    if (after && command) return "use either --after or --run";
    if (after && file) return "use either --after or --write";
    if (command == "") return "--run must not be empty; pass a shell command";
    if (file == "") return "--write must not be empty; pass the name of a file";
    if ((line || if_empty) && !file) {
      return "--line and --if_empty need --write";
    }
    if (keep_expired && !file) return "--keep_expired needs --write";
    if (keep_expired && if_empty) {
      return "use either --keep_expired or --if_empty";
    }
    if (line && !AddressLines::HasPlaceholder(*line)) {
      return "--line must contain {}, {host} or {port}";
    }
    return has_key && prefix ? "KEY and --prefix cannot be used together"
                             : nullptr;
  }

  std::optional<std::string> prefix;
  std::optional<std::string> command;
  raft::Duration spread;
  std::optional<std::string> file;
  std::optional<std::string> line;
  std::optional<std::string> if_empty;
  bool keep_expired = false;
  std::optional<int64_t> after;
};

// Prints every change after a revision, and fails if the node no longer has
// them all.
int WatchAfter(const Invocation& ctl, const KeyRange& range,
               registry::Revision after) {
  net::BlockingClient client({.client = ctl.ReadOptions()});
  const ReadReply current = ctl.Read(
      &client,
      registry::List{.registry = ctl.word(0), .range = range, .limit = 1});
  if (current.error != Error::kOk) return ctl.Report(current);
  if (after > current.revision) {
    return ctl.Refuse("--after is beyond the cluster's current revision, " +
                      std::to_string(current.revision.value()));
  }
  const raft::Duration wait =
      std::min(kWatchWait, raft::Duration(ctl.timeout().value() / 2));
  registry::ClusterIds cluster{.founding = client.founding()};
  registry::ChangeCursor cursor{.after = after};
  OutageNotices notices;
  while (!ReaderHasGone() && OutputStillWorks()) {
    const ReadReply reply =
        client.ReadTransfer(registry::Changes{.registry = ctl.word(0),
                                              .range = range,
                                              .after = cursor.after,
                                              .skip = cursor.skip,
                                              .wait = wait});
    if (!cluster.Adopt({.founding = client.founding()})) {
      return ctl.Report(Error::kCompacted,
                        "the cluster was recreated, and has other revisions; "
                        "run `registryctl watch` without --after");
    }
    if (reply.error == Error::kUnavailable) {
      const std::string cause =
          Shown(registry::PlainDetail(reply.error, reply.detail));
      std::fputs(notices.OnFailure(cause).c_str(), stderr);
      continue;
    }
    if (reply.error == Error::kCompacted) {
      return ctl.Report(
          reply.error,
          "the node no longer has all changes after revision " +
              std::to_string(cursor.after.value()) +
              (reply.reload == registry::ReloadCause::kUnknown
                   ? ""
                   : ", because " + std::string(Explain(reply.reload))) +
              "; `registryctl history` shows how far back it reaches");
    }
    if (reply.error != Error::kOk) return ctl.Report(reply);
    std::fputs(notices.OnUpdate().c_str(), stderr);
    if (reply.changes.empty()) cursor.PassEmpty(reply);
    for (size_t i = 0; i < reply.changes.size(); ++i) {
      Print(reply.changes[i], reply.identities, ctl.json());
      cursor.Pass(reply, i);
    }
  }
  return kNotPrinted;
}

}  // namespace

int RunList(Invocation* ctl) {
  ctl->OfferHolders();
  std::string prefix;
  ctl->flags().Text("prefix", &prefix, "PREFIX",
                    "include only keys that start with PREFIX");
  if (auto code = ctl->Parse(1, 1)) return *code;
  net::BlockingClient client({.client = ctl->ReadOptions()});
  registry::List list{.registry = ctl->word(0),
                      .range = KeyRange::OfPrefix(prefix),
                      .limit = registry::kListPageMax};
  std::vector<std::string> keys;
  std::vector<registry::Registration> all;
  registry::SessionIdentities identities;
  registry::ListCursor cursor;
  ReadReply reply;
  do {
    reply = ctl->ReadPage(&client, list, &cursor);
    if (reply.error != Error::kOk) return ctl->Report(reply);
    AddIdentities(reply.identities, &identities);
    keys.insert(keys.end(), reply.keys.begin(), reply.keys.end());
    all.insert(all.end(), reply.registrations.begin(),
               reply.registrations.end());
  } while (reply.more);
  if (ctl->bare()) {
    for (const auto& registration : all) PrintBare(registration.value);
    return kDone;
  }
  if (ctl->json()) {
    PrintJsonObject(registry::WriteListFields, list.registry, reply.revision,
                    keys, all, identities);
    return kDone;
  }
  std::vector<std::vector<std::string>> rows = {
      {"KEY", "VALUE", "PROCESS", "REVISION", "MODIFIED"}};
  if (ctl->shows_holders()) {
    rows[0].insert(rows[0].end(), {"PROGRAM", "MACHINE"});
  }
  for (size_t i = 0; i < all.size(); ++i) {
    const registry::Registration& registration = all[i];
    rows.push_back({Shown(keys[i]), ShownValue(registration.value),
                    ShownPid(registration.pid),
                    std::to_string(registration.revision.value()),
                    std::to_string(registration.modified.value())});
    if (ctl->shows_holders()) {
      AddHolderCells(registration, identities, &rows.back());
    }
  }
  PrintTable(rows);
  return kDone;
}

int RunWatch(Invocation* ctl) {
  WatchFlags flags;
  flags.Declare(&ctl->flags());
  if (auto code = ctl->Parse(1, 2)) return *code;
  if (const char* mistake = flags.Mistake(/*has_key=*/ctl->words() == 2)) {
    return ctl->Usage(mistake);
  }
  const KeyRange range = ctl->words() == 2
                             ? KeyRange::OfKey(ctl->word(1))
                             : KeyRange::OfPrefix(flags.prefix.value_or(""));
  if (flags.after.has_value()) {
    return WatchAfter(*ctl, range, registry::Revision(*flags.after));
  }
  std::optional<ChangeRunner> runner;
  if (flags.command.has_value()) {
    runner.emplace(*flags.command, flags.spread, flags.file.has_value());
  }
  FollowedNames names(ctl->ReadOptions(), ctl->word(0), range);
  std::optional<AddressFile> file;
  if (flags.file.has_value()) {
    file.emplace(*flags.file,
                 AddressLines(flags.line.value_or("{}"),
                              flags.if_empty.value_or(""), flags.keep_expired));
  }
  bool listed = false;
  bool warned = false;
  raft::Time begun = net::Now();
  while (runner.has_value() || file.has_value() || !ReaderHasGone()) {
    raft::Time until = net::Now() + kWatchWait;
    if (file.has_value()) {
      const absl::StatusOr<bool> changed = file->Flush(net::Now());
      if (!changed.ok()) {
        const std::string why(changed.status().message());
        return ctl->Refuse(why);
      }
      if (*changed && runner.has_value()) runner->Changed();
      until = std::min(until, file->due());
    }
    const auto [news, failure] = names.Next(until);
    // After the first list, or with a file, the watch outlasts outages: no
    // caller waits for this command to exit.
    if (failure.has_value() &&
        (ExitCodeOf(failure->error) == kRefused ||
         (!listed && !file.has_value() &&
          !ctl->StoodStill(std::exchange(begun, net::Now()))))) {
      return ctl->Report(failure->error, failure->detail);
    }
    if (failure.has_value() && !listed && file.has_value() &&
        !std::exchange(warned, true)) {
      std::fprintf(
          stderr,
          "registryctl watch: the cluster does not respond; retrying\n  %s\n",
          Shown(registry::PlainDetail(failure->error, failure->detail))
              .c_str());
    }
    if (!news.has_value()) continue;
    listed = true;
    if (file.has_value()) {
      file->OnUpdate(*news, net::Now());
    } else if (runner.has_value()) {
      if (news->listed || !news->changes.empty()) runner->Changed();
    } else {
      PrintUpdate(*ctl, *news);
      if (!OutputStillWorks()) break;
    }
  }
  return kNotPrinted;
}

}  // namespace raregistry::tools::registryctl

// registryctl history: who held a name, and when and why that changed.
#include <algorithm>
#include <cstdio>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "net/client.h"
#include "registry/text/history_text.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

// Joins pages until there are `limit` changes, or the history ends.
registry::ReadReply ReadHistory(const Invocation& ctl, registry::Changes asked,
                                size_t limit) {
  net::BlockingClient client({.client = ctl.ReadOptions()});
  // The history must include every write that preceded this command.
  registry::ReadReply current =
      ctl.Read(&client, registry::List{.registry = asked.registry,
                                       .range = asked.range,
                                       .limit = 1});
  if (current.error != registry::Error::kOk) return current;
  asked.through = current.revision;
  registry::ReadReply all{.revision = current.revision};
  std::vector<registry::HistoryNote> notes;
  while (true) {
    asked.newest = static_cast<uint32_t>(limit - all.changes.size());
    registry::ReadReply page = ctl.Read(&client, asked);
    if (!page.history.has_value()) return page;
    all.changes.insert(all.changes.end(), page.changes.begin(),
                       page.changes.end());
    notes.insert(notes.end(), page.history->notes.begin(),
                 page.history->notes.end());
    AddIdentities(page.identities, &all.identities);
    if (!page.more || page.changes.empty() || all.changes.size() >= limit) {
      all.more = page.more;
      all.history = std::move(page.history);
      all.history->notes = std::move(notes);
      return all;
    }
    asked = registry::OlderHistory(asked, page);
  }
}

void PrintHistory(const registry::ReadReply& reply) {
  const registry::HistoryPage& page = *reply.history;
  std::vector<std::vector<std::string>> rows = {{"TIME", "REVISION", "EVENT",
                                                 "KEY", "PROCESS", "PROGRAM",
                                                 "MACHINE", "CAUSE", "REASON"}};
  for (size_t i = reply.changes.size(); i-- > 0;) {
    const registry::RegistrationChange& change = reply.changes[i];
    std::vector<std::string>& row = rows.emplace_back();
    row = {LocalTimeText(page.notes[i].unix_ms),
           std::to_string(change.revision.value()),
           std::string(EventOf(change)), Shown(change.key),
           ShownPid(change.registration.pid)};
    AddHolderCells(change.registration, reply.identities, &row);
    const bool removed = change.gone != registry::Reason::kNone;
    row.emplace_back(removed ? ToString(page.notes[i].cause) : "-");
    row.emplace_back(removed ? ToString(change.gone) : "-");
  }
  PrintTable(rows);
  std::string text =
      absl::StrCat(ToString(page.node), " has the changes after revision ",
                   page.begin.value());
  if (page.begin_unix_ms != 0) {
    absl::StrAppend(&text, ", since ", LocalTimeText(page.begin_unix_ms));
  }
  text += reply.more ? ". Raise --limit to see older changes.\n" : ".\n";
  if (std::ranges::count(page.notes, 0, &registry::HistoryNote::unix_ms) > 0) {
    text +=
        "A time is unknown if the node was catching up; select another node "
        "with --endpoints.\n";
  }
  std::fputs(text.c_str(), stdout);
}

}  // namespace

std::string LocalTimeText(int64_t unix_ms) {
  if (unix_ms == 0) return "unknown";
  static const absl::TimeZone zone = absl::LocalTimeZone();
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3S%Ez",
                          absl::FromUnixMillis(unix_ms), zone);
}

int RunHistory(Invocation* ctl) {
  std::optional<std::string> prefix;
  ctl->flags().Text("prefix", &prefix, "PREFIX",
                    "include only keys that start with PREFIX");
  int64_t limit = registry::kHistoryLimitDefault;
  ctl->flags().Number("limit", &limit, 1, 100'000, "N",
                      "print at most the newest N changes");
  if (auto code = ctl->Parse(1, 2)) return *code;
  if (ctl->words() == 2 && prefix.has_value()) {
    return ctl->Usage("KEY and --prefix cannot be used together");
  }
  const registry::Changes asked{
      .registry = ctl->word(0),
      .range = ctl->words() == 2
                   ? registry::KeyRange::OfKey(ctl->word(1))
                   : registry::KeyRange::OfPrefix(prefix.value_or(""))};
  const registry::ReadReply reply = ReadHistory(*ctl, asked, limit);
  if (reply.error != registry::Error::kOk) return ctl->Report(reply);
  if (ctl->json()) {
    PrintJsonObject(registry::WriteHistoryFields, asked.registry, reply);
  } else {
    PrintHistory(reply);
  }
  return kDone;
}

}  // namespace raregistry::tools::registryctl

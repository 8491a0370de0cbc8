// registryctl: export, sessions.
#include <cstdio>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/client.h"
#include "registry/text/read_results.h"
#include "tools/common/output.h"
#include "tools/ctl/progress.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Error;
using registry::ReadReply;

// Calls f(const SessionInfo&) for each open session. Returns the last answer,
// with the identities of all pages.
template <typename F>
ReadReply ForEachSession(const Invocation& ctl, net::BlockingClient* client,
                         const F& f) {
  registry::Sessions next;
  registry::SessionIdentities identities;
  ReadReply reply;
  do {
    reply = ctl.Read(client, next);
    AddIdentities(reply.identities, &identities);
    for (const registry::SessionInfo& info : reply.sessions) {
      f(info);
      next.after = info.session;
    }
  } while (reply.error == Error::kOk && reply.more);
  reply.identities = std::move(identities);
  return reply;
}

void PrintKind(const registry::RegistryInfo& info) {
  JsonWriter json;
  json.BeginObject();
  json.Key("registry").Text(info.name);
  json.Key("kind").Text(ToString(info.kind));
  json.EndObject();
  PrintJson(&json);
}

// A node of an older release would leave ListRecords unanswered.
bool SupportsRecords(net::BlockingClient* client) {
  const registry::CallResult result = client->Call(registry::StatusRequest{});
  const auto* status = std::get_if<registry::StatusReply>(&result);
  return status != nullptr && status->version >= registry::ListRecords::kSince;
}

void WarnOfRecords(const Invocation& ctl, net::BlockingClient* client,
                   const ReadReply& registries) {
  if (!SupportsRecords(client)) return;
  for (const registry::RegistryInfo& info : registries.registries) {
    if (ctl.words() > 0 && info.name != ctl.word(0)) continue;
    if (info.kind != registry::RegistryKind::kUnique) continue;
    const ReadReply page = ctl.Read(
        client, registry::ListRecords{
                    .registry = info.name, .limit = 1, .keys_only = true});
    if (page.error == Error::kOk && page.keys.empty()) continue;
    std::fprintf(stderr,
                 "warning: the registry %s %s records, which `export` omits; "
                 "`registryctl backup` includes them\n",
                 Shown(info.name).c_str(),
                 page.error == Error::kOk ? "contains" : "may contain");
    if (page.error == Error::kUnavailable) return;
  }
}

}  // namespace

// Page by page, so that a million names take no more memory than a thousand.
int RunExport(Invocation* ctl) {
  bool leased = false;
  ctl->flags().Switch(
      "leased", &leased,
      "also export names that running programs hold under a lease");
  if (auto code = ctl->Parse(0, 1)) return *code;
  net::BlockingClient client({.client = ctl->ReadOptions()});
  std::set<registry::SessionId> permanent;
  if (!leased) {
    const ReadReply reply =
        ForEachSession(*ctl, &client, [&](const registry::SessionInfo& info) {
          if (info.ttl == raft::Duration(0)) permanent.insert(info.session);
        });
    if (reply.error == Error::kPermissionDenied) {
      const int code = ctl->Report(reply);
      std::fprintf(stderr,
                   "  without --leased, `export` requires the `cluster` "
                   "permission to identify permanent names;\n  with --leased, "
                   "the `read` permission is enough\n");
      return code;
    }
    if (reply.error != Error::kOk) return ctl->Report(reply);
  }
  const ReadReply registries = ctl->Read(&client, registry::ListRegistries{});
  if (registries.error != Error::kOk) return ctl->Report(registries);
  Progress progress(/*prints=*/true);
  size_t names = 0;
  size_t left_out = 0;
  bool found = ctl->words() == 0;
  for (const registry::RegistryInfo& info : registries.registries) {
    if (ctl->words() > 0 && info.name != ctl->word(0)) continue;
    found = true;
    PrintKind(info);
    registry::List list{.registry = info.name};
    ReadReply page;
    do {
      page = ctl->Read(&client, list);
      if (page.error != Error::kOk) return ctl->Report(page);
      for (size_t i = 0; i < page.keys.size(); ++i) {
        const registry::Registration& one = page.registrations[i];
        list.after = registry::Place{page.keys[i], one.revision};
        if (!leased && !permanent.contains(one.pid.session)) {
          ++left_out;
          continue;
        }
        JsonWriter json;
        json.BeginObject();
        json.Key("registry").Text(info.name);
        json.Key("key").Text(page.keys[i]);
        json.Key("value").Value(one.value);
        json.EndObject();
        PrintJson(&json);
        ++names;
      }
      if (!OutputGoesOn()) return kNotPrinted;
      progress.Show([&] { return absl::StrCat(names, " names"); });
    } while (page.more);
  }
  progress.Keep([&] {
    return absl::StrCat(
        names, " names",
        left_out == 0
            ? ""
            : absl::StrCat("; skipped ", left_out,
                           " leased names (pass --leased to include them)"));
  });
  WarnOfRecords(*ctl, &client, registries);
  return found ? kDone : ctl->Report(Error::kNotFound, "registry");
}

int RunSessions(Invocation* ctl) {
  if (auto code = ctl->Parse(0, 0)) return *code;
  net::BlockingClient client({.client = ctl->ReadOptions()});
  std::vector<registry::SessionInfo> all;
  const ReadReply reply = ForEachSession(
      *ctl, &client,
      [&](const registry::SessionInfo& info) { all.push_back(info); });
  if (reply.error != Error::kOk) return ctl->Report(reply);
  if (!ctl->json()) {
    std::vector<std::vector<std::string>> rows = {
        {"SESSION", "LEASE", "REGISTRATIONS", "HOST"}};
    for (const registry::SessionInfo& info : all) {
      rows.push_back({std::to_string(info.session.value()),
                      info.ttl == raft::Duration(0)
                          ? "permanent"
                          : std::to_string(info.ttl.value() / 1000) + "ms",
                      std::to_string(info.registrations), Shown(info.host)});
    }
    PrintTable(rows);
    return kDone;
  }
  PrintJsonObject(registry::WriteSessionsFields, reply.revision, all,
                  reply.identities);
  return kDone;
}

}  // namespace raregistry::tools::registryctl

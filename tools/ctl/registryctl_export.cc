// registryctl: export, sessions.
#include <cstdio>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/client.h"
#include "registry/protocol/counters.h"
#include "registry/text/read_results.h"
#include "tools/common/output.h"
#include "tools/ctl/actor_entries.h"
#include "tools/ctl/bulk_records.h"
#include "tools/ctl/cluster_messages.h"
#include "tools/ctl/export_messages.h"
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

void WarnOfMessages(const Invocation& ctl, net::BlockingClient* client,
                    const ReadReply& registries) {
  for (const registry::RegistryInfo& info : registries.registries) {
    if ((ctl.words() > 0 && info.name != ctl.word(0)) ||
        info.kind != registry::RegistryKind::kUnique) {
      continue;
    }
    const ReadReply page = ctl.Read(
        client, registry::ListMessages{.registry = info.name, .limit = 1});
    if (page.error == Error::kOk && page.keys.empty()) {
      continue;
    }
    std::fprintf(stderr,
                 "warning: the registry %s %s messages or timers, which "
                 "`export` omits; pass --messages to include them\n",
                 Shown(info.name).c_str(),
                 page.error == Error::kOk ? "has" : "may have");
    if (page.error == Error::kUnavailable) {
      return;
    }
  }
}

void WarnOfRecords(const Invocation& ctl, net::BlockingClient* client,
                   const ReadReply& registries) {
  for (const registry::RegistryInfo& info : registries.registries) {
    if (ctl.words() > 0 && info.name != ctl.word(0)) continue;
    if (info.kind != registry::RegistryKind::kUnique) continue;
    const ReadReply page = ctl.Read(
        client, registry::ListRecords{
                    .registry = info.name, .limit = 1, .keys_only = true});
    if (page.error == Error::kOk && page.keys.empty()) continue;
    std::fprintf(stderr,
                 "warning: the registry %s %s records, which `export` omits; "
                 "pass --records to include them\n",
                 Shown(info.name).c_str(),
                 page.error == Error::kOk ? "contains" : "may contain");
    if (page.error == Error::kUnavailable) return;
  }
}

// Reads page by page, so that a million names take no more memory than a
// thousand. Each step returns an exit code.
class Export {
 public:
  Export(const Invocation& ctl, bool leased, bool records, bool messages)
      : ctl_(ctl),
        leased_(leased),
        with_records_(records),
        with_messages_(messages),
        client_({.client = ctl.ReadOptions()}) {}

  int Run() {
    int code = leased_ ? kDone : FindPermanentSessions();
    if (code != kDone) return code;
    const ReadReply all = ctl_.Read(&client_, registry::ListRegistries{});
    if (all.error != Error::kOk) return ctl_.Report(all);
    for (const auto& info : all.registries) kinds_[info.name] = info.kind;
    if (ctl_.words() > 0 && !kinds_.contains(ctl_.word(0))) {
      return ctl_.Report(Error::kNotFound, "registry");
    }
    code = with_messages_ ? RequireNoHosts(ctl_, &client_) : kDone;
    if (code != kDone) {
      return code;
    }
    for (const registry::RegistryInfo& info : all.registries) {
      if (ctl_.words() > 0 && info.name != ctl_.word(0)) continue;
      PrintKind(info);
      // Records come first, because a repeated import cannot save a record
      // under a name that an interrupted import has registered.
      if (with_records_ && info.kind == registry::RegistryKind::kUnique) {
        code = ExportRecords(info.name);
      }
      if (code == kDone) code = ExportNames(info.name);
      if (code == kDone && with_messages_ && IsActorType(kinds_, info.name)) {
        code = ExportMessages(ctl_, &client_, info.name, [this](size_t count) {
          messages_ += count;
          progress_.Show([this] { return Counts(); });
        });
      }
      if (code != kDone) return code;
    }
    progress_.Keep([this] {
      if (left_out_ == 0) return Counts();
      return absl::StrCat(Counts(), "; skipped ", left_out_,
                          " leased names (pass --leased to include them)");
    });
    WarnOfOmissions(all);
    return with_messages_ ? FinishMessages() : kDone;
  }

 private:
  int FinishMessages() {
    const int code = RequireNoHosts(ctl_, &client_);
    if (code != kDone) {
      std::fputs(
          "  do not import this output, because a host may have run "
          "messages during the export\n",
          stderr);
    } else if (messages_ > 0) {
      std::fprintf(stderr,
                   "exported %s, which this cluster still has; an import "
                   "assigns new IDs\n",
                   MessageCount(messages_).c_str());
    }
    return code;
  }

  void WarnOfOmissions(const ReadReply& registries) {
    const registry::CallResult result = client_.Call(registry::StatusRequest{});
    const auto* status = std::get_if<registry::StatusReply>(&result);
    if (status == nullptr) {
      return;
    }
    if (!with_records_) {
      WarnOfRecords(ctl_, &client_, registries);
    }
    if (!with_messages_ && CounterValue(*status, counters::kMessages) > 0) {
      WarnOfMessages(ctl_, &client_, registries);
    }
  }

  int FindPermanentSessions() {
    const ReadReply reply =
        ForEachSession(ctl_, &client_, [&](const registry::SessionInfo& info) {
          if (info.ttl == raft::Duration(0)) permanent_.insert(info.session);
        });
    if (reply.error == Error::kOk) return kDone;
    const int code = ctl_.Report(reply);
    if (reply.error == Error::kPermissionDenied) {
      std::fprintf(stderr,
                   "  without --leased, `export` requires the `cluster` "
                   "permission to identify permanent names;\n  with --leased, "
                   "the `%s` permission is enough\n",
                   with_records_ ? "write" : "read");
    }
    return code;
  }

  int ExportNames(const std::string& name) {
    registry::List list{.registry = name, .limit = registry::kListPageMax};
    registry::ListCursor cursor;
    const auto next = [&] { return ctl_.ReadPage(&client_, list, &cursor); };
    return ReadPages(next, [&](const std::string& key, const auto& one) {
      if (IsActorEntry(kinds_, name, key, one.value)) return;
      if (leased_ || permanent_.contains(one.pid.session)) {
        PrintLine(name, key, "value", one.value);
        ++names_;
      } else {
        ++left_out_;
      }
    });
  }

  int ExportRecords(const std::string& name) {
    registry::ListRecords list{.registry = name};
    const auto next = [&] { return ctl_.Read(&client_, list); };
    return ReadPages(next, [&](const std::string& key, const auto& one) {
      list.after = key;
      PrintLine(name, key, "record", one.value);
      ++records_;
    });
  }

  // Calls `take(key, registration)` for the pages that `next()` returns.
  template <typename Next, typename Take>
  int ReadPages(const Next& next, const Take& take) {
    ReadReply page;
    do {
      page = next();
      if (page.error != Error::kOk) return ctl_.Report(page);
      for (size_t i = 0; i < page.keys.size(); ++i) {
        take(page.keys[i], page.registrations[i]);
      }
      if (!OutputStillWorks()) return kNotPrinted;
      progress_.Show([this] { return Counts(); });
    } while (page.more);
    return kDone;
  }

  static void PrintLine(const std::string& name, const std::string& key,
                        const char* field, const registry::Value& value) {
    PrintJsonObject([&](JsonWriter* json) {
      json->Key("registry").Text(name);
      json->Key("key").Text(key);
      json->Key(field).Value(value);
    });
  }

  std::string Counts() const {
    return absl::StrCat(
        names_, " names",
        with_records_ ? absl::StrCat(", ", records_, " records") : "",
        with_messages_ ? ", " + MessageCount(messages_) : "");
  }

  const Invocation& ctl_;
  const bool leased_;
  const bool with_records_;
  bool with_messages_;
  net::BlockingClient client_;
  Progress progress_{/*prints=*/true};
  std::set<registry::SessionId> permanent_;
  RegistryKinds kinds_;
  size_t names_ = 0;
  size_t records_ = 0;
  size_t messages_ = 0;
  size_t left_out_ = 0;
};

}  // namespace

int RunExport(Invocation* ctl) {
  bool leased = false;
  bool records = false;
  bool messages = false;
  ctl->flags().Switch(
      "leased", &leased,
      "also export names that running programs hold under a lease");
  ctl->flags().Switch("records", &records,
                      "also export records, such as the state of actors");
  ctl->flags().Switch(
      "messages", &messages,
      "also export messages and timers; their hosts must be stopped");
  if (auto code = ctl->Parse(0, 1)) return *code;
  return Export(*ctl, leased, records, messages).Run();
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

// registryctl: registries, lookup, count, keys.
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "net/client.h"
#include "registry/client/holder_pages.h"
#include "registry/text/read_results.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Error;
using registry::ReadReply;

ReadReply Ask(const Invocation& ctl, registry::ReadOperation operation) {
  net::BlockingClient client({.client = ctl.ReadOptions()});
  return ctl.Read(&client, operation);
}

}  // namespace

int RunRegistries(Invocation* ctl) {
  if (auto code = ctl->Parse(0, 0)) return *code;
  const ReadReply reply = Ask(*ctl, registry::ListRegistries{});
  if (reply.error != Error::kOk) return ctl->Report(reply);
  if (ctl->json()) {
    PrintJsonObject(registry::WriteRegistriesFields, reply);
    return kDone;
  }
  if (ctl->bare()) {
    for (const registry::RegistryInfo& info : reply.registries) {
      PrintBare(info.name);
    }
    return kDone;
  }
  std::vector<std::vector<std::string>> rows = {
      {"REGISTRY", "KIND", "REGISTRATIONS", "CREATED"}};
  for (const registry::RegistryInfo& info : reply.registries) {
    rows.push_back({Shown(info.name), std::string(ToString(info.kind)),
                    std::to_string(info.registrations),
                    std::to_string(info.created.value())});
  }
  PrintTable(rows);
  return kDone;
}

void AddHolderCells(const registry::Registration& registration,
                    const registry::SessionIdentities& identities,
                    std::vector<std::string>* row) {
  const registry::ProgramIdentity& holder =
      IdentityOf(identities, registration.pid.session);
  row->push_back(holder.program.empty() ? "-" : Shown(holder.program));
  row->push_back(holder.machine.empty() ? "-" : Shown(holder.machine));
}

void PrintRegistrations(const Invocation& ctl, registry::Revision revision,
                        const std::vector<registry::Registration>& all,
                        const std::vector<registry::Host>& hosts,
                        const registry::SessionIdentities& identities) {
  const auto host_of = [&hosts](const registry::Registration& one) {
    const auto found =
        std::ranges::find(hosts, one.pid.session, &registry::Host::session);
    return found == hosts.end() ? std::string() : found->address;
  };
  if (ctl.bare()) {
    for (const auto& registration : all) PrintBare(registration.value);
    return;
  }
  if (ctl.json()) {
    PrintJsonObject(registry::WriteHoldersFields, ctl.word(0), ctl.word(1),
                    revision, all, hosts, identities);
    return;
  }
  std::vector<std::vector<std::string>> rows = {
      {"PROCESS", "REVISION", "MODIFIED", "VALUE"}};
  if (!hosts.empty()) rows[0].push_back("HOST");
  if (ctl.shows_holders())
    rows[0].insert(rows[0].end(), {"PROGRAM", "MACHINE"});
  for (const auto& registration : all) {
    rows.push_back({ShownPid(registration.pid),
                    std::to_string(registration.revision.value()),
                    std::to_string(registration.modified.value()),
                    ShownValue(registration.value)});
    if (!hosts.empty()) rows.back().push_back(Shown(host_of(registration)));
    if (ctl.shows_holders())
      AddHolderCells(registration, identities, &rows.back());
  }
  PrintTable(rows);
}

int RunLookup(Invocation* ctl) {
  ctl->OfferHolders();
  if (auto code = ctl->Parse(2, 2)) return *code;
  registry::AllHolders holders({ctl->word(0), ctl->word(1)});
  ReadReply first = Ask(*ctl, holders.Next());
  if (first.error != Error::kOk) return ctl->Report(first);
  std::optional<ReadReply> all = holders.Take(std::move(first));
  while (!all.has_value()) all = holders.Take(Ask(*ctl, holders.Next()));
  const ReadReply& reply = *all;
  if (reply.error != Error::kOk) return ctl->Report(reply);
  PrintRegistrations(*ctl, reply.revision, reply.registrations, reply.hosts,
                     reply.identities);
  return kDone;
}

int RunCount(Invocation* ctl) {
  if (auto code = ctl->Parse(1, 2)) return *code;
  registry::Count count{.registry = ctl->word(0)};
  if (ctl->words() == 2) count.key = ctl->word(1);
  const ReadReply reply = Ask(*ctl, count);
  if (reply.error != Error::kOk) return ctl->Report(reply);
  if (!ctl->json()) {
    std::printf("%s\n", std::to_string(reply.count).c_str());
    return kDone;
  }
  PrintJsonObject(registry::WriteCountFields, count.registry, count.key, reply);
  return kDone;
}

int RunKeys(Invocation* ctl) {
  std::optional<std::string> process;
  ctl->flags().Text(
      "process", &process, "SESSION:LOCAL",
      "list only the keys of this holder, one line per registration; pass an "
      "ID such as 6:1 from the PROCESS column of `list`");
  if (auto code = ctl->Parse(1, 1)) return *code;
  registry::Keys keys{.registry = ctl->word(0)};
  if (process.has_value()) {
    keys.process = registry::ParsePid(*process);
    if (!keys.process.has_value()) {
      return ctl->Usage(
          "--process: \"" + Shown(*process) +
          "\" is not a process; expected SESSION:LOCAL, such as 149:0");
    }
  }
  net::BlockingClient client({.client = ctl->ReadOptions()});
  std::vector<std::string> all;
  std::vector<raft::Index> revisions;
  ReadReply reply;
  do {
    reply = ctl->Read(&client, keys);
    if (reply.error != Error::kOk) return ctl->Report(reply);
    revisions.push_back(reply.revision);
    all.insert(all.end(), reply.keys.begin(), reply.keys.end());
    if (!reply.keys.empty()) keys.after = reply.keys.back();
  } while (reply.more && !reply.keys.empty());
  if (ctl->bare()) {
    for (const std::string& key : all) PrintBare(key);
    return kDone;
  }
  if (!ctl->json()) {
    for (const std::string& key : all) std::printf("%s\n", Shown(key).c_str());
    return kDone;
  }
  PrintJsonObject(registry::WriteKeysFields, keys.registry, revisions, all);
  return kDone;
}

}  // namespace raregistry::tools::registryctl

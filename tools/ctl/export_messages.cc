#include "tools/ctl/export_messages.h"

#include <cstdio>

#include "registry/actors/host_list.h"
#include "tools/common/output.h"
#include "tools/ctl/actor_entries.h"
#include "tools/ctl/import/message_line.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Error;
using registry::ReadReply;

// A draining host has left the list of hosts, but may still run a message:
//   the actor's record is exported; the message commits a new record
//   the messages are exported, and the file has neither message nor effect
int RequireIdleType(const Invocation& ctl, net::BlockingClient* client,
                    const RegistryKinds& kinds, const std::string& type) {
  const ReadReply hosts = ctl.Read(client, registry::LookupOfHosts(type));
  if (hosts.error != Error::kOk && hosts.error != Error::kNotFound) {
    return ctl.Report(hosts);
  }
  const ReadReply names = ctl.Read(client, registry::List{.registry = type});
  if (names.error != Error::kOk) {
    return ctl.Report(names);
  }
  bool is_hosted = !hosts.registrations.empty();
  for (size_t i = 0; i < names.keys.size(); ++i) {
    is_hosted |=
        IsActorEntry(kinds, type, names.keys[i], names.registrations[i].value);
  }
  if (!is_hosted) {
    return kDone;
  }
  return ctl.Report(Error::kConflict,
                    "the actor type " + type +
                        " has hosts; stop them before you export its messages");
}

}  // namespace

int RequireNoHosts(const Invocation& ctl, net::BlockingClient* client) {
  const ReadReply all = ctl.Read(client, registry::ListRegistries{});
  if (all.error != Error::kOk) {
    return ctl.Report(all);
  }
  RegistryKinds kinds;
  for (const registry::RegistryInfo& info : all.registries) {
    kinds[info.name] = info.kind;
  }
  for (const auto& [type, kind] : kinds) {
    if (!IsActorType(kinds, type) || (ctl.words() > 0 && type != ctl.word(0))) {
      continue;
    }
    if (const int code = RequireIdleType(ctl, client, kinds, type);
        code != kDone) {
      return code;
    }
  }
  return kDone;
}

// The pages are ordered by key and ID, which is the order of each queue.
int ExportMessages(const Invocation& ctl, net::BlockingClient* client,
                   const std::string& type,
                   const std::function<void(size_t)>& on_page) {
  registry::ListMessages list{.registry = type};
  uint64_t exported = 0;
  uint64_t pending = 0;
  do {
    const ReadReply reply = ctl.Read(client, list);
    if (reply.error != Error::kOk || !reply.messages.has_value()) {
      return ctl.Report(reply);
    }
    const registry::MessagePage& page = *reply.messages;
    for (size_t i = 0; i < page.messages.size(); ++i) {
      std::puts(MessageLine(type, reply.keys[i], page.messages[i]).c_str());
    }
    if (!OutputStillWorks()) {
      return kNotPrinted;
    }
    on_page(page.messages.size());
    exported += page.messages.size();
    pending = page.totals.pending;
    list.after = page.next;
  } while (list.after.has_value());
  if (exported != pending) {
    return ctl.Report(Error::kConflict, "the messages of the type " + type +
                                            " changed during the export; stop "
                                            "its senders, and export it again");
  }
  return kDone;
}

}  // namespace raregistry::tools::registryctl

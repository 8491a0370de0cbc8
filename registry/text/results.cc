#include "registry/text/results.h"

#include "raft/base/check.h"
#include "registry/protocol/shortage.h"
#include "registry/text/entries.h"

namespace raregistry::registry {

void WriteRegistered(std::string_view registry, std::string_view key,
                     const Registration& registration,
                     std::optional<raft::Duration> ttl, bool held,
                     JsonWriter* json) {
  json->BeginObject();
  json->Key("registry").Text(registry);
  json->Key("key").Text(key);
  json->Key("registration");
  Write(registration, json);
  if (ttl.has_value()) json->Key("ttl_ms").Number(ttl->value() / 1000);
  json->Key("held").Bool(held);
  json->EndObject();
}

void WriteUpdated(std::string_view registry, std::string_view key,
                  const CommandReply& reply, JsonWriter* json) {
  CHECK(reply.current.has_value());
  json->BeginObject();
  json->Key("registry").Text(registry);
  json->Key("key").Text(key);
  json->Key("registration");
  Write(*reply.current, json);
  if (reply.previous.has_value()) json->Key("previous").Value(*reply.previous);
  json->EndObject();
}

void WriteRemoved(std::string_view registry, std::string_view key,
                  bool is_prefix, const CommandReply& reply, JsonWriter* json) {
  json->BeginObject();
  json->Key("registry").Text(registry);
  json->Key(is_prefix ? "prefix" : "key").Text(key);
  json->Key("revision").Unsigned(reply.revision.value());
  json->Key("removed").Unsigned(reply.removed);
  json->EndObject();
}

void WriteRegistryChanged(std::string_view registry,
                          std::optional<RegistryKind> kind, Revision revision,
                          JsonWriter* json) {
  json->BeginObject();
  json->Key("registry").Text(registry);
  if (kind.has_value()) json->Key("kind").Text(ToString(*kind));
  json->Key("revision").Unsigned(revision.value());
  json->EndObject();
}

void WriteMetadataChanged(std::string_view registry, std::string_view key,
                          const CommandReply& reply, JsonWriter* json) {
  json->BeginObject();
  json->Key("registry").Text(registry);
  json->Key("key").Text(key);
  json->Key("revision").Unsigned(reply.revision.value());
  if (reply.previous.has_value()) json->Key("previous").Value(*reply.previous);
  json->EndObject();
}

void WriteSessionRenewed(SessionId session, raft::Duration ttl, bool held,
                         bool lease_only, raft::Version cluster_version,
                         const std::optional<Removals>& removals,
                         JsonWriter* json) {
  json->BeginObject();
  json->Key("session").Unsigned(session.value());
  json->Key("ttl_ms").Number(ttl.value() / 1000);
  json->Key("held").Bool(held);
  if (lease_only) json->Key("release").Text("lease");
  json->Key("cluster_version").Unsigned(cluster_version.value());
  if (removals.has_value()) {
    json->Key("removals").BeginObject();
    json->Key("through").Unsigned(removals->through.value());
    json->Key("incomplete").Bool(removals->incomplete);
    json->Key("processes").BeginArray();
    for (const uint64_t process : removals->processes) json->Unsigned(process);
    json->EndArray().EndObject();
  }
  json->EndObject();
}

void WriteSessionEnded(SessionId session, std::optional<uint64_t> process,
                       const CommandReply& reply, JsonWriter* json) {
  json->BeginObject();
  json->Key("session").Unsigned(session.value());
  if (process.has_value()) json->Key("process").Unsigned(*process);
  json->Key("revision").Unsigned(reply.revision.value());
  json->Key("removed").Unsigned(reply.removed);
  json->EndObject();
}

void WriteAccountChanged(std::string_view account,
                         const std::optional<std::vector<Grant>>& grants,
                         std::string_view secret, Revision revision,
                         JsonWriter* json) {
  json->BeginObject();
  json->Key("account").Text(account);
  if (grants.has_value()) {
    json->Key("allow").BeginArray();
    for (const Grant& grant : *grants) json->Text(ToString(grant));
    json->EndArray();
  }
  if (!secret.empty()) json->Key("secret").Text(secret);
  json->Key("revision").Unsigned(revision.value());
  json->EndObject();
}

void WriteTransferred(raft::NodeId leader, JsonWriter* json) {
  json->BeginObject();
  json->Key("leader").Text(raft::ToString(leader));
  json->EndObject();
}

void WriteDetail(std::string_view detail, JsonWriter* json) {
  const Shortage short_of = TakeShortage(&detail);
  json->Key("detail").Text(detail);
  if (short_of != Shortage::kUnknown) {
    json->Key("short_of").Text(ToString(short_of));
  }
}

void WriteErrorFields(std::string_view error, std::string_view detail,
                      const std::optional<Registration>& holder,
                      const SessionIdentities& identities, JsonWriter* json) {
  json->Key("error").Text(error);
  if (error == ToString(Error::kInvalid)) {
    json->Key("detail").Text(detail);  // It may be a handler's own text.
  } else {
    WriteDetail(detail, json);
  }
  if (holder.has_value()) {
    json->Key("holder");
    Write(*holder, json, "", identities);
  }
}

}  // namespace raregistry::registry

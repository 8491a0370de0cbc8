#include "registry/text/read_results.h"

#include <algorithm>

#include "registry/text/entries.h"

namespace raregistry::registry {

void WriteRegistriesFields(const ReadReply& reply, JsonWriter* json) {
  json->Key("revision").Unsigned(reply.revision.value());
  json->Key("registries").BeginArray();
  for (const RegistryInfo& info : reply.registries) {
    json->BeginObject();
    json->Key("name").Text(info.name);
    json->Key("kind").Text(ToString(info.kind));
    json->Key("registrations").Unsigned(info.registrations);
    json->Key("created").Unsigned(info.created.value());
    json->EndObject();
  }
  json->EndArray();
}

void WriteHoldersFields(std::string_view registry, std::string_view key,
                        Revision revision,
                        const std::vector<Registration>& holders,
                        const std::vector<Host>& hosts,
                        const SessionIdentities& identities, JsonWriter* json) {
  json->Key("registry").Text(registry);
  json->Key("key").Text(key);
  json->Key("revision").Unsigned(revision.value());
  json->Key("registrations").BeginArray();
  for (const Registration& holder : holders) {
    const auto host =
        std::ranges::find(hosts, holder.pid.session, &Host::session);
    Write(holder, json, host == hosts.end() ? "" : host->address, identities);
  }
  json->EndArray();
}

void WriteListFields(std::string_view registry, Revision revision,
                     const std::vector<std::string>& keys,
                     const std::vector<Registration>& registrations,
                     const SessionIdentities& identities, JsonWriter* json) {
  json->Key("registry").Text(registry);
  json->Key("revision").Unsigned(revision.value());
  json->Key("registrations").BeginArray();
  for (size_t i = 0; i < registrations.size(); ++i) {
    json->BeginObject();
    json->Key("key").Text(keys[i]);
    json->Key("registration");
    Write(registrations[i], json, "", identities);
    json->EndObject();
  }
  json->EndArray();
}

void WriteCountFields(std::string_view registry,
                      const std::optional<std::string>& key,
                      const ReadReply& reply, JsonWriter* json) {
  json->Key("registry").Text(registry);
  if (key.has_value()) json->Key("key").Text(*key);
  json->Key("revision").Unsigned(reply.revision.value());
  json->Key("count").Unsigned(reply.count);
}

void WriteKeysFields(std::string_view registry,
                     const std::vector<Revision>& revisions,
                     const std::vector<std::string>& keys, JsonWriter* json) {
  json->Key("registry").Text(registry);
  json->Key("revisions").BeginArray();
  for (const Revision revision : revisions) json->Unsigned(revision.value());
  json->EndArray();
  json->Key("keys").BeginArray();
  for (const std::string& key : keys) json->Text(key);
  json->EndArray();
}

void WriteQueueFields(std::string_view registry, std::string_view key,
                      Revision revision,
                      const std::vector<Registration>& waiting,
                      const SessionIdentities& identities, JsonWriter* json) {
  json->Key("registry").Text(registry);
  json->Key("key").Text(key);
  json->Key("revision").Unsigned(revision.value());
  json->Key("waiting").BeginArray();
  for (const Registration& waiter : waiting) {
    WriteWaiter(waiter, json, identities);
  }
  json->EndArray();
}

void WriteMetadataFields(std::string_view registry, const ReadReply& reply,
                         JsonWriter* json) {
  json->Key("registry").Text(registry);
  json->Key("revision").Unsigned(reply.revision.value());
  json->Key("metadata").BeginArray();
  for (size_t i = 0; i < reply.registrations.size(); ++i) {
    json->BeginObject();
    json->Key("key").Text(reply.keys[i]);
    json->Key("value").Value(reply.registrations[i].value);
    json->Key("modified").Unsigned(reply.registrations[i].modified.value());
    json->EndObject();
  }
  json->EndArray();
}

void WriteSessionsFields(Revision revision,
                         const std::vector<SessionInfo>& sessions,
                         const SessionIdentities& identities,
                         JsonWriter* json) {
  json->Key("revision").Unsigned(revision.value());
  json->Key("sessions").BeginArray();
  for (const SessionInfo& session : sessions) {
    Write(session, json, identities);
  }
  json->EndArray();
}

void WriteChangesFields(std::string_view registry, Revision revision,
                        const std::vector<RegistrationChange>& changes,
                        const SessionIdentities& identities, JsonWriter* json) {
  json->Key("registry").Text(registry);
  json->Key("revision").Unsigned(revision.value());
  json->Key("changes").BeginArray();
  for (const RegistrationChange& change : changes) {
    Write(change, json, identities);
  }
  json->EndArray();
}

}  // namespace raregistry::registry

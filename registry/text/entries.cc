#include "registry/text/entries.h"

#include <optional>

#include "absl/strings/str_cat.h"

namespace raregistry::registry {
namespace {

void WriteIdentityFields(const ProgramIdentity& identity, JsonWriter* json) {
  if (!identity.machine.empty()) json->Key("machine").Text(identity.machine);
  if (!identity.program.empty()) json->Key("program").Text(identity.program);
}

void WriteRegistrationFields(const Registration& registration,
                             const std::string& host,
                             const SessionIdentities& identities,
                             JsonWriter* json) {
  json->Key("session").Unsigned(registration.pid.session.value());
  json->Key("process").Unsigned(registration.pid.local);
  json->Key("value").Value(registration.value);
  json->Key("revision").Unsigned(registration.revision.value());
  json->Key("modified").Unsigned(registration.modified.value());
  if (!host.empty()) json->Key("host").Text(host);
  WriteIdentityFields(IdentityOf(identities, registration.pid.session), json);
}

}  // namespace

void Write(const Registration& registration, JsonWriter* json,
           const std::string& host, const SessionIdentities& identities) {
  json->BeginObject();
  WriteRegistrationFields(registration, host, identities, json);
  json->Key("token").Unsigned(registration.revision.value());
  json->EndObject();
}

void WriteWaiter(const Registration& waiter, JsonWriter* json,
                 const SessionIdentities& identities) {
  json->BeginObject();
  WriteRegistrationFields(waiter, "", identities, json);
  json->EndObject();
}

std::string_view EventOf(const RegistrationChange& change) {
  if (change.gone != Reason::kNone) return "unregistered";
  return change.before.has_value() ? "updated" : "registered";
}

void Write(const RegistrationChange& change, JsonWriter* json,
           const SessionIdentities& identities) {
  json->BeginObject();
  WriteChangeFields(change, identities, json);
  json->EndObject();
}

void WriteChangeFields(const RegistrationChange& change,
                       const SessionIdentities& identities, JsonWriter* json) {
  json->Key("revision").Unsigned(change.revision.value());
  json->Key("event").Text(EventOf(change));
  json->Key("key").Text(change.key);
  json->Key("registration");
  Write(change.registration, json, "", identities);
  if (change.gone != Reason::kNone) {
    json->Key("reason").Text(ToString(change.gone));
  }
}

void WriteListComplete(Revision revision, JsonWriter* json) {
  json->BeginObject();
  json->Key("revision").Unsigned(revision.value());
  json->Key("event").Text("complete");
  json->EndObject();
}

void Write(const SessionInfo& session, JsonWriter* json,
           const SessionIdentities& identities) {
  json->BeginObject();
  json->Key("session").Unsigned(session.session.value());
  json->Key("ttl_ms").Number(session.ttl.value() / 1000);
  json->Key("registrations").Unsigned(session.registrations);
  if (!session.host.empty()) json->Key("host").Text(session.host);
  WriteIdentityFields(IdentityOf(identities, session.session), json);
  json->EndObject();
}

void WriteAccounts(Revision revision, const std::vector<AccountInfo>& accounts,
                   JsonWriter* json) {
  json->BeginObject();
  json->Key("revision").Unsigned(revision.value());
  json->Key("accounts").BeginArray();
  for (const AccountInfo& one : accounts) {
    json->BeginObject();
    json->Key("name").Text(one.name);
    json->Key("allow").BeginArray();
    for (const Grant& grant : one.grants) json->Text(ToString(grant));
    json->EndArray();
    json->Key("certificates").BeginArray();
    for (const std::string& name : one.certificates) json->Text(name);
    json->EndArray();
    json->Key("created").Unsigned(one.created.value());
    json->Key("secrets").Unsigned(one.secrets);
    json->Key("sessions").Unsigned(one.sessions);
    json->EndObject();
  }
  json->EndArray().EndObject();
}

absl::StatusOr<std::vector<Grant>> ReadGrants(
    const std::vector<std::string>& texts) {
  std::vector<Grant> grants;
  if (texts == std::vector<std::string>{"none"}) return grants;
  for (const std::string& text : texts) {
    const std::optional<Grant> grant = ParseGrant(text);
    if (!grant.has_value()) {
      return absl::InvalidArgumentError(absl::StrCat(
          text,
          " is not a valid permission; expected LEVEL:*, LEVEL:REGISTRY, "
          "LEVEL:REGISTRY:PREFIX (write PREFIX without a *) or `cluster`, "
          "where "
          "LEVEL is read, call, write or admin"));
    }
    grants.push_back(*grant);
  }
  return grants;
}

}  // namespace raregistry::registry

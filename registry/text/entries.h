// Writes registrations, changes, sessions and accounts as JSON. `registryctl
// --output=json` and HTTP share this code.
#ifndef RAREGISTRY_REGISTRY_TEXT_ENTRIES_H_
#define RAREGISTRY_REGISTRY_TEXT_ENTRIES_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "registry/protocol/command.h"
#include "registry/text/json.h"

namespace raregistry::registry {

// {"session":..,"process":..,"value":..,"revision":..,"modified":..,"token":..}.
// "host", "machine" and "program" precede "token" unless they are empty.
void Write(const Registration& registration, JsonWriter* json,
           const std::string& host = "",
           const SessionIdentities& identities = {});
// Omits "token", because a process in a queue gets its token with the name.
void WriteWaiter(const Registration& waiter, JsonWriter* json,
                 const SessionIdentities& identities);
// {"revision":..,"event":..,"key":..,"registration":..}, and the reason of one
// that is gone.
void Write(const RegistrationChange& change, JsonWriter* json,
           const SessionIdentities& identities = {});
// "registered", "updated" or "unregistered".
std::string_view EventOf(const RegistrationChange& change);
// {"revision":..,"event":"complete"}: a watch has reported all registrations.
void WriteListComplete(Revision revision, JsonWriter* json);
// {"session":..,"ttl_ms":..,"registrations":..}, and "host", "machine" and
// "program" if it has them.
void Write(const SessionInfo& session, JsonWriter* json,
           const SessionIdentities& identities = {});
// {"revision":..,"accounts":[{"name":..,"allow":[..],"certificates":[..],
// "created":..,"secrets":..,"sessions":..}]}
void WriteAccounts(Revision revision, const std::vector<AccountInfo>& accounts,
                   JsonWriter* json);
// Parses the values of `allow` in a request or command: permissions, or `none`.
// The error names the invalid value.
absl::StatusOr<std::vector<Grant>> ReadGrants(
    const std::vector<std::string>& texts);

// The fields of a change, for an object that has further fields.
void WriteChangeFields(const RegistrationChange& change,
                       const SessionIdentities& identities, JsonWriter* json);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_ENTRIES_H_

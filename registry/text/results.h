// The results of commands as JSON. `registryctl --output=json` and HTTP both
// print these.
#ifndef RAREGISTRY_REGISTRY_TEXT_RESULTS_H_
#define RAREGISTRY_REGISTRY_TEXT_RESULTS_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "raft/base/types.h"
#include "raft/base/version.h"
#include "registry/protocol/command.h"
#include "registry/protocol/protocol.h"
#include "registry/text/json.h"

namespace raregistry::registry {

// {"registry","key","registration","ttl_ms","held"}
void WriteRegistered(std::string_view registry, std::string_view key,
                     const Registration& registration,
                     std::optional<raft::Duration> ttl, bool held,
                     JsonWriter* json);
// {"registry","key","registration","previous"}. Requires `reply.current`.
void WriteUpdated(std::string_view registry, std::string_view key,
                  const CommandReply& reply, JsonWriter* json);
// {"registry","key","revision","removed"}, or "prefix" in place of "key".
void WriteRemoved(std::string_view registry, std::string_view key,
                  bool is_prefix, const CommandReply& reply, JsonWriter* json);
// {"registry","kind","revision"}. A dropped registry has no kind.
void WriteRegistryChanged(std::string_view registry,
                          std::optional<RegistryKind> kind, Revision revision,
                          JsonWriter* json);
// {"registry","key","revision","previous"}
void WriteMetadataChanged(std::string_view registry, std::string_view key,
                          const CommandReply& reply, JsonWriter* json);
// {"session","ttl_ms","held","cluster_version"}, and "removals" if it is set.
void WriteSessionRenewed(SessionId session, raft::Duration ttl, bool held,
                         bool lease_only, raft::Version cluster_version,
                         const std::optional<Removals>& removals,
                         JsonWriter* json);
// {"session","revision","removed"}, with "process" if only that one has ended.
void WriteSessionEnded(SessionId session, std::optional<uint64_t> process,
                       const CommandReply& reply, JsonWriter* json);
// {"account","allow","secret","revision"}. "allow" is absent without `grants`,
// and "secret" if it is empty.
void WriteAccountChanged(std::string_view account,
                         const std::optional<std::vector<Grant>>& grants,
                         std::string_view secret, Revision revision,
                         JsonWriter* json);
// {"leader"}
void WriteTransferred(raft::NodeId leader, JsonWriter* json);

// "detail", and "short_of" if the detail has a Shortage, into an open object.
void WriteDetail(std::string_view detail, JsonWriter* json);
// "error", "detail" and, if there is one, "holder", into an open object.
void WriteErrorFields(std::string_view error, std::string_view detail,
                      const std::optional<Registration>& holder,
                      const SessionIdentities& identities, JsonWriter* json);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_RESULTS_H_

// The requests that are exactly one command. Removing what is already gone is
// no error, so that a client can repeat a cleanup.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_ONE_COMMAND_H_
#define RAREGISTRY_REGISTRY_HTTP_API_ONE_COMMAND_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "registry/http_api/exchange.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

// Unregisters in the named session or, without a session, from any owner.
std::unique_ptr<HttpExchange> UnregisterExchange(
    const Unregister& command, const std::optional<std::string>& session);
std::unique_ptr<HttpExchange> ForceReleaseExchange(const ForceRelease& command);
std::unique_ptr<HttpExchange> EndSessionExchange(SessionId session);
// Ends the session of that name, or only its `process` if that is not 0.
std::unique_ptr<HttpExchange> EndSessionExchange(const std::string& session,
                                                 uint64_t process);
std::unique_ptr<HttpExchange> CreateRegistryExchange(
    const CreateRegistry& command);
std::unique_ptr<HttpExchange> DropRegistryExchange(const DropRegistry& command);
std::unique_ptr<HttpExchange> MetadataExchange(const SetMetadata& command);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_ONE_COMMAND_H_

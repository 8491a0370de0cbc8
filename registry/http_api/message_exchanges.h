// The exchanges of /v1/messages.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_MESSAGE_EXCHANGES_H_
#define RAREGISTRY_REGISTRY_HTTP_API_MESSAGE_EXCHANGES_H_

#include <memory>
#include <optional>
#include <string>

#include "registry/http_api/call_sessions.h"
#include "registry/http_api/exchange.h"
#include "registry/http_api/read_exchange.h"
#include "registry/protocol/messages.h"

namespace raregistry::registry {

// GET /v1/messages/TYPE and /v1/messages/TYPE/KEY
std::unique_ptr<HttpExchange> NewMessagesRead(ReadQuery query,
                                              ListMessages list);
// POST /v1/messages/TYPE/KEY
std::unique_ptr<HttpExchange> NewMessageSend(
    SendToActor send, const std::optional<CallIdentity>& identity);
// DELETE /v1/messages/TYPE/KEY?id=ID
std::unique_ptr<HttpExchange> NewMessageCancel(std::string type,
                                               MessagePlace message);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_MESSAGE_EXCHANGES_H_

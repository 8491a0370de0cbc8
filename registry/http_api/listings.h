// Reads that never wait: each makes one call, or one call for each page.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_LISTINGS_H_
#define RAREGISTRY_REGISTRY_HTTP_API_LISTINGS_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "registry/http_api/exchange.h"
#include "registry/http_api/list_cursor.h"
#include "registry/http_api/read_exchange.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

// GET /v1/registries
std::unique_ptr<HttpExchange> NewRegistriesRead(ReadQuery query);
// GET /v1/sessions
std::unique_ptr<HttpExchange> NewSessionsRead(ReadQuery query);
// GET /v1/names/REGISTRY: the page after `from`. A `limit` of 0 is the default.
std::unique_ptr<HttpExchange> NewNamesRead(ReadQuery query, ListCursor from,
                                           uint32_t limit);
// GET /v1/names/REGISTRY?output=prometheus, also with a key: the format of
// Prometheus's HTTP service discovery.
std::unique_ptr<HttpExchange> NewTargetsRead(ReadQuery query);
// GET /v1/names/REGISTRY?count and GET /v1/names/REGISTRY/KEY?count
std::unique_ptr<HttpExchange> NewCountRead(ReadQuery query);
// GET /v1/keys/REGISTRY
std::unique_ptr<HttpExchange> NewKeysRead(ReadQuery query,
                                          std::optional<Pid> process);
// GET /v1/queue/REGISTRY/KEY
std::unique_ptr<HttpExchange> NewQueueRead(ReadQuery query);
// GET /v1/metadata/REGISTRY
std::unique_ptr<HttpExchange> NewMetadataRead(ReadQuery query);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_LISTINGS_H_

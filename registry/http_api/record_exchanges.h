// The exchanges of /v1/records.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_RECORD_EXCHANGES_H_
#define RAREGISTRY_REGISTRY_HTTP_API_RECORD_EXCHANGES_H_

#include <memory>

#include "registry/http_api/exchange.h"
#include "registry/http_api/read_exchange.h"
#include "registry/http_api/record_write.h"
#include "registry/protocol/records.h"

namespace raregistry::registry {

// GET /v1/records/REGISTRY/KEY
std::unique_ptr<HttpExchange> NewRecordRead(ReadQuery query);
// GET /v1/records/REGISTRY
std::unique_ptr<HttpExchange> NewRecordsRead(ReadQuery query, ListRecords list);
// PUT and DELETE /v1/records/REGISTRY/KEY
std::unique_ptr<HttpExchange> NewRecordWrite(RecordWriteRequest request);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_RECORD_EXCHANGES_H_

// What `registryctl history` and GET /v1/history share.
#ifndef RAREGISTRY_REGISTRY_TEXT_HISTORY_TEXT_H_
#define RAREGISTRY_REGISTRY_TEXT_HISTORY_TEXT_H_

#include <cstdint>
#include <string_view>

#include "registry/protocol/command.h"
#include "registry/text/json.h"

namespace raregistry::registry {

inline constexpr uint32_t kHistoryLimitDefault = 100;

// The request for the page after `reply`, which has `more`.
Changes OlderHistory(Changes asked, const ReadReply& reply);

// `reply` has a history page.
void WriteHistoryFields(std::string_view registry, const ReadReply& reply,
                        JsonWriter* json);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_HISTORY_TEXT_H_

// The JSON of durable messages. IDs are strings, because they can exceed 2^53.
#ifndef RAREGISTRY_REGISTRY_TEXT_MESSAGE_TEXT_H_
#define RAREGISTRY_REGISTRY_TEXT_MESSAGE_TEXT_H_

#include <cstdint>
#include <string_view>

#include "registry/protocol/messages.h"
#include "registry/text/json.h"

namespace raregistry::registry {

int64_t UnixMillis(ClusterTime time);
// "running", "parked", "failing", "due" or "scheduled".
std::string_view MessageStateOf(const ActorMessage& message, ClusterTime now);

// One element of the array "messages".
void WriteListedMessage(std::string_view key, const ActorMessage& message,
                        ClusterTime now, JsonWriter* json);
// "now_ms", "totals"
void WriteMessageTotalsFields(const MessagePage& page, JsonWriter* json);
// {"registry","key","id","revision"}
void WriteMessageSent(const SendToActor& send, Revision revision,
                      JsonWriter* json);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_MESSAGE_TEXT_H_

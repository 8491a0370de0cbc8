// The line that `export --messages` writes for a message or timer.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_MESSAGE_LINE_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_MESSAGE_LINE_H_

#include <string>
#include <string_view>
#include <utility>

#include "registry/protocol/messages.h"

namespace raregistry::tools::registryctl {

// The field that holds a message's `source`, for each kind that has a source.
inline constexpr std::pair<registry::ActorMessage::Kind, const char*>
    kSourceFields[] = {
        {registry::ActorMessage::Kind::kTimer, "timer"},
        {registry::ActorMessage::Kind::kFromActor, "from_actor"},
        {registry::ActorMessage::Kind::kFromSession, "from_session"}};

// Returns a JSON object that ParseImportLine reads. It has neither "value" nor
// "record", so older releases refuse the file instead of losing the message.
// A `discard_revision` other than 0 tells a message that was discarded again
// from the equal message that an earlier import has stored.
std::string MessageLine(std::string_view type, std::string_view key,
                        const registry::ActorMessage& message,
                        registry::Revision discard_revision = {});

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_MESSAGE_LINE_H_

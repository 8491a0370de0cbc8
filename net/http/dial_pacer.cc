#include "net/http/dial_pacer.h"

#include <variant>

namespace raregistry::net {

size_t LinkFor(const registry::CallBody& body) {
  const auto* request = std::get_if<registry::ReadRequest>(&body);
  const registry::ReadOperation* read =
      request != nullptr ? &request->operation
                         : std::get_if<registry::ReadOperation>(&body);
  if (read == nullptr) return 0;
  if (std::holds_alternative<registry::Changes>(*read)) return 2;
  const bool stale = request != nullptr && !request->freshness.linearizable();
  return stale || registry::VersionOf(*read) > raft::kFirstVersion ? 1 : 0;
}

void DialPacer::OnStep(uint64_t client, const registry::ClientEvent& event,
                       const registry::ClientEffects& effects) {
  if (const auto* opened = std::get_if<registry::LinkOpened>(&event)) {
    dials_.erase({client, opened->link});
  } else if (const auto* closed = std::get_if<registry::LinkClosed>(&event)) {
    dials_.erase({client, closed->link});
  }
  for (const registry::ClientEffect& effect : effects) {
    if (const auto* open = std::get_if<registry::OpenLink>(&effect)) {
      if (!open->probe) dials_.emplace(client, open->link);
    } else if (const auto* close = std::get_if<registry::CloseLink>(&effect)) {
      dials_.erase({client, close->link});
    }
  }
}

void DialPacer::OnClientClosed(uint64_t client) {
  std::erase_if(dials_,
                [client](const auto& dial) { return dial.first == client; });
}

}  // namespace raregistry::net

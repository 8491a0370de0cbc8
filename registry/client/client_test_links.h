// Steps a Client for tests that play its nodes, and delay their responses.
#ifndef RAREGISTRY_REGISTRY_CLIENT_CLIENT_TEST_LINKS_H_
#define RAREGISTRY_REGISTRY_CLIENT_CLIENT_TEST_LINKS_H_

#include <map>
#include <variant>

#include "registry/client/client.h"

namespace raregistry::registry {

// Drops an event whose link is no longer in `links`, as a transport would.
// Otherwise calls `perform` with each effect of the step.
template <typename Node, typename Perform>
void StepOverLinks(const ClientEvent& event, Client* client,
                   std::map<LinkId, Node>* links, const Perform& perform) {
  const auto is_stale = [links](const auto& one) {
    if constexpr (requires { one.link; }) {
      return !links->contains(one.link);
    }
    return false;
  };
  if (std::visit(is_stale, event)) {
    return;
  }
  if (const auto* closed = std::get_if<LinkClosed>(&event)) {
    links->erase(closed->link);
  }
  ClientEffects effects;
  client->Step(event, &effects);
  for (const ClientEffect& effect : effects) {
    std::visit(perform, effect);
  }
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_CLIENT_TEST_LINKS_H_

// Where the nodes of a simulated cluster listen.
#ifndef RAREGISTRY_SIM_CLUSTER_ADDRESSES_H_
#define RAREGISTRY_SIM_CLUSTER_ADDRESSES_H_

#include <cstdint>
#include <string>

#include "registry/client/client_options.h"
#include "registry/protocol/protocol.h"

namespace raregistry::sim {

inline constexpr raft::ClusterId kClusterId{0xc1a55};
inline constexpr char kDataDir[] = "data";

inline std::string PeerAddress(uint32_t node) {
  return "n" + std::to_string(node + 1) + ":1";
}
inline std::string ClientAddress(uint32_t node) {
  return "n" + std::to_string(node + 1) + ":2";
}
inline registry::MemberStatus MemberAt(uint32_t node) {
  return {.node = {.slot = static_cast<uint8_t>(node + 1), .incarnation = 1},
          .peer_address = PeerAddress(node),
          .client_address = ClientAddress(node)};
}

// The client compares its endpoints, and may name its cluster.
inline void DrawClusterCheck(registry::ClientOptions* options) {
  options->compares_endpoints = true;
  if (options->seed % 2 == 0) {
    options->cluster = kClusterId;
  }
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_ADDRESSES_H_

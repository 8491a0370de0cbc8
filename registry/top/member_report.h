// What a viewer has learned about one member of the cluster.
#ifndef RAREGISTRY_REGISTRY_TOP_MEMBER_REPORT_H_
#define RAREGISTRY_REGISTRY_TOP_MEMBER_REPORT_H_

#include <cstdint>
#include <optional>

#include "registry/protocol/protocol.h"

namespace raregistry::registry {

// Whether the viewer asked another node to relay its request to the member.
// kDeclined means that the other node could not do so. kBlocked is like
// kRelayed, but the viewer is on the cluster's network and needs no tunnel.
enum class RelayOutcome : uint8_t { kNone, kRelayed, kDeclined, kBlocked };

struct MemberReport {
  MemberStatus member;
  std::optional<StatusReply> status = std::nullopt;
  bool denied = false;  // The member refused to give its status.
  RelayOutcome relay = RelayOutcome::kNone;
  // The viewer's TLS handshake failed, because the member's chain has expired.
  bool certificate_expired = false;

  // A peer may have stopped just after the member's first response.
  void UpdateCounters(const StatusReply& newer) {
    if (status && status->term == newer.term && status->role == newer.role) {
      status->counters = newer.counters;
    }
  }
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_MEMBER_REPORT_H_

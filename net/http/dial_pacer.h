// DialPacer limits how fast HttpClients opens TLS connections. It does no I/O.
//
// The timeout of a connection attempt also runs while its handshake is queued
// behind others. Without a limit, this happens:
//   1. 1,000 accounts send their first request, and each gets a client
//      immediately.
//   2. Every handshake begins shortly before its timeout, and is abandoned.
// So the first call on each link of a client waits until only a few connection
// attempts are in progress.
#ifndef RAREGISTRY_NET_HTTP_DIAL_PACER_H_
#define RAREGISTRY_NET_HTTP_DIAL_PACER_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>

#include "raft/base/types.h"
#include "registry/client/client.h"

namespace raregistry::net {

// Fewer than a TlsGate performs at once, so that the connection that checks
// secrets does not wait.
inline constexpr size_t kPacedDialsMax = 8;
// Dials to a member that is unreachable must not block new clients forever.
inline constexpr raft::Duration kPacedDialAtLeastEvery = raft::Millis(250);
// The timeout of a call begins after this wait, because the handshakes of
// all accounts can take longer than that timeout.
inline constexpr raft::Duration kWaitForDialMax = raft::Millis(30'000);

// A client has separate links for writes, for reads that any member may answer,
// and for watches. This selects among them as Client::LaneFor does.
inline constexpr size_t kLinksOfClient = 3;
size_t LinkFor(const registry::CallBody& body);

class DialPacer {
 public:
  // Notes the dials that one step of `client` begins or ends.
  void OnStep(uint64_t client, const registry::ClientEvent& event,
              const registry::ClientEffects& effects);
  void OnAdmitted(raft::Time now) { due_ = now + kPacedDialAtLeastEvery; }
  void OnClientClosed(uint64_t client);

  bool MayDial(raft::Time now) const {
    return dials_.size() < kPacedDialsMax || now >= due_;
  }
  // From this time on, a call may be admitted even if many dials are in
  // progress.
  raft::Time due() const { return due_; }

 private:
  std::set<std::pair<uint64_t, registry::LinkId>> dials_;  // client and link
  raft::Time due_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_DIAL_PACER_H_

// Links records the connection on which the leader last heard from each
// session, so that a killed client's names are released before its lease
// expires.
//
// Each keep-alive states a grace period: how long the session survives a closed
// connection. The leader ends the session that long after the client has closed
// the connection. A live client abandons a connection with a reset, so only an
// orderly end of the stream counts, and only under these conditions:
//   - No proxy lies in between, as far as the Replica can tell (IsIndirect).
//   - Nothing has failed on the connection before. After an outage longer than
//     TCP_USER_TIMEOUT, the kernel of a live client drops the connection, and
//     answers the leader's next bytes with a reset.
//   - It is the newest connection on which this leader has heard from the
//     session. Otherwise a late keep-alive on an old connection would displace
//     the new one, whose end would then be ignored when the client dies.
//   - The grace period was received on it in the current term. Otherwise a new
//     leader would treat all idle clients that have not contacted it yet as
//     dead.
// In every other case, and always with NodeConfig::lease_only, the lease
// decides. Only the end of the session is replicated.
//
// The kernel of a killed client resets a connection that has unread responses.
// A busy program therefore repeats its keep-alives on a newer connection. By
// the second condition, its commands on the older connection do not displace
// the newer one (registry/client/client_grace.cc).
//
// A keep-alive that a follower has forwarded cancels the grace period, and the
// lease decides until the client returns. Otherwise:
//   1. The client abandons a silent connection, and goes through a follower.
//   2. A proxy closes the abandoned connection, and a living client loses its
//      names.
// A late keep-alive on that connection must not restore the grace period. Its
// lower request id identifies it (tools/model/forwarding_model.py).
#ifndef RAREGISTRY_REGISTRY_NODE_LINKS_H_
#define RAREGISTRY_REGISTRY_NODE_LINKS_H_

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "raft/base/types.h"
#include "registry/protocol/command.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

// Tracks only sessions that have stated a grace period. A copy is independent
// of the original.
class Links {
 public:
  // A request of the session has arrived. `grace` is set for a keep-alive that
  // states one. Connections that were accepted later have higher ids.
  void Heard(SessionId session, ConnectionId connection,
             std::optional<raft::Duration> grace);
  // Like Heard, for a keep-alive that may have been forwarded.
  void OnKeepAlive(SessionId session, ConnectionId connection, uint64_t request,
                   std::optional<raft::Duration> grace);
  // The client's side has closed the connection.
  void Ended(ConnectionId connection, raft::Time now);
  // The session is over.
  void Remove(SessionId session);
  template <typename F>
  void RemoveUnless(const F& stands) {
    std::vector<SessionId> over;
    for (const auto& [session, link] : links_) {
      if (!stands(session)) over.push_back(session);
    }
    for (const SessionId session : over) Remove(session);
  }
  // Leadership is lost.
  void Clear();

  // Returns the sessions whose grace period has expired. Each is returned once,
  // unless it is passed to Refused.
  std::vector<SessionId> TakeDue(raft::Time now);
  // The log did not accept the ends of these sessions. They are due again at
  // `at`.
  void Refused(const std::vector<SessionId>& sessions, raft::Time at);
  raft::Time NextDeadline() const;

  bool Has(SessionId session) const { return links_.contains(session); }
  size_t size() const { return links_.size(); }
  // For checkers, which know the bound of each container.
  size_t connections() const { return by_connection_.size(); }
  size_t waiting() const { return due_.size(); }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(links_, by_connection_, due_);
  }

 private:
  struct Link {
    ConnectionId connection;
    std::optional<raft::Duration> grace;  // told on this connection
    bool ended = false;
    raft::Time due = raft::Time::Never();
    uint64_t forwarded = 0;  // the highest id of a forwarded keep-alive
  };

  void SetDue(SessionId session, Link* link, raft::Time due);

  absl::btree_map<SessionId, Link> links_;
  absl::btree_set<std::pair<ConnectionId, SessionId>> by_connection_;
  absl::btree_set<std::pair<raft::Time, SessionId>> due_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_LINKS_H_

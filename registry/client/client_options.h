// The settings of a Client.
#ifndef RAREGISTRY_REGISTRY_CLIENT_CLIENT_OPTIONS_H_
#define RAREGISTRY_REGISTRY_CLIENT_CLIENT_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "raft/base/types.h"
#include "registry/client/cluster_ids.h"
#include "registry/protocol/identity.h"

namespace raregistry::registry {

struct ClientOptions {
  // Client addresses of members, "host:port"; at least one. Which is asked
  // first depends on `seed`; a member's hint may name others.
  std::vector<std::string> endpoints;
  // Different for every client object (from the host's entropy), kNonceBytesMin
  // to kNonceBytesMax - 8 bytes: a session opened again appends a counter.
  // Needed only with `open_session`.
  std::string nonce;
  // Set for a program whose host handles JudgeProgram: see
  // registry/protocol/life.h.
  std::string life;
  raft::Duration session_ttl = raft::Millis(10'000);  // 0: permanent
  // How long the session outlives this client's process, if nothing comes in
  // between: its connection is closed then (registry/node/links.h). Absent, or
  // not known in time: as long as the lease.
  std::optional<raft::Duration> grace;
  bool open_session = true;  // false: reads and status only
  // After a lost session, open another one (SessionLost is told either way).
  // Registrations of the lost one are gone.
  bool reopen = false;
  // Serve reads from a member of its own choice (by `seed`) over a second link,
  // which takes work off the leader. Reads are linearizable either way.
  bool read_any = false;
  raft::Duration deadline = raft::Millis(5000);  // of a call that names none
  // The client closes a link that has a request outstanding and has received no
  // response for this long. The timeout doubles with each consecutive link that
  // completes no call, up to four times. Otherwise the client would repeatedly
  // leave a slow leader, such as a leader whose messages get lost, just before
  // the response. The timeout does not grow beyond `deadline`, if that is
  // longer than this value. While a keep-alive is outstanding, the timeout is
  // at most TTL / keep_alives, so that a dead link does not cost the session.
  // Slow transfers and a congested path extend it; see LinkSilence.
  raft::Duration attempt_timeout = raft::Millis(1000);
  // The client gives up a dial that takes longer than this, or than a sixth of
  // the TTL. It waits longer once the dials to all members have timed out.
  raft::Duration dial_timeout = raft::Millis(1000);
  // Between failed attempts: doubles from min to max, jittered down to half.
  raft::Duration backoff_min = raft::Millis(10);
  raft::Duration backoff_max = raft::Millis(1000);
  uint64_t seed = 0;  // disperses clients: first endpoint and jitter
  // Requests outstanding at once on a link (reads and watches may have links of
  // their own); below kReplyWindow. Further calls wait. Fewer after links that
  // broke before a call was answered. A program sends more at a distance, and
  // up to eight times as many commands anywhere.
  uint32_t in_flight_max = 64;
  // Calls that wait; one more is answered `unavailable` at once.
  uint32_t waiting_max = 4096;
  // Sent in a TTL, and each is waited for as long as until the next.
  uint32_t keep_alives = 3;
  // The client periodically asks for the addresses of the members, and tries
  // them when all endpoints have failed. The endpoints may list only one
  // member, or members that have since been replaced.
  bool learn_members = true;
  // A program opens its sessions with WantSession, and they have the first link
  // to themselves; see Client::Lane.
  bool is_program = false;
  // The identity of the sessions that this client opens.
  ProgramIdentity identity = {};
  // Every read asks for the identities of the sessions in its reply.
  bool read_identities = false;
  // The details of failures end with their Shortage (see shortage.h), as they
  // always do with `is_program`. Released users of this class compare details.
  bool appends_shortage = false;
  // When the leader has been silent for this long, the client asks other
  // members who leads (LeaderCheck). After half as long, a dial is joined by
  // one to the next endpoint. 0 means never, and also that reads never return
  // to a near node (NodeSurvey). If unset, the host decides.
  std::optional<raft::Duration> leader_check = {};
  // May use the connections that a full node keeps in reserve. Programs do not.
  bool is_operator = false;
  // How `registryctl top` names this client. Empty: by its address.
  std::string name = {};
  // If set, MemberConnections uses only members that match these IDs, and fills
  // in the unknown IDs. The clients of one thread may share the IDs, which
  // outlive them. The state machine never reads them.
  ClusterIds* bound_to = nullptr;
  // The client refuses every node that does not state this ID, unless it is 0.
  // If unset, the host decides.
  std::optional<raft::ClusterId> cluster = {};
  // The client uses the cluster to which most endpoints lead (ClusterVote), and
  // emits EndpointsDisagree for each other endpoint. Otherwise the first node
  // to respond decides.
  bool compares_endpoints = false;

  bool operator==(const ClientOptions&) const = default;
};

// The options of a client on a real network. The check begins shortly before
// the default election timeout can have produced a new leader.
inline ClientOptions WithLeaderCheck(ClientOptions options) {
  if (!options.leader_check) options.leader_check = raft::Millis(250);
  return options;
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_CLIENT_OPTIONS_H_

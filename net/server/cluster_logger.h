// ClusterLogger writes changes in the cluster to the diagnostic log: which node
// leads, which peers are up, and whether connections are being refused.
#ifndef RAREGISTRY_NET_SERVER_CLUSTER_LOGGER_H_
#define RAREGISTRY_NET_SERVER_CLUSTER_LOGGER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "net/runtime/tcp_transport.h"
#include "net/server/audit_log.h"
#include "net/server/long_turns.h"
#include "net/server/server.h"
#include "net/server/session_log.h"
#include "net/tls/log_text.h"
#include "raft/base/types.h"
#include "registry/meters/http_load.h"
#include "registry/replica/replica.h"

namespace raregistry::net {

class ClusterLogger {
 public:
  // `descriptors` is the process's limit on open files. The pointers outlive
  // this object.
  ClusterLogger(const ServerOptions* options, const TcpCounters* connections,
                size_t descriptors, const TcpTransport* transport)
      : options_(options),
        connections_(connections),
        descriptors_(descriptors),
        transport_(transport) {}

  // Call this once per event-loop iteration. A problem is logged once, and only
  // if it lasts for a while, because scripts start nodes one after another.
  void Look(registry::Replica* replica, const registry::LostSessions& lost,
            raft::Time begun, raft::Time now);
  void LookAtHttp(const registry::HttpLoad& load, raft::Time now);
  const LongTurns& long_turns() const { return long_turns_; }
  raft::Time NextDeadline() const;

  // Call this with each event of the node. A peer is up once it sends a
  // message.
  void Hear(const registry::Event& event);

 private:
  struct Seen {
    raft::Role role = raft::Role::kFollower;
    raft::Term term;
    raft::NodeId leader;
    bool operator==(const Seen&) const = default;
  };

  void LookAtTrouble(const registry::Replica& replica, raft::Time now);
  void LookAtRemoval(const raft::Raft& raft, raft::Time now);
  void LookAtConnections(const registry::Replica& replica, raft::Time now);
  void LookAtConnectionMemory(raft::Time now);
  void LookAtLogMemory(const registry::Node& node, raft::Time now);
  void LookAtLog(const registry::Replica& replica, raft::Time now);
  void LookAtCatchUps(const registry::Node& node);
  void LookAtLoad(const registry::Node& node, raft::Time begun, raft::Time now);
  std::string HostOf(registry::ConnectionId connection) const;
  void LookAtNode(const registry::Node& node);
  void LookAtHealth(const registry::Node& node, raft::Time now);
  void LookAtForwarding(raft::Time now);

  const ServerOptions* const options_;
  const TcpCounters* const connections_;
  const size_t descriptors_;
  const TcpTransport* const transport_;
  AuditLog audit_{
      [this](const std::string& line) { options_->log.Info(line); }};

  SessionLog sessions_;
  Seen seen_;
  std::optional<registry::FoundingTrouble> trouble_;
  LogLimiter refusal_log_;
  std::string told_;  // the last message about it
  raft::Time tell_trouble_at_ = raft::Time::Never();
  bool outside_ = false;
  raft::Time tell_removal_at_ = raft::Time::Never();
  bool disputed_ = false;
  raft::Stall stall_ = raft::Stall::kNone;
  uint8_t forwarder_ = 0;  // a node that has forwarded a request in this turn
  // The earliest times at which these warnings are repeated.
  raft::Time tell_space_at_;
  raft::Time tell_slow_at_;
  raft::Time tell_majority_at_;
  raft::Time tell_forwarding_at_;
  raft::Time tell_watches_at_;
  raft::Time tell_http_memory_at_;
  raft::Time tell_log_memory_at_;
  raft::Time tell_long_log_at_;
  raft::Time tell_read_error_at_;
  raft::Time memory_seen_at_;
  bool waited_for_memory_ = false;
  int64_t memory_wait_us_ = 0;  // Waits add to it, and other times subtract.
  raft::Time count_connections_at_;
  LongTurns long_turns_;
  uint64_t reads_failed_ = 0;
  uint64_t watches_refused_ = 0;
  uint64_t snapshots_abandoned_ = 0;
  uint64_t catch_ups_abandoned_ = 0;
  std::array<bool, 256> up_ = {};
  uint64_t turned_away_ = 0;  // connections, as last told
  uint64_t accepts_failed_ = 0;
  uint64_t clients_refused_ = 0;
  raft::Time tell_turned_away_at_;  // the earliest time for the next message
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_CLUSTER_LOGGER_H_

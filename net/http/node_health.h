// NodeHealth builds a node's health, readiness, status and metrics responses,
// for load balancers, Kubernetes and Prometheus. The node's thread sends it new
// figures every second. If the figures stop arriving, the node is reported as
// stuck.
#ifndef RAREGISTRY_NET_HTTP_NODE_HEALTH_H_
#define RAREGISTRY_NET_HTTP_NODE_HEALTH_H_

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/http/duration_histogram.h"
#include "net/runtime/tcp_transport.h"
#include "net/tls/tls_gate.h"
#include "raft/base/disk.h"
#include "raft/base/types.h"
#include "registry/http_api/response.h"
#include "registry/protocol/protocol.h"
#include "registry/state/accounts.h"

namespace raregistry::net {

enum class RequestKind : uint8_t { kRead, kWrite, kStaleRead };

// Counts of the requests that failed with `permission_denied`, by cause.
struct Denials {
  uint64_t no_secret = 0;
  uint64_t wrong_secret = 0;
  uint64_t no_right = 0;
};

struct NodeMetrics {
  registry::StatusReply status;
  raft::FoundingId founding = {};  // as in the node's hello
  // Peers that do not respond, even if their connections are open.
  std::vector<raft::NodeId> silent_peers = {};
  // Only a leader measures these.
  std::vector<std::pair<raft::NodeId, raft::Duration>> round_trips = {};
  uint64_t registries = 0;
  uint64_t waiting = 0;        // waiters in the queues of names
  uint64_t open_requests = 0;  // counted as received, but without a result
  uint64_t state_bytes = 0;
  uint64_t state_limit_bytes = 0;
  // The front fills in these three.
  uint64_t http_bytes = 0;
  uint64_t http_limit_bytes = 0;
  uint64_t http_refusals = 0;
  uint64_t past_bytes = 0;
  raft::Duration past_coverage = {};
  // By actor type. Types without messages are omitted.
  std::map<std::string, registry::MessageTotals> messages = {};
  std::vector<std::pair<std::string_view, ListenerFigures>> listeners = {};
  bool config_current = true;  // the newest configuration is in use
  // By listener. Listeners without TLS are omitted.
  std::vector<std::pair<std::string_view, TlsFigures>> tls = {};
  bool stopping = false;
  // Decides who may read the status. Null means everybody.
  std::shared_ptr<const registry::Accounts> accounts = nullptr;
  Denials denials = {};
  // These outlive the NodeHealth.
  const DurationHistogram* turns = nullptr;
  const DurationHistogram* commits = nullptr;
};

class NodeHealth {
 public:
  NodeHealth(std::string data_dir, std::string release,
             const DurationHistogram* syncs, raft::Time now)
      : data_dir_(std::move(data_dir)),
        release_(std::move(release)),
        syncs_(syncs),
        heard_at_(now) {}

  void Hear(NodeMetrics figures, raft::Time now);
  // Counts an HTTP response about the registry. `took` is absent if the client
  // asked to wait.
  void Count(int status, std::optional<raft::Duration> took,
             RequestKind kind = RequestKind::kRead);
  void CountActorCall(int status);

  // Responds with 503 only if a restart would help.
  registry::HttpResponse Live(raft::Time now) const;
  registry::HttpResponse Ready(raft::Time now) const;
  registry::HttpResponse Metrics(raft::Time now) const;
  // The status of this node, in the format of `registryctl status
  // --output=json`, if `secret` permits reading it.
  registry::HttpResponse Status(const std::string& secret) const;
  // nullopt: the node has a status, and `secret` permits reading it.
  std::optional<registry::HttpResponse> RefuseStatus(
      const std::string& secret) const;
  // Requires that RefuseStatus has returned nullopt.
  const registry::StatusReply& status() const { return figures_->status; }

 private:
  bool Stuck(raft::Time now) const;

  const std::string data_dir_;
  const std::string release_;
  const DurationHistogram* const syncs_;
  std::optional<NodeMetrics> figures_;  // absent while the node is starting
  raft::Time heard_at_;
  std::optional<raft::Time> led_at_;  // when a leader was last known
  raft::NodeId leader_;
  uint64_t leader_changes_ = 0;
  uint64_t succeeded_ = 0;  // requests of the binary protocol
  // By result: ok, refused, unavailable, unknown.
  std::array<uint64_t, 4> responses_ = {};
  std::array<uint64_t, 4> actor_calls_ = {};
  std::array<DurationHistogram, 3> requests_;  // by RequestKind
  DurationHistogram leaderless_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_NODE_HEALTH_H_

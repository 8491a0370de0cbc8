// Merges the members' reports into the one view that all checks and tables use.
#ifndef RAREGISTRY_REGISTRY_TOP_CLUSTER_VIEW_H_
#define RAREGISTRY_REGISTRY_TOP_CLUSTER_VIEW_H_

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/top/failure_view.h"
#include "registry/top/member_report.h"
#include "registry/top/status_checks.h"

namespace raregistry::registry {

inline constexpr uint64_t kSlowMicros = 500'000;  // For any commit or handler.
inline constexpr uint64_t kDelayingHandlerMicros = 100'000;
inline constexpr uint64_t kLongWaitMicros = 250'000;
// Messages wait for several commits, and for the end of a deploy.
inline constexpr uint64_t kLongMessageWaitMicros = 5'000'000;
inline constexpr uint64_t kFloodRequestsPerSecond = 1'000;

// Rounds down, but a rare event counts as 1. A faulty host may send any float.
uint64_t Rate(float rate);

// Requests per second, of one node or of several.
struct RequestRates {
  uint64_t binary = 0;
  uint64_t indirect = 0;  // The part of `binary` that is sent for others.
  uint64_t http = 0;

  RequestRates& Add(const top::NodeReport& report) {
    binary += Rate(report.requests_per_second());
    http += Rate(report.http_requests_per_second());
    for (const top::ClientLoad& client : report.clients()) {
      if (client.indirect()) indirect += Rate(client.requests_per_second());
    }
    return *this;
  }
  // An HTTP request that the front end passes on counts once.
  uint64_t Received() const { return binary + http - std::min(http, indirect); }
  uint64_t Direct() const { return binary + http - std::min(binary, indirect); }
};

struct NodeView {
  const MemberReport* member;
  std::string name;
  top::NodeReport report = {};
  bool has_report = false;
  top::PeerLink link = {};  // From the leader.
};
struct KeyView {
  const top::Host* host;
  const top::KeyLoad* key;
};
// Whether calls or messages wait long for the key.
bool DelaysWork(const top::KeyLoad& key);
// Whether the key runs messages while no work waits. They may take minutes.
bool IsHarmlessJob(const KeyView& one);

struct ClientView {
  const NodeView* node;
  const top::ClientLoad* client;
};

// The members' reports, without duplicates and with the worst rows first.
struct ClusterView {
  explicit ClusterView(const std::vector<MemberReport>& members);
  ClusterView(const ClusterView&) = delete;
  void Rank();

  // The only way for users' text to enter a finding.
  std::string Named(const char* before, const std::string& name,
                    const char* otherwise = "") const;
  std::string Actor(const top::Host& host, const top::KeyLoad& key) const;
  std::string Sends(const top::ClientLoad& client, uint64_t rate) const;

  std::vector<NodeView> nodes;
  std::vector<const top::Host*> hosts;
  std::set<std::string> hostless;  // Actor types that are in demand.
  std::vector<KeyView> keys;
  std::vector<ClientView> clients;
  std::vector<const top::CallerReport*> callers;
  std::vector<FailureView> failures;
  const NodeView* newest = nullptr;  // Has applied the most, and has a report.
  RequestRates requests;
  raft::NodeId leader;
  const NodeView* leading = nullptr;  // The leader, if it has responded.
  EndpointStatuses statuses;          // Of the members that have responded.
  bool detailed = true;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_CLUSTER_VIEW_H_

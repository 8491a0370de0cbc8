// DispatcherHost: runs registry::RequestDispatcher on real connections. It
// gives the dispatcher the time and entropy, and performs its effects.
#ifndef RAREGISTRY_NET_HTTP_DISPATCHER_HOST_H_
#define RAREGISTRY_NET_HTTP_DISPATCHER_HOST_H_

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "net/http/clients.h"
#include "net/http/connections.h"
#include "net/http/node_health.h"
#include "raft/base/types.h"
#include "raft/base/version.h"
#include "registry/http_api/dispatcher.h"

namespace raregistry::net {

class DispatcherHost : private registry::RequestEntropy {
 public:
  // The pointers outlive this. `wake` is called when NextDeadline has become
  // earlier during a turn of `clients`.
  DispatcherHost(HttpConnections* connections, HttpClients* clients,
                 NodeHealth* metrics, bool lease_only,
                 std::function<void()> wake)
      : connections_(connections),
        clients_(clients),
        metrics_(metrics),
        wake_(std::move(wake)),
        dispatcher_(this, lease_only) {}

  // See RequestDispatcher.
  void SetClusterVersion(raft::Version version);
  void ForgetCluster() { dispatcher_.ForgetCluster(); }
  size_t cached_sessions() const { return dispatcher_.cached_sessions(); }
  void TrimSessions(size_t count) { dispatcher_.TrimSessions(count); }
  void OnRequest(registry::HttpRequestId id,
                 const registry::HttpRequest& request,
                 const registry::HttpTarget& target);
  void OnHalfClose(registry::HttpRequestId id);
  void OnConnectionLost(registry::HttpRequestId id);
  void OnReaderCaughtUp(registry::HttpRequestId id);
  void OnTime();
  raft::Time NextDeadline() const { return dispatcher_.NextDeadline(); }

 private:
  std::string NewNonce() override;
  Secret NewSecret() override;

  void OnCallResult(registry::ClusterCallId call,
                    const registry::CallResult& result);
  void PerformEffects();
  void Perform(registry::StartClusterCall& effect);
  void Perform(registry::SendResponse& effect);
  void Perform(registry::BeginStream& effect);
  void Perform(registry::SendStreamPart& effect);
  void Perform(registry::EndStream& effect);
  void Perform(registry::DropRequest& effect);

  HttpConnections* const connections_;
  HttpClients* const clients_;
  NodeHealth* const metrics_;
  const std::function<void()> wake_;
  registry::RequestDispatcher dispatcher_;
  // The metrics label of each request that has no response yet.
  std::map<registry::HttpRequestId, RequestKind> kinds_;
  bool performing_ = false;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_DISPATCHER_HOST_H_

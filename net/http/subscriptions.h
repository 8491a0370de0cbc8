// HttpSubscriptions runs registry::SubscriptionStreams on real connections. A
// request's ID is also the ID of its subscription.
#ifndef RAREGISTRY_NET_HTTP_SUBSCRIPTIONS_H_
#define RAREGISTRY_NET_HTTP_SUBSCRIPTIONS_H_

#include <functional>
#include <map>
#include <set>
#include <string>

#include "net/http/calls.h"
#include "net/http/clients.h"
#include "net/http/connections.h"
#include "net/http/node_health.h"
#include "registry/http_api/subscription_streams.h"

namespace raregistry::net {

class HttpSubscriptions {
 public:
  // The pointers outlive this. `wake` is called when NextDeadline has become
  // earlier during a turn of `clients`.
  HttpSubscriptions(HttpConnections* connections, HttpClients* clients,
                    HttpCalls* calls, NodeHealth* metrics,
                    std::function<void()> wake);

  void OnRequest(registry::HttpRequestId id, HttpCall call);
  // These ignore other requests.
  void OnConnectionLost(registry::HttpRequestId id);
  void OnReaderCaughtUp(registry::HttpRequestId id);
  void OnStreamRefused(registry::HttpRequestId id, const std::string& detail);
  void OnTime();
  // Follows HttpCalls::RefuseNewCalls.
  void OnNodeStops();
  raft::Time NextDeadline() const { return streams_.NextDeadline(); }

 private:
  void OnChanged(const registry::SubscriptionChanged& changed);
  void Postpone(registry::HttpRequestId id, const registry::MessageDone& why);
  void PerformEffects();

  HttpConnections* const connections_;
  HttpClients* const clients_;
  HttpCalls* const calls_;
  NodeHealth* const metrics_;
  const std::function<void()> wake_;
  registry::SubscriptionStreams streams_;
  std::map<registry::HttpRequestId, std::string> secrets_;
  // The subscriptions with max_host_crashes=1. Their clients take a connection
  // that just closes for a crash, so they are told of an orderly stop.
  std::set<registry::HttpRequestId> guarded_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_SUBSCRIPTIONS_H_

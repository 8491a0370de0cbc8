// RequestDispatcher runs all requests under /v1 that one node is serving. It is
// a state machine without I/O. It decides which calls go to the cluster and
// when, what the client receives, and what happens when a connection ends. Its
// host (net/http or the simulator) owns the connections and the cluster
// clients.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_DISPATCHER_H_
#define RAREGISTRY_REGISTRY_HTTP_API_DISPATCHER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "raft/base/types.h"
#include "raft/base/version.h"
#include "registry/client/client.h"
#include "registry/http_api/exchange.h"
#include "registry/http_api/node_knowledge.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"
#include "registry/http_api/routes.h"

namespace raregistry::registry {

// The host numbers requests, and never reuses a number.
using HttpRequestId = raft::StrongNumber<struct HttpRequestIdTag>;
using ClusterCallId = raft::StrongNumber<struct ClusterCallIdTag>;

// The host makes this call with the caller's secret, and reports its result
// exactly once. An Operation needs a client that has a session.
struct StartClusterCall {
  ClusterCallId call;
  std::string secret;
  CallBody body;
  raft::Duration timeout;
  HttpRequestId request = {};  // 0: a cleanup
  size_t kept_bytes = 0;       // see HttpExchange
};
// The complete response. The request is finished.
struct SendResponse {
  HttpRequestId request;
  HttpResponse response;
  // Whether the cluster was asked. If not, the request itself was refused.
  bool routed = true;
  // Absent if the client asked to wait, or the request was not routed.
  std::optional<raft::Duration> latency;
};
enum class StreamKind : uint8_t {
  kEvents,  // Server-Sent Events
  kHold,    // the response to `hold`, which never completes normally
};
// The head of a response without a length. `first.body` is its first part.
struct BeginStream {
  HttpRequestId request;
  StreamKind kind = StreamKind::kEvents;
  HttpResponse first;
  // The connection counts as lost when the client's machine acknowledges
  // nothing for this long. nullopt: the limit of all connections applies.
  std::optional<raft::Duration> silence_max;
};
BeginStream BeginEventStream(HttpRequestId id);
struct SendStreamPart {
  HttpRequestId request;
  std::string bytes;  // never empty
};
// The host closes the connection: for events after it has sent all parts, for
// `hold` immediately. The request is finished.
struct EndStream {
  HttpRequestId request;
};
// The host closes the connection without a response. The request is finished.
struct DropRequest {
  HttpRequestId request;
};
using DispatcherEffect =
    std::variant<StartClusterCall, SendResponse, BeginStream, SendStreamPart,
                 EndStream, DropRequest>;

// Every method appends to the effects, which the host performs in order. All of
// them ignore a request that is finished. Times never decrease.
class RequestDispatcher {
 public:
  // `entropy` outlives the dispatcher. With `lease_only`, or on an indirect
  // path, what a `hold` has got outlasts its connection until the lease
  // expires.
  explicit RequestDispatcher(RequestEntropy* entropy, bool lease_only = false)
      : entropy_(entropy), lease_only_(lease_only) {}

  // The cluster version that this node has applied. It may lag.
  void SetClusterVersion(raft::Version version) {
    knowledge_.SetClusterVersion(version);
  }
  // The node now belongs to another cluster, with other session IDs.
  void ForgetCluster() { knowledge_ = {}; }
  // The cache of sessions only saves calls, so the host may shrink it.
  size_t cached_sessions() const { return knowledge_.session_count(); }
  void TrimSessions(size_t count) { knowledge_.TrimSessions(count); }

  // A HEAD request never begins a stream.
  void OnRequest(HttpRequestId id, const HttpRequest& request,
                 const HttpTarget& target, raft::Time now);
  void OnCallResult(ClusterCallId call, const CallResult& result,
                    raft::Time now);
  // The client has sent FIN. That ends a `hold`, with EndStream or DropRequest.
  // Any other request still gets its response.
  void OnHalfClose(HttpRequestId id, raft::Time now);
  // The connection is gone for any other reason. The request is finished.
  void OnConnectionLost(HttpRequestId id, raft::Time now);
  // A stream of events whose reader is slow makes no further call while it is
  // paused, and keeps its position. A `hold` ignores this.
  void SetPaused(HttpRequestId id, bool paused, raft::Time now);

  void OnTime(raft::Time now);
  raft::Time NextDeadline() const;

  std::vector<DispatcherEffect> TakeEffects() {
    return std::exchange(effects_, {});
  }
  // Requests and cleanups that are not finished.
  size_t unfinished() const {
    return requests_.size() + due_cleanups_.size() + running_cleanups_.size();
  }

 private:
  struct Request {
    std::unique_ptr<HttpExchange> exchange;
    std::string secret;
    raft::Time begun;
    bool head = false;
    bool lease_only = false;
    bool streaming = false;
    bool paused = false;
    std::optional<ClusterCallId> call;  // that is running
    raft::Time wake = raft::Time::Never();
  };
  struct Cleanup {
    std::string secret;
    Operation operation;
    raft::Time until;
  };

  void Advance(HttpRequestId id, Request* request, raft::Time now);
  void SetWake(HttpRequestId id, Request* request, raft::Time at);
  void OnExchangeResult(HttpRequestId id, const CallResult& result,
                        raft::Time now);
  void Finish(HttpRequestId id, ExchangeEnd end, raft::Time now);
  ClusterCallId StartCall(StartClusterCall start);

  RequestEntropy* const entropy_;
  const bool lease_only_;
  NodeKnowledge knowledge_;
  std::map<HttpRequestId, Request> requests_;
  std::map<ClusterCallId, HttpRequestId> request_of_call_;
  std::set<std::pair<raft::Time, HttpRequestId>> wakes_;
  std::multimap<raft::Time, Cleanup> due_cleanups_;
  std::map<ClusterCallId, Cleanup> running_cleanups_;
  ClusterCallId last_call_;
  std::vector<DispatcherEffect> effects_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_DISPATCHER_H_

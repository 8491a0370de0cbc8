// HttpNetwork: the connections between simulated HTTP clients and nodes. It
// carries requests and responses as values, one request per connection.
//
// Messages of one connection keep their order, but some are very late, as
// behind a proxy that queues them. A connection can break while both of its
// ends are alive; a request that was sent before still arrives. Behind a proxy,
// the node may see that break as an orderly close.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_NETWORK_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_NETWORK_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "registry/http_api/dispatcher.h"
#include "sim/clients/simulated_client.h"

namespace raregistry::sim {

using HttpConnection = registry::HttpRequestId;

struct HttpMessage {
  enum class Kind : uint8_t {
    kRequest,
    kResponse,     // Complete.
    kStreamBegin,  // `response` is the head and the first part.
    kStreamPart,   // In the body of `response`.
    kFin,
    kReset,
  };
  Kind kind = Kind::kRequest;
  HttpConnection connection;
  registry::HttpRequest request;
  registry::HttpResponse response;

  template <typename F>
  void Fields(F&& f) const {
    f("kind", static_cast<uint32_t>(kind)), f("connection", connection);
    f("method", request.method), f("target", request.target);
    f("status", response.status), f("body", response.body);
  }
};

class HttpNetwork {
 public:
  // The `arg` of the kClient event that announces messages to a process.
  static constexpr uint64_t kMessagesArrived = 1;

  // The front of node i is the process `first_front` + i.
  HttpNetwork(ClientContext* context, Process first_front)
      : context_(context), first_front_(first_front) {}

  void AddProxy() { has_proxy_ = true; }
  bool has_proxy() const { return has_proxy_; }

  HttpConnection Connect(Process client, uint32_t node);
  // `from` is one end of the message's connection.
  void Send(Process from, HttpMessage message);
  // Drops what is sent from now on. Each end learns of it after a while.
  void Break(HttpConnection connection);
  // Returns the messages that have arrived, in order.
  std::vector<HttpMessage> Receive(Process process);

 private:
  struct Connection {
    Process ends[2] = {0, 0};  // The client, and the front.
    Instant last_arrival[2];   // At each end.
    uint64_t messages = 0;
    bool broken = false;
  };

  void Deliver(int end, int64_t delay_us, HttpMessage message);

  ClientContext* const context_;
  const Process first_front_;
  bool has_proxy_ = false;
  std::map<HttpConnection, Connection> connections_;
  std::map<Process, uint64_t> opened_;
  std::map<Process, std::multimap<Instant, HttpMessage>> inboxes_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_NETWORK_H_

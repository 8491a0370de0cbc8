// HttpConnections manages the connections of the HTTP port. It reads each
// connection's requests in order, writes the responses, and enforces the limits
// on time, memory and the number of connections. It does not interpret
// requests.
#ifndef RAREGISTRY_NET_HTTP_CONNECTIONS_H_
#define RAREGISTRY_NET_HTTP_CONNECTIONS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/http/cluster_ids.h"
#include "net/http/connection_slots.h"
#include "net/http/encode.h"
#include "net/http/http_meter.h"
#include "net/http/memory_payer.h"
#include "net/http/request.h"
#include "net/runtime/tcp_transport.h"
#include "raft/base/types.h"
#include "registry/http_api/client_memory.h"
#include "registry/http_api/client_shares.h"
#include "registry/http_api/dispatcher.h"
#include "registry/http_api/memory_claim.h"
#include "registry/http_api/response.h"

namespace raregistry::net {

class HttpConnections {
 public:
  using RequestId = registry::HttpRequestId;
  using MemoryClaim = registry::MemoryClaim;

  // Receives the requests. It is never called from inside a method that writes
  // a response.
  class Handler {
   public:
    virtual ~Handler() = default;
    virtual void OnRequest(RequestId id, const ReceivedRequest& received,
                           const OtherSide& who) = 0;
    // For a large request whose body is still arriving.
    virtual MemoryClaim ClaimOf(const ReceivedRequest& header,
                                size_t body_bytes,
                                const OtherSide& who) const = 0;
    // These are called only for an unfinished request.
    virtual void OnHalfClose(RequestId id) = 0;
    virtual void OnConnectionLost(RequestId id) = 0;
    virtual void OnReaderCaughtUp(RequestId id) = 0;
    // The handler may send a last event. OnConnectionLost follows.
    virtual void OnStreamRefused(RequestId id, const std::string& detail) = 0;
  };

  // `transport` has TcpOptions::half_close. The pointers outlive this.
  HttpConnections(TcpTransport* transport, Handler* handler, HttpMeter* meter,
                  std::string node, const FrontIds* ids,
                  size_t connections_max);

  // Called by the transport; see TurnHandler.
  void OnTime(raft::Time now);
  void OnAccepted(registry::ConnectionId id);
  void OnBytes(registry::ConnectionId id, std::string_view bytes);
  void OnEnded(registry::ConnectionId id);
  void OnClosed(registry::ConnectionId id);
  void OnTurnEnd();
  raft::Time NextDeadline() const;

  // Tells how to count the response.
  void SetMetered(RequestId id, HttpMeter::Request request) {
    if (Connection* connection = Find(id)) {
      connection->metered = std::move(request);
    }
  }

  // These write the response. They ignore a request that is finished or lost.
  void Respond(RequestId id, const registry::HttpResponse& response);
  void RespondAndClose(RequestId id, const registry::HttpResponse& response);
  void BeginStream(const registry::BeginStream& stream);
  // Returns false if the reader is behind. OnReaderCaughtUp then follows.
  bool SendStreamPart(RequestId id, std::string bytes);
  void EndStream(RequestId id);
  // Closes the connection immediately.
  void Drop(RequestId id);

  // The memory that all clients share. These methods ignore a request that is
  // finished or lost. Only Admit and Shed call the handler.
  void SetMemoryLimit(uint64_t bytes) { memory_.SetLimit(bytes); }
  uint64_t CacheLimit(uint64_t all) const { return memory_.CacheLimit(all); }
  // Charges a request to its client. Returns false if it was refused. Until
  // then, a request is exempt.
  bool Admit(RequestId id, const MemoryClaim& claim,
             const registry::HttpRequest& request);
  // Call it before Admit. If it returns false, the caller must serve a renewal
  // instead of the `hold`, and a refusal replaces that renewal's response.
  bool HasRoomForHold(RequestId id, const MemoryClaim& claim,
                      const registry::HttpRequest& request);
  // The request is about to wait, so it is no renewal. Returns false if there
  // is no room for it. The caller must then finish it.
  bool AdmitWait(RequestId id);
  // What the handler keeps of the request's results.
  void ChargeResults(RequestId id, size_t bytes);
  // The request stays charged until EndCall, even if it ends earlier. Once it
  // may have an effect, a 503 would be wrong.
  void BeginCall(RequestId id, bool may_have_effect);
  void EndCall(RequestId id);
  // Ends requests until no client holds too much. Call it after each response,
  // because one turn can produce any number of them.
  void Shed() { Shed(registry::ConnectionId()); }
  // Whether SendStreamPart has returned false, and the reader is still behind.
  bool IsBehind(RequestId id);
  struct MemoryFigures {
    uint64_t bytes = 0;
    uint64_t limit = 0;
    uint64_t refusals = 0;
  };
  MemoryFigures MeasureMemory();

  // Closes each connection that has an unfinished request and for whose client
  // `refuses` returns true.
  void AbortRequests(const std::function<bool(const OtherSide&)>& refuses);

  // Whether a complete response is still waiting to be written to its socket.
  bool HasUnsentResponse() const;
  // Whether there are more connections than the limit allows.
  bool full() const { return places_.full(); }

 private:
  enum class State : uint8_t {
    kReading,  // waits for a request, or for the rest of one
    kServing,  // waits for the response
    kEvents,   // sends an event stream
    kHolding,  // sends the response to `hold`
    kClosing,  // sends its last bytes, and discards its input
  };
  struct Connection {
    registry::ConnectionId id;
    OtherSide who;
    RequestReader reader;
    State state = State::kReading;
    raft::Time deadline = raft::Time::Never();
    bool waits_for_reader = false;  // checked again at the deadline
    bool input_ended = false;
    uint8_t postponements = 0;  // of the deadline, since the last request
    // These describe the current request.
    RequestId request;
    HttpMeter::Request metered;
    bool keep_alive = true;
    bool head = false;
    bool http_1_0 = false;
    bool may_have_effect = false;
    bool in_call = false;
    bool hold_refused = false;
    bool long_body = false;  // it is in `long_bodies_`
    // Of the current request or, between requests, of the previous one.
    MemoryClaim claim;
    bool claimed_early = false;  // `claim` is of the unfinished request
    size_t request_bytes = 0;    // its target and body
    size_t result_bytes = 0;
    // The most unsent bytes since there were none, because a buffer is freed
    // only as a whole. It may be outdated, and omits small responses.
    size_t output_bytes = 0;

    bool chunked() const { return state == State::kHolding && !http_1_0; }
  };

  Connection* Find(registry::ConnectionId id);
  Connection* Find(RequestId id);
  ResponseSender Sender() const;
  void SetDeadline(Connection* connection, raft::Time at);
  bool PostponeIfUnread(Connection* connection, raft::Time now);
  void OnDeadline(Connection* connection, raft::Time now);
  bool WaitsForReader(Connection* connection);
  void ReadRequests(registry::ConnectionId id);
  void AwaitRestOfRequest(Connection* connection, bool was_in_body);
  void Serve(Connection* connection, const ReceivedRequest& received);
  void RefuseAndClose(Connection* connection,
                      const registry::HttpResponse& refusal);
  void Send(Connection* connection, std::string bytes);
  void NoteSentOutput(Connection* connection);
  void RefreshOutputs();
  registry::ConnectionUse UseOf(const Connection& connection) const;
  void Charge(Connection* connection);
  std::optional<uint64_t> ChooseVictim(registry::ConnectionId newcomer);
  void Shed(registry::ConnectionId newcomer);
  registry::HttpResponse RefusalFor(const Connection& connection,
                                    std::string_view why) const {
    return MemoryRefusal(UseOf(connection), connection.state == State::kServing,
                         connection.request, memory_.limit(), why);
  }
  void CountRefusal(Connection* connection, std::string_view why) {
    ++refusals_;
    meter_->OnMemoryRefusal(connection->who.host, &connection->metered, why);
  }
  // May destroy `connection`.
  void Revoke(Connection* connection, std::string_view why);
  void FinishRequest(Connection* connection);
  void CloseGracefully(Connection* connection);
  // Both destroy `connection`. Abort also tells the handler that its request is
  // lost.
  void Abort(Connection* connection);
  void Remove(Connection* connection);

  TcpTransport* const transport_;
  Handler* const handler_;
  HttpMeter* const meter_;
  const std::string node_;
  const FrontIds* const ids_;
  ConnectionSlots places_;
  std::map<registry::ConnectionId, Connection> connections_;
  std::map<RequestId, registry::ConnectionId> unfinished_;
  std::set<std::pair<raft::Time, registry::ConnectionId>> deadlines_;
  // The holdings of both have the IDs of their connections.
  registry::ClientMemory memory_{UINT64_MAX};
  registry::ClientShares long_bodies_;
  std::set<registry::ConnectionId> with_output_;  // see `output_bytes`
  raft::Time refresh_outputs_at_;
  bool shedding_ = false;
  uint64_t refusals_ = 0;
  // Connections that have sent a response and have more input to parse.
  std::vector<registry::ConnectionId> resumed_;
  uint64_t requests_ = 0;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_CONNECTIONS_H_

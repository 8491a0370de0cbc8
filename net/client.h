// The TCP client library: the pure client machine (registry/client/client.h)
// with sockets, time and entropy. Two forms, one behaviour:
//
//   using namespace raregistry;
//   net::BlockingClient client({.client = {.endpoints = {"127.0.0.1:7201"}}});
//   registry::CommandReply reply = client.Do(registry::Register{
//       .registry = "services", .key = "ssh", .value = int64_t{22}});
//   if (reply.error == registry::Error::kAlreadyRegistered) { ... }
//
// BlockingClient has a thread of its own; AsyncClient runs in an EventLoop, so
// that one thread can serve thousands of clients. Both follow the leader,
// retry what is safe to retry, and answer every call at its deadline at the
// latest. What each error means is in registry/client/client.h and
// docs/internals/operations.md.
#ifndef RAREGISTRY_NET_CLIENT_H_
#define RAREGISTRY_NET_CLIENT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"
#include "raft/base/types.h"
#include "registry/client/client_link.h"

namespace raregistry::net {

// RAREGISTRY_CLUSTER_ID, or 0 if it is not set.
absl::StatusOr<raft::ClusterId> ClusterIdOfEnvironment();

// `options` with a nonce and a seed from the system's entropy, where they are
// empty and 0, with the default leader check, and with ClusterIdOfEnvironment.
registry::ClientOptions WithEntropy(registry::ClientOptions options);

// For asking one member alone: no session, no other endpoint.
registry::ClientOptions OneMember(const std::string& endpoint);

// A client in a loop of the caller's. Not thread-safe: used on the loop's
// thread; created and destroyed outside of turns.
class AsyncClient {
 public:
  using Done = std::function<void(const registry::CallResult&)>;

  // `loop` outlives this. A nonce and a seed are drawn if not given. TLS is as
  // RAREGISTRY_TLS says.
  AsyncClient(EventLoop* loop, registry::ClientOptions options);
  // With `gate` instead; nullptr: plaintext. And with `secret`, for each
  // connection, instead of that of RAREGISTRY_SECRET; null: none.
  AsyncClient(EventLoop* loop, registry::ClientOptions options,
              std::shared_ptr<Gate> gate,
              std::function<std::string()> secret = nullptr);
  // Drops unfinished calls: their `done` is not called.
  ~AsyncClient();
  AsyncClient(const AsyncClient&) = delete;
  AsyncClient& operator=(const AsyncClient&) = delete;

  // Starts a call; `done` comes once, from inside a turn, never from inside
  // Start. It may Start more calls but not destroy the client. `timeout` counts
  // from now; without one, ClientOptions::deadline does.
  void Start(registry::CallBody body, Done done,
             std::optional<raft::Duration> timeout = std::nullopt);
  // Like Start without a timeout, but the deadline is postponed while large
  // transfers advance on the connection (StartCall::extendable).
  void StartTransfer(registry::CallBody body, Done done);
  // Answers what is unfinished, in a later turn, and stops.
  void Close();

  // As TcpTransport::SetGates, of what it dials.
  void SetGate(std::shared_ptr<Gate> gate) {
    transport_.SetGates({.dialled = std::move(gate)});
  }

  size_t unfinished() const { return calls_.size(); }
  // For session callbacks and observers.
  registry::ClientLink& link() { return link_; }
  const registry::Client& client() const { return link_.client(); }

 private:
  // A call that is started outside of a turn needs a new turn to be sent in.
  class Turns : public TurnAdapter<registry::ClientLink> {
   public:
    explicit Turns(AsyncClient* client)
        : TurnAdapter(&client->link_), client_(client) {}
    void OnTime(raft::Time now) override;
    void OnTurnEnd() override;

   private:
    AsyncClient* const client_;
  };
  registry::CallId AddCall(Done done);
  void WakeOutsideOfTurns();

  EventLoop* const loop_;
  TcpTransport transport_;
  registry::ClientLink link_;
  Turns turns_;
  uint64_t last_call_ = 0;
  bool in_turn_ = false;
  bool wake_posted_ = false;
  // Lives as long as the client, for work that is posted and runs after it.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  absl::flat_hash_map<uint64_t, Done> calls_;  // never iterated
};

struct BlockingClientOptions {
  registry::ClientOptions client;
  // Called on the client's own thread; must not block and must not call the
  // client's blocking methods.
  std::function<void(registry::SessionId)> on_session_opened;
  std::function<void(registry::SessionId)> on_session_lost;
};

// Thread-safe: many threads may call at once, and their calls share one
// session and one connection.
class BlockingClient {
 public:
  explicit BlockingClient(BlockingClientOptions options);
  // Answers calls of other threads (`outcome_unknown` or `unavailable`), closes
  // and joins. A leased session is left to run out: to end it at once, first
  // Do(EndSession{}).
  ~BlockingClient();
  BlockingClient(const BlockingClient&) = delete;
  BlockingClient& operator=(const BlockingClient&) = delete;

  // Waits for the answer, at most until the call's deadline.
  registry::CallResult Call(
      registry::CallBody body,
      std::optional<raft::Duration> timeout = std::nullopt);

  // The same, with a failure of the call put into the reply's `error` and
  // `detail`: one place to look.
  registry::CommandReply Do(
      registry::Operation operation,
      std::optional<raft::Duration> timeout = std::nullopt);
  registry::ReadReply Read(
      registry::ReadOperation operation,
      std::optional<raft::Duration> timeout = std::nullopt);

  // Does not wait; `done` is called once, on the client's own thread, and must
  // not block.
  void Start(registry::CallBody body, AsyncClient::Done done,
             std::optional<raft::Duration> timeout = std::nullopt);

  // Like Start and Read, with the deadline of AsyncClient::StartTransfer.
  void StartTransfer(registry::CallBody body, AsyncClient::Done done);
  registry::ReadReply ReadTransfer(registry::ReadOperation operation);

  // 0 before the session is opened and after it is lost or ended.
  registry::SessionId session() const;
  // Whether the caller may still act on names that the session holds: its
  // lease, counted from sending the last keep-alive that was answered, has not
  // run out by this machine's clock. Always true for a permanent session that
  // is open. It becomes false before another client can get the names.
  bool SessionAlive() const;
  // It changes when the client moves to a recreated cluster. 0: unknown.
  raft::FoundingId founding() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_CLIENT_H_

// ClientLink: a Client over a Transport, through MemberConnections. Linked into
// the simulator's workload and the TCP client alike; no clock, thread or socket
// inside.
#ifndef RAREGISTRY_REGISTRY_CLIENT_CLIENT_LINK_H_
#define RAREGISTRY_REGISTRY_CLIENT_CLIENT_LINK_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/base/types.h"
#include "registry/client/client.h"
#include "registry/client/client_witness.h"
#include "registry/client/member_connections.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

// One loop turn of the host: OnTime first, then everything that arrived
// (OnOpened/OnBytes/OnClosed) and new calls, then OnTurnEnd. All on one thread.
//
//   ClientLink link(options, &transport, now);
//   link.SetCompletion([](CallId call, const CallResult& result) { ... });
//   link.Call(CallId(1), Lookup{"services", "ssh"});
//   link.OnTurnEnd();
class ClientLink : public TransportHandler {
 public:
  using Completion = std::function<void(CallId, const CallResult&)>;
  using SessionChanged = std::function<void(SessionId)>;

  // `transport` outlives the link. Its handler calls for connections that are
  // not this link's are ignored, so several links may share a transport whose
  // host sends every call to every link (or, better, asks Owns()).
  ClientLink(ClientOptions options, Transport* transport, raft::Time now);
  ClientLink(const ClientLink&) = delete;
  ClientLink& operator=(const ClientLink&) = delete;
  // Closes what is open; unfinished calls are not completed.
  ~ClientLink() override;

  // Each is called from OnTurnEnd only, may call Call(), and must not destroy
  // the link. Set them before the first turn.
  void SetCompletion(Completion completion);
  void SetSessionOpened(SessionChanged opened);
  void SetSessionLost(SessionChanged lost);
  void SetWarned(std::function<void(const std::string&)> warned) {
    warned_ = std::move(warned);
  }

  // Starts a call; its completion comes once, from a later part of this turn or
  // from a later turn. `deadline` is absolute.
  void Call(CallId call, CallBody body,
            std::optional<raft::Time> deadline = std::nullopt);
  void Call(StartCall start);
  // Begins a session of a client that has none (client.h, WantSession). Once.
  void Want(const WantSession& session);
  // Answers every unfinished call and closes (client.h, CloseClient).
  void Close();

  void OnTime(raft::Time now);
  void OnAccepted(ConnectionId connection, Listener listener) override;
  void OnOpened(ConnectionId connection) override;
  void OnBytes(ConnectionId connection, std::string_view bytes) override;
  void OnClosed(ConnectionId connection) override;
  // Calls completions and hands each connection at most one batch of frames.
  void OnTurnEnd();
  raft::Time NextDeadline() const;

  bool Owns(ConnectionId connection) const;
  const Client& client() const { return client_; }
  // As of Client, with its connections.
  size_t entries() const {
    return client_.entries() + connections_.entries() + notices_.size();
  }
  // 0 until a member has said hello.
  raft::ClusterId cluster() const { return connections_.cluster(); }
  // For checkers: called after each Client::Step.
  using Observer =
      std::function<void(const ClientEvent&, const ClientEffects&)>;
  void SetObserver(Observer observer);
  void SetWitness(ClientWitness* witness) { witness_ = witness; }

 private:
  void Step(ClientEvent&& event);
  void Notify(const ClientEffect& notice);

  Client client_;
  raft::Time now_;
  MemberConnections connections_;
  // CallDone, SessionOpened and SessionLost, until OnTurnEnd.
  ClientEffects notices_;
  ClientEffects spare_notices_;  // empty; its memory is reused
  Completion completion_;
  SessionChanged opened_;
  SessionChanged lost_;
  std::function<void(const std::string&)> warned_;
  Observer observer_;
  ClientWitness* witness_ = nullptr;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_CLIENT_LINK_H_

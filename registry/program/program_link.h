// ProgramLink runs a Program over a Transport, as Replica runs a Node. It
// decodes bytes into events and encodes effects as bytes. It uses no clock,
// thread or socket, so the client library, registryctl and the simulator all
// run this same code.
#ifndef RAREGISTRY_REGISTRY_PROGRAM_PROGRAM_LINK_H_
#define RAREGISTRY_REGISTRY_PROGRAM_PROGRAM_LINK_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/types.h"
#include "registry/calls/calls_receiver.h"
#include "registry/calls/host_connections.h"
#include "registry/client/member_connections.h"
#include "registry/program/own_connections.h"
#include "registry/program/program.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

// The simulator checks every program through this interface.
class ProgramWitness : public ClientWitness {
 public:
  virtual void OnProgramStep(const ProgramEvent& event,
                             const ProgramEffects& effects) = 0;
  // The program passes bytes to a connection for calls, or reads any bytes.
  virtual void OnSent(ConnectionId connection, std::string_view bytes) = 0;
  virtual void OnReceived(ConnectionId connection, std::string_view bytes,
                          bool from_socket) = 0;
  virtual void OnTurnEnd() = 0;
};

// In each event-loop iteration, call OnTime, then pass in the network input and
// the host's events, then call OnTurnEnd. Use a single thread.
class ProgramLink : public TransportHandler {
 public:
  // Receives the effects that the host must handle: SessionSeen and those after
  // it in ProgramEffect. It may call Do, and must not destroy the link.
  using Told = std::function<void(ProgramEffect&&)>;

  // `transport` outlives the link, which is its only handler.
  ProgramLink(const ProgramOptions& options, Transport* transport,
              raft::Time now, Told told);
  ProgramLink(const ProgramLink&) = delete;
  ProgramLink& operator=(const ProgramLink&) = delete;
  ~ProgramLink() override;

  // Passes in an event of the host. If called from inside Told, the event is
  // processed after the pending effects.
  void Do(ProgramEvent event);

  void OnTime(raft::Time now);
  void OnAccepted(ConnectionId connection, Listener listener) override;
  void OnOpened(ConnectionId connection) override;
  void OnBytes(ConnectionId connection, std::string_view bytes) override;
  void OnClosed(ConnectionId connection) override;
  void OnRefused(ConnectionId connection) override;
  void OnTurnEnd();
  raft::Time NextDeadline() const;

  // Whether the host may close the transport. An echo that reached a closed
  // socket would make the kernel discard the responses that it still holds.
  bool ended() const { return program_.ended() && now_ >= LingerUntil(); }
  const Program& program() const { return program_; }
  // 0 until a member has said hello.
  raft::ClusterId cluster() const { return members_.cluster(); }
  // The connection of Listen::link; nullopt if it has been closed since.
  std::optional<ConnectionId> ConnectionOf(LinkId link) const {
    return members_.ConnectionOf(link);
  }
  std::string AddressOf(LinkId link) const { return members_.AddressOf(link); }
  // The total size of the connection tables.
  size_t entries() const { return members_.entries() + hosts_.entries(); }
  const CallsReceiver& receiver() const { return receiver_; }
  // For checkers: called after each Program::Step.
  using Observer =
      std::function<void(const ProgramEvent&, const ProgramEffects&)>;
  void SetObserver(Observer observer);
  void SetWitness(ProgramWitness* witness);
  // Returns why actor requests on an accepted connection are refused, or an
  // empty string to admit them. Its result for one connection must not change.
  using ActorAdmission = std::function<std::string(ConnectionId)>;
  void SetActorAdmission(ActorAdmission admission);
  // For tests, before the first event: the program's calls to itself stay on
  // the socket, as they would if it were two programs.
  void KeepOwnCallsOnSocket() { own_calls_skip_socket_ = false; }

 private:
  raft::Time LingerUntil() const;
  void Step(ProgramEvent&& event);
  void Perform(ProgramEffect* effect);
  void OnRequest(const CallTicket& ticket, CallRequest&& request);
  void PassBytes(ConnectionId connection, std::string_view bytes);
  void PassCongestion();
  void Flush();
  HostConnections& ConnectionsOf(ActorChannel channel);

  const Told told_;
  OwnConnections calls_transport_;
  bool own_calls_skip_socket_ = true;
  raft::Time now_;
  raft::Time end_by_;
  Program program_;
  MemberConnections members_;
  HostConnections hosts_;
  // By ActorChannel; empty until the first use.
  std::vector<std::unique_ptr<HostConnections>> actor_hosts_;
  ActorAdmission admission_;
  CallsReceiver receiver_;
  bool stepping_ = false;
  ProgramEffects effects_;  // reused between steps to avoid allocations
  std::deque<ProgramEvent> waiting_;  // while stepping
  Observer observer_;
  ProgramWitness* witness_ = nullptr;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROGRAM_PROGRAM_LINK_H_

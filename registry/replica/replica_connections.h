// ReplicaConnections manages a replica's connections, and converts between
// bytes and messages. It handles framing, the hello, peer identity, dialing
// with back-off, and the limits on queued output.
//
// Connections between members are one-way: each node dials every peer and sends
// over that connection, and only receives on the peer connections that it
// accepts. Both sides send a hello first. The dialer sends nothing else until
// the other hello has shown that it reached the right peer.
//
// A connection is closed if it carries a wrong hello, garbage, or a corrupt,
// oversized or unexpected frame. The reason is counted in the status
// ("frames_refused.<reason>"), and nothing else is affected.
//
// The private section says which file has which methods.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLICA_CONNECTIONS_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLICA_CONNECTIONS_H_

#include <array>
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

#include "raft/base/types.h"
#include "raft/io/raft_io.h"
#include "raft/raft.h"
#include "raft/wire/codec.h"
#include "raft/wire/frame.h"
#include "registry/node/node_io.h"
#include "registry/ports/ports.h"
#include "registry/ports/trace.h"
#include "registry/protocol/forwarded.h"
#include "registry/protocol/protocol.h"
#include "registry/replica/holder_connections.h"
#include "registry/replica/intake.h"
#include "registry/replica/output_meter.h"
#include "registry/replica/peer_output.h"
#include "registry/replica/peer_process.h"
#include "registry/replica/replica_core.h"
#include "registry/replica/replica_founding.h"
#include "registry/replica/replica_meter.h"
#include "registry/replica/replica_options.h"

namespace raregistry::registry {

// The most non-members that this node talks to (see Peer::guest).
inline constexpr size_t kGuestsMax = 16;

// A node whose connection was refused, for the diagnostic log.
struct RefusedPeer {
  raft::NodeId node;
  std::string address;
  raft::Refusal refusal = raft::Refusal::kNone;
  bool other_token = false;  // it states another cluster token
  bool wrong_port = false;   // a client at the peer port, or the reverse
};

// Members that were found at their configured addresses, for the diagnostic
// log.
struct MovedMember {
  std::string recorded;  // the peer address in the membership
  std::string contact;   // ContactOf the configured addresses
};
using MovedMembers = std::map<raft::NodeId, MovedMember>;

// The sizes of the containers between event-loop iterations, for checkers.
struct ConnectionsSizes {
  size_t connections = 0;
  size_t deadlines = 0;
  size_t of_turn = 0;           // connections with output
  size_t peers = 0;             // members and guests
  size_t queued_to_peer = 0;    // bytes, of the fullest connection
  size_t queued_to_client = 0;  // likewise
  bool operator==(const ConnectionsSizes&) const = default;
};

class ReplicaConnections {
 public:
  // `self` is this node. All pointers must outlive this object.
  ReplicaConnections(const ReplicaOptions* options, raft::ClusterId cluster,
                     raft::NodeId self, Transport* transport,
                     TraceWriter* trace, ReplicaFounding* founding,
                     ReplicaCore* replica);

  void SetMeter(ReplicaMeter* meter) { meter_ = meter; }
  ReplicaMeter* meter() const { return meter_; }  // may be null

  // --- Events from the transport; see TransportHandler.
  void OnAccepted(ConnectionId connection, Listener listener);
  void OnOpened(ConnectionId connection);
  void OnBytes(ConnectionId connection, std::string_view bytes);
  void OnClosed(ConnectionId connection);
  void OnEnded(ConnectionId connection);
  void OnRefused(ConnectionId connection);

  // --- Effects of the node. Their output is buffered until SendQueued.
  // MeetMembers sets the current members; see Raft::peers().
  void MeetMembers(const std::vector<raft::Peer>& members);
  void QueueToPeer(const raft::Send& send);
  void QueueToPeer(const SendStateMarks& send);
  void QueueToPeer(const SendClockReading& send);
  // Sends to all connected peers.
  void QueueToFounders(const raft::FounderSays& says);
  // `host_bytes` is the part of the reply that the host has added.
  void QueueToClient(Reply* reply, size_t host_bytes = 0);
  // For a reply that the host extends.
  void QueueToClient(Reply* reply, const std::function<void()>& extend);

  // --- Slow links to peers; see PeerOutput.
  // Returns true if the read has to wait, until PollPeers returns it.
  bool Postpone(const raft::ReadSnapshot& read);
  // Call this after OnTime, and begin a turn at NextPoll at the latest.
  std::vector<raft::ReadSnapshot> PollPeers();
  raft::Time NextPoll(bool commands_wait) const;
  // The bytes of commands that the links to a majority can take now.
  LinkRoom RoomForCommands();
  const std::map<ConnectionId, PeerOutput>& peer_outputs() const {
    return peer_outputs_;
  }

  std::vector<RefusedPeer> TakeRefused();
  MovedMembers TakeMoved();

  // Call this at the start of a turn. It closes connections that have timed
  // out, and starts the dials that are due.
  void OnTime();
  // Call this at the end of a turn. It makes one write for each connection that
  // has output.
  void SendQueued();
  // When OnTime next has work to do.
  raft::Time NextDeadline() const;
  // Closes the connection of each client that has received a hello.
  void CloseClients();
  // Forgets all connections; the host closes them.
  void Halt();
  void AddCounters(StatusReply* status) const;
  ConnectionsSizes sizes() const;
  // Since the start, at ReplicaOptions::clients_max.
  uint64_t clients_refused() const { return counters_.clients_refused; }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    std::map<ConnectionId, raft::NodeId> of_peers;
    if (!F::kReads) {
      for (const auto& [id, connection] : connections_) {
        if (connection.peer != nullptr) of_peers[id] = connection.peer->node;
      }
    }
    f(peers_, connections_, of_peers, with_output_, deadlines_, counters_,
      refused_, refused_why_, doubted_, other_token_, wrong_port_, memory_,
      sent_to_clients_, tunnels_, remote_clients_, output_, clients_);
    if (f.layout() >= 2) {
      f(holders_, peer_outputs_, snapshot_reads_, raft_heard_at_);
    }
    if (!F::kReads) return;
    for (const auto& [id, node] : of_peers) {
      connections_[id].peer = FindPeer(node);
    }
  }

 private:
  enum class Kind : uint8_t { kDialled = 1, kAcceptedPeer = 2, kClient = 3 };
  struct Peer;
  struct Connection {
    Kind kind = Kind::kClient;
    Peer* peer = nullptr;     // dialled: whom; accepted: who said hello
    bool greeted = false;     // the other side's hello was accepted
    bool refused = false;     // only its hello is still on its way
    bool overrun = false;     // a client to be closed at the turn's end
    bool has_output = false;  // is in with_output_
    // The deadline for the hello or the current frame; Never() if neither is
    // due.
    raft::Time deadline = raft::Time::Never();
    raft::Versions versions;  // of the other side's hello
    bool copy = false;        // see Peer::copy_boot; its next frame proves it
    raft::FrameDecoder decoder{raft::kHelloFrameBytesMax};
    std::string out;    // frames of this turn
    size_t queued = 0;  // bytes in the transport, as it said last
    Caller caller;      // of a client
    // The part of `out` that the host has added. A replay has no host, so
    // decisions use own_bytes().
    size_t host_bytes = 0;
    size_t own_bytes() const { return out.size() - host_bytes; }
  };
  // Another node. Connection ids are 0 when there is none.
  struct Peer {
    raft::NodeId node;
    std::string address;   // to dial: `recorded`, or the configured address
    std::string recorded;  // in the membership, or in a guest's hello
    bool found = false;    // it has responded to the current dial
    bool moved = false;    // it last responded at the configured address
    // Not a known member, but it has sent a hello. It may be a member that this
    // node has not learned of yet, so it must get responses.
    bool guest = false;
    ConnectionId dialled;
    bool ready = false;        // the dialled connection's hello was accepted
    raft::Time ready_since;    // ... at this time
    raft::Time spoke_at = {};  // its last hello or message to this node
    uint64_t boot = 0;         // the boot id of that peer
    uint32_t version = 0;      // of the protocol, that both speak
    raft::Versions versions;   // of the cluster, that it can follow
    raft::Introduction introduction;  // its newest, over any connection
    ConnectionId accepted;            // the newest that said hello
    uint64_t accepted_boot = 0;       // the boot id in that hello
    // Detects a machine that was cloned with its disk. Both processes would run
    // under one number and keep displacing each other's connections, with no
    // cause in any log. The real process is the one that responds at the
    // member's address. The clone is a process that sends both before that dial
    // and after its response. A process that has exited cannot do so: its last
    // hello may arrive late, but only frames sent after this node's hello
    // count.
    uint64_t dialled_knowing = 0;  // accepted_boot when it was dialled last
    uint64_t copy_boot = 0;        // a clone's boot id, if it sends once more
    uint64_t refused_boot = 0;     // the boot id of a confirmed clone
    // The boot id of the unenrolled node that last responded at its address.
    uint64_t unenrolled_boot = 0;
    uint32_t failures = 0;     // dials since one that reached the peer
    uint32_t short_lives = 0;  // connections since one that lasted
    raft::Time dial_at;        // when to dial, if nothing is dialled
    PeerProcess process;
  };
  // The clients that are forwarded over one pair of connections with a peer.
  struct Tunnel {
    ConnectionId dialled;
    ConnectionId accepted;
    std::set<ConnectionId> local;  // this node's clients
    // The peer's clients: from their IDs there to their IDs here.
    std::map<ConnectionId, ConnectionId> remote;
  };
  struct RemoteClient {
    raft::NodeId node;
    ConnectionId connection;  // at that node
  };
  // The status reports these counters by name.
  struct Counters {
    std::array<uint64_t, raft::kFrameErrors> frames_refused = {};
    uint64_t frames_in = 0;
    uint64_t frames_out = 0;
    uint64_t peer_dials = 0;
    uint64_t peer_connects = 0;           // dials that reached the right peer
    uint64_t peer_messages_dropped = 0;   // not connected, or over the bound
    uint64_t peer_queues_full = 0;        // of these: over the bound
    uint64_t peer_messages_withheld = 0;  // the peer's release is too old
    uint64_t clients_accepted = 0;
    uint64_t clients_refused = 0;
    uint64_t clients_overrun = 0;  // closed: did not read their replies
    uint64_t handshakes_timed_out = 0;
    uint64_t requests_forwarded = 0;
    uint64_t remote_clients = 0;
  };

  // replica_connections.cc: outgoing connections, hellos and connected peers.
  void Forget(raft::NodeId node);
  void DialDue();
  raft::Duration PeerPatience() const;
  raft::Duration DialBackoffMax() const;
  void Dial(Peer* peer);
  void ScheduleDial(Peer* peer);
  Connection* AddConnection(ConnectionId id, Kind kind);
  void SetDeadline(ConnectionId id, Connection* connection,
                   raft::Time deadline);
  void ExpireConnections();
  void OnHello(ConnectionId id, Connection* connection,
               std::string_view payload);
  raft::FrameError CheckHello(const Connection& connection,
                              const raft::Hello& hello);
  bool Welcome(const raft::Hello& hello);
  void PeerGreeted(ConnectionId id, Connection* connection,
                   const raft::Hello& hello);
  void PeerSpeaks(Peer* peer);
  void NoteCopy(Peer* peer);
  void PeerReached(const Peer& peer);
  void QueueHello(ConnectionId id, Connection* connection,
                  raft::Refusal refusal = raft::Refusal::kNone,
                  const raft::EnrollmentResponse& enrollment = {},
                  bool asked_for_leader = false);
  void CloseHoldersAtRisk();
  void Drop(ConnectionId id);
  void Lost(ConnectionId id, bool ended = false);
  Peer* FindPeer(raft::NodeId node);

  // replica_refusals.cc: clients and nodes that are not admitted.
  bool AdmitClient(ConnectionId id, Connection* connection,
                   const raft::Hello& hello);
  void RefuseAtDoor(ConnectionId id, Connection* connection,
                    const raft::Hello& hello, raft::FrameError error);
  void Misdirected(const Connection& connection, const raft::Hello& hello,
                   raft::FrameError error);
  raft::Refusal Judge(const raft::Hello& hello);
  void OnFarewell(ConnectionId id, std::string_view payload);
  void RefusePeer(ConnectionId id, Connection* connection,
                  const raft::Hello& hello, raft::Refusal refusal);

  // replica_addresses.cc: recorded and configured addresses.
  const MemberStatus* FindListed(raft::NodeId node) const;
  void OnPeerFound(Peer* peer);
  void OnDialEnded(Peer* peer);
  MemberStatus Locate(MemberStatus member) const;
  std::optional<MemberStatus> LocateLeader() const;
  void AddDirections(ClientResponse* response);

  // replica_enrollment.cc: hellos from and to nodes without an incarnation.
  bool HandleEnrollment(ConnectionId id, Connection* connection,
                        const raft::Hello& hello);
  void OnEnrollmentRequest(ConnectionId id, Connection* connection,
                           const raft::Hello& hello);
  bool HasOtherOwner(const Peer& peer) const;
  bool IsAssignedToOtherDisk(const raft::Hello& hello) const;

  // replica_forwarding.cc: clients that cannot reach another member.
  bool CanTunnelTo(const Peer* peer) const;
  raft::Term ForwardingOffer();
  bool IsQueueFullerThan(const Peer& peer, size_t quarters);
  void QueueForwarded(raft::NodeId to, const Forwarded& message,
                      size_t host_bytes = 0);
  Tunnel& TunnelTo(const Peer& peer);
  bool Forward(ConnectionId id, const ClientRequest& request,
               std::string_view bytes);
  bool RelayStatus(ConnectionId id, const ClientRequest& request);
  void StopForwarding(ConnectionId id);
  void OnForwarded(ConnectionId id, const Peer& peer, std::string_view payload);
  void OnRemoteClient(const Peer& peer, Forwarded message);
  void CloseRemoteClient(ConnectionId id);
  void QueueToRemoteClient(Reply* reply, size_t host_bytes);
  bool IsIntact(raft::NodeId node, const Tunnel& tunnel);
  void CloseBrokenTunnels();

  // replica_pacing.cc: slow links between nodes.
  void OnFrameAdvanced(ConnectionId id, Peer* peer);
  PeerOutput* OutputOf(ConnectionId id);
  size_t BytesWaitingFor(const Peer& peer);
  void QueueOrHold(ConnectionId id, Connection* connection, ConnectionId flow,
                   size_t begin, size_t host_bytes = 0);
  bool HasRoomForPiece(raft::NodeId to);
  void ReleaseHeldFrames();
  uint64_t RoomForAnyCommand();
  uint64_t RoomForLargeCommands();

  // replica_frames.cc: bytes in, bytes out.
  void WaitForRest(ConnectionId id, Connection* connection, bool anew);
  bool TellBrowser(ConnectionId id, Connection* connection,
                   std::string_view bytes);
  void OnFrame(ConnectionId id, Connection* connection,
               const raft::Frame& frame);
  void OnPeerMessage(ConnectionId id, Connection* connection,
                     std::string_view payload);
  void OnFounder(ConnectionId id, Connection* connection,
                 std::string_view payload);
  bool Understands(const raft::Message& message) const;
  void CountInvalidFrame(raft::FrameError error);
  void Refuse(ConnectionId id, raft::FrameError error);
  Connection* WayTo(const Peer* peer);
  void FrameQueued(ConnectionId id, Connection* connection);
  size_t Send(ConnectionId id, std::string bytes, size_t host_bytes = 0);
  void LimitClientQueues();
  void PollClientQueues();

  const ReplicaOptions* const options_;
  const raft::ClusterId cluster_;
  const raft::NodeId self_;
  Transport* const transport_;
  TraceWriter* const trace_;
  ReplicaFounding* const founding_;
  ReplicaCore* const replica_;
  ReplicaMeter* meter_ = nullptr;

  std::map<raft::NodeId, Peer> peers_;  // connections_ point at them
  std::map<ConnectionId, Connection> connections_;
  std::map<raft::NodeId, Tunnel> tunnels_;
  std::map<ConnectionId, RemoteClient> remote_clients_;
  std::vector<ConnectionId> with_output_;  // of this turn
  // Reused between turns to avoid allocations.
  std::vector<ConnectionId> sending_;
  // Connections without an accepted hello, or in the middle of a frame.
  std::set<std::pair<raft::Time, ConnectionId>> deadlines_;
  size_t sent_to_clients_ = 0;  // bytes since their queues were last added up
  size_t clients_ = 0;          // whose hello was accepted
  OutputMeter output_{*options_};
  HolderConnections holders_;
  // Only for the dialed connections that have had much output at once.
  std::map<ConnectionId, PeerOutput> peer_outputs_;
  std::map<raft::NodeId, raft::ReadSnapshot> snapshot_reads_;  // postponed
  // When Raft last heard from each peer. Never() after a request for a vote,
  // whose sender neither leads nor follows.
  std::map<raft::NodeId, raft::Time> raft_heard_at_;
  // See IsIndirect. A replay knows no addresses, and does not need to, because
  // its trace has the end of such a connection as a close.
  std::set<ConnectionId> indirect_;
  Counters counters_;
  std::vector<RefusedPeer> refused_;
  MovedMembers moved_;
  std::array<raft::Refusal, 256> refused_why_ = {};  // by slot, the last one
  // By slot: the boot id of a voter that appeared to have a blank disk.
  std::array<uint64_t, 256> doubted_ = {};
  std::array<bool, 256> other_token_ = {};  // by slot: told
  std::array<bool, 256> wrong_port_ = {};   // likewise; 0: a client
  std::array<uint64_t, 256> memory_ = {};   // by slot, as last told
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_CONNECTIONS_H_

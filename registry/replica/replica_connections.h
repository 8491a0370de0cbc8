// ReplicaConnections: bytes <-> messages. Who is connected to a replica, and
// what is on its way to them: framing, hello, peer identity, dialling and
// back-off, output bounds.
//
// Connections between members are one-way: each node dials every peer and
// sends its messages over its own dialled connection; on an accepted peer
// connection it only receives. Both sides say hello first; the dialler sends
// nothing else until the acceptor's hello has proved it to be the peer meant.
//
// A connection that carries a wrong hello, garbage, or a frame that is damaged,
// oversized or out of place is closed, the reason is counted
// ("frames_refused.<reason>" in the status), and nothing else is harmed.
//
// One class, two files: replica_connections.cc (who is connected) and
// replica_frames.cc (bytes in, bytes out).
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLICA_CONNECTIONS_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLICA_CONNECTIONS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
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
#include "registry/protocol/protocol.h"
#include "registry/replica/replica_core.h"
#include "registry/replica/replica_founding.h"
#include "registry/replica/replica_options.h"

namespace raregistry::registry {

// Nodes that are no members, and are talked to all the same.
inline constexpr size_t kGuestsMax = 16;

// A node that was not let in, for an operator to know.
struct RefusedPeer {
  raft::NodeId node;
  std::string address;
  raft::Refusal refusal = raft::Refusal::kNone;
  bool other_token = false;  // it is of another cluster, as far as it says
  bool wrong_port = false;   // a client (no node) or node, at the others' port
};

// How much each container holds between two turns, for checkers.
struct ConnectionsSizes {
  size_t connections = 0;
  size_t deadlines = 0;
  size_t of_turn = 0;           // connections with something to say
  size_t peers = 0;             // members and guests
  size_t queued_to_peer = 0;    // bytes, of the fullest connection
  size_t queued_to_client = 0;  // likewise
  bool operator==(const ConnectionsSizes&) const = default;
};

class ReplicaConnections {
 public:
  // Of the node `self`. All that is pointed at must outlive this.
  ReplicaConnections(const ReplicaOptions* options, raft::ClusterId cluster,
                     raft::NodeId self, Transport* transport,
                     TraceWriter* trace, ReplicaFounding* founding,
                     ReplicaCore* replica);

  // --- what the transport says; see TransportHandler
  void OnAccepted(ConnectionId connection, Listener listener);
  void OnOpened(ConnectionId connection);
  void OnBytes(ConnectionId connection, std::string_view bytes);
  void OnClosed(ConnectionId connection);
  void OnEnded(ConnectionId connection);

  // --- effects of the node; what they say waits for SendQueued
  // Others belong to the cluster now; see Raft::peers().
  void MeetMembers(const std::vector<raft::Peer>& members);
  void QueueToPeer(const raft::Send& send);
  void QueueToPeer(const SendStateMarks& send);
  // To all that are connected.
  void QueueToFounders(const raft::FounderSays& says);
  void QueueToClient(Reply* reply);

  std::vector<RefusedPeer> TakeRefused() { return std::exchange(refused_, {}); }

  // At the beginning of a turn: ends what has taken too long, dials who is due.
  void OnTime();
  // At its end: one write for each connection that has something to say.
  void SendQueued();
  // When there is something for OnTime.
  raft::Time NextDeadline() const;
  // Forgets all connections; the host closes them.
  void Halt();
  void AddCounters(StatusReply* status) const;
  ConnectionsSizes sizes() const;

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
      sent_to_clients_);
    if (!F::kReads) return;
    for (const auto& [id, node] : of_peers) {
      connections_[id].peer = FindPeer(node);
    }
  }

 private:
  enum class Door : uint8_t { kDialled = 1, kAcceptedPeer = 2, kClient = 3 };
  struct Peer;
  struct Connection {
    Door door = Door::kClient;
    Peer* peer = nullptr;     // dialled: whom; accepted: who said hello
    bool greeted = false;     // the other side's hello was accepted
    bool refused = false;     // only its hello is still on its way
    bool overrun = false;     // a client to be closed at the turn's end
    bool has_output = false;  // is in with_output_
    // Of the hello, or of the frame that has begun; Never() if neither is due.
    raft::Time deadline = raft::Time::Never();
    raft::Versions versions;  // of the other side's hello
    bool copy = false;        // see Peer::copy_boot; its next frame proves it
    raft::FrameDecoder decoder{raft::kHelloFrameBytesMax};
    std::string out;    // frames of this turn
    size_t queued = 0;  // bytes in the transport, as it said last
  };
  // Another node. Connection ids are 0 when there is none.
  struct Peer {
    raft::NodeId node;
    std::string address;
    // Not a member as far as this node knows, but it has said hello: it may be
    // one that this node has not heard of yet, and must be answered.
    bool guest = false;
    ConnectionId dialled;
    bool ready = false;       // the dialled connection's hello was accepted
    raft::Time ready_since;   // ... at this time
    uint64_t boot = 0;        // the life of the peer that it was
    uint32_t version = 0;     // of the protocol, that both speak
    raft::Versions versions;  // of the cluster, that it can follow
    raft::Introduction introduction;  // its newest, over any connection
    ConnectionId accepted;            // the newest that said hello
    uint64_t accepted_boot = 0;       // the life of the peer that said it
    // A machine was copied with its disk, and both run under one number:
    //   n3 and its copy take the connections of n1 and n2 from each other, and
    //   the real n3 comes and goes without a reason in any log
    // The real one is the life that answers at the member's address. The other
    // is a life that spoke before that answer was asked for, and speaks after
    // it. (A life that has ended does not, though its last hello may come late:
    // only what it sends after this node's hello counts.)
    uint64_t dialled_knowing = 0;  // accepted_boot when it was dialled last
    uint64_t copy_boot = 0;        // a copy's life, if it speaks once more
    uint64_t refused_boot = 0;     // it has
    uint32_t failures = 0;         // dials since one that reached the peer
    uint32_t short_lives = 0;      // connections since one that lasted
    raft::Time dial_at;            // when to dial, if nothing is dialled
  };
  // By name in the status.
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
    uint64_t clients_overrun = 0;  // closed: did not read their replies
    uint64_t handshakes_timed_out = 0;
  };

  // replica_connections.cc: dialling, hello, who is connected.
  void Forget(raft::NodeId node);
  void DialDue();
  raft::Duration PeerPatience() const;
  raft::Duration DialBackoffMax() const;
  void Dial(Peer* peer);
  void ScheduleDial(Peer* peer);
  Connection* AddConnection(ConnectionId id, Door door);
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
  void RefuseAtDoor(ConnectionId id, Connection* connection,
                    const raft::Hello& hello, raft::FrameError error);
  void Misdirected(const Connection& connection, const raft::Hello& hello,
                   raft::FrameError error);
  raft::Refusal Judge(const raft::Hello& hello);
  void OnFarewell(ConnectionId id, std::string_view payload);
  void RefusePeer(ConnectionId id, Connection* connection,
                  const raft::Hello& hello, raft::Refusal refusal);
  void QueueHello(ConnectionId id, Connection* connection,
                  raft::Refusal refusal = raft::Refusal::kNone);
  void Drop(ConnectionId id);
  void Lost(ConnectionId id, bool ended = false);
  Peer* FindPeer(raft::NodeId node);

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
  void Refuse(ConnectionId id, raft::FrameError error);
  Connection* WayTo(const Peer* peer);
  void FrameQueued(ConnectionId id, Connection* connection);
  size_t Send(ConnectionId id, std::string bytes);
  void LimitClientQueues();

  const ReplicaOptions* const options_;
  const raft::ClusterId cluster_;
  const raft::NodeId self_;
  Transport* const transport_;
  TraceWriter* const trace_;
  ReplicaFounding* const founding_;
  ReplicaCore* const replica_;

  std::map<raft::NodeId, Peer> peers_;  // connections_ point at them
  std::map<ConnectionId, Connection> connections_;
  std::vector<ConnectionId> with_output_;  // of this turn
  std::vector<ConnectionId> sending_;      // its memory, between two turns
  // Connections without an accepted hello, or in the middle of a frame.
  std::set<std::pair<raft::Time, ConnectionId>> deadlines_;
  size_t sent_to_clients_ = 0;  // bytes since their queues were last added up
  Counters counters_;
  std::vector<RefusedPeer> refused_;
  std::array<raft::Refusal, 256> refused_why_ = {};  // by slot, the last one
  // By slot: the life of a voter that seemed to be blank.
  std::array<uint64_t, 256> doubted_ = {};
  std::array<bool, 256> other_token_ = {};  // by slot: told
  std::array<bool, 256> wrong_port_ = {};   // likewise; 0: a client
  std::array<uint64_t, 256> memory_ = {};   // by slot, as last told
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_CONNECTIONS_H_

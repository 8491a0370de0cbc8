// The events and effects of raregistry::registry::Node: everything that can
// happen to a node and everything that it can do, as plain values (copyable,
// comparable, printable, hashable).
#ifndef RAREGISTRY_REGISTRY_NODE_NODE_IO_H_
#define RAREGISTRY_REGISTRY_NODE_NODE_IO_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/fields.h"
#include "raft/base/variant.h"
#include "raft/io/raft_io.h"
#include "registry/protocol/protocol.h"
#include "registry/protocol/state_mark.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

// A decoded request of a client.
struct ClientReceived {
  static constexpr std::string_view kName = "ClientReceived";
  ConnectionId connection;
  ClientRequest request;
  bool operator==(const ClientReceived&) const = default;
  RAREGISTRY_FIELDS(connection, request)
};
// A client has shown who it is: a secret, or a certificate. Before its first
// request, and only if it has.
struct ClientKnown {
  static constexpr std::string_view kName = "ClientKnown";
  ConnectionId connection;
  Caller caller;
  bool operator==(const ClientKnown&) const = default;
  RAREGISTRY_FIELDS(connection, caller)
};
// What this node's configuration says: see TakeAdminSecret. Empty: nothing.
struct AdminSecret {
  static constexpr std::string_view kName = "AdminSecret";
  std::string secret_sha256;
  bool operator==(const AdminSecret&) const = default;
  RAREGISTRY_FIELDS(secret_sha256)
};
// Nothing can be answered on this connection any more.
struct ClientClosed {
  static constexpr std::string_view kName = "ClientClosed";
  ConnectionId connection;
  bool ended = false;  // TransportHandler::OnEnded
  bool operator==(const ClientClosed&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("connection", connection);
    // Unknown to release 1.0: traces hold digests of this.
    if (ended) f("ended", ended);
  }
};

// The answer to WriteSnapshot. Failed: there was no room, and what was written
// of that snapshot is gone.
struct SnapshotWritten {
  static constexpr std::string_view kName = "SnapshotWritten";
  raft::SnapshotName snapshot;
  bool failed = false;
  bool operator==(const SnapshotWritten&) const = default;
  RAREGISTRY_FIELDS(snapshot, failed)
};

// What came of a try to have room for the log. The host tells when that
// changes, and as long as it is not kEnough after each further try: about once
// in two election timeouts.
struct RoomTried {
  static constexpr std::string_view kName = "RoomTried";
  Room room = Room::kEnough;
  bool operator==(const RoomTried&) const = default;
  RAREGISTRY_FIELDS(room)
};

struct LoadedState;  // node.h

// The answer to the StoreSnapshot of a last piece: the snapshot is durable, and
// this is its state, loaded where it holds nobody up. The node takes the state
// and leaves its old one in its place: so the event is stepped once, though it
// prints, digests and compares the same afterwards.
struct StateReceived {
  static constexpr std::string_view kName = "StateReceived";
  raft::SnapshotReceived received;
  raft::StateDigest digest;
  std::shared_ptr<LoadedState> state;
  bool operator==(const StateReceived& other) const {
    return received == other.received && digest == other.digest;
  }
  template <typename F>
  void Fields(F&& f) const {
    f("received", received), f("digest_high", digest.high),
        f("digest_low", digest.low);
  }
};

// So many bytes of memory a member has for the state; 0: no limit is known.
struct MemberMemory {
  static constexpr std::string_view kName = "MemberMemory";
  raft::NodeId node;
  uint64_t bytes = 0;
  bool operator==(const MemberMemory&) const = default;
  RAREGISTRY_FIELDS(node, bytes)
};

// The program that embeds a peer has been killed, or has sent a hello.
struct PeerLife {
  static constexpr std::string_view kName = "PeerLife";
  std::string life;  // not empty; see registry/protocol/life.h
  bool ended = false;
  bool operator==(const PeerLife&) const = default;
  RAREGISTRY_FIELDS(life, ended)
};

// All marks that another member remembers, ascending.
struct StateMarksReceived {
  static constexpr std::string_view kName = "StateMarksReceived";
  raft::NodeId from;
  std::vector<StateMark> marks;
  bool operator==(const StateMarksReceived&) const = default;
  RAREGISTRY_FIELDS(from, marks)
};

// The wall clock of this node or of another member.
struct ClockReading {
  static constexpr std::string_view kName = "ClockReading";
  raft::NodeId node;
  ClusterTime time;
  bool operator==(const ClockReading&) const = default;
  RAREGISTRY_FIELDS(node, time)
};

// A client has not read so many of its responses that further reads and watches
// must wait, or it has caught up again. Connection 0: all clients together.
struct OutputFull {
  static constexpr std::string_view kName = "OutputFull";
  ConnectionId connection;
  bool full = false;
  bool operator==(const OutputFull&) const = default;
  RAREGISTRY_FIELDS(connection, full)
};

// The queues of all clients together are full, but their reserve has room for
// ordinary requests, or that is no longer so.
struct OutputReserve {
  static constexpr std::string_view kName = "OutputReserve";
  bool open = false;
  bool operator==(const OutputReserve&) const = default;
  RAREGISTRY_FIELDS(open)
};

// raft::TransferLeadership: the host itself hands over before it stops. There
// is no answer to it; whether it was done, Node::raft() shows.
struct Event
    : std::variant<raft::Tick, raft::Receive, raft::PeerClosed,
                   raft::PersistDone, ClientReceived, ClientClosed, raft::Flush,
                   raft::TransferLeadership, SnapshotWritten,
                   raft::SnapshotRead, raft::SnapshotStored, StateReceived,
                   RoomTried, StateMarksReceived, raft::Founded,
                   raft::PeerOpened, MemberMemory, ClientKnown, AdminSecret,
                   raft::ChangeMembers, raft::PeerUnenrolled, ClockReading,
                   OutputFull, PeerLife, OutputReserve, raft::EntriesRead> {
  RAREGISTRY_DECLARE_VARIANT(Event);
};

struct Reply {
  static constexpr std::string_view kName = "Reply";
  ConnectionId connection;
  ClientResponse response;
  bool operator==(const Reply&) const = default;
  RAREGISTRY_FIELDS(connection, response)
};

// The next slice of a snapshot of this node's state; answered by
// SnapshotWritten, before which no other slice comes. `end`: the last one, and
// the answer means that the snapshot is durable. A slice of another snapshot
// than the one before begins anew.
struct WriteSnapshot {
  static constexpr std::string_view kName = "WriteSnapshot";
  raft::SnapshotName snapshot;
  raft::Bytes slice;
  bool end = false;
  // In the first slice, as SnapshotReceived has them.
  raft::Bytes configuration;
  raft::Version version = raft::kFirstVersion;
  bool operator==(const WriteSnapshot&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("snapshot", snapshot), f("slice", slice), f("end", end);
    if (!configuration.empty()) f("configuration", configuration);
    if (version != raft::kFirstVersion) f("version", version);
  }
};

// The snapshot that is being written is not needed any more.
struct AbandonSnapshot {
  static constexpr std::string_view kName = "AbandonSnapshot";
  bool operator==(const AbandonSnapshot&) const = default;
  RAREGISTRY_FIELDS()
};

// Two durable snapshots cover the log up to `through`; on a full disk, one.
struct ReleaseLog {
  static constexpr std::string_view kName = "ReleaseLog";
  raft::Index through;
  bool operator==(const ReleaseLog&) const = default;
  RAREGISTRY_FIELDS(through)
};

// What this node remembers of its own state, for another member. One that does
// not speak that version gets none.
struct SendStateMarks {
  static constexpr std::string_view kName = "SendStateMarks";
  raft::NodeId to;
  std::vector<StateMark> marks;
  bool operator==(const SendStateMarks&) const = default;
  RAREGISTRY_FIELDS(to, marks)
};

struct SendClockReading {
  static constexpr std::string_view kName = "SendClockReading";
  raft::NodeId to;
  ClusterTime time;
  bool operator==(const SendClockReading&) const = default;
  RAREGISTRY_FIELDS(to, time)
};

// A majority had another state at `index` than this node. The host stops it at
// once; it comes back as a new incarnation.
struct StateDiffers {
  static constexpr std::string_view kName = "StateDiffers";
  raft::Index index;
  bool operator==(const StateDiffers&) const = default;
  RAREGISTRY_FIELDS(index)
};

// The host's whole contract: Persists run in token order and losing one is a
// crash; a Halt, LogUnreadable or StateDiffers is the end of the node; what is
// about snapshots runs in order among itself; everything else may run whenever
// the host likes, and losing any kind of Send, or a Reply, StoreSnapshot or
// ReleaseLog is allowed.
struct Effect
    : std::variant<raft::Persist, raft::Send, Reply, raft::Probe, raft::Halt,
                   WriteSnapshot, AbandonSnapshot, raft::ReadSnapshot,
                   raft::StoreSnapshot, ReleaseLog, raft::MembersChanged,
                   SendStateMarks, StateDiffers, SendClockReading,
                   raft::ReadEntries, raft::LogUnreadable> {
  RAREGISTRY_DECLARE_VARIANT(Effect);
};
using Effects = std::vector<Effect>;

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_NODE_IO_H_

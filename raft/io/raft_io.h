// The inputs and outputs of raregistry::raft::Raft, as plain values (copyable,
// comparable, printable, hashable). Raft is below raregistry::registry::Node,
// which is below the host. Both rely on the order that is promised here.
#ifndef RAREGISTRY_RAFT_IO_RAFT_IO_H_
#define RAREGISTRY_RAFT_IO_RAFT_IO_H_

#include <cstdint>
#include <memory>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/bytes.h"
#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "raft/base/variant.h"
#include "raft/io/membership.h"
#include "raft/io/message.h"

namespace raregistry::raft {

// ---------------------------------------------------------------- inputs

// The host's clock. Stepped before the inputs that arrived with it, so that a
// node back from a pause learns the time before it answers anything.
struct Tick {
  static constexpr std::string_view kName = "Tick";
  Time now;
  bool operator==(const Tick&) const = default;
  RAREGISTRY_FIELDS(now)
};

// A message of an authenticated peer of this cluster. `versions`: of the hello
// of the connection that it came over.
struct Receive {
  static constexpr std::string_view kName = "Receive";
  NodeId from;
  Message message;
  Versions versions;
  bool operator==(const Receive&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("from", from), f("message", message);
    if (versions != Versions()) f("versions", versions);
  }
};

// Everything in Persist{token} (and all earlier tokens) is durable.
struct PersistDone {
  static constexpr std::string_view kName = "PersistDone";
  PersistToken token;
  bool operator==(const PersistDone&) const = default;
  RAREGISTRY_FIELDS(token)
};

// Appends commands at the leader; answered at once by Proposed or
// ProposalRefused, never by both.
struct Propose {
  static constexpr std::string_view kName = "Propose";
  std::vector<Bytes> payloads;
  bool operator==(const Propose&) const = default;
  RAREGISTRY_FIELDS(payloads)
};

// Asks for an index that is safe to read at (thesis 6.4); answered by
// ReadReady or ReadFailed, eventually and once. Ids rise within a boot.
struct ReadIndex {
  static constexpr std::string_view kName = "ReadIndex";
  ReadId id;
  bool operator==(const ReadIndex&) const = default;
  RAREGISTRY_FIELDS(id)
};

// Hands leadership over (thesis 3.10): to `to`, or, kNobody, to the reachable
// voter with the longest log known. Answered at once by TransferBegun or
// TransferRefused. The leader then refuses proposals until another leads, or
// until an election timeout has passed. A second one replaces the first, if it
// names another target; else the first one's time runs on.
struct TransferLeadership {
  static constexpr std::string_view kName = "TransferLeadership";
  NodeId to;
  bool operator==(const TransferLeadership&) const = default;
  RAREGISTRY_FIELDS(to)
};

// The free space for the log has changed.
struct DiskSpace {
  static constexpr std::string_view kName = "DiskSpace";
  bool low = false;   // as a leader, this node refuses most commands
  bool full = false;  // the log cannot be written; implies `low`
  bool operator==(const DiskSpace&) const = default;
  RAREGISTRY_FIELDS(low, full)
};

// Changes who belongs to the cluster (membership.h). Answered at once by
// ChangeBegun or ChangeRefused. It is done when Raft::changing() is false. If
// the leader is lost before, the next leader completes the change, or does not
// have its entry: then nothing has changed.
struct ChangeMembers {
  static constexpr std::string_view kName = "ChangeMembers";
  std::vector<MemberChange> changes;
  Assignment assignment;  // Recorded in the same entry, if its node is valid.
  bool operator==(const ChangeMembers&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("changes", changes);
    if (assignment.node.valid()) f("assignment", assignment);
  }
};

// The state up to `snapshot`, which is applied, is durable as a snapshot that
// can be sent. Entries up to `forget`, at most snapshot.index, need not be
// kept. (A leader keeps some behind it, so that a slightly slow follower needs
// no snapshot.)
struct SnapshotTaken {
  static constexpr std::string_view kName = "SnapshotTaken";
  EntryId snapshot;
  Index forget;
  bool operator==(const SnapshotTaken&) const = default;
  RAREGISTRY_FIELDS(snapshot, forget)
};

// The answer to ReadSnapshot: the piece to send, without its term and pass, and
// the place behind it. Failed: the leader asks again after the follower's next
// message.
struct SnapshotRead {
  static constexpr std::string_view kName = "SnapshotRead";
  NodeId to;
  bool failed = false;
  SnapshotRequest piece;
  SnapshotPlace next;  // nowhere after an offer; its own place after the end
  bool operator==(const SnapshotRead&) const = default;
  RAREGISTRY_FIELDS(to, failed, piece, next)
};

// The answer to StoreSnapshot, unless that piece was the last of its snapshot:
// the piece at `at` was stored or refused, and the one at `next` is needed
// next. `pass` is that of the piece. `no_state`: that was the last piece; all
// are as the leader sent them, but no state can be loaded from them.
struct SnapshotStored {
  static constexpr std::string_view kName = "SnapshotStored";
  NodeId from;
  EntryId snapshot;
  SnapshotPlace at;
  SnapshotPlace next;
  uint64_t pass = 0;
  bool no_state = false;
  bool operator==(const SnapshotStored&) const = default;
  RAREGISTRY_FIELDS(from, snapshot, at, next, pass, no_state)
};

// The answer to StoreSnapshot if that was the last piece: the snapshot is whole
// and durable. Answered at once by SnapshotInstalled, if it is still needed.
// `configuration`: as EncodeMembership wrote it, or empty: Config's.
struct SnapshotReceived {
  static constexpr std::string_view kName = "SnapshotReceived";
  NodeId from;
  EntryId snapshot;
  SnapshotPlace at;
  Bytes configuration;
  Version version = kFirstVersion;  // what the state needs
  bool operator==(const SnapshotReceived&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("from", from), f("snapshot", snapshot), f("at", at),
        f("configuration", configuration);
    if (version != kFirstVersion) f("version", version);
  }
};

// The transport saw a connection with `peer` close: the peer may be down. A
// follower whose leader's connection closed stops being sticky and pre-votes
// after a short hash jitter; a leader stops streaming blindly to that peer.
struct PeerClosed {
  static constexpr std::string_view kName = "PeerClosed";
  NodeId peer;
  bool operator==(const PeerClosed&) const = default;
  RAREGISTRY_FIELDS(peer)
};

// Connections with `peer` are open in both directions: from now on the peer can
// be asked, and can answer. What was sent to it before was dropped.
struct PeerOpened {
  static constexpr std::string_view kName = "PeerOpened";
  NodeId peer;
  bool operator==(const PeerOpened&) const = default;
  RAREGISTRY_FIELDS(peer)
};

// The process at the address of `peer` has no data, and waits to be enrolled.
// It sends no Raft messages, so a leader learns its release from this event.
struct PeerUnenrolled {
  static constexpr std::string_view kName = "PeerUnenrolled";
  NodeId peer;
  Versions versions;
  bool operator==(const PeerUnenrolled&) const = default;
  RAREGISTRY_FIELDS(peer, versions)
};

// Whether the first members have founded their cluster (raft/founding). Before
// that, no member votes or is a candidate. Config::founded is the first value.
struct Founded {
  static constexpr std::string_view kName = "Founded";
  bool founded = true;
  std::vector<NodeId> voters;  // of the first members; empty: all
  bool operator==(const Founded&) const = default;
  RAREGISTRY_FIELDS(founded, voters)
};

// An output: read evicted entries from the disk, beginning after `after`, until
// they amount to Limits::read_bytes or reach `through`. They are for a
// follower, or for this node to apply. Answered by EntriesRead, eventually.
struct ReadEntries {
  static constexpr std::string_view kName = "ReadEntries";
  NodeId reader;
  Term term;  // of this node, when it asked
  EntryId after;
  Index through;
  bool operator==(const ReadEntries&) const = default;
  RAREGISTRY_FIELDS(reader, term, after, through)
};

// Consecutive entries, at least one. Null if they could not be read.
using LogPiece = std::shared_ptr<const std::vector<Entry>>;

struct EntriesRead {
  static constexpr std::string_view kName = "EntriesRead";
  ReadEntries asked;
  LogPiece piece;
  bool operator==(const EntriesRead&) const = default;
  // A trace has only the range, so its digests must not depend on the entries.
  template <typename F>
  void Fields(F&& f) const {
    f("asked", asked), f("count", piece == nullptr ? 0 : piece->size());
  }
};

// What the owner has done with the log.
struct LogUse {
  Index applied;
  Pressure pressure = 0;
  bool operator==(const LogUse&) const = default;
  RAREGISTRY_FIELDS(applied, pressure)
};

// The end of one loop turn. Everything that the turn changed leaves as one
// Persist and at most a few messages per peer: batching is here, once.
struct Flush {
  static constexpr std::string_view kName = "Flush";
  // The owner has not applied all that is committed, so the commit index stays
  // where it is during the next turn.
  bool hold_commit = false;
  LogUse use;
  bool operator==(const Flush&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    // Unknown to release 1.4: traces hold digests of this.
    if (hold_commit) f("hold_commit", hold_commit);
    if (use != LogUse()) f("use", use);
  }
};

struct Input
    : std::variant<Tick, Receive, PersistDone, Propose, ReadIndex, PeerClosed,
                   Flush, TransferLeadership, SnapshotTaken, SnapshotRead,
                   SnapshotStored, SnapshotReceived, ChangeMembers, Founded,
                   PeerOpened, DiskSpace, PeerUnenrolled, EntriesRead> {
  RAREGISTRY_DECLARE_VARIANT(Input);
};

// --------------------------------------------------------------- outputs

// To be made durable: hard state, then removal of every entry from
// `truncate_from` on (0: none), then `entries`. All or nothing; only of a large
// one a crash may leave just the first entries (storage::TakeBatch).
// Persists run in token order. Losing one is a crash.
//
// With a `base`: a snapshot that covers everything up to it is durable already,
// and takes the place of the whole log, which goes on after it.
struct Persist {
  static constexpr std::string_view kName = "Persist";
  PersistToken token;
  Term term;
  NodeId vote;          // kNobody: none in this term
  Index truncate_from;  // 0: nothing is removed
  std::vector<Entry> entries;
  EntryId base;  // {0, 0}: none; then truncate_from is 0
  bool operator==(const Persist&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("token", token), f("term", term), f("vote", vote),
        f("truncate_from", truncate_from), f("entries", entries);
    if (base != EntryId()) f("base", base);
  }
};

// Safe to send the moment it is seen: Raft held it back until whatever it
// depends on was durable. May be lost, delayed, doubled, reordered.
struct Send {
  static constexpr std::string_view kName = "Send";
  NodeId to;
  Message message;
  bool operator==(const Send&) const = default;
  RAREGISTRY_FIELDS(to, message)
};

// The proposal's entries stand at [first, first + count) of this leader's log.
// Not committed: another leader may overwrite them.
struct Proposed {
  static constexpr std::string_view kName = "Proposed";
  Index first;
  uint64_t count = 0;
  Term term;
  bool operator==(const Proposed&) const = default;
  RAREGISTRY_FIELDS(first, count, term)
};

// Nothing of the proposal entered the log: a definite failure.
struct ProposalRefused {
  static constexpr std::string_view kName = "ProposalRefused";
  RefusalReason reason = RefusalReason::kNotLeader;
  bool operator==(const ProposalRefused&) const = default;
  RAREGISTRY_FIELDS(reason)
};

// The leader is handing over to `to`. RoleChanged tells whether `to` wins.
struct TransferBegun {
  static constexpr std::string_view kName = "TransferBegun";
  NodeId to;
  bool operator==(const TransferBegun&) const = default;
  RAREGISTRY_FIELDS(to)
};

// Nothing was begun, and a transfer that was under way goes on.
struct TransferRefused {
  static constexpr std::string_view kName = "TransferRefused";
  RefusalReason reason = RefusalReason::kNotLeader;
  bool operator==(const TransferRefused&) const = default;
  RAREGISTRY_FIELDS(reason)
};

// The change of members is in this leader's log at `index`; or the members were
// already as asked for, since `index`.
struct ChangeBegun {
  static constexpr std::string_view kName = "ChangeBegun";
  Index index;
  bool operator==(const ChangeBegun&) const = default;
  RAREGISTRY_FIELDS(index)
};

// Nothing was changed.
struct ChangeRefused {
  static constexpr std::string_view kName = "ChangeRefused";
  RefusalReason reason = RefusalReason::kNotLeader;
  bool operator==(const ChangeRefused&) const = default;
  RAREGISTRY_FIELDS(reason)
};

// Raft::peers() changed: the nodes or their addresses.
struct MembersChanged {
  static constexpr std::string_view kName = "MembersChanged";
  bool operator==(const MembersChanged&) const = default;
  RAREGISTRY_FIELDS()
};

// Every entry up to `through` is committed; apply them in order. Read them
// through Raft::FindEntry(). If that lacks the next entry, a Flush starts to
// read it back.
struct Committed {
  static constexpr std::string_view kName = "Committed";
  Index through;
  bool operator==(const Committed&) const = default;
  RAREGISTRY_FIELDS(through)
};

// Read the piece at `at` of `snapshot` for follower `to`; answered by
// SnapshotRead, eventually. `at` all 0: the offer. If that snapshot is gone,
// the offer of the newest one is the answer.
struct ReadSnapshot {
  static constexpr std::string_view kName = "ReadSnapshot";
  NodeId to;
  EntryId snapshot;
  SnapshotPlace at;
  bool operator==(const ReadSnapshot&) const = default;
  RAREGISTRY_FIELDS(to, snapshot, at)
};

// Store a piece of a snapshot from the leader; answered by SnapshotStored or
// SnapshotReceived, or never: the leader asks again.
struct StoreSnapshot {
  static constexpr std::string_view kName = "StoreSnapshot";
  NodeId from;
  SnapshotRequest piece;
  bool operator==(const StoreSnapshot&) const = default;
  RAREGISTRY_FIELDS(from, piece)
};

// The state is that of the snapshot now: everything up to it is committed, and
// the log goes on after it. Comes before any Committed of what follows.
struct SnapshotInstalled {
  static constexpr std::string_view kName = "SnapshotInstalled";
  EntryId snapshot;
  bool operator==(const SnapshotInstalled&) const = default;
  RAREGISTRY_FIELDS(snapshot)
};

// A read that waited under `id` is linearizable once `index` is applied here.
struct ReadReady {
  static constexpr std::string_view kName = "ReadReady";
  ReadId id;
  Index index;
  bool operator==(const ReadReady&) const = default;
  RAREGISTRY_FIELDS(id, index)
};

// There is no read index (no leader, or leadership lost): ask again, or answer
// `unavailable`, never an empty result.
struct ReadFailed {
  static constexpr std::string_view kName = "ReadFailed";
  ReadId id;
  bool operator==(const ReadFailed&) const = default;
  RAREGISTRY_FIELDS(id)
};

enum class Role : uint8_t {
  kFollower = 0,
  kPreCandidate = 1,
  kCandidate = 2,
  kLeader = 3,
};
std::string_view ToString(Role role);

// Why a node stands for election: for replay and simulate, which explain runs.
// Raft itself decides nothing by it.
enum class Campaign : uint8_t {
  kNone = 0,
  kSilence = 1,  // its leader, or the last campaign, had an election timeout
  kClosed = 2,   // the connection with its leader closed
  kAgain = 3,    // its last campaign was answered, and not won
  kOrdered = 4,  // the leader handed over to it
};

// Role, term or known leader changed. `leader` is kNobody when unknown.
struct RoleChanged {
  static constexpr std::string_view kName = "RoleChanged";
  Role role = Role::kFollower;
  Term term;
  NodeId leader;
  bool operator==(const RoleChanged&) const = default;
  RAREGISTRY_FIELDS(role, term, leader)
};

// Rare situations that a sweep must reach ("sometimes" assertions), because
// runs that never reach a situation do not test its code. The list is
// append-only, and numbers are never reused. Remove a probe only if the
// situation cannot happen any more, and say why in the commit message; a sweep
// that does not reach it needs a better sweep.
enum class ProbeId : uint8_t {
  kTruncatedSuffix = 1,            // a follower removed conflicting entries
  kTruncatedTwoOrMore = 2,         // ... at least two of them
  kVoteWaitedForPersist = 3,       // a vote reply was held until durable
  kAckWaitedForPersist = 4,        // an append ack was held until durable
  kLeaderSteppedDownByQuorum = 5,  // check-quorum
  kPreVoteRefusedSticky = 6,       // a live leader protected from disruption
  kReadWaitedForTermCommit = 7,    // ReadIndex before the term's first commit
  kCommitWaitedForOwnTerm = 8,  // an older term's entry not committed by count
  kWindowFull = 9,              // flow control stopped an append
  kStaleRoundIgnored = 10,      // a confirmation of an older round came late
  kPeerClosedElection = 11,     // the closed-connection hint started one
  kCommittedBeforeOwnPersist = 12,  // followers alone made the quorum
  kVoteOfEarlierLife = 13,    // asked in a term in which an earlier life voted
  kVoteRefusedStaleLog = 14,  // a real vote, refused for the log alone
  kVoteGrantedShorterLog = 15,  // the later last term won over the longer log
  kVoteReplyTooLate = 16,       // a grant of a term that its candidate has left
  kElectionTimedOut = 17,   // split, or unanswered: the candidate tries again
  kElectionLost = 18,       // a majority refused a real vote
  kPreVoteWonLater = 19,    // ... at the second attempt in a term or later
  kCandidateFellBack = 20,  // a (pre-)candidate heard the leader of its term
  kDeposedByReply = 21,     // a leader learned of a later term from an answer
  kDeposedBeforeTermCommit = 22,   // ... with no-op uncommitted (figure 8)
  kDeposedWhilePersisting = 23,    // ... own entries not durable yet
  kDeposedWithReads = 24,          // reads failed because leadership was lost
  kDeposedWithCommands = 25,       // clients were answered outcome_unknown
  kTruncatedWhilePersisting = 26,  // A-B-A: on its way to the disk
  kAppendKnown = 27,               // doubled or late; removes nothing behind it
  kAppendTooLate = 28,             // of a term that is over; refused
  kAckTooLate = 29,      // of an earlier term than its leader's; ignored
  kRefusalTooLate = 30,  // a refusal that is older than what was learned since
  kAskedAgain = 31,      // unacknowledged appends may be lost: asked for them
  kCommitByHeartbeat = 32,  // a follower learned the commit without an append
  kReadReplyOfEarlierLife = 33,    // asked for by this node before it died
  kForwardedReadExpired = 34,      // no leader answered a follower in time
  kSessionOverBeforeCommand = 35,  // ended with its command in the log
  kRepeatAnsweredFromKept = 36,    // a command came twice, and was applied once
  kRepeatAnsweredCompacted = 37,   // ... and its reply was forgotten already
  kKeepAliveWaitedForExpiry = 38,  // a sign of life met the expiry on its way
  // Of snapshots: see NeedsSnapshots.
  kSnapshotInstalled = 39,   // a running node went on from another one's state
  kSnapshotResumed = 40,     // the follower had a part of it already
  kSnapshotOvertaken = 41,   // a newer one took the place of that being sent
  kSnapshotInLog = 42,       // a follower's log held its end already
  kSnapshotPieceLost = 43,   // the follower named a hole; sent again from there
  kLogForgotten = 44,        // up to a snapshot
  kRefusedWithoutRoom = 45,  // a full disk: a command that would grow the state
  kLogWaitedForRoom = 46,    // ... and the segment in use was full as well
  kRoomAgain = 47,           // without an operator
  kSnapshotToMakeRoom = 48,  // taken before its time
  kDiskHung = 49,            // a leader's; it asks another one to lead
  kVersionRaised = 50,       // every member follows a newer one
  kTooOldToCount = 51,       // an answer of a member that cannot follow
  kHandedOverBehind = 52,    // a leader had more to apply than a follower
};
// The list ends here; a sweep keeps what it saw as the bits of one number.
inline constexpr ProbeId kLastProbeId = ProbeId::kHandedOverBehind;
static_assert(static_cast<int>(kLastProbeId) < 64);
std::string_view ToString(ProbeId id);
// Seen only where nodes take snapshots: after 2 MiB of log, as they ship.
constexpr bool NeedsSnapshots(ProbeId id) {
  return id >= ProbeId::kSnapshotInstalled && id <= ProbeId::kLogForgotten;
}

struct Probe {
  static constexpr std::string_view kName = "Probe";
  ProbeId id = ProbeId::kTruncatedSuffix;
  bool operator==(const Probe&) const = default;
  RAREGISTRY_FIELDS(id)
};

// This node has acknowledged the entry (index, term) and does not have it: its
// disk lost a synced write. Other members may count on this copy. The host
// stops the node at once; the operator brings it back as a new incarnation. No
// CHECK, because the disk failed and not this program.
struct Halt {
  static constexpr std::string_view kName = "Halt";
  Index index;
  Term term;
  bool operator==(const Halt&) const = default;
  RAREGISTRY_FIELDS(index, term)
};

// The entry at `index` is needed to apply the log, and the disk does not return
// it. The host stops the node.
struct LogUnreadable {
  static constexpr std::string_view kName = "LogUnreadable";
  Index index;
  bool operator==(const LogUnreadable&) const = default;
  RAREGISTRY_FIELDS(index)
};

// A follower received all of this leader's snapshot and could not load a state
// from it, or needs a later entry that this leader cannot read. The node should
// take another snapshot.
struct SnapshotUseless {
  static constexpr std::string_view kName = "SnapshotUseless";
  EntryId snapshot;
  bool operator==(const SnapshotUseless&) const = default;
  RAREGISTRY_FIELDS(snapshot)
};

struct Output
    : std::variant<Persist, Send, Proposed, ProposalRefused, Committed,
                   ReadReady, ReadFailed, RoleChanged, Probe, Halt,
                   TransferBegun, TransferRefused, ReadSnapshot, StoreSnapshot,
                   SnapshotInstalled, SnapshotUseless, ChangeBegun,
                   ChangeRefused, MembersChanged, ReadEntries, LogUnreadable> {
  RAREGISTRY_DECLARE_VARIANT(Output);
};
using Outputs = std::vector<Output>;

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_IO_RAFT_IO_H_

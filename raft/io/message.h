// The messages between members, as plain values. The wire form is
// raft.proto; codec.h converts. Fields follow the Raft paper's names.
#ifndef RAREGISTRY_RAFT_IO_MESSAGE_H_
#define RAREGISTRY_RAFT_IO_MESSAGE_H_

#include <cstdint>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/bytes.h"
#include "raft/base/fields.h"
#include "raft/base/limits.h"
#include "raft/base/snapshot_name.h"
#include "raft/base/types.h"
#include "raft/base/variant.h"
#include "raft/base/version.h"

namespace raregistry::raft {

// FORMAT: stored in the WAL and sent to peers.
enum class EntryKind : uint8_t {
  kNoop = 1,     // a new leader's first entry (thesis 6.4)
  kCommand = 2,  // opaque to raft; the state machine decodes it
  kConfig = 3,   // who belongs to the cluster (membership.h)
  kVersion = 4,  // the cluster version from here on (version.h)
};

struct Entry {
  Index index;
  Term term;
  EntryKind kind = EntryKind::kCommand;
  Bytes payload;

  bool operator==(const Entry&) const = default;
  RAREGISTRY_FIELDS(index, term, kind, payload)
};

// What an entry counts for in every bound on bytes.
inline size_t EntryBytes(const Entry& entry) {
  return entry.payload.size() + kEntryOverheadBytes;
}

// RequestVote, and PreVote (thesis 9.6) when `pre_vote`: then `term` is the
// term that the sender would start, which it has not adopted. `transfer`: the
// leader itself asked the sender to campaign (TimeoutNow), so voters that still
// hear that leader grant their votes too (thesis 4.2.3).
struct VoteRequest {
  static constexpr std::string_view kName = "VoteRequest";
  Term term;
  bool pre_vote = false;
  Index last_index;
  Term last_term;
  bool transfer = false;

  bool operator==(const VoteRequest&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("term", term), f("pre_vote", pre_vote), f("last_index", last_index),
        f("last_term", last_term);
    if (transfer) f("transfer", transfer);  // absent as on the wire
  }
};

// A granted pre-vote carries the term asked for; every other reply carries the
// sender's own term.
struct VoteReply {
  static constexpr std::string_view kName = "VoteReply";
  Term term;
  bool pre_vote = false;
  bool granted = false;

  bool operator==(const VoteReply&) const = default;
  RAREGISTRY_FIELDS(term, pre_vote, granted)
};

// AppendEntries with at least one entry, or an empty probe. `round` is the
// leader's newest confirmation round; a reply echoes it, so replication
// confirms leadership for pending reads as a heartbeat does.
struct AppendRequest {
  static constexpr std::string_view kName = "AppendRequest";
  Term term;
  Index prev_index;
  Term prev_term;
  Index commit;  // may exceed what the receiver has; it bounds it itself
  Round round;
  std::vector<Entry> entries;  // contiguous from prev_index + 1

  bool operator==(const AppendRequest&) const = default;
  RAREGISTRY_FIELDS(term, prev_index, prev_term, commit, round, entries)
};

// accepted: `match` = prev_index + entries in the request, never more: the log
// may go on behind it with a stale suffix.
// refused: `match` is the refused prev_index, and (hint_index, hint_term) the
// newest place that may agree, so repair skips whole terms. `accepted` false
// with a term above the leader's tells the leader that it is deposed.
// `applied`, if accepted: up to where the follower has applied its log. Release
// 1.0 does not tell.
struct AppendReply {
  static constexpr std::string_view kName = "AppendReply";
  Term term;
  bool accepted = false;
  Index match;
  Index hint_index;
  Term hint_term;
  Round round;
  Index applied;

  bool operator==(const AppendReply&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("term", term), f("accepted", accepted), f("match", match),
        f("hint_index", hint_index), f("hint_term", hint_term),
        f("round", round);
    // Traces of release 1.0 hold digests of what it did not tell.
    if (applied != Index(0)) f("applied", applied);
  }
};

// `commit` never exceeds what the leader knows this follower to hold, because a
// heartbeat does not show that the logs agree. `commit_term` is the term of the
// entry there, 0 for commit 0: by it a follower notices that its disk lost an
// entry that it had acknowledged.
struct Heartbeat {
  static constexpr std::string_view kName = "Heartbeat";
  Term term;
  Index commit;
  Term commit_term;
  Round round;
  // Since release 1.4; see raft_health.cc.
  Index leader_commit;          // 0 unless it is above `commit`
  bool unheard = false;         // the receiver's responses do not arrive
  std::vector<NodeId> stalled;  // Raft::StalledMembers

  bool operator==(const Heartbeat&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("term", term), f("commit", commit), f("commit_term", commit_term),
        f("round", round);
    // Traces of earlier releases hold digests without these fields.
    if (leader_commit != Index(0)) f("leader_commit", leader_commit);
    if (unheard) f("unheard", unheard);
    if (!stalled.empty()) f("stalled", stalled);
  }
};

// A set of reasons why a node cannot take writes at full speed, or would be a
// poor leader. FORMAT: sent to peers.
using Pressure = uint32_t;
// Its disk is nearly full, or its snapshots fail.
inline constexpr Pressure kShortOfRoom = 1;
// Its log is far larger than its state, so a restart would be slow.
inline constexpr Pressure kLongLog = 2;
// It has so many unapplied entries that it could not serve soon as the leader.
inline constexpr Pressure kLongBacklog = 4;
// It has paused applying entries for its snapshot.
inline constexpr Pressure kPaused = 8;

struct HeartbeatReply {
  static constexpr std::string_view kName = "HeartbeatReply";
  Term term;
  Round round;
  // Since release 1.4.
  bool low_on_space = false;
  bool stalled = false;
  Pressure pressure = 0;  // since release 2.0

  bool operator==(const HeartbeatReply&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("term", term), f("round", round);
    if (low_on_space) f("low_on_space", low_on_space);
    if (stalled) f("stalled", stalled);
    if (pressure != 0) f("pressure", pressure);
  }
  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(term, round, low_on_space, stalled);
    if (f.layout() >= 3) f(pressure);
  }
};

// A follower asks the leader for a read index (thesis 6.4) on behalf of every
// read that `id` covers. Ids are never reused within a boot; `boot` keeps a
// reply to an earlier life of the asker from answering this one.
struct ReadIndexRequest {
  static constexpr std::string_view kName = "ReadIndexRequest";
  Term term;
  ReadId id;
  uint64_t boot = 0;

  bool operator==(const ReadIndexRequest&) const = default;
  RAREGISTRY_FIELDS(term, id, boot)
};

struct ReadIndexReply {
  static constexpr std::string_view kName = "ReadIndexReply";
  Term term;
  ReadId id;
  uint64_t boot = 0;
  bool ok = false;  // false: not the leader (any more); ask again elsewhere
  Index index;

  bool operator==(const ReadIndexReply&) const = default;
  RAREGISTRY_FIELDS(term, id, boot, ok, index)
};

// The leader of `term` asks its follower to campaign at once (thesis 3.10).
struct TimeoutNow {
  static constexpr std::string_view kName = "TimeoutNow";
  Term term;

  bool operator==(const TimeoutNow&) const = default;
  RAREGISTRY_FIELDS(term)
};

// A slice of the state, as it stands in a snapshot's file.
struct SnapshotSlice {
  uint32_t checksum = 0;
  Bytes payload;

  bool operator==(const SnapshotSlice&) const = default;
  RAREGISTRY_FIELDS(checksum, payload)
};

// InstallSnapshot (thesis 5.3), one piece of it: an offer first, to which the
// follower answers from where on it wants the rest; then slices, one or more
// together; then the end, unless the last of them said that it follows. Raft
// looks at `term` and `snapshot.last`; the rest is storage's.
struct SnapshotRequest {
  static constexpr std::string_view kName = "SnapshotRequest";
  Term term;
  SnapshotName snapshot;
  Bytes configuration;  // in the offer only
  SnapshotPlace at;     // of the payload; of the offer: nowhere
  uint32_t checksum = 0;
  Bytes payload;  // empty in the offer and in the end
  bool end = false;
  std::vector<SnapshotSlice> more;  // that follow `payload`, in their order
  bool last = false;                // and then there is nothing but the end
  uint64_t pass = 0;                // SnapshotSending; the answer repeats it
  Version version = kFirstVersion;  // in the offer: what the state needs

  bool operator==(const SnapshotRequest&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("term", term), f("snapshot", snapshot), f("configuration", configuration),
        f("at", at), f("checksum", checksum), f("payload", payload),
        f("end", end), f("more", more), f("last", last), f("pass", pass);
    if (version != kFirstVersion) f("version", version);
  }
};

// `at` names the piece that this answers. installed: everything up to `match`
// is durable here, be it by the snapshot or because it was there before. Else:
// the follower waits for the piece at `next`.
struct SnapshotReply {
  static constexpr std::string_view kName = "SnapshotReply";
  Term term;
  EntryId snapshot;
  SnapshotPlace at;
  SnapshotPlace next;
  bool installed = false;
  Index match;
  uint64_t pass = 0;  // of the piece; 0 from a version that does not know it
  bool no_state = false;  // whole and intact, but what it holds is no state

  bool operator==(const SnapshotReply&) const = default;
  RAREGISTRY_FIELDS(term, snapshot, at, next, installed, match, pass, no_state)
};

struct Message
    : std::variant<VoteRequest, VoteReply, AppendRequest, AppendReply,
                   Heartbeat, HeartbeatReply, ReadIndexRequest, ReadIndexReply,
                   TimeoutNow, SnapshotRequest, SnapshotReply> {
  RAREGISTRY_DECLARE_VARIANT(Message);
};

// Whether it says what became of a question, not one itself.
bool IsAnswer(const Message& message);

Term TermOf(const Message& message);

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_IO_MESSAGE_H_

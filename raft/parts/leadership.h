// Leadership is the state that a node has only while it is the leader.
//
// Raft::BecomeLeader creates a new Leadership, and a new Follower for every
// peer, so that no state carries over from an earlier term. Otherwise:
//   1. n1 leads term 2, and n2 acknowledges index 7.
//   2. n3 leads term 3, and removes index 7 from n2's log.
//   3. n1 leads term 4. Its old record that n2 has index 7 would commit an
//      entry that no majority has.
#ifndef RAREGISTRY_RAFT_PARTS_LEADERSHIP_H_
#define RAREGISTRY_RAFT_PARTS_LEADERSHIP_H_

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "raft/base/types.h"
#include "raft/base/version.h"
#include "raft/io/message.h"
#include "raft/parts/log.h"
#include "raft/parts/progress.h"
#include "raft/parts/read_back.h"
#include "raft/parts/round_timer.h"
#include "raft/parts/snapshot_sending.h"

namespace raregistry::raft {

// Tracks whether a learner has caught up (Raft thesis, 4.2.1). Replication runs
// in rounds, and each round sends the entries that the leader had when the
// round began. A round that is shorter than an election timeout shows that the
// learner would not delay commits for longer than that as a voter.
struct CatchUp {
  Index goal;  // of the round that is under way, since `since`
  Time since;
  bool done = false;  // the round before was quick enough

  // The learner has the log up to `match` now. `timeout` is the election
  // timeout.
  void Reached(Index match, Index log_end, Time now, Duration timeout) {
    if (match < goal) return;
    done = goal > Index(0) && now < since + timeout;
    goal = log_end;
    since = now;
  }
};

// Another member, as the leader sees it.
struct Follower {
  Progress progress;
  // When the follower last replied in this term, for check-quorum. Before its
  // first reply: when the leadership began, or when it became a member.
  Time heard_at;
  bool answered = false;    // it replied, and has not hung up since
  Round confirmed_round;    // the newest that it echoed in this term
  Index commit_told;        // the newest commit index sent to it
  bool held_back = false;   // a full window keeps entries from it
  SnapshotSending sending;  // if needs_snapshot()
  // The first round that began after the last snapshot piece was sent. Once the
  // follower echoes it, the piece has either arrived or been lost.
  Round round_after_piece;
  CatchUp catch_up;  // of a learner
  // The versions on the connection of its last reply; 0 before the first reply.
  Versions versions = {Version(0), Version(0)};
  // As its last reply to a heartbeat reported.
  bool has_space = false;
  bool stalled = false;
  Pressure pressure = 0;
  RoundTimer rounds;
  ReadBack read_back;  // idle at a checkpoint

  // Whether the follower needs entries that the leader's log no longer has.
  bool needs_snapshot() const {
    return progress.state() == Progress::State::kSnapshot;
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(progress, heard_at, answered, confirmed_round, commit_told, held_back,
      sending, round_after_piece, catch_up, versions, has_space, stalled);
    if (f.layout() >= 2) f(rounds);
    if (f.layout() >= 3) f(pressure);
  }
};

// A read that waits at this node. `from` is the follower that forwarded it, or
// this node for a local read.
struct WaitingRead {
  NodeId from;
  ReadId id;
  uint64_t boot = 0;
  Time asked_at;
  Round round;  // 0 until a confirmation round was begun for it
  Index index;  // the read index, valid once `round` is confirmed
};

// Counts the bytes at the end of the log that are not yet both committed and
// durable on this node. The leader rejects proposals when there are too many.
// Entries that were evicted before its election do not count.
class Backlog {
 public:
  Backlog() = default;
  Backlog(const Log& log, Index settled)
      : settled_(std::max(settled, log.evicted())) {
    for (Index i = settled_ + 1; i <= log.last_index(); ++i) Add(log.at(i));
  }

  uint64_t bytes() const { return bytes_; }
  // The entries after this index must stay in memory.
  Index settled() const { return settled_; }
  // An entry is appended to the log.
  void Add(const Entry& entry) { bytes_ += EntryBytes(entry); }
  void Settle(const Log& log, Index through) {
    while (settled_ < through) {
      ++settled_;
      bytes_ -= EntryBytes(log.at(settled_));
    }
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(settled_, bytes_);
  }

 private:
  Index settled_;
  uint64_t bytes_ = 0;  // of the entries after `settled_`
};

// Tracks the index that was committed between one and two election timeouts
// ago. A disk that has still not stored that index counts as stalled.
class CommitLagTracker {
 public:
  CommitLagTracker() = default;
  CommitLagTracker(Index commit, Time now)
      : index_(commit), sample_(commit), sampled_at_(now) {}

  Index index() const { return index_; }
  // At every tick. `timeout` is the election timeout.
  void Sample(Index commit, Time now, Duration timeout) {
    if (now < sampled_at_ + timeout) return;
    index_ = std::exchange(sample_, commit);
    sampled_at_ = now;
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(index_, sample_, sampled_at_);
  }

 private:
  Index index_;
  Index sample_;  // was committed at `sampled_at_`; the next index_
  Time sampled_at_;

  friend struct StateHash;  // for tools/model_check
};

// Leadership is being handed over (raft_transfer.cc).
struct Transfer {
  NodeId to;             // kNobody: no transfer is in progress
  Time deadline;         // when the transfer is abandoned
  bool ordered = false;  // TimeoutNow was sent, since the last heartbeat
};

struct Leadership {
  Leadership() = default;
  // Call this before the new leader appends anything to `log`.
  Leadership(const Log& log, Index commit, Time now, Duration heartbeat)
      : first_entry(log.last_index() + 1),
        heartbeat_due(now + heartbeat),
        backlog(log, std::min(commit, log.stable())),
        long_committed(commit, now),
        measurement_due(now + kRoundTripInterval) {}

  // The index of the leader's initial no-op. Until it is committed, the commit
  // index is uncertain, so reads and membership changes wait.
  Index first_entry;
  Time heartbeat_due;
  // When to send a heartbeat to followers that no append has told about the
  // newest commit. Time::Never() if all have been told.
  Time commit_notice_due = Time::Never();
  Backlog backlog;
  CommitLagTracker long_committed;
  Transfer transfer;
  bool leaving = false;  // it is no longer a voter, and is handing over
  // Heartbeats and appends carry this round. A follower that echoes it still
  // followed this leader when the round began.
  Round newest_round;
  std::vector<WaitingRead> confirming;  // reads whose round has begun, in order
  // How long a read waits for the fastest quorum before all peers are asked.
  Duration fallback_delay;
  // The first regular heartbeat from then on measures all round trips.
  Time measurement_due;

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(first_entry, heartbeat_due, commit_notice_due, backlog, long_committed,
      transfer, leaving, newest_round, confirming);
    if (f.layout() >= 2) f(fallback_delay, measurement_due);
  }
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_PARTS_LEADERSHIP_H_

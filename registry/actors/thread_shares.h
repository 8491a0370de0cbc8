// ThreadShares orders the batches of calls that wait for the threads of one
// host, by fair queuing. Its clock counts the thread time that batches have
// used. A batch's tag is the time at which it would end if all busy keys shared
// the threads equally, or if all busy callers did, or if it ran after all
// current batches, whichever is soonest. The lowest tag runs first. Under
// overload the highest tags become late, so the refusals fall on the heavy keys
// of the heavy callers.
//
// Keys alone would not do, because a job that uses each key once looks lighter
// than any busy key. Callers alone would not do, because one program can send
// both loads, and one job can have many sessions.
//
// A slow method is no overload. These rules apply in full only while the host
// is *strained*: a batch has recently waited for half as long as it could, or
// there were more slow batches than threads. Otherwise large debts are
// forgiven, and a slow batch counts as an average one if it leaves a thread for
// the others. It then waits about as long as they do.
//
// Until a call of a new caller has run, its calls count with the method's
// average time, which a greedy caller may have raised. Under strain, one such
// call at a time is therefore a *probe*, which gets the share of one thread.
#ifndef RAREGISTRY_REGISTRY_ACTORS_THREAD_SHARES_H_
#define RAREGISTRY_REGISTRY_ACTORS_THREAD_SHARES_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "registry/actors/actors_io.h"

namespace raregistry::registry {

// The latest run times of a few methods on one actor. A method can be quick for
// one key and slow for another.
class ActorTimes {
 public:
  void Add(size_t method, raft::Duration took);
  // Ignores a single slow run.
  std::optional<raft::Duration> Find(size_t method) const;

 private:
  struct Run {
    uint32_t method = UINT32_MAX;
    uint32_t last_us = 0;
    uint32_t usual_us = 0;
  };

  std::array<Run, 4> runs_;
};

// Describes the first call that waits for an actor.
struct WaitingCall {
  size_t method = 0;    // see HostLoad::FindMethod
  bool nested = false;  // a handler may be waiting for one of the actor's calls
  SessionId caller = {};
  // The method's run time on this actor, if it is known.
  std::optional<raft::Duration> took = std::nullopt;
  // The host is strained if the call has not run by then.
  raft::Time overdue = raft::Time::Never();
  raft::Duration timeout = {};
  // Neither this actor nor this caller has run the method yet.
  bool untimed = false;
};

class ThreadShares {
 public:
  // A batch's claim on the threads, from its arrival until it has run.
  struct Claim {
    uint64_t tag = 0;  // see RunBatch::tag
    SessionId caller = {};
    uint64_t weight = 0;  // microseconds of thread time
    uint64_t share = 0;   // share_ at its arrival
    // Less than `weight` if it counts as an average batch.
    uint64_t counted = 0;
    raft::Time overdue = raft::Time::Never();  // see WaitingCall
    bool slow = false;                         // it counts in slow_
    bool pays = false;  // it waits far behind the others, because of its debt
    bool favored = false;  // under strain, its tag would be far higher
    bool probe = false;
  };
  // The value of share_ at which a key has paid for its earlier batches.
  using PaidAt = raft::StrongNumber<struct PaidAtTag>;

  // Returns whether the host has just become strained.
  bool OnTick(raft::Time now, size_t threads);
  // A batch may be overdue although it has a thread. If this is true, the host
  // calls NoteRunning for the running batches, and then NoteInspected.
  bool NeedsInspection(raft::Time now) const {
    return !overdue_.empty() && *overdue_.begin() <= now;
  }
  void NoteInspected(raft::Time now);
  bool IsOutdated(const Claim& claim) const {
    return claim.favored && strained_;
  }
  // `keys` counts the busy keys, including this key.
  Claim NewClaim(const WaitingCall& call, raft::Duration expected,
                 PaidAt paid_at, size_t keys, size_t threads) const;
  // A claim counts against its caller between these two calls.
  void Add(const Claim& claim);
  void Remove(const Claim& claim);
  // The batch has a thread, so it cannot become overdue any more.
  void NoteRunning(Claim* claim);
  // The thread time that each busy key has been entitled to since the claim.
  raft::Duration ShareSince(const Claim& claim) const {
    return raft::Micros(static_cast<int64_t>(share_ - claim.share));
  }
  // Charges a key for a batch. `tag` is 0 for a batch of messages.
  void NoteRun(uint64_t tag, raft::Duration took, size_t keys, PaidAt* paid_at);

 private:
  friend class HostAudit;  // for sim/contracts

  // The sums over a caller's claims.
  struct Caller {
    uint64_t weight = 0;
    uint64_t keys = 0;
  };

  void EraseOverdue(raft::Time time);

  uint64_t clock_ = 0;
  uint64_t share_ = 0;  // the thread time of a key that was always busy
  uint64_t total_weight_ = 0;
  uint64_t paying_weight_ = 0;                     // a part of that
  absl::flat_hash_map<uint64_t, Caller> callers_;  // never iterated
  size_t slow_ = 0;  // claims that are far slower than the average
  size_t probes_ = 0;
  absl::btree_multiset<raft::Time> overdue_;  // of the claims
  raft::Time strained_until_;
  bool strained_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_THREAD_SHARES_H_

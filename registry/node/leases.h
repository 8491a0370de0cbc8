// Leases: the leader's memory of when it last heard of each leased session, and
// what it must log of that. Liveness is written into the log, never asked while
// applying, since all members must decide alike.
//
// So that a lease lasts as long as it says over any number of leaders, the
// state knows of each session how long leaders have heard nothing of it:
// `silent`, in eighths of its TTL. A leader
//   - counts from when its own first entry was applied, or from the last sign
//     of life that came after that;
//   - marks three eighths when they are over, and then each further one, until
//     the sum is kSilentMax;
//   - ends the session when the marks of the leaders before it and its own
//     count come to nine eighths (the ninth is for clock rates);
//   - logs that a session with a mark is back, when anything of it arrives, and
//     answers its keep-alive only when that is committed:
//       n1 logs that A is silent for 3/8; A's keep-alive comes, and is answered
//       n1 dies; the mark is committed, and nothing takes it back
//       n2 ends A, which has believed in its session since that answer
// What is left to a new leader is three eighths at least:
//   A is cut off for 7/8 of its TTL, all of them marked; the leader dies
//   n2 ends A after 2/8, though A comes back in time to be heard
// Each session has times of its own. Were all marked in one sweep of an eighth:
//   leaders change every half a TTL; the sweep comes just before, and its marks
//   are lost each time; a dead client's session lives for ever
// A leadership shorter than three eighths marks nothing. If all are so short,
// sessions do not end.
//
// With version 1 of the cluster nothing is marked: a new leader gives every
// lease its full length again.
#ifndef RAREGISTRY_REGISTRY_NODE_LEASES_H_
#define RAREGISTRY_REGISTRY_NODE_LEASES_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "raft/base/types.h"
#include "raft/base/version.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

// Leases looked at in one call of Take, at most, so that a leader that takes
// over a million of them does not stop for it.
inline constexpr size_t kLeasesPerCheckMax = 1000;
inline constexpr raft::Duration kExpiryRetry = raft::Millis(100);

// Parts of a lease, in eighths of its TTL. With clocks that are off by 5 % each
// way, a leader's fast clock must not end a lease before its holder's slow
// clock does (1.05 / 0.95 < 9/8).
inline constexpr uint32_t kLeaseEighths = 9;
inline constexpr uint32_t kFirstMark = 3;
inline constexpr uint32_t kFurtherMark = 1;

// What a leader logs of its leases. A session is in one of the lists at most.
struct LeaseNews {
  std::vector<SessionId> ended;
  std::vector<SessionId> closed;   // by the end of their client's connection
  std::vector<SessionId> first;    // silent for kFirstMark
  std::vector<SessionId> further;  // silent for kFurtherMark more
  std::vector<SessionId> back;

  bool empty() const {
    return ended.empty() && closed.empty() && first.empty() &&
           further.empty() && back.empty();
  }
};

// Copyable, deeply. Every leased session of the replicated state is here, on
// followers too, so that becoming the leader costs nothing.
class Leases {
 public:
  explicit Leases(size_t per_check = kLeasesPerCheckMax);

  // ---- what was applied

  // The cluster version. It never falls.
  void Follow(raft::Version version) {
    marks_ = version >= MarkSessions::kSince;
  }
  // The session opened or ended. A permanent session (ttl 0) has no lease and
  // must not be added.
  void Add(SessionId session, raft::Duration ttl, raft::Time now);
  void Remove(SessionId session);
  // A mark, or that it is back: the state has so many eighths of silence.
  // Ignored for a session that has no lease.
  void Mark(SessionId session, uint32_t silent);

  // ---- leading

  // Something of the session arrived at this leader. The arrival is the safe
  // moment to count from: the client counts its TTL from sending, which is
  // earlier, and a renewal that turns out not to be confirmed has only kept
  // this leader patient for longer. Ignored for a session that has no lease.
  void Heard(SessionId session, raft::Time now);

  // This node leads, and its own first entry is applied: it may log news from
  // now on. No silence counts as older.
  void StartLeading(raft::Time now);
  // Forgets everything that only a leader knows.
  void StopLeading();

  bool leading() const { return leading_; }
  raft::Time leading_since() const { return floor_; }
  // False if the session has a lease, and was silent since StartLeading.
  bool HeardAsLeader(SessionId session) const;
  // How long the response to a keep-alive that arrives now may wait. Call this
  // before Heard. It is 0 except for the punctual renewal of an idle session
  // that this leader has heard before.
  raft::Duration RenewalSlack(SessionId session, raft::Time now) const;
  // Its end is to be logged now, whatever its lease says: see Links. False: it
  // is under way already, or the session has no lease. Requires leading().
  bool EndNow(SessionId session);

  // What is to be logged now, of at most as many leases as are looked at, and
  // of all that are back. Counts as logged, unless it is Refused. Empty unless
  // leading.
  LeaseNews Take(raft::Time now);
  // That did not enter the log. Ends and marks are tried again; of a session
  // that is back, when the next thing of it arrives.
  void Refused(const LeaseNews& news, raft::Time now);

  // Whether the end of the session was logged by this leader.
  bool ending(SessionId session) const;
  // Whether news of the session were logged that are not applied yet: whoever
  // wants to know how it stands must wait for them.
  bool unsettled(SessionId session) const;
  // Whether the next Take says that it is back.
  bool returning(SessionId session) const;
  // Whether the log has a mark of it that nothing behind it takes back.
  bool marked(SessionId session) const;

  // When Take should be called next; Never() unless leading.
  raft::Time NextDeadline() const;

  size_t size() const { return leases_.size(); }
  // For checkers, which know the bound of each container.
  size_t checks() const { return checks_.size(); }
  size_t coming_back() const { return back_.size(); }
  size_t early() const { return early_.size(); }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    // In the order of checks_: that of the table differs between processes.
    std::vector<std::pair<SessionId, Lease>> leases;
    if (!F::kReads) {
      for (const auto& [check, session] : checks_) {
        leases.emplace_back(session, *Find(session));
      }
    }
    f(leases, back_, early_, floor_, leadership_, leading_, marks_);
    if (!F::kReads) return;
    leases_.clear();
    checks_.clear();
    for (const auto& [session, lease] : leases) {
      leases_[session.value()] = lease;
      checks_.emplace(lease.check, session);
    }
  }

 private:
  struct Lease {
    raft::Duration ttl;
    raft::Time heard;
    raft::Time check;    // its place in checks_
    uint8_t silent = 0;  // as the state has it

    // What follows belongs to the leadership_ of this number.
    uint64_t leadership = 0;
    bool ending = false;
    bool back = false;     // it is in back_
    uint8_t logged = 0;    // silence as the whole log has it
    uint8_t before = 0;    // of that, what is older than this count
    uint8_t marked = 0;    // of this count
    uint8_t unmarked = 0;  // `logged` before the last news, if they are refused
    uint32_t on_the_way = 0;  // marks and backs that are not applied

    // So many eighths of the TTL.
    raft::Duration Part(uint32_t eighths) const {
      return raft::Duration(ttl.value() * eighths / 8);
    }
  };

  Lease* Find(SessionId session);
  const Lease* FindOfThisLeadership(SessionId session) const;
  void BeginCount(Lease* lease);
  void Look(SessionId session, Lease* lease, raft::Time now, LeaseNews* news);
  raft::Time MarkDue(const Lease& lease) const;
  raft::Time EndDue(const Lease& lease) const;
  void MoveCheck(SessionId session, Lease* lease, raft::Time to);

  // Looked up only, never iterated: hash order must not reach an output.
  absl::flat_hash_map<uint64_t, Lease> leases_;
  // Each lease once, by the time to look at it next. Hearing of a session does
  // not move it: the look finds out. No time is further away than kFirstMark,
  // so that a new leader has nothing to rearrange.
  std::set<std::pair<raft::Time, SessionId>> checks_;
  // Heard of since they were marked, and not logged yet.
  std::vector<SessionId> back_;
  // All that was heard before the first entry of this leadership was applied.
  // Until then a session may be unknown here, and marked nevertheless:
  //   n1 marks A, and dies; n2 has all that in its log, has applied nothing of
  //   it, and is elected; A's keep-alive comes, and is answered when n2 has
  //   applied its log; were it forgotten, n2 would end A by the mark of n1,
  //   while A believes in its session
  std::vector<std::pair<SessionId, raft::Time>> early_;
  size_t per_check_;
  raft::Time floor_;
  uint64_t leadership_ = 0;  // counts StartLeading
  bool leading_ = false;
  bool marks_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_LEASES_H_

// Allowances decides which messages each host may take, so that a message that
// crashes its host neither gets a harmless message parked nor costs the cluster
// its majority. docs/internals/operations.md has the rules.
//
// The same verdict selects the leader's offers, is stamped into each Take, and
// explains a wait. A host has one Due or Take outstanding for a type, so its
// earlier Take has been applied whenever it is judged.
#ifndef RAREGISTRY_REGISTRY_NODE_ALLOWANCES_H_
#define RAREGISTRY_REGISTRY_NODE_ALLOWANCES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "raft/raft.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// The patience with a host that cannot hand an actor over when it is asked to.
inline constexpr raft::Duration kOldHostPatience = raft::Millis(10'000);

// What the leader knows at one moment.
struct LeaderView {
  const StateMachine& state;
  const raft::Raft& raft;
  bool leading;  // The node has applied an entry of its own term as leader.
  raft::Time leading_since;
  std::function<bool(SessionId)> has_heard;  // see Leases::HeardAsLeader
  raft::Time now;
  ClusterTime cluster_now;
  bool clock_settled = true;
  bool legacy_scheduling = false;  // see Behavior::budgets_turns
  size_t batch_items = SIZE_MAX;   // likewise

  size_t Batch(size_t usual) const { return std::min(usual, batch_items); }
};

class Allowances {
 public:
  // A session as a host of one type.
  struct Host {
    DueActors::Host says = {};
    raft::Time first_asked;
    raft::Time seen;        // its last response or Take; 0: it has never asked
    raft::Time took;        // anything but a last run
    raft::Time full_until;  // it has lately had no room for another actor
    uint32_t waiting = 0;   // its requests
    bool taking = false;    // its Take may not have been applied yet

    bool hands_over() const { return says.patience > raft::Duration(0); }
    raft::Duration patience() const;
    bool IsPresent(raft::Time now) const;
  };
  struct Verdict {
    enum class Cause : uint8_t {
      kNone,
      kNewLeader,
      kVoterMissing,
      kOneHost,
      kLastRun,  // the host is reserved for one
    };
    Allowance allowance = Allowance::kInterruptedTwice;
    Cause cause = Cause::kNone;
    raft::Duration lasts = {};  // at most, without another crash; 0: unknown
    SessionId host = {};        // kOneHost: the host that takes messages
  };

  // A type is identified by its name, because hosts ask before it exists.
  void OnAsked(const DueActors& asked, raft::Time now);
  void OnAnswered(const DueActors& asked, raft::Time now);
  // Returns the stamp for a Take that enters the log now. Requires
  // `view.leading`.
  Allowance OnTake(const LeaderView& view, const std::string& type,
                   SessionId session);
  // Must precede Judge whenever the state or the time has changed.
  void Update(const LeaderView& view, const std::string& type);
  Verdict Judge(const LeaderView& view, const std::string& type,
                SessionId session) const;
  // Reserves a host, because a last run is due. Returns 0 if none can run it.
  SessionId Reserve(const LeaderView& view, const std::string& type);
  // Drops what is known about ended sessions.
  void Prune(const LeaderView& view);

  // nullptr: the session has not asked this leader.
  const Host* Find(const std::string& type, SessionId session) const;
  // Below kSchedulingSince, the third run is the last one.
  static MessageStore::Line LineOfLastRuns(const StateMachine& state) {
    return state.version() < kSchedulingSince ? MessageStore::kInterruptedTwice
                                              : MessageStore::kLastRuns;
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(types_, reservations_, inherited_, prune_at_);
  }

 private:
  struct Type {
    std::map<SessionId, Host> hosts;
    bool takers_silent = false;
    SessionId only_host;  // among those with a node, while the type is cautious
    // The latest interruption, and an entry that is not older.
    ClusterTime interrupted_at;
    raft::Index interrupted_by;
    bool majority_at_risk = false;
    raft::Time last_run_ended;
  };
  // Holds a host for a last run, against all types.
  struct Reservation {
    std::string type;
    raft::Time until;  // then the host takes other messages again
    raft::Time started = raft::Time::Never();
  };

  Verdict JudgeCrashes(const LeaderView& view, const std::string& name,
                       SessionId session) const;
  void ChooseOnlyHost(const LeaderView& view, Revision id, Type* type);
  void UpdateReservations(const LeaderView& view);
  bool MayRunLast(const LeaderView& view, const std::string& type,
                  SessionId session, const Host& host) const;
  bool IsSoleHostOfAType(const LeaderView& view, SessionId session) const;
  // Until when the session's deliveries of any type count as company.
  raft::Time BusyUntil(const LeaderView& view, SessionId session) const;

  std::map<std::string, Type> types_;
  std::map<SessionId, Reservation> reservations_;
  bool inherited_ = false;  // the last runs that earlier leaders have started
  raft::Time prune_at_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_ALLOWANCES_H_

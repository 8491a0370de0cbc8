// The two bounds of a lease (registry/node/leases.h, first form): its session
// is never ended early, and a leader does not keep it longer than it says.
#ifndef RAREGISTRY_SIM_CHECKERS_LEASE_CHECKERS_H_
#define RAREGISTRY_SIM_CHECKERS_LEASE_CHECKERS_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/types.h"
#include "registry/client/client.h"
#include "registry/node/leases.h"
#include "registry/node/node_io.h"
#include "registry/protocol/command.h"
#include "registry/state/state_machine.h"
#include "sim/checkers/log/violation.h"
#include "sim/world/scheduler.h"

namespace raregistry::sim {

// The session that the request is a sign of life of; 0 if it is of none.
registry::SessionId SessionOf(const registry::ClientRequest& request);

// Not for ever: at the end of its turn a leader has proposed the end of every
// session that was silent for 9/8 of a TTL (the margin for clock rates), by its
// own clock, counted from the begin of its leadership, on top of what the
// leaders before it have marked. It may need several turns for more leases than
// it looks at in one, and be late by kExpiryRetry if its log took no more.
class LeaseEnd {
 public:
  explicit LeaseEnd(uint32_t nodes);

  void OnBoot(uint32_t node);
  void OnTick(uint32_t node, raft::Time now);
  // `leads_in`: the term in which the node leads, if it does.
  void OnRequest(uint32_t node, const registry::ClientReceived& received,
                 std::optional<raft::Term> leads_in);
  // The node applied the entry that opened, ended or marked a session.
  void OnSessionChange(uint32_t node, const registry::SessionChange& change);
  // It proposed the end of these.
  void OnProposed(uint32_t node, const std::vector<registry::SessionId>& ends);
  // The leader of `term` logs that these are back from their silence. Empty, or
  // which of them it has not heard since it leads: a dead client would get a
  // whole lease again.
  std::string WhyNotBack(uint32_t node, raft::Term term,
                         const std::vector<registry::SessionId>& back) const;
  // Whether the node, as the leader that it is, has proposed the session's end.
  bool Ending(uint32_t node, registry::SessionId session) const;
  struct Turn {
    // The term in which it leads and has committed an entry.
    std::optional<raft::Term> leads_in;
    size_t looks_max = registry::kLeasesPerCheckMax;
    bool log_was_shut = false;  // it proposed ends, and was refused
  };
  void OnTurnEnd(uint32_t node, const Turn& turn, Violations* violations);
  // The node asks for its next turn at `wake`. A leader must not sleep while a
  // lease runs out, though nobody wakes it: in a cluster of one, a dead process
  // would keep its name until somebody asks.
  void OnSleep(uint32_t node, raft::Time wake, Violations* violations);
  // The sessions that still live at `now` though their leases ran out at this
  // leader more than kEndTakes ago; or "". For a time when nothing is wrong.
  static constexpr raft::Duration kEndTakes = raft::Millis(200);
  std::string Overdue(uint32_t node, raft::Time now) const;

 private:
  struct Lease {
    raft::Duration ttl;
    raft::Time heard;
    std::optional<raft::Term> heard_in;  // a term in which the node led
    uint32_t silent = 0;                 // eighths, marked and not taken back
    uint32_t before = 0;  // of these, from before the present count
    bool ending = false;  // proposed in this leadership
    raft::Time retry_at;  // not before, after a refusal
    size_t turns_late = 0;
    size_t due_with = 0;  // leases there were in the first of those turns
  };
  struct View {
    std::optional<raft::Term> leads_in;
    raft::Time now;
    raft::Time since;    // it leads
    raft::Time look_at;  // no lease is due before
    // The log has last refused the node's own proposals. The node may have
    // wanted to end a lease sooner than this rule: commands that it refused at
    // once are signs of life here, and none there.
    std::optional<raft::Time> shut_at;
    std::map<registry::SessionId, Lease> leases;
    // Heard of in a term that the node led, before it had applied that they are
    // open.
    std::map<registry::SessionId, raft::Term> early;

    raft::Time DueOf(const Lease& lease) const {
      const int64_t length =
          lease.ttl.value() * (registry::kLeaseEighths - lease.before) / 8;
      return std::max(std::max(lease.heard, since) + raft::Duration(length),
                      lease.retry_at);
    }
  };
  std::vector<View> views_;
};

// Never early: whose sign of life was answered "ok" may count on its
// session for a TTL of true time after the sign arrived, whoever leads by then
// and however late the answer is. Judged by what was answered and what was
// committed; a clock of a node counts only if it was beyond the declared error:
// its leader may end sooner what was renewed before. And since a leader counts
// leases from when it began to lead, only the leadership that heard the sign
// may answer it, and not while an entry that ends the session is under way.
class LeasePromise {
 public:
  explicit LeasePromise(uint32_t nodes);

  // The process of the node has ended: it answers nothing any more.
  void OnBoot(uint32_t node);
  void OnRequest(uint32_t node, const registry::ClientReceived& received,
                 Instant now, std::optional<raft::Term> leads_in);
  // `ends` knows what the node has proposed.
  void OnReply(uint32_t node, const registry::Reply& reply,
               std::optional<raft::Term> leads_in, const LeaseEnd& ends,
               Violations* violations);
  // Committed, for the first time anywhere. `beyond`: of those who decide about
  // the end of a session, see LeaseDeciders.
  void OnApplied(const registry::Command& command,
                 const registry::CommandReply& reply, Instant now,
                 const std::function<Instant(registry::SessionId)>& beyond,
                 Violations* violations);

 private:
  using Request = std::pair<registry::ConnectionId, uint64_t>;
  struct Asked {
    registry::SessionId session;
    Instant arrived;
    std::optional<raft::Term> led_in;
  };
  struct Lease {
    raft::Duration ttl;
    Instant alive_at;  // arrival of the newest sign that was answered "ok"
    std::optional<Instant> expired_at;
    Instant leader_beyond;  // of who ended it
  };
  void Check(registry::SessionId session, const Lease& lease,
             Violations* violations) const;

  std::vector<std::map<Request, Asked>> asked_;  // by node
  std::map<registry::SessionId, Lease> leases_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_LEASE_CHECKERS_H_

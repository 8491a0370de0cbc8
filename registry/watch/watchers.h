// Watchers holds the requests for changes that wait at a member until a
// matching change occurs, and then until it is their connection's turn.
#ifndef RAREGISTRY_REGISTRY_WATCH_WATCHERS_H_
#define RAREGISTRY_REGISTRY_WATCH_WATCHERS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "raft/base/types.h"
#include "registry/protocol/command.h"
#include "registry/protocol/transport.h"
#include "registry/scheduling/fair_queue.h"
#include "registry/scheduling/turn_budget.h"
#include "registry/watch/history.h"
#include "registry/watch/range_index.h"

namespace raregistry::registry {

struct Watcher {
  ConnectionId connection;
  uint64_t request = 0;
  Changes asked;
  Revision registry;  // the revision that created it; 0: it does not exist yet
  raft::Time until;
  // The earliest time to respond. Without this batching, 100 watchers of a busy
  // registry would cost 100 responses for every write.
  raft::Time ready_at;
  bool gathers = false;  // it has changes, and collects more until `ready_at`
  bool identities = false;  // ReadRequest::identities
};

// A watcher that is woken moves its `after` up to where it has missed nothing,
// because History may no longer reach back to its start. A copy is independent
// of the original.
class Watchers final : public ChangeListener {
 public:
  // With `legacy_scheduling`, watchers are woken at once, and wait in one
  // queue.
  explicit Watchers(bool legacy_scheduling = false,
                    size_t batch_items = SIZE_MAX)
      : legacy_scheduling_(legacy_scheduling), batch_items_(batch_items) {}

  // The watcher matches no change up to `checked`. It replaces a waiting one
  // with the same connection and request, because a client may reuse a number.
  void Add(Watcher watcher, Revision checked);
  void AddWoken(Watcher watcher);
  // Removes the watcher if it is waiting.
  void Cancel(WatchId id);

  bool Wants(Revision registry) const override {
    return live_.contains(registry);
  }
  bool OnChange(const ChangeView& change, Revision shown,
                TurnBudget* budget) override;
  // Sweep will wake all watchers of the registry. With registry 0, these are
  // the watchers that wait for a registry to be created.
  void OnGap(Revision registry, Revision shown) override;
  void WakeAll(const History& history);
  // While the budget lasts, wakes those watchers and the ones that have timed
  // out, and frees the watchers of closed connections.
  void Sweep(raft::Time now, const History& history, TurnBudget* budget);
  // The connection is closed.
  void Drop(ConnectionId connection);

  // For a woken watcher whose response is too large for now.
  void Hold(Watcher watcher);
  bool has_held() const { return held_.ready(); }
  // Removes and returns the next woken watcher. Held ones take turns with them.
  std::optional<Watcher> TakeWoken(bool also_held = false);
  bool has_woken() const { return woken_.ready(); }
  // TakeWoken passes over a paused connection.
  void Pause(ConnectionId connection, bool paused) {
    woken_.Pause(connection, paused);
    held_.Pause(connection, paused);
  }
  bool paused(ConnectionId connection) const {
    return woken_.paused(connection);
  }

  // Like WakeAll, but without waiting for Sweep. Only replays need this.
  void WakeAllAtOnce(Revision shown);
  // Removes and returns the watchers that have timed out.
  std::vector<Watcher> LegacyTakeDue(raft::Time now);

  size_t size() const { return total_.count; }
  uint64_t bytes() const { return total_.bytes; }  // of memory
  size_t CountOf(ConnectionId connection) const;
  // Whether WakeAll would find any watcher.
  bool waits_for_changes() const { return !live_.empty(); }
  // When Sweep has work to do.
  raft::Time NextDeadline() const;

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(waiting_, woken_, times_, groups_, live_, retired_, last_group_, closed_,
      of_connection_, total_, held_, held_next_);
  }

 private:
  using GroupId = uint64_t;
  struct Waiting {
    Watcher watcher;
    Revision checked;
    GroupId group = 0;             // 0: it gathers, and nothing wakes it
    RangeIndex::Handle range = 0;  // 0: it is in Group::unindexed
  };
  // The watchers of one registry. To wake them all, the group is retired: it
  // then hears of no more changes, and Sweep empties it.
  struct Group {
    Revision registry;
    RangeIndex ranges;
    // By `checked`. A watcher is indexed when a later change is announced, so a
    // change visits no watcher that has already seen it.
    absl::btree_set<std::pair<Revision, WatchId>> unindexed;
  };
  struct Usage {
    size_t count = 0;
    uint64_t bytes = 0;
  };

  void Count(const Watcher& watcher, int sign);
  Watcher Remove(WatchId id);
  void Wake(WatchId id, Revision shown);
  void Enqueue(Watcher watcher);
  bool IndexBefore(Revision revision, Group* group, TurnBudget* budget);
  void FreeClosed(ConnectionId connection, size_t most);
  void LegacySort(std::vector<WatchId>* found) const;
  void LegacyWakeGroup(GroupId group, Revision shown);

  bool legacy_scheduling_;
  size_t batch_items_;  // see Limits
  std::map<WatchId, Waiting> waiting_;
  FairQueue<Watcher> woken_;
  FairQueue<Watcher> held_;
  bool held_next_ = false;
  absl::btree_set<std::pair<raft::Time, WatchId>> times_;
  std::map<GroupId, Group> groups_;             // none of them empty
  absl::btree_map<Revision, GroupId> live_;     // by registry
  absl::btree_map<GroupId, Revision> retired_;  // with their `shown`
  GroupId last_group_ = 0;
  absl::btree_set<ConnectionId> closed_;  // that still have waiting watchers
  // These two count the waiting and woken watchers of open connections.
  absl::btree_map<ConnectionId, Usage> of_connection_;
  Usage total_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WATCH_WATCHERS_H_

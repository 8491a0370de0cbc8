// Watchers holds the requests for changes that wait at a member until a
// matching change occurs.
#ifndef RAREGISTRY_REGISTRY_WATCH_WATCHERS_H_
#define RAREGISTRY_REGISTRY_WATCH_WATCHERS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "raft/base/types.h"
#include "registry/protocol/command.h"
#include "registry/protocol/transport.h"
#include "registry/state/change_log.h"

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

// A copy is independent of the original.
class Watchers {
 public:
  // Replaces a waiting watcher with the same connection and request: a client
  // may reuse a number, and a forwarded request may arrive twice.
  void Add(Watcher watcher);
  // Wakes the watchers that match this change. None of them has missed a change
  // up to `shown`, which matters if History no longer reaches back to their
  // start.
  void Wake(const ChangeView& change, Revision shown);
  void WakeAll(Revision shown);
  // Wakes the watchers that wait for a registry to be created.
  void WakeForNewRegistry();
  void Wake(Watcher watcher);
  // Removes and returns the first `most` woken watchers.
  std::vector<Watcher> TakeWoken(size_t most = SIZE_MAX);
  // Removes and returns the watchers that have timed out.
  std::vector<Watcher> TakeDue(raft::Time now);
  // The connection is closed.
  void Drop(ConnectionId connection);

  size_t size() const { return waiting_.size() + woken_.size(); }
  raft::Time NextDeadline() const;

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(waiting_, woken_, times_, of_one_key_, of_many_);
  }

 private:
  using Name = std::pair<ConnectionId, uint64_t>;

  Watcher Take(Name name);
  void WakeOne(Name name, Revision shown);

  absl::btree_map<Name, Watcher> waiting_;
  std::vector<Watcher> woken_;
  absl::btree_set<std::pair<raft::Time, Name>> times_;
  // Indexed by key, so that a change does not visit the watchers of other keys.
  absl::btree_set<std::tuple<Revision, std::string, Name>> of_one_key_;
  absl::btree_set<std::pair<Revision, Name>> of_many_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WATCH_WATCHERS_H_

// ChangeTimes remembers when a node applied the changes in its history. It is a
// pure machine outside the node, so wall-clock time affects no decision.
#ifndef RAREGISTRY_NET_SERVER_CHANGE_TIMES_H_
#define RAREGISTRY_NET_SERVER_CHANGE_TIMES_H_

#include <cstddef>
#include <cstdint>
#include <deque>

#include "raft/base/types.h"

namespace raregistry::net {

class ChangeTimes {
 public:
  // What the node's history contains.
  struct Kept {
    raft::Index begin;    // It has the changes after this revision,
    raft::Index through;  // is complete up to this one,
    raft::Index newest;   // and has its newest change here.
  };

  // The revisions after the previous call, up to `applied`, were applied at
  // `unix_ms`. 0 means that the node was catching up.
  void OnApplied(raft::Index applied, int64_t unix_ms, const Kept& kept);

  // Returns 0 if the time is unknown. `revision` must be that of a kept change.
  int64_t TimeOf(raft::Index revision) const;
  raft::Index applied() const {
    return spans_.empty() ? raft::Index() : spans_.back().through;
  }
  size_t size() const { return spans_.size(); }

 private:
  // An idle registry keeps its oldest change indefinitely, so the spans need
  // their own limit. The times of changes in discarded spans are unknown.
  static constexpr size_t kSpansMax = 200'000;
  struct Span {
    raft::Index after;
    raft::Index through;
    int64_t unix_ms = 0;
  };
  std::deque<Span> spans_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_CHANGE_TIMES_H_

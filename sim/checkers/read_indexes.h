// ReadIndexes knows the lowest read index that a leader may give to a follower.
#ifndef RAREGISTRY_SIM_CHECKERS_READ_INDEXES_H_
#define RAREGISTRY_SIM_CHECKERS_READ_INDEXES_H_

#include <algorithm>
#include <map>
#include <utility>

#include "raft/base/types.h"
#include "raft/io/message.h"

namespace raregistry::sim {

class ReadIndexes {
 public:
  // `committed` is what any leader has committed so far.
  void OnSent(raft::NodeId asker, const raft::ReadIndexRequest& request,
              raft::Index committed) {
    sent_[asker] = {request, committed};
  }

  // `commit` is the receiver's own. A later leader may have committed more
  // while the request was under way, but the reads began before that.
  void OnArrived(raft::NodeId asker, raft::NodeId receiver,
                 const raft::ReadIndexRequest& request, raft::Index commit) {
    Newest& newest = arrived_[{asker, receiver}];
    if (request.boot != newest.request.boot || request.id > newest.request.id) {
      newest = {request, commit};
    }
  }

  raft::Index Needed(raft::NodeId asker, raft::NodeId leader,
                     const raft::ReadIndexReply& reply) {
    return std::max(sent_[asker].NeededBy(reply),
                    arrived_[{asker, leader}].NeededBy(reply));
  }

 private:
  struct Newest {
    raft::ReadIndexRequest request;
    raft::Index needed;

    raft::Index NeededBy(const raft::ReadIndexReply& reply) const {
      const bool answers = reply.boot == request.boot && reply.id == request.id;
      return answers ? needed : raft::Index(0);
    }
  };

  std::map<raft::NodeId, Newest> sent_;
  std::map<std::pair<raft::NodeId, raft::NodeId>, Newest> arrived_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_READ_INDEXES_H_

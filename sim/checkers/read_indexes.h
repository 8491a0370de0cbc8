// ReadIndexes knows the lowest read index that a leader may give to a follower.
#ifndef RAREGISTRY_SIM_CHECKERS_READ_INDEXES_H_
#define RAREGISTRY_SIM_CHECKERS_READ_INDEXES_H_

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <variant>

#include "raft/base/types.h"
#include "raft/io/message.h"
#include "raft/raft.h"
#include "sim/checkers/log/checker_text.h"

namespace raregistry::sim {

class ReadIndexes {
 public:
  // `committed` is what any leader has committed so far.
  void OnSent(raft::NodeId asker, const raft::ReadIndexRequest& request,
              raft::Index committed) {
    sent_[asker] = {request, committed};
  }

  // The receiver's own commit index counts. A later leader may have committed
  // more while the request was under way, but the reads began before that.
  void OnReceived(const raft::Receive& receive, const raft::Raft& receiver) {
    const auto* request = std::get_if<raft::ReadIndexRequest>(&receive.message);
    if (request == nullptr) return;
    Newest& newest = arrived_[{receive.from, receiver.config().self}];
    if (request->boot != newest.request.boot ||
        request->id > newest.request.id) {
      newest = {*request, receiver.commit()};
    }
  }

  // Clients notice a stale read index only if one of their writes falls into
  // the gap, which is rare. `term` is that of the leader's entry at the index.
  std::string WhyStale(raft::NodeId asker, raft::NodeId leader,
                       const raft::ReadIndexReply& reply, raft::Term term) {
    if (!reply.ok) return "";
    const raft::Index needed =
        std::max(sent_[asker].NeededBy(reply),
                 arrived_[{asker, leader}].NeededBy(reply));
    if (term == reply.term && reply.index >= needed) return "";
    return "sends the read index " + Text(reply.index) + ", but " +
           (term != reply.term
                ? "that entry has another term"
                : Text(needed) + " was committed before the request");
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

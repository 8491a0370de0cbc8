// PendingSends decides when a program repeats a StoreMessage that certainly had
// no effect. Hosting a type does not wait for the cluster, so a type that has
// just got its first host may still be unknown. And a session that has expired
// is replaced by the next command.
//
// A repeated message can follow messages that were sent later, unless those
// waited for its result.
#ifndef RAREGISTRY_REGISTRY_PROGRAM_PENDING_SENDS_H_
#define RAREGISTRY_REGISTRY_PROGRAM_PENDING_SENDS_H_

#include <cstddef>
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "registry/program/program_io.h"

namespace raregistry::registry {

class PendingSends {
 public:
  // The first attempt is about to start.
  void Add(const StoreMessage& store) { sends_.emplace(store.question, store); }
  // Returns whether the result is final, as that of any other request is.
  bool OnResult(QuestionId question, const CallResult& result, raft::Time now);
  // Returns a send whose next attempt must start now, or nullptr.
  const StoreMessage* NextDue(raft::Time now);
  // Forgets all sends, and returns those that have no attempt outstanding.
  std::vector<QuestionId> Abandon();

  raft::Time NextDeadline() const {
    return paused_.empty() ? raft::Time::Never() : paused_.front().first;
  }
  size_t size() const { return sends_.size(); }

 private:
  std::map<QuestionId, StoreMessage> sends_;
  std::deque<std::pair<raft::Time, QuestionId>> paused_;  // in order of time
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROGRAM_PENDING_SENDS_H_

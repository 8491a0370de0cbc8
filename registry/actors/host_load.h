// HostLoad counts and times the calls of one host, and derives from that how
// long a call may wait.
#ifndef RAREGISTRY_REGISTRY_ACTORS_HOST_LOAD_H_
#define RAREGISTRY_REGISTRY_ACTORS_HOST_LOAD_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "registry/actors/actors_io.h"
#include "registry/calls/run_times.h"

namespace raregistry::registry {

class HostLoad {
 public:
  // The number of every method that the host lacks.
  static constexpr size_t kUnknownMethod = 0;

  explicit HostLoad(const HostActors& settings);

  // Returns the number by which the other functions know the method.
  size_t FindMethod(const std::string& name) const;
  bool read_only(size_t method) const { return methods_[method].read_only; }
  const RunTimes& times(size_t method) const { return methods_[method].times; }
  // What the method usually takes on an actor that has not run it before. The
  // caller's own calls decide, once one of them has run.
  raft::Duration FirstTime(size_t method, SessionId caller,
                           raft::Duration timeout) const;
  // Whether FirstTime rests on a call of this caller.
  bool HasTimed(size_t method, SessionId caller) const;
  raft::Duration commit_time() const { return commits_.usual(); }
  std::vector<MethodCounts> Counts() const;

  void NoteQueued(size_t method) { ++methods_[method].counts.queued; }
  // Counts a call that was refused before it was queued.
  void NoteRefused(size_t method) { ++methods_[method].counts.refused; }
  void NoteRun(size_t method, const ActorResult& result);
  void NoteFirstRun(size_t method, SessionId caller, raft::Duration took);
  // A wrong FirstTime may be why a call of this caller has been shed.
  void NoteShed(size_t method, SessionId caller);
  // Follows every NoteQueued.
  void NoteEnded(size_t method, CallOutcome outcome, raft::Duration latency);
  void NoteMessage(size_t method, const ActorResult& result,
                   raft::Duration latency);
  void NoteCommit(raft::Duration took) { commits_.Add(took); }
  // Calls were late for lack of a thread.
  void NoteOverload(raft::Time until) { overloaded_until_ = until; }

  // `own` is the method's run time on the called actor.
  raft::Time LatestStart(size_t method, std::optional<raft::Duration> own,
                         raft::Time arrived, raft::Time deadline,
                         raft::Time now) const;
  // How long a batch may keep starting handlers, unless a deadline is nearer.
  // An actor that waits long for each turn has `earned` a longer batch.
  raft::Duration BatchTime(raft::Duration earned = {}) const;

 private:
  struct Method {
    MethodCounts counts;
    bool read_only = false;
    RunTimes times;
    raft::Duration first_time = kBatchTime;  // a moving average
    // The same average for each caller's session. It is never iterated.
    absl::flat_hash_map<uint64_t, raft::Duration> first_time_of;
  };

  std::vector<Method> methods_;  // sorted by name
  RunTimes commits_;
  raft::Time overloaded_until_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_HOST_LOAD_H_

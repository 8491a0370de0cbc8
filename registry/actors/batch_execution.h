// Runs the application code of one actor. The client library and the simulator
// both call these functions, which decide what is undone after a failure.
#ifndef RAREGISTRY_REGISTRY_ACTORS_BATCH_EXECUTION_H_
#define RAREGISTRY_REGISTRY_ACTORS_BATCH_EXECUTION_H_

#include <string_view>

#include "raft/base/types.h"
#include "registry/actors/actors_io.h"

namespace raregistry::registry {

// The application's side of one activation. No method throws.
class ActorObject {
 public:
  virtual ~ActorObject() = default;
  // Replaces the state with the decoded bytes. No bytes give the default state.
  virtual ActorResult Load(std::string_view bytes) = 0;
  virtual ActorResult Encode() = 0;  // durable actors only
  virtual ActorResult Start() = 0;   // the start hook
  virtual ActorResult Handle(const ActorRequest& request) = 0;
  virtual void Stop(ActorStopReason reason) = 0;  // the stop hook
  virtual raft::Time Now() = 0;  // the clock that the Program gets
  // When the lease of a volatile actor ends. A host that follows SessionSeen
  // returns the current value, because a batch may wait long for a thread.
  virtual raft::Time LeaseEnd(const RunBatch& batch) { return batch.begin_by; }
};

BatchRun ExecuteBatch(const RunBatch& batch, ActorObject* object);
void ExecuteStop(const RunStop& stop, ActorObject* object);

inline constexpr std::string_view kNoSuchMethod = "there is no method \"";

// Whether the text of a rejected call is the application's, not the library's.
bool IsHandlersOwnFailure(std::string_view text);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_BATCH_EXECUTION_H_

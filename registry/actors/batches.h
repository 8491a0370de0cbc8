// Batches keeps the object and the state of each hosted actor. It decides whose
// turn it is to run, hands batches and stop hooks to the application, and saves
// the state that they produce.
//
//   None -> Running -> WaitingToSave -> Saving -> None
//                  '-> Confirming -> None
//
// A save carries the name's token, so that it cannot overwrite the write of a
// later activation.
#ifndef RAREGISTRY_REGISTRY_ACTORS_BATCHES_H_
#define RAREGISTRY_REGISTRY_ACTORS_BATCHES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/container/btree_map.h"
#include "absl/container/node_hash_map.h"
#include "registry/actors/hosted_actor.h"

namespace raregistry::registry {

class Batches {
 public:
  using Env = ActorEnvironment;
  enum class Saved : uint8_t {
    kCommitted,
    kConflict,  // of some calls; nothing was saved
    kRefused,
    kLost,  // the activation must end
  };

  void AddHost(ActorHostId host) { hosts_[host]; }
  void RemoveHost(ActorHostId host) { hosts_.erase(host); }
  void Remove(ActivationId id) { objects_.erase(id.value()); }
  // The reference is valid until Remove.
  const BatchStatus& status(ActivationId id) { return Of(id).status; }
  // Returns false if the state could not be read.
  bool OnLoaded(ActivationId id, CallResult* result);

  // Returns whether the actor must wait for its turn to run a call of `method`.
  bool Defer(HostedActor actor, size_t method, bool nested);
  // Returns a deferred actor whose turn it is, or 0.
  ActivationId NextDeferred(const HostedType& type);
  // Returns the deferred actors, if they may now pass blocked handlers.
  const std::deque<ActivationId>* OnHandlersSeen(const HostedType& type,
                                                 const HandlersSeen& seen,
                                                 raft::Time now);

  // The caller adds the requests, and emits the result.
  RunBatch BeginRun(HostedActor actor, Env* env);
  // Returns whether the batch has run. If so, QueueSave, AwaitConfirmation or
  // Complete follows.
  bool EndRun(HostedActor actor, const BatchRun& run, raft::Time now);
  void AwaitConfirmation(ActivationId id);
  // `state` is absent if it has not changed.
  void QueueSave(ActivationId id, std::optional<std::string> state);
  // Returns an actor whose save may be sent now, or 0.
  ActivationId NextSave(const Env& env);
  // The caller adds the receipts and messages, and then calls SendSave or
  // Complete.
  SaveRecord BeginSave(HostedActor actor, const Env& env);
  void SendSave(ActivationId id, SaveRecord save, Env* env);
  // Follows every SendSave, even if the actor no longer waits for it.
  void OnSaveEnded(ActivationId id);
  Saved OnSaved(ActivationId id, const CallResult& result);
  // The actor no longer waits for this batch's commit.
  void AbandonCommit(ActivationId id);
  void Complete(HostedActor actor, raft::Time now);

  // Requires an object.
  void BeginStop(HostedActor actor, Env* env);
  void EndStop(const Activation& actor);

  size_t objects(ActorHostId host) const { return hosts_.at(host).objects; }
  size_t stopping(ActorHostId host) const { return hosts_.at(host).stopping; }
  // Whether application code may be running.
  bool busy(ActorHostId id) const;
  size_t entries() const {
    return objects_.size() + to_save_.size() + saves_.size();
  }

 private:
  struct Host {
    size_t objects = 0;
    size_t running = 0;                 // outstanding RunBatch effects
    size_t stopping = 0;                // outstanding RunStop effects
    std::deque<ActivationId> deferred;  // because of batches_max
    // The methods whose waiting handlers use up batches_max.
    std::set<size_t> blocking;
  };
  struct Object {
    BatchStatus status;
    bool broken = false;    // it could not be loaded or started
    bool dirty = false;     // it may differ from `state`
    SharedText state;       // committed
    SharedText next_state;  // of the batch; null: unchanged
    Revision modified;      // of the record with `state`
  };

  Object& Of(ActivationId id) { return objects_[id.value()]; }

  std::map<ActorHostId, Host> hosts_;
  absl::node_hash_map<uint64_t, Object> objects_;
  std::deque<ActivationId> to_save_;
  absl::btree_map<ActivationId, size_t>
      saves_;  // the size of each outstanding save
  size_t save_bytes_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_BATCHES_H_

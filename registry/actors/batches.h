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
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/node_hash_map.h"
#include "registry/actors/hosted_actor.h"
#include "registry/actors/thread_shares.h"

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

  // Returns whether the actor must wait for its turn to run this call.
  bool Defer(HostedActor actor, const WaitingCall& call);
  // A deferred actor has no calls left. It keeps its place, because a caller
  // sends its calls again after a refusal, but it no longer counts as busy.
  void Withdraw(HostedActor actor);
  // Returns a deferred actor whose turn it is, or 0.
  ActivationId NextDeferred(const HostedType& type);
  // Returns the deferred actors, if they may now pass blocked handlers.
  std::vector<ActivationId> OnHandlersSeen(const HostedType& type,
                                           const HandlersSeen& seen,
                                           raft::Time now);

  // The caller adds the requests, and emits the result.
  RunBatch BeginRun(HostedActor actor, Env* env);
  // Follows BeginRun for a batch of calls, and sets its tag and time.
  void BeginTurn(HostedActor actor, RunBatch* run);
  // Returns whether the batch has run. If so, QueueSave, AwaitConfirmation or
  // Complete follows.
  bool EndRun(HostedActor actor, const BatchRun& run, raft::Time now);
  void OnTick(const HostedType& type, Env* env);
  // Follows the measurement of a batch of calls. If that batch was far slower
  // than guessed, this recalls the waiting batches that shared the mistake.
  void RecallMisjudged(const HostedType& type, Env* env);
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
  friend class HostAudit;  // for sim/contracts

  // An actor's request to run a batch of calls.
  struct Turn {
    WaitingCall call = {};
    raft::Duration expected = {};
    ThreadShares::Claim claim = {};
  };
  using Place = std::pair<uint64_t, ActivationId>;  // a tag and its actor
  struct Host {
    size_t objects = 0;
    size_t running = 0;   // outstanding RunBatch effects
    size_t nested = 0;    // those of them that have nested calls
    size_t stopping = 0;  // outstanding RunStop effects
    // A heap of the actors that wait because of batches_max. It also holds the
    // places from which they have moved up.
    std::vector<Place> deferred;
    size_t waiting = 0;  // deferred actors that have calls
    // The RunBatch effects whose tags rest on HostLoad::FirstTime, or on the
    // absence of strain.
    std::vector<ActivationId> guessed;
    bool surprised = false;  // one of them has just proved far slower
    ThreadShares shares;
    uint64_t highest_tag = 0;  // of all RunBatch effects
    bool crowded = false;      // far more batches are allowed than get a thread
    raft::Duration start_time;  // a moving average of the actors' first setup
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
    Turn turn;              // while it is deferred
    // Of the batch of calls that runs, or that may begin now.
    ThreadShares::Claim claim;
    WaitingCall call;
    bool guessed = false;  // it belongs in Host::guessed
    bool runs_calls = false;
    bool waiting = false;  // it counts in Host::waiting
    ThreadShares::PaidAt paid_at;
  };

  static raft::Duration Expected(const HostedType& type, const Host& host,
                                 const Object& object, const WaitingCall& call);
  static Turn NewTurn(const HostedType& type, const Host& host,
                      const Object& object, const WaitingCall& call);
  static bool HasRoom(const HostedType& type, const Host& host, uint64_t tag);
  static void Enqueue(Host* host, ActivationId id, Object* object,
                      const Turn& turn);
  static void Grant(Object* object, const Turn& turn);
  static void SetWaiting(Host* host, Object* object, bool waiting);
  static void EndTurn(Host* host, Object* object, const BatchRun& run,
                      raft::Time now);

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

// Deliveries takes, runs and commits the durable messages of hosted actors. A
// host asks the leader for actors with due messages, takes them with one
// command, and reads the messages of each. A message is removed by the save
// that stores its effect.
//
// A host asks only for what it can start soon. If it cannot run the messages of
// one of its actors and another host can, it hands the actor over: it stops the
// actor after the current batch, and declines the key for a while.
//
// A delivery that loses its name counts as a crash of its messages. An open
// delivery therefore pins its activation.
#ifndef RAREGISTRY_REGISTRY_ACTORS_DELIVERIES_H_
#define RAREGISTRY_REGISTRY_ACTORS_DELIVERIES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/node_hash_map.h"
#include "registry/actors/batches.h"
#include "registry/actors/call_queues.h"
#include "registry/actors/delivery_threads.h"
#include "registry/actors/work_requests.h"

namespace raregistry::registry {

class Deliveries {
 public:
  using Env = ActorEnvironment;
  // The parts on which deliveries run; valid for one call.
  struct Context {
    Activations& activations;
    CallQueues& calls;
    Batches& batches;
    Env& env;
  };
  // What the caller must do with the actor.
  enum class Next : uint8_t { kNothing, kAdvance, kStopAsLost };

  void AddHost(const HostActors& settings) {
    intakes_.emplace(settings.host,
                     Intake{DeliveryThreads(settings.delivery_threads)});
  }
  void RemoveHost(ActorHostId host) { intakes_.erase(host); }
  void SetAccepting(ActorHostId host, bool accepting) {
    intakes_.at(host).requests.SetAccepting(accepting);
  }

  // Taking messages.
  // Hands out free threads, and asks for more work if the host has room.
  void Settle(HostedType* type, const Context& context);
  // `make_room` stops an idle actor, and returns whether it found one. Returns
  // the actors that are handed over, which the caller must advance.
  std::vector<ActivationId> OnDue(HostedType* type, CallResult* result,
                                  const std::function<bool()>& make_room,
                                  const Context& context);
  // Calls `then` for each actor of the command.
  void OnTaken(HostedType* type, const CallResult& result,
               const std::function<void(HostedActor, Next)>& then,
               const Context& context);
  Next OnRead(HostedActor actor, CallResult* result, const Context& context);

  // Running and committing. Start returns whether a batch has started.
  bool Start(HostedActor actor, const Context& context);
  // Calls and deliveries take turns.
  void NoteCallsStarted(ActivationId id) { delivered_last_.erase(id); }
  bool IsRunning(const Activation& actor) const {
    return IsAt(actor, Stage::kRunning);
  }
  // Takes the results and the state out of `run`. The caller handles an actor
  // that is broken.
  Next OnRun(HostedActor actor, BatchRun* run, const Context& context);
  // Each of these three is called for every save, also for one of calls.
  void AddToSave(const Activation& actor, SaveRecord* save) const;
  void OnSaved(HostedActor actor, const Context& context);
  void OnSaveRefused(HostedActor actor, const CallResult& result,
                     const Context& context);

  // Returns the actor's messages, if it has any, without penalty. A delivery
  // that awaits a response or a handler is ended when that arrives.
  void End(HostedActor actor, const Context& context,
           MessageChanges changes = {});
  Next OnEnded(HostedActor actor, const CallResult& result,
               const Context& context);
  void Remove(ActivationId id) { delivered_last_.erase(id); }

  void OnTick(HostedType* type, const Context& context);
  raft::Time NextDeadline(raft::Time now) const;
  size_t entries() const { return deliveries_.size() + delivered_last_.size(); }

 private:
  friend class HostAudit;  // for sim/contracts

  // How a host gets deliveries.
  struct Intake {
    DeliveryThreads threads;
    WorkRequests requests;
    std::vector<ActivationId> taking;  // as in the Take; 0: only closes
    std::set<ActivationId> open;       // the actors that have a delivery
    absl::btree_set<ActivationId> committing;  // of those
    // The keys whose messages have all failed here. The host skips one offer of
    // each, which the leader then makes to another host.
    std::set<std::string> failed;
    size_t behind_calls = 0;  // of those, at the last check
    raft::Time check_at = raft::Time::Never();
    bool blocked = false;      // its threads were, at the last check
    bool asked_ahead = false;  // its last request counted on quick handlers
  };
  enum class Stage : uint8_t {
    kTaking,
    kReading,
    kWaiting,  // for its turn and a thread
    kRunning,
    kSaving,
    kEnding,  // it returns the messages that have not run
  };
  struct Delivery {
    Stage stage = Stage::kTaking;
    raft::Time since;
    bool singly = false;  // the cluster has refused a batch of it
    bool moves = false;   // it leaves messages to a host that has their methods
    bool overdue = false;  // another host has room, if this one has no thread
    bool interrupted = false;  // a host has crashed with one of its messages
    int checks = 0;            // at which its batch may have waited in the pool
    std::vector<SharedMessage> messages;   // that are still taken
    std::set<std::string> changed_timers;  // by calls
    std::vector<ActorResult> results;      // of the first messages
  };

  bool IsAt(const Activation& actor, Stage stage) const {
    return actor.pinned && deliveries_.at(actor.id.value()).stage == stage;
  }
  static size_t RoomOf(const Intake& intake, raft::Time now);
  // Returns 0 if the host cannot take the actor now.
  ActivationId PrepareTaking(const HostedType& type, const DueActor& due,
                             const std::function<bool()>& make_room,
                             const Context& context);
  DeliveryThreads& ThreadsOf(const Activation& actor) {
    return intakes_.at(actor.host).threads;
  }
  MessageChanges ChangesOf(const Activation& actor) const;
  void NoteResults(HostedActor actor, const Context& context);
  void Fail(HostedActor actor, const std::string& why, const Context& context);
  void Close(Activation* actor, const Context& context);

  std::map<ActorHostId, Intake> intakes_;
  absl::node_hash_map<uint64_t, Delivery> deliveries_;  // never iterated
  absl::btree_set<ActivationId>
      delivered_last_;  // their last batch was of messages
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_DELIVERIES_H_

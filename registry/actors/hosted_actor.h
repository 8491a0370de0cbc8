// What the parts of ActorHosting pass to each other about an actor and its
// host.
#ifndef RAREGISTRY_REGISTRY_ACTORS_HOSTED_ACTOR_H_
#define RAREGISTRY_REGISTRY_ACTORS_HOSTED_ACTOR_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>

#include "registry/actors/activations.h"
#include "registry/actors/host_condition.h"
#include "registry/actors/host_load.h"
#include "registry/actors/host_meter.h"

namespace raregistry::registry {

// Approximates what a request or a save needs beyond its payload.
inline constexpr size_t kActorOverheadBytes = 256;

// Adds the names of the timers that a handler has set or canceled. The empty
// name stands for all timers.
inline void AddTimersOf(const ActorResult& result,
                        std::set<std::string>* timers) {
  for (const OutgoingMessage& out : result.outgoing) {
    if (out.kind != OutgoingMessage::Kind::kSend) timers->insert(out.timer);
  }
}

struct HostedType {
  explicit HostedType(const HostActors& host)
      : settings(host), load(host), condition(host) {
    if (!settings.durable) settings.delivery_threads = 0;
  }

  HostActors settings;
  HostLoad load;
  HostCondition condition;
  HostMeter meter;
  // Counts the times that crashes had confined the type's messages to one host.
  uint64_t confinements_ended = 0;
};

// Refers to an activation and its host, until the activation is erased.
struct HostedActor {
  Activation* activation = nullptr;  // null: there is no such actor
  HostedType* type = nullptr;

  Activation* operator->() const { return activation; }
  explicit operator bool() const { return activation != nullptr; }
};

// How far an actor is with its batch of calls or messages. Batches keeps it.
struct BatchStatus {
  enum class Stage : uint8_t {
    kNone,
    kRunning,
    kWaitingToSave,
    kSaving,
    kConfirming,
  };

  Stage stage = Stage::kNone;
  bool deferred = false;  // it waits for its turn to run calls
  bool starved = false;   // its last batch got no thread in time
  bool has_object = false;
  bool started = false;  // a batch has run
  raft::Time last_start;
  raft::Time last_run;    // when its last batch returned
  raft::Duration earned;  // see HostLoad::BatchTime

  // Whether the actor could start a batch, or its stop hook.
  bool IsFree(const Activation& actor) const {
    return actor.phase == Activation::Phase::kActive && stage == Stage::kNone;
  }
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_HOSTED_ACTOR_H_

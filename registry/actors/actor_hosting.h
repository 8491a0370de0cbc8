// ActorHosting runs the actors of one program, and sees their state only as
// bytes. It decides what each actor does next, and leaves the rest to its
// parts:
//
//   Activations     the life of an actor and of its name
//   CallQueues      calls, from arrival to response
//   ParkedPolls     the polls of subscribers
//   Batches         turns, objects and saves
//   Confirmations   the check that follows a batch of reads
//   Deliveries      durable messages
//   HostCondition   the health of each host, and its reports
//   HostLoad        the counts and times of each host
//   HostMeter       its busiest and slowest keys, for `registryctl top`
//
// Guarantees for durable actors:
//   - A response is sent after its batch is committed. For a batch of reads, a
//     cluster read that starts after the handlers have run confirms the token.
//   - An activation that does not know the result of a save ends.
//
// Volatile actors are not saved, and run only while the lease is valid.
#ifndef RAREGISTRY_REGISTRY_ACTORS_ACTOR_HOSTING_H_
#define RAREGISTRY_REGISTRY_ACTORS_ACTOR_HOSTING_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "registry/actors/activations.h"
#include "registry/actors/batches.h"
#include "registry/actors/call_queues.h"
#include "registry/actors/confirmations.h"
#include "registry/actors/deliveries.h"
#include "registry/actors/parked_polls.h"

namespace raregistry::registry {

class ActorHosting {
 public:
  using Env = ActorEnvironment;

  void AddHost(const HostActors& settings);
  // The host must have no activations.
  void RemoveHost(ActorHostId host);
  void SetAccepting(ActorHostId host, bool accepting) {
    deliveries_.SetAccepting(host, accepting);
  }
  void OnHostList(ActorHostId host, HostList list, const Pid& own, Env* env);

  // Responds with kReplied once the name is registered, and with kRetry if it
  // is held already. After any other outcome, the caller tries another host.
  void Activate(ActorHostId host, const ActorHeader& header,
                const CallTicket& ticket, Env* env);
  void OnRequest(const CallTicket& ticket, const Pid& process,
                 ActorHeader header, std::string text, Env* env);
  // Lets the current batch finish, unless the reason is kLost.
  void Stop(ActivationId id, ActorStopReason reason, Env* env);
  void Drain(ActorHostId host) { activations_.Drain(host); }
  void OnBatchRun(BatchRun&& run, Env* env);
  void OnStopRun(ActivationId id);
  void OnHandlersSeen(const HandlersSeen& seen, Env* env);
  void OnCongestion(CallerCongested change, Env* env);
  void OnResponse(ClusterResponse&& response, Env* env);
  // The time or a session has changed.
  void OnTick(Env* env);
  // Sends the commands that waited for a limit. It ends every step.
  void Settle(Env* env);
  raft::Time NextDeadline(const Env& env) const;

  const Activations& activations() const { return activations_; }
  const HostedType& type(ActorHostId host) const { return types_.at(host); }
  HostMeter& meter(ActorHostId host) { return types_.at(host).meter; }
  // Whether a drain has reached all actors, and has destroyed their objects.
  bool HasStopped(ActorHostId host) const {
    return batches_.objects(host) == 0 && activations_.HasDrained(host);
  }
  std::vector<MethodCounts> CountsOf(ActorHostId host) const;
  size_t objects_in(uint32_t session) const;
  size_t entries() const;

 private:
  friend class HostAudit;  // for sim/contracts

  HostedActor Find(ActivationId id);
  // An actor that has lost its name ignores the responses that it was waiting
  // for.
  HostedActor FindAt(ActivationId id, BatchStatus::Stage stage);
  Deliveries::Context Parts(Env* env) {
    return {activations_, calls_, batches_, *env};
  }
  // Starts the actor's next batch or its stop. It may erase the activation.
  void Advance(HostedActor actor, Env* env);
  // If the actor is stopping, a caller now waits for its name to be released.
  void HurryStop(HostedActor actor, Env* env);
  void Follow(HostedActor actor, Deliveries::Next next, Env* env);
  void StartCalls(HostedActor actor, Env* env);
  void ServePolls(Env* env);
  void Save(HostedActor actor, Env* env);
  void OnSaved(HostedActor actor, const CallResult& result, Env* env);
  void OnSaveRefused(HostedActor actor, const CallResult& result, Env* env);
  void Complete(HostedActor actor, Env* env);
  void OnNameResponse(ClusterResponse* response, Env* env);
  void OnDeliveryResponse(ClusterResponse* response, Env* env);
  void OnBroken(HostedActor actor, const std::string& why, Env* env);
  void StopAll(ActorHostId host, ActorStopReason reason, Env* env);
  bool IsIdle(const Activation& actor);
  Activations::Predicate MayMakeRoom(raft::Time now);
  bool EvictIdleActor(ActorHostId host, Env* env, bool unwatched = false);
  void ReleaseBlockedActors(const HandlersSeen& seen, Env* env);

  std::map<ActorHostId, HostedType> types_;
  Activations activations_;
  CallQueues calls_;
  ParkedPolls polls_;
  Batches batches_;
  Confirmations confirmations_;
  Deliveries deliveries_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_ACTOR_HOSTING_H_

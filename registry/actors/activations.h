// Activations keeps the life of each actor of a program: it registers the name,
// decides when the actor is idle or may be evicted, and releases the name.
//
//   WaitingToRegister -> Registering -> Loading -> Active -> Stopping ->
//   Releasing
//
// The state is loaded after the name is registered, so that it includes every
// write of an earlier activation. Volatile actors skip loading.
#ifndef RAREGISTRY_REGISTRY_ACTORS_ACTIVATIONS_H_
#define RAREGISTRY_REGISTRY_ACTORS_ACTIVATIONS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/node_hash_map.h"
#include "registry/actors/actor_environment.h"

namespace raregistry::registry {

// A new activation waits at least this long for its first request.
inline constexpr raft::Duration kFirstRequestWait = raft::Millis(2'000);

// Only Activations changes these fields, except through RequestStop.
struct Activation {
  enum class Phase : uint8_t {
    kWaitingToRegister,
    kRegistering,
    kLoading,
    kActive,
    kStopping,
    kReleasing,
  };

  ActivationId id;
  ActorHostId host;
  std::string key;
  bool durable = false;
  bool last_resort = false;  // all hosts had refused it
  raft::Time stays_until;    // although another host has the called method
  Phase phase = Phase::kWaitingToRegister;
  SessionId session;  // 0: the name was certainly not registered
  Revision token;
  std::optional<ActorStopReason> stop;
  bool pinned = false;  // see Activations::Pin
  bool released_early = false;
  bool awaited = false;  // see Activations::NoteAwaited
  bool stop_deferred = false;
  bool release_sent = false;
  raft::Time idle_at;
  raft::Time idle_check;  // its entry in Activations::idle_checks_
  raft::Time verify_at;
  raft::Time began;  // when it got its name
  std::vector<CallTicket> activators;

  Pid process() const { return {session, id.value()}; }
  bool IsHolderIn(const CallResult& lookup) const;
  // The actor stops after its current batch. The first reason counts.
  void RequestStop(ActorStopReason reason) { stop = stop.value_or(reason); }
};

class Activations {
 public:
  using Env = ActorEnvironment;
  using Keys = std::map<std::string, ActivationId>;
  using Predicate = std::function<bool(const Activation&)>;

  static uint32_t SessionOf(bool durable) {
    return durable ? kHostSession : kVolatileSession;
  }

  void AddHost(const HostActors& settings);
  // The host must have no activations.
  void RemoveHost(ActorHostId host) { hosts_.erase(host); }
  // Returns nullptr if there is no such activation.
  Activation* Find(ActivationId id);
  const Keys& keys(ActorHostId host) const { return hosts_.at(host).keys; }

  // Starting. Add assigns the ID. In the phase kRegistering, the caller itself
  // registers the name, and then calls Begin or OnNotRegistered.
  Activation* Add(Activation actor, Env* env);
  // Responds to a request to activate an actor that exists.
  void Join(Activation* actor, const CallTicket& ticket, bool has_object,
            Env* env);
  void SendRegistrations(Env* env);
  // Returns whether the actor has its name. If not, it must stop as lost.
  bool OnRegistered(Activation* actor, const CallResult& result, Env* env);
  void Begin(Activation* actor, SessionId session, Revision token, Env* env);
  void OnNotRegistered(Activation* actor, Error error, CallOutcome outcome,
                       const std::string& text, Env* env);
  static void OnLoaded(Activation* actor) {
    actor->phase = Activation::Phase::kActive;
  }
  // Looks the name up, to learn whether an operator has removed it.
  void Verify(const Activation& actor, Env* env) const;
  void VerifyIfDue(Activation* actor, Env* env) const;
  // Whether the session has lost or gained its lease since the last call.
  bool LeaseChanged(uint32_t session, const Env& env);

  // Choosing the actors that stop. These functions return nullptr for none.
  void NoteUsed(Activation* actor, const Env& env);
  Activation* NextIdle(const Predicate& is_idle, const Env& env);
  Activation* FindEvictable(ActorHostId id, const Predicate& may_stop,
                            const Env& env);
  // Returns some of the actors that have been unused for longest.
  std::vector<Activation*> LongestUnused(const Predicate& may_stop,
                                         const Env& env);
  // A drain stops a few actors at a time. The others serve until their turn,
  // because no other host can take an actor whose name is still held.
  void Drain(ActorHostId host);
  // `stopping` is the number of the host's outstanding stop hooks.
  Activation* NextToDrain(ActorHostId id, size_t stopping, const Env& env);
  bool HasDrained(ActorHostId id) const;

  // Stopping. Finish follows Stop once the actor has no work, and again once
  // its object is destroyed. It may erase the activation.
  static void Stop(Activation* actor, ActorStopReason reason, Env* env);
  void Finish(Activation* actor, bool has_object);
  // A caller waits for this stopping actor, so it goes before the others.
  void NoteAwaited(Activation* actor);
  // A queue of the actors whose stop hooks wait for those of others.
  void DeferStop(Activation* actor);
  Activation* NextDeferredStop(ActorHostId id);
  // The name of a pinned actor is not released.
  void Pin(Activation* actor, bool pinned);
  // Releases the name of a lost actor whose stop hook is still outstanding.
  // Returns false if that was done before.
  static bool ReleaseEarly(Activation* actor, Env* env);
  // Releases a name that may have been registered without an activation.
  void ReleaseOrphan(const Pid& process, Env* env);
  void SendReleases(Env* env);
  void OnReleased(ActivationId id, const CallResult& result, const Env& env);
  std::vector<ActivationId> TakeErased() { return std::exchange(erased_, {}); }

  raft::Time NextDeadline(const Env& env) const;
  bool IsSelfCall(const StartMessage& call) const;
  // Whether the process is an actor of a host that is draining.
  bool IsDraining(const Pid& process) const;
  std::optional<uint32_t> SessionHolding(const std::string& type,
                                         const std::string& key,
                                         Revision token) const;
  size_t entries() const {
    return actors_.size() + idle_checks_.size() + to_register_.size();
  }

 private:
  friend class HostAudit;  // for sim/contracts

  struct Host {
    std::string type;
    bool durable = false;
    raft::Duration idle;
    uint64_t max_active = 0;
    Keys keys;
    std::optional<std::string> drain_cursor;  // the last key that was stopped
    std::string eviction_cursor;
    std::list<ActivationId> to_stop;
  };

  void SetIdleTime(Activation* actor, raft::Duration time, const Env& env);
  void QueueRelease(const Activation& actor);
  void Erase(Activation* actor);

  std::map<ActorHostId, Host> hosts_;
  absl::node_hash_map<uint64_t, Activation> actors_;  // never iterated
  std::set<std::pair<raft::Time, ActivationId>> idle_checks_;
  std::list<ActivationId> to_register_;
  size_t registering_ = 0;
  std::list<ActivationId> to_release_;
  size_t releasing_ = 0;
  std::vector<ActivationId> erased_;
  std::array<SessionId, 3> leased_ = {};  // 0 without a valid lease
  // Sessions that may hold a name without an activation, because a command had
  // an unknown result.
  std::array<SessionId, 3> may_have_orphans_ = {};
  bool releases_orphan_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_ACTIVATIONS_H_

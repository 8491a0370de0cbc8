// Activations runs the actors of one program. It sees their state only as
// bytes.
//
//   Registering -> Loading -> Idle -> Running -> Saving or Confirming -> Idle
//                              '-> Stopping -> Releasing
//
// Guarantees for durable actors:
//   - The state is loaded after the name is registered, and saved with the
//     name's token, so that no write of another activation is lost.
//   - A response is sent after its batch is committed. For a batch of reads, a
//     cluster read that starts after the handlers have run confirms the token.
//   - An activation that does not know the result of a save ends.
//   - A message is removed by the save that stores its effect.
//
// Volatile actors skip loading and saving, and run only while the lease is
// valid.
#ifndef RAREGISTRY_REGISTRY_ACTORS_ACTIVATIONS_H_
#define RAREGISTRY_REGISTRY_ACTORS_ACTIVATIONS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "registry/actors/actor_environment.h"
#include "registry/actors/host_list.h"
#include "registry/calls/run_times.h"

namespace raregistry::registry {

class Activations {
 public:
  using Env = ActorEnvironment;
  using Keys = std::map<std::string, ActivationId>;

  void AddHost(const HostActors& settings);
  // The host must have no activations.
  void RemoveHost(ActorHostId host) { hosts_.erase(host); }

  // Responds with kReplied once the name is registered, and with kRetry if it
  // is held already. After any other outcome, the caller tries another host.
  void Activate(ActorHostId id, const ActorHeader& header,
                const CallTicket& ticket, Env* env);
  void OnRequest(const CallTicket& ticket, const Pid& process,
                 ActorHeader header, std::string text, Env* env);
  // Lets the current batch finish, unless the reason is kLost.
  void Stop(ActivationId id, ActorStopReason reason, Env* env);
  // Stops the host's actors a few at a time. The others serve until their turn,
  // because no other host can take an actor whose name is still held.
  void Drain(ActorHostId host);
  void OnBatchRun(BatchRun&& run, Env* env);
  void OnStopRun(ActivationId id);
  void OnHandlersSeen(const HandlersSeen& seen, Env* env);
  void OnCongestion(CallerCongested change, Env* env);
  void OnHostList(ActorHostId id, HostList list, const Pid& own, Env* env);
  void OnResponse(ClusterResponse&& response, Env* env);
  void OnDeliveryResponse(ClusterResponse&& response, Env* env);
  // Only a host that accepts activations takes messages.
  void SetAccepting(ActorHostId id, bool accepting) {
    hosts_.at(id).intake.accepting = accepting;
  }
  // The time or a session has changed.
  void OnTick(Env* env);
  // Sends the commands that waited for a limit. It ends every step.
  void Settle(Env* env);
  raft::Time NextDeadline(const Env& env) const;

  const Keys& keys(ActorHostId host) const { return hosts_.at(host).keys; }
  // Whether a drain has reached all actors, and has destroyed their objects.
  bool HasStopped(ActorHostId id) const;
  size_t objects_in(uint32_t session) const;
  bool IsSelfCall(const StartMessage& call) const;
  // Whether the process is an actor of a host that is draining.
  bool IsDraining(const Pid& process) const;
  // Whether the host is volatile, and another host of its type is durable.
  bool IsOutranked(ActorHostId id) const { return hosts_.at(id).outranked; }
  // A volatile host must know that it is not outranked.
  bool MayServe(ActorHostId id) const;
  HostHealth HealthOf(ActorHostId id) const;
  std::vector<MethodCounts> CountsOf(ActorHostId id) const;
  std::optional<uint32_t> SessionHolding(const std::string& type,
                                         const std::string& key,
                                         Revision token) const;
  size_t entries() const {
    return hosts_.size() + actors_.size() + idle_checks_.size() +
           queue_checks_.size() + to_register_.size() + to_save_.size() +
           saves_.size() + deliveries_.size() + groups_.size();
  }

 private:
  // How often a busy volatile actor checks that no operator has removed its
  // name.
  static constexpr raft::Duration kVerifyInterval = raft::Millis(2'000);

  static constexpr std::string_view kHostStuck =
      "the handlers on all threads of the host are slow or hang";

  struct Method {
    MethodCounts counts;
    bool read_only = false;
    RunTimes times;
  };
  // Why the host leaves a key to other hosts for a while.
  struct Declined {
    raft::Time until;
    std::string why;
    bool lacks_method = false;
  };
  struct ReportLimit {
    raft::Time resets;
    uint32_t sent = 0;
    uint64_t omitted = 0;
  };
  // How a host gets deliveries. It has one Due or Take outstanding at most.
  struct Intake {
    bool accepting = false;
    bool asking = false;
    bool own_only = false;  // it had no room for an actor of the last offer
    bool cluster_full = false;
    raft::Time ask_at;
    std::vector<ActivationId> taking;  // as in the Take; 0: only closes
    std::set<ActivationId> open;       // the actors that have a delivery
    size_t behind_calls = 0;           // of those, at the last check
    size_t threads = 0;                // that deliveries use or have reserved
    std::list<ActivationId> waiting;   // for a thread
    raft::Time check_at = raft::Time::Never();
  };
  struct HostedType {
    HostActors settings;
    uint32_t session = 0;  // the number of the session that holds the names
    Keys keys;
    size_t objects = 0;
    size_t running = 0;                       // outstanding RunBatch effects
    std::list<ActivationId> deferred;         // because of batches_max
    size_t stopping = 0;                      // outstanding RunStop effects
    std::optional<std::string> drain_cursor;  // the last key that was stopped
    std::string eviction_cursor;
    std::vector<Method> methods;  // sorted; the first stands for unknown ones
    RunTimes commits;
    raft::Time overloaded_until;  // calls were late for lack of a thread
    HostList peers;               // the other hosts that take actors
    bool knows_peers = false;
    bool outranked = false;
    bool stuck = false;
    // The methods whose waiting handlers use up batches_max.
    std::set<size_t> blocking;
    raft::Time inspect_at = raft::Time::Never();
    std::set<std::string> failed_starts;  // keys, since the last good start
    raft::Time forgiven_at = raft::Time::Never();  // `failed_starts`
    std::map<std::string, Declined> declined;
    raft::Time prune_at = raft::Time::Never();  // `declined`
    std::map<ActorReport::Kind, ReportLimit> reports;
    std::vector<ActivationId> to_confirm;
    raft::Time confirm_at;  // not before
    Intake intake;
  };
  struct Request {
    CallTicket ticket;
    ActorRequest call;
    uint32_t slot = 0;
    bool retry = false;
    uint64_t round = 0;
    raft::Time arrived;
    ActorHostId host;
    size_t method = 0;   // in HostedType::methods
    bool alone = false;  // the cluster has refused its batch
    ActorResult result;
  };
  using Requests = std::list<Request>;
  // The first refused request of a connection's newest refused round.
  struct Refusal {
    uint64_t round = 0;
    uint64_t request = 0;
  };
  enum class Phase : uint8_t {
    kWaitingToRegister,
    kRegistering,
    kLoading,
    kIdle,
    kRunning,
    kWaitingToSave,
    kSaving,
    kConfirming,
    kStopping,
    kReleasing,
  };
  struct Delivery {
    enum class Stage : uint8_t {
      kTaking,
      kReading,
      kWaiting,  // for its turn and a thread
      kRunning,
      kSaving,
      kEnding,  // it returns the messages that have not run
    };
    Stage stage = Stage::kTaking;
    raft::Time since;
    bool has_thread = false;
    bool listed = false;  // in Intake::waiting
    bool singly = false;  // the cluster has refused a batch of it
    std::vector<SharedMessage> messages;   // that are still taken
    std::set<std::string> changed_timers;  // by calls
    std::vector<ActorResult> results;      // of the first messages
  };
  struct Actor {
    ActivationId id;
    ActorHostId host;
    std::string key;
    SessionId session;  // 0: the name was certainly not registered
    bool durable = false;
    Phase phase = Phase::kWaitingToRegister;
    bool has_object = false;
    bool broken = false;
    bool deferred = false;  // it is in HostedType::deferred
    bool nested =
        false;           // a nested call has arrived since it last had no calls
    bool dirty = false;  // the object may differ from `state`
    std::optional<ActorStopReason> stop;
    Revision token;
    SharedText state;       // committed
    SharedText next_state;  // of the batch; null: unchanged
    Revision modified;      // of the record with `state`
    raft::Time idle_at;
    raft::Time idle_check;  // its entry in idle_checks_
    raft::Time verify_at;
    raft::Time queue_check = raft::Time::Never();  // its entry in queue_checks_
    raft::Time last_start;                         // of a batch
    raft::Time last_run;       // when its last batch returned
    bool started = false;      // a batch has run
    bool last_resort = false;  // all hosts had refused it
    bool starved = false;      // its last batch got no thread in time
    bool released_early = false;
    bool has_delivery = false;  // in deliveries_
    bool delivered_last = false;
    raft::Time stays_until;    // although another host has the called method
    raft::Time reported_hung;  // the start of that handler
    std::vector<CallTicket> activators;
    Requests queue;
    Requests batch;
    std::map<ConnectionId, Refusal> refusals;

    Pid process() const { return {session, id.value()}; }
    // A new activation first gets time to receive its call.
    bool CanMakeRoom(raft::Time now) const {
      return durable && (has_object || now >= verify_at) && IsIdle();
    }
    bool IsIdle() const {
      return phase == Phase::kIdle && queue.empty() && !has_delivery;
    }
  };

  // activations.cc: the lifecycle.
  Actor* Find(ActivationId id);
  void Advance(Actor* actor, Env* env);  // may erase the actor
  void OnRegistered(Actor* actor, const CallResult& result, Env* env);
  void OnLoaded(Actor* actor, CallResult* result, Env* env);
  void BeginActivation(Actor* actor, SessionId session, Revision token,
                       Env* env);
  void StopWhenIdleFor(Actor* actor, raft::Duration time, Env* env);
  void StopAll(ActorHostId host, ActorStopReason reason, Env* env);
  void ContinueDrain(HostedType* host, Env* env);
  void MakeRoom(Env* env);
  void SendReleases(Env* env);
  void Release(Actor* actor);
  void Erase(Actor* actor);
  void ReleaseOrphan(const Pid& process, Env* env);
  static void AnswerActivators(Actor* actor, CallOutcome outcome,
                               const std::string& text, Env* env);

  // activation_confirmations.cc: whether actors still hold their names.
  static bool StillHolds(const Actor& actor, const CallResult& lookup);
  Actor* FindConfirming(ActivationId id);
  void SendConfirmations(HostedType* host, Env* env);
  void ConfirmAlone(const Actor& actor, Env* env);
  void OnGroupConfirmed(uint64_t group, const CallResult& result, Env* env);

  // activation_batches.cc: requests, batches and commits.
  void FormBatch(Actor* actor, Env* env);
  void StartBatch(Actor* actor, Env* env);
  RunBatch BeginRun(Actor* actor, Env* env);
  bool EndRun(Actor* actor, const BatchRun& run, Env* env);
  bool Defer(Actor* actor);
  void StartDeferred(HostedType* host, Env* env);
  void SendSave(Actor* actor, Env* env);
  static void SetNextState(const Actor& actor, const Env& env,
                           SaveRecord* save);
  void OnSaveRefused(Actor* actor, const CallResult& result, Env* env);
  void Requeue(Actor* actor, Requests::iterator first, Env* env);
  void OnSaved(Actor* actor, const CallResult& result, Env* env);
  void OnConflict(Actor* actor, const std::vector<CallConflict>& conflicts,
                  Env* env);
  void CompleteBatch(Actor* actor, Env* env);
  void Answer(Requests* list, Requests::iterator request, CallOutcome outcome,
              std::string text, Env* env);
  void AnswerAll(Requests* list, CallOutcome outcome, const std::string& text,
                 Env* env);
  static void NoteRefusal(Actor* actor, const Request& request);
  static bool FollowsRefusal(const Actor& actor, const Request& request);

  // activation_taking.cc: how a host gets messages.
  void AskForVersion(Env* env);
  void AskForDeliveries(HostedType* host, Env* env);
  void OnDue(HostedType* host, CallResult* result, Env* env);
  // Returns 0 if the host cannot take the actor now.
  ActivationId PrepareTaking(HostedType* host, const DueActor& due, Env* env);
  void OnTaken(HostedType* host, const CallResult& result, Env* env);
  void PauseTaking(HostedType* host, const CallResult& result, Env* env);

  // activation_deliveries.cc: how an actor runs and commits its messages.
  void OnDeliveryRead(Actor* actor, CallResult* result, Env* env);
  bool StartDelivery(Actor* actor, Env* env);
  void GrantThreads(HostedType* host, Env* env);
  void CheckDeliveries(HostedType* host, Env* env);
  void OnDeliveryRun(Actor* actor, BatchRun&& run, Env* env);
  MessageChanges ChangesOf(const Actor& actor) const;
  void OnDeliverySaved(Actor* actor, Env* env);
  void OnDeliveryRefused(Actor* actor, const CallResult& result, Env* env);
  void FailDelivery(Actor* actor, const std::string& why, Env* env);
  void EndDelivery(Actor* actor, MessageChanges changes, Env* env);
  void CloseDelivery(Actor* actor);
  void ReturnThread(Actor* actor);
  void NoteResults(const Actor& actor, Env* env);
  // Returns nullptr unless the actor has a delivery at this stage.
  Delivery* DeliveryAt(const Actor& actor, Delivery::Stage stage);

  // activation_overload.cc: what gives way when there is too much work.
  raft::Time LatestStart(const Request& request, raft::Time now) const;
  raft::Duration BatchTime(const Actor& actor, raft::Time now) const;
  std::string_view WhyLate(const Actor& actor, const Request& request,
                           raft::Time now) const;
  void CheckQueueBy(Actor* actor, raft::Time time);
  void CheckQueues(Env* env);
  void ShedQueue(Actor* actor, Env* env);
  bool EvictIdleActor(HostedType* host, Env* env);

  // activation_health.cc: broken hosts, reports and counts.
  static size_t FindMethod(const HostedType& host, const std::string& name);
  // Returns an empty string if the host may activate the actor.
  std::string WhyRefused(HostedType* host, const ActorHeader& header, Env* env);
  static void Decline(HostedType* host, const std::string& key,
                      Declined declined);
  bool MovesForMethod(Actor* actor, const Request& request, Env* env);
  static void NoteFailedStart(HostedType* host, const std::string& key,
                              const Env& env);
  void OnBroken(Actor* actor, const std::string& why, Env* env);
  void OnHandled(const Actor& actor, const Request& request, Env* env);
  static void InspectSoon(HostedType* host, const Env& env);
  static void CheckHealth(HostedType* host, Env* env);
  void ReleaseBlockedActors(HostedType* host, const HandlersSeen& seen,
                            Env* env);
  void PassBlockedHandlers(HostedType* host, const HandlersSeen& seen,
                           Env* env);
  bool Report(ActorReport report, Env* env);
  void Count(const Request& request, CallOutcome outcome, raft::Time now);

  std::map<ActorHostId, HostedType> hosts_;
  std::map<ActivationId, Actor> actors_;
  std::map<ActivationId, Delivery> deliveries_;
  raft::Time version_check_at_;  // Never while one is outstanding
  std::set<std::pair<raft::Time, uint64_t>> idle_checks_;
  std::set<std::pair<raft::Time, uint64_t>> queue_checks_;
  // The actors that have requests from each congested connection.
  std::map<ConnectionId, std::set<ActivationId>> congested_;
  std::list<ActivationId> to_register_;
  size_t registering_ = 0;
  std::list<ActivationId> to_release_;
  size_t releasing_ = 0;
  std::list<ActivationId> to_save_;
  std::map<uint64_t, size_t> saves_;  // the size of each outstanding save
  size_t save_bytes_ = 0;
  // The actors of each outstanding CountHeld, by the first of them.
  std::map<uint64_t, std::vector<ActivationId>> groups_;
  size_t queued_bytes_ = 0;
  std::array<SessionId, 3> leased_ = {};  // 0 without a valid lease
  // Sessions that may hold a name without an activation, because a command had
  // an unknown result.
  std::array<SessionId, 3> may_have_orphans_ = {};
  bool releases_orphan_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_ACTIVATIONS_H_

// CallQueues holds each call to a hosted actor from its arrival until its
// response. It groups the calls into batches, refuses those that are late, and
// keeps each caller's calls in order.
#ifndef RAREGISTRY_REGISTRY_ACTORS_CALL_QUEUES_H_
#define RAREGISTRY_REGISTRY_ACTORS_CALL_QUEUES_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/node_hash_map.h"
#include "registry/actors/hosted_actor.h"
#include "registry/actors/thread_shares.h"

namespace raregistry::registry {

class CallQueues {
 public:
  using Env = ActorEnvironment;
  // What must happen before the responses of a batch are sent.
  enum class Commit : uint8_t { kNothing, kInMemory, kConfirm, kSave };

  // Queues or refuses a call. Returns false if the call was not examined.
  bool Add(HostedActor actor, const CallTicket& ticket, ActorHeader header,
           std::string text, Env* env);
  // Forgets an actor that has no calls.
  void Remove(ActivationId id);
  bool HasQueued(ActivationId id) const;
  // Like HasQueued, but ignores the reads of subscriptions.
  bool HasQueuedCall(ActivationId id);
  // Returns nullopt if no call is queued.
  std::optional<WaitingCall> Peek(HostedActor actor, raft::Time now);

  // Moves calls from the queue to the batch. Returns whether it found any.
  bool FormBatch(HostedActor actor, const BatchStatus& status, Env* env);
  // Adds the batch's calls to `run`, and sets its time.
  void Describe(HostedActor actor, const Env& env, RunBatch* run);
  // Takes the results of the first calls, and queues the others again. Returns
  // nullopt if the batch has been answered meanwhile.
  std::optional<Commit> OnRun(HostedActor actor,
                              std::vector<ActorResult> results, Env* env);
  void Requeue(ActivationId id, Env* env);
  // Adds the receipts and the messages of the batch's writes.
  void AddToSave(ActivationId id, SaveRecord* save);
  void AddChangedTimers(ActivationId id, std::set<std::string>* timers);
  // Each of these three leaves the batch empty.
  void OnSaveRefused(HostedActor actor, const CallResult& result, Env* env);
  void OnConflict(HostedActor actor, const std::vector<CallConflict>& conflicts,
                  Env* env);
  void Complete(HostedActor actor, Env* env);
  void RefuseBatch(HostedActor actor, CallOutcome outcome,
                   const std::string& text, Env* env);
  void RefuseQueue(HostedActor actor, CallOutcome outcome,
                   const std::string& text, Env* env);

  // Returns the actors whose calls have waited for this connection.
  std::set<ActivationId> OnCongestion(CallerCongested change);
  // Returns an actor that needs Check now, or 0.
  ActivationId NextCheck(raft::Time now);
  // Refuses late calls, and recalls a batch that got no thread in time.
  void Check(HostedActor actor, const BatchStatus& status, Env* env);
  raft::Time NextDeadline() const {
    return checks_.empty() ? raft::Time::Never() : checks_.begin()->first;
  }
  size_t entries() const { return calls_of_.size() + checks_.size(); }

 private:
  friend class HostAudit;  // for sim/contracts

  struct Request {
    CallTicket ticket;
    ActorRequest call;
    uint32_t slot = 0;
    bool retry = false;
    uint64_t round = 0;
    raft::Time arrived;
    size_t method = 0;   // see HostLoad::FindMethod
    bool alone = false;  // the cluster has refused its batch
    ActorResult result;

    raft::Time LatestStart(const HostLoad& load, const ActorTimes& times,
                           raft::Time now) const {
      return load.LatestStart(method, times.Find(method), arrived,
                              call.deadline, now);
    }
    // The reads of all subscriptions count as those of one caller.
    SessionId caller() const {
      return ticket.connection == Env::kOwnConnection ? SessionId()
                                                      : call.session;
    }
    HostMeter::Call Metered(HostedActor actor) const {
      const bool polls = ticket.connection == Env::kOwnConnection;
      return {actor->key, call.method,
              polls ? HostMeter::kSubscriptions
                    : CallSource::Program(call.session.value())};
    }
  };
  using Requests = std::list<Request>;
  // The first refused request of a connection's newest refused round.
  struct Refusal {
    uint64_t round = 0;
    uint64_t request = 0;
  };
  struct Calls {
    Requests queue;
    Requests batch;
    std::map<ConnectionId, Refusal> refusals;
    ActorTimes times;
    size_t bytes = 0;     // its part of queued_bytes_
    bool nested = false;  // a nested call arrived since the queue was empty
    raft::Time check = raft::Time::Never();  // its entry in checks_
  };

  void NoteRefusal(HostedActor actor, const Request& request);
  static bool FollowsRefusal(const Calls& calls, const Request& request);
  static raft::Duration BatchTime(raft::Duration time, const Requests& batch,
                                  raft::Time now);
  static bool MovesForMethod(HostedActor actor, const Calls& calls,
                             const Request& request, raft::Time now);
  void RequeueFrom(ActivationId id, Requests::iterator first, Env* env);
  void Answer(HostedActor actor, Requests* list, Requests::iterator request,
              CallOutcome outcome, std::string text, Env* env);
  void CheckBy(ActivationId id, Calls* calls, raft::Time time);
  void Shed(HostedActor actor, const BatchStatus& status, Env* env);
  std::string_view WhyLate(HostedActor actor, const BatchStatus& status,
                           const Request& request, raft::Time now);
  Calls& Of(ActivationId id) { return calls_of_[id.value()]; }
  // An actor that gets only messages needs no entry.
  Calls* Find(ActivationId id) {
    const auto found = calls_of_.find(id.value());
    return found == calls_of_.end() ? nullptr : &found->second;
  }

  absl::node_hash_map<uint64_t, Calls> calls_of_;
  std::set<std::pair<raft::Time, ActivationId>> checks_;
  // The actors that have requests from each congested connection.
  std::map<ConnectionId, std::set<ActivationId>> congested_;
  Requests spare_;  // empty nodes for the next calls
  size_t queued_bytes_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_CALL_QUEUES_H_

// ParkedPolls is the hosting side of subscriptions (subscriptions.h). Polls
// with equal method and request share one read in the actor's queue of calls.
// A poll that already has the read's response stays parked, outside that queue,
// and each change of the state queues the read again.
//
// A read answers only the polls that arrived before it was queued. Otherwise a
// new subscriber could miss a write that was acknowledged before it subscribed.
#ifndef RAREGISTRY_REGISTRY_ACTORS_PARKED_POLLS_H_
#define RAREGISTRY_REGISTRY_ACTORS_PARKED_POLLS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "registry/actors/call_queues.h"
#include "registry/actors/hosted_actor.h"

namespace raregistry::registry {

class ParkedPolls {
 public:
  using Env = ActorEnvironment;

  // `header` has a poll.
  void Add(HostedActor actor, const CallTicket& ticket, ActorHeader header,
           std::string text, Env* env);
  // A write of the actor has taken effect.
  void OnChange(ActivationId id);
  void OnCongestion(CallerCongested change);
  // Answers the polls of the reads that have finished (Env::own_answers).
  void OnReads(Env* env);
  // Refuses the polls of an actor that stops.
  void Remove(ActivationId id, const std::string& text, Env* env);

  // Returns an actor that needs Serve now, or 0.
  ActivationId NextDue(raft::Time now) const;
  // Queues the actor's reads that are due, and ends the waits that are over.
  void Serve(HostedActor actor, CallQueues* calls, Env* env);
  raft::Time NextDeadline() const {
    return due_.empty() ? raft::Time::Never() : due_.begin()->first;
  }

  // Stays true for a moment after the last poll, whose caller polls again.
  bool IsWatched(ActivationId id) const { return watched_.contains(id); }
  // `counts` is indexed by HostLoad's numbers.
  void Count(ActorHostId host, std::vector<MethodCounts>* counts) const;
  size_t entries() const { return watched_.size() + actor_of_read_.size(); }

 private:
  struct Poll {
    CallTicket ticket;
    uint64_t digest = 0;
    raft::Time wait_ends;
    bool covered = false;  // a read was queued after it had arrived
  };
  struct Read {
    size_t method = 0;      // see HostLoad::FindMethod
    uint64_t number = 0;    // 0: it is neither queued nor running
    uint64_t turn = 0;      // the lowest is queued first
    raft::Duration time;    // its share of Actor::queued_time
    bool stale = false;     // a poll or a change has come since it was queued
    bool urgent = false;    // one of those polls has no digest
    bool changed = false;   // a change has come since then
    raft::Time not_before;  // until then, all polls have a recent response
    std::map<SessionId, Poll> polls;
  };
  using Reads = std::map<std::pair<std::string, std::string>, Read>;
  struct Actor {
    ActorHostId host;
    Reads reads;            // by method and request
    raft::Time next_rerun;  // the earliest time for a read that is not urgent
    raft::Time next_expiry = raft::Time::Never();  // of a wait or of this entry
    raft::Time last_poll;                          // when it still had one
    raft::Time next_renewal;
    raft::Time crowded_until;  // it admits no new subscribers until then
    // Until when each response since the last change counts as recent.
    std::map<uint64_t, raft::Time> recent;  // by PollFingerprint
    raft::Time next_pruning;                // of `recent`
    raft::Duration queued_time;  // expected, of its queued and running reads
    raft::Time due = raft::Time::Never();  // its entry in due_
  };

  std::string WhyRefused(ActivationId id, const Reads::key_type& key,
                         const CallTicket& ticket, bool served,
                         const Env& env) const;
  static void NoteResponse(Actor* actor, uint64_t fingerprint, raft::Time now);
  void RenewIfFull(ActivationId id, raft::Time now);
  void OnRead(const AnswerMessage& answer, Env* env);
  void Queue(HostedActor actor, Reads::iterator entry, CallQueues* calls,
             Env* env);
  void EndWaits(Actor* actor, Env* env);
  void EraseIfUnused(Actor* actor, Reads::iterator entry, raft::Time now);
  void Schedule(ActivationId id, Actor* actor);

  std::map<ActivationId, Actor> watched_;
  std::map<uint64_t, ActivationId> actor_of_read_;
  std::set<std::pair<raft::Time, ActivationId>> due_;
  std::set<ConnectionId> congested_;
  uint64_t last_read_ = 0;
  size_t bytes_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_PARKED_POLLS_H_

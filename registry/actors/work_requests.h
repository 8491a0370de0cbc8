// WorkRequests decides when one host asks the leader for actors with due
// messages, and what it says about itself. The host has at most one Due or Take
// outstanding.
#ifndef RAREGISTRY_REGISTRY_ACTORS_WORK_REQUESTS_H_
#define RAREGISTRY_REGISTRY_ACTORS_WORK_REQUESTS_H_

#include <cstddef>
#include <vector>

#include "registry/actors/actor_environment.h"
#include "registry/actors/hosted_actor.h"

namespace raregistry::registry {

class WorkRequests {
 public:
  using Env = ActorEnvironment;

  // Only a host that accepts activations takes messages.
  void SetAccepting(bool accepting) { accepting_ = accepting; }
  bool MayAsk(const HostedType& type, const Env& env) const;
  // `room` is the number of deliveries that the host could start soon.
  void Ask(const HostedType& type, size_t room, Env* env);
  // Returns the offer, or nullptr if there is nothing to act on.
  std::vector<DueActor>* OnDue(HostedType* type, CallResult* result, Env* env);
  // The host had no room for an actor of the offer.
  void NoteFull() { own_only_ = true; }
  // The host has left an actor of the offer to another host.
  void NoteDeclined() { declined_ = true; }
  void NoteUselessOffer(raft::Time now);
  void Take(const HostedType& type, TakeMessages take, Env* env);
  void OnTaken(HostedType* type, const CallResult& result, Env* env);

  bool polled() const { return polled_; }  // the last request had no room
  // The last request was for more actors than the host has room for.
  bool asked_for_more() const { return asked_for_more_; }
  bool cluster_full() const { return cluster_full_; }
  // From one request for work until the deliveries of the next one are read.
  raft::Duration fetch_time() const {
    return raft::Duration(4 * round_trip_.value());
  }
  // How long a delivery may wait for a thread, and an actor for this host.
  raft::Duration patience() const { return kPatience + fetch_time().value(); }
  raft::Time NextDeadline(raft::Time now) const;

 private:
  void Pause(HostedType* type, const CallResult& result, Env* env);

  bool accepting_ = false;
  bool asking_ = false;
  bool own_only_ = false;
  bool polled_ = false;
  bool declined_ = false;
  bool asked_for_more_ = false;
  bool answered_ = false;  // its last request, with a usable time
  bool cluster_full_ = false;
  bool one_host_ = false;
  raft::Time ask_at_;
  raft::Time rests_until_;  // lets healthy hosts take what a failing one would
  raft::Time poll_at_ = raft::Time::Never();
  raft::Time sent_at_;         // of the last request
  raft::Duration round_trip_;  // a moving average
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_WORK_REQUESTS_H_

// Subscribers watches actors in one run of a HostingProgram, and checks both
// sides of subscriptions in that program.
//   watch_linearizable    each response is a committed state, no older than the
//                         last, and the first includes all that was committed
//                         before the subscription began
//   watch_ends_for_cause  a Write method gives no response, a Read method ends
//                         only by a denial, crashes during fresh polls or the
//                         exit, and nothing follows the end
//   watch_rechecks        a poll's wait ends within a lease of its lookup
//   watch_writes_nothing  no poll runs as a write, unless its host has library
//                         1.4, and a watched actor does not stop as idle
//   parked_is_current     a poll stays parked to the end only if its response
//                         includes all writes that its host has seen committed
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_SUBSCRIBERS_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_SUBSCRIBERS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "registry/program/program_link.h"
#include "sim/workloads/actors/hosting_context.h"
#include "sim/world/random.h"

namespace raregistry::sim {

class Subscribers {
 public:
  Subscribers(HostingContext* context, registry::ProgramLink* link,
              const registry::ProgramOptions& options);

  // Begins or ends subscriptions.
  void Act(Draws* draws);
  void UnsubscribeAll();
  // Follows each step of the program.
  void Observe(const registry::ProgramEvent& event,
               const registry::ProgramEffects& effects);
  // Describes a subscriber that lacks the current response, or is empty.
  std::string WhyBehind() const;

 private:
  struct Subscriber {
    uint64_t request = 0;  // see CallHistory::RequestOfWatch
    size_t version = 0;    // of the last response, or the least for the first
    std::optional<std::string> response;  // absent while it waits
  };
  struct HeldPoll {
    uint64_t request = 0;
    uint64_t digest = 0;
    registry::Pid actor;
  };
  using Ticket = std::pair<registry::ConnectionId, uint64_t>;

  void Subscribe(uint64_t request, registry::SubscriptionId leaving);
  void OnEvent(const registry::ProgramEvent& event);
  void OnResponse(const registry::ClientResponse& response);
  void OnChanged(const registry::SubscriptionChanged& changed,
                 registry::SubscriptionId id);
  void CheckResponse(Subscriber* subscriber, const std::string& response);
  void OnPollLink(const registry::ActorLinkEvent& event);
  void CheckPoll(const registry::SendActorRequest& send);
  void CheckParked(const HeldPoll& poll);
  void CheckHosting(const registry::ProgramEvent& event,
                    const registry::ProgramEffects& effects);
  bool MayWaitForVoter() const;
  void Fail(const char* checker, const std::string& text) const;

  HostingContext* const context_;
  registry::ProgramLink* const link_;
  const std::string name_;
  const raft::Duration lease_;
  const uint64_t crashes_max_;
  raft::Time now_;
  uint64_t last_id_ = 0;
  bool lost_a_host_ = false;  // a connection for polls has closed
  std::map<registry::SubscriptionId, Subscriber> subscribers_;
  std::map<registry::Pid, raft::Time> looked_up_;
  // The requests of the unanswered polls without a digest, by address and id.
  std::map<std::string, std::map<uint64_t, uint64_t>> fresh_;
  std::map<uint64_t, uint64_t> cut_off_;  // counts such polls, by request
  std::map<Ticket, HeldPoll> held_;
  std::map<std::string, size_t> saved_;  // the newest version of each key
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_SUBSCRIBERS_H_

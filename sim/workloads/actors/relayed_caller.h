// RelayedCaller calls durable actors as an HTTP client does: under a named
// session, through a relay, and again through another relay if the outcome is
// unknown. The hosting programs relay the calls, as nodes would, with the
// product's CallSessions. CallHistory checks that each call takes effect at
// most once.
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_RELAYED_CALLER_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_RELAYED_CALLER_H_

#include <string>
#include <vector>

#include "registry/http_api/call_sessions.h"
#include "sim/clients/request_program.h"
#include "sim/workloads/actors/hosting_program.h"

namespace raregistry::sim {

class RelayedCaller : public RequestProgram {
 public:
  RelayedCaller(HostingContext* context, Process process,
                std::vector<HostingProgram*> relays);
  void Count(Counters* counters) const override;

 private:
  void Act(Draws* draws);
  void Attempt();
  void Perform(registry::CallSessions::Step step);
  void OnResult(registry::Error error, const std::string& text);
  raft::Time Now() const {
    return raft::Time(context_->world->scheduler->now().value());
  }

  HostingContext* const context_;
  const std::vector<HostingProgram*> relays_;
  std::vector<registry::CallSessions> sessions_;  // one for each relay
  registry::CallIdentity identity_{.session_name = "relayed-caller"};
  // The current call.
  uint64_t call_ = 0;
  std::string key_;
  size_t relay_ = 0;
  int repeats_left_ = 0;
  bool loses_response_ = false;
  bool relaying_ = false;

  uint64_t repeats_succeeded_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_RELAYED_CALLER_H_

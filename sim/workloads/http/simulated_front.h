// SimulatedFront: the HTTP thread of one node. It runs the RequestDispatcher
// that ships, over a ClientLink to the cluster. It dies with its node, and has
// the faults of an actor too. Its rules:
//   hold_ends_in_time  A running node ends a `hold` before the lease of its own
//                      session expires, and within one lease after a named
//                      session has ended.
//   keeps_little       At the end, only event streams are left.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_SIMULATED_FRONT_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_SIMULATED_FRONT_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "registry/client/client_link.h"
#include "registry/http_api/dispatcher.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/http/http_context.h"

namespace raregistry::sim {

class SimulatedFront : public FaultyClient, private registry::RequestEntropy {
 public:
  SimulatedFront(HttpContext* http, Process process, uint32_t node);

  void Start() override;
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override;
  void Rest() override;
  // The client of a `hold` without a named session knows only that its
  // connection is open. So an open stream counts as the client assuming that it
  // holds the name. Behind a proxy, the client may not notice the close, and
  // relies on the name for the rest of its lease.
  void AddBeliefs(std::vector<Belief>* beliefs) const override;
  Finding Unsettled() override;
  void Count(Counters* counters) const override;
  void Crash(bool power, int64_t down_us) override;
  void Pause(int64_t length_us) override;

 private:
  struct Hold {
    registry::SessionId session;
    int64_t ttl_us = 0;
    std::optional<Belief> belief;
  };
  struct Served {
    registry::HttpTarget target;
    std::optional<Hold> hold;
    // Each part of a `hold` confirms a renewal that began after the part before
    // it. The arrival of the request counts as the first part.
    raft::Time last_part;
    raft::Time renewed;
    bool names_session() const {
      return target.path[1] == "sessions" ||
             target.parameters.contains("session");
    }
  };

  std::string NewNonce() override;
  Secret NewSecret() override;

  void Boot();
  void RunTurn();
  void OnMessage(const HttpMessage& message);
  void PerformEffects();
  void Perform(registry::StartClusterCall& effect);
  void Perform(registry::SendResponse& effect);
  void Perform(registry::BeginStream& effect);
  void Perform(registry::SendStreamPart& effect);
  void Perform(registry::EndStream& effect);
  void Perform(registry::DropRequest& effect);
  void Send(HttpMessage::Kind kind, HttpConnection connection,
            registry::HttpResponse response = {});
  void CheckHolds(bool after_turn) const;
  void KeepBeliefAfterClose(HttpConnection connection);

  HttpContext* const http_;
  ClientContext* const context_;
  const Process process_;
  const uint32_t node_;
  SimulatedProcess<registry::ClientLink> self_;
  std::unique_ptr<registry::RequestDispatcher> dispatcher_;
  std::map<HttpConnection, Served> served_;
  std::multimap<raft::Time, Belief> closed_holds_;     // By their lease's end.
  std::map<HttpConnection, raft::Time> slow_readers_;  // Until then.
  std::vector<HttpMessage> sent_;                      // In this turn.
  raft::Time now_;
  bool has_session_ = false;
  bool frozen_ = false;  // From a pause until the next turn.
  bool rests_ = false;
  uint64_t draws_ = 0;
  uint64_t holds_ = 0;
  uint64_t holds_ended_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_SIMULATED_FRONT_H_

// MemberSurvey serves /v1/cluster and /v1/top by asking every member for its
// status, which needs no leader. Concurrent requests with the same secret share
// one survey round, so the load on the members does not grow with the number of
// open status pages. Different secrets share nothing.
#ifndef RAREGISTRY_NET_HTTP_MEMBER_SURVEY_H_
#define RAREGISTRY_NET_HTTP_MEMBER_SURVEY_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "net/client.h"
#include "net/http/cluster_report.h"
#include "net/http/node_health.h"
#include "net/runtime/event_loop.h"

namespace raregistry::net {

class MemberSurvey {
 public:
  using Done = std::function<void(const registry::HttpResponse&)>;

  // `loop` and `self` outlive this.
  MemberSurvey(EventLoop* loop, const NodeHealth* self,
               std::shared_ptr<Gate> gate);

  // Responds at once if `secret` does not permit reading the node's status.
  void Ask(const std::string& secret, bool top, Done done);
  void SetGate(std::shared_ptr<Gate> gate);

  // Opens and closes clients. Call it between event-loop iterations.
  void Sweep();
  // The latest time for the next Sweep.
  raft::Time NextDeadline() const;

 private:
  // The rounds of one secret.
  struct Viewer {
    std::map<std::string, std::unique_ptr<AsyncClient>> clients;  // by address
    std::vector<Done> waiting;
    // These join no round in progress, which may predate a revoked permission.
    std::vector<Done> top_next_round;
    std::vector<Done> top_this_round;
    std::vector<MemberReport> reports;
    size_t unanswered = 0;
    raft::Time begun;

    bool idle() const { return waiting.empty() && top_next_round.empty(); }
    raft::Time NextDeadline() const;
  };

  void BeginRound(const std::string& secret, Viewer* viewer);
  void OnResult(const registry::CallResult& result, MemberReport* report) const;
  void EndRound(Viewer* viewer);

  EventLoop* const loop_;
  const NodeHealth* const self_;
  std::shared_ptr<Gate> gate_;
  std::map<std::string, Viewer> viewers_;  // by secret
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_MEMBER_SURVEY_H_

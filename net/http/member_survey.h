// MemberSurvey serves /v1/cluster by asking every member for its status, which
// needs no leader. Concurrent requests share one survey round, so the
// load on the members does not grow with the number of open status pages.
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
  void Ask(const std::string& secret, Done done);
  void SetGate(std::shared_ptr<Gate> gate);

  // Opens and closes clients. Call it between event-loop iterations.
  void Sweep();
  // The latest time for the next Sweep.
  raft::Time NextDeadline() const;

 private:
  void BeginRound();
  void OnResult(size_t index, const registry::CallResult& result);
  void EndRound();

  EventLoop* const loop_;
  const NodeHealth* const self_;
  std::shared_ptr<Gate> gate_;
  std::map<std::string, std::unique_ptr<AsyncClient>> clients_;  // by address
  std::string secret_;       // that `clients_` present
  std::string next_secret_;  // of the latest request
  std::vector<Done> waiting_;
  std::vector<MemberReport> reports_;
  size_t unanswered_ = 0;
  raft::Time begun_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_MEMBER_SURVEY_H_

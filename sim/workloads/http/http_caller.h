// HttpCaller: the connections of one simulated HTTP client, with their
// timeouts. It is the client's HTTP library, and knows nothing about names.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_CALLER_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_CALLER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "sim/workloads/http/http_context.h"

namespace raregistry::sim {

struct HttpCall {
  std::string method;
  std::string target;  // Below /v1/.
  std::string body;
  std::string last_event_id;
  raft::Duration timeout;  // Until the response begins.
  // Whether a FIN would end a session that the client still uses. Such a
  // connection is aborted with a reset instead.
  bool holds_session = false;
  // Called once. Null: there is no response, so the outcome is unknown.
  std::function<void(const registry::HttpResponse*)> on_response;
  // The callbacks for a stream. Each may be null.
  std::function<void(std::string_view)> on_part;
  std::function<void()> on_end;
};

class HttpCaller {
 public:
  HttpCaller(HttpContext* http, Process process)
      : http_(http), process_(process) {}

  // Sends the request to a random node. A retry goes to the next node instead,
  // so that a client cannot miss the only working node again and again.
  HttpConnection Start(HttpCall call);
  // Closes the connection, if it is open. No callback follows.
  void Close(HttpConnection connection);
  // Breaks one of the open connections, which both ends notice later.
  void BreakOne(Draws* draws);
  // The process has died. Its system closes its connections if it has power.
  void Die(bool power);

  // Call this first in each turn.
  void SetTime(raft::Time now) { now_ = now; }
  // Runs the callbacks of what has arrived or timed out.
  void RunCallbacks();
  raft::Time NextDeadline() const;

 private:
  struct Open {
    HttpCall call;
    raft::Time deadline;  // Never, once the response has begun.
    uint32_t node = 0;
  };

  void OnMessage(const HttpMessage& message);
  void Respond(const Open& open, const registry::HttpResponse* response);

  HttpContext* const http_;
  const Process process_;
  raft::Time now_;
  uint64_t started_ = 0;
  std::map<HttpConnection, Open> open_;
  // For each target whose latest request has failed, the node of that request.
  std::map<std::string, uint32_t> failed_at_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_CALLER_H_

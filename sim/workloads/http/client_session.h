// ClientSession: one named session of a simulated HTTP client and the names in
// it, used as docs/http.md says. Requests are retried through other nodes while
// earlier attempts may still arrive. Its rule, `held_when_told`: while the
// client's own lease runs, every name that it was granted is registered, unless
// an operator has taken it.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_CLIENT_SESSION_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_CLIENT_SESSION_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "raft/base/fields.h"
#include "sim/workloads/http/http_caller.h"
#include "sim/workloads/http/http_context.h"

namespace raregistry::sim {

struct SessionCounts {
  uint64_t sessions = 0;
  uint64_t sessions_without_processes = 0;
  uint64_t sessions_lost = 0;
  uint64_t names = 0;
  uint64_t names_after_wait = 0;
  uint64_t retries = 0;
  uint64_t cancelled = 0;
  RAREGISTRY_FIELDS(sessions, sessions_without_processes, sessions_lost, names,
                    names_after_wait, retries, cancelled)
};

// Responses that arrive after its destruction are ignored.
class ClientSession {
 public:
  struct Client {
    HttpContext* http;
    HttpCaller* caller;
    Process process;
    SessionCounts* counts;
    std::function<int64_t()> new_value;
  };

  // Opens the session of this number.
  ClientSession(Client client, uint64_t number, raft::Time now);

  // Call this first in each turn.
  void OnTime(raft::Time now);
  raft::Time NextDeadline() const;
  bool is_open() const { return id_ != registry::SessionId() && !over_; }
  // The session is lost or ended, and never used again.
  bool over() const { return over_; }

  // Each of these requires is_open().
  void Acquire(Draws* draws);
  void ReleaseOne(Draws* draws);
  void UpdateOne(Draws* draws);
  void SendWrongKind(Draws* draws);
  void HoldByConnection(Draws* draws);
  void End();

  // `now`: by the client's clock, also while the client is paused.
  void AddBeliefs(raft::Time now, std::vector<Belief>* beliefs) const;

 private:
  struct Name {
    enum class State : uint8_t { kRequested, kHeld, kReleased };
    ContendedName contended;
    uint64_t process = 0;
    bool creates = false;
    bool waits = false;
    bool by_connection = false;  // `hold`
    State state = State::kRequested;
    registry::Revision token;
    int64_t value = 0;  // That was acknowledged.
    // Requests that are running or whose outcome is unknown.
    uint32_t unsettled = 0;
    HttpConnection connection;  // Of the last attempt to acquire it.
  };
  using Callback = std::function<void(const registry::HttpResponse*)>;

  HttpConnection Send(HttpCall call, Callback on_response);
  HttpConnection SendAbout(uint64_t name, HttpCall call, Callback on_response);
  void Renew();
  void OnRenewed(const registry::HttpResponse* response, raft::Time sent);
  bool IsLostBy(const registry::HttpResponse& response);
  void Lose();
  void Attempt(uint64_t name);
  void OnAttempt(uint64_t name, const registry::HttpResponse* response);
  void Release(uint64_t name);
  void SendRemoval(uint64_t name);
  // 0 if there is none.
  uint64_t Pick(Draws* draws, bool only_held) const;
  std::string TargetOf(const Name& name) const;
  std::string TtlParameter() const;
  Draws NextDraws();

  const Client client_;
  const uint64_t number_;
  const std::string name_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  raft::Duration ttl_;
  bool uses_processes_ = false;
  registry::SessionId id_;
  raft::Time now_;
  raft::Time valid_until_;
  raft::Time renew_at_;
  bool over_ = false;
  uint64_t draws_ = 0;
  uint64_t last_name_ = 0;
  std::map<uint64_t, Name> names_;
  std::vector<HttpConnection> holding_connections_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_CLIENT_SESSION_H_

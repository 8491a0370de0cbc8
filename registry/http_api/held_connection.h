// HeldConnection: the open response to `hold`. It checks regularly that the
// name or session still exists, and ends the stream when it does not, or when
// this node can no longer tell.
//
// The node renews a session that belongs to the connection alone. A client that
// has named its session renews it, and counts its lease, itself.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_HELD_CONNECTION_H_
#define RAREGISTRY_REGISTRY_HTTP_API_HELD_CONNECTION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "raft/base/types.h"
#include "registry/http_api/exchange.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

// The session parameters of a PUT request.
struct SessionRequest {
  std::string name;
  bool named = false;  // by the client; otherwise only this request knows it
  std::optional<raft::Duration> ttl;  // opens the session if it is not open
  bool hold = false;
  raft::Duration grace;
  // If not 0, `hold` applies to this process alone, and not to the session.
  uint64_t process = 0;
  std::string secret;             // of the caller
  ProgramIdentity identity = {};  // if this request opens the session
  Revision removed_after = {};    // see KeepAliveRequest
};

// What a request has found out about its session.
struct SessionLease {
  SessionId id;
  // Unknown until the cluster has told it. 0: the session is permanent.
  std::optional<raft::Duration> ttl;
  // When the last successful renewal was sent.
  std::optional<raft::Time> renewed;
  // The revision from which this connection holds the session (ActFor::held).
  Revision held;

  // Until when the session certainly exists, with a margin for clock rates.
  raft::Time ValidUntil() const;
  // The time between two renewals.
  raft::Duration Interval() const;
};

// The command, if any, that ends the session or process of a finished `hold`.
std::optional<HttpExchange::Cleanup> HoldCleanup(const SessionRequest& request,
                                                 const SessionLease& lease,
                                                 ExchangeEnd end);

class HeldConnection : public HttpExchange {
 public:
  struct Name {
    std::string registry;
    std::string key;
    Revision token;
  };

  // Without a name, the connection holds only the session.
  HeldConnection(SessionRequest request, const SessionLease& lease,
                 std::optional<Name> name, raft::Time now);

  CallBody next() const override;
  raft::Time when() const override { return when_; }
  std::optional<HttpResponse> Take(const CallResult& result,
                                   raft::Time now) override;
  bool waited() const override { return true; }
  bool streams() const override { return true; }
  std::string TakeParts() override { return std::exchange(parts_, {}); }
  raft::Time expires() const override { return lease_.ValidUntil(); }
  bool holds() const override { return true; }
  std::optional<raft::Duration> silence_max() const override;
  std::optional<Cleanup> CleanupAfter(ExchangeEnd end) const override;

 private:
  bool StillExists(const ReadReply& reply) const;
  void ScheduleRound(raft::Time now);

  const SessionRequest request_;
  SessionLease lease_;
  const std::optional<Name> name_;
  bool renews_ = false;  // the next call is a renewal; otherwise a check
  raft::Time when_;
  bool lost_ = false;
  std::string parts_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_HELD_CONNECTION_H_

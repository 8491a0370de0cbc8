#include "registry/http_api/held_connection.h"

#include <algorithm>
#include <variant>

namespace raregistry::registry {
namespace {

// Proxies close a connection that is silent for much longer.
constexpr raft::Duration kNewlineInterval = raft::Millis(10'000);
constexpr raft::Duration kHoldRetry = raft::Millis(200);
constexpr raft::Duration kHoldSilenceMin = raft::Millis(3'000);
constexpr raft::Duration kHoldSilenceMax = raft::Millis(10'000);
// If the node renews the session, only an unacknowledged newline reveals a dead
// machine. Together with kHoldSilenceMax, this gives the documented 13 s.
constexpr raft::Duration kUnnamedIntervalMax(kHoldSilenceMax.value() / 3);

}  // namespace

raft::Time SessionLease::ValidUntil() const {
  if (!ttl.has_value() || !renewed.has_value()) return raft::Time();
  if (*ttl == raft::Duration(0)) return raft::Time::Never();
  return *renewed + raft::Duration(ttl->value() * 19 / 20);
}

raft::Duration SessionLease::Interval() const {
  const raft::Duration third(ttl.value_or(raft::Duration(0)).value() / 3);
  return third == raft::Duration(0) ? kNewlineInterval
                                    : std::min(third, kNewlineInterval);
}

// A named session has other names, and a client that may be alive. Only the FIN
// of a connection that holds it ends it: not a reset, and not a refusal.
std::optional<HttpExchange::Cleanup> HoldCleanup(const SessionRequest& request,
                                                 const SessionLease& lease,
                                                 ExchangeEnd end) {
  if (!request.hold) return std::nullopt;
  if (request.named && end != ExchangeEnd::kClientClosed) return std::nullopt;
  ActFor act{.nonce = request.name, .what = EndSession{}};
  if (request.process != 0) {
    act.what = EndProcess{request.process};
    act.fenced = true;
  } else if (request.named) {
    // Without it, the command could end a session that another connection
    // holds.
    if (lease.held == Revision()) return std::nullopt;
    act.held = lease.held;
  }
  return HttpExchange::Cleanup{
      .operation = std::move(act),
      .delay = request.grace,
      .retry_for = lease.ttl.value_or(request.ttl.value_or(kCallTimeout))};
}

HeldConnection::HeldConnection(SessionRequest request,
                               const SessionLease& lease,
                               std::optional<Name> name, raft::Time now)
    : request_(std::move(request)), lease_(lease), name_(std::move(name)) {
  ScheduleRound(now);
}

void HeldConnection::ScheduleRound(raft::Time now) {
  renews_ = !request_.named;
  raft::Duration interval = lease_.Interval();
  if (!request_.named) interval = std::min(interval, kUnnamedIntervalMax);
  when_ = std::max(now, lease_.renewed.value_or(now) + interval);
}

std::optional<raft::Duration> HeldConnection::silence_max() const {
  const raft::Duration ttl = lease_.ttl.value_or(raft::Duration(0));
  if (ttl == raft::Duration(0)) return kHoldSilenceMax;
  return std::clamp(ttl, kHoldSilenceMin, kHoldSilenceMax);
}

CallBody HeldConnection::next() const {
  if (renews_) return KeepAliveRequest{.session = lease_.id};
  if (!name_.has_value()) {
    return ReadRequest{.operation =
                           Sessions{.after = lease_.id - 1, .limit = 1}};
  }
  // A lookup would return all holders of a duplicate key.
  return ReadRequest{.operation =
                         List{.registry = name_->registry,
                              .range = KeyRange::OfKey(name_->key),
                              .after = Place{name_->key, name_->token - 1},
                              .limit = 1}};
}

bool HeldConnection::StillExists(const ReadReply& reply) const {
  if (!name_.has_value()) {
    return !reply.sessions.empty() && reply.sessions[0].session == lease_.id;
  }
  return !reply.registrations.empty() &&
         reply.registrations[0].revision == name_->token;
}

std::optional<HttpResponse> HeldConnection::Take(const CallResult& result,
                                                 raft::Time now) {
  if (std::holds_alternative<Failure>(result)) {
    // The renewal comes first: a check that keeps failing must not starve it.
    renews_ = !request_.named;
    when_ = now + std::min(kHoldRetry, lease_.Interval());
    return std::nullopt;
  }
  lost_ = renews_ ? std::get<KeepAliveReply>(result).error != Error::kOk
                  : !StillExists(std::get<ReadReply>(result));
  if (lost_) return ErrorResponse(Error::kSessionExpired, "session");
  // The call was sent at `when_` or later. For a named session, a successful
  // check is all that this node can know.
  if (renews_ || request_.named) lease_.renewed = when_;
  if (std::exchange(renews_, false)) {
    when_ = now;
  } else {
    parts_ += "\n";
    ScheduleRound(now);
  }
  return std::nullopt;
}

std::optional<HttpExchange::Cleanup> HeldConnection::CleanupAfter(
    ExchangeEnd end) const {
  // The stream has expired. The rest of the lease is the client's time to learn
  // that, so the name must not be freed earlier.
  if (end == ExchangeEnd::kResponded && !lost_) return std::nullopt;
  return HoldCleanup(request_, lease_, end);
}

}  // namespace raregistry::registry

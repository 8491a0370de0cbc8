#include "registry/http_api/write_exchange.h"

#include <variant>

namespace raregistry::registry {
namespace {

constexpr uint32_t kLostSessionsMax = 3;

}  // namespace

std::optional<HttpResponse> WriteExchange::Take(const CallResult& result,
                                                raft::Time now) {
  const auto* failure = std::get_if<Failure>(&result);
  if (failure == nullptr) return OnReply(result, now);
  if (OnFailure(*failure, now)) return std::nullopt;
  if (failure->error != Error::kSessionExpired) {
    return Fail(failure->error, failure->detail);
  }
  // The node has lost its own session, so the command was not executed. That
  // says nothing about the client's session.
  if (++lost_sessions_ < kLostSessionsMax) return std::nullopt;
  return Fail(Error::kUnavailable, "");
}

HttpResponse WriteExchange::Fail(Error error, std::string_view detail,
                                 const std::optional<Registration>& holder,
                                 const SessionIdentities& identities) const {
  if (changed_) return ErrorResponse(Error::kOutcomeUnknown, detail, bare_);
  return ErrorResponse(error, detail, bare_, holder, /*age=*/std::nullopt,
                       identities);
}

HttpResponse WriteExchange::Fail(const CommandReply& reply) const {
  if (IsSessionMissing(reply)) return Fail(Error::kSessionExpired, "session");
  return Fail(reply.error, reply.detail, reply.current, reply.identities);
}

}  // namespace raregistry::registry

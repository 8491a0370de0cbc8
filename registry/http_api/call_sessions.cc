#include "registry/http_api/call_sessions.h"

#include "absl/strings/str_cat.h"
#include "registry/http_api/write_exchange.h"

namespace raregistry::registry {
namespace {

constexpr size_t kCheckedSessionsMax = 100'000;
// A check costs an entry in the Raft log. It is repeated because an account can
// take over a session of `anonymous`.
constexpr raft::Duration kSessionCheckLasts = raft::Millis(60'000);

Failure ReceiptsGone() {
  return {Error::kSessionExpired,
          "the session has ended, or has another session_number"};
}

Failure SessionCheckFailed(Error error, const std::string& detail) {
  if (error == Error::kPermissionDenied || error == Error::kNoSpace) {
    return {error, detail};
  }
  return {Error::kUnavailable,
          absl::StrCat(std::string(kNotRelayed), "it cannot check the session",
                       detail.empty() ? "" : ": ", detail)};
}

}  // namespace

std::optional<CallIdentity> ReadCallIdentity(const std::string& secret,
                                             Parameters* parameters) {
  const std::string* name = parameters->Text("session");
  const auto number = parameters->Count("session_number");
  const auto sequence = parameters->Count("sequence");
  const auto slot = parameters->Count("slot");
  const bool first = parameters->Flag("first");
  if (name == nullptr && !number && !sequence && !slot &&
      !parameters->Has("first")) {
    return std::nullopt;
  }
  if (name == nullptr || number.value_or(0) == 0 || sequence.value_or(0) == 0 ||
      !parameters->Has("method")) {
    parameters->Refuse(
        "a repeatable call needs `method`, session=NAME, the `session_number` "
        "that PUT /v1/sessions/NAME returned, and a `sequence` of at least 1");
    return std::nullopt;
  }
  parameters->CheckSessionName(*name);
  if (slot.value_or(0) >= kCallSlots) {
    parameters->Refuse(absl::StrCat("`slot` must be less than ", kCallSlots));
  }
  if (parameters->refusal().has_value()) return std::nullopt;
  return CallIdentity{
      .secret = secret,
      .session_name = *name,
      .call = {
          .session = SessionId(static_cast<uint64_t>(number.value_or(0))),
          .slot = static_cast<uint32_t>(slot.value_or(0)),
          .sequence = Sequence(static_cast<uint64_t>(sequence.value_or(0))),
          .repeat = !first}};
}

// These two errors come from the receipt, or are the same in every attempt.
Error ErrorOfRepeat(Error error) {
  const bool certain = error == Error::kInvalid || error == Error::kTooLarge;
  return certain ? error : Error::kOutcomeUnknown;
}

CallSessions::Step CallSessions::Begin(const CallIdentity& identity,
                                       raft::Time now) const {
  const auto found = checked_.find(identity.call.session);
  if (found != checked_.end() && now < found->second.until &&
      found->second.name == identity.session_name &&
      found->second.secret == identity.secret) {
    return identity.call;
  }
  // The cluster refuses this command for a session of another account.
  return CallBody(Operation(ActFor{.nonce = identity.session_name}));
}

CallSessions::Step CallSessions::Continue(const CallIdentity& identity,
                                          const CallResult& result,
                                          raft::Time now) {
  const SessionId session = identity.call.session;
  if (const auto* failure = std::get_if<Failure>(&result)) {
    return SessionCheckFailed(failure->error, failure->detail);
  }
  if (const auto* acted = std::get_if<CommandReply>(&result)) {
    if (IsSessionMissing(*acted)) return ReceiptsGone();
    if (acted->error != Error::kOk) {
      return SessionCheckFailed(acted->error, acted->detail);
    }
    // Trusting the number would expose the receipts of other clients. Trusting
    // the name would apply a write twice: it commits, the session expires, a
    // PUT reopens the session, and the repeat finds no receipt.
    if (acted->session != session) return ReceiptsGone();
    return CallBody(
        ReadRequest{.operation = Sessions{.after = session - 1, .limit = 1}});
  }
  const auto& read = std::get<ReadReply>(result);
  if (read.error != Error::kOk) {
    return SessionCheckFailed(read.error, read.detail);
  }
  if (read.sessions.empty() || read.sessions[0].session != session) {
    return ReceiptsGone();
  }
  if (read.sessions[0].ttl == raft::Duration(0)) {
    return Failure{Error::kInvalid,
                   "a permanent session keeps no receipts; use a session that "
                   "has a lease"};
  }
  Trim(kCheckedSessionsMax - 1);
  checked_[session] = {identity.secret, identity.session_name,
                       now + kSessionCheckLasts};
  return identity.call;
}

}  // namespace raregistry::registry

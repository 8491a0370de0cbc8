#include "net/http/admission.h"

#include <optional>
#include <variant>

#include "net/tls/secrets.h"
#include "raft/wire/frame.h"

namespace raregistry::net {
namespace {

// A hello needs some bytes for its other fields.
constexpr size_t kSecretBytesMax = raft::kHelloFrameBytesMax - 128;

// Members would refuse, and log, each request for their addresses.
registry::ClientOptions WithFixedEndpoints(registry::ClientOptions options) {
  options.learn_members = false;
  return options;
}

}  // namespace

// The reader has a random secret that no account has. A refusal reports the
// revision too, and the member's audit log shows that wrong secrets are in use.
Admission::Admission(EventLoop* loop, const registry::ClientOptions& options,
                     std::shared_ptr<Gate> gate, Checked checked,
                     std::function<void()> wake)
    : reader_(loop, WithFixedEndpoints(options), std::move(gate),
              [secret = NewSecret()] { return secret; }),
      checked_(std::move(checked)),
      wake_(std::move(wake)) {}

void Admission::SetAccounts(std::shared_ptr<const registry::Accounts> accounts,
                            registry::Revision applied) {
  const bool was_waiting = checks_.waiting();
  checks_.SetAccounts(std::move(accounts), applied);
  if (was_waiting) wake_();
}

SecretStatus Admission::StatusOf(const std::string& secret,
                                 std::string_view* account) const {
  *account = "?";
  if (secret.size() > kSecretBytesMax) return SecretStatus::kWrong;
  const SecretStatus status =
      checks_.StatusOf(secret.empty() ? "" : Sha256(secret), account);
  if (status == SecretStatus::kNone || status == SecretStatus::kIgnored) {
    *account = registry::kAnonymous;
  }
  return status;
}

void Admission::Confirm(PendingRequest request) {
  const registry::HttpRequestId id = request.id;
  checks_.Confirm(id, Sha256(request.received.request.secret), Now());
  pending_.emplace(id, std::move(request));
  waiting_.store(true, std::memory_order_relaxed);
}

void Admission::OnHalfClose(registry::HttpRequestId id) {
  const auto found = pending_.find(id);
  if (found != pending_.end()) found->second.half_closed = true;
}

void Admission::OnRead(const registry::CallResult& result) {
  const auto* reply = std::get_if<registry::ReadReply>(&result);
  checks_.OnRead(reply == nullptr ? std::nullopt
                                  : std::optional(reply->revision));
  wake_();
}

void Admission::OnTime() {
  const raft::Time now = Now();
  checks_.OnTime(now);
  if (checks_.StartsRead(now)) {
    reader_.Start(
        registry::ReadOperation(registry::ListRegistries{}),
        [this](const registry::CallResult& result) { OnRead(result); },
        kSecretCheckTimeout);
  }
  for (const SecretChecks::Result& result : checks_.TakeResults()) {
    if (const auto request = pending_.extract(result.request)) {
      checked_(request.mapped(), result.status);
    }
  }
  waiting_.store(checks_.waiting(), std::memory_order_relaxed);
}

}  // namespace raregistry::net

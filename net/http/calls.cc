#include "net/http/calls.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "net/tls/secrets.h"
#include "registry/requests/exchange.h"
#include "registry/requests/parameters.h"

namespace raregistry::net {
namespace {

constexpr raft::Duration kRelayedCallTimeoutMax = raft::Millis(60'000);

// The response to a call that the node's copy of the accounts denies for the
// reason `why`, given a lookup with the caller's secret. nullopt: the member
// has revealed the server's address, so the copy is outdated.
std::optional<registry::HttpResponse> ConfirmDenial(
    const registry::CallResult& lookup, const std::string& why, bool to_actor) {
  using registry::Error;
  if (const auto* failure = std::get_if<registry::Failure>(&lookup)) {
    return registry::ErrorResponse(failure->error, failure->detail);
  }
  const auto& reply = std::get<registry::ReadReply>(lookup);
  if (!reply.hosts.empty()) return std::nullopt;
  // An actor can be called while its name is free.
  if (reply.error == Error::kOk ||
      (to_actor && reply.error == Error::kNotFound)) {
    return registry::ErrorResponse(Error::kPermissionDenied, why);
  }
  return registry::ErrorResponse(reply.error, reply.detail);
}

}  // namespace

std::variant<HttpCall, registry::HttpResponse> ParseCall(
    const registry::HttpRequest& request, const registry::HttpTarget& target) {
  registry::Parameters parameters(&target);
  parameters.Know({"registry", "key", "method", "timeout"});
  const std::vector<std::string>& path = target.path;
  const std::string* name = parameters.Text("registry");
  const std::string* key = parameters.Text("key");
  if (name == nullptr && path.size() > 2) name = &path[2];
  if (key == nullptr && path.size() > 3) key = &path[3];
  if (request.method != "POST" || name == nullptr || key == nullptr) {
    return registry::Refusal(
        400,
        "to call a server, use POST /v1/calls/REGISTRY/KEY with the message as "
        "the body");
  }
  HttpCall call{.secret = request.secret,
                .target = {.registry = *name, .key = *key},
                .message = request.body,
                .timeout = std::min(
                    parameters.Time("timeout").value_or(registry::kCallTimeout),
                    kRelayedCallTimeoutMax)};
  if (call.timeout == raft::Duration(0)) {
    parameters.Refuse("the `timeout` parameter must be greater than zero");
  }
  if (const std::string* method = parameters.Text("method")) {
    if (method->empty()) parameters.Refuse("the `method` parameter is empty");
    call.target.method = *method;
  }
  if (parameters.refusal().has_value()) return *parameters.refusal();
  return call;
}

// Returns an empty string if the copy of the accounts allows the call.
std::string HttpCalls::WhyDenied(const std::string& secret,
                                 const registry::Lookup& name) const {
  if (accounts_ == nullptr) return "";
  const auto by =
      accounts_->Find({.secret_sha256 = secret.empty() ? "" : Sha256(secret)});
  const auto who = by.has_value() ? accounts_->OwnerOf(*by) : std::nullopt;
  if (!who.has_value()) return std::string(registry::kWrongSecret);
  const std::vector<registry::Grant>& grants = accounts_->at(*who).grants;
  const registry::Need need{.right = registry::Right::kCall,
                            .registry = name.registry,
                            .range = registry::KeyRange::OfKey(name.key)};
  if (Allows(grants, need)) return "";
  return std::string(*who == registry::AccountId() ? registry::kWithoutSecret
                                                   : "") +
         registry::WhyDenied(grants, need);
}

void HttpCalls::Call(HttpCall call, Respond respond) {
  const CallTarget& target = call.target;
  std::vector<registry::Lookup> names;
  if (target.method.has_value()) {
    names.push_back({target.registry + std::string(registry::kActorHostsSuffix),
                     std::string(registry::kActorHostsKey)});
  }
  names.push_back({target.registry, target.key});
  Authorize(std::move(call), std::move(names), std::move(respond));
}

// A Caller remembers the address of a server, even after its account has lost
// the permission. So a call that looks forbidden begins with a new lookup.
void HttpCalls::Authorize(HttpCall call, std::vector<registry::Lookup> names,
                          Respond respond) {
  while (!names.empty() && WhyDenied(call.secret, names.back()).empty()) {
    names.pop_back();
  }
  if (names.empty()) return Send(std::move(call), std::move(respond));
  const std::string secret = call.secret;
  const registry::Lookup name = std::move(names.back());
  names.pop_back();
  clients_->Start(
      secret, /*in_session=*/false, registry::ReadOperation(name),
      [this, name, names, call = std::move(call),
       respond = std::move(respond)](const registry::CallResult& lookup) {
        // The copy may have caught up during the lookup.
        const std::string why = WhyDenied(call.secret, name);
        const auto refusal =
            ConfirmDenial(lookup, why, call.target.method.has_value());
        if (!why.empty() && refusal.has_value()) return respond(*refusal);
        Authorize(call, names, respond);
      },
      registry::kCallTimeout);
}

void HttpCalls::Send(HttpCall call, Respond respond) {
  auto finish = [to_actor = call.target.method.has_value(),
                 respond =
                     std::move(respond)](const registry::MessageDone& done) {
    if (done.error == registry::Error::kOk) {
      return respond({.type = "application/octet-stream", .body = done.text});
    }
    respond(to_actor ? registry::ActorErrorResponse(done.error, done.text)
                     : registry::ErrorResponse(done.error, done.text));
  };
  clients_->Send({.secret = std::move(call.secret),
                  .target = std::move(call.target),
                  .text = std::move(call.message),
                  .timeout = call.timeout,
                  .done = std::move(finish)});
}

}  // namespace raregistry::net

#include "net/http/calls.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "net/tls/secrets.h"
#include "registry/actors/actor_environment.h"
#include "registry/http_api/exchange.h"
#include "registry/http_api/parameters.h"

namespace raregistry::net {
namespace {

constexpr raft::Duration kRelayedCallTimeoutMax = raft::Millis(60'000);

// The failure of a call that the node's copy of the accounts denies for the
// reason `why`, given a lookup with the caller's secret. nullopt: the member
// has revealed the server's address, so the copy is outdated.
std::optional<registry::Failure> ConfirmDenial(
    const registry::CallResult& lookup, const std::string& why, bool to_actor) {
  using registry::Error;
  if (const auto* failure = std::get_if<registry::Failure>(&lookup)) {
    return *failure;
  }
  const auto& reply = std::get<registry::ReadReply>(lookup);
  if (!reply.hosts.empty()) return std::nullopt;
  // An actor can be called while its name is free.
  if (reply.error == Error::kOk ||
      (to_actor && reply.error == Error::kNotFound)) {
    return registry::Failure{Error::kPermissionDenied, why};
  }
  return registry::Failure{reply.error, reply.detail};
}

raft::Duration TimeLeftUntil(raft::Time deadline) {
  return std::max<raft::Duration>(deadline - Now(), raft::Millis(1));
}

// A subscription activates an actor, so another site's page must not be able to
// start one. Older browsers do not mark such a GET as cross-site.
std::optional<registry::HttpResponse> RefuseMethodOfStream(
    const registry::HttpRequest& request, bool has_account) {
  if (request.method == "POST") return std::nullopt;
  if (request.method != "GET") return registry::MethodRefusal("GET, POST");
  if (has_account || request.fetch_site == "same-origin") return std::nullopt;
  return registry::Refusal(
      403,
      "a subscription with GET needs an account's secret, or a page of the "
      "same origin; otherwise use POST (curl -X POST)");
}

void ParseStream(const registry::HttpRequest& request,
                 registry::Parameters* parameters, HttpCall* call) {
  if (!call->target.method.has_value()) {
    parameters->Refuse(
        "output=stream needs `method`, a Read method of an actor");
  }
  if (const std::string* text = parameters->Text("request")) {
    if (!request.body.empty()) {
      parameters->Refuse("use either the `request` parameter or a body");
    }
    call->message = *text;
  }
}

void ParseCrashLimit(registry::Parameters* parameters, HttpCall* call) {
  if (const auto limit = parameters->Count("max_host_crashes")) {
    call->target.host_crashes_max = static_cast<uint64_t>(*limit);
    if (!call->target.method.has_value()) {
      parameters->Refuse(
          "`max_host_crashes` is only for actors, with `method`");
    }
  }
  call->after_crash = parameters->Flag("after_crash");
  if (call->after_crash &&
      (!call->subscribes || call->target.host_crashes_max != uint64_t{1})) {
    parameters->Refuse(
        "`after_crash` needs output=stream and max_host_crashes=1");
  }
}

}  // namespace

std::variant<HttpCall, registry::HttpResponse> ParseCall(
    const registry::HttpRequest& request, const registry::HttpTarget& target,
    bool has_account) {
  registry::Parameters parameters(&target);
  const std::string* output = parameters.Text("output");
  const bool subscribes = output != nullptr && *output == "stream";
  if (subscribes) {
    parameters.Know({"registry", "key", "method", "output", "request",
                     "max_host_crashes", "after_crash"});
  } else {
    parameters.Know({"registry", "key", "method", "timeout", "session",
                     "session_number", "sequence", "slot", "first", "output",
                     "request", "max_host_crashes", "after_crash"});
  }
  if (!subscribes && (output != nullptr || parameters.Has("request"))) {
    parameters.Refuse(
        "`output` and `request` are only for a subscription, with "
        "output=stream");
  }
  const std::vector<std::string>& path = target.path;
  const std::string* name = parameters.Text("registry");
  const std::string* key = parameters.Text("key");
  if (name == nullptr && path.size() > 2) name = &path[2];
  if (key == nullptr && path.size() > 3) key = &path[3];
  if (subscribes) {
    if (auto refusal = RefuseMethodOfStream(request, has_account)) {
      return *refusal;
    }
  } else if (request.method != "POST") {
    return registry::MethodRefusal("POST");
  }
  if (name == nullptr || key == nullptr) {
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
                    kRelayedCallTimeoutMax),
                .subscribes = subscribes};
  if (call.timeout == raft::Duration(0)) {
    parameters.Refuse("the `timeout` parameter must be greater than zero");
  }
  if (const std::string* method = parameters.Text("method")) {
    if (method->empty()) parameters.Refuse("the `method` parameter is empty");
    call.target.method = *method;
  }
  if (subscribes) ParseStream(request, &parameters, &call);
  ParseCrashLimit(&parameters, &call);
  call.identity = registry::ReadCallIdentity(request.secret, &parameters);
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

// FORMAT: the Python client recognizes this text.
registry::MessageDone HttpCalls::RefusalWhileStopping() {
  return {.error = registry::Error::kUnavailable,
          .text = std::string(registry::kNotRelayed) + "it is shutting down"};
}

void HttpCalls::Call(HttpCall call, Respond respond) {
  const raft::Time deadline = Now() + call.timeout;
  const auto running = std::make_shared<Running>(
      Running{std::move(call), std::move(respond), deadline});
  ++unfinished_;
  if (stopping_) return Finish(*running, RefusalWhileStopping());
  Authorize(*running, [this, running](const registry::MessageDone& verdict) {
    if (verdict.error == registry::Error::kPermissionDenied) {
      clients_->CountDenial(running->secret, running->target);
    }
    if (verdict.error != registry::Error::kOk) return Finish(*running, verdict);
    const auto& identity = running->identity;
    if (!identity.has_value()) return Send(running);
    CheckSession(running, *identity, sessions_.Begin(*identity, Now()));
  });
}

void HttpCalls::Authorize(const HttpCall& call, Verdict then) {
  const CallTarget& target = call.target;
  std::vector<registry::Lookup> names;
  if (target.method.has_value()) {
    names.push_back({target.registry + std::string(registry::kActorHostsSuffix),
                     std::string(registry::kActorHostsKey)});
  }
  names.push_back({target.registry, target.key});
  AuthorizeNames(call.secret, target.method.has_value(), std::move(names),
                 std::move(then));
}

// A Caller remembers the address of a server, even after its account has lost
// the permission. So a call that looks forbidden begins with a new lookup.
void HttpCalls::AuthorizeNames(const std::string& secret, bool to_actor,
                               std::vector<registry::Lookup> names,
                               Verdict then) {
  while (!names.empty() && WhyDenied(secret, names.back()).empty()) {
    names.pop_back();
  }
  if (names.empty()) return then({});
  const registry::Lookup name = std::move(names.back());
  names.pop_back();
  clients_->Start(
      secret, /*in_session=*/false, registry::ReadOperation(name),
      [this, secret, to_actor, name, names,
       then = std::move(then)](const registry::CallResult& lookup) {
        // The copy may have caught up during the lookup.
        const std::string why = WhyDenied(secret, name);
        const auto refusal = ConfirmDenial(lookup, why, to_actor);
        if (why.empty() || !refusal.has_value()) {
          return AuthorizeNames(secret, to_actor, names, then);
        }
        then({.error = refusal->error, .text = refusal->detail});
      },
      registry::kCallTimeout);
}

void HttpCalls::CheckSession(const CallPtr& call,
                             const registry::CallIdentity& identity,
                             registry::CallSessions::Step step) {
  if (const auto* failure = std::get_if<registry::Failure>(&step)) {
    return Finish(*call, {.error = failure->error, .text = failure->detail});
  }
  if (const auto* relayed = std::get_if<registry::RelayedCall>(&step)) {
    call->target.relayed = *relayed;
    return Send(call);
  }
  auto& body = std::get<registry::CallBody>(step);
  const bool in_session = std::holds_alternative<registry::Operation>(body);
  clients_->Start(
      call->secret, in_session, std::move(body),
      [this, call, identity](const registry::CallResult& result) {
        CheckSession(call, identity,
                     sessions_.Continue(identity, result, Now()));
      },
      std::min(TimeLeftUntil(call->deadline), registry::kCallTimeout));
}

void HttpCalls::Send(const CallPtr& call) {
  clients_->Send({.secret = call->secret,
                  .target = call->target,
                  .text = std::move(call->message),
                  .timeout = TimeLeftUntil(call->deadline),
                  .done = [this, call](const registry::MessageDone& done) {
                    Finish(*call, done);
                  }});
}

void HttpCalls::Finish(const Running& call, const registry::MessageDone& done) {
  --unfinished_;
  registry::Error error = done.error;
  if (error == registry::Error::kOk) {
    return call.respond(
        {.type = "application/octet-stream", .body = done.text});
  }
  if (done.from_handler) {
    return call.respond(registry::HandlerRefusal(done.text));
  }
  if (!call.target.method.has_value()) {
    return call.respond(registry::ServerErrorResponse(error, done.text));
  }
  if (call.identity.has_value()) {
    const registry::RelayedCall& relayed = call.identity->call;
    if (done.text == registry::kCallerSessionEnded) {
      sessions_.Forget(relayed.session);
    }
    if (relayed.repeat) error = registry::ErrorOfRepeat(error);
  }
  call.respond(registry::ActorErrorResponse(error, done.text));
}

}  // namespace raregistry::net

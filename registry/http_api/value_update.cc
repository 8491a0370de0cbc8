#include "registry/http_api/value_update.h"

#include <utility>
#include <variant>

#include "registry/text/results.h"

namespace raregistry::registry {

// A new counter could never have the expected revision.
ValueUpdateExchange::ValueUpdateExchange(UpdateRequest request)
    : WriteExchange(request.bare),
      request_(std::move(request)),
      may_create_(!request_.counter_session.empty() &&
                  !request_.command.expected_modified.has_value()) {
  Update();
}

WriteExchange::Outcome ValueUpdateExchange::Update() {
  step_ = Step::kUpdate;
  if (!request_.session.has_value()) return Call(Operation(request_.command));
  return Call(Operation(ActFor{.nonce = *request_.session,
                               .sequence = request_.sequence,
                               .what = request_.command,
                               .fenced = request_.command.process != 0}));
}

WriteExchange::Outcome ValueUpdateExchange::OnReply(const CallResult& result,
                                                    raft::Time) {
  const auto& reply = std::get<CommandReply>(result);
  switch (step_) {
    case Step::kUpdate:
      return OnUpdate(reply);
    case Step::kCreateRegistry:
      return OnRegistryCreated(reply);
    case Step::kCreateCounter:
      break;
  }
  return OnCounterCreated(reply);
}

WriteExchange::Outcome ValueUpdateExchange::OnUpdate(
    const CommandReply& reply) {
  const UpdateValue& command = request_.command;
  if (reply.error == Error::kNotFound && !IsSessionMissing(reply) &&
      std::exchange(may_create_, false)) {
    step_ = Step::kCreateRegistry;
    return Call(
        Operation(CreateRegistry{command.registry, RegistryKind::kUnique}));
  }
  if (reply.error != Error::kOk || !reply.current.has_value()) {
    return Fail(reply);
  }
  if (bare()) return ValueResponse(reply.current->value);
  JsonWriter json;
  WriteUpdated(command.registry, command.key, reply, &json);
  return JsonResponse(&json);
}

// A counter belongs to no client, so its session is permanent.
WriteExchange::Outcome ValueUpdateExchange::OnRegistryCreated(
    const CommandReply& reply) {
  if (reply.error != Error::kOk) return Fail(reply);
  step_ = Step::kCreateCounter;
  return Call(
      Operation(ActFor{.nonce = request_.counter_session,
                       .ttl = raft::Duration(0),
                       .what = Register{request_.command.registry,
                                        request_.command.key, int64_t{0}}}));
}

WriteExchange::Outcome ValueUpdateExchange::OnCounterCreated(
    const CommandReply& reply) {
  if (reply.error == Error::kOk) {
    MarkChanged();
    return Update();
  }
  has_unused_session_ = reply.session != SessionId();
  // Two clients that create the same counter both add to the first one's.
  return reply.error == Error::kAlreadyRegistered ? Update() : Fail(reply);
}

// No lease would ever end the session.
std::optional<HttpExchange::Cleanup> ValueUpdateExchange::CleanupAfter(
    ExchangeEnd) const {
  if (!has_unused_session_) return std::nullopt;
  return Cleanup{.operation = ActFor{.nonce = request_.counter_session,
                                     .what = EndSession{}},
                 .retry_for = raft::Millis(600'000)};
}

}  // namespace raregistry::registry

#include "registry/http_api/one_command.h"

#include <functional>
#include <utility>
#include <variant>

#include "registry/http_api/write_exchange.h"
#include "registry/text/results.h"

namespace raregistry::registry {
namespace {

class OneCommand : public WriteExchange {
 public:
  using Succeeded = bool (*)(const CommandReply&);
  using Writer = std::function<void(const CommandReply&, JsonWriter*)>;

  OneCommand(Operation operation, Succeeded succeeded, Writer write)
      : succeeded_(succeeded), write_(std::move(write)) {
    Call(std::move(operation));
  }

 private:
  Outcome OnReply(const CallResult& result, raft::Time) override {
    const auto& reply = std::get<CommandReply>(result);
    if (!succeeded_(reply)) return Fail(reply);
    JsonWriter json;
    write_(reply, &json);
    return JsonResponse(&json);
  }

  const Succeeded succeeded_;
  const Writer write_;
};

bool IsDone(const CommandReply& reply) { return reply.error == Error::kOk; }
bool IsDoneOrGone(const CommandReply& reply) {
  return IsDone(reply) || reply.error == Error::kNotFound;
}
bool IsNameRemoved(const CommandReply& reply) {
  return IsDoneOrGone(reply) && reply.detail != "registry";
}
// The state machine has fenced the process in each of these cases.
bool IsProcessReleased(const CommandReply& reply) {
  return IsDoneOrGone(reply) || reply.error == Error::kNotOwner;
}

}  // namespace

std::unique_ptr<HttpExchange> UnregisterExchange(
    const Unregister& command, const std::optional<std::string>& session) {
  const bool fenced = command.process != 0;
  return std::make_unique<OneCommand>(
      session.has_value()
          ? Operation(
                ActFor{.nonce = *session, .what = command, .fenced = fenced})
          : Operation(command),
      fenced ? IsProcessReleased : IsNameRemoved,
      [command](const CommandReply& reply, JsonWriter* json) {
        WriteRemoved(command.registry, command.key, /*is_prefix=*/false, reply,
                     json);
      });
}

std::unique_ptr<HttpExchange> ForceReleaseExchange(
    const ForceRelease& command) {
  return std::make_unique<OneCommand>(
      command, IsNameRemoved,
      [command](const CommandReply& reply, JsonWriter* json) {
        WriteRemoved(command.registry, command.key, /*is_prefix=*/false, reply,
                     json);
      });
}

std::unique_ptr<HttpExchange> EndSessionExchange(SessionId session) {
  return std::make_unique<OneCommand>(
      EndSession{session}, IsDoneOrGone,
      [session](const CommandReply& reply, JsonWriter* json) {
        WriteSessionEnded(session, std::nullopt, reply, json);
      });
}

std::unique_ptr<HttpExchange> EndSessionExchange(const std::string& session,
                                                 uint64_t process) {
  ActFor act{.nonce = session, .what = EndSession{}};
  std::optional<uint64_t> only;
  if (process != 0) {
    act.what = EndProcess{process};
    act.fenced = true;
    only = process;
  }
  return std::make_unique<OneCommand>(
      std::move(act), IsDoneOrGone,
      [only](const CommandReply& reply, JsonWriter* json) {
        WriteSessionEnded(reply.session, only, reply, json);
      });
}

std::unique_ptr<HttpExchange> CreateRegistryExchange(
    const CreateRegistry& command) {
  return std::make_unique<OneCommand>(
      command, IsDone, [command](const CommandReply& reply, JsonWriter* json) {
        WriteRegistryChanged(command.registry, command.kind, reply.revision,
                             json);
      });
}

std::unique_ptr<HttpExchange> DropRegistryExchange(
    const DropRegistry& command) {
  return std::make_unique<OneCommand>(
      command, IsDoneOrGone,
      [command](const CommandReply& reply, JsonWriter* json) {
        WriteRegistryChanged(command.registry, std::nullopt, reply.revision,
                             json);
      });
}

std::unique_ptr<HttpExchange> MetadataExchange(const SetMetadata& command) {
  return std::make_unique<OneCommand>(
      command, IsDone,
      [registry = command.registry, key = command.key](
          const CommandReply& reply, JsonWriter* json) {
        WriteMetadataChanged(registry, key, reply, json);
      });
}

}  // namespace raregistry::registry

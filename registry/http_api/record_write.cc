#include "registry/http_api/record_write.h"

#include <utility>
#include <variant>

namespace raregistry::registry {
namespace {

CommandReply ReplyOrFailure(const CallResult& result) {
  const auto* failure = std::get_if<Failure>(&result);
  if (failure == nullptr) return std::get<CommandReply>(result);
  return {.error = failure->error, .detail = failure->detail};
}

}  // namespace

RecordWrite::RecordWrite(RecordWriteRequest request)
    : request_(std::move(request)),
      forces_(request_.force && save().token != Revision()) {}

CallBody RecordWrite::next() const {
  const SaveRecord& write = save();
  if (forces_) {
    return Operation(
        ForceRelease{write.registry, write.key, write.token, write.value});
  }
  if (!request_.session.has_value()) return Operation(write);
  return Operation(ActFor{.nonce = *request_.session,
                          .sequence = request_.sequence,
                          .what = write});
}

std::optional<CommandReply> RecordWrite::Take(const CallResult& result) {
  const CommandReply reply = ReplyOrFailure(result);
  if (forces_) {
    released_ = reply.removed > 0;
  } else if (request_.force && reply.error == Error::kAlreadyRegistered) {
    forces_ = true;
    return std::nullopt;
  }
  return reply;
}

}  // namespace raregistry::registry

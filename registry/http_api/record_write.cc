#include "registry/http_api/record_write.h"

namespace raregistry::registry {
namespace {

constexpr uint32_t kReleaseAttemptsMax = 5;

}  // namespace

Operation RecordWrite::next() const {
  if (releasing_) {
    return Unregister{
        .registry = save().registry, .key = save().key, .any_owner = true};
  }
  if (!request_.session.has_value()) return save();
  return ActFor{.nonce = *request_.session,
                .sequence = request_.sequence,
                .what = save()};
}

// A call can reactivate an actor between the release and the save. Any other
// new holder keeps the name, or one write would evict the whole queue of a
// lock.
bool RecordWrite::MayRelease(const std::optional<Registration>& holder) const {
  if (!request_.force || release_attempts_ == kReleaseAttemptsMax) return false;
  return !released_ || (holder.has_value() &&
                        holder->value == Value(std::string(kActorValue)));
}

std::optional<CommandReply> RecordWrite::Take(const CommandReply& reply) {
  const bool held = reply.error == Error::kAlreadyRegistered;
  if (std::exchange(releasing_, false)) {
    released_ = released_ || reply.error == Error::kOk;
    if (reply.error == Error::kOk || reply.error == Error::kNotFound) {
      return std::nullopt;
    }
  } else if (held && MayRelease(reply.current)) {
    releasing_ = true;
    ++release_attempts_;
    return std::nullopt;
  }
  if (reply.error == Error::kOk || !released_) return reply;
  const std::string cause =
      held ? "another holder took it before the record could be written"
           : "the write ended with " + std::string(ToString(reply.error));
  return CommandReply{.error = Error::kOutcomeUnknown,
                      .detail = "the name was released, but " + cause};
}

}  // namespace raregistry::registry

#include "registry/http_api/record_write.h"

#include <utility>
#include <variant>

namespace raregistry::registry {
namespace {

constexpr uint32_t kReleaseAttemptsMax = 5;

CommandReply ReplyOrFailure(const CallResult& result) {
  const auto* failure = std::get_if<Failure>(&result);
  if (failure == nullptr) return std::get<CommandReply>(result);
  return {.error = failure->error, .detail = failure->detail};
}

}  // namespace

RecordWrite::RecordWrite(RecordWriteRequest request)
    : request_(std::move(request)) {
  if (request_.force && save().token != Revision()) step_ = Step::kForce;
}

CallBody RecordWrite::next() const {
  const SaveRecord& write = save();
  if (step_ == Step::kReadVersion) return StatusRequest{};
  if (step_ == Step::kForce) {
    return Operation(
        ForceRelease{write.registry, write.key, write.token, write.value});
  }
  if (step_ == Step::kRelease) {
    return Operation(Unregister{
        .registry = write.registry, .key = write.key, .any_owner = true});
  }
  if (!request_.session.has_value()) return Operation(write);
  return Operation(ActFor{.nonce = *request_.session,
                          .sequence = request_.sequence,
                          .what = write});
}

// A call can reactivate an actor between the release and the save. Any other
// new holder keeps the name, or one write would evict the whole queue of a
// lock.
bool RecordWrite::MayRelease(const std::optional<Registration>& holder) const {
  if (!request_.force || release_attempts_ == kReleaseAttemptsMax) return false;
  return !released_ || (holder.has_value() &&
                        holder->value == Value(std::string(kActorValue)));
}

std::optional<CommandReply> RecordWrite::Take(const CallResult& result) {
  if (const auto* status = std::get_if<StatusReply>(&result)) {
    step_ =
        status->version >= ForceRelease::kSince ? Step::kForce : Step::kRelease;
    return std::nullopt;
  }
  const CommandReply reply = ReplyOrFailure(result);
  const bool held = reply.error == Error::kAlreadyRegistered;
  const Step step = std::exchange(step_, Step::kSave);
  if (step == Step::kForce) {
    released_ = reply.removed > 0;
    return reply;
  }
  if (step == Step::kRelease) {
    released_ = released_ || reply.error == Error::kOk;
    if (reply.error == Error::kOk || reply.error == Error::kNotFound) {
      return std::nullopt;
    }
  } else if (held && MayRelease(reply.current)) {
    step_ = release_attempts_++ == 0 ? Step::kReadVersion : Step::kRelease;
    return std::nullopt;
  }
  if (reply.error == Error::kOk || !released_) return reply;
  if (held) {
    return CommandReply{.error = reply.error,
                        .detail = std::string(kReleasedButTaken),
                        .current = reply.current,
                        .identities = reply.identities};
  }
  return CommandReply{
      .error = Error::kOutcomeUnknown,
      .detail = "the name was released, but the write ended with " +
                std::string(ToString(reply.error))};
}

}  // namespace raregistry::registry

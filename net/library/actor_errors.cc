#include "net/library/actor_errors.h"

#include <variant>

#include "net/library/detail_text.h"
#include "registry/actors/refusal.h"
#include "registry/text/plain_detail.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

std::string TroubleSuffix(const std::string& trouble) {
  return trouble.empty() ? "." : "; " + DisplayedDetail(trouble) + ".";
}

// The text may end with an application's exception message, so only the
// client's own reports are reworded.
std::string ActorCauseText(const registry::MessageDone& done) {
  std::string text = done.error == registry::Error::kInvalid
                         ? done.text
                         : registry::PlainShortage(done.text);
  if (done.error != registry::Error::kInvalid &&
      (text == registry::kProgramEnds || text.contains("last seen: "))) {
    text = DisplayedDetail(text);
  }
  if (const auto refusal = registry::ParseRefusal(text);
      refusal.has_value() && refusal->text.empty()) {
    text.erase(text.rfind(':'));
  }
  return text.ends_with('.') ? text : text + ".";
}

registry::Failure FailureOfActorCall(const registry::MessageDone& done) {
  return {done.error, registry::DenialOfCall(done.text, /*to_actor=*/true)};
}

std::string NotSentText(const registry::SendToActor& send) {
  return "The message " + Quoted(send.method) + " to " +
         ActorText({send.registry, send.key}) + " was not sent";
}

std::string NotCancelledText(const NameText& name,
                             registry::ActorMessageId id) {
  return "The message " + std::to_string(id.value()) + " to " +
         ActorText(name) + " was not cancelled";
}

}  // namespace

std::string ActorText(const NameText& name) {
  return "the actor " + Quoted(name.key) + " of the type " +
         Quoted(name.registry);
}

std::string HostText(const std::string& type) {
  return "This host of the actor type " + Quoted(type);
}

std::string NotHostedText(const std::string& type) {
  return "This program cannot host the actor type " + Quoted(type);
}

Answer OfActorCall(const NameText& name, std::string_view method,
                   const registry::MessageDone& done) {
  if (done.error == registry::Error::kOk) return {.message = done.text};
  const std::string call =
      "The call " + Quoted(method) + " to " + ActorText(name);
  const std::string cause = ActorCauseText(done);
  if (done.from_handler) {
    return {.code = Code::kInvalid,
            .message = call + " failed: " + cause,
            .refusal = done.text};
  }
  if (registry::ParseRefusal(done.text).has_value()) {
    return {.code = Code::kOutcomeUnknown,
            .message = call + " failed: " + cause +
                       " A volatile actor keeps its handler's changes.",
            .refusal = done.text};
  }
  switch (done.error) {
    case registry::Error::kOutcomeUnknown:
      return Problem(
          Code::kOutcomeUnknown,
          call + " returned no response: " + cause +
              " The call may have taken effect, or may still take effect.");
    case registry::Error::kNotFound:
      return Problem(Code::kNotFound,
                     call + " failed: " + cause +
                         " Start a program that calls Actors::Host for this "
                         "type, or check ActorHost::error() there.");
    case registry::Error::kInvalid:
    case registry::Error::kTooLarge:
      return Problem(Code::kInvalid, call + " failed: " + cause);
    case registry::Error::kUnavailable:
      if (done.text == registry::kProgramEnds) return TheClientHasEnded();
      return Problem(Code::kUnavailable, call + " failed: " + cause);
    default:
      return WhyFailed(name, call + " failed", FailureOfActorCall(done));
  }
}

Answer OfSubscription(const NameText& name, std::string_view method,
                      const registry::SubscriptionChanged& changed) {
  using Kind = registry::SubscriptionChanged::Kind;
  const registry::MessageDone& result = changed.result;
  if (changed.kind == Kind::kResponse) return OfActorCall(name, method, result);
  const std::string subject =
      "The subscription to " + Quoted(method) + " of " + ActorText(name);
  if (changed.kind == Kind::kWaiting) {
    return Problem(Code::kWaiting,
                   subject + " is not current: " + ActorCauseText(result) +
                       " The library keeps trying.");
  }
  if (result.error == registry::Error::kPermissionDenied) {
    return WhyFailed(name, subject + " has ended", FailureOfActorCall(result));
  }
  if (result.text == registry::kProgramEnds) return TheClientHasEnded();
  return Problem(result.error == registry::Error::kUnavailable
                     ? Code::kUnavailable
                     : Code::kInvalid,
                 subject + " has ended: " + ActorCauseText(result));
}

Answer CheckSend(const registry::SendToActor& send, bool in_durable_handler) {
  Answer wrong = CheckName({send.registry, send.key, /*unique=*/true});
  if (wrong.code != Code::kOk) return wrong;
  std::string why;
  if (in_durable_handler) {
    why =
        "a durable actor's handler can run more than once, so it must use "
        "WriteContext::Send";
  } else if (send.method.empty() ||
             send.method.size() > registry::kMethodBytesMax) {
    why = "a method name must have 1 to " +
          std::to_string(registry::kMethodBytesMax) + " bytes";
  } else if (send.request.size() > registry::kValueBytesMax) {
    why = "its request has " + std::to_string(send.request.size()) +
          " bytes, and the limit is " +
          std::to_string(registry::kValueBytesMax);
  } else if (send.delay > registry::kDelayMax) {
    why = "its delay is longer than 10 years";
  }
  if (why.empty()) return {};
  return Problem(Code::kInvalid, NotSentText(send) + ": " + why + ".");
}

Answer OfSend(const registry::SendToActor& send,
              const registry::CallResult& result) {
  const registry::Error error = registry::ErrorOf(result);
  if (error == registry::Error::kOk) {
    const registry::ActorMessageId id = registry::MessageIdAt(
        std::get<registry::CommandReply>(result).revision, 0);
    return {.number = static_cast<int64_t>(id.value())};
  }
  if (error == registry::Error::kNotFound) {
    return Problem(Code::kNotFound,
                   NotSentText(send) +
                       ": no program has ever hosted this type. Check its "
                       "name, or start a program that calls Actors::Host.");
  }
  return WhyFailed({send.registry, send.key}, NotSentText(send), result);
}

Answer CancelInDurableHandler(const NameText& name,
                              registry::ActorMessageId id) {
  return Problem(Code::kInvalid,
                 NotCancelledText(name, id) +
                     ": a durable actor's handler can run more than once, and "
                     "this change would not commit with its state. Use a timer "
                     "and WriteContext::CancelTimer.");
}

Answer OfCancel(const NameText& name, registry::ActorMessageId id,
                const registry::CallResult& result) {
  const std::string what = NotCancelledText(name, id);
  switch (registry::ErrorOf(result)) {
    case registry::Error::kOk:
      if (std::get<registry::CommandReply>(result).removed > 0) return {};
      return Problem(Code::kNotFound,
                     what +
                         ": it is not stored. It may have taken effect or been "
                         "discarded, or the ID belongs to another actor.");
    case registry::Error::kNotFound:
    case registry::Error::kKindMismatch:
      return Problem(Code::kNotFound,
                     what + ": there is no such actor type. Check its name.");
    default:
      return WhyFailed(name, what, result);
  }
}

Answer WhyNotHosted(const std::string& type, const registry::Failure& why) {
  if (why.error == registry::Error::kOk) return {};
  const std::string what = NotHostedText(type);
  if (why.error == registry::Error::kKindMismatch) {
    return Problem(
        Code::kInvalid,
        what + ": " + QuotedRegistry(type) + " must be unique, and " +
            QuotedRegistry(type + std::string(registry::kActorHostsSuffix)) +
            " must be duplicate. Use another name for the type.");
  }
  if (why.error == registry::Error::kInvalid && why.detail.ends_with("ttl")) {
    return Problem(Code::kInvalid,
                   what +
                       ": Options::actor_lease or Options::lease is longer "
                       "than this cluster allows. Use a shorter lease.");
  }
  if (why.error == registry::Error::kInvalid &&
      (why.detail.contains("cluster version") ||
       why.detail == registry::kVolatileBesideDurable)) {
    return Problem(Code::kInvalid, what + ": " + why.detail + ".");
  }
  if (why.error == registry::Error::kUnavailable && why.detail.ends_with('.')) {
    // Listening::why consists of complete sentences.
    return Problem(Code::kUnavailable, what + ". " + why.detail);
  }
  return WhyFailed({.registry = type}, what, why);
}

Answer OfHostState(const std::string& type, registry::ActorHostState state,
                   Answer cause, const std::string& trouble) {
  using State = registry::ActorHostState;
  if (state == State::kAccepting) return {};
  if (cause.code != Code::kOk) {
    if (state == State::kWaiting) {
      cause.code = Code::kWaiting;
      cause.message += " The library keeps trying.";
    }
    return cause;
  }
  if (state == State::kWaiting) {
    return Problem(Code::kWaiting, HostText(type) +
                                       " is waiting to be registered" +
                                       TroubleSuffix(trouble));
  }
  return Problem(
      Code::kUnavailable,
      HostText(type) +
          (state == State::kDrained ? " has been drained." : " is draining."));
}

Answer StillDraining(const std::string& type, registry::ActorHostState state,
                     const std::string& trouble) {
  return Problem(
      Code::kUnavailable,
      HostText(type) + " is still draining: " +
          (state == registry::ActorHostState::kStopped
               ? "the cluster has not yet released its names"
               : "a handler, a stop hook or a commit has not finished") +
          TroubleSuffix(trouble));
}

Answer OfActorReport(const std::string& type,
                     const registry::ActorReport& report) {
  std::string text =
      report.key.empty() ? HostText(type) : ActorText({type, report.key});
  if (!report.method.empty()) {
    text = "The call " + Quoted(report.method) + " to " + text;
  }
  text[0] = 'T';
  text += " " + report.text + (report.text.ends_with('.') ? "" : ".");
  if (report.omitted > 0) {
    text += " Similar reports omitted: " + std::to_string(report.omitted) + ".";
  }
  return Problem(Code::kWaiting, text);
}

Answer DroppedAtExit(const NameText& name, std::string_view method,
                     const registry::MessageDone& done) {
  return Problem(Code::kWaiting,
                 "The client ended before all of its calls had completed. The "
                 "first of them was " +
                     Quoted(method) + " to " + ActorText(name) + ": " +
                     ActorCauseText(done));
}

Answer EmptiedStateReturns(const NameText& name) {
  return Problem(Code::kWaiting,
                 "The state of " + ActorText(name) +
                     " was encoded as no bytes, so it was reset to State(), "
                     "which is not empty. If that is not intended, let the "
                     "codec write at least one byte.");
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

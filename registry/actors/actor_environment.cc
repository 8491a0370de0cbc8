#include "registry/actors/actor_environment.h"

#include "absl/strings/str_cat.h"

namespace raregistry::registry {
namespace {

constexpr std::string_view kSeeMessages = " (see `registryctl messages list`)";

}  // namespace

void ActorEnvironment::Emit(ActorEffect&& effect) {
  effects.push_back(std::move(effect));
}

void ActorEnvironment::Read(RequestTag tag, ReadOperation read,
                            raft::Duration timeout) {
  Emit(ClusterRequest{tag, std::move(read), now + timeout});
}

void ActorEnvironment::Write(RequestTag tag, uint32_t session,
                             Operation&& command, raft::Time deadline) {
  Emit(ClusterRequest{tag, std::move(command), deadline, session});
}

void ActorEnvironment::Answer(const CallTicket& ticket, CallOutcome outcome,
                              std::string text) {
  if (ticket.connection == kOwnConnection) {
    return own_answers.push_back({ticket, outcome, std::move(text)});
  }
  Emit(AnswerMessage{ticket, outcome, std::move(text)});
}

const ReadReply* LookupReplyIn(const CallResult& result) {
  const Error error = ErrorOf(result);
  if (error != Error::kOk && error != Error::kNotFound) return nullptr;
  return std::get_if<ReadReply>(&result);
}

Failure CauseOf(const CallResult& result) {
  Failure cause{ErrorOf(result)};
  std::visit(
      [&cause](const auto& response) {
        if constexpr (requires { response.detail; }) {
          cause.detail = response.detail;
        }
      },
      result);
  if (cause.detail.starts_with(kTooManyMessages)) {
    cause.detail += kSeeMessages;
  } else if (cause.error == Error::kNotFound &&
             cause.detail.starts_with(kTypeNotHosted)) {
    cause.detail = "no program has ever hosted the recipient's " + cause.detail;
  } else if (cause.error == Error::kNoSpace &&
             !cause.detail.contains(kTooManySessions)) {
    std::string_view refusal = cause.detail;
    const Shortage short_of = TakeShortage(&refusal);
    cause.detail =
        "the cluster has no memory or disk space left for it (see `registryctl "
        "status` and the metric raregistry_records_full)";
    AppendShortage(short_of, &cause.detail);
  } else if (cause.error == Error::kTooLarge &&
             cause.detail == kTooManyTimers) {
    cause.detail = "CancelTimers removes at most " +
                   std::to_string(kCancelledTimersMax) +
                   " timers, and the actor has more; cancel them by name";
  } else if (cause.error == Error::kKindMismatch) {
    cause.detail =
        "the registry TYPE must be unique, and TYPE.hosts duplicate, but one "
        "of them exists with the other kind";
  } else if (cause.error == Error::kNotFound) {
    cause.detail = "its registry does not exist";
  } else if (cause.detail.empty()) {
    cause.detail = ToString(cause.error);
  }
  return cause;
}

std::string PublicCauseOf(const CallResult& result) {
  Failure cause = CauseOf(result);
  std::string& text = cause.detail;
  if (const size_t at = text.find(kBacklogAt);
      at != text.npos && cause.error == Error::kNoSpace) {
    return text.replace(at, text.npos, kSeeMessages);
  }
  // A denial reads "needs LEVEL:REGISTRY:KEY, has PERMISSIONS". Each part
  // escapes its colons and commas, and the permissions contain keys too.
  constexpr std::string_view kNeeds = "needs ";
  if (cause.error != Error::kPermissionDenied) return text;
  if (text.starts_with(kWithoutSecret)) text.erase(0, kWithoutSecret.size());
  if (!text.starts_with(kNeeds)) return text;
  const std::string need =
      text.substr(kNeeds.size(), text.find(',') - kNeeds.size());
  const size_t colon = need.find(':');
  return std::string(kHostLacks) +
         (colon == need.npos ? "a permission"
                             : need.substr(0, need.find(':', colon + 1)));
}

std::optional<Failure> CheckActorName(const char* what, const std::string& name,
                                      size_t limit) {
  if (name.empty()) {
    return Failure{Error::kInvalid, absl::StrCat("the ", what, " is empty")};
  }
  if (name.size() <= limit) return std::nullopt;
  return Failure{Error::kTooLarge,
                 absl::StrCat("the ", what, " has ", name.size(),
                              " bytes, and the limit is ", limit)};
}

}  // namespace raregistry::registry

// Updates the state of a name from the response to its outstanding request.
#include <string>
#include <utility>

#include "raft/base/check.h"
#include "registry/names/names.h"

namespace raregistry::registry {
namespace {

// The delay before a retry after a temporary refusal, such as a full disk.
constexpr raft::Duration kPause = raft::Millis(500);

std::string DetailOf(const CallResult& result) {
  if (const auto* failure = std::get_if<Failure>(&result)) {
    return failure->detail;
  }
  const auto* reply = std::get_if<CommandReply>(&result);
  return reply != nullptr ? reply->detail : std::string();
}

// Whether the request failed for a reason that may be temporary.
bool MayWorkLater(const CallResult& result) {
  const Error error = ErrorOf(result);
  if (error != Error::kNoSpace) return error == Error::kUnavailable;
  const std::string text = DetailOf(result);
  std::string_view detail = text;
  TakeShortage(&detail);
  return detail == kDiskFull || detail.find(kTooManySessions) != detail.npos;
}

// Whether the name has no holder, or was dropped with its registry.
bool ShowsNoName(const CallResult& result) {
  const auto* found = std::get_if<ReadReply>(&result);
  return found != nullptr && found->keys.empty() &&
         (found->error == Error::kOk || found->error == Error::kNotFound);
}

NameLost LossOf(HeldId held, RegistryKind kind, const CallResult& result) {
  NameLost lost{
      .held = held, .error = ErrorOf(result), .detail = DetailOf(result)};
  if (lost.error == Error::kAlreadyRegistered &&
      kind == RegistryKind::kDuplicate) {
    // Only a unique registry returns this error, so the registry was replaced.
    lost.error = Error::kKindMismatch;
    lost.detail = std::string(ToString(RegistryKind::kUnique));
  } else if (const auto* reply = std::get_if<CommandReply>(&result)) {
    lost.holder = reply->current;
    if (lost.holder.has_value()) {
      lost.identity = IdentityOf(reply->identities, lost.holder->pid.session);
    }
  }
  return lost;
}

}  // namespace

void Names::OnEvent(const CallAnswered& event, NameEffects* effects) {
  const auto found = calls_.find(event.call);
  CHECK(found != calls_.end());
  const auto asker = found->second;
  calls_.erase(found);
  if (const auto* id = std::get_if<QuestionId>(&asker)) {
    if (questions_.at(*id).asks_kind) return OnKind(*id, event.result, effects);
    if (gatherings_.contains(*id)) return OnHolders(*id, event.result, effects);
    return Answer(*id, event.result, effects);
  }
  if (std::holds_alternative<KindsAsked>(asker)) {
    return OnKinds(event.result, effects);
  }
  if (std::holds_alternative<KindProbe>(asker)) {
    return OnKindProbed(event.result, effects);
  }
  if (const auto* asked = std::get_if<SuspectAsked>(&asker)) {
    return OnSuspect(*asked, event.result, effects);
  }
  if (std::holds_alternative<std::monostate>(asker)) return;
  const HeldId held = std::get<HeldId>(asker);
  Name& name = names_.at(held);
  const Key key = name.key;
  const Name::Request request = *std::exchange(name.open, std::nullopt);
  OnAnswer(held, &name, request, event.result, effects);
  Pump(held, effects);
  PumpWaiting(key, effects);
}

void Names::OnAnswer(HeldId held, Name* name, const Name::Request& request,
                     const CallResult& result, NameEffects* effects) {
  auto* registered = std::get_if<Name::Registered>(&name->cluster);
  switch (request.aim) {
    // The result does not matter. EndProcess is never refused, and "unknown" or
    // "expired" means that the session has ended and released all its names.
    case Aim::kEndOther:
      name->processes.other = false;
      return;
    case Aim::kRelease:
      name->cluster = Name::Free{};
      return;
    case Aim::kGrant:
      return OnGrant(held, name, request, result, effects);
    case Aim::kLook:
      if (registered != nullptr) registered->missing = ShowsNoName(result);
      return;
    case Aim::kAskAgain: {
      // The request was sent in a session that has ended, or in its successor.
      if (registered == nullptr) return;
      name->cluster = Name::Free{};
      unbelieved_.erase(held);
      const Error error = ErrorOf(result);
      if (error != Error::kNotFound && error != Error::kNotOwner) return;
      return OnRefused(held, name, request, result, effects);
    }
    case Aim::kCreate:
      // OnKindProbed has canceled the command. Pump registers the name.
      if (request.needless && ErrorOf(result) == Error::kUnavailable) return;
      [[fallthrough]];
    case Aim::kRegister:
    case Aim::kClaim:
    case Aim::kUpdate:
      NoteWrite(name, request, result);
      return OnWritten(held, name, request, result, effects);
  }
}

void Names::OnWritten(HeldId held, Name* name, const Name::Request& request,
                      const CallResult& result, NameEffects* effects) {
  const auto* reply = std::get_if<CommandReply>(&result);
  if (reply == nullptr || reply->error != Error::kOk) {
    return OnRefused(held, name, request, result, effects);
  }
  if (request.aim == Aim::kCreate) return NoteKind(name->key.first, name->kind);
  CHECK(reply->current.has_value());
  if (request.aim == Aim::kClaim && !IsOwn(held, *name, *reply->current)) {
    return OnQueued(held, name, request, *reply, effects);
  }
  OnRegistered(held, name, request, *reply->current, reply->origin, effects);
  Confirm(name, request, *reply, effects);
}

void Names::OnRefused(HeldId held, Name* name, const Name::Request& request,
                      const CallResult& result, NameEffects* effects) {
  const Error error = ErrorOf(result);
  // The registry was dropped after this client created or saw it. The client's
  // names in it are gone too, because only an empty registry can be dropped.
  if (error == Error::kNotFound && DetailOf(result) == "registry") {
    standing_.erase(name->key.first);
    if (request.registers()) return;
  }
  const bool updates = request.aim == Aim::kUpdate;
  const bool unknown = error == Error::kOutcomeUnknown;
  if (unknown && updates && name->kind == RegistryKind::kDuplicate) {
    name->processes.other = true;
  } else if (unknown && request.aim != Aim::kCreate &&
             name->cluster_is<Name::Free>()) {
    name->cluster = Name::Unsure{};
  }
  // The session has ended, or an update reached the next session, in which the
  // name is not registered yet. Pump registers the name again.
  if (error == Error::kSessionExpired) return;
  if (updates && !name->cluster_is<Name::Registered>()) return;
  if (unknown && request.session != SessionOf(*name).id) return;
  const NameLost lost = LossOf(held, name->kind, result);
  if (!name->released() && Doubts(held, name, lost, effects)) return;
  name->wishes.answered = request.wishes;
  if (name->released()) return;
  if (unknown || (MayWorkLater(result) && name->program_is<Name::Told>())) {
    // Requests keep waiting for a value that is still to be written. Otherwise
    // Update("b") could meet a full disk, and Lookup could find "a" before the
    // retry writes "b".
    name->wishes.answered = name->wishes.written;
    unsettled_.insert(held);
    return Pause(held, name, kPause);
  }
  Lose(held, name, lost, effects);
}

void Names::OnRegistered(HeldId held, Name* name, const Name::Request& request,
                         const Registration& own,
                         const std::optional<RegistryOrigin>& origin,
                         NameEffects* effects) {
  // Ignore a registration in a session that has ended.
  if (own.pid.session != SessionOf(*name).id) return;
  if (request.aim == Aim::kUpdate && name->kind == RegistryKind::kDuplicate) {
    name->processes = {.second = !name->processes.second, .other = true};
  }
  // A granted name has the value with which it joined the queue.
  if (request.aim != Aim::kGrant) name->wishes.written = request.wishes;
  name->wishes.answered = name->wishes.written;
  const auto* before = std::get_if<Name::Registered>(&name->cluster);
  if (before != nullptr && before->token == own.revision) return;
  // A member refuses to queue for a name in a duplicate registry, which proves
  // the kind. A plain registration succeeds in either kind.
  const bool kind_seen = request.aim == Aim::kClaim ||
                         request.aim == Aim::kGrant ||
                         (before != nullptr && before->kind_seen);
  name->cluster = Name::Registered{own.revision, kind_seen};
  if (name->released()) return;
  if (kind_seen || !origin.has_value()) {
    return TellIfBelieved(held, name, effects);
  }
  NoteKind(name->key.first, origin->kind);
  JudgeKind(held, name, origin, effects);
}

}  // namespace raregistry::registry

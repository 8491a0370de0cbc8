// What members do for the clients of their HTTP ports, in the sessions of
// those.
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "raft/base/digest.h"
#include "registry/state/reply.h"
#include "registry/state/state_entries.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {
namespace {

bool Removes(const ActFor::What& what) {
  return std::holds_alternative<Unregister>(what) ||
         std::holds_alternative<EndProcess>(what);
}

// FORMAT: the `detail` of a kept reply tells which request it belongs to. It is
// empty below kSchedulingSince. A retry may compute a body or a delay again.
std::string FingerprintOf(const ActFor::What& what) {
  const auto* send = std::get_if<SendToActor>(&what);
  if (send == nullptr) return "write";
  raft::Digest digest;
  digest.AddText(send->registry);
  digest.AddText(send->key);
  digest.AddText(send->method);
  return std::to_string(digest.value());
}

}  // namespace

CommandReply StateMachine::Decide(const Context& at, ActFor&& operation) {
  const auto known = session_of_nonce_.find(operation.nonce);
  const bool opens = known == session_of_nonce_.end();
  if (opens && !operation.ttl) {
    return Reply(at.index, Error::kNotFound, "session");
  }
  const SessionId id = opens ? SessionId(at.index.value()) : known->second;
  // A member would take its own kept replies for those of another:
  //   a client, in its session A, acts for A with the sequence 2^40
  //   the reply to the client itself would belong under a number far below
  if (id == at.session) return Reply(at.index, Error::kInvalid, "nonce");
  if (opens) {
    AddSession(id, at.by,
               OpenSession{operation.nonce, *operation.ttl,
                           std::move(operation.identity)});
  } else if (const std::string why = Enter(id, &sessions_.at(id), at.by);
             !why.empty()) {
    return Reply(at.index, Error::kPermissionDenied, why);
  }
  CommandReply reply = ActIn({.index = at.index, .session = id, .by = at.by},
                             std::move(operation));
  reply.session = id;
  return reply;
}

CommandReply StateMachine::ActIn(const Context& at, ActFor&& operation) {
  const auto [index, id, by] = at;
  Session& session = sessions_.at(id);
  if (operation.held != Revision(0) && operation.held != session.held()) {
    return Reply(index, Error::kConflict, "held");
  }
  // A session that was reopened under its name has forgotten what it sent.
  if (const auto* send = std::get_if<SendToActor>(&operation.what);
      send != nullptr && send->session != SessionId() && send->session != id) {
    return Reply(index, Error::kNotFound, "session");
  }
  const Sequence sequence = operation.sequence;
  std::string fingerprint;
  if (sequence != Sequence(0)) {
    if (version_ >= kSchedulingSince) {
      fingerprint = FingerprintOf(operation.what);
    }
    if (const CommandReply* kept = session.FindReply(sequence)) {
      CommandReply reply = *kept;
      if (fingerprint.empty() || reply.error != Error::kOk) return reply;
      const std::string first = std::exchange(reply.detail, "");
      if (first.empty() || first == fingerprint) return reply;
      return Reply(index, Error::kConflict,
                   std::holds_alternative<SendToActor>(operation.what)
                       ? kSequenceReused
                       : "sequence");
    }
    if (sequence < session.low_water()) {
      return Reply(index, Error::kConflict, "sequence");
    }
  }
  if (auto refusal = CheckGuards(at, operation)) return *std::move(refusal);
  RaiseLowWater(id, &session, sequence);
  const uint64_t process = ProcessOf(operation);
  const bool releases = operation.fenced && Removes(operation.what);
  if (operation.holds) {
    if (cut_) CutSession(id, session);
    digest_ -= HeldDigest(id, session.held());
    digest_ += HeldDigest(id, index);
    session.set_held(index);
  }
  CommandReply reply = std::visit(
      [&](auto&& what) {
        return DecideFor(at, std::forward<decltype(what)>(what));
      },
      std::move(operation.what));
  // A node ends a held session when the client's HTTP connection closes.
  if (operation.held != Revision(0) && !departures_.empty() &&
      departures_.back().revision == index) {
    departures_.back().cause = RemovalCause::kDisconnected;
  }
  // Also if there was nothing to remove: the registration may still be on its
  // way.
  if (releases && !session.IsActive(process)) {
    ReleaseProcess(id, &session, process);
  }
  // What was refused may be tried again under its number:
  //   a counter is missing; somebody makes it; the same request comes once more
  if (sequence != Sequence(0) && reply.error == Error::kOk) {
    reply.session = id;
    reply.detail = std::move(fingerprint);
    KeepReply(id, &session, sequence, reply);  // an update ends no session
    reply.detail.clear();
  }
  return reply;
}

std::optional<CommandReply> StateMachine::CheckGuards(
    const Context& at, const ActFor& operation) const {
  if (operation.fenced && !Removes(operation.what)) {
    const Session& session = sessions_.at(at.session);
    const uint64_t process = ProcessOf(operation);
    if (session.released().Covers(process) && !session.IsActive(process)) {
      return Reply(at.index, Error::kConflict, kProcessReleased);
    }
  }
  if (!operation.kind.has_value()) return std::nullopt;
  const auto* claim = std::get_if<Claim>(&operation.what);
  const Registry* const registry = FindRegistry(
      claim != nullptr ? claim->registry
                       : std::get<Register>(operation.what).registry);
  if (registry == nullptr || registry->kind() == *operation.kind) {
    return std::nullopt;
  }
  return Reply(at.index, Error::kKindMismatch, ToString(registry->kind()));
}

void StateMachine::ReleaseProcess(SessionId id, Session* session,
                                  uint64_t process) {
  if (session->released().Covers(process)) return;
  if (cut_) CutSession(id, *session);
  const uint64_t floor_before = session->released().floor;
  digest_ += ReleasedDigest(id, process);
  if (const auto floor = session->mutable_released()->Add(process)) {
    digest_ -= ReleasedDigest(id, *floor);
    digest_ -= ReleasedFloorDigest(id, floor_before);
    digest_ += ReleasedFloorDigest(id, *floor);
  }
}

CommandReply StateMachine::DecideFor(const Context& at, StayOpen&&) {
  return Reply(at.index);
}

// A request that is repeated finds the registration that it made.
CommandReply StateMachine::DecideFor(const Context& at, Register&& operation) {
  Registry* const registry = FindRegistry(operation.registry);
  if (registry != nullptr && registry->kind() == RegistryKind::kDuplicate) {
    const std::vector<Record*> held =
        sessions_.at(at.session)
            .HoldingsUnder(operation.process, registry->created(),
                           operation.key);
    if (!held.empty()) {
      if (held.front()->value() != ViewOf(operation.value)) {
        ChangeValue(held.front(), operation.value, at.index);
      }
      CommandReply reply = Reply(at.index);
      reply.current = ToRegistration(held.front()->view());
      return reply;
    }
  }
  return Decide(at, std::move(operation));
}

// Who waits for the name gives up its place:
//   a client asks for a lock, and stops to wait; nobody else acts for it
//   the name would pass to it one day, and stay
CommandReply StateMachine::DecideFor(const Context& at,
                                     Unregister&& operation) {
  Registry* const registry = FindRegistry(operation.registry);
  const absl::btree_set<QueuePlace>& places = sessions_.at(at.session).places();
  if (registry != nullptr && !places.empty()) {
    const auto place = places.lower_bound({.process = operation.process,
                                           .registry = registry->created(),
                                           .key = operation.key});
    if (place != places.end() && place->process == operation.process &&
        place->registry == registry->created() && place->key == operation.key) {
      LeaveQueue(registry, operation.key, place->revision);
      return Reply(at.index);
    }
  }
  return Decide(at, std::move(operation));
}

}  // namespace raregistry::registry

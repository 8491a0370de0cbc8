// ActFor: commands that members give in the sessions of their HTTP clients.
#include <algorithm>
#include <cstddef>
#include <iterator>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "registry/checker/model.h"
#include "registry/checker/model_rules.h"

namespace raregistry::registry::checker {
namespace {

// The number of docs/internals/operations.md, written down a second time on
// purpose.
constexpr std::ptrdiff_t kHigherReleasesMax = 256;

// The model forgets no release, and counts where the state machine has a floor.
bool CountsAsReleased(const std::set<uint64_t>& released, uint64_t process) {
  return released.contains(process) ||
         std::distance(released.upper_bound(process), released.end()) >
             kHigherReleasesMax;
}

bool MayRelease(const ActFor& op) {
  return op.fenced && (std::holds_alternative<Unregister>(op.what) ||
                       std::holds_alternative<EndProcess>(op.what));
}

}  // namespace

CommandReply Model::Do(raft::Index index, SessionId session, const ActFor& op) {
  const auto open = nonces_.find(op.nonce);
  const bool opens = open == nonces_.end();
  if (!opens && open->second == session) {
    return Refuse(Error::kInvalid, "nonce");
  }
  if (opens && !op.ttl.has_value()) return Refuse(Error::kNotFound, "session");
  if (!opens) {
    if (std::string why = Use(index, open->second, by_); !why.empty()) {
      return Refuse(Error::kPermissionDenied, std::move(why));
    }
  }
  const SessionId acting =
      opens
          ? Do(index, SessionId(0), OpenSession{op.nonce, *op.ttl, op.identity})
                .session
          : open->second;
  CommandReply reply = ActIn(acting, index, op);
  reply.session = acting;
  return reply;
}

CommandReply Model::ActIn(SessionId id, raft::Index index, const ActFor& op) {
  SessionModel& session = sessions_.at(id);
  const uint64_t n = op.sequence.value();
  if (op.held != Revision(0) && op.held != session.held) {
    return Refuse(Error::kConflict, "held");
  }
  const auto* send = std::get_if<SendToActor>(&op.what);
  if (send != nullptr && send->session != SessionId() && send->session != id) {
    return Refuse(Error::kNotFound, "session");
  }
  if (n != 0 && n < session.mark) return Refuse(Error::kConflict, "sequence");
  const SendToActor target =
      send == nullptr ? SendToActor()
                      : SendToActor{send->registry, send->key, send->method};
  if (const auto kept = session.replies.find(n);
      n != 0 && kept != session.replies.end()) {
    if (session.last_target.first == n &&
        session.last_target.second != target) {
      return Refuse(Error::kConflict,
                    send == nullptr ? "sequence" : "sequence reused");
    }
    return kept->second;
  }
  if (auto refusal = RefusedByGuards(id, op)) return *std::move(refusal);
  if (n != 0) RaiseMark(&session, n);
  if (op.holds) session.held = index;
  CommandReply reply = std::visit(
      [&](const auto& what) { return DoFor(index, id, what); }, op.what);
  if (MayRelease(op) && !IsActive({id, ProcessOf(op)})) {
    session.released.insert(ProcessOf(op));
  }
  if (n != 0 && reply.error == Error::kOk) {
    reply.session = id;
    if (reply.revision == Revision(0)) reply.revision = index;
    sessions_.at(id).replies.emplace(n, reply);
    if (version6_) sessions_.at(id).last_target = {n, target};
  }
  return reply;
}

std::optional<CommandReply> Model::RefusedByGuards(SessionId id,
                                                   const ActFor& op) const {
  const Pid pid{id, ProcessOf(op)};
  if (op.fenced && !MayRelease(op) && !IsActive(pid) &&
      CountsAsReleased(sessions_.at(id).released, pid.local)) {
    return Refuse(Error::kConflict, "process");
  }
  if (!op.kind.has_value()) return std::nullopt;
  const auto found =
      registries_.find(std::holds_alternative<Claim>(op.what)
                           ? std::get<Claim>(op.what).registry
                           : std::get<Register>(op.what).registry);
  if (found == registries_.end() || found->second.kind == op.kind) {
    return std::nullopt;
  }
  const bool unique = found->second.kind == RegistryKind::kUnique;
  return Refuse(Error::kKindMismatch, unique ? "unique" : "duplicate");
}

bool Model::IsActive(Pid pid) const {
  const auto is_in = [&](auto table, const auto& name) {
    const auto registry = registries_.find(name.first);
    if (registry == registries_.end()) return false;
    const auto& by_key = registry->second.*table;
    const auto found = by_key.find(name.second);
    return found != by_key.end() &&
           std::ranges::count(found->second.Latest(), pid, &Registration::pid) >
               0;
  };
  const SessionModel& session = sessions_.at(pid.session);
  for (const auto& name : session.waits) {
    if (is_in(&RegistryModel::queues, name)) return true;
  }
  const auto places = session.places.find(pid.local);
  return places != session.places.end() &&
         std::ranges::any_of(places->second, [&](const auto& name) {
           return is_in(&RegistryModel::keys, name);
         });
}

// One registration for each process and key: the one that there is, changes.
CommandReply Model::DoFor(raft::Index index, SessionId session,
                          const Register& op) {
  const auto found = registries_.find(op.registry);
  if (found == registries_.end() ||
      found->second.kind != RegistryKind::kDuplicate) {
    return Do(index, session, op);
  }
  Holders holders = found->second.keys[op.key].Latest();
  const auto own =
      std::ranges::find(holders, Pid{session, op.process}, &Registration::pid);
  if (own == holders.end()) return Do(index, session, op);
  if (own->value != op.value) {
    own->value = op.value;
    own->modified = index;
  }
  CommandReply reply;
  reply.current = *own;
  SetHolders(index, &found->second, op.registry, op.key, std::move(holders));
  return reply;
}

// If the process is waiting for the name, it leaves the queue.
CommandReply Model::DoFor(raft::Index index, SessionId session,
                          const Unregister& op) {
  const auto found = registries_.find(op.registry);
  if (found == registries_.end()) return Do(index, session, op);
  Holders queue = found->second.queues[op.key].Latest();
  const auto place =
      std::ranges::find(queue, Pid{session, op.process}, &Registration::pid);
  if (place == queue.end()) return Do(index, session, op);
  queue.erase(place);
  SetQueue(index, &found->second, op.key, std::move(queue));
  return {};
}

}  // namespace raregistry::registry::checker

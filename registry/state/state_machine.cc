#include "registry/state/state_machine.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "raft/base/check.h"
#include "registry/protocol/rules.h"
#include "registry/state/anonymous_sessions.h"
#include "registry/state/reply.h"
#include "registry/state/state_entries.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

CommandReply Removed(raft::Index index, uint64_t removed) {
  CommandReply reply = Reply(index);
  reply.removed = removed;
  return reply;
}

// An answer about a registration: itself, or its holder.
CommandReply Shown(raft::Index index, const Record& current,
                   Error error = Error::kOk, std::string_view detail = {}) {
  CommandReply reply = Reply(index, error, detail);
  reply.current = ToRegistration(current.view());
  return reply;
}

// The value after `change`, or why there is none.
std::variant<Value, Error> Changed(
    const Value& before, const std::variant<SetValue, AddValue>& change) {
  if (const auto* set = std::get_if<SetValue>(&change)) return set->value;
  const auto* integer = std::get_if<int64_t>(&before);
  if (integer == nullptr) return Error::kInvalid;
  int64_t sum;
  if (__builtin_add_overflow(*integer, std::get<AddValue>(change).amount,
                             &sum)) {
    return Error::kOutOfRange;
  }
  return Value(sum);
}

}  // namespace

StateMachine::StateMachine() = default;
StateMachine::StateMachine(const StateMachine&) = default;
StateMachine::StateMachine(StateMachine&&) noexcept = default;
StateMachine& StateMachine::operator=(StateMachine&&) noexcept = default;
StateMachine::~StateMachine() = default;

// ------------------------------------------------------------------- entries

CommandReply StateMachine::Apply(raft::Index index, std::string_view payload) {
  std::optional<Command> command = DecodeEntry(payload, version_);
  if (command) return Apply(index, std::move(*command));
  Advance(index);
  return Reply(index, Error::kInvalid, "command");
}

void StateMachine::ApplyNoop(raft::Index index) { Advance(index); }

CommandReply StateMachine::Apply(const raft::Entry& entry) {
  if (entry.kind == raft::EntryKind::kCommand) {
    return Apply(entry.index, entry.payload.view());
  }
  Advance(entry.index);
  if (entry.kind == raft::EntryKind::kVersion) {
    const auto version = raft::DecodeVersion(entry.payload.view());
    CHECK(version.has_value());  // the wire and the disk let no other through
    Rise(*version);
  }
  return CommandReply();
}

void StateMachine::GoOnFrom(raft::Index index) {
  CHECK_GE(index, applied_);
  applied_ = index;
}

void StateMachine::Rise(raft::Version version) {
  if (version <= version_) return;
  digest_ -= DigestOf(version_);
  version_ = version;
  digest_ += DigestOf(version_);
}

void StateMachine::Advance(raft::Index index) {
  // An entry applied twice, or one left out, is a write that is not what its
  // client was told.
  CHECK_EQ(index, applied_ + 1);
  applied_ = index;
  not_executed_ = NotExecuted::kNo;
  work_ += kItemWork;
}

CommandReply StateMachine::Apply(raft::Index index, Command command) {
  Advance(index);
  stamp_ = command.stamp;
  last_command_ = {.session = command.session,
                   .operation = OperationName(command.operation)};
  // As a member answers that does not know it.
  if (VersionOf(command.operation) > version_) {
    return Reply(index, Error::kInvalid, "command");
  }
  // As a member does that cannot decode the fields.
  if (version_ < ProgramIdentity::kSince) {
    if (auto* identity = IdentityIn(&command.operation)) *identity = {};
  }
  // The member that proposed this has asked the same, but it may be of another
  // version, or not ours at all: what counts is that every replica refuses it.
  std::string detail;
  if (const Error error = ValidateEntry(command, &detail);
      error != Error::kOk) {
    return Reply(index, error, detail);
  }
  if (command.session != SessionId(0)) {
    return ApplyOnce(index, std::move(command));
  }
  return Execute({.index = index, .by = command.by},
                 std::move(command.operation));
}

CommandReply StateMachine::ApplyOnce(raft::Index index, Command&& command) {
  const SessionId id = command.session;
  const Sequence sequence = command.sequence;
  const auto found = sessions_.find(id);
  if (found == sessions_.end()) {
    not_executed_ = NotExecuted::kSessionOver;
    return Reply(index, Error::kSessionExpired);
  }
  Session& session = found->second;
  if (command.by != Revision() || session.account() != AccountId()) {
    const bool takes_over_unduly =
        session.account() == AccountId() &&
        accounts_.OwnerOf(command.by).has_value() &&
        !WhyNotInControl(*this, registries_, session, command.by).empty();
    const std::string why = takes_over_unduly ? std::string(kOtherSession)
                                              : Enter(id, &session, command.by);
    // "Denied" says that nothing was done, but an earlier copy may have been:
    //   an administrator renews its own secret; the answer is lost
    //   it renews it twice more; then the second copy of the first one arrives,
    //   signed by a secret that is nobody's any more
    // (simulate --seed=111047 --profile=accounts at aa6b327)
    const bool done = !why.empty() && (sequence < session.low_water() ||
                                       session.FindReply(sequence) != nullptr);
    if (done) not_executed_ = NotExecuted::kCompacted;
    if (!why.empty()) {
      return done ? Reply(index, Error::kCompacted)
                  : Reply(index, Error::kPermissionDenied, why);
    }
  }
  // Whether a forgotten sequence was ever applied cannot be told any more. To
  // apply it would be the double write that sessions exist to prevent:
  //   Add(1) is applied, its reply is lost, the client gives up on it and
  //   acknowledges past it; then its second copy arrives from a slow member.
  if (sequence < session.low_water()) {
    not_executed_ = NotExecuted::kCompacted;
    return Reply(index, Error::kCompacted);
  }

  // The mark rises before the reply is looked for, for a retry may carry a
  // newer acknowledgement; it cannot rise above `sequence` itself.
  RaiseLowWater(id, &session, command.acknowledged);
  if (sequence.value() >= kReplyWindow) {
    RaiseLowWater(id, &session, sequence - (kReplyWindow - 1));
  }
  if (const CommandReply* kept = session.FindReply(sequence)) {
    not_executed_ = NotExecuted::kRepeated;
    return *kept;
  }

  CommandReply reply =
      Execute({.index = index, .session = id, .by = command.by},
              std::move(command.operation));
  // The command may have ended its own session, and the kept replies with it.
  if (const auto open = sessions_.find(id); open != sessions_.end()) {
    KeepReply(id, &open->second, sequence, reply);
  }
  return reply;
}

CommandReply StateMachine::Execute(const Context& at, Operation&& operation) {
  if (!accounts_.open() || at.by != Revision() ||
      RulesOf(operation).permission.kind() == Permission::Kind::kManager) {
    const std::string why = WhyDenied(at, operation);
    if (!why.empty()) return Reply(at.index, Error::kPermissionDenied, why);
  }
  CommandReply reply =
      std::visit([&](auto&& kind) { return Decide(at, std::move(kind)); },
                 std::move(operation));
  if (!freed_.empty()) PassOn(at.index);
  return reply;
}

std::vector<SessionChange> StateMachine::TakeSessionChanges() {
  return std::exchange(session_changes_, {});
}

// ------------------------------------------------------------------ sessions

CommandReply StateMachine::Decide(const Context& at, OpenSession&& operation) {
  const auto found = session_of_nonce_.find(operation.nonce);
  const bool known = found != session_of_nonce_.end();
  const SessionId id = known ? found->second : SessionId(at.index.value());
  if (!known) {
    AddSession(id, at.by, std::move(operation));
  } else if (const std::string why = Enter(id, &sessions_.at(id), at.by);
             !why.empty()) {
    return Reply(at.index, Error::kPermissionDenied, why);
  }
  // A session's id is the index that opened it, and so the revision of both
  // the first answer and its repetition.
  CommandReply reply = Reply(raft::Index(id.value()));
  reply.session = id;
  return reply;
}

CommandReply StateMachine::Decide(const Context& at, EndSession&& operation) {
  const SessionId target =
      operation.target == SessionId(0) ? at.session : operation.target;
  if (!HasSession(target)) {
    return Reply(at.index, Error::kNotFound, "session");
  }
  return Removed(at.index, RemoveSession(target, Reason::kSessionEnded,
                                         target == at.session));
}

CommandReply StateMachine::Decide(const Context& at,
                                  ExpireSessions&& operation) {
  return EndAll(at, std::move(operation.sessions), Reason::kLeaseRanOut);
}

CommandReply StateMachine::EndAll(const Context& at,
                                  std::vector<SessionId> sessions,
                                  Reason reason) {
  uint64_t removed = 0;
  // Changes of one revision are told in this order.
  std::sort(sessions.begin(), sessions.end());
  for (const SessionId id : sessions) {
    // It may have ended since the leader proposed this.
    if (HasSession(id)) removed += RemoveSession(id, reason);
  }
  return Removed(at.index, removed);
}

CommandReply StateMachine::Decide(const Context& at,
                                  CloseSessions&& operation) {
  return EndAll(at, std::move(operation.sessions), Reason::kConnectionClosed);
}

CommandReply StateMachine::Decide(const Context& at, MarkSessions&& operation) {
  work_ += WorkOf(operation.sessions.size(), 0);
  for (const SessionId id : operation.sessions) {
    const auto found = sessions_.find(id);
    if (found == sessions_.end()) continue;
    Session& session = found->second;
    const uint32_t before = session.silent();
    const uint32_t after =
        operation.eighths == 0
            ? 0
            : std::min(before + operation.eighths, kSilentMax);
    session_changes_.push_back(
        {.session = id, .ttl = session.ttl(), .silent = after});
    if (after == before) continue;
    if (cut_) CutSession(id, session);
    digest_ -= SilenceDigest(id, before);
    digest_ += SilenceDigest(id, after);
    session.set_silent(after);
  }
  return Reply(at.index);
}

CommandReply StateMachine::Decide(const Context& at, SetHost&& operation) {
  Session& session = sessions_.at(at.session);
  if (cut_) CutSession(at.session, session);
  if (session.host().empty()) ++hosts_;
  digest_ -= HostDigest(at.session, session.host());
  digest_ += HostDigest(at.session, operation.address);
  session.set_host(std::move(operation.address));
  return Reply(at.index);
}

CommandReply StateMachine::Decide(const Context& at,
                                  ForgetReplies&& operation) {
  work_ += WorkOf(operation.acknowledged.size(), 0);
  for (const auto& [id, below] : operation.acknowledged) {
    const auto found = sessions_.find(id);
    if (found != sessions_.end()) RaiseLowWater(id, &found->second, below);
  }
  return Reply(at.index);
}

// ------------------------------------------------------------- registrations

CommandReply StateMachine::Decide(const Context& at, Register&& operation) {
  Registry* registry = FindRegistry(operation.registry);
  if (registry == nullptr) {
    return Reply(at.index, Error::kNotFound, "registry");
  }
  const Pid self{.session = at.session, .local = operation.process};
  if (registry->kind() == RegistryKind::kDuplicate) {
    const size_t repeats =
        sessions_.at(at.session)
            .HoldingsUnder(self.local, registry->created(), operation.key)
            .size();
    if (repeats >= kRepeatsMax) return Reply(at.index, Error::kNoSpace, "key");
  } else if (Record* const held = MakeRoom(registry, operation.key)) {
    if (held->pid() != self) {
      return Shown(at.index, *held, Error::kAlreadyRegistered);
    }
    // The same process again: it keeps its fencing token.
    if (held->value() != ViewOf(operation.value)) {
      ChangeValue(held, operation.value, at.index);
    }
    return Shown(at.index, *held);
  }
  CommandReply reply = Reply(at.index);
  reply.current = Registration{.pid = self,
                               .value = std::move(operation.value),
                               .revision = at.index,
                               .modified = at.index};
  AddRegistration(registry, operation.key, *reply.current);
  return reply;
}

CommandReply StateMachine::Decide(const Context& at, Unregister&& operation) {
  Registry* registry = FindRegistry(operation.registry);
  if (registry == nullptr) {
    return Reply(at.index, Error::kNotFound, "registry");
  }
  Record* const holder = FindHolder(*registry, operation.key);
  if (holder == nullptr) return Reply(at.index, Error::kNotFound, "key");

  const Pid self{.session = at.session, .local = operation.process};
  std::vector<Record*> leaving;
  if (operation.any_owner) {
    registry->ForEachUnder(operation.key, [&](Record& record) {
      if (!Ended(record)) leaving.push_back(&record);
      return true;
    });
  } else {
    // Not the holders but the process's own index: one of a million holders
    // leaves in O(log n).
    leaving =
        sessions_.at(at.session)
            .HoldingsUnder(self.local, registry->created(), operation.key);
  }
  if (leaving.empty()) {
    if (registry->kind() == RegistryKind::kDuplicate) {
      return Reply(at.index, Error::kNotFound, "key");
    }
    return Shown(at.index, *holder, Error::kNotOwner);
  }
  std::ranges::sort(leaving, {}, [](const Record* record) {
    return std::pair(record->pid(), record->revision());
  });
  for (Record* const record : leaving) {
    RemoveRegistration(
        registry, record,
        record->pid() == self ? Reason::kUnregistered : Reason::kTakenAway);
  }
  return Removed(at.index, leaving.size());
}

CommandReply StateMachine::Decide(const Context& at, UpdateValue&& operation) {
  Registry* registry = FindRegistry(operation.registry);
  if (registry == nullptr) {
    return Reply(at.index, Error::kNotFound, "registry");
  }
  if (registry->kind() != RegistryKind::kUnique) {
    return Reply(at.index, Error::kKindMismatch, ToString(registry->kind()));
  }
  Record* const held = FindHolder(*registry, operation.key);
  if (held == nullptr) return Reply(at.index, Error::kNotFound, "key");

  const Pid self{.session = at.session, .local = operation.process};
  if (held->pid() != self && !operation.any_owner) {
    return Shown(at.index, *held, Error::kNotOwner);
  }
  if (operation.expected_modified &&
      *operation.expected_modified != held->modified()) {
    return Shown(at.index, *held, Error::kConflict, "modified");
  }
  Value before = ToValue(held->value());
  const std::variant<Value, Error> changed = Changed(before, operation.change);
  if (const auto* error = std::get_if<Error>(&changed)) {
    return Shown(at.index, *held, *error, "value");
  }
  CommandReply reply = Reply(at.index);
  reply.previous = std::move(before);
  ChangeValue(held, std::get<Value>(changed), at.index);
  reply.current = ToRegistration(held->view());
  return reply;
}

CommandReply StateMachine::Decide(const Context& at, EndProcess&& operation) {
  Session& session = sessions_.at(at.session);
  LeaveQueues(session, operation.process);
  if (!legacy_scheduling() &&
      session.HoldsMoreThan(operation.process, process_names_max_)) {
    return Removed(at.index,
                   RemoveLargeProcess({at.session, operation.process}));
  }
  return Removed(at.index, RemoveProcess(&session, operation.process));
}

// ------------------------------------------------------------------ mutators

Registry* StateMachine::FindRegistry(std::string_view name) {
  const auto found = registry_of_name_.find(name);
  if (found == registry_of_name_.end()) return nullptr;
  return &registries_.at(found->second);
}

const Registry* StateMachine::FindRegistry(std::string_view name) const {
  const auto found = registry_of_name_.find(name);
  if (found == registry_of_name_.end()) return nullptr;
  return &registries_.at(found->second);
}

void StateMachine::AddRegistration(Registry* registry, std::string_view key,
                                   const Registration& registration,
                                   bool passed_on) {
  Record* const record = registry->Add(key, ViewOf(registration));
  const StateDigest share = DigestOf(*record);
  digest_ += share;
  ++registrations_;
  registration_bytes_ += record->size();
  Session& owner = sessions_.at(registration.pid.session);
  owner.AddHolding(record);
  owner.CountIn(registry->created(), share);
  Tell(*record, std::nullopt, Reason::kNone, /*early=*/passed_on);
}

void StateMachine::RemoveRegistration(Registry* registry, Record* record,
                                      Reason reason, bool early) {
  sessions_.at(record->pid().session).RemoveHolding(*record);
  DropFromRegistry(registry, record, reason, early);
}

void StateMachine::ChangeValue(Record* record, const Value& value,
                               Revision modified) {
  // Taken out of the digest as it was, put back as it is.
  if (cut_) CutRegistration(*record);
  const StateDigest share_before = DigestOf(*record);
  const Value before = ToValue(record->value());
  const size_t size_before = record->size();
  record->SetValue(ViewOf(value), modified);
  registration_bytes_ += record->size() - size_before;
  registries_.at(record->registry()).NoteSize(*record, size_before);
  const StateDigest share = DigestOf(*record);
  sessions_.at(record->pid().session).ChangeShare(share_before, share);
  Tell(*record, ViewOf(before), Reason::kNone);
  digest_ -= share_before;
  digest_ += share;
}

void StateMachine::DropFromRegistry(Registry* registry, Record* record,
                                    Reason reason, bool early) {
  if (cut_) CutRegistration(*record);
  const StateDigest share = DigestOf(*record);
  Session& owner = sessions_.at(record->pid().session);
  owner.CountOut(registry->created(), share);
  digest_ -= share;
  --registrations_;
  if (registry->FindQueue(record->key()) != nullptr) {
    std::string key(record->key());
    owner.mutable_awaited()->erase({registry->created(), key});
    freed_.emplace_back(registry->created(), std::move(key));
  }
  Tell(*record, std::nullopt, reason, early);
  registration_bytes_ -= record->size();
  registry->Remove(record);
}

uint64_t StateMachine::RemoveProcess(Session* session, uint64_t process) {
  const std::vector<Record*> records = session->TakeHoldings(process);
  for (Record* const record : records) {
    DropFromRegistry(&registries_.at(record->registry()), record,
                     Reason::kProcessEnded);
  }
  return records.size();
}

void StateMachine::AddSession(SessionId id, Revision by,
                              OpenSession&& operation) {
  session_of_nonce_.emplace(operation.nonce, id);
  const auto added =
      sessions_.try_emplace(id, std::move(operation.nonce), operation.ttl);
  Session& session = added.first->second;
  if (by != Revision()) Enter(id, &session, by);
  SetIdentity(&session, std::move(operation.identity));
  digest_ += IdentityDigest(id, session);
  digest_ += DigestOf(id, session);
  digest_ += LowWaterDigest(id, session.low_water());
  session_changes_.push_back(
      {.session = id, .ttl = session.ttl(), .opened = true});
}

// A copy: the state keeps it for as long as the client may ask again, and the
// member sends its own at once.
void StateMachine::KeepReply(SessionId id, Session* session, Sequence sequence,
                             const CommandReply& reply) {
  if (cut_) CutSession(id, *session);
  const StateDigest share = DigestOf(id, sequence, reply);
  digest_ += share;
  text_bytes_ -= session->reply_memory();
  session->KeepReply(sequence, reply, share);
  text_bytes_ += session->reply_memory();
  work_ += WorkOf(0, TextBytesOf(reply));
}

void StateMachine::RaiseLowWater(SessionId id, Session* session,
                                 Sequence mark) {
  if (mark <= session->low_water()) return;
  if (cut_) CutSession(id, *session);
  digest_ -= LowWaterDigest(id, session->low_water());
  digest_ += LowWaterDigest(id, mark);
  const uint64_t replies = session->reply_count();
  text_bytes_ -= session->reply_memory();
  digest_ -= session->RaiseLowWater(mark);
  text_bytes_ += session->reply_memory();
  work_ += 4 * kStepWork * (replies - session->reply_count());
}

StateDigest StateMachine::RecomputeDigest() const {
  StateDigest sum = DigestOfTheRest();
  sum +=
      records_.RecomputeDigest([this](SessionId id) { return HasSession(id); });
  sum += mailboxes_.RecomputeDigest();
  for (const auto& [created, registry] : registries_) {
    registry.ForEachFrom("", Revision(0), [&](const Record& record) {
      if (!Ended(record)) sum += DigestOf(record);
      return true;
    });
  }
  return sum;
}

StateDigest StateMachine::DigestOfTheRest() const {
  StateDigest sum = DigestOf(version_);
  accounts_.ForEachAfter("", [&](AccountId id, const Account& account) {
    sum += DigestOf(id, account);
    return true;
  });
  for (const std::string& sha256 : accounts_.taken())
    sum += TakenDigest(sha256);
  for (const auto& [created, registry] : registries_) {
    if (registry.dropped() != Revision(0)) continue;
    sum += DigestOf(registry);
    for (const auto& [key, entry] : registry.metadata()) {
      sum += MetadataDigest(registry, key, entry);
    }
    for (const auto& [key, queue] : registry.queues()) {
      for (const auto& [revision, place] : queue) {
        sum += QueuedDigest(registry, key, place);
      }
    }
  }
  for (const auto& [id, session] : sessions_) {
    sum += DigestOf(id, session);
    sum += LowWaterDigest(id, session.low_water());
    sum += SilenceDigest(id, session.silent());
    sum += HostDigest(id, session.host());
    sum += IdentityDigest(id, session);
    sum += HeldDigest(id, session.held());
    sum += OwnerDigest(id, session.account());
    sum += DigestOf(id, session.released());
    session.ForEachReply([&, id = id](Sequence sequence,
                                      const CommandReply& reply,
                                      const StateDigest&) {
      sum += DigestOf(id, sequence, reply);
    });
  }
  return sum;
}

}  // namespace raregistry::registry

// RapidCheck generators and printing for the registry's values. Test only.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_GENERATORS_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_GENERATORS_H_

#include <rapidcheck.h>

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "registry/protocol/draws.h"
#include "registry/protocol/members.h"
#include "registry/protocol/protocol.h"
#include "registry/protocol/value_draws.h"

namespace raregistry::registry {
namespace testing {

inline SaveRecord DrawOf(Tag<SaveRecord>) {
  return {.registry = DrawBytes(),
          .key = DrawBytes(),
          .token = Draw<Revision>(),
          .value = DrawMaybe<std::string>(),
          .calls = DrawSome<SavedCall>()};
}
// An ActFor cannot carry one.
inline SaveRecord DrawExtendedSave() {
  SaveRecord save = Draw<SaveRecord>();
  save.base = Draw<Revision>();
  save.messages = {DrawSome<OutgoingMessage>(), DrawSome<ActorMessageId>(),
                   DrawSome<FailedMessage>(), DrawBool()};
  return save;
}
inline CallConflict DrawOf(Tag<CallConflict>) {
  return {.index = static_cast<uint32_t>(DrawNumber()),
          .kind = static_cast<CallConflict::Kind>(DrawInRange(1, 5)),
          .failed = DrawBool(),
          .response = DrawBytes()};
}
inline ActFor::What DrawOf(Tag<ActFor::What>) {
  const std::string a = DrawBytes();
  const std::string b = DrawBytes();
  const uint64_t n = DrawNumber();
  switch (DrawInRange(0, 9)) {
    case 0:
      return Register{
          .registry = a, .key = b, .value = Draw<Value>(), .process = n};
    case 1:
      return Claim{
          .registry = a, .key = b, .value = Draw<Value>(), .process = n};
    case 2:
      return Unregister{
          .registry = a, .key = b, .process = n, .any_owner = DrawBool()};
    case 3:
      return Draw<UpdateValue>();
    case 4:
      return EndSession{.target = SessionId(n)};
    case 5:
      return EndProcess{.process = n};
    case 6:
      return Draw<SaveRecord>();
    case 7:
      return Draw<SendToActor>();
    default:
      return StayOpen{};
  }
}
inline ProgramIdentity DrawOf(Tag<ProgramIdentity>) {
  if (DrawBool()) return {};
  return {.machine = DrawBytes(), .program = DrawBytes()};
}
inline SessionIdentities DrawIdentities() {
  SessionIdentities all;
  for (const SessionId session : DrawSome<SessionId>()) {
    AddIdentity(session, Draw<ProgramIdentity>(), &all);
  }
  return all;
}
inline ActFor DrawOf(Tag<ActFor>) {
  ActFor act{.nonce = DrawBytes(),
             .ttl = DrawMaybe<raft::Duration>(),
             .holds = DrawBool(),
             .held = Draw<Revision>(),
             .sequence = DrawStrong<Sequence>(),
             .what = Draw<ActFor::What>(),
             .kind = DrawMaybe<RegistryKind>(),
             .fenced = DrawBool(),
             .identity = Draw<ProgramIdentity>()};
  // The wire has no form for an EndProcess without a guard.
  if (std::holds_alternative<EndProcess>(act.what) && !act.guarded()) {
    act.fenced = true;
  }
  return act;
}
inline Grant DrawOf(Tag<Grant>) {
  const std::string registry = DrawBytes();
  return {.right = DrawUpTo(Right::kCluster),
          .registry = registry,
          .prefix = DrawBytes()};
}
inline ChangeAccount::What DrawOf(Tag<ChangeAccount::What>) {
  const std::string secret = DrawBytes();
  switch (DrawInRange(0, 4)) {
    case 0:
      return CreateAccount{.grants = DrawSome<Grant>(),
                           .secret_sha256 = secret,
                           .certificates = DrawSome<std::string>()};
    case 1:
      return AllowAccount{DrawSome<Grant>()};
    case 2:
      return RenewSecret{secret};
    default:
      return RemoveAccount{};
  }
}
inline Operation DrawMessageOperation() {
  const std::string type = DrawBytes();
  switch (DrawInRange(0, 5)) {
    case 0:
      return Draw<SendToActor>();
    case 1:
      return TakeMessages{type, DrawSome<TakeMessages::Actor>(),
                          DrawUpTo(Allowance::kLastRun)};
    case 2:
      return ResolveMessages{type, DrawSome<MessagePlace>(), DrawBool()};
    case 3:
      return ResolveMessages{type, DrawSome<MessagePlace>(), false, true};
    default:
      return ImportMessages{type, DrawBytes(),
                            static_cast<uint32_t>(DrawNumber()),
                            DrawSome<ImportedMessage>()};
  }
}
inline Operation DrawOf(Tag<Operation>) {
  const int kind = DrawInRange(0, 26);
  if (kind > 20) return DrawMessageOperation();
  const std::string a = DrawBytes();
  const std::string b = DrawBytes();
  const uint64_t n = DrawNumber();
  switch (kind) {
    case 0:
      return OpenSession{.nonce = a,
                         .ttl = raft::Micros(static_cast<int64_t>(n >> 1)),
                         .identity = Draw<ProgramIdentity>()};
    case 1:
      return EndSession{.target = SessionId(n)};
    case 2:
      return ExpireSessions{.sessions = DrawSome<SessionId>()};
    case 3:
      return CreateRegistry{.registry = a, .kind = Draw<RegistryKind>()};
    case 4:
      return Register{
          .registry = a, .key = b, .value = Draw<Value>(), .process = n};
    case 5:
      return Unregister{
          .registry = a, .key = b, .process = n, .any_owner = DrawBool()};
    case 6:
      return Draw<UpdateValue>();
    case 7:
      return MarkSessions{.eighths = DrawNumber<uint32_t>(),
                          .sessions = DrawSome<SessionId>()};
    case 8:
      return ForgetReplies{.acknowledged = DrawSome<Acknowledgement>()};
    case 9:
      return CloseSessions{.sessions = DrawSome<SessionId>()};
    case 10:
      return Claim{
          .registry = a, .key = b, .value = Draw<Value>(), .process = n};
    case 11:
      return SetMetadata{.registry = a, .key = b, .value = DrawMaybe<Value>()};
    case 12:
      return DropRegistry{.registry = a};
    case 13:
      return SetHost{.address = a};
    case 14:
      return Draw<ActFor>();
    case 15:
      return TakeAdminSecret{.secret_sha256 = a};
    case 16:
      return ChangeAccount{.account = a, .what = Draw<ChangeAccount::What>()};
    case 17:
      return Draw<SaveRecord>();
    case 18:
      return ForceRelease{a, b, DrawStrong<Revision>(),
                          Draw<SaveRecord>().value};
    case 19:
      return DrawExtendedSave();
    default:
      return EndProcess{.process = n};
  }
}
inline Command DrawOf(Tag<Command>) {
  Command command;
  command.session = DrawStrong<SessionId>();
  command.sequence = DrawStrong<Sequence>();
  command.acknowledged = DrawStrong<Sequence>();
  command.operation = Draw<Operation>();
  if (DrawBool()) command.by = Draw<Revision>();
  if (ChangesMessages(command.operation)) command.stamp = Draw<ClusterTime>();
  return command;
}

inline CommandReply DrawOf(Tag<CommandReply>) {
  CommandReply reply;
  reply.error = Draw<Error>();
  reply.detail = DrawBytes();
  reply.revision = DrawStrong<Revision>();
  reply.session = DrawStrong<SessionId>();
  reply.current = DrawMaybe<Registration>();
  reply.previous = DrawMaybe<Value>();
  reply.removed = DrawNumber();
  if (DrawBool()) reply.conflicts = DrawSome<CallConflict>();
  reply.identities = DrawIdentities();
  if (DrawBool()) {
    reply.origin = RegistryOrigin{Draw<RegistryKind>(), Draw<Revision>()};
  }
  return reply;
}

inline ListMessages DrawListMessages(const std::string& registry,
                                     const KeyRange& range) {
  return {registry,
          range,
          DrawMaybe<MessagePlace>(),
          static_cast<uint32_t>(DrawNumber()),
          DrawBool(),
          Draw<Revision>()};
}

inline CountHeld::Name DrawOf(Tag<CountHeld::Name>) {
  return {DrawBytes(), Draw<Revision>()};
}
inline ReadOperation DrawOf(Tag<ReadOperation>) {
  const std::string registry = DrawBytes();
  const auto range = [] {
    return KeyRange{.from = DrawBytes(), .to = DrawMaybe<std::string>()};
  };
  switch (DrawInRange(0, 16)) {
    case 0:
      return Lookup{.registry = registry, .key = DrawBytes()};
    case 1:
      return Count{.registry = registry, .key = DrawMaybe<std::string>()};
    case 2: {
      Keys keys{.registry = registry, .process = DrawMaybe<Pid>()};
      keys.after = DrawMaybe<std::string>();
      keys.limit = DrawNumber<uint32_t>();
      return keys;
    }
    case 3: {
      List list{.registry = registry, .range = range()};
      if (DrawBool()) list.after = Place{DrawBytes(), DrawStrong<Revision>()};
      list.limit = DrawNumber<uint32_t>();
      return list;
    }
    case 4:
      return CountRange{.registry = registry, .range = range()};
    case 5: {
      Changes changes{.registry = registry, .range = range()};
      changes.process = DrawMaybe<Pid>();
      changes.after = DrawStrong<Revision>();
      changes.skip = DrawNumber();
      changes.newest = DrawNumber<uint32_t>();
      if (changes.newest != 0) changes.through = Draw<Revision>();
      changes.wait = Draw<raft::Duration>();
      return changes;
    }
    case 6:
      return Queue{.registry = registry,
                   .key = DrawBytes(),
                   .after = DrawStrong<Revision>(),
                   .limit = DrawNumber<uint32_t>()};
    case 7:
      return Metadata{.registry = registry};
    case 8:
      return Sessions{Draw<SessionId>(), DrawNumber<uint32_t>()};
    case 9:
      return Backup{
          .snapshot = {DrawStrong<raft::Index>(), DrawStrong<raft::Term>()},
          .at = {.offset = DrawNumber(),
                 .sequence = DrawNumber(),
                 .checksum = DrawNumber<uint32_t>()}};
    case 10:
      return ListAccounts{DrawBytes()};
    case 11:
      return ListRecords{.registry = registry,
                         .range = range(),
                         .after = DrawMaybe<std::string>(),
                         .limit = DrawNumber<uint32_t>(),
                         .keys_only = DrawBool()};
    case 12:
      return Draw<DueActors>();
    case 13:
      return DrawListMessages(registry, range());
    case 14:
      return CountHeld{registry, Draw<SessionId>(),
                       DrawSome<CountHeld::Name>()};
    default:
      return ListRegistries();
  }
}
inline Freshness DrawOf(Tag<Freshness>) {
  return {DrawMaybe<Revision>(), DrawMaybe<raft::Duration>()};
}
inline RegistrationChange DrawOf(Tag<RegistrationChange>) {
  RegistrationChange change;
  change.revision = DrawStrong<Revision>();
  change.key = DrawBytes();
  change.registration = Draw<Registration>();
  change.before = DrawMaybe<Value>();
  change.gone = DrawUpTo(Reason::kConnectionClosed);
  return change;
}
inline RegistryInfo DrawOf(Tag<RegistryInfo>) {
  RegistryInfo info;
  info.name = DrawBytes();
  info.kind = Draw<RegistryKind>();
  info.registrations = DrawNumber();
  info.created = DrawStrong<Revision>();
  return info;
}
inline AccountInfo DrawOf(Tag<AccountInfo>) {
  return {DrawBytes(),      DrawSome<Grant>(),      DrawSome<std::string>(),
          Draw<Revision>(), DrawNumber<uint32_t>(), DrawNumber()};
}
inline ReadReply DrawOf(Tag<ReadReply>) {
  ReadReply reply;
  reply.error = Draw<Error>();
  reply.detail = DrawBytes();
  reply.revision = DrawStrong<Revision>();
  reply.registrations = DrawSome<Registration>();
  reply.count = DrawNumber();
  reply.keys = DrawSome<std::string>();
  reply.more = DrawBool();
  reply.registries = DrawSome<RegistryInfo>();
  reply.changes = DrawSome<RegistrationChange>();
  reply.identities = DrawIdentities();
  reply.age = DrawMaybe<raft::Duration>();
  reply.messages = DrawMaybe<MessagePage>();
  if (reply.messages) reply.keys.resize(reply.messages->messages.size());
  reply.backup = DrawMaybe<BackupPiece>();
  reply.sessions = DrawSome<SessionInfo>();
  reply.hosts = DrawSome<Host>();
  reply.accounts = DrawSome<AccountInfo>();
  if (DrawBool()) reply.history = DrawHistoryPage(reply.changes.size());
  reply.reload = DrawUpTo(ReloadCause::kOtherCluster);
  reply.call_denied = DrawBool();
  return reply;
}

inline MemberStatus DrawOf(Tag<MemberStatus>) {
  MemberStatus member;
  member.node = Draw<raft::NodeId>();
  member.peer_address = DrawBytes();
  member.client_address = DrawBytes();
  // On the wire, a member without any standing is a voter of an old release.
  member.before = DrawUpTo(raft::Standing::kVoter);
  member.after = DrawUpTo(raft::Standing::kVoter);
  if (member.before == raft::Standing::kNone && member.after == member.before) {
    member.after = raft::Standing::kLearner;
  }
  member.promote = DrawBool();
  return member;
}
inline raft::VersionHeld DrawOf(Tag<raft::VersionHeld>) {
  return {.node = Draw<raft::NodeId>(),
          .versions = {raft::Version(DrawNumber<uint32_t>()),
                       raft::Version(DrawNumber<uint32_t>())}};
}
inline PeerRelease DrawOf(Tag<PeerRelease>) {
  return {Draw<raft::NodeId>(), DrawBytes()};
}
inline StatusReply DrawOf(Tag<StatusReply>) {
  StatusReply status;
  status.cluster = DrawStrong<raft::ClusterId>();
  status.node = Draw<raft::NodeId>();
  status.role = DrawUpTo(raft::Role::kLeader);
  status.leader = Draw<raft::NodeId>();
  status.term = DrawStrong<raft::Term>();
  status.commit = DrawStrong<raft::Index>();
  status.applied = DrawStrong<raft::Index>();
  status.last_index = DrawStrong<raft::Index>();
  status.state_digest_high = DrawNumber();
  status.state_digest_low = DrawNumber();
  status.sessions = DrawNumber();
  status.registrations = DrawNumber();
  status.members = DrawSome<MemberStatus>();
  status.version = Draw<raft::Version>();
  status.version_held = DrawSome<raft::VersionHeld>();
  for (std::string& name : DrawSome<std::string>()) {
    status.counters.emplace_back(std::move(name), DrawNumber());
  }
  status.room = DrawUpTo(Room::kNone);
  status.short_of_memory = DrawBool();
  status.recorder = DrawMaybe<RecorderStatus>();
  status.fetched = DrawMaybe<FetchReply>();
  status.top = DrawBytes();
  status.release = DrawBytes();
  status.peer_releases = DrawSome<PeerRelease>();
  return status;
}

inline raft::MemberChange DrawOf(Tag<raft::MemberChange>) {
  raft::MemberChange change{.node = Draw<raft::NodeId>(),
                            .to = DrawUpTo(raft::Standing::kVoter),
                            .promote = DrawBool(),
                            .replaces = Draw<raft::NodeId>()};
  if (DrawBool()) {
    change.contact = ContactOf(
        {.peer_address = "p" + DrawBytes(), .client_address = DrawBytes()});
  }
  return change;
}
inline KeepAliveRequest DrawOf(Tag<KeepAliveRequest>) {
  return {Draw<SessionId>(), DrawStrong<Sequence>(),
          DrawMaybe<raft::Duration>(), Draw<Revision>()};
}
inline StatusRequest DrawOf(Tag<StatusRequest>) {
  StatusRequest request{.top = DrawBool(),
                        .host_report = DrawBytes(),
                        .caller_report = DrawBytes()};
  // The decoder accepts at most one of these three actions.
  const int action = DrawInRange(0, 4);
  request.save_recording = action == 1;
  if (action == 2) request.member = Draw<raft::NodeId>();
  if (action == 3) {
    request.fetch = {DrawBool(), DrawBool() ? std::to_string(DrawNumber()) : "",
                     DrawNumber()};
  }
  return request;
}
inline ClientRequest DrawOf(Tag<ClientRequest>) {
  ClientRequest request;
  request.id = DrawNumber();
  if (DrawBool()) request.forward_term = DrawStrong<raft::Term>();
  switch (DrawInRange(0, 6)) {
    case 0:
      request.body = CommandRequest{.command = raft::Bytes(DrawBytes())};
      break;
    case 1:
      request.body = ReadRequest{.operation = Draw<ReadOperation>(),
                                 .freshness = Draw<Freshness>(),
                                 .identities = DrawBool()};
      break;
    case 2:
      request.body = Draw<KeepAliveRequest>();
      break;
    case 3:
      request.body = TransferRequest{.to = Draw<raft::NodeId>()};
      break;
    case 4:
      request.body =
          ChangeMembersRequest{.changes = DrawSome<raft::MemberChange>()};
      break;
    default:
      request.body = Draw<StatusRequest>();
  }
  return request;
}
inline Failure DrawOf(Tag<Failure>) {
  Failure failure;
  failure.error = Draw<Error>();
  failure.detail = DrawBytes();
  failure.leader_address = DrawBytes();
  failure.short_of = DrawUpTo(Shortage::kMemory);
  return failure;
}
inline ClientResponse DrawOf(Tag<ClientResponse>) {
  ClientResponse response;
  response.id = DrawNumber();
  if (DrawBool()) response.forward_term = DrawStrong<raft::Term>();
  switch (DrawInRange(0, 7)) {
    case 0:
      response.body = Draw<Failure>();
      break;
    case 1:
      response.body = Draw<CommandReply>();
      break;
    case 2:
      response.body = Draw<ReadReply>();
      break;
    case 3:
      response.body = KeepAliveReply{.error = Draw<Error>(),
                                     .removals = DrawMaybe<Removals>(),
                                     .lease_only = DrawBool()};
      break;
    case 4:
      response.body = TransferReply{.leader = Draw<raft::NodeId>()};
      break;
    case 5:
      response.body = ChangeMembersReply{.revision = DrawStrong<Revision>(),
                                         .members = DrawSome<MemberStatus>()};
      break;
    default:
      response.body = Draw<StatusReply>();
  }
  return response;
}

template <typename T>
rc::Gen<T> Any() {
  return rc::gen::exec([] { return Draw<T>(); });
}

}  // namespace testing
}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_GENERATORS_H_

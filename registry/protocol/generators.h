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
          .kind = static_cast<CallConflict::Kind>(*rc::gen::inRange(1, 5)),
          .failed = DrawBool(),
          .response = DrawBytes()};
}
inline ActFor::What DrawOf(Tag<ActFor::What>) {
  const std::string a = DrawBytes();
  const std::string b = DrawBytes();
  const uint64_t n = DrawNumber();
  switch (*rc::gen::inRange(0, 9)) {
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
  return {.right = static_cast<Right>(*rc::gen::inRange(0, 6)),
          .registry = registry,
          .prefix = DrawBytes()};
}
inline ChangeAccount::What DrawOf(Tag<ChangeAccount::What>) {
  const std::string secret = DrawBytes();
  switch (*rc::gen::inRange(0, 4)) {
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
  switch (*rc::gen::inRange(0, 5)) {
    case 0:
      return Draw<SendToActor>();
    case 1:
      return TakeMessages{type, DrawSome<TakeMessages::Actor>()};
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
  const int kind = *rc::gen::inRange(0, 26);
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
      return MarkSessions{.eighths = *rc::gen::arbitrary<uint32_t>(),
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
  switch (*rc::gen::inRange(0, 16)) {
    case 0:
      return Lookup{.registry = registry, .key = DrawBytes()};
    case 1:
      return Count{.registry = registry, .key = DrawMaybe<std::string>()};
    case 2: {
      Keys keys{.registry = registry, .process = DrawMaybe<Pid>()};
      keys.after = DrawMaybe<std::string>();
      keys.limit = *rc::gen::arbitrary<uint32_t>();
      return keys;
    }
    case 3: {
      List list{.registry = registry, .range = range()};
      if (DrawBool()) list.after = Place{DrawBytes(), DrawStrong<Revision>()};
      list.limit = *rc::gen::arbitrary<uint32_t>();
      return list;
    }
    case 4:
      return CountRange{.registry = registry, .range = range()};
    case 5: {
      Changes changes{.registry = registry, .range = range()};
      changes.process = DrawMaybe<Pid>();
      changes.after = DrawStrong<Revision>();
      changes.skip = DrawNumber();
      changes.newest = static_cast<uint32_t>(changes.skip % 3);
      if (changes.newest != 0) changes.through = changes.after + 1;
      changes.wait = raft::Micros(*rc::gen::inRange<int64_t>(0, 100'000'000));
      return changes;
    }
    case 6:
      return Queue{.registry = registry,
                   .key = DrawBytes(),
                   .after = DrawStrong<Revision>(),
                   .limit = *rc::gen::arbitrary<uint32_t>()};
    case 7:
      return Metadata{.registry = registry};
    case 8:
      return Sessions{Draw<SessionId>(), *rc::gen::arbitrary<uint32_t>()};
    case 9:
      return Backup{
          .snapshot = {DrawStrong<raft::Index>(), DrawStrong<raft::Term>()},
          .at = {.offset = DrawNumber(),
                 .sequence = DrawNumber(),
                 .checksum = *rc::gen::arbitrary<uint32_t>()}};
    case 10:
      return ListAccounts{DrawBytes()};
    case 11:
      return ListRecords{.registry = registry,
                         .range = range(),
                         .after = DrawMaybe<std::string>(),
                         .limit = *rc::gen::arbitrary<uint32_t>(),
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
  Freshness freshness;
  if (DrawBool()) freshness.at_least = DrawStrong<Revision>();
  if (DrawBool()) {
    freshness.max_age = raft::Micros(*rc::gen::inRange<int64_t>(0, 1 << 30));
  }
  return freshness;
}
inline RegistrationChange DrawOf(Tag<RegistrationChange>) {
  RegistrationChange change;
  change.revision = DrawStrong<Revision>();
  change.key = DrawBytes();
  change.registration = Draw<Registration>();
  change.before = DrawMaybe<Value>();
  change.gone = static_cast<Reason>(*rc::gen::inRange(0, 7));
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
  if (DrawBool()) reply.age = kAgeUnknown;
  reply.messages = DrawMaybe<MessagePage>();
  if (reply.messages) reply.keys.resize(reply.messages->messages.size());
  if (DrawBool()) {
    reply.backup = BackupPiece{
        .cluster = DrawStrong<raft::ClusterId>(),
        .snapshot = {.last = {.index = DrawStrong<raft::Index>()},
                     .digest = {.high = DrawNumber(), .low = DrawNumber()},
                     .origin = {.slot = 2, .incarnation = 1}},
        .members = raft::Bytes(DrawBytes()),
        .at = {.offset = DrawNumber()},
        .slices = {{.checksum = 7, .payload = raft::Bytes(DrawBytes())}},
        .end = DrawBool()};
  }
  if (DrawBool()) {
    const auto session = DrawStrong<SessionId>();
    reply.sessions.push_back({.session = session,
                              .ttl = raft::Millis(1000),
                              .registrations = DrawNumber(),
                              .host = DrawBytes()});
  }
  if (DrawBool()) {
    const auto session = DrawStrong<SessionId>();
    reply.hosts.push_back({.session = session, .address = DrawBytes()});
  }
  return reply;
}

inline raft::NodeId DrawOf(Tag<raft::NodeId>) {
  const uint8_t slot = *rc::gen::arbitrary<uint8_t>();
  return {.slot = slot, .incarnation = *rc::gen::arbitrary<uint32_t>()};
}
inline MemberStatus DrawOf(Tag<MemberStatus>) {
  MemberStatus member;
  member.node = Draw<raft::NodeId>();
  member.peer_address = DrawBytes();
  member.client_address = DrawBytes();
  return member;
}
inline raft::VersionHeld DrawOf(Tag<raft::VersionHeld>) {
  return {.node = Draw<raft::NodeId>(),
          .versions = {raft::Version(*rc::gen::arbitrary<uint32_t>()),
                       raft::Version(*rc::gen::arbitrary<uint32_t>())}};
}
inline StatusReply DrawOf(Tag<StatusReply>) {
  StatusReply status;
  status.cluster = DrawStrong<raft::ClusterId>();
  status.node = Draw<raft::NodeId>();
  status.role = static_cast<raft::Role>(*rc::gen::inRange(0, 4));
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
  status.version = raft::Version(*rc::gen::inRange<uint32_t>(1, 9));
  status.version_held = DrawSome<raft::VersionHeld>();
  for (std::string& name : DrawSome<std::string>()) {
    status.counters.emplace_back(std::move(name), DrawNumber());
  }
  return status;
}

inline raft::MemberChange DrawOf(Tag<raft::MemberChange>) {
  raft::MemberChange change{
      .node = Draw<raft::NodeId>(),
      .to = static_cast<raft::Standing>(*rc::gen::inRange(0, 3)),
      .promote = DrawBool(),
      .replaces = Draw<raft::NodeId>()};
  if (DrawBool()) {
    change.contact = ContactOf(
        {.peer_address = "p" + DrawBytes(), .client_address = DrawBytes()});
  }
  return change;
}
inline KeepAliveRequest DrawOf(Tag<KeepAliveRequest>) {
  const auto session = DrawStrong<SessionId>();
  KeepAliveRequest keep_alive{.session = session,
                              .acknowledged = DrawStrong<Sequence>()};
  if (DrawBool()) {
    keep_alive.grace = raft::Micros(*rc::gen::inRange<int64_t>(0, 1 << 30));
  }
  return keep_alive;
}
inline ClientRequest DrawOf(Tag<ClientRequest>) {
  ClientRequest request;
  request.id = DrawNumber();
  switch (*rc::gen::inRange(0, 6)) {
    case 0:
      request.body = CommandRequest{.command = raft::Bytes(DrawBytes())};
      break;
    case 1:
      request.body = ReadRequest{.operation = Draw<ReadOperation>(),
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
      request.body = StatusRequest{.save_recording = DrawBool()};
  }
  return request;
}
inline Failure DrawOf(Tag<Failure>) {
  Failure failure;
  failure.error = Draw<Error>();
  failure.detail = DrawBytes();
  failure.leader_address = DrawBytes();
  return failure;
}
inline ClientResponse DrawOf(Tag<ClientResponse>) {
  ClientResponse response;
  response.id = DrawNumber();
  switch (*rc::gen::inRange(0, 7)) {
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
      response.body =
          KeepAliveReply{.error = Draw<Error>(), .lease_only = DrawBool()};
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

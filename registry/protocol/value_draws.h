// Draws the values that commands and responses consist of. Test only.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_VALUE_DRAWS_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_VALUE_DRAWS_H_

#include <rapidcheck.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "registry/protocol/draws.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry::testing {

inline SessionId DrawOf(Tag<SessionId>) { return DrawStrong<SessionId>(); }
inline Revision DrawOf(Tag<Revision>) { return DrawStrong<Revision>(); }
inline Error DrawOf(Tag<Error>) { return DrawUpTo(Error::kConflict); }
inline RegistryKind DrawOf(Tag<RegistryKind>) {
  return DrawBool() ? RegistryKind::kUnique : RegistryKind::kDuplicate;
}
inline Value DrawOf(Tag<Value>) {
  if (DrawBool()) return DrawBytes();
  return DrawNumber<int64_t>();
}
inline Pid DrawOf(Tag<Pid>) {
  const auto session = DrawStrong<SessionId>();
  return {.session = session, .local = DrawNumber()};
}
inline Registration DrawOf(Tag<Registration>) {
  Registration registration;
  registration.pid = Draw<Pid>();
  registration.value = Draw<Value>();
  registration.revision = DrawStrong<Revision>();
  registration.modified = DrawStrong<Revision>();
  return registration;
}

inline UpdateValue DrawOf(Tag<UpdateValue>) {
  UpdateValue update;
  update.registry = DrawBytes();
  update.key = DrawBytes();
  if (DrawBool()) {
    update.change = SetValue{.value = Draw<Value>()};
  } else {
    update.change = AddValue{.amount = DrawNumber<int64_t>()};
  }
  update.expected_modified = DrawMaybe<Revision>();
  update.process = DrawNumber();
  update.any_owner = DrawBool();
  return update;
}

inline Acknowledgement DrawOf(Tag<Acknowledgement>) {
  const auto session = DrawStrong<SessionId>();
  return {.session = session, .below = DrawStrong<Sequence>()};
}
inline raft::Duration DrawOf(Tag<raft::Duration>) {
  return raft::Micros(static_cast<int64_t>(DrawNumber() & INT64_MAX));
}
inline SavedCall DrawOf(Tag<SavedCall>) {
  return {.session = Draw<SessionId>(),
          .slot = static_cast<uint32_t>(DrawNumber()),
          .sequence = DrawStrong<Sequence>(),
          .failed = DrawBool(),
          .response = DrawBytes()};
}
inline ActorMessageId DrawOf(Tag<ActorMessageId>) {
  return DrawStrong<ActorMessageId>();
}
inline ClusterTime DrawOf(Tag<ClusterTime>) {
  return ClusterTime(Draw<raft::Duration>().value() % kClusterTimeMax.micros());
}
inline OutgoingMessage DrawOf(Tag<OutgoingMessage>) {
  return {DrawUpTo(OutgoingMessage::Kind::kCancelTimers),
          DrawBytes(),
          DrawBytes(),
          DrawBytes(),
          DrawBytes(),
          DrawBytes(),
          Draw<raft::Duration>(),
          Draw<ActorMessageId>()};
}
inline FailedMessage DrawOf(Tag<FailedMessage>) {
  return {Draw<ActorMessageId>(), DrawBytes()};
}
inline SendToActor DrawOf(Tag<SendToActor>) {
  return {DrawBytes(),
          DrawBytes(),
          DrawBytes(),
          DrawBytes(),
          Draw<raft::Duration>(),
          DrawBool(),
          Draw<SessionId>()};
}
inline TakeMessages::Actor DrawOf(Tag<TakeMessages::Actor>) {
  return {DrawBytes(), DrawNumber(), Draw<Revision>()};
}
inline MessagePlace DrawOf(Tag<MessagePlace>) {
  return {DrawBytes(), Draw<ActorMessageId>()};
}
inline ActorMessage DrawOf(Tag<ActorMessage>) {
  return {Draw<ActorMessageId>(),
          DrawUpTo(ActorMessage::Kind::kFromSession),
          DrawInRange<uint8_t>(0, 4),
          DrawBool(),
          static_cast<uint32_t>(DrawNumber()),
          DrawBytes(),
          DrawBytes(),
          DrawBytes(),
          DrawBytes(),
          Draw<ClusterTime>(),
          Draw<ClusterTime>(),
          Draw<ClusterTime>(),
          Draw<Revision>(),
          Draw<Revision>(),
          Draw<SessionId>(),
          Draw<Revision>(),
          Draw<ClusterTime>()};
}
inline ImportedMessage DrawOf(Tag<ImportedMessage>) {
  return {DrawBytes(),         DrawUpTo(ActorMessage::Kind::kFromSession),
          DrawBytes(),         DrawBytes(),
          DrawBytes(),         Draw<ClusterTime>(),
          Draw<ClusterTime>(), DrawBool()};
}
inline DueActors::Host DrawOf(Tag<DueActors::Host>) {
  return {Draw<raft::Duration>(), DrawBool(),
          DrawUpTo(DueActors::Threads::kNone)};
}
inline DueActors DrawOf(Tag<DueActors>) {
  return {DrawBytes(),
          Draw<SessionId>(),
          Draw<raft::Duration>(),
          static_cast<uint32_t>(DrawNumber()),
          DrawBool(),
          Draw<DueActors::Host>(),
          DrawBool()};
}
inline DueActor DrawOf(Tag<DueActor>) {
  return {DrawBytes(), Draw<Pid>(), Draw<Revision>(), DrawBool(),
          DrawUpTo(DueActor::Advice::kMove)};
}
inline MessagePage DrawOf(Tag<MessagePage>) {
  return {DrawSome<DueActor>(),
          DrawSome<ActorMessage>(),
          DrawMaybe<MessagePlace>(),
          {DrawNumber(), DrawNumber(), DrawNumber(), DrawNumber(),
           Draw<raft::Duration>(), DrawNumber()},
          Draw<ClusterTime>(),
          DrawBool(),
          raft::Version(static_cast<uint32_t>(DrawNumber())),
          DrawBool(),
          DrawBytes()};
}
inline raft::NodeId DrawOf(Tag<raft::NodeId>) {
  const auto slot = DrawNumber<uint8_t>();
  if (slot == 0) return raft::kNobody;
  return {.slot = slot, .incarnation = DrawNumber<uint32_t>()};
}
inline raft::Version DrawOf(Tag<raft::Version>) {
  return std::max(DrawStrong<raft::Version>(), raft::kFirstVersion);
}
inline raft::SnapshotSlice DrawOf(Tag<raft::SnapshotSlice>) {
  return {DrawNumber<uint32_t>(), raft::Bytes(DrawBytes())};
}
inline BackupPiece DrawOf(Tag<BackupPiece>) {
  return {.cluster = DrawStrong<raft::ClusterId>(),
          .snapshot = {.last = {Draw<Revision>(), DrawStrong<raft::Term>()},
                       .digest = {.high = DrawNumber(), .low = DrawNumber()},
                       .origin = Draw<raft::NodeId>()},
          .members = raft::Bytes(DrawBytes()),
          .version = Draw<raft::Version>(),
          .at = {DrawNumber(), DrawNumber(), DrawNumber<uint32_t>()},
          .slices = DrawSome<raft::SnapshotSlice>(),
          .end = DrawBool()};
}
inline SessionInfo DrawOf(Tag<SessionInfo>) {
  return {Draw<SessionId>(), Draw<raft::Duration>(), DrawNumber(), DrawBytes(),
          DrawBytes()};
}
inline Host DrawOf(Tag<Host>) { return {Draw<SessionId>(), DrawBytes()}; }
inline HistoryPage DrawHistoryPage(size_t changes) {
  HistoryPage page{Draw<raft::NodeId>(), Draw<Revision>(),
                   DrawNumber<int64_t>()};
  page.notes.resize(changes);
  for (HistoryNote& note : page.notes) {
    note = {DrawUpTo(RemovalCause::kUnknown), DrawNumber<int64_t>()};
  }
  return page;
}
inline RecorderStatus DrawOf(Tag<RecorderStatus>) {
  return {DrawNumber(), DrawNumber(), DrawNumber(), DrawBool(),
          DrawBytes(),  DrawNumber(), DrawNumber(), DrawBytes()};
}
inline FetchReply DrawOf(Tag<FetchReply>) {
  return {DrawBool(), DrawBytes(), DrawSome<std::string>(), DrawNumber(),
          DrawBytes()};
}
inline uint64_t DrawOf(Tag<uint64_t>) { return DrawNumber(); }
inline Removals DrawOf(Tag<Removals>) {
  return {Draw<Revision>(), DrawSome<uint64_t>(), DrawBool()};
}

}  // namespace raregistry::registry::testing

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_VALUE_DRAWS_H_

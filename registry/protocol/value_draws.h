// Draws the values that commands and responses consist of. Test only.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_VALUE_DRAWS_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_VALUE_DRAWS_H_

#include <rapidcheck.h>

#include <cstdint>

#include "registry/protocol/draws.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry::testing {

inline SessionId DrawOf(Tag<SessionId>) { return DrawStrong<SessionId>(); }
inline Revision DrawOf(Tag<Revision>) { return DrawStrong<Revision>(); }
inline Error DrawOf(Tag<Error>) {
  return static_cast<Error>(*rc::gen::inRange(0, 18));
}
inline RegistryKind DrawOf(Tag<RegistryKind>) {
  return DrawBool() ? RegistryKind::kUnique : RegistryKind::kDuplicate;
}
inline Value DrawOf(Tag<Value>) {
  if (DrawBool()) return DrawBytes();
  return *rc::gen::arbitrary<int64_t>();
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
    update.change = AddValue{.amount = *rc::gen::arbitrary<int64_t>()};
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
  return raft::Micros(*rc::gen::inRange<int64_t>(0, INT64_MAX));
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
  return ClusterTime(*rc::gen::inRange<int64_t>(0, kClusterTimeMax.micros()));
}
inline OutgoingMessage DrawOf(Tag<OutgoingMessage>) {
  return {static_cast<OutgoingMessage::Kind>(*rc::gen::inRange(0, 5)),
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
          static_cast<ActorMessage::Kind>(*rc::gen::inRange(0, 4)),
          *rc::gen::inRange<uint8_t>(0, 4),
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
  return {DrawBytes(),
          static_cast<ActorMessage::Kind>(*rc::gen::inRange(0, 4)),
          DrawBytes(),
          DrawBytes(),
          DrawBytes(),
          Draw<ClusterTime>(),
          Draw<ClusterTime>(),
          DrawBool()};
}
inline DueActors::Host DrawOf(Tag<DueActors::Host>) {
  return {Draw<raft::Duration>(), DrawBool(),
          static_cast<DueActors::Threads>(*rc::gen::inRange(0, 3))};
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
          static_cast<DueActor::Advice>(*rc::gen::inRange(0, 3))};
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

}  // namespace raregistry::registry::testing

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_VALUE_DRAWS_H_

// Converts the operations on messages to and from Protobuf. Internal to the
// codecs and to snapshots.
#ifndef RAREGISTRY_REGISTRY_WIRE_WIRE_MESSAGES_H_
#define RAREGISTRY_REGISTRY_WIRE_WIRE_MESSAGES_H_

#include <cstdint>

#include "raregistry/registry/wire/registry.pb.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

void ToWire(const SaveRecord& in, wire::ExtendedSave* out);
void ToWire(const SendToActor& in, wire::SendToActor* out);
void ToWire(const TakeMessages& in, wire::Command* out);
void ToWire(const ResolveMessages& in, wire::Command* out);
void ToWire(const ImportMessages& in, wire::Command* out);
void ToWire(const DueActors& in, wire::Read* out);
void ToWire(const ListMessages& in, wire::Read* out);
void ToWire(const ActorMessage& in, wire::ActorMessage* out);
void ToWire(const MessagePage& in, wire::MessagePage* out);

// These move strings out of `in`, and return false for an impossible value.
bool MessageOperationFromWire(wire::Command* in, Operation* out);
bool FromWire(wire::SendToActor* in, SendToActor* out);
bool FromWire(wire::DueActors* in, DueActors* out);
bool FromWire(wire::ListMessages* in, ListMessages* out);
bool FromWire(wire::ActorMessage* in, ActorMessage* out);
bool FromWire(wire::MessagePage* in, MessagePage* out);

// Limits the time to a range in which no sum with a delay overflows.
ClusterTime ToClusterTime(int64_t unix_us);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WIRE_WIRE_MESSAGES_H_

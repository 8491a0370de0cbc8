// The values that commands, replies and reads share <-> protobuf. Internal to
// the codecs.
#ifndef RAREGISTRY_REGISTRY_WIRE_WIRE_VALUES_H_
#define RAREGISTRY_REGISTRY_WIRE_WIRE_VALUES_H_

#include "raregistry/registry/wire/registry.pb.h"
#include "registry/protocol/command.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {

void ToWire(const Pid& pid, wire::Pid* out);
void ToWire(const Value& value, wire::Value* out);
void ToWire(const Registration& registration, wire::Registration* out);
void ToWire(const KeyRange& in, wire::KeyRange* out);
void ToWire(const CommandReply& reply, wire::CommandReply* out);
void ToWire(const RecorderStatus& status, wire::RecorderStatus* out);
void ToWire(const FetchRequest& request, wire::FetchRequest* out);
void ToWire(const FetchReply& reply, wire::FetchReply* out);

using WireIdentities =
    google::protobuf::RepeatedPtrField<wire::SessionIdentity>;
void ToWire(const SessionIdentities& identities, WireIdentities* out);
// For every message with the fields `machine` and `program`.
template <typename Wire>
void IdentityToWire(const ProgramIdentity& identity, Wire* out) {
  if (identity.empty()) return;
  out->set_machine(identity.machine);
  out->set_program(identity.program);
}
template <typename Wire>
ProgramIdentity IdentityFromWire(const Wire& in) {
  return {.machine = in.machine(), .program = in.program()};
}

// From takes texts out of `in` instead of copying them. False: `in` lacks a
// part or holds a number that the value cannot hold.
Pid FromWire(const wire::Pid& in);
KeyRange FromWire(wire::KeyRange* in);
RecorderStatus FromWire(const wire::RecorderStatus& in);
FetchReply FromWire(const wire::FetchReply& in);
bool FromWire(const wire::FetchRequest& in, FetchRequest* request);
bool FromWire(wire::Value* in, Value* value);
bool FromWire(wire::Registration* in, Registration* registration);
bool FromWire(wire::CommandReply* in, CommandReply* reply);
bool FromWire(const WireIdentities& in, SessionIdentities* identities);
bool FromWire(uint32_t in, Error* error);
bool FromWire(uint32_t in, RegistryKind* kind);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WIRE_WIRE_VALUES_H_

// Converts the operations on records to and from Protobuf. Internal to the
// codecs.
#ifndef RAREGISTRY_REGISTRY_WIRE_WIRE_RECORDS_H_
#define RAREGISTRY_REGISTRY_WIRE_WIRE_RECORDS_H_

#include "raregistry/registry/wire/registry.pb.h"
#include "registry/protocol/records.h"

namespace raregistry::registry {

void ToWire(const SaveRecord& in, wire::SaveRecord* out);
void ToWire(const CallConflict& in, wire::CallConflict* out);
void ToWire(const ListRecords& in, wire::Read* out);

// These move strings out of `in`.
SaveRecord FromWire(wire::SaveRecord* in);
ListRecords FromWire(wire::ListRecords* in);
// Returns false for an unknown kind.
bool FromWire(wire::CallConflict* in, CallConflict* out);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WIRE_WIRE_RECORDS_H_

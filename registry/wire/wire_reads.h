// Converts reads to and from Protobuf. Internal to the codecs.
#ifndef RAREGISTRY_REGISTRY_WIRE_WIRE_READS_H_
#define RAREGISTRY_REGISTRY_WIRE_WIRE_READS_H_

#include "raregistry/registry/wire/registry.pb.h"
#include "registry/protocol/reads.h"

namespace raregistry::registry {

void ReadToWire(const ReadOperation& in, wire::Read* out);
// Moves strings out of `in`. Returns false for an unknown or impossible read.
bool ReadFromWire(wire::Read* in, ReadOperation* out);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WIRE_WIRE_READS_H_

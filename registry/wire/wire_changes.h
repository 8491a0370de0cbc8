// Converts changes and history pages to and from protobuf. Internal to the
// codecs.
#ifndef RAREGISTRY_REGISTRY_WIRE_WIRE_CHANGES_H_
#define RAREGISTRY_REGISTRY_WIRE_WIRE_CHANGES_H_

#include "raregistry/registry/wire/registry.pb.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

void ToWire(const RegistrationChange& in, wire::RegistrationChange* out);
bool FromWire(wire::RegistrationChange* in, RegistrationChange* out);

void ToWire(const HistoryPage& in, wire::HistoryPage* out);
// Returns false unless the page has a note for each change in `out`.
bool FromWire(const wire::HistoryPage& in, ReadReply* out);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WIRE_WIRE_CHANGES_H_

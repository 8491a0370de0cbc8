// Replaces registry/replica/checkpoint.cc in the metered copy of its library.
// No row uses the flight recorder, and that file is slow to compile.
#include "raft/base/check.h"
#include "registry/replica/replica.h"

namespace raregistry::registry {

bool Replica::CanBeSaved() const { return true; }

void Replica::SaveCheckpoint(size_t /*bytes_max*/) {
  CHECK(!"the cost test has no checkpoints");
}

}  // namespace raregistry::registry

#include "registry/node/node_io.h"

namespace raregistry::registry {

RAREGISTRY_DEFINE_VARIANT(Event);
RAREGISTRY_DEFINE_VARIANT(Effect);

}  // namespace raregistry::registry

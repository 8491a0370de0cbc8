#include "registry/client/client.h"

namespace raregistry::registry {

RAREGISTRY_DEFINE_VARIANT(ClientEvent);
RAREGISTRY_DEFINE_VARIANT(ClientEffect);

RAREGISTRY_DEFINE_VARIANT(CallBody);

}  // namespace raregistry::registry

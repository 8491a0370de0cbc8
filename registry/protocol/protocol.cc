#include "registry/protocol/protocol.h"

namespace raregistry::registry {

RAREGISTRY_DEFINE_VARIANT(RequestBody);
RAREGISTRY_DEFINE_VARIANT(ResponseBody);

}  // namespace raregistry::registry

#include "registry/names/names_io.h"

namespace raregistry::registry {

RAREGISTRY_DEFINE_VARIANT(NameEvent);
RAREGISTRY_DEFINE_VARIANT(NameEffect);

}  // namespace raregistry::registry

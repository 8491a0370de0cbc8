#include "registry/program/program_io.h"

namespace raregistry::registry {

RAREGISTRY_DEFINE_VARIANT(ProgramEvent);
RAREGISTRY_DEFINE_VARIANT(ProgramEffect);

}  // namespace raregistry::registry

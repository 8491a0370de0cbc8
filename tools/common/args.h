// Command-line flags for the tools: see net/config/flags.h.
#ifndef RAREGISTRY_TOOLS_COMMON_ARGS_H_
#define RAREGISTRY_TOOLS_COMMON_ARGS_H_

#include "net/config/flags.h"
#include "registry/text/parse.h"

namespace raregistry::tools {

using net::Flags;
using net::Hint;
using net::NumberRange;
using net::ParseList;
using net::ParseNumberRange;
using registry::Closest;
using registry::ParseDuration;
using registry::ParseInteger;
using registry::ParseNode;

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_COMMON_ARGS_H_

// The warden is the parent process of the guard and the checker. When the guard
// has exited or was killed, the warden kills every process that is left.
//
// The original registryctl process cannot do that. It may be stopped, or may
// have returned while a daemon keeps the name. It may also have children that
// are not the command's, because a script can start them before `exec`.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_WARDEN_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_WARDEN_H_

#include "tools/ctl/guard/guard.h"
#include "tools/ctl/guard/launcher.h"

namespace raregistry::tools::registryctl {

// The code of the warden process, which must have only one thread. `parent` and
// `news` are as for RunGuard.
[[noreturn]] void RunWarden(const GuardedCommand& command, const Origin& origin,
                            int parent, int news);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_WARDEN_H_

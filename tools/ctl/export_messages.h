// The steps that --messages adds to `registryctl export`.
#ifndef RAREGISTRY_TOOLS_CTL_EXPORT_MESSAGES_H_
#define RAREGISTRY_TOOLS_CTL_EXPORT_MESSAGES_H_

#include <cstddef>
#include <functional>
#include <string>

#include "net/client.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

// Each function returns an exit code.

// Refuses if an actor type that the command exports has hosts.
int RequireNoHosts(const Invocation& ctl, net::BlockingClient* client);

// Prints the messages of a type, and tells `on_page` how many each page had.
int ExportMessages(const Invocation& ctl, net::BlockingClient* client,
                   const std::string& type,
                   const std::function<void(size_t)>& on_page);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_EXPORT_MESSAGES_H_

// What registryd does on SIGHUP, which logrotate and `systemctl reload` send.
#ifndef RAREGISTRY_TOOLS_SERVER_RELOAD_H_
#define RAREGISTRY_TOOLS_SERVER_RELOAD_H_

#include <string>
#include <vector>

#include "net/config/registryd_config.h"
#include "net/server/server.h"

namespace raregistry::tools {

// Returns the TLS settings that Reload would apply now. They are empty if the
// configuration cannot be read.
net::TlsSettings NextTlsSettings(const std::vector<std::string>& args);

// Reads the flags and the file again, and applies each setting that needs no
// restart, both to `server` and to `before`.
void Reload(const std::vector<std::string>& args, net::RegistrydConfig* before,
            net::Server* server);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_RELOAD_H_

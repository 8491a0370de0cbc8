// What a member is started with, by its configuration.
#ifndef RAREGISTRY_TOOLS_SERVER_SERVER_OPTIONS_H_
#define RAREGISTRY_TOOLS_SERVER_SERVER_OPTIONS_H_

#include "net/server/server.h"
#include "tools/server/config/registryd_config.h"

namespace raregistry::tools {

net::ServerOptions ServerOptionsOf(const RegistrydConfig& config);
net::TlsSettings TlsSettingsOf(const RegistrydConfig& config);

// In the log, if other machines can connect without TLS.
void WarnOfStrangers(const RegistrydConfig& config);
// Logs the warnings that `registryd --check` prints.
void WarnOfTlsSettings(const RegistrydConfig& config);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_SERVER_OPTIONS_H_

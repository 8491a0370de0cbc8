// Converts a node's configuration into ServerOptions and TLS settings, and
// warns about unsafe settings.
#ifndef RAREGISTRY_NET_SETUP_SERVER_OPTIONS_H_
#define RAREGISTRY_NET_SETUP_SERVER_OPTIONS_H_

#include <string>

#include "net/config/registryd_config.h"
#include "net/server/server.h"

namespace raregistry::net {

ServerOptions ServerOptionsOf(const RegistrydConfig& config);
TlsSettings TlsSettingsOf(const RegistrydConfig& config);

// Logs a warning if other machines can connect without TLS.
void WarnOfStrangers(const RegistrydConfig& config, const Log& log);
// Empty unless the cluster token looks like another one.
std::string WarningOfToken(const RegistrydConfig& config);
// Logs the warnings that `registryd --check` prints.
void WarnOfSettings(const RegistrydConfig& config, const Log& log);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SETUP_SERVER_OPTIONS_H_

#include "tools/server/reload.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "net/config/config_file.h"
#include "net/config/settings.h"
#include "net/setup/server_options.h"
#include "spdlog/spdlog.h"
#include "tools/server/command_line.h"
#include "tools/server/process/node_log.h"
#include "tools/server/process/service_manager.h"

namespace raregistry::tools {

net::TlsSettings NextTlsSettings(const std::vector<std::string>& args) {
  const absl::StatusOr<CommandLine> line = ParseCommandLine(args);
  return line.ok() ? net::TlsSettingsOf(line->config) : net::TlsSettings();
}

void Reload(const std::vector<std::string>& args, net::RegistrydConfig* before,
            net::Server* server) {
  const absl::StatusOr<CommandLine> line = ParseCommandLine(args);
  absl::Status valid = line.ok() ? net::Validate(line->config) : line.status();
  if (valid.ok()) {
    valid = server->SetTls(net::TlsSettingsOf(line->config));
  }
  server->SetConfigCurrent(valid.ok());
  if (!valid.ok()) {
    spdlog::warn(
        "SIGHUP: reload failed; keeping the previous configuration: {}",
        absl::StrCat(valid.message()));
    return TellServiceManager("STATUS=running; the last reload failed");
  }
  const net::RegistrydConfig& now = line->config;
  const std::vector<std::string> all = net::ChangedKeys(*before, now);
  net::CopyReloadable(now, before);
  server->SetHttpNames(now.http_names);
  server->SetAdminSecret(now.admin_secret_sha256);
  SetLogFormat(now.log_format);
  // The confirmation is logged at every log level.
  SetLogLevel("info");
  const std::vector<std::string> rest = net::ChangedKeys(*before, now);
  const std::string pending = rest.empty() ? ""
                                           : "; restart required to apply: " +
                                                 absl::StrJoin(rest, ", ");
  TellServiceManager("STATUS=running" + pending);
  spdlog::info(
      "SIGHUP: configuration reloaded; log_level = {}{}{}", now.log_level,
      all.empty() ? "" : "; changed: " + absl::StrJoin(all, ", "), pending);
  SetLogLevel(now.log_level);
  net::WarnOfSettings(now, NodeLog());
}

}  // namespace raregistry::tools

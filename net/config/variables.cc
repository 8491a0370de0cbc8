#include "net/config/variables.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdio>
#include <functional>
#include <optional>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "registry/text/parse.h"

namespace raregistry::net {
namespace {

constexpr std::string_view kPrefix = "RAREGISTRY_";
constexpr std::array<std::string_view, 4> kNameReleases = {"", "direct",
                                                           "early", "lease"};

// For a service named raregistry or raregistry-X, Kubernetes sets the variables
// RAREGISTRY[_X]_SERVICE_HOST, ..._SERVICE_PORT[_NAME] and ..._PORT[_...].
bool IsOfKubernetes(const std::string& name) {
  return name.ends_with("_SERVICE_HOST") ||
         (name + '_').find("_PORT_") != std::string::npos;
}

}  // namespace

Environment ReadEnvironment() {
  Environment environment;
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const size_t equals = text.find('=');
    if (text.starts_with(kPrefix) && equals < text.size() - 1) {
      environment.emplace(text.substr(0, equals), text.substr(equals + 1));
    }
  }
  return environment;
}

std::vector<std::string> ClientVariables() {
  return {"RAREGISTRY_CLUSTER",       "RAREGISTRY_CLUSTER_ID",
          "RAREGISTRY_ENDPOINTS",     "RAREGISTRY_LISTEN",
          "RAREGISTRY_MACHINE",       "RAREGISTRY_MUTUAL_TLS",
          "RAREGISTRY_NAME_RELEASE",  "RAREGISTRY_PLAINTEXT",
          "RAREGISTRY_PROGRAM",       "RAREGISTRY_RELAYED_CALLS",
          "RAREGISTRY_SECRET",        "RAREGISTRY_SECRET_FILE",
          "RAREGISTRY_TAKE_MESSAGES", "RAREGISTRY_TLS"};
}

std::vector<std::string> WarningsOfVariables(
    const Environment& environment, const std::vector<std::string>& read) {
  // The prefix must not count toward the length that Closest tolerates.
  std::vector<std::string> endings;
  for (const std::string& name : read) {
    endings.push_back(name.substr(kPrefix.size()));
  }
  std::vector<std::string> warnings;
  for (const auto& [name, value] : environment) {
    // A node may share its environment with clients.
    if (std::ranges::count(read, name) > 0 || IsOfKubernetes(name) ||
        name == "RAREGISTRY_CLUSTER_ID") {
      continue;
    }
    std::string ending = absl::AsciiStrToUpper(name.substr(kPrefix.size()));
    if (ending == "MTLS") ending = "MUTUAL_TLS";  // although TLS is closer
    const std::optional<std::string> meant = registry::Closest(ending, endings);
    if (!meant.has_value()) continue;
    warnings.push_back(absl::StrCat(
        "the environment variable \"", absl::CEscape(name),
        "\" is not a setting and is ignored; did you mean RAREGISTRY_", *meant,
        "?"));
  }
  return warnings;
}

void WarnOfVariables(const char* prefix, const std::vector<std::string>& read) {
  std::string lines;
  for (const std::string& text : WarningsOfVariables(ReadEnvironment(), read)) {
    absl::StrAppend(&lines, prefix, text, "\n");
  }
  std::string release = ReadEnvironment()["RAREGISTRY_NAME_RELEASE"];
  std::erase_if(release,
                [](char c) { return c <= ' ' || c == '"' || c == '\''; });
  if (!std::ranges::contains(kNameReleases, release)) {
    absl::StrAppend(&lines, prefix,
                    "RAREGISTRY_NAME_RELEASE is ignored, because it is not "
                    "direct, early or lease\n");
  }
  // A mutex could stay locked in a forked child.
  static std::atomic<size_t> printed = 0;
  const size_t hash = std::hash<std::string>()(lines);
  if (printed.exchange(hash) != hash) std::fputs(lines.c_str(), stderr);
}

}  // namespace raregistry::net

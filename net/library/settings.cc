#include "net/library/settings.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/client.h"
#include "net/library/endpoints.h"
#include "net/own_identity.h"
#include "net/runtime/address.h"
#include "net/runtime/program_life.h"
#include "net/tls/secrets.h"
#include "net/tls/tls_files.h"
#include "net/tls/tls_gate.h"
#include "registry/text/secret_text.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

raft::Duration TimeoutOf(const Settings& settings) {
  return raft::Millis(
      std::clamp<int64_t>(settings.timeout_ms, 0, kTimeoutMaxMs));
}

registry::ClientOptions ClientOptionsOf(const Settings& settings,
                                        std::vector<std::string> endpoints) {
  registry::ClientOptions options;
  options.endpoints = std::move(endpoints);
  options.session_ttl = raft::Millis(settings.lease_ms);
  if (settings.grace_ms.value_or(INT64_MAX) < settings.lease_ms) {
    options.grace = raft::Millis(*settings.grace_ms);
  }
  options.deadline = std::max(TimeoutOf(settings), raft::Millis(1));
  options.life = net::OwnLife();
  options.identity = net::OwnIdentity(settings.identity);
  options.read_identities = true;
  options.compares_endpoints = true;
  return net::WithEntropy(std::move(options));
}

std::vector<std::string> SplitEndpoints(std::string_view text) {
  constexpr std::string_view kBetween = ", \t\r\n\"'";
  std::vector<std::string> endpoints;
  text = text.substr(0, text.find('#'));
  while (true) {
    const size_t begin = text.find_first_not_of(kBetween);
    if (begin == std::string_view::npos) return endpoints;
    text.remove_prefix(begin);
    const size_t size = std::min(text.find_first_of(kBetween), text.size());
    endpoints.emplace_back(text.substr(0, size));
    text.remove_prefix(size);
  }
}

std::vector<std::string> EndpointsOf(const Settings& settings) {
  return ChooseEndpoints(settings.endpoints).endpoints;
}

std::string TlsFolderOf(const Settings& settings) {
  return settings.tls.empty() ? net::TlsDirectoryOfEnvironment() : settings.tls;
}

std::function<std::string()> SecretOf(const Settings& settings) {
  if (settings.secret.empty()) return net::SecretOfEnvironment;
  return [secret = settings.secret] { return secret; };
}

std::string ListenOf(const Settings& settings) {
  if (!settings.listen.empty()) return settings.listen;
  const char* text = std::getenv("RAREGISTRY_LISTEN");
  if (text == nullptr) return "";
  const std::vector<std::string> addresses = SplitEndpoints(text);
  if (addresses.empty()) return "";
  return addresses.size() == 1 ? addresses[0] : text;
}

Answer CheckSettings(const Settings& settings,
                     const std::vector<std::string>& endpoints) {
  for (const std::string& endpoint : endpoints) {
    if (!net::ParseAddress(endpoint).ok() ||
        registry::ContainsSecret(endpoint)) {
      return Problem(Code::kInvalid,
                     "The endpoint \"" + registry::HideSecrets(endpoint) +
                         "\" is not a valid address: use host:port, as in "
                         "\"10.0.0.5:7201\" or \"[::1]:7201\".");
    }
  }
  const std::string listen = ListenOf(settings);
  if (!listen.empty() && !net::ParseAddress(listen).ok()) {
    return Problem(Code::kInvalid,
                   "Options::listen is \"" + registry::HideSecrets(listen) +
                       "\", which is not a valid address: use host:port, as in "
                       "\"10.0.0.5:4000\", or port 0 for any free port.");
  }
  if (const std::string folder = TlsFolderOf(settings); !folder.empty()) {
    const absl::Status usable =
        net::TlsFiles({.folder = folder, .trusted = true}, nullptr).Read();
    if (!usable.ok()) {
      return Problem(Code::kInvalid, registry::HideSecrets(absl::StrCat(
                                         "The TLS directory (Options::tls or "
                                         "RAREGISTRY_TLS) is unusable: ",
                                         usable.message(), ".")));
    }
  }
  if (const auto id = net::ClusterIdOfEnvironment(); !id.ok()) {
    return Problem(Code::kInvalid, absl::StrCat(id.status().message(), "."));
  }
  if (settings.secret.empty()) {
    const absl::Status usable = net::ReadSecretOfEnvironment().status();
    if (!usable.ok()) {
      return Problem(Code::kInvalid, absl::StrCat(usable.message(), "."));
    }
  }
  if (const std::string why =
          net::WhyIdentityIsInvalid(net::OwnIdentity(settings.identity));
      !why.empty()) {
    return Problem(
        Code::kInvalid,
        "Options::machine or Options::program is invalid: " + why + ".");
  }
  const int64_t min = registry::kTtlMin.value() / 1000;
  const int64_t max = registry::kTtlMax.value() / 1000;
  for (const auto& [option, ms] :
       {std::pair("lease", settings.lease_ms),
        std::pair("actor_lease", settings.actor_lease_ms)}) {
    if (ms >= min && ms <= max) continue;
    return Problem(Code::kInvalid,
                   absl::StrCat("Options::", option, " is ", ms,
                                " ms; the allowed range is ", min, " ms to ",
                                max / 3'600'000, " hours."));
  }
  if (settings.grace_ms.value_or(0) < 0) {
    return Problem(Code::kInvalid, "Options::grace is " +
                                       std::to_string(*settings.grace_ms) +
                                       " ms; it must not be negative.");
  }
  return {};
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

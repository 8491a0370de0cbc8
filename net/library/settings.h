// Settings is the library's internal copy of a client's Options. The functions
// here apply the defaults and validate the settings.
#ifndef RAREGISTRY_NET_LIBRARY_SETTINGS_H_
#define RAREGISTRY_NET_LIBRARY_SETTINGS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/library/result.h"
#include "net/tls/call_policy.h"
#include "raft/base/types.h"
#include "registry/client/client.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

struct Settings {
  std::string endpoints;
  int64_t lease_ms = 10'000;
  int64_t actor_lease_ms = 3'000;
  size_t max_host_crashes = 3;
  std::optional<int64_t> grace_ms;  // of locks; empty: the lease
  int64_t timeout_ms = 5'000;
  size_t max_server_threads = 0;  // 0: no bound
  std::string listen;  // empty: RAREGISTRY_LISTEN, else see Background::OwnHost
  std::string tls;     // empty: RAREGISTRY_TLS, else plaintext
  std::string secret;  // empty: RAREGISTRY_SECRET, else none
  registry::ProgramIdentity identity;  // empty fields: net::OwnIdentity
  net::CallPolicy calls;               // without what the environment adds
  std::function<void(const Answer&)> report;  // empty: to std::cerr
};

// Longer time-outs are cut to a year, so that no sum of times overflows.
inline constexpr int64_t kTimeoutMaxMs = int64_t{365} * 24 * 3600 * 1000;
raft::Duration TimeoutOf(const Settings& settings);

// The options for the connections to the cluster.
registry::ClientOptions ClientOptionsOf(const Settings& settings,
                                        std::vector<std::string> endpoints);

// Splits "host:port" items at commas and spaces. Removes quotation marks and a
// trailing comment, which `docker run --env-file` passes on literally.
std::vector<std::string> SplitEndpoints(std::string_view text);

// The endpoints from the settings, the environment, a Member or the default.
std::vector<std::string> EndpointsOf(const Settings& settings);

// The certificate directory. Empty means no TLS.
std::string TlsFolderOf(const Settings& settings);

// Called for each connection to a member.
std::function<std::string()> SecretOf(const Settings& settings);

// The address for incoming messages. If it is empty, the address of the
// connection to the cluster is used.
std::string ListenOf(const Settings& settings);

// kOk, or why no call can ever work.
Answer CheckSettings(const Settings& settings,
                     const std::vector<std::string>& endpoints);

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_SETTINGS_H_

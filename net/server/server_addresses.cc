#include "net/server/server_addresses.h"

#include <algorithm>
#include <cctype>

#include "net/runtime/address.h"

namespace raregistry::net {

void FillPort(std::string* address, const std::string& taken) {
  absl::StatusOr<Address> parsed = ParseAddress(*address);
  const absl::StatusOr<Address> real = ParseAddress(taken);
  if (!parsed.ok() || !real.ok() || parsed->port != 0) return;
  parsed->port = real->port;
  *address = ToString(*parsed);
}

std::vector<std::string> HttpHosts(const ServerOptions& options) {
  std::vector<std::string> hosts = options.http_names;
  for (const registry::MemberStatus& member : options.replica.members) {
    const absl::StatusOr<Address> address = ParseAddress(member.client_address);
    if (address.ok()) hosts.push_back(address->host);
  }
  for (std::string& host : hosts) {
    std::ranges::transform(host, host.begin(),
                           [](unsigned char c) { return std::tolower(c); });
  }
  return hosts;
}

}  // namespace raregistry::net

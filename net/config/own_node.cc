#include "net/config/own_node.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "net/runtime/address.h"

namespace raregistry::net {
namespace {

std::string Lower(std::string_view text) {
  std::string lower(text);
  std::ranges::transform(lower, lower.begin(),
                         [](unsigned char c) { return std::tolower(c); });
  return lower;
}

std::string TextOf(const sockaddr* address) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  const void* bytes = nullptr;
  if (address != nullptr && address->sa_family == AF_INET) {
    bytes = &reinterpret_cast<const sockaddr_in*>(address)->sin_addr;
  } else if (address != nullptr && address->sa_family == AF_INET6) {
    bytes = &reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr;
  }
  if (bytes == nullptr) return "";
  return inet_ntop(address->sa_family, bytes, text.data(), text.size());
}

// An IPv6 address has many spellings.
std::string ComparableHost(const std::string& host) {
  sockaddr_in6 address{.sin6_family = AF_INET6};
  return inet_pton(AF_INET6, host.c_str(), &address.sin6_addr) == 1
             ? TextOf(reinterpret_cast<const sockaddr*>(&address))
             : Lower(host);
}

bool IsHere(const std::string& host, const std::vector<std::string>& own) {
  return std::ranges::any_of(own, [&host](const std::string& mine) {
    const bool short_name = mine.find_first_of(".:") == std::string::npos;
    return host == mine || (short_name && host.starts_with(mine + "."));
  });
}

}  // namespace

std::vector<std::string> OwnHosts() {
  std::vector<std::string> hosts = {"localhost"};
  std::array<char, 256> name{};
  if (gethostname(name.data(), name.size() - 1) == 0 && name[0] != '\0') {
    hosts.push_back(Lower(name.data()));
  }
  ifaddrs* all = nullptr;
  if (getifaddrs(&all) != 0) return hosts;
  for (const ifaddrs* one = all; one != nullptr; one = one->ifa_next) {
    std::string address = TextOf(one->ifa_addr);
    if (!address.empty()) hosts.push_back(std::move(address));
  }
  freeifaddrs(all);
  return hosts;
}

std::vector<std::string> PeerHostNames(
    const std::vector<registry::MemberStatus>& cluster) {
  std::vector<std::string> names;
  for (const registry::MemberStatus& member : cluster) {
    const absl::StatusOr<Address> address = ParseAddress(member.peer_address);
    if (address.ok() && address->host.find(':') == std::string::npos &&
        address->host.find_first_not_of("0123456789.") != std::string::npos) {
      names.push_back(Lower(address->host));
    }
  }
  return names;
}

bool AddOwnAliases(const std::vector<std::string>& names,
                   std::vector<std::string>* own) {
  bool all_resolved = true;
  for (const std::string& name : names) {
    const addrinfo hints{.ai_socktype = SOCK_STREAM};
    addrinfo* found = nullptr;
    if (getaddrinfo(name.c_str(), nullptr, &hints, &found) != 0) {
      all_resolved = false;
      continue;
    }
    for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
      const std::string address = TextOf(one->ai_addr);
      if (IsLoopback(address) || std::ranges::count(*own, address) > 0) {
        own->push_back(name);
        break;
      }
    }
    freeaddrinfo(found);
  }
  return all_resolved;
}

std::vector<std::string> OwnHostsIn(
    const std::vector<registry::MemberStatus>& cluster) {
  std::vector<std::string> own = OwnHosts();
  if (OwnNodes(cluster, own).empty()) {
    AddOwnAliases(PeerHostNames(cluster), &own);
  }
  return own;
}

std::vector<raft::NodeId> OwnNodes(
    const std::vector<registry::MemberStatus>& cluster,
    const std::vector<std::string>& own) {
  std::vector<raft::NodeId> found;
  for (const registry::MemberStatus& member : cluster) {
    const absl::StatusOr<Address> address = ParseAddress(member.peer_address);
    if (address.ok() && IsHere(ComparableHost(address->host), own)) {
      found.push_back(member.node);
    }
  }
  return found;
}

absl::StatusOr<raft::NodeId> FindOwnNode(
    const std::vector<registry::MemberStatus>& cluster,
    const std::vector<std::string>& own) {
  const std::vector<raft::NodeId> found = OwnNodes(cluster, own);
  if (found.size() == 1) return found[0];
  return absl::InvalidArgumentError(absl::StrCat(
      "node = auto: ", found.empty() ? "no node" : "more than one node",
      " in the `cluster` setting matches this machine's host names and "
      "addresses (",
      absl::StrJoin(own, ", "), "); set `node` to this node's number"));
}

}  // namespace raregistry::net

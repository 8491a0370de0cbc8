#include "net/config/cluster_list.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "net/config/flags.h"
#include "net/runtime/address.h"
#include "raft/base/limits.h"

namespace raregistry::net {
namespace {

using registry::MemberStatus;

// The limits of RFC 1035.
constexpr size_t kLabelBytesMax = 63;
constexpr size_t kHostNameBytesMax = 253;

// Host names have no underscore by the standard, but those of containers do.
bool IsNameCharacter(char c) {
  return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' ||
         c == '_' || c == '.';
}

// The usual spelling of an IP address. An IPv6 address may have a zone, as in
// fe80::1%eth0, and the resolver accepts short forms such as 127.1.
std::optional<std::string> CanonicalIp(const std::string& host) {
  if (in_addr ipv4{}; std::ranges::all_of(host, IsNameCharacter) &&
                      inet_aton(host.c_str(), &ipv4) != 0) {
    std::array<char, INET_ADDRSTRLEN> text = {};
    return inet_ntop(AF_INET, &ipv4, text.data(), text.size());
  }
  const size_t percent = std::min(host.find('%'), host.size());
  const std::string zone = host.substr(percent);
  in6_addr ipv6{};
  if (inet_pton(AF_INET6, host.substr(0, percent).c_str(), &ipv6) != 1) {
    return std::nullopt;
  }
  if (!zone.empty() &&
      (zone.size() == 1 ||
       !std::ranges::all_of(zone.substr(1), IsNameCharacter))) {
    return std::nullopt;
  }
  std::array<char, INET6_ADDRSTRLEN> text = {};
  return inet_ntop(AF_INET6, &ipv6, text.data(), text.size()) + zone;
}

// Returns an empty text if `host` can be a host.
std::string_view HostProblem(std::string host) {
  if (CanonicalIp(host).has_value()) return "";
  if (host.find_first_of("${}<>") != std::string::npos ||
      host.starts_with('%') || host.starts_with('@')) {
    return "it contains a variable or placeholder that was not expanded";
  }
  if (host.contains(':')) {
    return "it is not a valid IPv6 address";
  }
  if (!std::ranges::all_of(host, IsNameCharacter)) {
    return "a host name may contain only ASCII letters, digits, '-', '_' and "
           "'.'";
  }
  if (host.ends_with('.')) host.pop_back();
  if (host.size() > kHostNameBytesMax) return "the host name is too long";
  const std::vector<std::string> labels = absl::StrSplit(host, '.');
  for (const std::string& label : labels) {
    if (label.empty()) {
      return "the host name has a leading dot or two consecutive dots";
    }
    if (label.size() > kLabelBytesMax) {
      return "a dot-separated part of the host name is too long";
    }
  }
  if (host.find_first_not_of("0123456789.") == std::string::npos) {
    return "it is not a valid IPv4 address";
  }
  return "";
}

std::string CanonicalHost(const std::string& host) {
  if (IsLocalhost(host)) return "127.0.0.1";
  std::string name = absl::AsciiStrToLower(host);
  if (name.ends_with('.')) name.pop_back();
  return CanonicalIp(host).value_or(name);
}

absl::StatusOr<MemberStatus> ParseMember(std::string_view text) {
  const size_t equals = text.find('=');
  const size_t slash = text.find('/');
  if (equals == std::string_view::npos || slash == std::string_view::npos ||
      slash < equals) {
    return absl::InvalidArgumentError(
        absl::StrCat("\"", std::string(text),
                     "\" is not a valid member entry; expected "
                     "N=PEER_ADDRESS/CLIENT_ADDRESS, for example "
                     "1=127.0.0.1:7101/127.0.0.1:7201"));
  }
  const absl::StatusOr<raft::NodeId> node = ParseNode(text.substr(0, equals));
  if (!node.ok()) return node.status();
  MemberStatus member{
      .node = *node,
      .peer_address = std::string(text.substr(equals + 1, slash - equals - 1)),
      .client_address = std::string(text.substr(slash + 1))};
  absl::Status valid = CheckAddress(member.peer_address);
  valid.Update(CheckAddress(member.client_address));
  if (!valid.ok()) return valid;
  return member;
}

absl::Status CheckDistinct(const MemberStatus& a, const MemberStatus& b) {
  const int first = a.node.slot;
  const int second = b.node.slot;
  if (first == second) {
    return absl::InvalidArgumentError(absl::StrCat(
        "node ", first, " is listed twice; give each node its own number"));
  }
  if (IsSameAddress(a.peer_address, b.peer_address)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "nodes ", first, " and ", second, " have the same peer address ",
        a.peer_address, "; each node needs its own"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<MemberStatus>> ParseCluster(std::string_view text) {
  std::vector<MemberStatus> members;
  std::vector<std::string> entries = absl::StrSplit(std::string(text), ',');
  for (std::string& entry : entries) {
    absl::StripAsciiWhitespace(&entry);
    absl::StatusOr<MemberStatus> member = ParseMember(entry);
    if (!member.ok()) return member.status();
    for (const MemberStatus& earlier : members) {
      absl::Status distinct = CheckDistinct(earlier, *member);
      if (!distinct.ok()) return distinct;
    }
    members.push_back(*std::move(member));
  }
  if (members.size() > raft::kVotersMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        members.size(), " nodes are listed, but at most ", raft::kVotersMax,
        " voting members are allowed; shorten the list"));
  }
  std::ranges::sort(members, {}, &MemberStatus::node);
  return members;
}

absl::Status CheckHost(std::string_view host) {
  const std::string problem(HostProblem(std::string(host)));
  if (problem.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "\"", std::string(host), "\" is not a valid host: ", problem));
}

absl::Status CheckAddress(std::string_view address) {
  const absl::StatusOr<Address> parsed = ParseAddress(address);
  return parsed.ok() ? CheckHost(parsed->host) : parsed.status();
}

bool IsSameAddress(std::string_view a, std::string_view b) {
  const absl::StatusOr<Address> first = ParseAddress(a);
  const absl::StatusOr<Address> second = ParseAddress(b);
  return first.ok() && second.ok() && first->port != 0 &&
         first->port == second->port &&
         CanonicalHost(first->host) == CanonicalHost(second->host);
}

}  // namespace raregistry::net

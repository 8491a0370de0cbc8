#include "registry/text/address.h"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace raregistry::registry {
namespace {

absl::Status InvalidAddress(std::string_view text, const char* problem) {
  return absl::InvalidArgumentError(absl::StrCat(
      "address \"", std::string(text), "\": ", problem,
      "; expected host:port, such as 127.0.0.1:7101 or [::1]:7101"));
}

}  // namespace

absl::StatusOr<HostAndPort> ParseHostAndPort(std::string_view text) {
  const size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) {
    return InvalidAddress(text, "the port is missing");
  }
  std::string_view host = text.substr(0, colon);
  const std::string_view port = text.substr(colon + 1);
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  } else if (host.contains(':')) {
    return InvalidAddress(text, "an IPv6 address must be in brackets");
  }
  if (host.empty()) return InvalidAddress(text, "the host is missing");
  if (host.find_first_of(" \t\n\v\f\r") != std::string_view::npos) {
    return InvalidAddress(text, "the host contains whitespace");
  }
  HostAndPort address{.host = std::string(host)};
  const auto [end, error] =
      std::from_chars(port.data(), port.data() + port.size(), address.port);
  if (error != std::errc() || end != port.data() + port.size()) {
    return InvalidAddress(text, "the port is not a number from 0 to 65535");
  }
  return address;
}

bool IsPlainAddress(std::string_view text) {
  constexpr size_t kHostBytesMax = 254;
  const absl::StatusOr<HostAndPort> address = ParseHostAndPort(text);
  if (!address.ok() || address->port == 0) return false;
  const std::string& host = address->host;
  if (text.starts_with('[')) {
    in6_addr unused{};
    return !host.contains('\0') &&
           inet_pton(AF_INET6, host.c_str(), &unused) == 1;
  }
  // No resolver knows a name that ends with a number, such as 999.1.1.1.
  if (std::ranges::all_of(host.substr(host.rfind('.') + 1),
                          absl::ascii_isdigit) &&
      !host.ends_with('.')) {
    in_addr unused{};
    return !host.contains('\0') &&
           inet_pton(AF_INET, host.c_str(), &unused) == 1;
  }
  // To nginx and HAProxy, "unix:80" is the path of a socket.
  return host.size() <= kHostBytesMax && absl::ascii_isalnum(host.front()) &&
         !absl::EqualsIgnoreCase(host, "unix") && !host.contains("..") &&
         std::ranges::all_of(host, [](char c) {
           return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
         });
}

}  // namespace raregistry::registry

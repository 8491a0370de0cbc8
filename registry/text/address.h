// The syntax of a network address: "127.0.0.1:7101" or "[::1]:7101".
#ifndef RAREGISTRY_REGISTRY_TEXT_ADDRESS_H_
#define RAREGISTRY_REGISTRY_TEXT_ADDRESS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace raregistry::registry {

struct HostAndPort {
  std::string host;  // without brackets
  uint16_t port = 0;
};

// The error names the text and what is wrong with it.
absl::StatusOr<HostAndPort> ParseHostAndPort(std::string_view text);

// Whether the text is HOST:PORT with nothing but the characters of host names
// and IP addresses, so that it is safe in any configuration file.
bool IsPlainAddress(std::string_view text);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_ADDRESS_H_

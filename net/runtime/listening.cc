#include "net/runtime/listening.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/runtime/name_lookup.h"

namespace raregistry::net {
namespace {

using asio::ip::tcp;
using Endpoints = std::vector<tcp::endpoint>;

// When the system picks the port for the first address, another process may
// already use that port on the second address. BindEach then tries again.
constexpr int kPortsToTry = 16;

Endpoints EveryEndpoint(uint16_t port) {
  return {{asio::ip::address_v4::any(), port},
          {asio::ip::address_v6::any(), port}};
}

Endpoints LoopbackEndpoints(uint16_t port) {
  return {{asio::ip::address_v4::loopback(), port},
          {asio::ip::address_v6::loopback(), port}};
}

asio::error_code LookupError(int result) {
  switch (result) {
    case 0:
      return {};
    case EAI_ADDRFAMILY:
    case EAI_NODATA:
    case EAI_NONAME:
      return asio::error::host_not_found;
    case EAI_AGAIN:
      return asio::error::host_not_found_try_again;
    case EAI_MEMORY:
      return asio::error::no_memory;
    default:
      if (result == EAI_SYSTEM && errno != 0) return LastSystemError();
      return asio::error::no_recovery;
  }
}

// Resolves a host name to the endpoints on which this machine should listen.
absl::StatusOr<Endpoints> LookUp(const Address& address, AddressFor purpose) {
  if (IsLocalhost(address.host)) return LoopbackEndpoints(address.port);
  int result = 0;
  const Endpoints found = ResolveAddress(address, AI_PASSIVE, &result);
  const asio::error_code error = LookupError(result);
  const bool for_others = purpose == AddressFor::kDialling;
  if (for_others && error == asio::error::host_not_found) {
    return EveryEndpoint(address.port);
  }
  if (error) return ToStatus(error, absl::StrCat("resolve ", address.host));
  const bool here_only = std::ranges::all_of(
      found, [](const auto& at) { return at.address().is_loopback(); });
  return for_others && here_only ? EveryEndpoint(address.port) : found;
}

// Whether `error` means that this machine lacks the address or its family.
bool IsElsewhere(const asio::error_code& error) {
  return error == asio::error::address_family_not_supported ||
         error == asio::error::invalid_argument ||
         error.value() == EADDRNOTAVAIL;
}

asio::error_code BindOne(const tcp::endpoint& endpoint, bool one_of_several,
                         Socket* socket) {
  *socket = Socket::Open(endpoint.protocol().family());
  const auto enable = [socket](int level, int option) {
    const int on = 1;
    return setsockopt(socket->descriptor(), level, option, &on, sizeof(on)) ==
           0;
  };
  const bool v6_only = one_of_several && endpoint.address().is_v6();
  // SO_REUSEADDR lets a restarted server bind its port immediately.
  const bool bound =
      socket->is_open() && enable(SOL_SOCKET, SO_REUSEADDR) &&
      (!v6_only || enable(IPPROTO_IPV6, IPV6_V6ONLY)) &&
      ::bind(socket->descriptor(), endpoint.data(), endpoint.size()) == 0;
  return bound ? asio::error_code() : LastSystemError();
}

// Binds those `endpoints` that are addresses of this machine. Returns the last
// error if there is no such endpoint.
asio::error_code BindEach(const Endpoints& endpoints,
                          std::vector<Socket>* bound) {
  asio::error_code elsewhere;
  for (int attempt = 1;; ++attempt) {
    bound->clear();
    bool again = false;
    for (tcp::endpoint endpoint : endpoints) {
      const bool picked = endpoint.port() == 0 && !bound->empty();
      if (picked) endpoint.port(OwnEnd(bound->front()).port());
      Socket socket;
      const asio::error_code error =
          BindOne(endpoint, endpoints.size() > 1, &socket);
      again = error == asio::error::address_in_use && picked;
      if (again) break;
      if (IsElsewhere(error)) {
        elsewhere = error;
      } else if (error) {
        return error;
      } else {
        bound->push_back(std::move(socket));
      }
    }
    if (!again) return bound->empty() ? elsewhere : asio::error_code();
    if (attempt == kPortsToTry) return asio::error::address_in_use;
  }
}

}  // namespace

absl::StatusOr<std::vector<Socket>> BindAll(const Address& address,
                                            AddressFor purpose) {
  std::vector<Socket> bound;
  int result = 0;
  const Endpoints literal =
      ResolveAddress(address, AI_PASSIVE | AI_NUMERICHOST, &result);
  asio::error_code error;
  if (result == 0) {
    error = BindEach(literal, &bound);
  } else {
    const absl::StatusOr<Endpoints> found = LookUp(address, purpose);
    if (!found.ok()) return found.status();
    error = BindEach(*found, &bound);
    if (IsElsewhere(error) && purpose == AddressFor::kDialling) {
      error = BindEach(EveryEndpoint(address.port), &bound);
    }
  }
  if (error) return ToStatus(error, absl::StrCat("bind ", ToString(address)));
  return bound;
}

tcp::endpoint OwnEnd(const Socket& socket) {
  tcp::endpoint own;
  socklen_t size = own.capacity();
  if (getsockname(socket.descriptor(), own.data(), &size) != 0) return {};
  return own;
}

asio::error_code LastSystemError() {
  return {errno, asio::error::get_system_category()};
}

absl::Status ToStatus(const asio::error_code& error, const std::string& what) {
  const std::string text = absl::StrCat(what, ": ", error.message());
  if (error == asio::error::address_in_use) {
    return absl::AlreadyExistsError(text);
  }
  return absl::UnknownError(text);
}

}  // namespace raregistry::net

// Which local addresses a member listens on.
#ifndef RAREGISTRY_NET_RUNTIME_LISTENING_H_
#define RAREGISTRY_NET_RUNTIME_LISTENING_H_

#include <asio/ip/tcp.hpp>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/runtime/address.h"
#include "net/runtime/socket.h"

namespace raregistry::net {

// Returns sockets that are bound, but not yet listening, to all addresses that
// `address` denotes. They share one port; 0 picks a free port.
//
// An IP address denotes itself, and a host name denotes its addresses on this
// machine. But other machines may resolve the name differently:
//   1. Debian's /etc/hosts on n1 says "127.0.1.1 n1", so n1 listens there.
//   2. n2 gets 10.0.0.1 from DNS and cannot connect, so no leader is elected.
// So a name that other machines use denotes every local address if it has no
// address yet (as in a starting container), only a loopback address, or only
// addresses of other machines (such as a forwarding router). A failed lookup is
// an error, so that a node never listens on more addresses than it should.
//
// Returns AlreadyExists if the port is in use, and Unknown for other failures.
absl::StatusOr<std::vector<Socket>> BindAll(const Address& address,
                                            AddressFor purpose);

// The local address of `socket`. Its port is 0 on failure.
asio::ip::tcp::endpoint OwnEnd(const Socket& socket);

asio::error_code LastSystemError();
absl::Status ToStatus(const asio::error_code& error, const std::string& what);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_LISTENING_H_

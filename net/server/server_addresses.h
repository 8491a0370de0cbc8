// Derives the addresses and host names of a Server from its options.
#ifndef RAREGISTRY_NET_SERVER_SERVER_ADDRESSES_H_
#define RAREGISTRY_NET_SERVER_SERVER_ADDRESSES_H_

#include <string>
#include <vector>

#include "net/server/server.h"

namespace raregistry::net {

// Gives `address` the port of `taken` if its own port is 0.
void FillPort(std::string* address, const std::string& taken);

// The host names that the HTTP front end accepts, in lower case.
std::vector<std::string> HttpHosts(const ServerOptions& options);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_SERVER_ADDRESSES_H_

// How many connections a node accepts from clients, and which limit decides.
#ifndef RAREGISTRY_NET_SERVER_CONNECTION_LIMIT_H_
#define RAREGISTRY_NET_SERVER_CONNECTION_LIMIT_H_

#include <cstddef>
#include <cstdint>
#include <string>

namespace raregistry::net {

struct ConnectionResources {
  size_t setting = 0;      // max_connections; 0: not set
  size_t descriptors = 0;  // the limit of the process
  uint64_t memory = 0;     // the node's limit in bytes; 0: unknown
  bool embedded = false;   // the application keeps half of the descriptors
};

struct ConnectionLimit {
  size_t programs = 0;  // on the client port
  size_t reserve = 0;   // beyond those: for operators, and to state a refusal
  size_t http = 0;
  // The two ports share the descriptors; see TcpOptions::descriptor_max.
  size_t client_descriptor_max = SIZE_MAX;
  size_t http_descriptor_max = SIZE_MAX;
  std::string text;  // names the limit on `programs`, and how to raise it
};

ConnectionLimit ChooseConnectionLimit(const ConnectionResources& resources);

// How many TLS connections fit into their share of a memory limit. A node with
// little memory accepts more, because earlier releases did.
size_t ConnectionsThatFit(uint64_t memory);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_CONNECTION_LIMIT_H_

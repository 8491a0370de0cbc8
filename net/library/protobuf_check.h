// Detects an incompatible Protobuf in the process.
#ifndef RAREGISTRY_NET_LIBRARY_PROTOBUF_CHECK_H_
#define RAREGISTRY_NET_LIBRARY_PROTOBUF_CHECK_H_

#include <string>

namespace raregistry::net {

// Returns an empty string if the library can use Protobuf.
std::string WhyProtobufIsUnusable();

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_LIBRARY_PROTOBUF_CHECK_H_

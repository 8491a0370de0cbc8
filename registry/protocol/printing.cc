// Instantiates raft::Describe for requests and responses. Only tests and
// debugging tools print these values, so registryd does not compile this file.
#include "registry/protocol/protocol.h"

namespace raregistry::raft::digest_internal {
template void Print(std::string*, const registry::Operation&);
template void Print(std::string*, const registry::ReadOperation&);
template void Print(std::string*, const registry::CommandReply&);
template void Print(std::string*, const registry::ReadReply&);
template void Print(std::string*, const registry::StatusReply&);
template void Print(std::string*, const registry::ClientRequest&);
template void Print(std::string*, const registry::ClientResponse&);
}  // namespace raregistry::raft::digest_internal

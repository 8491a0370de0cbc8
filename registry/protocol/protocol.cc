#include "registry/protocol/protocol.h"

namespace raregistry::registry {

RAREGISTRY_DEFINE_VARIANT(RequestBody);
RAREGISTRY_DEFINE_VARIANT(ResponseBody);

}  // namespace raregistry::registry

namespace raregistry::raft::digest_internal {
template void Print(std::string*, const registry::Operation&);
template void Print(std::string*, const registry::ReadOperation&);
template void Print(std::string*, const registry::CommandReply&);
template void Print(std::string*, const registry::ReadReply&);
template void Print(std::string*, const registry::StatusReply&);
template void Print(std::string*, const registry::ClientRequest&);
template void Print(std::string*, const registry::ClientResponse&);
}  // namespace raregistry::raft::digest_internal

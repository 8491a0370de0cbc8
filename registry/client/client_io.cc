#include "registry/client/client_io.h"

namespace raregistry::registry {

Error ErrorOf(const CallResult& result) {
  return std::visit(
      [](const auto& reply) {
        if constexpr (requires { reply.error; }) {
          return reply.error;
        } else {
          return Error::kOk;
        }
      },
      result);
}

RAREGISTRY_DEFINE_VARIANT(ClientEvent);
RAREGISTRY_DEFINE_VARIANT(ClientEffect);

RAREGISTRY_DEFINE_VARIANT(CallBody);

}  // namespace raregistry::registry

// Reply builds the reply to a command that was applied at `index`.
#ifndef RAREGISTRY_REGISTRY_STATE_REPLY_H_
#define RAREGISTRY_REGISTRY_STATE_REPLY_H_

#include <string_view>

#include "raft/base/types.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

inline CommandReply Reply(raft::Index index, Error error = Error::kOk,
                          std::string_view detail = {}) {
  CommandReply reply;
  reply.error = error;
  reply.detail = detail;
  reply.revision = index;
  return reply;
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_REPLY_H_

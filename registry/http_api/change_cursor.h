// ChangeCursor: a position in the changes of a registry. Its text is the `id`
// of an event, and the parameter `after`.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_CHANGE_CURSOR_H_
#define RAREGISTRY_REGISTRY_HTTP_API_CHANGE_CURSOR_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "raft/base/types.h"
#include "registry/http_api/read_exchange.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

// The reader has all changes up to the revision `after`, and `skip` more.
struct ChangeCursor {
  Revision after;
  uint64_t skip = 0;

  // "7", or "7+2".
  static std::optional<ChangeCursor> Parse(std::string_view text);
  std::string ToString() const;

  // The read of the changes that follow.
  Changes Next(const ReadQuery& query, raft::Duration wait) const;
  // Moves past reply.changes[index]; the earlier ones have been passed.
  void Pass(const ReadReply& reply, size_t index);
  // Takes a reply without changes.
  void PassEmpty(const ReadReply& reply);
};

// A read whose reply has the cluster's current revision, and that needs the
// same permission as the changes. A cursor beyond that revision comes from
// another cluster; waiting for it would look as if nothing changed.
List CurrentRevisionProbe(const ReadQuery& query);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_CHANGE_CURSOR_H_

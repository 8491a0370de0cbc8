// AuditLog writes the audit log: administrative changes, and requests that were
// denied for lack of a permission.
#ifndef RAREGISTRY_NET_SERVER_AUDIT_LOG_H_
#define RAREGISTRY_NET_SERVER_AUDIT_LOG_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "raft/base/types.h"
#include "registry/node/access/audit.h"

namespace raregistry::net {

class AuditLog {
 public:
  using Write = std::function<void(const std::string& line)>;
  explicit AuditLog(Write write) : write_(std::move(write)) {}

  // Logs one event. `from` is the client's address.
  void Tell(const registry::Audited& what, const std::string& from,
            raft::Time now);
  // Logs the counts of denials that are due.
  void Look(raft::Time now);

 private:
  // Denials of one kind. The first is logged, and the rest are counted and
  // logged once a minute.
  struct Refused {
    uint64_t more = 0;
    raft::Time tell_at;
  };

  const Write write_;
  std::map<std::pair<std::string, std::string>, Refused> refused_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_AUDIT_LOG_H_

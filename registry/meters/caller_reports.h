// CallerReports keeps the newest report of each connection whose program's
// calls keep failing. A report outlives its connection, because the trouble may
// break connections too.
#ifndef RAREGISTRY_REGISTRY_METERS_CALLER_REPORTS_H_
#define RAREGISTRY_REGISTRY_METERS_CALLER_REPORTS_H_

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/node/node.h"

namespace raregistry::registry {

class CallerReports {
 public:
  static constexpr size_t kReportsMax = 64;

  // Returns nullopt if the report is malformed or too large.
  static std::optional<top::CallerReport> Parse(const std::string& bytes);
  // Names the sender, and removes the text that it may not send. `name` is that
  // of the connection.
  static void Attribute(const Node& node, ConnectionId client,
                        std::string_view name, top::CallerReport* report);

  // When the table is full, the account with the most reports makes room.
  void Add(ConnectionId client, top::CallerReport report, raft::Time now);
  void Expire(raft::Time now);
  void AddTo(raft::Time now, top::NodeReport* out) const;

 private:
  struct Entry {
    top::CallerReport report;
    raft::Time received;
  };

  using OfAccount = std::map<ConnectionId, Entry>;

  std::map<std::string, OfAccount> reports_;  // none is empty
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_CALLER_REPORTS_H_

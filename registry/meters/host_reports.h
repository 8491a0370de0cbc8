// HostReports keeps the newest report of each host that is connected to a node.
#ifndef RAREGISTRY_REGISTRY_METERS_HOST_REPORTS_H_
#define RAREGISTRY_REGISTRY_METERS_HOST_REPORTS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

class HostReports {
 public:
  static constexpr size_t kReportsMax = 1024;

  // Returns nullopt if the report is malformed or too large.
  static std::optional<top::HostReport> Parse(const std::string& bytes);

  // Removes all text from the hosts, hostless types and callers of `out`.
  static void Redact(const StateMachine& state, top::NodeReport* out);

  // When the table is full, only a troubled host displaces another one.
  void Add(top::HostReport report, raft::Time now);
  // Forgets reports after three intervals, or when their session has ended.
  void Expire(const StateMachine& state, raft::Time now);
  // Lists the hosts with reports, and then the other registered hosts.
  void AddTo(const StateMachine& state, raft::Time now, top::NodeReport* out,
             ClusterTime cluster_time = {}) const;
  size_t size() const { return reports_.size(); }

 private:
  struct Entry {
    top::HostReport report;
    raft::Time received;
  };

  // By session and type.
  std::map<std::pair<uint64_t, std::string>, Entry> reports_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_HOST_REPORTS_H_

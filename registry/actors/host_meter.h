// HostMeter measures one host for `registryctl top`, and decides when the host
// reports. It has no timer, so it never wakes an idle program: keep-alives and
// the watch of the host list do that often enough.
#ifndef RAREGISTRY_REGISTRY_ACTORS_HOST_METER_H_
#define RAREGISTRY_REGISTRY_ACTORS_HOST_METER_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "registry/actors/host_condition.h"
#include "registry/top/ranking.h"

namespace raregistry::registry {

class HostMeter {
 public:
  using Env = ActorEnvironment;
  // FORMAT: these callers are not programs.
  static constexpr SessionId kSubscriptions{UINT64_MAX};
  static constexpr SessionId kMessages{UINT64_MAX - 1};

  struct Call {
    std::string_view key;
    std::string_view method;
    SessionId caller;
  };
  // A node may know nothing about the host after either of these has changed.
  struct Route {
    LinkId link;
    SessionId session;  // of the host's entry
    bool operator==(const Route&) const = default;
  };

  // A call is counted when it ends, because it may arrive several times.
  void NoteRun(const Call& call, raft::Duration took, raft::Duration waited,
               const Env& env);
  void NoteRefused(const Call& call, std::string_view cause, const Env& env);

  // Returns an encoded top::HostReport, or an empty string if none is due.
  std::string TakeReport(const std::string& type,
                         const HostCondition& condition, Route route,
                         raft::Time now);

 private:
  raft::Time window_start_;
  uint64_t calls_ = 0;  // including the refused ones
  uint64_t refused_ = 0;
  Ranking busy_;    // keys by calls
  Ranking slow_;    // keys by the time of their slow handlers
  Ranking causes_;  // of refusals

  // Of the last report.
  Route route_;
  raft::Time sent_;
  raft::Duration interval_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_HOST_METER_H_

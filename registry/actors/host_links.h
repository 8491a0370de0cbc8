// HostLinks keeps a caller's connections to the hosts of actors. It dials and
// pings a host while calls wait for it, and reports the hosts that do not
// respond.
#ifndef RAREGISTRY_REGISTRY_ACTORS_HOST_LINKS_H_
#define RAREGISTRY_REGISTRY_ACTORS_HOST_LINKS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "registry/actors/actor_environment.h"

namespace raregistry::registry {

class HostLinks {
 public:
  struct Findings {
    std::vector<std::string> lost;  // these connections were given up
    // The actors of these hosts may have moved. OnChecked must follow for each.
    std::vector<std::string> to_check;
  };

  explicit HostLinks(ActorChannel channel) : channel_(channel) {}
  ActorChannel channel() const { return channel_; }

  // Notes that the route needs the host, and returns whether it may send now.
  bool Attach(const std::string& address, RouteId route, ActorEnvironment* env);
  void Detach(const std::string& address, RouteId route);
  std::vector<RouteId> RoutesOf(const std::string& address) const;
  // Returns each of the host's routes in turn. The host must have a route.
  RouteId NextRouteOf(const std::string& address);

  // The connection has opened or delivered a response. Returns whether this
  // ends a wait for the host.
  bool OnHeard(const std::string& address, raft::Time now);
  // Bytes of a response have arrived, which may be its last ones. OnHeard
  // follows.
  void OnBytes(const std::string& address, bool complete, raft::Time now);
  // When bytes last arrived on a link that was saturated with responses.
  std::optional<raft::Time> AdvancedAt(const std::string& address) const;
  void OnClosed(const std::string& address, raft::Time now);
  void OnChecked(const std::string& address, raft::Time now);
  void Close(const std::string& address, ActorEnvironment* env);
  Findings OnTick(ActorEnvironment* env);
  raft::Time NextDeadline() const { return due_; }

  bool Responds(const std::string& address) const;
  // Whether the host has been unreachable since a failure after `time`.
  bool FailedAfter(const std::string& address, raft::Time time) const;
  // Whether new actors should avoid the host. If so, this dials it again when
  // due.
  bool Avoid(const std::string& address, ActorEnvironment* env);
  size_t size() const { return links_.size(); }

 private:
  enum class State : uint8_t { kClosed, kDialing, kOpen, kPinged };
  struct Link {
    State state = State::kClosed;
    raft::Time since;       // of the state; if open, of the last response
    uint32_t failures = 0;  // since the last response
    raft::Time first_failure;
    raft::Time last_failure;
    raft::Time check_at;     // Never() while a check is outstanding
    bool receiving = false;  // a response is incomplete
    int64_t busy_us =
        0;  // recent time inside responses, less that between them
    std::optional<raft::Time> advanced_at;
    RouteId checked;
    absl::btree_set<RouteId> routes;
  };

  void DialOrPing(const std::string& address, Link* link,
                  ActorEnvironment* env);

  ActorChannel channel_;
  std::map<std::string, Link> links_;
  raft::Time due_ = raft::Time::Never();
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_HOST_LINKS_H_

// NodeKnowledge: what earlier requests have told a node about the cluster. With
// it, a PUT that changes nothing needs no log entry. Any of it may be missing
// or outdated; that costs a call, and never causes a wrong response to a client
// that uses each sequence number for only one request.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_NODE_KNOWLEDGE_H_
#define RAREGISTRY_REGISTRY_HTTP_API_NODE_KNOWLEDGE_H_

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>

#include "absl/container/btree_map.h"
#include "raft/base/types.h"
#include "raft/base/version.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

class NodeKnowledge {
 public:
  struct Session {
    SessionId id;
    raft::Duration ttl;
    std::string secret;  // of the request that used it; empty: none
  };

  raft::Version cluster_version() const { return cluster_version_; }
  void SetClusterVersion(raft::Version version) {
    cluster_version_ = std::max(cluster_version_, version);
  }

  // By the name that the client gave the session. A request with another secret
  // needs a command, which passes a session of `anonymous` to the account.
  std::optional<Session> FindSession(const std::string& name,
                                     const std::string& secret) const {
    const auto found = sessions_.find(name);
    if (found == sessions_.end() || found->second.secret != secret) {
      return std::nullopt;
    }
    return found->second;
  }
  void RememberSession(const std::string& name, const Session& session) {
    TrimSessions(kSessionsMax - 1);
    sessions_[name] = session;
  }
  void ForgetSession(const std::string& name) { sessions_.erase(name); }
  // The names take turns, so the entry of a dead session does not stay forever.
  void TrimSessions(size_t count) {
    while (sessions_.size() > count) {
      auto next = sessions_.upper_bound(last_trimmed_);
      if (next == sessions_.end()) next = sessions_.begin();
      last_trimmed_ = next->first;
      sessions_.erase(next);
    }
  }
  size_t session_count() const { return sessions_.size(); }

  // The registry had this kind at the revision `at`.
  void RememberKind(const std::string& registry, RegistryKind kind,
                    Revision at) {
    if (kinds_.size() >= 2 * kRegistriesMax) kinds_.clear();
    Kind& known = kinds_[registry];
    if (at >= known.at) known = {kind, at};
  }
  // Whether the registry is known to have this kind, given that a registration
  // of the revision `registered` still exists in it. A registry cannot be
  // dropped while it has a registration, so any later observation holds.
  bool HasKind(const std::string& registry, RegistryKind kind,
               Revision registered) const {
    const auto found = kinds_.find(registry);
    return found != kinds_.end() && found->second.kind == kind &&
           found->second.at >= registered;
  }

 private:
  static constexpr size_t kSessionsMax = 100'000;
  struct Kind {
    RegistryKind kind = RegistryKind::kUnique;
    Revision at;
  };

  raft::Version cluster_version_ = raft::kFirstVersion;
  absl::btree_map<std::string, Session> sessions_;
  std::string last_trimmed_;
  absl::btree_map<std::string, Kind> kinds_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_NODE_KNOWLEDGE_H_

// MajorityGuard decides whether a read that may have crashed one host can be
// sent to the next host. It applies the rule for messages (MajorityNeedsAll) to
// what a caller can see: the type's host list, and a member's status.
//
// Each verdict rests on responses that were produced after its question.
// Otherwise:
//   n1 returns, and the status shows three voters. Another subscriber resumes
//   first, and crashes n2. This subscriber trusts the status, and crashes n3.
#ifndef RAREGISTRY_REGISTRY_ACTORS_MAJORITY_GUARD_H_
#define RAREGISTRY_REGISTRY_ACTORS_MAJORITY_GUARD_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "registry/actors/actor_environment.h"
#include "registry/actors/host_list_reader.h"

namespace raregistry::registry {

// FORMAT: the Python client recognizes this beginning of a reason to wait.
inline constexpr std::string_view kSparesMajority =
    "the actor's host may have crashed, and another crash could cost the "
    "cluster "
    "its majority";

class MajorityGuard {
 public:
  using Env = ActorEnvironment;

  struct Verdict {
    uint64_t topic = 0;
    ProcessAt actor;
    bool exposed = false;                 // the actor's host may embed a node
    std::optional<std::string> why_wait;  // absent: the read may be sent
  };

  // Exactly one verdict follows.
  void Ask(uint64_t topic, const std::string& type, ProcessAt actor);
  std::vector<Verdict> OnResponse(const ClusterResponse& response, Env* env);
  // Begins the checks that are due. It ends every step.
  void Settle(Env* env);

  raft::Time NextDeadline() const;
  size_t size() const { return checks_.size(); }

 private:
  // The topics of a type share their requests.
  struct Check {
    std::vector<Verdict> queued;
    std::vector<Verdict> running;
    uint64_t number = 0;  // of the running check's requests
    bool reads_status = false;
    HostListReader list;
    raft::Time not_before;
  };

  std::map<std::string, Check> checks_;  // by type
  uint64_t last_number_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_MAJORITY_GUARD_H_

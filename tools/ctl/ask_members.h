// Asks members for their status, all at the same time.
#ifndef RAREGISTRY_TOOLS_CTL_ASK_MEMBERS_H_
#define RAREGISTRY_TOOLS_CTL_ASK_MEMBERS_H_

#include <functional>
#include <map>
#include <string>
#include <variant>
#include <vector>

#include "raft/base/types.h"
#include "registry/client/client.h"
#include "registry/protocol/protocol.h"

namespace raregistry::tools::registryctl {

struct Answer {
  std::string endpoint;
  registry::CallResult result;

  // nullptr: it did not answer.
  const registry::StatusReply* status() const {
    return std::get_if<registry::StatusReply>(&result);
  }
};

// In the order of the endpoints.
std::vector<Answer> AskMembers(const std::vector<std::string>& endpoints,
                               const registry::StatusRequest& request,
                               raft::Duration timeout);

// Whether a node has responded, but RAREGISTRY_CLUSTER_ID has ruled it out.
inline bool IsOfAnotherCluster(const registry::CallResult& result) {
  const auto* failure = std::get_if<registry::Failure>(&result);
  return failure != nullptr &&
         failure->detail.find("RAREGISTRY_CLUSTER_ID") != std::string::npos;
}

// Whether a recent TLS handshake has failed because the node's chain has
// expired.
bool HasExpiredCertificate(const std::string& endpoint);

struct FoundMembers {
  // The client address of each member that is listed but sent no status.
  std::map<std::string, std::string> silent;
  std::vector<Answer> failures;
  std::vector<registry::StatusReply> statuses;
};

// Asks the endpoints, and the members that they list, for their status. Calls
// `on_member` as soon as a member responds, so a frozen member delays no other.
FoundMembers FindMembers(
    const std::vector<std::string>& endpoints, raft::Duration timeout,
    const std::function<void(const std::string& node,
                             const std::string& endpoint)>& on_member);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_ASK_MEMBERS_H_

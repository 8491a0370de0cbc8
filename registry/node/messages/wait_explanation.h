// Tells an operator why the messages of a type wait.
#ifndef RAREGISTRY_REGISTRY_NODE_MESSAGES_WAIT_EXPLANATION_H_
#define RAREGISTRY_REGISTRY_NODE_MESSAGES_WAIT_EXPLANATION_H_

#include <string>
#include <vector>

#include "registry/node/messages/allowances.h"

namespace raregistry::registry {

// Returns MessagePage::waiting_because, which is empty if nothing is held up.
// `asking` has the hosts that wait for work and have room. Requires
// Allowances::Update.
std::string ExplainWait(const LeaderView& view, const Allowances& allowances,
                        const std::string& type,
                        const std::vector<SessionId>& asking);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_MESSAGES_WAIT_EXPLANATION_H_

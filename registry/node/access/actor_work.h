// Recognizes the requests that a host sends on behalf of its actors' callers.
// Quotas neither count nor refuse them. The calls themselves bypass the nodes,
// and a refusal would delay every caller of the host, not only the busy caller.
//
// The account must have `write` for the whole type and for its list of hosts,
// and must have a host in that list. Any host of the account is enough, because
// volatile actors use another session, and a read names no session. A stopping
// host leaves the list first, and stays exempt for the actors that it holds.
//
// While `anonymous` is the only account, hosts and callers share one quota, and
// nothing is exempt.
#ifndef RAREGISTRY_REGISTRY_NODE_ACTOR_WORK_H_
#define RAREGISTRY_REGISTRY_NODE_ACTOR_WORK_H_

#include "registry/protocol/protocol.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// `account` has sent the request, and must exist.
bool IsActorWork(const StateMachine& state, AccountId account,
                 const Command& command);
bool IsActorWork(const StateMachine& state, AccountId account,
                 const ReadOperation& read);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_ACTOR_WORK_H_

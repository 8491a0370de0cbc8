// The hosts of an actor type, and their ranking for a key.
#ifndef RAREGISTRY_REGISTRY_ACTORS_HOST_LIST_H_
#define RAREGISTRY_REGISTRY_ACTORS_HOST_LIST_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "registry/protocol/command.h"

namespace raregistry::registry {

struct ListedHost {
  std::string identity;  // survives the loss of the host's session
  Pid process;           // of its entry
  std::string address;   // empty if the reader lacks the permission `call`
  bool operator==(const ListedHost&) const = default;
};
using HostList = std::vector<ListedHost>;  // in order of registration

Lookup LookupOfHosts(const std::string& type);
HostList HostListIn(const ReadReply& reply);
// Returns an empty string if the response has no address for the session.
std::string HostAddressIn(const ReadReply& reply, SessionId session);

// Returns the usable host with the highest rendezvous hash for the key, or
// nullptr. Removing a host changes the result only for that host's keys.
// FORMAT: callers and hosts of all releases must compute the same ranking.
const ListedHost* BestHost(
    const HostList& hosts, std::string_view key,
    const std::function<bool(const ListedHost&)>& usable);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_HOST_LIST_H_

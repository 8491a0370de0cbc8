// The hosts of an actor type, and their ranking for a key.
//
// FORMAT: the value of a host's entry is a list of words:
//   IDENTITY [durable|volatile] [methods=HASHES] [messages] [nodeless]
//   [stuck|failing]
// Release 1.3 writes only the first, and takes the whole value as the identity.
#ifndef RAREGISTRY_REGISTRY_ACTORS_HOST_LIST_H_
#define RAREGISTRY_REGISTRY_ACTORS_HOST_LIST_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "registry/protocol/command.h"

namespace raregistry::registry {

enum class HostHealth : uint8_t {
  kHealthy,
  kFailing,  // its latest actors have failed to start
  kStuck,    // the handlers on all of its threads hang
};

struct ListedHost {
  std::string identity;  // survives the loss of the host's session
  Pid process;           // of its entry
  std::string address;   // empty if the reader lacks the permission `call`
  // What follows the identity, without the health, which must not affect ranks.
  std::string marks = {};
  std::optional<bool> durable = {};
  std::optional<std::string> methods = {};  // their hashes
  HostHealth health = HostHealth::kHealthy;
  bool without_node = false;  // it says that its program embeds no node

  // Both are false if the host does not list its methods.
  bool Offers(std::string_view method) const;
  bool Lacks(std::string_view method) const {
    return methods.has_value() && !Offers(method);
  }
  // False unless both list their methods.
  bool LacksMethodOf(const ListedHost& other) const;
  bool operator==(const ListedHost&) const = default;
};
using HostList = std::vector<ListedHost>;  // in order of registration

inline constexpr std::string_view kMessagesMark = " messages";  // it takes them
inline constexpr std::string_view kNodelessMark = " nodeless";
std::string HostMarks(bool durable, const std::vector<std::string>& methods);
std::string_view HealthMark(HostHealth health);
// If so, the volatile hosts serve nothing, because they ignore stored states.
bool HasDurableHost(const HostList& hosts);
// Whether the host can be expected to activate an actor.
bool TakesActors(const ListedHost& host, bool type_is_durable);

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

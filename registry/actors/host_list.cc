#include "registry/actors/host_list.h"

#include <algorithm>
#include <variant>

#include "raft/base/digest.h"

namespace raregistry::registry {

Lookup LookupOfHosts(const std::string& type) {
  return {type + std::string(kActorHostsSuffix), std::string(kActorHostsKey)};
}

std::string HostAddressIn(const ReadReply& reply, SessionId session) {
  const auto host =
      std::ranges::lower_bound(reply.hosts, session, {}, &Host::session);
  return host != reply.hosts.end() && host->session == session ? host->address
                                                               : "";
}

HostList HostListIn(const ReadReply& reply) {
  HostList hosts;
  for (const Registration& entry : reply.registrations) {
    if (const auto* identity = std::get_if<std::string>(&entry.value)) {
      hosts.push_back(
          {*identity, entry.pid, HostAddressIn(reply, entry.pid.session)});
    }
  }
  return hosts;
}

const ListedHost* BestHost(
    const HostList& hosts, std::string_view key,
    const std::function<bool(const ListedHost&)>& usable) {
  raft::Digest of_key;
  of_key.AddText(key);
  const ListedHost* best = nullptr;
  uint64_t highest = 0;
  for (const ListedHost& host : hosts) {
    raft::Digest digest = of_key;
    digest.AddText(host.identity);
    const uint64_t score = raft::Mix(digest.value());
    if (score >= highest && usable(host)) {
      best = &host;
      highest = score;
    }
  }
  return best;
}

}  // namespace raregistry::registry

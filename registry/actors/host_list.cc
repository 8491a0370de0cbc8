#include "registry/actors/host_list.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "raft/base/digest.h"

namespace raregistry::registry {
namespace {

constexpr std::string_view kMethodsMark = " methods=";
constexpr size_t kMethodHashDigits = 8;
// Keeps the list of 1,000 hosts within one response.
constexpr size_t kListedMethodsMax = 80;

std::string MethodHash(std::string_view method) {
  raft::Digest digest;
  digest.AddText(method);
  return absl::StrCat(
      absl::Hex(raft::Mix(digest.value()) >> 32, absl::kZeroPad8));
}

bool HasHash(std::string_view hashes, std::string_view hash) {
  for (size_t i = 0; i < hashes.size(); i += kMethodHashDigits) {
    if (hashes.substr(i, kMethodHashDigits) == hash) return true;
  }
  return false;
}

void ParseHostEntry(std::string_view value, ListedHost* host) {
  host->identity = value.substr(0, value.find(' '));
  value.remove_prefix(host->identity.size());
  while (!value.empty()) {
    const std::string_view word = value.substr(0, value.find(' ', 1));
    value.remove_prefix(word.size());
    if (word == HealthMark(HostHealth::kStuck)) {
      host->health = HostHealth::kStuck;
    } else if (word == HealthMark(HostHealth::kFailing)) {
      host->health = HostHealth::kFailing;
    } else {
      host->marks += word;
    }
    if (word == " durable" || word == " volatile") {
      host->durable = word == " durable";
    } else if (word.starts_with(kMethodsMark)) {
      host->methods = word.substr(kMethodsMark.size());
    } else if (word == kNodelessMark) {
      host->without_node = true;
    }
  }
}

}  // namespace

bool ListedHost::Offers(std::string_view method) const {
  return methods.has_value() && HasHash(*methods, MethodHash(method));
}

bool ListedHost::LacksMethodOf(const ListedHost& other) const {
  if (!methods.has_value() || !other.methods.has_value()) return false;
  const std::string_view wanted = *other.methods;
  for (size_t i = 0; i < wanted.size(); i += kMethodHashDigits) {
    if (!HasHash(*methods, wanted.substr(i, kMethodHashDigits))) return true;
  }
  return false;
}

std::string HostMarks(bool durable, const std::vector<std::string>& methods) {
  std::string marks = durable ? " durable" : " volatile";
  if (methods.size() > kListedMethodsMax) return marks;
  marks += kMethodsMark;
  for (const std::string& method : methods) marks += MethodHash(method);
  return marks;
}

std::string_view HealthMark(HostHealth health) {
  if (health == HostHealth::kHealthy) return "";
  return health == HostHealth::kStuck ? " stuck" : " failing";
}

bool HasDurableHost(const HostList& hosts) {
  return std::ranges::any_of(hosts, [](const ListedHost& host) {
    return host.durable.value_or(false);
  });
}

bool TakesActors(const ListedHost& host, bool type_is_durable) {
  return !host.address.empty() && host.health != HostHealth::kStuck &&
         (!type_is_durable || host.durable.value_or(true));
}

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
    if (const auto* value = std::get_if<std::string>(&entry.value)) {
      hosts.push_back({"", entry.pid, HostAddressIn(reply, entry.pid.session)});
      ParseHostEntry(*value, &hosts.back());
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
    digest.AddText(host.identity + host.marks);
    const uint64_t score = raft::Mix(digest.value());
    if (score >= highest && usable(host)) {
      best = &host;
      highest = score;
    }
  }
  return best;
}

}  // namespace raregistry::registry

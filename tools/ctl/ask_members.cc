#include "tools/ctl/ask_members.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "net/client.h"
#include "net/runtime/event_loop.h"
#include "net/tls/tls_gate.h"

namespace raregistry::tools::registryctl {

std::vector<Answer> AskMembers(const std::vector<std::string>& endpoints,
                               const registry::StatusRequest& request,
                               raft::Duration timeout) {
  net::EventLoop loop;
  std::vector<Answer> answers;
  std::vector<std::unique_ptr<net::AsyncClient>> clients;
  size_t open = endpoints.size();
  answers.reserve(open);  // the callbacks point into the vector
  for (const std::string& endpoint : endpoints) {
    answers.push_back({.endpoint = endpoint, .result = {}});
    clients.push_back(
        std::make_unique<net::AsyncClient>(&loop, net::OneMember(endpoint)));
    clients.back()->Start(
        request,
        [answer = &answers.back(), &open](const registry::CallResult& result) {
          answer->result = result;
          --open;
        },
        timeout);
  }
  loop.RunUntil([&] { return open == 0; });
  return answers;
}

bool HasExpiredCertificate(const std::string& endpoint) {
  const auto gate = net::TlsOfEnvironment();
  return gate != nullptr && gate->RecentFailureAt(endpoint).starts_with(
                                endpoint + ": certificate has expired");
}

FoundMembers FindMembers(
    const std::vector<std::string>& endpoints, raft::Duration timeout,
    const std::function<void(const std::string& node,
                             const std::string& endpoint)>& on_member) {
  net::EventLoop loop;
  std::vector<Answer> arrived;
  size_t open = 0;
  std::map<std::string, net::AsyncClient> clients;
  const auto ask = [&](const std::string& endpoint) {
    const auto [client, added] =
        clients.try_emplace(endpoint, &loop, net::OneMember(endpoint));
    if (!added) return;
    ++open;
    client->second.Start(
        registry::StatusRequest{},
        [&arrived, endpoint](const registry::CallResult& result) {
          arrived.push_back({endpoint, result});
        },
        timeout);
  };
  for (const std::string& endpoint : endpoints) ask(endpoint);
  FoundMembers found;
  std::set<std::string> responded;
  std::set<std::string> awaited(endpoints.begin(), endpoints.end());
  std::optional<raft::ClusterId> cluster;
  while (open > 0 && !(awaited.empty() && found.silent.empty())) {
    loop.Turn(net::Now() + raft::Millis(50));
    for (const Answer& answer : std::exchange(arrived, {})) {
      --open;
      const bool given = awaited.erase(answer.endpoint) > 0;
      const registry::StatusReply* status = answer.status();
      if (status == nullptr) found.failures.push_back(answer);
      // From this machine, a listed address may lead to another cluster.
      if (status == nullptr || (!given && status->cluster != cluster)) continue;
      cluster = status->cluster;
      found.statuses.push_back(*status);
      const std::string node = ToString(status->node);
      if (responded.insert(node).second) on_member(node, answer.endpoint);
      found.silent.erase(node);
      for (const registry::MemberStatus& member : status->members) {
        if (responded.contains(ToString(member.node))) continue;
        found.silent.emplace(ToString(member.node), member.client_address);
        ask(member.client_address);
      }
    }
  }
  return found;
}

}  // namespace raregistry::tools::registryctl

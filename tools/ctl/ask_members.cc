#include "tools/ctl/ask_members.h"

#include <memory>

#include "net/client.h"
#include "net/runtime/event_loop.h"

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

}  // namespace raregistry::tools::registryctl

// FollowedNames: the view of `registryctl watch` and `wait`, kept by the
// machine that the client library runs (registry/program).
#ifndef RAREGISTRY_TOOLS_CTL_FOLLOWED_NAMES_H_
#define RAREGISTRY_TOOLS_CTL_FOLLOWED_NAMES_H_

#include <deque>
#include <optional>
#include <string>

#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"
#include "registry/program/program_link.h"

namespace raregistry::tools::registryctl {

// Has no thread: it talks to the cluster only inside of Next.
class FollowedNames {
 public:
  // At most one of the two.
  struct Heard {
    std::optional<registry::ViewNews> news;
    // After `unavailable`, and `not_found` of the registry, the view goes on.
    std::optional<registry::Failure> failure;
  };

  FollowedNames(registry::ClientOptions options, const std::string& registry,
                const registry::KeyRange& range);

  // Empty if nothing was heard by `until`.
  Heard Next(raft::Time until);

 private:
  void OnEffect(registry::ProgramEffect effect);

  std::deque<Heard> heard_;
  net::EventLoop loop_;
  net::TcpTransport transport_;
  registry::ProgramLink link_;
  net::TurnAdapter<registry::ProgramLink> turns_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_FOLLOWED_NAMES_H_

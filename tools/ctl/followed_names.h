// FollowedNames is the local copy of a registry behind `registryctl watch` and
// `wait`. It uses the same state machine as the client library
// (registry/program).
#ifndef RAREGISTRY_TOOLS_CTL_FOLLOWED_NAMES_H_
#define RAREGISTRY_TOOLS_CTL_FOLLOWED_NAMES_H_

#include <deque>
#include <optional>
#include <string>

#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"
#include "registry/program/program_link.h"
#include "tools/ctl/outage_notices.h"

namespace raregistry::tools::registryctl {

// It has no thread, and talks to the cluster only during Next. After the first
// list, it reports outages on standard error.
class FollowedNames {
 public:
  // At most one of the two fields is set.
  struct Heard {
    std::optional<registry::ViewUpdate> news;
    // The view continues after `unavailable`, and after `not_found` for the
    // registry.
    std::optional<registry::Failure> failure;
  };

  FollowedNames(registry::ClientOptions options, const std::string& registry,
                const registry::KeyRange& range);

  // The result is empty if nothing has arrived by `until`.
  Heard Next(raft::Time until);
  std::string trouble() const { return link_.program().client().trouble(); }

 private:
  void OnEffect(registry::ProgramEffect effect);

  std::deque<Heard> heard_;
  bool overtaken_ = false;  // the current listing has had to start over
  bool listed_ = false;
  OutageNotices notices_;
  net::EventLoop loop_;
  net::TcpTransport transport_;
  registry::ProgramLink link_;
  net::TurnAdapter<registry::ProgramLink> turns_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_FOLLOWED_NAMES_H_

// OpenWatches checks that a node keeps exactly the watch requests that still
// need a response.
#ifndef RAREGISTRY_SIM_CHECKERS_OPEN_WATCHES_H_
#define RAREGISTRY_SIM_CHECKERS_OPEN_WATCHES_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "registry/node/node_io.h"

namespace raregistry::sim {

// A node must drop a watch request once it has responded or the connection has
// closed. Otherwise every client that watches and disconnects would leak
// memory.
class OpenWatches {
 public:
  explicit OpenWatches(uint32_t nodes);

  void OnBoot(uint32_t node);
  void OnRequest(uint32_t node, const registry::ClientReceived& received);
  void OnReply(uint32_t node, const registry::Reply& reply);
  void OnClosed(uint32_t node, registry::ConnectionId connection);
  // Call this at the end of a turn. Returns the violation, or an empty string.
  std::string WhyNot(uint32_t node, size_t watchers) const;

 private:
  using Question = std::pair<registry::ConnectionId, uint64_t>;
  std::vector<std::set<Question>> open_;
  // Cancelled requests. One that had been woken already gets two responses.
  std::vector<std::set<Question>> repeated_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_OPEN_WATCHES_H_

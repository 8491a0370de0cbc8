#include "sim/checkers/open_watches.h"

namespace raregistry::sim {

OpenWatches::OpenWatches(uint32_t nodes) : open_(nodes) {}

void OpenWatches::OnBoot(uint32_t node) { open_[node].clear(); }

void OpenWatches::OnRequest(uint32_t node,
                            const registry::ClientReceived& received) {
  const auto* read = std::get_if<registry::ReadRequest>(&received.request.body);
  if (read != nullptr &&
      std::holds_alternative<registry::Changes>(read->operation)) {
    open_[node].emplace(received.connection, received.request.id);
  }
}

void OpenWatches::OnReply(uint32_t node, const registry::Reply& reply) {
  if (open_[node].empty()) return;
  open_[node].erase({reply.connection, reply.response.id});
}

void OpenWatches::OnClosed(uint32_t node, registry::ConnectionId connection) {
  std::set<Question>& open = open_[node];
  open.erase(open.lower_bound({connection, 0}),
             open.upper_bound({connection, UINT64_MAX}));
}

std::string OpenWatches::WhyNot(uint32_t node, size_t watchers) const {
  if (watchers == open_[node].size()) return "";
  return "keeps " + std::to_string(watchers) + " questions for changes, and " +
         std::to_string(open_[node].size()) + " wait for an answer";
}

}  // namespace raregistry::sim

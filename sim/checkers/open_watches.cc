#include "sim/checkers/open_watches.h"

namespace raregistry::sim {

OpenWatches::OpenWatches(uint32_t nodes) : open_(nodes), repeated_(nodes) {}

void OpenWatches::OnBoot(uint32_t node) {
  open_[node].clear();
  repeated_[node].clear();
}

void OpenWatches::OnRequest(uint32_t node,
                            const registry::ClientReceived& received) {
  const auto* read = std::get_if<registry::ReadRequest>(&received.request.body);
  if (read != nullptr &&
      std::holds_alternative<registry::Changes>(read->operation)) {
    const Question question(received.connection, received.request.id);
    if (!open_[node].insert(question).second) repeated_[node].insert(question);
  }
}

void OpenWatches::OnReply(uint32_t node, const registry::Reply& reply) {
  const Question question(reply.connection, reply.response.id);
  if (open_[node].erase(question) == 0) repeated_[node].erase(question);
}

void OpenWatches::OnClosed(uint32_t node, registry::ConnectionId connection) {
  for (std::set<Question>* set : {&open_[node], &repeated_[node]}) {
    set->erase(set->lower_bound({connection, 0}),
               set->upper_bound({connection, UINT64_MAX}));
  }
}

std::string OpenWatches::WhyNot(uint32_t node, size_t watchers) const {
  if (watchers >= open_[node].size() &&
      watchers <= open_[node].size() + repeated_[node].size()) {
    return "";
  }
  return "keeps " + std::to_string(watchers) + " questions for changes, and " +
         std::to_string(open_[node].size()) + " wait for an answer";
}

}  // namespace raregistry::sim

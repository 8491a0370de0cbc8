// Checks the responses of one room, whose state is the list of the writes that
// were applied to it. Every response contains the whole list.
#ifndef RAREGISTRY_TOOLS_ACCEPTANCE_ACTORS_LEDGER_H_
#define RAREGISTRY_TOOLS_ACCEPTANCE_ACTORS_LEDGER_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

namespace raregistry::tools {

class Ledger {
 public:
  using WriteId = uint16_t;
  using History = std::vector<WriteId>;
  using Violation = std::string_view;  // empty if no rule is broken

  struct Call {
    size_t observed = 0;  // the length of the history when the call began
    std::optional<WriteId> write = {};
  };

  Call BeginRead() const { return {.observed = history_.size()}; }
  Call BeginWrite(size_t caller) {
    writes_.push_back({.caller = caller});
    return {.observed = history_.size(),
            .write = static_cast<WriteId>(writes_.size() - 1)};
  }

  Violation Succeeded(const Call& call, const History& response) {
    if (response.size() < call.observed) return "a response is stale";
    const auto [known, added] = std::ranges::mismatch(history_, response);
    if (known != history_.end() && added != response.end()) {
      return "a response contradicts an earlier response";
    }
    for (auto id = added; id != response.end(); ++id) {
      if (*id >= writes_.size()) return "an applied write was never issued";
      if (writes_[*id].applied) return "a write was applied twice";
      if (writes_[*id].refused) return "a refused write was applied";
      writes_[*id].applied = true;
      history_.push_back(*id);
    }
    if (!call.write) return {};
    if (response.empty() || response.back() != *call.write) {
      return "a write received another call's response";
    }
    writes_[*call.write].acknowledged = true;
    return {};
  }

  // For every error except an unknown outcome.
  Violation Refused(const Call& call) {
    if (!call.write) return {};
    writes_[*call.write].refused = true;
    return writes_[*call.write].applied ? "a refused write was applied" : "";
  }

  Violation CheckOrder() const {
    std::map<size_t, WriteId> latest;
    for (const WriteId id : history_) {
      if (!writes_[id].acknowledged) continue;
      WriteId& previous = latest[writes_[id].caller];
      if (id < previous) return "a caller's writes were applied out of order";
      previous = id;
    }
    return {};
  }

  size_t issued() const { return writes_.size(); }
  const History& history() const { return history_; }

 private:
  struct Write {
    size_t caller = 0;
    bool applied = false;
    bool acknowledged = false;
    bool refused = false;
  };

  std::vector<Write> writes_;
  History history_;  // the longest response so far
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_ACCEPTANCE_ACTORS_LEDGER_H_

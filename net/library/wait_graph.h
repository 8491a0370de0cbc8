// WaitGraph records which handles' callbacks wait for the callbacks of which
// other handles, and refuses a wait that could never end. It is pure.
#ifndef RAREGISTRY_NET_LIBRARY_WAIT_GRAPH_H_
#define RAREGISTRY_NET_LIBRARY_WAIT_GRAPH_H_

#include <algorithm>
#include <map>
#include <set>
#include <vector>

namespace raregistry {
inline namespace v1 {
namespace internal {

class WaitGraph {
 public:
  using Handle = const void*;
  using Handles = std::vector<Handle>;

  // A thread inside callbacks of `running` wants to wait for those of `target`.
  // Returns false, and records nothing, if that would close a cycle.
  bool Add(const Handles& running, Handle target) {
    std::set<Handle> seen;
    for (Handles open = {target}; !open.empty();) {
      const Handle next = open.back();
      open.pop_back();
      if (std::ranges::count(running, next) > 0) return false;
      if (!seen.insert(next).second) continue;
      const auto found = targets_.find(next);
      if (found == targets_.end()) continue;
      open.insert(open.end(), found->second.begin(), found->second.end());
    }
    for (const Handle waiter : running) targets_[waiter].insert(target);
    return true;
  }

  // Ends a wait that Add has recorded.
  void Remove(const Handles& running, Handle target) {
    for (const Handle waiter : running) {
      std::multiset<Handle>& targets = targets_.at(waiter);
      targets.erase(targets.find(target));
      if (targets.empty()) targets_.erase(waiter);
    }
  }

 private:
  std::map<Handle, std::multiset<Handle>> targets_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_WAIT_GRAPH_H_

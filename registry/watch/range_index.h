// RangeIndex finds the ranges that contain a key, in logarithmic time for each
// range found. It is an interval tree: a treap that is ordered by the ranges'
// beginnings, and in which each node knows the furthest end below it.
#ifndef RAREGISTRY_REGISTRY_WATCH_RANGE_INDEX_H_
#define RAREGISTRY_REGISTRY_WATCH_RANGE_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "registry/protocol/transport.h"

namespace raregistry::registry {

// The connection and the request of a watch.
using WatchId = std::pair<ConnectionId, uint64_t>;

// A copy is independent of the original.
class RangeIndex {
 public:
  using Handle = uint32_t;  // never 0

  // Adds the keys in [from, to). Requires an ID that is not in the index.
  Handle Add(std::string from, std::string to, WatchId id);
  void Remove(Handle handle);
  // Appends the IDs of ranges that contain `key`, until *found has `most`.
  void Find(std::string_view key, size_t most,
            std::vector<WatchId>* found) const {
    FindBelow(root_, key, most, found);
  }

  bool empty() const { return root_ == 0; }
  WatchId any() const { return at(root_).id; }  // requires !empty()

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(nodes_, unused_, root_);
  }

 private:
  struct Node {
    std::string from;
    std::string to;
    WatchId id;
    uint64_t priority = 0;  // not above its parent's
    Handle left = 0;
    Handle right = 0;
    Handle furthest = 0;  // the node of this subtree that has the highest `to`
  };

  Node& at(Handle handle) { return nodes_[handle - 1]; }
  const Node& at(Handle handle) const { return nodes_[handle - 1]; }
  // The link of `parent` on whose side `node` belongs.
  Handle& LinkToward(Handle parent, Handle node);
  // These return the new root of the subtree.
  Handle Insert(Handle tree, Handle node);
  Handle Erase(Handle tree, Handle node);
  Handle Join(Handle left, Handle right);
  Handle Update(Handle tree);
  void FindBelow(Handle tree, std::string_view key, size_t most,
                 std::vector<WatchId>* found) const;

  std::vector<Node> nodes_;
  std::vector<Handle> unused_;
  Handle root_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WATCH_RANGE_INDEX_H_

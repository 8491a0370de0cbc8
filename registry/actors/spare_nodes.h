// SpareNodes keeps erased nodes of a std::map, so that later insertions need no
// allocation. The map's keys must increase, and never repeat.
#ifndef RAREGISTRY_REGISTRY_ACTORS_SPARE_NODES_H_
#define RAREGISTRY_REGISTRY_ACTORS_SPARE_NODES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

namespace raregistry::registry {

template <typename Value>
class SpareNodes {
 public:
  using Map = std::map<uint64_t, Value>;

  Value& Append(Map* map, uint64_t key, Value value) {
    if (spare_.empty()) {
      return map->emplace_hint(map->end(), key, std::move(value))->second;
    }
    typename Map::node_type node = spare_.extract(spare_.begin());
    node.key() = key;
    node.mapped() = std::move(value);
    return map->insert(map->end(), std::move(node))->second;
  }
  void Keep(typename Map::node_type node) {
    if (spare_.size() == kNodesMax) return;
    const Value ended = std::move(node.mapped());  // frees its payloads
    spare_.insert(spare_.end(), std::move(node));
  }

 private:
  static constexpr size_t kNodesMax = 256;

  Map spare_;  // Unlike a vector of nodes, a map can be copied.
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_SPARE_NODES_H_

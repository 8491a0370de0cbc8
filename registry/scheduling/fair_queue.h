// FairQueue holds items of many connections, and serves each connection's items
// in order. Among connections, it serves first the item that would finish first
// if all of them shared the node equally. So a cheap request does not wait for
// a burst of expensive ones, and no request waits forever.
#ifndef RAREGISTRY_REGISTRY_SCHEDULING_FAIR_QUEUE_H_
#define RAREGISTRY_REGISTRY_SCHEDULING_FAIR_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <utility>

#include "absl/container/btree_set.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

// A copy is independent of the original.
template <typename T>
class FairQueue {
 public:
  // `bytes` is the item's memory, and also stands for its cost.
  void Push(ConnectionId connection, T item, uint64_t bytes) {
    Flow& flow = flows_[connection];
    flow.items.emplace_back(bytes, std::move(item));
    ++size_;
    bytes_ += bytes;
    if (flow.items.size() == 1) Schedule(connection, &flow);
  }

  // Whether a connection that is not paused has an item.
  bool ready() const { return !due_.empty(); }
  // These two require ready().
  const T& front() const {
    return flows_.at(due_.begin()->second).items.front().second;
  }
  T Pop() { return PopOf(due_.begin()->second); }

  // The first of the next `most` connections whose first item fits.
  template <typename Fits>
  std::optional<ConnectionId> Find(size_t most, Fits fits) const {
    for (auto due = due_.begin(); due != due_.end() && most-- > 0; ++due) {
      if (fits(flows_.at(due->second).items.front().second)) return due->second;
    }
    return std::nullopt;
  }
  // Requires that Find has returned `connection`.
  T PopOf(ConnectionId connection) {
    const auto flow = flows_.find(connection);
    due_.erase({flow->second.due, connection});
    auto [bytes, item] = std::move(flow->second.items.front());
    flow->second.items.pop_front();
    --size_;
    bytes_ -= bytes;
    served_ += bytes;
    if (flow->second.items.empty()) {
      flows_.erase(flow);
    } else {
      Schedule(flow->first, &flow->second);
    }
    return std::move(item);
  }

  // The items of a paused connection wait, also those that come later.
  void Pause(ConnectionId connection, bool paused) {
    if (paused == paused_.contains(connection)) return;
    if (paused) {
      paused_.insert(connection);
    } else {
      paused_.erase(connection);
    }
    const auto flow = flows_.find(connection);
    if (flow == flows_.end()) return;
    due_.erase({flow->second.due, connection});
    Schedule(connection, &flow->second);
  }
  bool paused(ConnectionId connection) const {
    return paused_.contains(connection);
  }

  // Forgets the connection and its items.
  void Drop(ConnectionId connection) {
    paused_.erase(connection);
    const auto flow = flows_.find(connection);
    if (flow == flows_.end()) return;
    due_.erase({flow->second.due, connection});
    size_ -= flow->second.items.size();
    for (const auto& [bytes, item] : flow->second.items) bytes_ -= bytes;
    flows_.erase(flow);
  }

  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  uint64_t bytes() const { return bytes_; }
  bool Has(ConnectionId connection) const {
    return flows_.contains(connection);
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(flows_, due_, paused_, size_, bytes_, served_);
  }

 private:
  struct Flow {
    std::list<std::pair<uint64_t, T>> items;  // with their bytes
    uint64_t due = 0;                         // of the first item
  };

  void Schedule(ConnectionId connection, Flow* flow) {
    if (paused_.contains(connection)) return;
    flow->due = served_ + flow->items.front().first * (due_.size() + 1);
    due_.emplace(flow->due, connection);
  }

  std::map<ConnectionId, Flow> flows_;  // none of them empty
  // When each flow's first item is due, as a value of `served_`.
  absl::btree_set<std::pair<uint64_t, ConnectionId>> due_;
  absl::btree_set<ConnectionId> paused_;
  size_t size_ = 0;
  uint64_t bytes_ = 0;
  uint64_t served_ = 0;  // bytes, ever
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_SCHEDULING_FAIR_QUEUE_H_

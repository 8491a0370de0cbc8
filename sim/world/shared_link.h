// SharedLink is one direction of a slow link. The streams that cross it take
// turns, one packet at a time, to enter a router's queue.
#ifndef RAREGISTRY_SIM_WORLD_SHARED_LINK_H_
#define RAREGISTRY_SIM_WORLD_SHARED_LINK_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "registry/protocol/transport.h"

namespace raregistry::sim {

class SharedLink {
 public:
  void Add(registry::ConnectionId stream, std::string_view bytes) {
    constexpr size_t kPacketBytes = 1'448;
    for (size_t at = 0; at < bytes.size(); at += kPacketBytes) {
      waiting_[stream].emplace_back(bytes.substr(at, kPacketBytes));
    }
  }

  // Passes about `bytes` to `send(stream, packet)`, which returns false if the
  // stream is closed. The router's queue holds `queue_packets` more.
  template <typename Send>
  void Carry(int64_t bytes, size_t queue_packets, const Send& send) {
    credit_ = std::min<int64_t>(credit_, 0) + bytes;
    while (credit_ > 0 && !(waiting_.empty() && queue_.empty())) {
      while (!waiting_.empty() && queue_.size() <= queue_packets) Enqueue();
      auto [stream, packet] = std::move(queue_.front());
      queue_.pop_front();
      credit_ -= std::ssize(packet);
      if (!send(stream, std::move(packet))) waiting_.erase(stream);
    }
  }

 private:
  void Enqueue() {
    auto next = waiting_.upper_bound(last_);
    if (next == waiting_.end()) next = waiting_.begin();
    last_ = next->first;
    queue_.emplace_back(last_, std::move(next->second.front()));
    next->second.pop_front();
    if (next->second.empty()) waiting_.erase(next);
  }

  std::deque<std::pair<registry::ConnectionId, std::string>> queue_;
  std::map<registry::ConnectionId, std::deque<std::string>> waiting_;
  registry::ConnectionId last_;
  int64_t credit_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORLD_SHARED_LINK_H_

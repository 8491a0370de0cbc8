// ReplyFlow keeps the servers of a program from producing replies faster than
// they can be sent. Two things stop a server before its next message:
//   - The background thread has not taken the earlier replies yet. That thread
//     waits for no server and no caller, so the server's thread simply blocks.
//   - The caller's connection is congested. The server then turns to other
//     callers, or gives up its thread until the connection has room again.
#ifndef RAREGISTRY_NET_LIBRARY_REPLY_FLOW_H_
#define RAREGISTRY_NET_LIBRARY_REPLY_FLOW_H_

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <map>
#include <mutex>
#include <set>

#include "registry/program/program_io.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// Thread-safe.
class ReplyFlow {
 public:
  // The limit for the queued replies, and for those that one turn handles.
  static constexpr size_t kQueuedBytesMax = 4 << 20;
  static size_t BytesOf(const registry::MessageRun& reply) {
    return sizeof(reply) + reply.text.size();
  }

  void OnQueued(size_t bytes) { queued_bytes_ += bytes; }
  // Congestion that these bytes have caused must be known by now.
  void OnHandled(size_t bytes);
  bool IsFull() const { return queued_bytes_ > kQueuedBytesMax; }
  void AwaitRoom();

  // If this returns true, a later OnCongestion returns `server`.
  bool HoldsBack(registry::ConnectionId caller, registry::HeldId server);
  // Returns the servers that may continue.
  std::set<registry::HeldId> OnCongestion(registry::CallerCongested change);

 private:
  std::atomic<size_t> queued_bytes_ = 0;
  std::atomic<bool> any_congested_ = false;
  std::mutex mutex_;
  std::condition_variable room_;
  std::map<registry::ConnectionId, std::set<registry::HeldId>> congested_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_REPLY_FLOW_H_

// MemberLog passes an embedded node's diagnostic messages to the program. It
// has its own thread, so that a slow callback or a blocked standard error never
// delays the node.
#ifndef RAREGISTRY_NET_LIBRARY_MEMBER_LOG_H_
#define RAREGISTRY_NET_LIBRARY_MEMBER_LOG_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "net/library/worker.h"
#include "net/server/log.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// Thread-safe.
class MemberLog {
 public:
  using Callback = std::function<void(int level, std::string_view text)>;
  // The level `warning` together with the audit log.
  static constexpr std::string_view kQuietLevel = "warning+audit";

  // Without a callback, the messages go to std::cerr. `level` is kQuietLevel,
  // or a value of the key log_level.
  MemberLog(Callback callback, std::string_view level);

  void Write(net::Severity severity, const std::string& text);
  // Waits for the messages that are queued. Later ones are dropped.
  void Finish() { worker_->Finish(); }

 private:
  void Deliver(net::Severity severity, const std::string& text) const;

  const Callback callback_;
  const int threshold_;
  const bool always_audits_;
  std::atomic<size_t> queued_ = 0;
  std::atomic<size_t> dropped_ = 0;
  std::unique_ptr<Worker> worker_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_MEMBER_LOG_H_

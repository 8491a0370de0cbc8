// RestartCount detects an operation that a closed client's completions restart
// without end. It is pure, and lives as long as the outermost completion.
//
// A closed client completes each operation inside the call that starts it. A
// retrying callback therefore nests completions. A retrying coroutine instead
// starts the same operation repeatedly inside one completion.
#ifndef RAREGISTRY_NET_LIBRARY_RESTART_COUNT_H_
#define RAREGISTRY_NET_LIBRARY_RESTART_COUNT_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

namespace raregistry {
inline namespace v1 {
namespace internal {

class RestartCount {
 public:
  static constexpr int kRestartsMax = 100;
  // Ends a loop that retries with a new key each time.
  static constexpr size_t kOperationsMax = 100'000;

  enum class Verdict : uint8_t { kPass, kRefuse, kDrop };

  // A completion begins inside `enclosing` others on the same stack. Only the
  // end of the stack drops a callback, because a long chain of callbacks that
  // ignore their results may well end by itself.
  Verdict Begin(const std::string& operation, int enclosing, bool stack_ends) {
    // A callback that retries twice would otherwise take exponential time.
    dropping_ = stack_ends || (dropping_ && enclosing > 1);
    if (!ReachesLimit(operation)) return Verdict::kPass;
    return dropping_ ? Verdict::kDrop : Verdict::kRefuse;
  }
  // The number of completions that have led to the running code.
  int depth() const { return depth_; }
  // Ends a completion, or continues one that began elsewhere.
  void set_depth(int depth) { depth_ = depth; }

 private:
  bool ReachesLimit(const std::string& operation) {
    if (starts_.size() >= kOperationsMax) {
      ++depth_;
      return true;
    }
    int& starts = starts_[operation];
    const int restarts = std::max(depth_++, starts);
    if (starts < kRestartsMax) ++starts;
    return restarts >= kRestartsMax;
  }

  int depth_ = 0;
  bool dropping_ = false;
  std::map<std::string, int> starts_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RESTART_COUNT_H_

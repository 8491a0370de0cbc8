// Remembers why the dials of a TLS gate failed, so that an error message can
// name the cause. Thread-safe.
#ifndef RAREGISTRY_NET_TLS_DIAL_FAILURES_H_
#define RAREGISTRY_NET_TLS_DIAL_FAILURES_H_

#include <chrono>
#include <cstddef>
#include <map>
#include <mutex>
#include <string>

namespace raregistry::net {

class DialFailures {
 public:
  using Clock = std::chrono::steady_clock;

  // `after_handshake`: the other side has rejected our certificate. In TLS 1.3
  // it does so after our side has finished the handshake.
  void Failed(const std::string& address, const std::string& text,
              bool after_handshake) {
    const std::lock_guard<std::mutex> lock(mutex_);
    last_ = {text, Clock::now(), after_handshake};
    if (by_address_.size() >= kAddressesMax) by_address_.clear();
    by_address_[address] = last_;
  }

  // A finished handshake does not disprove a recent rejection.
  void HandshakeFinished(const std::string& address) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!last_.MayRecur()) last_ = {};
    const auto found = by_address_.find(address);
    if (found != by_address_.end() && !found->second.MayRecur()) {
      by_address_.erase(found);
    }
  }

  std::string Last() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return last_.text;
  }

  std::string RecentAt(const std::string& address) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto found = by_address_.find(address);
    if (found == by_address_.end() || !found->second.IsRecent()) return "";
    return found->second.text;
  }

 private:
  static constexpr size_t kAddressesMax = 1'000;
  // Longer than a caller pauses between two dials of one address.
  static constexpr auto kRecent = std::chrono::seconds(15);

  struct Failure {
    std::string text;
    Clock::time_point at;
    bool after_handshake = false;

    bool IsRecent() const { return Clock::now() - at < kRecent; }
    bool MayRecur() const { return after_handshake && IsRecent(); }
  };

  mutable std::mutex mutex_;
  Failure last_ = {};
  std::map<std::string, Failure> by_address_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_DIAL_FAILURES_H_

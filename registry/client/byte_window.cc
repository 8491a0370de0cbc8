#include "registry/client/byte_window.h"

#include <algorithm>
#include <string>
#include <variant>

namespace raregistry::registry {
namespace {

// The first replies have unknown sizes, so the first window has 64 commands.
constexpr int64_t kCommandBytesMin = ByteWindow::kBytesMin / 64;
constexpr int64_t kSlowBytesPerSecond = 4 << 10;
// After such a pause, other programs may be using the link.
constexpr raft::Duration kMeasurementLasts = raft::Millis(2'000);

int64_t TextBytesOf(const Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  return text == nullptr ? 0 : std::ssize(*text);
}

}  // namespace

void ByteWindow::OnCommand(int64_t bytes, raft::Time now) {
  if (sent_ == confirmed_ && now - confirmed_at_ > kMeasurementLasts) {
    limit_ = kBytesMin;
  }
  sent_ += std::max({bytes, reply_bytes_, kCommandBytesMin});
  if (bytes <= kSlowBytesPerSecond) return;
  largest_ = std::max(largest_, bytes);
  large_end_ = sent_;
}

void ByteWindow::OnReply(const CommandReply& reply) {
  int64_t bytes = 0;
  if (reply.current.has_value()) bytes += TextBytesOf(reply.current->value);
  if (reply.previous.has_value()) bytes += TextBytesOf(*reply.previous);
  reply_bytes_ = (3 * reply_bytes_ + bytes) / 4;
}

bool ByteWindow::Confirm(const Mark& mark, raft::Time now) {
  if (mark.end <= confirmed_) return false;
  confirmed_ = mark.end;
  confirmed_at_ = now;
  if (confirmed_ >= large_end_) largest_ = 0;
  return true;
}

// The limit at most doubles in a round trip, because a rate limiter lets a
// first burst pass at full speed.
void ByteWindow::Adapt(const Mark& mark, raft::Duration took,
                       raft::Duration target) {
  const int64_t delivered =
      mark.in_flight * target.value() / std::max<int64_t>(took.value(), 1);
  limit_ = took > target
               ? std::clamp(delivered, kBytesMin, limit_)
               : std::max(limit_, std::min(delivered, 2 * mark.in_flight));
}

bool ByteWindow::BeginProbe() {
  if (confirmed_ < probe_end_) return false;
  probe_end_ = sent_;
  return true;
}

raft::Duration ByteWindow::UploadTime() const {
  return raft::Millis(1'000 * largest_ / kSlowBytesPerSecond);
}

}  // namespace raregistry::registry

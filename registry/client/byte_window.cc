#include "registry/client/byte_window.h"

#include <algorithm>
#include <string>
#include <variant>

namespace raregistry::registry {
namespace {

// The first replies have unknown sizes, so the first window has 64 commands.
constexpr int64_t kCommandBytesMin = ByteWindow::kBytesMin / 64;
// An unused limit shrinks, because other programs may now be using the link.
constexpr raft::Duration kLimitHalfLife = raft::Millis(2'000);

int64_t TextBytesOf(const Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  return text == nullptr ? 0 : std::ssize(*text);
}

}  // namespace

// The limit at most doubles in a round trip, because a rate limiter lets a
// first burst pass at full speed.
void ByteWindow::Limit::Adapt(int64_t delivered, raft::Time sent,
                              raft::Time now, raft::Duration target) {
  const int64_t took = std::max<int64_t>((now - sent).value(), 1);
  const int64_t fits = delivered * target.value() / took;
  bytes = fits < delivered ? std::clamp(fits, kBytesMin, bytes)
                           : std::max(bytes, std::min(fits, 2 * delivered));
  if (2 * delivered >= bytes) measured = now;
}

void ByteWindow::Limit::Age(raft::Time now) {
  while (bytes > kBytesMin && now - measured >= kLimitHalfLife) {
    bytes = std::max(bytes / 2, kBytesMin);
    measured = measured + kLimitHalfLife;
  }
}

ByteWindow::Mark ByteWindow::OnRequest(int64_t command_bytes, raft::Time now) {
  if (command_bytes == 0) return {sent_, sent_ - confirmed_};
  limit_.Age(now);
  reply_limit_.Age(now);
  const int64_t bytes = std::max(command_bytes, kCommandBytesMin);
  sent_ += bytes;
  if (bytes > kSmallBytes) {
    largest_ = std::max(largest_, bytes);
    large_end_ = sent_;
  }
  // The reply to an ordinary update has twice the size of its command.
  const int64_t reply = usual_reply_ > 3 * bytes ? usual_reply_ : 0;
  replies_ += reply;
  return {sent_, sent_ - confirmed_, reply, replies_};
}

bool ByteWindow::OnResponse(const Mark& mark, const CommandReply* reply) {
  replies_ -= mark.own_reply;
  if (reply != nullptr) {
    int64_t bytes = 0;
    if (reply->current.has_value()) bytes += TextBytesOf(reply->current->value);
    if (reply->previous.has_value()) bytes += TextBytesOf(*reply->previous);
    usual_reply_ = (3 * usual_reply_ + bytes) / 4;
  }
  if (mark.end <= confirmed_) return false;
  confirmed_ = mark.end;
  if (confirmed_ >= large_end_) largest_ = 0;
  return true;
}

void ByteWindow::Adapt(const Mark& mark, raft::Time sent, raft::Time now,
                       raft::Duration target) {
  if (mark.end > confirmed_) limit_.Adapt(mark.in_flight, sent, now, target);
  if (mark.own_reply > 0) reply_limit_.Adapt(mark.replies, sent, now, target);
}

void ByteWindow::OnLinkClosed() {
  const int64_t usual_reply = usual_reply_;
  *this = {};
  usual_reply_ = usual_reply;
}

bool ByteWindow::BeginProbe() {
  if (sent_ - confirmed_ < limit_.bytes || confirmed_ < probe_end_) {
    return false;
  }
  probe_end_ = sent_;
  return true;
}

raft::Duration ByteWindow::UploadTime() const {
  const bool known_fast = limit_.bytes >= 8 * largest_;
  return raft::Millis(known_fast ? 0 : 1'000 * largest_ / kSmallBytes);
}

}  // namespace raregistry::registry

// Bytes: an immutable, shared run of bytes. A command's payload is one Bytes
// from the socket to the log to the disk; copying it copies a reference.
#ifndef RAREGISTRY_RAFT_BASE_BYTES_H_
#define RAREGISTRY_RAFT_BASE_BYTES_H_

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace raregistry::raft {

// Copies share the buffer; the reference count is atomic, so copies may live
// in different threads. Equality is by content.
class Bytes {
 public:
  Bytes() = default;

  // Takes ownership of `text`. A short one is copied, because a string of its
  // own would take 64 bytes more and another block.
  explicit Bytes(std::string text) {
    if (text.empty()) return;
    if (text.size() <= kCopiedMax) {
      *this = Copy(text);
    } else {
      auto whole = std::make_shared<const std::string>(std::move(text));
      view_ = *whole;
      owner_ = std::move(whole);
    }
  }
  // `owner` keeps `view` alive, and nobody may change those bytes.
  Bytes(std::shared_ptr<const void> owner, std::string_view view)
      : owner_(std::move(owner)), view_(view) {}
  static Bytes Copy(std::string_view text) {
    if (text.empty()) return {};
    auto block = std::make_shared_for_overwrite<char[]>(text.size());
    std::copy(text.begin(), text.end(), block.get());
    const std::string_view view(block.get(), text.size());
    return {std::move(block), view};
  }

  // The bytes [offset, offset + size) of this buffer, sharing it.
  // Requires offset + size <= this->size().
  Bytes Slice(size_t offset, size_t size) const {
    Bytes slice;
    slice.owner_ = owner_;
    slice.view_ = view_.substr(offset, size);
    return slice;
  }

  std::string_view view() const { return view_; }
  const char* data() const { return view_.data(); }
  size_t size() const { return view_.size(); }
  bool empty() const { return view_.empty(); }

  friend bool operator==(const Bytes& a, const Bytes& b) {
    return a.view_ == b.view_;
  }

 private:
  static constexpr size_t kCopiedMax = 512;

  std::shared_ptr<const void> owner_;
  std::string_view view_;
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_BASE_BYTES_H_

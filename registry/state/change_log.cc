#include "registry/state/change_log.h"

#include <cstring>
#include <type_traits>

#include "raft/base/check.h"

namespace raregistry::registry {
namespace {

// Before the key, the value, and the value before the change.
struct Head {
  uint64_t registry;
  uint64_t revision;
  uint64_t session;
  uint64_t process;
  uint64_t made;
  uint64_t modified;
  uint32_t value_bytes;
  uint32_t before_bytes;
  uint16_t key_bytes;
  bool value_is_text;
  bool has_before;
  bool before_is_text;
  bool early;
  Reason gone;
  uint8_t unused;

  size_t total() const {
    return sizeof(Head) + key_bytes + value_bytes + before_bytes;
  }
};
static_assert(std::is_trivially_copyable_v<Head> &&
              sizeof(Head) == kRegistrationBytes);

std::string_view BytesOf(const ValueView& value) {
  if (const auto* text = std::get_if<std::string_view>(&value)) return *text;
  return {reinterpret_cast<const char*>(std::get_if<int64_t>(&value)),
          sizeof(int64_t)};
}

ValueView ToView(const char* at, size_t bytes, bool is_text) {
  if (is_text) return std::string_view(at, bytes);
  int64_t number;
  std::memcpy(&number, at, sizeof number);
  return number;
}

bool IsText(const ValueView& value) {
  return std::holds_alternative<std::string_view>(value);
}

}  // namespace

RegistrationChange ChangeView::ToChange() const {
  RegistrationChange change{.revision = revision,
                            .key = std::string(key),
                            .registration = ToRegistration(registration),
                            .gone = gone};
  if (before.has_value()) change.before = ToValue(*before);
  return change;
}

size_t ChangeView::size() const {
  return kRegistrationBytes + key.size() + BytesOf(registration.value).size() +
         (before.has_value() ? BytesOf(*before).size() : 0);
}

void ChangeLog::Add(const ChangeView& change) {
  const std::string_view value = BytesOf(change.registration.value);
  std::string_view before;
  if (change.before.has_value()) before = BytesOf(*change.before);
  const Head head{
      .registry = change.registry.value(),
      .revision = change.revision.value(),
      .session = change.registration.pid.session.value(),
      .process = change.registration.pid.local,
      .made = change.registration.revision.value(),
      .modified = change.registration.modified.value(),
      .value_bytes = static_cast<uint32_t>(value.size()),
      .before_bytes = static_cast<uint32_t>(before.size()),
      .key_bytes = static_cast<uint16_t>(change.key.size()),
      .value_is_text = IsText(change.registration.value),
      .has_before = change.before.has_value(),
      .before_is_text = change.before.has_value() && IsText(*change.before),
      .early = change.early,
      .gone = change.gone,
      .unused = 0,
  };
  bytes_.append(reinterpret_cast<const char*>(&head), sizeof head);
  bytes_.append(change.key).append(value).append(before);
  in_order_ = in_order_ && !change.early && change.revision >= last_;
  last_ = change.revision;
  ++count_;
}

size_t ChangeLog::BytesAt(size_t at) const {
  Head head;
  std::memcpy(&head, bytes_.data() + at, sizeof head);
  return head.total();
}

ChangeView ChangeLog::At(size_t at) const {
  Head head;
  std::memcpy(&head, bytes_.data() + at, sizeof head);
  const char* const key = bytes_.data() + at + sizeof head;
  const char* const value = key + head.key_bytes;
  const char* const before = value + head.value_bytes;
  ChangeView change{.registry = Revision(head.registry),
                    .revision = Revision(head.revision),
                    .key = std::string_view(key, head.key_bytes),
                    .registration = {.pid = {.session = SessionId(head.session),
                                             .local = head.process},
                                     .value = ToView(value, head.value_bytes,
                                                     head.value_is_text),
                                     .revision = Revision(head.made),
                                     .modified = Revision(head.modified)},
                    .gone = head.gone,
                    .early = head.early};
  if (head.has_before) {
    change.before = ToView(before, head.before_bytes, head.before_is_text);
  }
  return change;
}

void ChangeLog::RemoveFirst() {
  CHECK_GT(count_, 0u);
  begin_ += BytesAt(begin_);
  --count_;
}

void ChangeLog::Clear() {
  constexpr size_t kKeptBytesMax = 4 << 20;
  bytes_.clear();
  if (bytes_.capacity() > kKeptBytesMax) bytes_.shrink_to_fit();
  begin_ = 0;
  count_ = 0;
  last_ = Revision(0);
  in_order_ = true;
}

RemovalCause RemovalCauseOf(Reason reason, bool by_holder) {
  switch (reason) {
    case Reason::kNone:
      return RemovalCause::kNone;
    case Reason::kUnregistered:
    case Reason::kProcessEnded:
      return RemovalCause::kReleased;
    case Reason::kSessionEnded:
      return by_holder ? RemovalCause::kExited : RemovalCause::kEvicted;
    case Reason::kLeaseRanOut:
      return RemovalCause::kExpired;
    case Reason::kTakenAway:
      return RemovalCause::kEvicted;
    case Reason::kConnectionClosed:
      return RemovalCause::kDisconnected;
    case Reason::kUnknown:
      break;
  }
  return RemovalCause::kUnknown;
}

}  // namespace raregistry::registry

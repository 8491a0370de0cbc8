// Reads and writes Protobuf fields without message objects.
//
// Reader and Writer have the same methods, so one function describes a message
// for both directions. It visits the fields in ascending order:
//
//   template <typename Io>
//   void Map(Io& io, Ref<Io, Lookup> lookup) {
//     io.Field(1, lookup.registry);
//     io.Field(2, lookup.key);
//   }
//
// A number or string is omitted if it has its default value, as in proto3. A
// std::optional has explicit presence, and a std::vector is a repeated field.
// Any other type is a nested message that is always present.
#ifndef RAREGISTRY_REGISTRY_WIRE_PROTO_FIELDS_H_
#define RAREGISTRY_REGISTRY_WIRE_PROTO_FIELDS_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "registry/protocol/protocol.h"

namespace raregistry::registry::proto_fields {

// Longer lists are left to the generated code. That bounds the work which is
// wasted on a message that turns out to need the generated code anyway.
inline constexpr size_t kElementsMax = 64;

template <typename Io, typename T>
using Ref = std::conditional_t<Io::kReads, T&, const T&>;

template <typename T>
concept Plain = std::is_integral_v<T> || std::is_enum_v<T>;
template <typename T>
concept Strong = std::is_integral_v<typename T::rep>;
template <typename T>
concept Number = Plain<T> || Strong<T> || std::is_same_v<T, ClusterTime>;
template <typename T>
concept Text = std::is_same_v<T, std::string>;

// A bare int64_t is an sint64 on the wire.
template <Number T>
uint64_t ToVarint(T number) {
  if constexpr (std::is_same_v<T, int64_t>) {
    const auto bits = static_cast<uint64_t>(number);
    return (bits << 1) ^ -(bits >> 63);
  } else if constexpr (Plain<T>) {
    return static_cast<uint64_t>(number);
  } else if constexpr (Strong<T>) {
    return static_cast<uint64_t>(number.value());
  } else {
    return static_cast<uint64_t>(number.micros());
  }
}

// Returns false if the generated codec might truncate, clamp or refuse `bits`.
template <Number T>
bool FromVarint(uint64_t bits, T* number) {
  if constexpr (std::is_same_v<T, int64_t>) {
    *number = static_cast<int64_t>((bits >> 1) ^ -(bits & 1));
    return true;
  } else if constexpr (Plain<T>) {
    *number = static_cast<T>(bits);
    return ToVarint(*number) == bits;
  } else if constexpr (Strong<T>) {
    *number = T(static_cast<typename T::rep>(bits));
    return std::in_range<typename T::rep>(bits);
  } else {
    *number = ClusterTime(static_cast<int64_t>(bits));
    return bits <= ToVarint(kClusterTimeMax);
  }
}

template <typename T>
constexpr uint64_t TagOf(int field) {
  return static_cast<uint64_t>(field) << 3 | (Number<T> ? 0 : 2);
}

// An absent field leaves its target unchanged. A field that is unknown or out
// of order is never consumed, so done() is false.
class Reader {
 public:
  static constexpr bool kReads = true;

  explicit Reader(std::string_view message)
      : at_(message.data()), end_(at_ + message.size()) {
    NextTag();
  }

  bool done() const { return tag_ == kEnd; }
  void Require(bool condition) {
    if (condition) return;
    tag_ = kFailed;
    at_ = end_;
  }

  template <typename T>
  void Field(int field, T& value) {
    if (tag_ == TagOf<T>(field)) return Get(value);
    Require(Number<T> || Text<T>);
  }
  template <typename T>
  void Field(int field, std::optional<T>& value) {
    if (tag_ == TagOf<T>(field)) Get(value.emplace());
  }
  template <typename T>
  void Field(int field, std::vector<T>& values) {
    if (tag_ == TagOf<std::string>(field)) GetAll(values);
  }
  // A member of a oneof. Returns whether it is the one that is present.
  template <typename Variant, typename T>
  bool Case(int field, Variant& variant, std::type_identity<T> /*type*/) {
    if (tag_ != TagOf<T>(field)) return false;
    Get(variant.template emplace<T>());
    return true;
  }
  // The same for a type with several forms. `map` takes the place of Map, and
  // `fits` says whether a value has this form.
  template <typename Variant, typename T, typename Fits, typename Mapper>
  bool Case(int field, Variant& variant, std::type_identity<T> /*type*/,
            Fits fits, Mapper map) {
    if (tag_ != TagOf<T>(field)) return false;
    T& value = variant.template emplace<T>();
    Reader nested(Bytes());
    map(nested, value);
    Require(nested.done() && fits(value));
    NextTag();
    return true;
  }

 private:
  // No field has these tags.
  static constexpr uint64_t kEnd = UINT64_MAX;
  static constexpr uint64_t kFailed = 0;

  uint64_t Varint(int bytes_max = 10) {
    uint64_t sum = 0;
    for (int i = 0; i < bytes_max && at_ != end_; ++i) {
      const auto byte = static_cast<uint8_t>(*at_++);
      sum |= uint64_t{byte & 0x7fU} << (7 * i);
      if (byte < (i == 9 ? 2 : 0x80)) return sum;
    }
    Require(false);
    return 0;
  }
  void NextTag() {
    if (tag_ != kFailed) tag_ = at_ == end_ ? kEnd : Varint(2);
  }
  std::string_view Bytes() {
    const uint64_t size = Varint(3);
    Require(size <= static_cast<uint64_t>(end_ - at_));
    if (tag_ == kFailed) return {};
    return {std::exchange(at_, at_ + size), size};
  }

  template <typename T>
  void Get(T& value) {
    if constexpr (Number<T>) {
      Require(FromVarint(Varint(), &value));
    } else if constexpr (Text<T>) {
      value = Bytes();
    } else if constexpr (std::is_same_v<T, CommandRequest>) {
      value.command = raft::Bytes::Copy(Bytes());
    } else {
      Reader nested(Bytes());
      Map(nested, value);
      Require(nested.done());
    }
    NextTag();
  }
  // Counts the elements first, so that the vector is allocated once.
  template <typename T>
  void GetAll(std::vector<T>& values) {
    size_t count = 0;
    for (Reader ahead = *this; ahead.tag_ == tag_; ahead.NextTag()) {
      if (++count > kElementsMax) return Require(false);
      ahead.Bytes();
    }
    values.resize(count);
    for (T& value : values) Get(value);
  }
  // Numbers are packed.
  template <Number T>
  void GetAll(std::vector<T>& values) {
    const std::string_view bytes = Bytes();
    Reader packed({});
    packed.at_ = bytes.data();
    packed.end_ = bytes.data() + bytes.size();
    while (packed.at_ != packed.end_) {
      packed.Require(FromVarint(packed.Varint(), &values.emplace_back()) &&
                     values.size() <= kElementsMax);
    }
    Require(packed.done());
    NextTag();
  }

  const char* at_;
  const char* end_;
  uint64_t tag_ = kEnd;  // of the field whose content begins at `at_`
};

class Writer {
 public:
  static constexpr bool kReads = false;
  static constexpr size_t kCapacity = 4096;

  // If this is false, view() is useless.
  bool ok() const { return size_ <= kCapacity; }
  std::string_view view() const { return {buffer_, size_}; }
  void Require(bool condition) {
    if (!condition) size_ = kCapacity + 1;
  }

  template <typename T>
  void Field(int field, const T& value) {
    if constexpr (Number<T>) {
      if (ToVarint(value) == 0) return;
    } else if constexpr (Text<T>) {
      if (value.empty()) return;
    }
    Put(field, value);
  }
  template <typename T>
  void Field(int field, const std::optional<T>& value) {
    if (value.has_value()) Put(field, *value);
  }
  template <typename T>
  void Field(int field, const std::vector<T>& values) {
    if (values.empty()) return;
    if (values.size() > kElementsMax) return Require(false);
    if constexpr (Number<T>) {
      const size_t begin = BeginNested(field);
      for (const T& value : values) Varint(ToVarint(value));
      EndNested(begin);
    } else {
      for (const T& value : values) Put(field, value);
    }
  }
  template <typename Variant, typename T>
  bool Case(int field, const Variant& variant, std::type_identity<T> /*type*/) {
    const T* value = std::get_if<T>(&variant);
    if (value != nullptr) Put(field, *value);
    return value != nullptr;
  }
  template <typename Variant, typename T, typename Fits, typename Mapper>
  bool Case(int field, const Variant& variant, std::type_identity<T> /*type*/,
            Fits fits, Mapper map) {
    const T* value = std::get_if<T>(&variant);
    if (value == nullptr || !fits(*value)) return false;
    const size_t begin = BeginNested(field);
    map(*this, *value);
    EndNested(begin);
    return true;
  }

 private:
  void Varint(uint64_t number) {
    if (!ok()) return;
    size_t at = size_;
    for (; number >= 0x80; number >>= 7) {
      buffer_[at++] = static_cast<char>(number | 0x80);
    }
    buffer_[at] = static_cast<char>(number);
    size_ = at + 1;
  }
  void Bytes(int field, std::string_view bytes) {
    Varint(TagOf<std::string>(field));
    Varint(bytes.size());
    Require(size_ + bytes.size() <= kCapacity);
    if (ok()) size_ += bytes.copy(buffer_ + size_, bytes.size());
  }
  // Leaves one byte for the length. EndNested makes room for a second byte.
  size_t BeginNested(int field) {
    Varint(TagOf<std::string>(field));
    return ++size_;
  }
  void EndNested(size_t begin) {
    static_assert(kCapacity < 1 << 14);
    if (!ok()) return;
    const size_t length = size_ - begin;
    buffer_[begin - 1] = static_cast<char>(length);
    if (length < 0x80) return;
    std::memmove(buffer_ + begin + 1, buffer_ + begin, length);
    buffer_[begin - 1] = static_cast<char>(length | 0x80);
    buffer_[begin] = static_cast<char>(length >> 7);
    ++size_;
  }

  template <typename T>
  void Put(int field, const T& value) {
    if constexpr (Number<T>) {
      Varint(TagOf<T>(field));
      Varint(ToVarint(value));
    } else if constexpr (Text<T>) {
      Bytes(field, value);
    } else if constexpr (std::is_same_v<T, CommandRequest>) {
      Bytes(field, value.command.view());
    } else if (ok()) {
      const size_t begin = BeginNested(field);
      Map(*this, value);
      EndNested(begin);
    }
  }

  size_t size_ = 0;
  char buffer_[kCapacity + 10];  // A varint may begin at kCapacity.
};

// Visits fields whose numbers are 1, 2, 3 and so on.
template <typename Io, typename... Ts>
void FieldsFromOne(Io& io, Ts&... values) {
  int field = 0;
  (io.Field(++field, values), ...);
}

// Names the alternative for Case.
template <typename T>
inline constexpr std::type_identity<T> kAs;

}  // namespace raregistry::registry::proto_fields

#endif  // RAREGISTRY_REGISTRY_WIRE_PROTO_FIELDS_H_

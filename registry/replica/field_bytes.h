// FieldWriter and FieldReader serialize any value to bytes and back. A class
// lists its fields in EachField, and Boost.PFR finds the fields of plain
// structs.
//
// The bytes follow the declarations in the source. Flight recordings store
// them, so FORMAT.md has rules for changing those declarations.
#ifndef RAREGISTRY_REGISTRY_REPLICA_FIELD_BYTES_H_
#define RAREGISTRY_REGISTRY_REPLICA_FIELD_BYTES_H_

#include <array>
#include <boost/pfr/core.hpp>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "raft/base/bytes.h"
#include "raft/base/types.h"
#include "raft/base/variant.h"

namespace raregistry::registry {

// The layout that this build writes. It also reads all layouts from 1.
inline constexpr uint32_t kCheckpointLayout = 3;

namespace field_bytes {

template <typename T>
inline constexpr bool kIsStrong = false;
template <typename Tag, typename Rep>
inline constexpr bool kIsStrong<raft::StrongNumber<Tag, Rep>> = true;
template <typename T>
inline constexpr bool kIsOptional = false;
template <typename T>
inline constexpr bool kIsOptional<std::optional<T>> = true;
template <typename T>
inline constexpr bool kIsVariant = raft::DeclaredVariant<T>;
template <typename... Ts>
inline constexpr bool kIsVariant<std::variant<Ts...>> = true;
template <typename T>
inline constexpr bool kIsPair = false;
template <typename A, typename B>
inline constexpr bool kIsPair<std::pair<A, B>> = true;
template <typename T>
inline constexpr bool kIsTuple = false;
template <typename... Ts>
inline constexpr bool kIsTuple<std::tuple<Ts...>> = true;
template <typename T>
inline constexpr bool kIsArray = false;
template <typename T, size_t kSize>
inline constexpr bool kIsArray<std::array<T, kSize>> = true;

// Types that are written as their bytes in memory.
template <typename T>
concept Plain = std::is_arithmetic_v<T> || std::is_enum_v<T>;
template <typename T>
concept Container = requires(T& t) {
  t.begin();
  t.size();
  typename T::value_type;
};
template <typename T, typename F>
concept HasFields = requires(T& t, F& f) {
  t.EachField(f);
};

}  // namespace field_bytes

class FieldWriter {
 public:
  static constexpr bool kReads = false;
  // Gives up soon after `bytes_max`, so that a large value costs little.
  FieldWriter(std::string* out, uint32_t layout, size_t bytes_max = SIZE_MAX)
      : out_(out), layout_(layout), bytes_max_(bytes_max) {}
  bool fits() const { return !gave_up_ && out_->size() <= bytes_max_; }
  uint32_t layout() const { return layout_; }

  template <typename... Ts>
  void operator()(Ts&... values) {
    (Put(values), ...);
  }

 private:
  template <typename T>
  void Put(T& value) {
    using Type = std::remove_const_t<T>;
    if constexpr (field_bytes::Plain<Type>) {
      out_->append(reinterpret_cast<const char*>(&value), sizeof(value));
    } else if constexpr (field_bytes::kIsStrong<Type>) {
      const auto number = value.value();
      Put(number);
    } else if constexpr (std::is_same_v<Type, raft::Time>) {
      const int64_t micros = value.micros();
      Put(micros);
    } else if constexpr (std::is_same_v<Type, std::string> ||
                         std::is_same_v<Type, raft::Bytes>) {
      PutSize(value.size());
      gave_up_ |= out_->size() + value.size() > bytes_max_;
      if (!gave_up_) out_->append(value.data(), value.size());
    } else if constexpr (field_bytes::kIsOptional<Type>) {
      const bool there = value.has_value();
      Put(there);
      if (there) Put(*value);
    } else if constexpr (field_bytes::kIsVariant<Type>) {
      PutSize(value.index());
      std::visit([&](auto& one) { Put(one); }, value);
    } else if constexpr (field_bytes::kIsPair<Type>) {
      Put(value.first);
      Put(value.second);
    } else if constexpr (field_bytes::kIsTuple<Type>) {
      std::apply([&](auto&... ones) { (Put(ones), ...); }, value);
    } else if constexpr (field_bytes::kIsArray<Type>) {
      for (auto& one : value) Put(one);
    } else if constexpr (field_bytes::Container<Type>) {
      PutSize(value.size());
      for (auto& one : value) {
        if (!fits()) return;
        Put(one);
      }
    } else if constexpr (field_bytes::HasFields<Type, FieldWriter>) {
      // The cast is safe: EachField also serves FieldReader, but only reads
      // here.
      const_cast<Type&>(value).EachField(*this);
    } else if constexpr (!std::is_pointer_v<Type>) {
      boost::pfr::for_each_field(value, [&](auto& field) { Put(field); });
    }
  }
  void PutSize(size_t size) {
    const auto number = static_cast<uint32_t>(size);
    Put(number);
  }

  std::string* const out_;
  const uint32_t layout_;
  const size_t bytes_max_;
  bool gave_up_ = false;
};

class FieldReader {
 public:
  static constexpr bool kReads = true;
  FieldReader(std::string_view bytes, uint32_t layout)
      : rest_(bytes), layout_(layout) {}
  uint32_t layout() const { return layout_; }

  template <typename... Ts>
  void operator()(Ts&... values) {
    (Get(values), ...);
  }
  // Every byte was used, and none was missing.
  bool fits() const { return !failed_ && rest_.empty(); }
  // Refuses the bytes unless `valid`. Returns whether reading can continue.
  bool Require(bool valid) {
    failed_ |= !valid;
    return !failed_;
  }

 private:
  template <typename T>
  void Get(T& value) {
    if constexpr (std::is_same_v<T, bool>) {
      uint8_t byte = 0;
      Get(byte);
      value = Require(byte <= 1) && byte == 1;
    } else if constexpr (field_bytes::Plain<T>) {
      if (!Has(sizeof(value))) return;
      std::memcpy(&value, rest_.data(), sizeof(value));
      rest_.remove_prefix(sizeof(value));
    } else if constexpr (field_bytes::kIsStrong<T>) {
      typename T::rep number = 0;
      Get(number);
      value = T(number);
    } else if constexpr (std::is_same_v<T, raft::Time>) {
      int64_t micros = 0;
      Get(micros);
      value = raft::Time(micros);
    } else if constexpr (std::is_same_v<T, std::string> ||
                         std::is_same_v<T, raft::Bytes>) {
      const size_t size = GetSize();
      value = T(std::string(rest_.substr(0, size)));
      rest_.remove_prefix(size);
    } else if constexpr (field_bytes::kIsOptional<T>) {
      bool there = false;
      Get(there);
      value.reset();
      if (there) Get(value.emplace());
    } else if constexpr (field_bytes::kIsVariant<T>) {
      GetVariant(value, std::make_index_sequence<std::variant_size_v<T>>());
    } else if constexpr (field_bytes::kIsPair<T>) {
      Get(value.first);
      Get(value.second);
    } else if constexpr (field_bytes::kIsTuple<T>) {
      std::apply([&](auto&... ones) { (Get(ones), ...); }, value);
    } else if constexpr (field_bytes::kIsArray<T>) {
      for (auto& one : value) Get(one);
    } else if constexpr (field_bytes::Container<T>) {
      value.clear();
      for (size_t size = GetSize(); size > 0 && !failed_; --size) {
        GetOne(value, static_cast<typename T::value_type*>(nullptr));
      }
    } else if constexpr (field_bytes::HasFields<T, FieldReader>) {
      value.EachField(*this);
    } else if constexpr (std::is_pointer_v<T>) {
      value = nullptr;
    } else {
      boost::pfr::for_each_field(value, [&](auto& field) { Get(field); });
    }
  }
  template <typename T, typename One>
  void GetOne(T& all, const One* /*type*/) {
    One one{};
    Get(one);
    all.insert(all.end(), std::move(one));
  }
  // A separate overload, because g++ wrongly treats some pairs of private
  // structs as not default-constructible.
  template <typename T, typename K, typename V>
  void GetOne(T& all, const std::pair<K, V>* /*type*/) {
    std::remove_const_t<K> key{};
    V value{};
    Get(key);
    Get(value);
    all.insert(all.end(), std::pair<K, V>(std::move(key), std::move(value)));
  }
  template <typename T, size_t... kIndexes>
  void GetVariant(T& value, std::index_sequence<kIndexes...> /*all*/) {
    uint32_t index = 0;
    Get(index);
    const bool known = ((index == kIndexes &&
                         (Get(value.template emplace<kIndexes>()), true)) ||
                        ...);
    failed_ |= !known;
  }
  bool Has(size_t bytes) { return Require(bytes <= rest_.size()); }
  // Reads the size of a container whose elements take at least one byte each.
  size_t GetSize() {
    uint32_t size = 0;
    Get(size);
    return Has(size) ? size : 0;
  }

  std::string_view rest_;
  const uint32_t layout_;
  bool failed_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_FIELD_BYTES_H_

// LayoutDescriber visits the same fields as FieldWriter, but describes their
// types instead of their values. The description therefore also covers empty
// containers and the unused alternatives of variants.
#ifndef RAREGISTRY_REGISTRY_REPLICA_TESTING_LAYOUT_DESCRIBER_H_
#define RAREGISTRY_REGISTRY_REPLICA_TESTING_LAYOUT_DESCRIBER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <vector>

#include "registry/replica/field_bytes.h"

namespace raregistry::registry {

// C++20 has no reflection, but g++ and clang spell out the enumerators and the
// struct members among the template arguments of a function.
namespace spelling {

template <auto... kValues>
const char* Of() {
  return __PRETTY_FUNCTION__;
}

template <typename T>
union Unconstructed {
  Unconstructed() {}
  ~Unconstructed() {}
  T value;
};
template <typename T>
inline const Unconstructed<T> kSample;

// clang accepts the address of a member only inside a struct.
template <typename T>
struct Address {
  const T* address;
};
template <typename T>
constexpr Address<T> AddressOf(const T& member) {
  return {&member};
}

}  // namespace spelling

class LayoutDescriber {
 public:
  static constexpr bool kReads = false;
  explicit LayoutDescriber(uint32_t layout) : layout_(layout) {}
  uint32_t layout() const { return layout_; }

  template <typename... Ts>
  void operator()(Ts&... values) {
    ((BeginField(&values), OfValue(values)), ...);
  }
  // One line for each class, enumerator and alternative of a variant.
  const std::set<std::string>& lines() const { return lines_; }

 private:
  struct Line {
    std::string subject;
    std::string text;
    std::map<const void*, std::string> members;
  };

  template <typename T>
  void OfValue(T& value) {
    using Type = std::remove_const_t<T>;
    if constexpr (field_bytes::HasFields<Type, LayoutDescriber> &&
                  !field_bytes::Container<Type>) {
      OfClass(const_cast<Type&>(value));
    } else {
      OfType<Type>();
    }
  }

  template <typename T>
  void OfType() {
    if constexpr (std::is_enum_v<T>) {
      OfEnum<T>(std::make_index_sequence<kEnumeratorsMax>());
    } else if constexpr (std::is_arithmetic_v<T> || field_bytes::kIsStrong<T> ||
                         std::is_same_v<T, raft::Time>) {
      AddName(typeid(T));
    } else if constexpr (std::is_same_v<T, std::string> ||
                         std::is_same_v<T, raft::Bytes>) {
      Add("string");
    } else if constexpr (field_bytes::kIsOptional<T>) {
      OfType<typename T::value_type>();
      Add("?");
    } else if constexpr (field_bytes::kIsVariant<T>) {
      OfVariant<T>(std::make_index_sequence<std::variant_size_v<T>>());
    } else if constexpr (field_bytes::kIsPair<T> || field_bytes::kIsTuple<T> ||
                         field_bytes::kIsArray<T>) {
      OfTuple<T>(std::make_index_sequence<std::tuple_size_v<T>>());
    } else if constexpr (field_bytes::Container<T>) {
      OfType<typename T::value_type>();
      Add("[]");
    } else if constexpr (std::is_pointer_v<T>) {
      Add("omitted");
    } else {
      T blank{};
      OfClass(blank);
    }
  }

  template <typename T>
  void OfClass(T& value) {
    BeginClass(typeid(T));
    if constexpr (std::is_aggregate_v<T>) {
      OfStruct(value, std::make_index_sequence<boost::pfr::tuple_size_v<T>>());
    } else {
      value.EachField(*this);
    }
    EndLine();
  }

  // A struct keeps its description when it gains an EachField.
  template <typename T, size_t... kIndexes>
  void OfStruct(T& value, std::index_sequence<kIndexes...> /*all*/) {
    (NameMember(&boost::pfr::get<kIndexes>(std::as_const(value)),
                spelling::Of<spelling::AddressOf(
                    boost::pfr::get<kIndexes>(spelling::kSample<T>.value))>()),
     ...);
    if constexpr (field_bytes::HasFields<T, LayoutDescriber>) {
      value.EachField(*this);
    } else {
      (*this)(boost::pfr::get<kIndexes>(std::as_const(value))...);
    }
  }

  template <typename T, size_t... kIndexes>
  void OfEnum(std::index_sequence<kIndexes...> /*all*/) {
    AddEnum(typeid(T), sizeof(T), spelling::Of<static_cast<T>(kIndexes)...>());
  }

  template <typename T, size_t... kIndexes>
  void OfVariant(std::index_sequence<kIndexes...> /*all*/) {
    Add("variant");
    ((BeginAlternative(kIndexes),
      OfType<std::variant_alternative_t<kIndexes, T>>(), EndLine()),
     ...);
  }

  template <typename T, size_t... kIndexes>
  void OfTuple(std::index_sequence<kIndexes...> /*all*/) {
    ((Add(kIndexes == 0 ? "(" : ", "),
      OfType<std::remove_const_t<std::tuple_element_t<kIndexes, T>>>()),
     ...);
    Add(")");
  }

  void Add(const char* text);
  void AddName(const std::type_info& type);
  void AddEnum(const std::type_info& type, size_t bytes, const char* spelled);
  void NameMember(const void* member, const char* spelled);
  void BeginField(const void* field);
  void BeginClass(const std::type_info& type);
  void BeginAlternative(size_t index);
  void EndLine();

  static constexpr size_t kEnumeratorsMax = 128;

  const uint32_t layout_;
  std::vector<Line> open_{1};  // the types being visited, outermost first
  std::set<std::string> lines_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_TESTING_LAYOUT_DESCRIBER_H_

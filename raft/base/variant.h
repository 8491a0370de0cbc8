// Large variants whose special member functions are compiled once.
//
// g++ needs seconds to generate the copy, move and destruction of a variant
// with twenty alternatives, and repeats that work in every translation unit.
// A class that derives from the variant can define them in one source file:
//
//   struct Event : std::variant<Tick, Receive> {
//     RAREGISTRY_DECLARE_VARIANT(Event);
//   };
//
//   RAREGISTRY_DEFINE_VARIANT(Event);  // in the source file
//
// std::visit, std::get and the other variant functions accept such a class.
#ifndef RAREGISTRY_RAFT_BASE_VARIANT_H_
#define RAREGISTRY_RAFT_BASE_VARIANT_H_

#include <concepts>
#include <cstddef>
#include <variant>

// NOLINTBEGIN(bugprone-macro-parentheses): the argument is a type.
#define RAREGISTRY_DECLARE_VARIANT(Name) \
  using DeclaredVariant = Name;          \
  using BaseVariant = variant;           \
  using variant::variant;                \
  using variant::operator=;              \
  Name() noexcept;                       \
  Name(const Name&);                     \
  Name(Name&&) noexcept;                 \
  Name& operator=(const Name&);          \
  Name& operator=(Name&&) noexcept;      \
  ~Name()

#define RAREGISTRY_DEFINE_VARIANT(Name)             \
  Name::Name() noexcept = default;                  \
  Name::Name(const Name&) = default;                \
  Name::Name(Name&&) noexcept = default;            \
  Name& Name::operator=(const Name&) = default;     \
  Name& Name::operator=(Name&&) noexcept = default; \
  Name::~Name() = default
// NOLINTEND(bugprone-macro-parentheses)

namespace raregistry::raft {

template <typename T>
concept DeclaredVariant = std::same_as<T, typename T::DeclaredVariant>;

}  // namespace raregistry::raft

template <raregistry::raft::DeclaredVariant T>
struct std::variant_size<T> : std::variant_size<typename T::BaseVariant> {};

template <size_t kIndex, raregistry::raft::DeclaredVariant T>
struct std::variant_alternative<kIndex, T>
    : std::variant_alternative<kIndex, typename T::BaseVariant> {};

#endif  // RAREGISTRY_RAFT_BASE_VARIANT_H_

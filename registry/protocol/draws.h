// The building blocks of generators.h. Test only.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_DRAWS_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_DRAWS_H_

#include <rapidcheck.h>

#include <cstdint>
#include <limits>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "raft/base/digest.h"

namespace raregistry::registry {

// How RapidCheck prints a counterexample (found by argument).
template <typename T>
requires raft::HasFields<T>
void showValue(const T& value, std::ostream& out) {
  out << raft::Describe(value);
}

namespace testing {

template <typename T>
struct Tag {};

// Draws a number from [min, max), which shrinks toward `min`. Use this function
// instead of rc::gen::inRange, whose range grows with RapidCheck's size: only
// the last few cases of a property would reach the upper end.
template <typename T>
T DrawInRange(T min, T max) {
  return *rc::gen::resize(rc::kNominalSize, rc::gen::inRange(min, max));
}
template <typename Enum>
Enum DrawUpTo(Enum last) {
  return static_cast<Enum>(DrawInRange(0, static_cast<int>(last) + 1));
}
// Sets each bit with equal probability. rc::gen::arbitrary does so only at the
// nominal size: a smaller size omits bits, and a much larger size favors ones.
template <typename T>
rc::Gen<T> AnyBits() {
  return rc::gen::resize(rc::kNominalSize, rc::gen::arbitrary<T>());
}

// Draws a T inside rc::gen::exec. Every number may have any value that its
// field can hold, every text any bytes.
template <typename T>
T Draw() {
  return DrawOf(Tag<T>());
}

inline bool DrawBool() { return *rc::gen::arbitrary<bool>(); }
template <typename T = uint64_t>
T DrawNumber() {
  using Limits = std::numeric_limits<T>;
  switch (DrawInRange(0, 4)) {
    case 0:
      return static_cast<T>(DrawInRange(0, 5));
    case 1: {  // Each length of a varint is about equally likely.
      const T bits = *AnyBits<T>();
      return static_cast<T>(bits >> DrawInRange(0, Limits::digits));
    }
    case 2:
      return *AnyBits<T>();
    default:
      return Limits::is_signed && DrawBool() ? Limits::min() : Limits::max();
  }
}
// Only the length grows with RapidCheck's size.
inline std::string DrawBytes() {
  return *rc::gen::container<std::string>(AnyBits<char>());
}
inline std::string DrawOf(Tag<std::string>) { return DrawBytes(); }
template <typename Strong>
Strong DrawStrong() {
  return Strong(static_cast<typename Strong::rep>(DrawNumber()));
}
template <typename T>
std::vector<T> DrawSome() {
  const int size = DrawInRange(0, 5);
  std::vector<T> some;
  for (int i = 0; i < size; ++i) some.push_back(Draw<T>());
  return some;
}
template <typename T>
std::optional<T> DrawMaybe() {
  if (!DrawBool()) return std::nullopt;
  return Draw<T>();
}

}  // namespace testing
}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_DRAWS_H_

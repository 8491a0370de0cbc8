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

// Draws a T inside rc::gen::exec. Every number may have any value that its
// field can hold, every text any bytes.
template <typename T>
T Draw() {
  return DrawOf(Tag<T>());
}

inline uint64_t DrawNumber() {
  return *rc::gen::oneOf(rc::gen::inRange<uint64_t>(0, 5),
                         rc::gen::arbitrary<uint64_t>(),
                         rc::gen::just(std::numeric_limits<uint64_t>::max()));
}
inline bool DrawBool() { return *rc::gen::arbitrary<bool>(); }
inline std::string DrawBytes() {
  return *rc::gen::container<std::string>(rc::gen::arbitrary<char>());
}
inline std::string DrawOf(Tag<std::string>) { return DrawBytes(); }
template <typename Strong>
Strong DrawStrong() {
  return Strong(static_cast<typename Strong::rep>(DrawNumber()));
}
template <typename T>
std::vector<T> DrawSome() {
  const int size = *rc::gen::inRange(0, 5);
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

// Constructs a large value directly inside a container or a variant.
//
// emplace() without arguments zeroes the whole object first, and
// emplace(T{...}) moves it. Both are costly for requests and responses of
// several hundred bytes.
#ifndef RAREGISTRY_REGISTRY_CLIENT_IN_PLACE_H_
#define RAREGISTRY_REGISTRY_CLIENT_IN_PLACE_H_

#include <vector>

namespace raregistry::registry {

// Pass InPlace{make} to emplace(). The result of make() becomes the element.
template <typename Make>
struct InPlace {
  Make make;
  // NOLINTNEXTLINE(google-explicit-constructor)
  operator decltype(make())() { return make(); }
};
template <typename Make>
InPlace(Make) -> InPlace<Make>;

// Every member of T must have a default value.
template <typename T>
auto DefaultInPlace() {
  return InPlace{[] {
    T value;
    return value;
  }};
}

// Keeps the memory for the next elements, unless these were a burst.
template <typename T>
void ClearForReuse(std::vector<T>* elements) {
  elements->clear();
  if (elements->capacity() > 1024) *elements = std::vector<T>();
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_IN_PLACE_H_

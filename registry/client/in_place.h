// Constructs a large value directly inside a container or a variant.
//
// emplace() without arguments zeroes the whole object first, and
// emplace(T{...}) moves it. Both are costly for requests and responses of
// several hundred bytes.
#ifndef RAREGISTRY_REGISTRY_CLIENT_IN_PLACE_H_
#define RAREGISTRY_REGISTRY_CLIENT_IN_PLACE_H_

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

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_IN_PLACE_H_

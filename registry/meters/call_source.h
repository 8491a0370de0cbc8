// CallSource says what made a host run a handler.
#ifndef RAREGISTRY_REGISTRY_METERS_CALL_SOURCE_H_
#define RAREGISTRY_REGISTRY_METERS_CALL_SOURCE_H_

#include <cstdint>

namespace raregistry::registry {

struct CallSource {
  enum class Kind : uint8_t { kUnknown, kProgram, kSubscriptions, kMessages };

  Kind kind = Kind::kUnknown;
  uint64_t session = 0;  // of a program

  static constexpr CallSource Program(uint64_t session) {
    return {session == 0 ? Kind::kUnknown : Kind::kProgram, session};
  }
  bool operator==(const CallSource&) const = default;

  // FORMAT: the fields `caller_session`, which release 1.6 also reads.
  constexpr uint64_t ToWire() const {
    if (kind == Kind::kSubscriptions) return UINT64_MAX;
    return kind == Kind::kMessages ? UINT64_MAX - 1 : session;
  }
  static constexpr CallSource FromWire(uint64_t value) {
    if (value == UINT64_MAX) return {Kind::kSubscriptions};
    return value == UINT64_MAX - 1 ? CallSource{Kind::kMessages}
                                   : Program(value);
  }
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_CALL_SOURCE_H_

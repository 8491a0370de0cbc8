// The objects behind the opaque pointers that programs hold, and helpers for
// the files that define the exported functions.
#ifndef RAREGISTRY_NET_LIBRARY_HANDLES_H_
#define RAREGISTRY_NET_LIBRARY_HANDLES_H_

#include <raregistry/client.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "net/library/core.h"
#include "net/library/result.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

struct Client {
  std::shared_ptr<Core> core;
};
struct Registry {
  std::shared_ptr<Core> core;
  std::string name;
  bool unique;
};
struct Held {
  std::shared_ptr<Core> core;
  registry::HeldId id;
  std::shared_ptr<HeldState> state;
};

struct View {
  std::shared_ptr<Core> core;
  uint64_t watch = 0;
  std::shared_ptr<ViewState> state;
};

inline const Answer* Give(Answer answer) {
  return new Answer(std::move(answer));
}

inline registry::Value ToValue(const Data& value) {
  if (value.is_number) return value.number;
  return std::string(value.text);
}

inline Core::Each EachOf(void (*each)(void*, const Answer*),
                         std::shared_ptr<void> context) {
  if (each == nullptr) return nullptr;
  return [each, context = std::move(context)](const Answer& change) {
    each(context.get(), &change);
  };
}

inline NameText NameOf(const Registry* registry, std::string_view key) {
  return {registry->name, std::string(key), registry->unique};
}

// A delay above the limit stays above it, and is refused later.
inline raft::Duration DelayOf(int64_t milliseconds) {
  return raft::Millis(std::clamp<int64_t>(
      milliseconds, 0, registry::kDelayMax.value() / 1000 + 1));
}

inline Answer MovedFrom() {
  return Problem(
      Code::kInvalid,
      "This registry object cannot be used after it has been moved.");
}

// These return kOk, or why no request can be sent.
inline Answer CheckPrefix(const Registry* registry, std::string_view prefix) {
  if (registry == nullptr) return MovedFrom();
  if (registry->core->InForkedChild()) return InAForkedChild();
  const Answer& invalid = registry->core->invalid();
  return invalid.code != Code::kOk ? invalid
                                   : CheckRange(registry->name, prefix);
}
inline Answer CheckKey(const Registry* registry, std::string_view key) {
  const Answer wrong = CheckPrefix(registry, {});
  return wrong.code != Code::kOk ? wrong : CheckName(NameOf(registry, key));
}

// With a key, the request follows this client's earlier writes to that key.
// Without one, it follows those to the whole registry.
inline registry::CallResult AskRegistry(const Registry& handle,
                                        std::string_view key,
                                        registry::CallBody body) {
  return handle.core->Exchange(
      {.registry = handle.name,
       .kind = KindOf(NameOf(&handle, key)),
       .key = std::string(key),
       .body = std::move(body),
       .deadline = handle.core->DeadlineAfter(INT64_MAX)});
}

inline bool Is(const registry::CallResult& result, registry::Error error) {
  return registry::ErrorOf(result) == error;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_HANDLES_H_

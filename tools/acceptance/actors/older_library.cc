// Lets shared_actor_app run on the library of release 1.5, which lacks an
// export that the current headers call.
#include <raregistry/client.h>

#include <cstdint>
#include <utility>

#include "tools/acceptance/actors/app.h"

// private_symbols.map keeps the current library from calling this definition.
void raregistry::internal::LookupThenFor(
    Registry* registry, std::string_view key, int64_t timeout,
    void (*then)(void*, const Answer*),
    std::shared_ptr<void> context) noexcept {
  if (timeout != INT64_MAX) {
    tools::ExitWithFailure("release 1.5 has no lookup with a timeout");
  }
  LookupThen(registry, key, then, std::move(context));
}

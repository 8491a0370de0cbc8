// The functions that the client library calls if they exist.
#include <cstdint>

#include "tools/app_simulation/libc/interpose.h"

namespace raregistry::tools::app {

INTERPOSE(void, raregistry_opens_memory_cluster) {
  if (self != nullptr) {
    kernel->Refuse(
        "used a `memory:` cluster, which no fault reaches; leave the Client's "
        "endpoints empty");
  }
}

INTERPOSE(void, raregistry_event, int event, uint64_t number,
          const char* text) {
  if (self != nullptr) {
    kernel->library.OnEvent(static_cast<net::SimulationEvent>(event), number,
                            text);
  }
}

INTERPOSE(void, raregistry_handler_begins, const char* description) {
  if (self != nullptr) {
    self->in_handler = true;
    kernel->library.OnHandler(description);
    kernel->journal.Begin(self, self->process, description);
    kernel->FaultPoint();
  }
}

INTERPOSE(void, raregistry_handler_ends, const char* error) {
  if (self != nullptr) {
    kernel->FaultPoint();
    kernel->journal.End(self, error ? error : "returned", error == nullptr);
    self->in_handler = false;
  }
}

INTERPOSE(bool, raregistry_repeats_handlers) {
  return self != nullptr && kernel->actor_faults.RepeatsHandlers();
}

// Each Client asks once.
INTERPOSE(bool, raregistry_own_calls_use_socket) {
  return self != nullptr && kernel->scheduler.draws().Chance(500'000);
}

INTERPOSE(void, raregistry_handler_repeats) { kernel->actor_faults.OnRepeat(); }

INTERPOSE(bool, raregistry_postpones_messages, const char* actor) {
  return self != nullptr && kernel->actor_faults.PostponesMessages(actor);
}

}  // namespace raregistry::tools::app

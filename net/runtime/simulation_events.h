// What the library tells raregistry-simulation, so that faults can aim and a
// report can show their effects. Only that library defines the receiver.
#ifndef RAREGISTRY_NET_RUNTIME_SIMULATION_EVENTS_H_
#define RAREGISTRY_NET_RUNTIME_SIMULATION_EVENTS_H_

#include <cstdint>

extern "C" [[gnu::weak]] void raregistry_event(int event, uint64_t number,
                                               const char* text);

namespace raregistry::net {

// A test may link two releases, so the values never change.
enum class SimulationEvent : int {
  kSessionLease = 1,  // `number` is in milliseconds
  kActorLease = 2,
  kLockWanted = 3,  // `number` is a HeldId of the calling thread's Client
  kUniqueNameWanted = 4,
  kNameHeld = 5,
  kNameQueued = 6,
  kNameEnded = 7,
  kActorRuns = 8,     // `text` is TYPE/KEY
  kLeaseExpired = 9,  // `number` is the session; each node reports it
};

inline bool HasSimulation() { return raregistry_event != nullptr; }

inline void TellSimulation(SimulationEvent event, uint64_t number,
                           const char* text = "") {
  if (HasSimulation()) {
    raregistry_event(static_cast<int>(event), number, text);
  }
}

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_SIMULATION_EVENTS_H_

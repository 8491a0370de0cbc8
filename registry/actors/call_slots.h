// CallSlots hands out the slots of one caller and type. The cluster keeps one
// receipt for each slot that was ever used, so a call takes the lowest free
// slot.
#ifndef RAREGISTRY_REGISTRY_ACTORS_CALL_SLOTS_H_
#define RAREGISTRY_REGISTRY_ACTORS_CALL_SLOTS_H_

#include <cstdint>

#include "absl/container/btree_set.h"

namespace raregistry::registry {

class CallSlots {
 public:
  uint32_t used() const { return next_ - static_cast<uint32_t>(free_.size()); }
  uint32_t Take() {
    if (free_.empty()) return next_++;
    const uint32_t slot = *free_.begin();
    free_.erase(free_.begin());
    return slot;
  }
  void Free(uint32_t slot) { free_.insert(slot); }

 private:
  uint32_t next_ = 0;
  absl::btree_set<uint32_t> free_;  // below next_
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_CALL_SLOTS_H_

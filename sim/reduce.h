// Delta debugging over a list, for every shrinker.
#ifndef RAREGISTRY_SIM_REDUCE_H_
#define RAREGISTRY_SIM_REDUCE_H_

#include <algorithm>
#include <cstddef>

namespace raregistry::sim {

// Removes pieces of a list from the back. Each pass halves their length, and
// single elements are tried until none can go. `count()` is the current length.
// `try_without(begin, end)` removes that range if the run still fails without
// it, and returns whether it did.
template <typename Count, typename TryWithout>
void ReduceList(const Count& count, const TryWithout& try_without) {
  const size_t all = count();
  if (all == 0 || try_without(0, all)) {
    return;
  }
  for (size_t piece = (all + 1) / 2;; piece = std::max<size_t>(piece / 2, 1)) {
    bool removed = false;
    for (size_t end = count(); end > 0;) {
      const size_t begin = end > piece ? end - piece : 0;
      removed = try_without(begin, end) || removed;
      end = begin;
    }
    if (piece == 1 && !removed) {
      return;
    }
  }
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_REDUCE_H_

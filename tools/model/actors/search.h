// Visits every reachable state of the model, breadth first.
#ifndef RAREGISTRY_TOOLS_MODEL_ACTORS_SEARCH_H_
#define RAREGISTRY_TOOLS_MODEL_ACTORS_SEARCH_H_

#include "tools/model/actors/model.h"

namespace raregistry::actor_model {

// The values are the program's exit codes.
enum class SearchResult { kHolds = 0, kViolated = 1, kIncomplete = 3 };

// Prints the number of states, after a shortest counterexample if there is one.
SearchResult Search(const Options& options);

}  // namespace raregistry::actor_model

#endif  // RAREGISTRY_TOOLS_MODEL_ACTORS_SEARCH_H_

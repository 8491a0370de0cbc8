#include "tools/mutants/planted.h"

#include <errno.h>

#include <cstdlib>
#include <string>

namespace raregistry {
namespace {

constexpr std::string_view kWithout = "without_";  // a broken checker
// Read at the start, because a simulated program has another environment.
const char* const kNamed = std::getenv("RAREGISTRY_PLANTED");

// "vote_forgotten" of "simulate_vote_forgotten".
std::string_view Awake() {
  if (kNamed != nullptr) {
    return kNamed;
  }
  const std::string_view program = program_invocation_short_name;
  for (const std::string_view tool :
       {"simulate_", "model_check_", "registryd_"}) {
    if (program.starts_with(tool)) return program.substr(tool.size());
  }
  return "";
}

}  // namespace

bool IsPlanted(std::string_view patch) {
  const std::string_view awake = Awake();
  if (patch.starts_with(kWithout)) {
    return awake.ends_with("_" + std::string(patch));
  }
  const std::string bug(patch.substr(0, patch.find('-')));
  return awake == bug || awake.starts_with(bug + "_" + std::string(kWithout));
}

}  // namespace raregistry

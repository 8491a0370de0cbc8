// Fuzzes the scenarios of the simulator and of applications' fault tests. The
// text that is written for an accepted scenario must be accepted and stable.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "raft/base/check.h"
#include "sim/scenario/scenario_text.h"
#include "tools/app_simulation/scenario.h"

namespace {

template <typename Parse>
void CheckRoundTrip(std::string_view input, Parse parse) {
  const auto scenario = parse(input);
  if (!scenario.ok()) return;
  const std::string text = ToText(*scenario);
  const auto again = parse(text);
  CHECK_EQ(again.status(), absl::OkStatus());
  CHECK_EQ(ToText(*again), text);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  CheckRoundTrip(input, [](std::string_view text) {
    return raregistry::sim::ParseScenario(text);
  });
  CheckRoundTrip(input, raregistry::tools::app::ParseScenario);
  return 0;
}

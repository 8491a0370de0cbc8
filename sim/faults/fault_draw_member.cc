#include "sim/faults/fault_draw.h"

namespace raregistry::sim {

std::string_view ToString(StrangeDisk kind) {
  switch (kind) {
    case StrangeDisk::kBlank:
      return "blank";
    case StrangeDisk::kBlankJoiner:
      return "blank_joiner";
    case StrangeDisk::kOtherCluster:
      return "other_cluster";
    case StrangeDisk::kOtherNode:
      return "other_node";
    case StrangeDisk::kBlankVoter:
      return "blank_voter";
  }
  return "?";
}

std::string_view ToString(RecoveryMethod way) {
  constexpr std::array kNames = {"not_needed", "recover", "restore",
                                 "restore_empty", "format"};
  return way <= RecoveryMethod::kFormat ? kNames[static_cast<size_t>(way)]
                                        : "?";
}

int64_t DrawStrangeDisks(const FaultDrawing& drawing, FaultClass, int64_t at_us,
                         Draws* draws) {
  drawing.Add(at_us,
              ReplaceDisk{.victim = DrawVictim(drawing.options.nodes, draws),
                          .kind = static_cast<StrangeDisk>(draws->Below(4)),
                          .down_us = DrawLength(draws, 300 * kMillisecond)});
  return at_us;
}

// Draws a rolling upgrade. Occasionally a member is downgraded, most often just
// after the last upgrade, while the cluster version rises.
int64_t DrawReleases(const FaultDrawing& drawing, FaultClass, int64_t at_us,
                     Draws* draws) {
  const uint32_t nodes = drawing.options.nodes;
  const auto first = static_cast<uint32_t>(draws->Below(nodes));
  const auto change = [&](uint32_t number, bool old) {
    if (at_us >= drawing.options.heal_at_us) return;
    drawing.Add(at_us,
                ChangeRelease{.victim = {(first + number) % nodes},
                              .old = old,
                              .held = draws->Chance(100'000),
                              .down_us = DrawLength(draws, 20 * kMillisecond)});
  };
  for (uint32_t i = 0; i < nodes; ++i) {
    change(i, /*old=*/false);
    if (draws->Chance(100'000)) change(i, /*old=*/true);
    at_us += draws->Between(kMillisecond, 400 * kMillisecond);
  }
  for (uint32_t back = 0; back < nodes && draws->Chance(600'000); ++back) {
    change(back, /*old=*/true);
    at_us += draws->Between(0, 50 * kMillisecond);
  }
  return at_us;
}

}  // namespace raregistry::sim

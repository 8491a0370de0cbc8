#include "tools/simulator/fault_words.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <variant>

#include "absl/strings/str_cat.h"

namespace raregistry::tools {

RunObserver::Note NoteInWords(const sim::Observers::Note& note,
                              const sim::Scenario& scenario) {
  std::string text = note.text;
  int64_t lasts_us = note.length_us;
  if (note.fault != nullptr) {
    lasts_us = PlannedLengthUs(*note.fault);
    const int64_t until_heal_us = scenario.plan.heal_at_us - note.at.value();
    if (until_heal_us > 0) lasts_us = std::min(lasts_us, until_heal_us);
    const sim::Strike& strike = note.strike;
    const sim::WorldConfig& config = scenario.config;
    const sim::FaultWords say(config.nodes, config.clients,
                              config.program_links, strike.leader, lasts_us);
    text = std::visit([&](const auto& one) { return one.Words(say); },
                      *note.fault);
    if (!strike.place.empty()) text += " (" + strike.place + ")";
    if (!strike.problem.empty()) {
      text = absl::StrCat(strike.withheld ? "withheld: " : "redirected: ", text,
                          " (", strike.problem, ")");
    }
    if (strike.withheld) lasts_us = 0;
  } else if (lasts_us > 0) {
    text += " for " + sim::FaultWords::Time(lasts_us);
  }
  return {.at = raft::Time(note.at.value()),
          .kind = note.kind,
          .text = text,
          .lasts = raft::Duration(lasts_us)};
}

}  // namespace raregistry::tools

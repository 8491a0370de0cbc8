#include "sim/observers.h"

#include <utility>

namespace raregistry::sim {

void Narrator::Say(const std::string& text) const {
  std::string micros = std::to_string(scheduler_.now().value());
  if (micros.size() < 9) micros.insert(0, 9 - micros.size(), ' ');
  if (observers_.narrator) observers_.narrator(micros + " us  " + text);
}

void Narrator::Note(std::string_view kind, const std::string& text) const {
  if (observers_.notes) observers_.notes({scheduler_.now(), kind, text});
  Say((kind == "fault" ? "fault: " : "") + text);
}

void Narrator::NoteFault(const FaultPlan& plan, const Strike& strike) const {
  const Fault fault = BindThat(plan.at(strike.fault), strike.that);
  std::string text = raft::Describe(fault);
  if (!strike.problem.empty()) text += " (but " + strike.problem + ")";
  if (observers_.notes) {
    observers_.notes({scheduler_.now(), "fault", text, &fault, strike});
  }
  Say("fault: " + text);
}

void Narrator::NoteProgramFault(const std::string& text,
                                int64_t length_us) const {
  if (!observers_.notes) return;
  observers_.notes({.at = scheduler_.now(),
                    .kind = "fault",
                    .text = text,
                    .length_us = length_us});
}

void Narrator::Update(const std::string& roles, const Violations& violations) {
  if (std::exchange(roles_, roles) != roles) Say(roles);
  for (const Violation& violation : violations.list()) {
    Note("violation", std::string(ToString(violation.kind)) + " violation, " +
                          violation.checker + ": " + violation.text);
  }
}

}  // namespace raregistry::sim

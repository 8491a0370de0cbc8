#include "sim/observers.h"

#include <utility>

#include "sim/cluster/fault_injector.h"

namespace raregistry::sim {

void Narrator::Say(const std::string& text) const {
  std::string micros = std::to_string(scheduler_.now().value());
  if (micros.size() < 9) micros.insert(0, 9 - micros.size(), ' ');
  if (observers_.narrator) observers_.narrator(micros + " us  " + text);
}

void Narrator::Note(std::string_view kind, const std::string& text,
                    const Fault* fault) const {
  if (observers_.notes) {
    observers_.notes(
        {scheduler_.now(), kind, text, fault, injector_.leader_at_fault()});
  }
  Say((kind == "fault" ? "fault: " : "") + text);
}

void Narrator::NoteProgramFault(const std::string& text,
                                int64_t length_us) const {
  if (!observers_.notes) return;
  observers_.notes({.at = scheduler_.now(),
                    .kind = "fault",
                    .text = text,
                    .length_us = length_us});
}

void Narrator::NoteHeal(const std::string& text) const {
  Note("heal", text);
  for (const Fault& fault : injector_.lingering()) {
    Note("fault", raft::Describe(fault), &fault);
  }
}

void Narrator::Update(const std::string& roles, const Violations& violations) {
  if (std::exchange(roles_, roles) != roles) Say(roles);
  for (const Violation& violation : violations.list()) {
    Note("violation", std::string(ToString(violation.kind)) + " violation, " +
                          violation.checker + ": " + violation.text);
  }
}

}  // namespace raregistry::sim

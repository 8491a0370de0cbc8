#include "sim/clients/simulated_client.h"

namespace raregistry::sim {

bool ClientContext::TakeStep(Process process, StepKind kind, uint64_t number) {
  if (!IsEnabled(enabled, process, kind, number)) return false;
  ++steps_taken;
  (kind == StepKind::kAction ? active : hit).insert(process);
  if (narrator) {
    Narrate(process,
            std::string(ToString(kind)) + " " + std::to_string(number));
  }
  return true;
}

void ClientContext::Narrate(Process process, std::string_view text) const {
  if (!narrator) return;
  narrator("client " + std::to_string(process) + ": " + std::string(text));
}

void ClientContext::ShowCall(Process process, const std::string& id,
                             const std::string& text) const {
  if (calls) calls({scheduler->now(), process, id, text, ""});
}

void ClientContext::ShowResult(Process process, const std::string& id,
                               std::string_view result) const {
  if (calls) calls({scheduler->now(), process, id, "", std::string(result)});
}

void AddCounter(const std::string& name, uint64_t value, Counters* counters) {
  for (auto& [known, sum] : *counters) {
    if (known != name) continue;
    sum += value;
    return;
  }
  counters->emplace_back(name, value);
}

}  // namespace raregistry::sim

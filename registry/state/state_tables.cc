#include "registry/state/state_tables.h"

namespace raregistry::registry {

StateTables::StateTables(const StateTables& other)
    : registries_(other.registries_),
      sessions_(other.sessions_),
      ended_(other.ended_),
      ended_processes_(other.ended_processes_) {
  const auto copy_of = [this](const Record& record) {
    return registries_.at(record.registry())
        .At(record.key(), record.revision());
  };
  for (auto& [id, session] : sessions_) session.Relink(copy_of);
  for (auto& [id, ended] : ended_) ended.session.Relink(copy_of);
  for (auto& [id, ended] : ended_processes_) ended.session.Relink(copy_of);
}

const StateTables::EndedSession* StateTables::FindEnd(
    const Record& record) const {
  const auto process =
      ended_processes_.upper_bound({record.pid(), record.revision()});
  if (process != ended_processes_.end() &&
      process->first.first == record.pid()) {
    return &process->second;
  }
  const auto session = ended_.find(record.pid().session);
  return session == ended_.end() ? nullptr : &session->second;
}

StateTables& StateTables::operator=(const StateTables& other) {
  return *this = StateTables(other);
}

}  // namespace raregistry::registry

#include "tools/app_simulation/kernel/library_state.h"

#include <algorithm>

namespace raregistry::tools::app {
namespace {

using net::SimulationEvent;

constexpr Leases kDefaultLeases = {10 * kSecond, 3 * kSecond};

}  // namespace

void LibraryState::OnEvent(SimulationEvent event, uint64_t number,
                           const char* text) {
  switch (event) {
    case SimulationEvent::kSessionLease:
      return OnLease(&Leases::session, number);
    case SimulationEvent::kActorLease:
      return OnLease(&Leases::actor, number);
    case SimulationEvent::kLeaseExpired:
      if (expired_sessions_.insert(number).second) {
        evidence_->CountEffect(kExpiredLeases);
      }
      return;
    case SimulationEvent::kActorRuns: {
      actors_[self->id] = text;
      const pid_t before = std::exchange(hosts_[text], self->process->pid);
      if (before != 0 && before != self->process->pid) {
        evidence_->CountEffect(kMovedActors);
      }
      return;
    }
    default:
      return OnName(event, number);
  }
}

void LibraryState::OnLease(int64_t Leases::*which, uint64_t milliseconds) {
  const auto lease = static_cast<int64_t>(
      std::min<uint64_t>(milliseconds, kLeaseFollowedMax / 1'000) * 1'000);
  for (const std::string& program : {self->process->name, std::string()}) {
    int64_t& longest = leases_[program].*which;
    longest = std::max(longest, lease);
  }
}

void LibraryState::OnName(SimulationEvent event, uint64_t id) {
  Names& names = names_[self->process->pid];
  const std::pair key(self->id, id);
  if (event == SimulationEvent::kLockWanted ||
      event == SimulationEvent::kUniqueNameWanted) {
    names.by_id[key].lock = event == SimulationEvent::kLockWanted;
    ++names.missed;
    return;
  }
  const auto found = names.by_id.find(key);
  if (found == names.by_id.end()) {
    return;
  }
  Name& name = found->second;
  name.held = event == SimulationEvent::kNameHeld;
  if (name.held && !std::exchange(name.won, true)) {
    --names.missed;
    has_had_holders_ = true;
    has_had_locks_ |= name.lock;
    if (name.lock) {
      evidence_->CountEffect(kLocksTaken);
    }
  } else if (event == SimulationEvent::kNameEnded) {
    names.by_id.erase(found);
  }
}

void LibraryState::OnHandler(std::string_view description) {
  raft::Digest call;
  call.AddText(actors_[self->id]);
  call.AddText(description);
  if (!handlers_.insert(call.value()).second) {
    evidence_->CountEffect(kRepeatedHandlers);
  }
}

Leases LibraryState::LeasesOf(const std::string& program) const {
  const auto found = leases_.find(leases_.contains(program) ? program : "");
  return found == leases_.end() ? kDefaultLeases : found->second;
}

bool LibraryState::IsHolder(const Process* process) const {
  const auto names = names_.find(process->pid);
  return !process->dead && names != names_.end() &&
         std::ranges::any_of(names->second.by_id, [this](const auto& entry) {
           return entry.second.held && entry.second.lock == has_had_locks_;
         });
}

bool LibraryState::HasMissedName(const Process* process) const {
  const auto names = names_.find(process->pid);
  const auto is_rival = [process](const auto& other) {
    return other.first != process->pid &&
           std::ranges::any_of(other.second.by_id, [](const auto& entry) {
             return entry.second.won;
           });
  };
  return names != names_.end() && names->second.missed > 0 &&
         std::ranges::any_of(names_, is_rival);
}

}  // namespace raregistry::tools::app

#include "sim/clients/ledger.h"

#include <algorithm>

#include "registry/names/names_io.h"

namespace raregistry::sim {
namespace {

bool TakesAway(const registry::Operation& operation) {
  if (const auto* end = std::get_if<registry::EndSession>(&operation)) {
    return end->target != registry::SessionId();
  }
  if (std::holds_alternative<registry::ForceRelease>(operation)) return true;
  const auto* take = std::get_if<registry::Unregister>(&operation);
  return take != nullptr && take->any_owner;
}

}  // namespace

void Ledger::OnRecovery() {
  for (auto& [place, name] : names_) {
    std::set<registry::Revision> tokens = TokensOf(place.first, place.second);
    if (tokens == name.tokens) continue;
    name.free_until = scheduler_->now();
    name.tokens = std::move(tokens);
  }
  SeeKinds();
  SeeState();
}

bool Ledger::CanJudge(std::string_view checker) const {
  constexpr std::string_view kByNumbers[] = {
      "backup_complete", "free_when_released", "gone_is_gone",
      "newest_begins",   "holder_identity",    "one_step",
      "tokens_rise",     "view_goes_on",       "grace"};
  return !numbers_repeat_ || std::ranges::count(kByNumbers, checker) == 0;
}

std::set<registry::Revision> Ledger::TokensOf(const std::string& registry,
                                              const std::string& key) const {
  std::set<registry::Revision> tokens;
  for (const registry::Registration& one :
       state_().Read(registry::Lookup{registry, key}).registrations) {
    tokens.insert(one.revision);
  }
  return tokens;
}

void Ledger::OnApply(const raft::Entry& entry,
                     const std::optional<registry::Command>& command,
                     const registry::CommandReply& reply) {
  SeeState();
  if (!command.has_value()) return;
  const auto* open = std::get_if<registry::OpenSession>(&command->operation);
  if (open != nullptr && reply.session.value() == entry.index.value()) {
    identities_[reply.session] =
        state_().version() >= registry::ProgramIdentity::kSince
            ? open->identity
            : registry::ProgramIdentity();
  }
  if (open != nullptr && open->nonce.starts_with(kAdministrator)) {
    operators_.insert(reply.session);
  }
  if (std::holds_alternative<registry::CreateRegistry>(command->operation) ||
      std::holds_alternative<registry::DropRegistry>(command->operation)) {
    SeeKinds();
  }
  for (auto& [place, name] : names_) {
    const auto& [registry, key] = place;
    std::set<registry::Revision> tokens = TokensOf(registry, key);
    if (tokens == name.tokens) continue;
    if (name.tokens.empty()) name.free_until = scheduler_->now();
    // A program ends the session of another one too, but only of one that is
    // gone, and believes in nothing.
    if (TakesAway(command->operation) &&
        operators_.contains(command->session)) {
      for (const registry::Revision token : name.tokens) {
        if (tokens.contains(token)) continue;
        taken_.emplace(std::tuple(registry, key, token), scheduler_->now());
        name.taken = scheduler_->now();
      }
    }
    name.tokens = std::move(tokens);
  }
}

void Ledger::SeeState() {
  const registry::StateMachine& state = state_();
  states_.emplace(state.applied(), state.digest().high, state.digest().low);
}

void Ledger::SeeKinds() {
  std::map<std::string, registry::RegistryKind> kinds;
  for (const registry::RegistryInfo& one :
       state_().Read(registry::ListRegistries{}).registries) {
    kinds.emplace(one.name, one.kind);
  }
  for (const auto& [name, kind] : kinds_) {
    if (!kinds.contains(name)) {
      dropped_[{name, kind}] = scheduler_->now();
    }
  }
  for (const auto& [name, kind] : kinds) {
    if (kinds_.contains(name)) continue;
    renewed_ +=
        dropped_.contains({name, kind == registry::RegistryKind::kUnique
                                     ? registry::RegistryKind::kDuplicate
                                     : registry::RegistryKind::kUnique});
  }
  kinds_ = std::move(kinds);
}

bool Ledger::WasFree(const std::string& registry, const std::string& key,
                     Instant since) const {
  const Name& name = names_.at({registry, key});
  return name.tokens.empty() || name.free_until >= since;
}

bool Ledger::Holds(const std::string& registry, const std::string& key,
                   const registry::Pid& holder) const {
  return std::ranges::any_of(
      state_().Read(registry::Lookup{registry, key}).registrations,
      [&](const auto& one) { return registry::IsSameHolder(one.pid, holder); });
}

bool Ledger::WasOfKind(const std::string& registry, registry::RegistryKind kind,
                       Instant since) const {
  const auto now = kinds_.find(registry);
  if (now != kinds_.end() && now->second == kind) return true;
  const auto dropped = dropped_.find({registry, kind});
  return dropped != dropped_.end() && dropped->second >= since;
}

}  // namespace raregistry::sim

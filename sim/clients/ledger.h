// Ledger records the true state of names and registries at each moment of a
// simulated run, from the committed log. Checkers use it to verify that a
// response was true at some moment between the request and the response.
#ifndef RAREGISTRY_SIM_CLIENTS_LEDGER_H_
#define RAREGISTRY_SIM_CLIENTS_LEDGER_H_

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "sim/checkers/cluster_checker.h"
#include "sim/world/scheduler.h"

namespace raregistry::sim {

// The nonce of the operator's sessions begins with it.
inline constexpr char kAdministrator[] = "administrator";

class Ledger : public ApplyWitness {
 public:
  // Returns the committed state.
  using StateOf = std::function<const registry::StateMachine&()>;

  // The scheduler outlives the Ledger.
  Ledger(const Scheduler* scheduler, StateOf state)
      : scheduler_(scheduler), state_(std::move(state)) {}
  // Call this before the run, for each name that checkers will ask about.
  void Track(const std::string& registry, const std::string& key) {
    names_[{registry, key}];
  }
  // A recovery has replaced the committed state.
  void OnRecovery();
  // The cluster was formatted anew, and gives out the numbers of sessions and
  // revisions once more (docs/recovery.md).
  void NumbersBeginAgain() { numbers_repeat_ = true; }
  // After NumbersBeginAgain, returns false for the checkers that identify
  // holders by those numbers.
  bool CanJudge(std::string_view checker) const;

  void OnApply(const raft::Entry& entry,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply) override;

  // Whether the name had no holder at some moment since `since`.
  bool WasFree(const std::string& registry, const std::string& key,
               Instant since) const;
  // Whether the registry existed with this kind at some moment since `since`.
  bool WasOfKind(const std::string& registry, registry::RegistryKind kind,
                 Instant since) const;
  // Whether an operator removed the registration with this token. Its holder
  // may assume that it has the name until it next checks.
  bool WasTaken(const std::string& registry, const std::string& key,
                registry::Revision token) const {
    return taken_.contains({registry, key, token});
  }
  std::optional<Instant> WhenTaken(const std::string& registry,
                                   const std::string& key,
                                   registry::Revision token) const {
    const auto found = taken_.find({registry, key, token});
    if (found == taken_.end()) return std::nullopt;
    return found->second;
  }
  // Whether an operator has removed the name from any holder since `since`.
  bool WasTakenSince(const std::string& registry, const std::string& key,
                     Instant since) const {
    const Name& name = names_.at({registry, key});
    return name.taken.has_value() && *name.taken >= since;
  }
  // Whether this registration is there now.
  bool Stands(const std::string& registry, const std::string& key,
              registry::Revision token) const {
    return names_.at({registry, key}).tokens.contains(token);
  }
  // Whether this holder has the name now, under any token.
  bool Holds(const std::string& registry, const std::string& key,
             const registry::Pid& holder) const;
  // Whether any cluster of this run had committed this state at this index.
  bool WasState(raft::Index index, const registry::StateDigest& digest) const {
    return states_.contains({index, digest.high, digest.low});
  }
  // The identity that a holder in this session must be reported with, by the
  // entry that opened it. nullptr: that entry is not known.
  const registry::ProgramIdentity* IdentityOf(
      registry::SessionId session) const {
    const auto found = identities_.find(session);
    return found == identities_.end() ? nullptr : &found->second;
  }
  bool HasEnded(registry::SessionId session) const {
    return !state_().HasSession(session);
  }
  uint64_t renewed() const { return renewed_; }

 private:
  struct Name {
    std::set<registry::Revision> tokens;  // of its holders
    Instant free_until;                   // if it has any
    std::optional<Instant> taken;         // the last time, by an operator
  };

  void SeeKinds();
  void SeeState();
  std::set<registry::Revision> TokensOf(const std::string& registry,
                                        const std::string& key) const;

  const Scheduler* const scheduler_;
  StateOf state_;
  std::map<std::pair<std::string, std::string>, Name> names_;
  std::set<registry::SessionId> operators_;
  std::map<registry::SessionId, registry::ProgramIdentity> identities_;
  std::map<std::tuple<std::string, std::string, registry::Revision>, Instant>
      taken_;
  // Of the existing registries.
  std::map<std::string, registry::RegistryKind> kinds_;
  // When the last registry of that name and kind was dropped.
  std::map<std::pair<std::string, registry::RegistryKind>, Instant> dropped_;
  std::set<std::tuple<raft::Index, uint64_t, uint64_t>> states_;
  bool numbers_repeat_ = false;
  uint64_t renewed_ = 0;  // registries that stood with the other kind before
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLIENTS_LEDGER_H_

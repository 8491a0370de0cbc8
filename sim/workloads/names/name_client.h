// NameClient is a simulated program that holds, updates and releases names,
// calls servers and watches registries, through the production ProgramLink. It
// assumes that it holds a name exactly when a raregistry::Held would, by its
// own machine's clock.
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_CLIENT_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_CLIENT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/fields.h"
#include "registry/names/atomic_update.h"
#include "registry/program/program_link.h"
#include "sim/checkers/log/violation.h"
#include "sim/clients/ledger.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/names/call_rules.h"
#include "sim/workloads/names/contended.h"
#include "sim/workloads/names/serving.h"
#include "sim/workloads/names/update_rules.h"
#include "sim/workloads/names/watching.h"
#include "sim/world/random.h"
#include "sim/world/scheduler.h"
#include "sim/world/sim_network.h"

namespace raregistry::sim {

// The simulated equivalent of one raregistry::Held.
struct Holding {
  enum class State : uint8_t { kAsked, kHeld, kLost };
  registry::HeldId id;
  std::string registry;
  bool unique = true;
  bool lock = false;
  bool serves = false;
  bool waits = false;
  std::string key;
  int64_t value = 0;  // as last given by the program
  State state = State::kAsked;
  Instant asked;
  raft::Time deadline;
  registry::SessionId session;
  registry::Revision token;
};

struct NameEffectsSeen {
  uint64_t held = 0;        // for the first time
  uint64_t renewed = 0;     // after a lost session
  uint64_t refused = 0;     // another program held the name
  uint64_t timed_out = 0;   // the caller gave up
  uint64_t lost = 0;        // another program took it after a lost session
  uint64_t locked = 0;      // of those held
  uint64_t locks_lost = 0;  // with their session
  uint64_t answers = 0;     // responses to requests
  uint64_t served = 0;      // names of servers, of those held
  uint64_t taken = 0;       // lost to an operator
  uint64_t other_kind = 0;  // refused: the registry is one of the other kind
  uint64_t gone = 0;        // ends of registrations that it waited for
  uint64_t identified = 0;  // holders that were reported with an identity
  uint64_t ended = 0;       // lives that ended in good order
  uint64_t gone_found = 0;  // sessions of programs that were killed unnoticed
  uint64_t atomic = 0;      // atomic updates that succeeded
  uint64_t atomic_unknown = 0;  // those with an unknown outcome
  uint64_t conflicts = 0;       // writes that atomic updates had to repeat
  uint64_t confirmed = 0;       // updates of its own names that it waited for
  uint64_t unconfirmed = 0;     // those that failed

  RAREGISTRY_FIELDS(held, renewed, refused, timed_out, lost, locked, locks_lost,
                    answers, served, taken, other_kind, gone, identified, ended,
                    gone_found, atomic, atomic_unknown, conflicts, confirmed,
                    unconfirmed)
};

struct NameClientOptions {
  bool race = false;       // see ../names.cc
  bool operators = false;  // likewise
  bool small = false;      // the bounds of its calls
  raft::Duration least_lease;
  bool healthy_cluster = false;    // it has no faults and no rate limit
  bool small_history = false;      // see JudgeIdentities
  UpdateRules* updates = nullptr;  // null: it waits for no update
  bool cancels_monitors = false;
  bool own_calls = false;  // may skip the socket
  // Whether this program's machine can tell that the process has exited.
  std::function<bool(std::string_view life)> is_gone;
};

class NameClient : public EmbeddingProgram {
 public:
  // Everything outlives the client.
  NameClient(ClientContext* context, Process process, CallRules* rules,
             const Ledger* ledger, const NameClientOptions& options);

  void Start() override;
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override;
  void Crash(bool power, int64_t down_us) override;
  void Pause(int64_t length_us) override;
  void Rest() override;
  void Calm() override;
  void Restart() override {
    if (!up()) Begin();
  }
  std::string Life() const override;
  void AddBeliefs(std::vector<Belief>* beliefs) const override;
  // Finds a view that differs from the committed state.
  Finding Unsettled() override;
  void Count(Counters* counters) const override;

  // Calls each of these servers again until all reply. Returns an empty string
  // once they have.
  std::string WhyNotServed(const std::vector<std::string>& servers);

  // At rest: describes the state that it keeps unnecessarily, or is empty.
  // `programs` counts the programs, and `lives` counts all their runs.
  std::string WhyKept(size_t programs, size_t lives) const;

  std::string Name() const { return "client " + std::to_string(process_); }
  uint64_t life() const { return self_.life(); }
  // Whether `holding` says that it is held, now.
  bool Believes(const Holding& holding) const;
  bool up() const override { return self_.up(); }
  const std::map<registry::HeldId, Holding>& holdings() const {
    return holdings_;
  }
  bool HasSession(registry::SessionId session) const {
    return sessions_now_[0].session == session ||
           sessions_now_[1].session == session;
  }

 private:
  struct Question {
    registry::HeldId about;
    bool released = false;        // no lookup may find it any more
    registry::SessionId session;  // when it was asked
    int64_t value = 0;            // likewise
    std::string registry;
    std::string key;
    bool unique = true;
    Instant asked;
  };

  struct Atomic {
    int64_t number = 0;  // of UpdateRules
    registry::AtomicUpdate machine;
  };

  // name_client_updates.cc
  void ActOnValues(Draws* draws);
  void Continue(Atomic update, registry::AtomicUpdate::Next next);
  void ResumeUpdates(raft::Time now);
  // Returns false if the result does not belong to an update.
  bool OnUpdateAnswer(const registry::RequestCompleted& answered);

  raft::Time DeadlineIn(int64_t ms) const {
    return self_.now() + context_->distance.Timeout(raft::Millis(ms));
  }
  void CheckRemovals();
  void Begin();
  void RunTurn();
  void Act();
  void ActOnRenewed(Draws* draws);
  void ActOnServers(Draws* draws);
  void Race(Draws* draws);
  void Serve(Draws* draws, const std::string& key, bool waits);
  void CallServer(Draws* draws, const std::string& key);
  // The program exits normally, after delivering its promised messages.
  void End(Draws* draws);
  void Die(bool power, int64_t down_us);
  void Hold(Draws* draws, const std::string& registry, bool unique,
            const std::string& key, bool lock);
  void Update(Holding* holding);
  void Release(registry::HeldId id);
  void Ask(const Holding& holding, bool released);
  void OnTold(registry::ProgramEffect effect);
  void Observe(const registry::ProgramEvent& event,
               const registry::ProgramEffects& effects);
  void OnHeld(const registry::NameHeld& held);
  void OnLost(const registry::NameLost& lost);
  void OnAnswer(const registry::RequestCompleted& answered);
  void OnSession(const registry::SessionSeen& seen);
  bool IsOwn(const registry::Registration& one, registry::HeldId id) const;
  // Checks a refusal which says that the registry has the other kind.
  void CheckKind(const std::string& registry, bool unique, Instant asked);
  // After a format, a program that starts later sees only the new numbers of
  // sessions and revisions. The ledger still has the old sessions' identities.
  bool CanJudge(std::string_view checker) const {
    return ledger_->CanJudge(checker) ||
           (began_after_format_ && checker != "holder_identity");
  }
  void Judged(std::string_view checker) const {
    if (CanJudge(checker)) context_->violations->Judged(checker);
  }
  void Wrong(std::string_view checker, const std::string& text);

  ClientContext* const context_;
  const uint64_t seed_;
  const Process process_;
  Scheduler* const scheduler_;
  SimNetwork* const network_;
  CallRules* const rules_;
  const Ledger* const ledger_;
  const NameClientOptions options_;
  SimulatedProcess<registry::ProgramLink> self_;
  std::unique_ptr<SimulatedServers> serving_;  // as long as the life
  std::unique_ptr<SimulatedViews> watching_;   // likewise
  std::optional<raft::Time> ends_by_;          // it has begun to end
  uint64_t actions_ = 0;
  raft::Time last_turn_;
  raft::Duration lease_;
  raft::Duration reconnect_;  // The longest time to replace a connection.
  raft::Time last_fault_;     // The first turn after its last fault began.
  // When that fault has no more effect. It is absent until that is known.
  std::optional<Instant> recovered_at_ = Instant();
  bool began_after_format_ = false;
  bool act_due_ = false;
  bool calm_ = false;
  bool rests_ = false;
  bool last_calls_ = false;  // they are made
  std::vector<std::string> servers_now_;
  uint64_t last_held_ = 0;
  uint64_t last_question_ = 0;
  int64_t last_value_ = 0;
  const registry::SessionSeen& SessionOf(const Holding& holding) const {
    return sessions_now_[holding.lock || holding.serves ? 1 : 0];
  }

  registry::SessionSeen sessions_now_[2];   // of names, and of locks
  std::set<registry::SessionId> sessions_;  // of this life
  std::map<registry::HeldId, Holding> holdings_;
  // Each released Held, with the newest Held at that time. Later ones must find
  // the name free.
  std::map<registry::HeldId, registry::HeldId> released_;
  std::map<registry::QuestionId, Question> questions_;
  std::map<registry::QuestionId, Atomic> atomics_;
  std::multimap<raft::Time, registry::AskAboutName> paused_;  // of atomics_
  std::map<registry::QuestionId, int64_t> confirmations_;  // with their values
  NameEffectsSeen seen_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_CLIENT_H_

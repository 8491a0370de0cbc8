// Workload: the clients of a simulated world. Each is the ClientLink that
// ships, on a port of the SimNetwork, with a session of its own; it makes the
// calls that a scenario lists, and whatever it is told is recorded and judged.
//
// What befalls a client: its process dies (with or without its machine) and
// another life of it begins, under another session; it is paused; its clock
// runs at its own rate; it ends its session. Retries and redirects are the
// client's own.
#ifndef RAREGISTRY_SIM_CLUSTER_WORKLOAD_H_
#define RAREGISTRY_SIM_CLUSTER_WORKLOAD_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/fields.h"
#include "registry/checker/apply_order_checker.h"
#include "registry/checker/history/history.h"
#include "registry/client/client_link.h"
#include "sim/checkers/cluster_checker.h"
#include "sim/checkers/lease_oracle.h"
#include "sim/cluster/trail.h"
#include "sim/scenario/scenario.h"
#include "sim/world/random.h"
#include "sim/world/scheduler.h"
#include "sim/world/sim_network.h"
#include "sim/world/turns.h"

namespace raregistry::sim {

struct WorkloadOptions {
  uint64_t seed = 0;
  Process first_process = 0;  // clients follow the nodes
  uint32_t clients = 6;
  std::vector<std::string> endpoints;
  raft::Duration deadline = raft::Millis(1500);
  raft::Duration progress_deadline;  // of a call that must be answered
  // How long any call may take after AskForProgress; 0: not judged.
  raft::Duration answer;
  raft::Duration lease;  // of every client; 0: drawn
  bool watches = false;  // some clients watch registries all the time
  // All do, and wait no longer than so for an answer, beside what they have
  // asked for; 0: not judged.
  raft::Duration watch;
  bool accounts = false;         // clients have secrets
  int64_t degraded_sync_us = 0;  // see WorldConfig
  Distance distance;
  bool cluster_checks = false;
  uint64_t page_items = UINT64_MAX;  // see registry::Limits
  uint64_t page_bytes = registry::kLookupBytesMax;
};

struct WorkloadEffects {
  static constexpr std::string_view kName = "WorkloadEffects";
  uint64_t operations = 0;
  uint64_t answered = 0;
  uint64_t unavailable = 0;      // certainly not done
  uint64_t outcome_unknown = 0;  // and calls of clients that died
  uint64_t client_crashes = 0;
  uint64_t sessions_opened = 0;
  uint64_t sessions_lost = 0;          // a client was told
  uint64_t sessions_expired = 0;       // by the leader
  uint64_t sessions_marked = 0;        // silent for a part of their lease
  uint64_t sessions_back = 0;          // and then heard of again
  uint64_t replies_forgotten = 0;      // of sessions, at their keep-alives
  uint64_t turns_late = 0;             // put off by a pause
  uint64_t requests_repeated = 0;      // commands that were sent again
  uint64_t expired_together = 0;       // entries that end several sessions
  uint64_t asked_by_two_sessions = 0;  // commands of a crashed client
  uint64_t leases_not_judged = 0;      // a clock was beyond the declared error
  uint64_t transfers_done = 0;         // of leadership, as clients were told
  uint64_t changes_done = 0;           // of members, likewise
  uint64_t old_reads = 0;              // answered at once, with an age
  uint64_t watch_answers = 0;
  uint64_t watch_changes = 0;    // in them
  uint64_t watch_parts = 0;      // answers that end within a revision
  uint64_t watches_renewed = 0;  // begun again: changes were forgotten
  uint64_t sessions_closed = 0;  // ended with the connection of their client
  uint64_t claims_queued = 0;    // a name was taken
  uint64_t claims_held = 0;      // it was free
  uint64_t registries_dropped = 0;
  uint64_t metadata_set = 0;
  uint64_t hosts_set = 0;
  uint64_t denied = 0;            // calls, for want of a right
  uint64_t accounts_changed = 0;  // by entries
  bool operator==(const WorkloadEffects&) const = default;
  RAREGISTRY_FIELDS(operations, answered, unavailable, outcome_unknown,
                    client_crashes, sessions_opened, sessions_lost,
                    sessions_expired, sessions_marked, sessions_back,
                    replies_forgotten, turns_late, requests_repeated,
                    expired_together, asked_by_two_sessions, leases_not_judged,
                    transfers_done, changes_done, old_reads, watch_answers,
                    watch_changes, watch_parts, watches_renewed,
                    sessions_closed, claims_queued, claims_held,
                    registries_dropped, metadata_set, hosts_set, denied,
                    accounts_changed)
};

class Workload : public ApplyWitness {
 public:
  // Everything outlives the workload; `operations` rise in time.
  Workload(const WorkloadOptions& options,
           const std::vector<TimedOperation>* operations, Scheduler* scheduler,
           SimNetwork* network, Violations* violations, Trail* trail);
  ~Workload() override;
  Workload(const Workload&) = delete;
  Workload& operator=(const Workload&) = delete;

  void Start();
  void OnNetworkInput(Process process, NetworkInput input);
  // kTurn, kWake, kRestart and kClient of a client's process.
  void OnEvent(const SimEvent& event);
  void OnApply(const raft::Entry& entry,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply) override;

  void Crash(uint32_t client, int64_t down_us);
  void Pause(uint32_t client, int64_t length_us);
  void SetClock(uint32_t client, int64_t ahead_us, int64_t rate_ppm);
  void ResetClock(uint32_t client);
  // What a clock beyond the declared error decides about a lease is not judged.
  void SetLeaseClocks(LeaseClocks clocks) { lease_clocks_ = std::move(clocks); }
  // `beyond` returns when the clock of any node last exceeded the declared
  // error. Without it, all clocks are taken to be correct.
  void SetNodeClocks(std::function<Instant()> beyond) {
    node_clocks_beyond_ = std::move(beyond);
  }
  void Heal();

  // Call this regularly in a degraded cluster. It keeps the client writing, and
  // checks that the client is served.
  void CheckService(uint32_t client);
  // Call this before each CheckService while the client reaches no healthy
  // majority. The time for its next write counts from the last call, and the
  // rules about its session and its view resume after that write.
  void Exempt(uint32_t client);
  struct Wait {
    Instant since;        // The client has been writing without success.
    std::string failure;  // its last one
  };
  // For a client that is up, in a degraded cluster.
  Wait WaitOf(uint32_t client) const;

  // Everybody makes one more call, which must be answered: see Unanswered().
  void AskForProgress();
  // What is wrong with the answers to AskForProgress, or empty.
  std::string Unanswered() const;
  size_t unfinished() const;
  // Every watch of a living client has been told of all up to `revision`.
  bool Watched(registry::Revision revision) const;
  // No process of a client lives.
  bool AllAreDown() const;
  bool up(uint32_t client) const;
  // The positions of the scenario's operations that no client has issued.
  std::vector<size_t> Unissued() const;
  // The results of the scenario's operations, by their positions.
  const std::map<size_t, registry::CallResult>& responses() const {
    return responses_;
  }

  uint32_t clients() const { return options_.clients; }
  WorkloadEffects effects() const;
  // How often each operation was answered how: "Register.ok".
  const std::map<std::string, uint64_t>& answers() const { return answers_; }
  TimeEffects time_effects() const;  // of all clients
  const std::vector<registry::checker::HistoryEntry>& history() const {
    return recorder_.entries();
  }

 private:
  using CallNumber = registry::checker::HistoryRecorder::CallNumber;
  // A call on its way.
  struct Pending {
    // Nothing of a transfer of leadership: it does nothing to the registries.
    std::optional<CallNumber> number;
    bool in_history = false;  // of the operations that a history can have
    registry::CallBody body;
    std::optional<registry::Command> sent;  // a command, once it was sent
    bool done = false;  // its answer is there; it is told when the turn ends
    bool progress = false;
    raft::Index known;  // ApplyOrderChecker::acknowledged
    Instant asked;
    std::optional<size_t> position;  // in the scenario's operations
  };
  struct Client;

  Client& at(uint32_t client) { return *clients_.at(client); }
  uint32_t ClientOf(const SimEvent& event) const {
    return event.who - options_.first_process;
  }
  int64_t NowNs() const { return scheduler_->now().value() * 1000; }

  void Begin(uint32_t client);
  void RunTurn(uint32_t client);
  void ScheduleNext();
  void Issue(uint32_t client, registry::CallBody body, bool progress = false,
             std::optional<size_t> position = {});
  void Observe(uint32_t client, const registry::ClientEvent& event,
               const registry::ClientEffects& effects);
  void OnSent(uint32_t client, const registry::SendRequest& send);
  void OnDone(uint32_t client, registry::CallId call,
              const registry::CallResult& result);
  void Judge(uint32_t client, const Pending& pending,
             const registry::CallResult& result, bool session_over);
  void JudgeOther(const Pending& pending, const registry::CallResult& result,
                  const registry::Caller& caller);
  void CheckTime(uint32_t client, const Pending& pending);
  void JudgeOldRead(uint32_t client, const Pending& pending,
                    const registry::CallResult& result);
  void JudgeAge(const Pending& pending, const registry::ReadReply& reply);
  void Die(uint32_t client, bool power);

  // workload_service.cc
  bool IsOwedService(const Client& client, std::string_view checker) const;
  void DemandService(const Client& client, std::string_view checker,
                     const std::string& text);
  void NoteService(Client* client, const Pending& pending,
                   const registry::CallResult& result);
  void CheckViewAge(const Client& client, std::string_view checker,
                    Instant as_of);

  // workload_watch.cc
  void BeginWatch(uint32_t client);
  void GoOnWatching(uint32_t client);
  void CheckWatchTime(uint32_t client);
  void OnWatched(uint32_t client, const registry::CallResult& result);
  std::vector<registry::CallBody> SentUnanswered(uint32_t client) const;
  void Report(const registry::checker::Violation& violation);
  void OnLeases(const registry::Command& command, raft::Term term);
  void CheckLease(registry::SessionId expired, raft::Term term);
  void CheckClosed(registry::SessionId closed);
  void Count(const registry::Command& command,
             const registry::CommandReply& reply);

  registry::CallBody BodyOf(uint32_t client,
                            const TimedOperation& operation) const;

  const WorkloadOptions options_;
  const std::vector<TimedOperation>& operations_;
  std::vector<bool> issued_ = std::vector<bool>(operations_.size());
  std::map<size_t, registry::CallResult> responses_;
  size_t next_operation_ = 0;
  // In half of the seeds all leases are of one length, as where one default
  // is deployed: after a change of the leader they end together.
  std::optional<int64_t> common_ttl_ms_;
  Scheduler* const scheduler_;
  SimNetwork* const network_;
  Violations* const violations_;
  Trail* const trail_;
  std::vector<std::unique_ptr<Client>> clients_;
  registry::checker::HistoryRecorder recorder_;
  std::set<std::string> created_;  // the registries that the history covers
  registry::checker::ApplyOrderChecker order_;
  CallNumber calls_outside_ = CallNumber{1} << 63;  // of the history
  std::map<registry::Revision, Instant> committed_at_;
  std::optional<Instant> calm_since_;  // AskForProgress
  uint64_t progress_asked_ = 0;
  uint64_t progress_made_ = 0;
  std::string progress_failure_;
  LeaseClocks lease_clocks_;
  std::function<Instant()> node_clocks_beyond_;
  WorkloadEffects effects_;
  std::map<std::string, uint64_t> answers_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_WORKLOAD_H_

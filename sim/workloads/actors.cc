// The workload `actors`. Its programs host and call actors. actors/README.md
// lists the rules.
#include <algorithm>
#include <map>
#include <string>

#include "registry/protocol/members.h"
#include "sim/clients/program_workload.h"
#include "sim/workloads/actors/application.h"
#include "sim/workloads/actors/final_checks.h"
#include "sim/workloads/actors/hosting_program.h"
#include "sim/workloads/actors/record_operator.h"
#include "sim/workloads/actors/relayed_caller.h"
#include "sim/workloads/actors/top_viewer.h"

namespace raregistry::sim {
namespace {

// Enough for two rounds of FinalChecks.
constexpr int64_t kFinalChecksUs = 10'000'000;
// Interrupted messages run one at a time, so at a distance a whole batch takes
// over a minute. message_crashes_test.cc checks this limit for each message.
constexpr int64_t kRoundTripsPerInterrupted = 8;

class ActorsWorkload : public ProgramWorkload {
 public:
  ActorsWorkload(WorkloadHost* host, const WorkloadSpec& spec, Process first)
      : cluster_(host->cluster),
        round_trip_us_(host->distance.round_trip_us),
        hosting_(host,
                 {.first_program = first,
                  .programs = spec.Get("programs"),
                  .small_limits = spec.Has("small"),
                  .batch_items = spec.Get("batch_items"),
                  .batch_bytes = spec.Get("batch_bytes"),
                  .has_operator = spec.Has("operators"),
                  .broken_leases = spec.Has("broken_leases"),
                  .nested = spec.Has("nested"),
                  .messages = spec.Has("messages"),
                  .subscriptions = spec.Has("subscriptions"),
                  .full_hosts = spec.Has("full_hosts"),
                  .reports = spec.Has("reports"),
                  .own_calls = spec.Has("own_calls"),
                  .accounts = host->scenario.config.accounts,
                  .memory = host->scenario.config.bounds.memory,
                  .other_grants = GrantsOfOthers(host->scenario, spec.name)}),
        programs_(AddPrograms(host)) {
    const Process next = first + spec.Get("programs");
    host->network->Listen(SpareProcess(host->scenario),
                          registry::Listener::kClient, kRefusingAddress);
    if (spec.Has("operators") || spec.Has("messages")) {
      operator_ =
          host->Add(next, std::make_unique<RecordOperator>(&hosting_, next));
    }
    if (spec.Has("http") && !programs_.empty()) {
      host->Add<FaultyClient>(next + 1, std::make_unique<RelayedCaller>(
                                            &hosting_, next + 1, programs_));
    }
    if (spec.Has("reports")) {
      const Process last = next + 1 + spec.Get("http");
      host->Add(last, std::make_unique<TopViewer>(host, last));
    }
  }

  void OnApply(const raft::Entry& /*entry*/,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply) override {
    if (command.has_value()) hosting_.OnApply(*command, reply);
  }
  void OnRecovery() override {
    hosting_.history.OnRecovery(hosting_.world->state());
    hosting_.messages.OnRecovery();
    hosting_.versions.clear();
    hosting_.reused_through = hosting_.highest_revision;
    for (HostingProgram* program : programs_) program->OnRecovery();
  }
  Finding Unsettled() override {
    if (const std::optional<uint32_t> leader = cluster_->leader()) {
      hosting_.leader_time = cluster_->replica(*leader)->node().cluster_time();
      hosting_.majority_needs_all = MajorityNeedsAll(*leader);
    }
    const Instant now = hosting_.world->scheduler->now();
    Finding finding = operator_ == nullptr ? Finding() : operator_->Unsettled();
    if (finding.checker == "never_lost") {
      checks_due_ = now + kFinalChecksUs;
      CountInterrupted();
    }
    if (!finding.checker.empty()) {
      return finding;
    }
    finding = final_checks_.Poll();
    // The checks begin only after the last delivery.
    if (!finding.checker.empty() && now < checks_due_) {
      return {"never_lost", "after a late delivery, " + finding.text};
    }
    return finding;
  }
  void Count(Counters* counters) const override { hosting_.Count(counters); }
  // After a crash, a leader that misses a voter pauses deliveries for 30 s by a
  // clock that can go back 40 s.
  int64_t extra_patience_us() const override {
    if (!hosting_.options.messages) return kFinalChecksUs;
    return 80'000'000 +
           most_interrupted_ * kRoundTripsPerInterrupted * round_trip_us_;
  }

 private:
  bool MajorityNeedsAll(uint32_t leader) const {
    const raft::Raft& raft = cluster_->replica(leader)->node().raft();
    const std::vector<raft::NodeId> stalled = raft.StalledMembers();
    size_t voters = 0;
    size_t missing = 0;
    for (const raft::Member& member : raft.members().members) {
      if (member.after != raft::Standing::kVoter) continue;
      ++voters;
      if (!cluster_->up(member.node.slot - 1) ||
          std::ranges::count(stalled, member.node) > 0) {
        ++missing;
      }
    }
    return registry::MajorityNeedsAll(voters, missing);
  }
  void CountInterrupted() {
    if (round_trip_us_ == 0) return;
    std::map<std::string, int64_t> counts;
    for (const auto& [key, message] : hosting_.messages.Stored()) {
      if (message.interruptions == 0) continue;
      most_interrupted_ = std::max(most_interrupted_, ++counts[key]);
    }
  }

  std::vector<HostingProgram*> AddPrograms(WorkloadHost* host) {
    std::vector<HostingProgram*> programs;
    for (uint32_t i = 0; i < hosting_.options.programs; ++i) {
      const Process process = hosting_.options.first_program + i;
      // Some programs are spared the long faults, so that they can take over.
      const bool spared =
          !Draws(host->seed, Stream::kFaults, process, 0).Chance(700'000);
      programs.push_back(host->Add(
          process, std::make_unique<HostingProgram>(&hosting_, process),
          spared));
    }
    return programs;
  }

  Cluster* const cluster_;
  const int64_t round_trip_us_;
  HostingContext hosting_;
  const std::vector<HostingProgram*> programs_;
  FinalChecks final_checks_{&hosting_, programs_};
  RecordOperator* operator_ = nullptr;
  Instant checks_due_;
  int64_t most_interrupted_ = 0;  // messages of one actor, after the faults
};

const bool kActorsWorkload = RegisterWorkload(
    "actors",
    {
        .options =
            {
                {"programs", 3, 1'000, 2, 4},
                {"operators"},  // See record_operator.h.
                {"small"},      // Queues, slots and caches are tiny.
                // The programs' clocks exceed the declared error, and the
                // operator ends the sessions of living programs.
                {"broken_leases"},
                {"nested"},  // Handlers call other actors, and block.
                {"http"},    // See relayed_caller.h.
                // Messages and timers, record patches and the leader check.
                {.name = "messages", .drawn_apart = true},
                {.name = "subscriptions", .drawn_apart = true},
                // See ActorsOptions; 0: no limit.
                {.name = "batch_items",
                 .max = 1'000,
                 .most_drawn = 0,
                 .drawn_apart = true},
                // The responses of a batch, and those that congest a caller.
                {.name = "batch_bytes",
                 .max = 1'000'000,
                 .most_drawn = 0,
                 .drawn_apart = true},
                // The durable actors do not all fit, and only one is watched.
                {.name = "full_hosts", .most_drawn = 0, .drawn_apart = true},
                // Hosts report to the nodes' meters. See top_viewer.h.
                {.name = "reports", .most_drawn = 0, .drawn_apart = true},
                // In half of their lives, calls to themselves skip the socket.
                {.name = "own_calls", .drawn_apart = true},
            },
        .registries = {kDurableType, kDurableHosts, kVolatileType,
                       kVolatileHosts, kJobs},
        .processes =
            [](auto&, auto& spec) {
              return spec.Get("programs") + 1 + spec.Get("http") +
                     spec.Get("reports");
            },
        .sessions =
            [](auto&, auto& spec) {
              return 3 * spec.Get("programs") + 1 + 2 * spec.Get("http");
            },
        .allows_wild_clocks =
            [](auto&, auto& spec) { return spec.Has("broken_leases"); },
        .needs_wall_clocks = [](auto&,
                                auto& spec) { return spec.Has("messages"); },
        .make = MakeWorkload<ActorsWorkload>,
    });

}  // namespace
}  // namespace raregistry::sim

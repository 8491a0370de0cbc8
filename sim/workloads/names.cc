// The workload `names`. Its programs compete for a few names through
// registry/names. At the end, the cluster must have exactly the names that they
// hold. names/README.md lists further rules.
//   one_believer        two programs never assume at the same moment that
//                       they hold a unique name, unless an operator removed it
//   tokens_rise         fencing tokens rise for each unique name and holder
//   held_when_told      a name is reported as held only under a valid lease
//   free_when_released  a client's next call finds a released name free
//   sees_its_updates    a client's next call sees its own last update
//   one_step            an update in a duplicate registry appears atomic
//   answer_in_time      each caller has a result by its deadline
//   stays_lost          a lock that was lost with its session stays lost
//   comes_back          a name is registered again after a lost session,
//                       unless it has another holder or an operator removed it
//   learns_of_removal   in a cluster without faults, a holder learns of a
//                       forced removal within one lease, counted from the end
//                       of its own last fault if that is later
//   grace               no session of a living program ends as closed
//   learns_the_holder   a program that is refused a name learns its holder
//   holder_identity     a holder is reported with the right machine and
//                       program (identity_rules.h)
//   kind_is_true        a refusal for the wrong kind of registry is accurate
//   right_process       a server accepts no message for an earlier session
//   keeps_little        at the end, programs keep no unneeded state
//   serves              at the end, each registered server replies to all
//   registered_for_nobody, holds_nothing, last_update
//                       at the end, the cluster and the programs agree
#include "sim/clients/embedded_members.h"
#include "sim/clients/program_workload.h"
#include "sim/workloads/names/administrator.h"
#include "sim/workloads/names/contended.h"
#include "sim/workloads/names/name_client.h"
#include "sim/workloads/names/name_rules.h"

namespace raregistry::sim {
namespace {

class NamesWorkload : public ProgramWorkload {
 public:
  NamesWorkload(WorkloadHost* host, const WorkloadSpec& spec, Process first)
      : host_(host), first_(first), updates_(spec.Has("updates")) {
    for (const auto& [registry, key] : ContendedNames()) {
      host->ledger.Track(registry, key);
    }
    const Scenario& scenario = host->scenario;
    const bool healthy =
        scenario.plan.faults.empty() && scenario.plan.lingering.empty() &&
        !scenario.config.embedded && !scenario.config.old_release &&
        scenario.config.bounds.node.requests_per_second == 0;
    Process process = first;
    for (uint32_t i = 0; i < spec.Get("programs"); ++i, ++process) {
      const NameClientOptions options{
          .race = spec.Has("race"),
          .operators = spec.Has("operators"),
          .small = spec.Has("small"),
          .least_lease = raft::Millis(i == 0 ? spec.Get("long_lease_ms") : 0),
          .healthy_cluster = healthy,
          .small_history = scenario.config.bounds.node.history_bytes <
                           registry::kHistoryBytes,
          .updates = updates_ ? &update_rules_ : nullptr,
          .cancels_monitors = spec.Has("cancels"),
          .own_calls = spec.Has("own_calls"),
          .is_gone = std::bind_front(&NamesWorkload::IsGone, this, i)};
      programs_.push_back(host->Add(
          process, std::make_unique<NameClient>(host, process, &call_rules_,
                                                &host->ledger, options)));
    }
    if (!spec.Has("operators")) return;
    host->Add(process, std::make_unique<Administrator>(
                           host, process, host->scenario.config.accounts,
                           GrantsOfOthers(host->scenario, spec.name)));
  }

  void OnApply(const raft::Entry& entry,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply) override {
    if (updates_) update_rules_.OnApply(entry.index, command, reply);
    if (command.has_value()) name_rules_.CheckClosed(*command);
  }
  void OnClientTurn() override {
    std::vector<Belief> beliefs;
    for (const auto& [process, client] : host_->clients) {
      client->AddBeliefs(&beliefs);
    }
    name_rules_.CheckBeliefs(beliefs);
  }
  Finding Unsettled() override { return name_rules_.Unsettled(); }
  void Count(Counters* counters) const override {
    AddCounters("calls_", call_rules_.seen(), counters);
    AddCounters("servers_", call_rules_.servers().seen(), counters);
    AddCounter("registries_renewed", host_->ledger.renewed(), counters);
  }

 private:
  // Whether the process `life` has exited, as seen from the machine of
  // `program`. NameClient::Life defines the format.
  bool IsGone(uint32_t program, std::string_view life) const {
    const size_t dot = life.find('.');
    const uint32_t other =
        static_cast<uint32_t>(std::stoul(std::string(life.substr(0, dot)))) -
        first_;
    if (other / kProgramsOnAMachine != program / kProgramsOnAMachine) {
      return false;
    }
    const NameClient& judged = *programs_.at(other);
    return !judged.up() ||
           judged.life() != std::stoull(std::string(life.substr(dot + 1)));
  }

  WorkloadHost* const host_;
  const Process first_;
  const bool updates_;
  std::vector<NameClient*> programs_;
  CallRules call_rules_{host_->scheduler, &host_->ledger, host_->violations};
  UpdateRules update_rules_{host_->violations};
  NameRules name_rules_{host_, &host_->ledger, &programs_};
};

const bool kNamesWorkload = RegisterWorkload(
    "names",
    {
        .options =
            {
                {"programs", 3, 1'000, 2, 3},
                // An operator removes names, ends sessions, and renews a
                // registry.
                {"operators"},
                // Programs remember as few servers as possible.
                {"small"},
                // They also make atomic and confirmed updates.
                {"updates"},
                // They all start a server under one name at once, and then call
                // it.
                {.name = "race", .most_drawn = 0},
                // The shortest lease of the first program.
                {"long_lease_ms", 0, kLongLeaseMsMax, 0, 1'500},
                // They cancel some of their monitors.
                {.name = "cancels", .drawn_apart = true},
                // In half of their lives, calls to themselves skip the socket.
                {.name = "own_calls", .drawn_apart = true},
            },
        .registries = {kUniqueNames, kDuplicateNames, kServers, kRenewed},
        .processes = [](auto&, auto& spec) { return spec.Get("programs") + 1; },
        .sessions = [](auto&,
                       auto& spec) { return 2 * spec.Get("programs") + 1; },
        .allows_wild_clocks = WorkloadKind::Always(false),
        .allows_format = [](auto&, auto& spec) { return !spec.Has("updates"); },
        .make = MakeWorkload<NamesWorkload>,
    });

}  // namespace
}  // namespace raregistry::sim

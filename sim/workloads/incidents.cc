// The workload `incidents`. A victim and a bystander use the cluster and its
// actor hosts. The causes that the options name last from `from_ms` until the
// heal, and a viewer surveys the nodes throughout. The rules are in
// incidents/diagnosis_rules.h, except this one:
//   incident_ends  the programs start, and after the heal they succeed again
#include "sim/scenario/incidents.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/clients/program_workload.h"
#include "sim/clients/request_program.h"
#include "sim/scenario/accounts.h"
#include "sim/workloads/incidents/diagnosis_rules.h"
#include "sim/workloads/incidents/steady_user.h"
#include "sim/workloads/incidents/surveyor.h"
#include "sim/workloads/neighbors/shared_host.h"
#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

constexpr char kVictimAccount[] = "victim";
constexpr char kBystanderAccount[] = "bystander";
constexpr char kOperatorAccount[] = "operator";
constexpr char kHostsOfIncidents[] = "orders.hosts";
// An incident is over once nothing has been wrong for this long. By then, each
// request has had its result, and each abandoned session has expired.
constexpr int64_t kIncidentCalmUs = 12 * kSecond;
constexpr int64_t kIncidentRecoveryUs = 60 * kSecond;
constexpr int64_t kIncidentRestartUs = 200 * kMillisecond;

struct IncidentCause {
  const char* option;
  uint32_t max = 1;
  bool fails_requests = true;
};
constexpr IncidentCause kIncidentCauses[] = {
    {"throws_percent", 100},  // of the victim's calls
    {"handler_ms", 10'000},   // of each of them
    {"no_method"},            // The victim names one that does not exist.
    {"no_type"},              // or no server
    {"no_registry"},
    {"cut_off", 2},  // So many programs cannot reach the hosts.
    {"hosts_down"},
    {"host_life_ms", 10'000, false},  // Then the hosts die, and restart.
    {"kills_hosts"},                  // Each of the victim's calls does.
    {"revoked"},                      // The victim has no permissions.
    {"removed"},                      // The victim has no account.
    {"flood", 1'000},                 // replaces its rates of writes and reads
    {"write_bytes", 60'000},
    {"message_bytes", 60'000},  // These messages are due at the heal.
    {"victim_down"},  // The bystander's lookups need the victim's name.
    {"hung_job"},     // The victim's jobs queue for the bystander's lock.
    {"victim_life_ms", 10'000, false},
    {"victim_pause_ms", 10'000, false},  // and then it runs for as long
};

bool HasCauseInPrograms(const WorkloadSpec& spec) {
  return std::ranges::any_of(kIncidentCauses, [&](const IncidentCause& cause) {
    return spec.Has(cause.option);
  });
}

std::optional<Instant> FirstCauseOf(const Scenario& scenario,
                                    const WorkloadSpec& spec) {
  int64_t first_us = INT64_MAX;
  if (HasCauseInPrograms(spec)) first_us = kMillisecond * spec.Get("from_ms");
  for (const auto& [at_us, fault, wait] : scenario.plan.faults) {
    if (!IsRoutine(fault)) first_us = std::min(first_us, at_us);
  }
  if (first_us >= scenario.plan.heal_at_us) return std::nullopt;
  return Instant(first_us);
}

class IncidentsWorkload : public ProgramWorkload {
 public:
  IncidentsWorkload(WorkloadHost* host, const WorkloadSpec& spec, Process first)
      : host_(host),
        spec_(spec),
        first_(first),
        from_(kMillisecond * spec.Get("from_ms")),
        heal_(host->scenario.plan.heal_at_us),
        first_cause_(FirstCauseOf(host->scenario, spec)),
        draws_(host->seed, Stream::kOperation, first),
        rules_(host->violations, first_cause_, spec.Has("wrong_clock")) {
    Process next = first;
    operator_ =
        host->Add(next++,
                  std::make_unique<RequestProgram>(
                      host, first, raft::Duration(0), [](Draws* /*draws*/) {}),
                  /*spared=*/true);
    for (const char* account : {kVictimAccount, kBystanderAccount}) {
      SteadyUser* user = host->Add(
          next, std::make_unique<SteadyUser>(host, next, account, &hosted_));
      user->RunAsProgram(account, raft::Millis(spec.Get("lease_ms")));
      for (const RequestResults& results : user->results()) {
        rules_.Watch(&results);
      }
      users_.push_back(user);
      ++next;
    }
    if (spec.Has("server")) users_.back()->Serve();
    for (; hosts_.size() < spec.Get("hosts"); ++next) {
      hosts_.push_back(host->Add(
          next, std::make_unique<SharedHost>(
                    host, next, &has_accounts_,
                    SharedHostOptions{.threads = 64, .delivery_threads = 48})));
      hosts_.back()->RunAsProgram("shop", raft::Millis(spec.Get("lease_ms")));
    }
    for (uint32_t node = 0; node < host->cluster->size(); ++node, ++next) {
      surveyors_.push_back(
          host->Add(next, std::make_unique<Surveyor>(host, next, node)));
      if (!spec.Has("redacted")) continue;
      host->network->SetSecret(next, SecretOfNeighbor(kBystanderAccount));
    }
    if (!spec.Has("wrong_clock")) host->cluster->CorrectWallClocks();
    rules_.NoteRemains(DiagnosisRules::kOutage, heal_);
    SetLoads();
  }

  void OnApply(const raft::Entry& /*entry*/,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& /*reply*/) override {
    if (command.has_value() && !is_over_ && first_cause_.has_value() &&
        (std::holds_alternative<registry::ExpireSessions>(command->operation) ||
         std::holds_alternative<registry::CloseSessions>(command->operation))) {
      rules_.NoteRemains(DiagnosisRules::kEndedSessions, now());
    }
  }

  void OnClientTurn() override {
    Survey();
    for (SharedHost* one : hosts_) {
      if (one->must_die()) one->Kill(kIncidentRestartUs);
    }
    if (now() < next_step_) return;
    next_step_ = now() + 50 * kMillisecond;
    Administer();
    hosted_ = hosted_ || std::ranges::all_of(hosts_, [](const SharedHost* one) {
                return *one->accepts();
              });
    if (IsAcute() != is_acute_) BeginOrEnd();
    if (is_acute_ && now() >= next_strike_) Strike();
    if (now() >= heal_ && !is_over_) FollowRecovery();
  }

  Finding Unsettled() override {
    if (!is_over_) return {"incident_ends", "it has not ended: " + remains_};
    host_->violations->Judged("incident_ends");
    if (rules_.WindowsHavePassed()) return {};
    return {"incident_ends", "the surveys have not outlasted the windows"};
  }
  int64_t extra_patience_us() const override {
    return kIncidentRecoveryUs + DiagnosisRules::LongestWindowUs();
  }

  void Count(Counters* counters) const override {
    rules_.Count(counters);
    AddCounter("ends_judged_idle", rules_.ends_judged() && spec_.Has("rests"),
               counters);
    AddCounter("ends_judged_busy", rules_.ends_judged() && !spec_.Has("rests"),
               counters);
    const auto count = [&](const char* cause, bool present) {
      AddCounter(absl::StrCat("failures_judged_", cause),
                 present && rules_.failures_judged(), counters);
    };
    count("faults", !HasCauseInPrograms(spec_));
    count("server", spec_.Has("server"));
    count("off_ms", spec_.Has("off_ms"));
    for (const IncidentCause& cause : kIncidentCauses) {
      if (cause.fails_requests) count(cause.option, spec_.Has(cause.option));
    }
    AddCounter("hosts_deployed", deploys_, counters);
  }

 private:
  using enum SteadyLoad::Kind;

  Instant now() const { return host_->scheduler->now(); }
  SteadyUser& victim() { return *users_.front(); }

  bool IsAcute() const {
    if (now() < from_ || now() >= heal_) return false;
    const int64_t since_ms = (now().value() - from_.value()) / kMillisecond;
    const int64_t on_ms = spec_.Get("on_ms");
    return !spec_.Has("off_ms") ||
           since_ms % (on_ms + spec_.Get("off_ms")) < on_ms;
  }

  void SetLoads() {
    SteadyLoad load{.per_second = {spec_.Get("calls"), spec_.Get("writes"),
                                   spec_.Get("reads"), spec_.Get("messages"),
                                   spec_.Get("contests")},
                    .timeout = raft::Millis(spec_.Get("timeout_ms")),
                    .rival = kBystanderAccount,
                    .errors_percent = spec_.Get("errors_percent"),
                    .server = spec_.Has("server") ? kSteadyServer : "",
                    .job_us = kMillisecond * spec_.Get("job_ms")};
    SteadyLoad beside = load;
    for (const size_t kind : {kCalls, kWrites, kReads}) {
      beside.per_second[kind] *= spec_.Get("bystander");
    }
    // The windows are long, and a little traffic can keep a warning alive.
    for (size_t kind = 0; is_over_ && kind < kKinds; ++kind) {
      load.per_second[kind] =
          std::min(load.per_second[kind], spec_.Has("rests") ? 0U : 2U);
      beside.per_second[kind] = 0;
    }
    beside.server.clear();
    beside.per_second[kMessages] = beside.per_second[kContests] = 0;
    beside.rival = kVictimAccount;
    beside.method = "other";
    beside.needs_rival = is_acute_ && spec_.Has("victim_down");
    if (is_acute_) AddCauses(&load);
    victim().SetLoad(std::move(load));
    users_.back()->SetLoad(std::move(beside));
  }

  void AddCauses(SteadyLoad* load) const {
    load->throws_percent = spec_.Get("throws_percent");
    load->handler_us += kMillisecond * spec_.Get("handler_ms");
    load->kills = spec_.Has("kills_hosts");
    load->write_bytes += spec_.Get("write_bytes");
    load->message_bytes = spec_.Get("message_bytes");
    if (load->message_bytes > 0) load->messages_due = heal_;
    load->queues = spec_.Has("hung_job");
    if (load->queues) {
      load->per_second[kContests] = 1;
    }
    if (spec_.Has("no_method")) load->method = kMissingMethod;
    if (spec_.Has("no_type")) load->type = "ordres";
    if (spec_.Has("no_type") && spec_.Has("server")) load->server = "sevrer";
    if (spec_.Has("no_registry")) load->registry = "shraed";
    for (const size_t kind : {kWrites, kReads}) {
      uint32_t& rate = load->per_second[kind];
      if (rate > 0) rate = std::max(rate, spec_.Get("flood"));
    }
  }

  void BeginOrEnd() {
    is_acute_ = !is_acute_;
    SetLoads();
    for (uint32_t user = 0; user < spec_.Get("cut_off"); ++user) {
      for (const SharedHost* one : hosts_) {
        if (spec_.Has("spares_host") && one == hosts_.front()) continue;
        CutOrJoin(users_[user]->process(), one->process());
      }
    }
  }

  void CutOrJoin(Process user, Process host) {
    SimNetwork& network = *host_->network;
    if (spec_.Has("refuses")) {
      network.ChangeRefusals(user, host, is_acute_ ? 1 : -1);
      network.ResetConnections(user, host, SimNetwork::Reset::kBoth, false);
    } else if (is_acute_) {
      network.AddBlock(user, host, SimNetwork::Block::kHold);
    } else {
      network.RemoveBlock(user, host, SimNetwork::Block::kHold);
    }
  }

  // Does what is repeated during the incident.
  void Strike() {
    const int64_t left_us = heal_.value() - now().value();
    const int64_t pause_us = kMillisecond * spec_.Get("victim_pause_ms");
    for (SharedHost* one : hosts_) {
      if (spec_.Has("hosts_down")) one->Kill(left_us);
      if (spec_.Has("host_life_ms")) one->Kill(kIncidentRestartUs);
    }
    if (spec_.Has("victim_down")) victim().Kill(left_us);
    if (spec_.Has("victim_life_ms")) victim().Kill(kIncidentRestartUs);
    if (pause_us > 0) victim().Pause(std::min(pause_us, left_us));
    if (spec_.Has("deploy_ms") &&
        std::ranges::all_of(
            hosts_, [](const SharedHost* one) { return *one->accepts(); })) {
      hosts_[deploys_++ % hosts_.size()]->Exit();
    }
    next_strike_ =
        now() + std::max(2 * pause_us,
                         kMillisecond * std::max({spec_.Get("host_life_ms"),
                                                  spec_.Get("victim_life_ms"),
                                                  spec_.Get("deploy_ms")}));
  }

  void FollowRecovery() {
    using enum DiagnosisRules::Remains;
    Cluster& cluster = *host_->cluster;
    if (spec_.Has("wrong_clock")) cluster.CorrectWallClocks();
    const auto note = [this](DiagnosisRules::Remains what, const char* text) {
      rules_.NoteRemains(what, now());
      remains_ = text;
    };
    remains_ = "requests still fail";
    for (const SteadyUser* user : users_) {
      rules_.NoteRemains(kFailures, user->last_failure());
    }
    for (const SharedHost* one : hosts_) {
      if (!*one->accepts()) note(kFailures, "a host has not started");
    }
    const uint64_t memory = host_->scenario.config.bounds.memory;
    if (memory > 0 && host_->state().memory() > memory / 3) {
      note(kData, "the data is still large");
    }
    if (!cluster.leader().has_value()) note(kOutage, "there is no leader");
    for (uint32_t node = 0; node < cluster.size(); ++node) {
      if (!cluster.up(node)) note(kOutage, "a node is down");
    }
    is_over_ = now() > rules_.last_remains() + kIncidentCalmUs;
    if (is_over_) SetLoads();
  }

  void Survey() {
    if (!hosted_) return;
    bool any_runs = false;
    for (uint32_t node = 0; node < host_->cluster->size(); ++node) {
      any_runs |= host_->cluster->up(node);
    }
    rules_.NoteNodes(any_runs, now());
    if (asked_.has_value()) {
      if (std::ranges::any_of(surveyors_, &Surveyor::waits)) {
        return RefreshLeader();
      }
      std::vector<registry::MemberReport> reports;
      reports.reserve(surveyors_.size());
      for (const Surveyor* one : surveyors_) reports.push_back(one->report());
      unjudged_.push_back({*std::exchange(asked_, std::nullopt), now(),
                           registry::SummarizeTop(reports).warnings});
      Narrate(unjudged_.back());
    }
    if (now() < next_survey_) return;
    next_survey_ = now() + draws_.Between(kSecond / 2, kSecond * 3 / 2) *
                               (is_over_ ? 3 : 1);
    asked_ = now();
    has_refreshed_ = false;
    for (Surveyor* one : surveyors_) one->Ask();
    const int64_t lag_us =
        DiagnosisRules::kLookAheadUs + kMillisecond * spec_.Get("timeout_ms");
    while (!unjudged_.empty() && unjudged_.front().ended + lag_us < now()) {
      rules_.Judge(unjudged_.front());
      unjudged_.pop_front();
    }
  }

  // `top` asks the leader to relay the status of a silent member, and gets the
  // leader's own status again if the leader has lost that member.
  void RefreshLeader() {
    if (now() - *asked_ < kSecond / 2 || std::exchange(has_refreshed_, true)) {
      return;
    }
    for (Surveyor* one : surveyors_) {
      if (one->has_found_leader()) {
        one->Refresh();
      }
    }
  }

  void Narrate(const TopSurvey& survey) const {
    if (!host_->narrator) return;
    if (survey.warnings.empty()) host_->narrator("top: No warnings.");
    for (const registry::TopWarning& warning : survey.warnings) {
      host_->narrator(absl::StrCat("top: ", std::string(warning.kind()), ": ",
                                   warning.text));
    }
  }

  // Makes the accounts what they should be at this time. The operator begins as
  // `admin`, whose secret the cluster takes from its leader's configuration.
  void Administer() {
    const std::optional<uint32_t> leader = host_->cluster->leader();
    if (!leader.has_value() || !operator_->idle()) return;
    const auto accounts =
        host_->state().Read(registry::ListAccounts{}).accounts;
    const auto find = [&accounts](const std::string& name) {
      const auto found =
          std::ranges::find(accounts, name, &registry::AccountInfo::name);
      return found == accounts.end() ? nullptr : &*found;
    };
    const std::string secret =
        find(kOperatorAccount) != nullptr
            ? SecretOfNeighbor(kOperatorAccount)
            : ConfiguredSecret(host_->seed, *leader,
                               host_->cluster->boots(*leader));
    if (std::exchange(secret_, secret) != secret) {
      host_->network->SetSecret(first_, secret);
      return operator_->Crash(/*power=*/false, /*down_us=*/1);
    }
    if (host_->state().FindRegistry(kSharedNames) == nullptr) {
      return Order(registry::CreateRegistry{kSharedNames});
    }
    for (const std::string name :
         {kOperatorAccount, kHostAccount, kBystanderAccount, kVictimAccount}) {
      const registry::AccountInfo* account = find(name);
      const bool hit = is_acute_ && name == kVictimAccount;
      const std::vector<registry::Grant> grants = {
          {name == kOperatorAccount ? registry::Right::kCluster
                                    : registry::Right::kAdmin}};
      registry::ChangeAccount change{name, registry::RemoveAccount{}};
      if (hit && spec_.Has("removed")) {
        if (account == nullptr) continue;
      } else if (account == nullptr) {
        change.what = registry::CreateAccount{
            grants, HashOfSecret(SecretOfNeighbor(name))};
      } else if (account->grants.empty() == (hit && spec_.Has("revoked"))) {
        continue;
      } else if (account->grants.empty()) {
        change.what = registry::AllowAccount{grants};
      } else {
        change.what = registry::AllowAccount{};
      }
      return Order(std::move(change));
    }
    has_accounts_ = true;
  }

  void Order(registry::Operation operation) {
    operator_->Call(std::move(operation), [](const auto& /*result*/) {});
  }

  WorkloadHost* const host_;
  const WorkloadSpec spec_;
  const Process first_;
  const Instant from_;
  const Instant heal_;
  const std::optional<Instant> first_cause_;
  Draws draws_;
  DiagnosisRules rules_;
  RequestProgram* operator_ = nullptr;
  std::vector<SteadyUser*> users_;  // the victim and the bystander
  std::vector<SharedHost*> hosts_;
  std::vector<Surveyor*> surveyors_;
  std::string secret_;  // of the operator
  bool has_accounts_ = false;
  bool hosted_ = false;
  bool is_acute_ = false;  // The causes in the programs are switched on.
  bool is_over_ = false;
  std::string remains_;
  uint64_t deploys_ = 0;
  Instant next_step_;
  Instant next_strike_;
  Instant next_survey_;
  std::optional<Instant> asked_;  // the beginning of the open survey
  bool has_refreshed_ = false;    // in that survey
  std::deque<TopSurvey> unjudged_;
};

std::string WhyInvalidIncidents(const Scenario& scenario,
                                const WorkloadSpec& spec) {
  const WorldConfig& config = scenario.config;
  if (!config.accounts) return "it needs `config accounts=yes`";
  if (config.program_links) return "its programs must reach the nodes";
  if (config.distance.round_trip_us > 0 || config.embedded ||
      config.first_voters > 0 || config.old_release ||
      !scenario.plan.lingering.empty()) {
    return "it allows no distance, embedded nodes, first_voters, old_release "
           "or `then` line";
  }
  for (const TimedFault& timed : scenario.plan.faults) {
    if (FitsIncidents(timed.fault)) continue;
    return "its rules do not hold with " + std::string(NameOf(timed.fault));
  }
  if (spec.Get("hosts") < (spec.Has("deploy_ms") ? 2U : 1U)) {
    return "it needs a host, and two for deploy_ms";
  }
  if (spec.Get("timeout_ms") < 1'000 || spec.Get("lease_ms") < 2'000) {
    return "timeout_ms must be at least 1000, and lease_ms at least 2000";
  }
  if (spec.Has("messages") &&
      (spec.Has("host_life_ms") || spec.Has("kills_hosts"))) {
    return "hosts that keep dying would park messages for good";
  }
  if (spec.Has("job_ms") && spec.Get("messages") > 2) {
    return "more than two jobs a second would have to wait for threads";
  }
  return "";
}

std::vector<WorkloadOption> OptionsOfIncidents() {
  std::vector<WorkloadOption> options = {
      // The victim's requests per second:
      {"calls", 0, 100},
      {"writes", 0, 100},
      {"reads", 0, 100},
      {"messages", 0, 100},
      {"contests", 0, 100},
      {"bystander", 1, 10},  // It sends so many times the first three.
      {"timeout_ms", 5'000, 5'000},
      {"lease_ms", 10'000, 10'000},
      {"hosts", 1, 2},
      {"errors_percent", 0, 5},  // of all calls and writes, at all times
      {"deploy_ms", 0, 60'000},  // The hosts drain and restart in turn.
      {"redacted"},              // The viewer lacks `cluster`.
      {"server"},  // The victim calls the bystander's server, not actors.
      {"job_ms", 0, 20'000},  // Each message takes so long, on a new key.
      {"rests"},  // The programs fall silent once the incident is over.
      {"from_ms", 5'000, 600'000},
      {"on_ms", 0, 60'000},  // With `off_ms`, the causes come and go.
      {"off_ms", 0, 60'000},
      {"spares_host"},  // `cut_off` spares the first host.
      {"wrong_clock"},  // A node's wall clock may be far off until the heal.
      {"refuses"},      // `cut_off` refuses connections, and is not silent.
  };
  for (const IncidentCause& cause : kIncidentCauses) {
    options.push_back({cause.option, 0, cause.max});
  }
  return options;
}

const bool kIncidentsWorkload = RegisterWorkload(
    "incidents",
    {
        .options = OptionsOfIncidents(),
        .registries = {kSharedType, kHostsOfIncidents, kSharedNames},
        .alone = true,
        .allows_faults = true,
        .processes =
            [](auto& scenario, auto& spec) {
              return 3 + spec.Get("hosts") + scenario.config.nodes;
            },
        .sessions = WorkloadKind::Always(100U),
        .needs_wall_clocks = WorkloadKind::Always(true),
        .why_invalid = WhyInvalidIncidents,
        .make = MakeWorkload<IncidentsWorkload>,
    });

}  // namespace
}  // namespace raregistry::sim

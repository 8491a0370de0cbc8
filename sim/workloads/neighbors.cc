// The workload `neighbors`. A greedy program and a modest one share the cluster
// and a host of durable actors. Each of the three has its own account, and the
// two callers use different keys.
//   neighbor_keeps_names  the modest program gets a name and a lock, and
//                         neither lease lapses
//   neighbor_keeps_calls  95% of its actor calls, of its writes and of its
//                         reads succeed
//   greedy_gets_the_rest  the greedy program is not starved for that: its calls
//                         get 70% of the thread time that they can use
//   neighbors_are_set_up  no run passes because its load has never begun
//   quota_binds            its writes and reads stay within requests_per_second
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/clients/program_workload.h"
#include "sim/clients/request_program.h"
#include "sim/scenario/accounts.h"
#include "sim/workloads/neighbors/intruder.h"
#include "sim/workloads/neighbors/loading_neighbor.h"
#include "sim/workloads/neighbors/rolling_deploy.h"
#include "sim/workloads/neighbors/shared_host.h"
#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

constexpr char kSharedHosts[] = "orders.hosts";
constexpr char kGreedyAccount[] = "greedy";
constexpr uint64_t kModestKeepsPercent = 95;
constexpr uint64_t kGreedyGetsPercent = 70;
constexpr int64_t kSetUpUs = 5 * kSecond;  // A shorter run may judge nothing.
constexpr uint64_t kTransferAfterUs = 2 * kSecond;  // of load
constexpr uint32_t kModestRequests = 5;  // writes per second, and as many reads

uint32_t HostsOfNeighbors(const WorkloadSpec& spec) {
  return std::max(spec.Has("drains") ? 2U : 1U, spec.Get("deploys"));
}

class NeighborsWorkload : public ProgramWorkload {
 public:
  NeighborsWorkload(WorkloadHost* host, const WorkloadSpec& spec, Process first)
      : host_(host), spec_(spec), first_(first), revokes_(spec.Has("revoked")) {
    administrator_ = host->Add(first,
                               std::make_unique<RequestProgram>(
                                   host, first, raft::Duration(0),
                                   [this](Draws* /*draws*/) { Administer(); }),
                               /*spared=*/true);
    const bool* const hosted = AddHosts();
    Process next = first + 1 + HostsOfNeighbors(spec);
    const bool deploys = spec.Has("deploys");
    const auto add = [&](NeighborLoad load) {
      const Process process = next++;
      const bool* ready = hosted;
      if (deploys && load.account == kModestAccount) {
        load.actors = absl::StrCat(kGreedyAccount, "/", next, "/");
        load.method = kNewerMethod;
        ready = deploy_.has_new_host();
      }
      return host->Add(process, std::make_unique<LoadingNeighbor>(
                                    host, process, ready, std::move(load)));
    };
    modest_ = add({.account = kModestAccount,
                   .calls = spec.Get("modest_calls"),
                   .writes = kModestRequests,
                   .reads = kModestRequests,
                   .keys = spec.Get("modest_keys"),
                   .method = spec.Has("same_method") ? "work" : "other",
                   .handler_us = spec.Get("modest_work_us"),
                   .timeout = raft::Millis(spec.Get("modest_timeout_ms")),
                   .delay = raft::Millis(spec.Get("modest_delay_ms"))});
    while (greedy_.size() < spec.Get("processes")) {
      greedy_.push_back(add({.account = kGreedyAccount,
                             .processes = spec.Get("processes"),
                             .calls = spec.Get("calls"),
                             .writes = spec.Get("writes"),
                             .reads = spec.Get("reads"),
                             .keys = spec.Get("keys"),
                             .waits = spec.Has("waits"),
                             .handler_us = kMillisecond * spec.Get("work_ms"),
                             .bytes = spec.Get("bytes"),
                             .subscriptions = spec.Get("subscriptions"),
                             .timeout = raft::Millis(spec.Get("timeout_ms"))}));
    }
    if (spec.Has("intruder")) {
      host->Add(next, std::make_unique<Intruder>(host, next, modest_->process(),
                                                 &intrudes_));
    }
  }

  Finding Unsettled() override {
    if (const char* missing = WhatIsMissing()) {
      if (host_->scenario.config.length_us < kSetUpUs) return {};
      return {"neighbors_are_set_up", missing};
    }
    host_->violations->Judged("neighbors_are_set_up");
    if (!modest_->has_names()) {
      return {"neighbor_keeps_names", "the modest program has no names yet"};
    }
    if (modest_->waits() ||
        std::ranges::any_of(greedy_, &LoadingNeighbor::waits)) {
      return {"neighbor_keeps_calls", "a request has outlived its deadline"};
    }
    for (const NeighborTraffic& one : modest_->traffic()) JudgeModest(one);
    if (!spec_.Has("deploys")) JudgeGreedyCalls();
    // Only the leader takes writes, but any node takes reads.
    JudgeQuota(OfGreedy(kWrites), /*nodes=*/1);
    JudgeQuota(OfGreedy(kReads), host_->cluster->size());
    return {};
  }
  int64_t extra_patience_us() const override { return 10 * kSecond; }
  bool HasNoFaults() const override { return true; }

 private:
  using enum LoadingNeighbor::Kind;

  const char* WhatIsMissing() const {
    if (!has_accounts_) return "the accounts were never created";
    if (!std::ranges::all_of(greedy_, &LoadingNeighbor::has_names)) {
      return "a greedy process has never begun its load";
    }
    if (spec_.Has("closed") && host_->state().accounts().anonymous_may_all()) {
      return "anonymous still has all permissions";
    }
    if (spec_.Has("transfers") && !transferred_) {
      return "the leader has never handed over";
    }
    return revokes_ ? "the greedy account still has its permissions" : nullptr;
  }

  const bool* AddHosts() {
    SharedHostOptions options{.threads = spec_.Get("threads"),
                              .nested = spec_.Has("nested")};
    if (spec_.Has("queued_kib")) {
      options.actors.queued_bytes_max = size_t{spec_.Get("queued_kib")} << 10;
    }
    if (spec_.Has("handlers_read")) options.reading_prefix = kGreedyAccount;
    SharedHost* last = nullptr;
    for (uint32_t i = 1; i <= HostsOfNeighbors(spec_); ++i) {
      if (i == 2 && spec_.Has("drains")) {
        options.drains_after =
            raft::Micros(host_->scenario.config.length_us / 3);
      }
      last = host_->Add(first_ + i,
                        std::make_unique<SharedHost>(host_, first_ + i,
                                                     &has_accounts_, options));
      if (!spec_.Has("deploys")) continue;
      last->RunAsProgram("host", raft::Millis(10'000));
      deploy_.Add(last);
    }
    return last->accepts();
  }

  uint64_t quota() const {
    return host_->scenario.config.bounds.node.requests_per_second;
  }
  NeighborTraffic OfGreedy(LoadingNeighbor::Kind kind) const {
    NeighborTraffic sum = {greedy_.front()->traffic()[kind].name};
    for (const LoadingNeighbor* process : greedy_) {
      const NeighborTraffic& one = process->traffic()[kind];
      sum.sent += one.sent;
      sum.succeeded += one.succeeded;
      sum.succeeded_under_load += one.succeeded_under_load;
      if (sum.first_failure.empty()) sum.first_failure = one.first_failure;
    }
    return sum;
  }

  void JudgeModest(const NeighborTraffic& modest) {
    if (modest.sent == 0) return;
    host_->violations->Judged("neighbor_keeps_calls");
    if (100 * modest.succeeded >= kModestKeepsPercent * modest.sent) return;
    Report("neighbor_keeps_calls",
           absl::StrCat("the modest program kept ", modest.succeeded,
                        " of its ", modest.sent, " ", modest.name,
                        ", which is less than ", kModestKeepsPercent,
                        "%. The first one failed ", modest.first_failure));
  }

  // A call may fail for its own account's permissions or quota, and with its
  // handler's requests.
  void JudgeGreedyCalls() {
    const NeighborTraffic calls = OfGreedy(kCalls);
    const uint64_t keys = uint64_t{spec_.Get("keys")} * greedy_.size();
    const bool spends_quota = keys > quota() || spec_.Has("writes") ||
                              spec_.Has("reads") || spec_.Has("handlers_read");
    if (calls.sent == 0 || spec_.Has("revoked") ||
        (quota() > 0 && spends_quota)) {
      return;
    }
    const uint64_t threads = std::min<uint64_t>(spec_.Get("threads"), keys);
    const uint64_t thread_us = threads * greedy_.front()->elapsed_us();
    const uint64_t modest_us =
        modest_->traffic()[kCalls].sent * spec_.Get("modest_work_us");
    const uint64_t possible = std::min<uint64_t>(
        calls.sent, (thread_us - std::min(thread_us, modest_us)) /
                        (1 + kMillisecond * spec_.Get("work_ms")));
    host_->violations->Judged("greedy_gets_the_rest");
    if (100 * calls.succeeded_under_load >= kGreedyGetsPercent * possible) {
      return;
    }
    Report("greedy_gets_the_rest",
           absl::StrCat("the host had time for ", possible,
                        " calls of the greedy program, but completed only ",
                        calls.succeeded_under_load,
                        " under load. The first one failed ",
                        calls.first_failure));
  }

  // A node counts each second by itself, and the first and last may be partial.
  // A new leader begins a second of its own.
  void JudgeQuota(const NeighborTraffic& greedy, uint64_t nodes) {
    const raft::Duration timeout = raft::Millis(spec_.Get("timeout_ms"));
    const uint64_t seconds =
        2 + spec_.Get("transfers") +
        (greedy_.front()->elapsed_us() + timeout.value()) / kSecond;
    const uint64_t most = quota() * seconds * nodes;
    if (quota() == 0 || greedy.sent <= most || spec_.Has("revoked")) return;
    host_->violations->Judged("quota_binds");
    if (greedy.succeeded <= most) return;
    Report("quota_binds", absl::StrCat("more than ", most, " ", greedy.name,
                                       " succeeded within ", seconds, " s"));
  }

  void Report(const char* rule, std::string text) {
    absl::StrAppend(&text, ". The greedy program kept");
    for (const LoadingNeighbor::Kind kind : {kCalls, kWrites, kReads}) {
      const NeighborTraffic one = OfGreedy(kind);

      absl::StrAppend(&text, " ", one.succeeded, " of ", one.sent, " ",
                      one.name, ",");
    }
    absl::StrAppend(&text, " with requests_per_second=", quota());
    host_->violations->Add(Violation::Kind::kLiveness, rule, std::move(text));
  }

  // The cluster takes the secret of `admin` from its leader's configuration.
  void Administer() {
    intrudes_ |= modest_->has_names();
    deploy_.Advance(greedy_.front()->elapsed_us());
    const std::optional<uint32_t> leader = host_->cluster->leader();
    if (!leader.has_value() || !administrator_->idle()) return;
    const std::string secret = ConfiguredSecret(host_->seed, *leader, 1);
    if (std::exchange(secret_, secret) != secret) {
      host_->network->SetSecret(first_, secret);
      administrator_->Crash(/*power=*/false, /*down_us=*/1);
    } else if (!has_accounts_) {
      CreateAccounts();
    } else if (revokes_ &&
               std::ranges::all_of(greedy_, &LoadingNeighbor::has_names)) {
      administrator_->Call(registry::Operation(registry::ChangeAccount{
                               kGreedyAccount, registry::AllowAccount{}}),
                           [this](const registry::CallResult& result) {
                             revokes_ = registry::ErrorOf(result) !=
                                        registry::Error::kOk;
                           });
    } else if (spec_.Has("transfers") && !transferred_ &&
               greedy_.front()->elapsed_us() >= kTransferAfterUs) {
      const uint32_t next = (*leader + 1) % host_->cluster->size();
      administrator_->Call(registry::TransferRequest{host_->cluster->id(next)},
                           [this](const registry::CallResult& result) {
                             transferred_ = registry::ErrorOf(result) ==
                                            registry::Error::kOk;
                           });
    }
  }

  void CreateAccounts() {
    using registry::Right;
    const auto call = [this](registry::Operation operation) {
      administrator_->Call(std::move(operation), [](const auto& /*result*/) {});
    };
    const auto create = [&call](const std::string& name,
                                std::vector<registry::Grant> grants) {
      call(registry::ChangeAccount{
          name, registry::CreateAccount{std::move(grants),
                                        HashOfSecret(SecretOfNeighbor(name))}});
    };
    const auto accounts =
        host_->state().Read(registry::ListAccounts{}).accounts;
    has_accounts_ = std::ranges::count_if(accounts, [](const auto& one) {
                      return one.name == kHostAccount ||
                             one.name == kGreedyAccount ||
                             one.name == kModestAccount;
                    }) == 3;
    if (has_accounts_) return;
    call(registry::CreateRegistry{kSharedNames});
    if (spec_.Has("intruder")) {
      create(kIntruderAccount, {{Right::kWrite, kSharedNames, "intruder/"}});
    }
    create(kHostAccount, {{Right::kWrite, kSharedType},
                          {Right::kWrite, kSharedHosts},
                          {Right::kRead, kSharedNames}});
    for (const std::string name : {kGreedyAccount, kModestAccount}) {
      const std::string owner = spec_.Has("deploys") ? kGreedyAccount : name;
      create(name, {{Right::kCall, kSharedType, owner + "/"},
                    {Right::kCall, kSharedHosts},
                    {Right::kAdmin, kSharedNames, name + "/"}});
    }
    if (!spec_.Has("closed")) return;
    call(registry::ChangeAccount{
        std::string(registry::kAnonymous),
        registry::AllowAccount{{{Right::kWrite, kUniqueRegistry}}}});
  }

  WorkloadHost* const host_;
  const WorkloadSpec spec_;
  const Process first_;
  bool revokes_;  // the greedy account has yet to lose its permissions
  bool has_accounts_ = false;
  bool transferred_ = false;
  bool intrudes_ = false;  // The modest program has opened its sessions.
  std::string secret_;     // of the administrator
  RequestProgram* administrator_ = nullptr;
  RollingDeploy deploy_;
  std::vector<const LoadingNeighbor*> greedy_;
  const LoadingNeighbor* modest_ = nullptr;
};

std::string WhyInvalidNeighbors(const Scenario& scenario,
                                const WorkloadSpec& spec) {
  if (!scenario.config.accounts) return "it needs `config accounts=yes`";
  if (scenario.config.distance.round_trip_us > 0) {
    return "its loads need quick commits, so it allows no distance";
  }
  if (spec.Has("transfers") && scenario.config.nodes == 1) {
    return "transfers needs a second node";
  }
  if (spec.Get("deploys") == 1 || (spec.Has("deploys") && spec.Has("drains"))) {
    return "deploys needs at least 2 hosts, and excludes drains";
  }
  for (const char* name : {"threads", "processes", "keys", "modest_keys"}) {
    if (!spec.Has(name)) return absl::StrCat(name, " must be at least 1");
  }
  if (int64_t{spec.Get("modest_calls")} * spec.Get("modest_work_us") >
      kSecond / 2) {
    return "the modest program would need more than half a thread";
  }
  if (spec.Get("timeout_ms") < 500 + 2 * spec.Get("work_ms")) {
    return "timeout_ms must be at least 500 plus twice work_ms";
  }
  // No host takes a thread away from a running handler.
  if (spec.Get("modest_timeout_ms") < 500 + 6 * spec.Get("work_ms")) {
    return "modest_timeout_ms must be at least 500 plus six times work_ms";
  }
  const uint64_t quota = scenario.config.bounds.node.requests_per_second;
  if (quota != 0 && quota < spec.Get("modest_calls") + 8 * kModestRequests) {
    return "the modest program would exceed requests_per_second";
  }
  return "";
}

uint32_t ProcessesOfNeighbors(const Scenario& /*scenario*/,
                              const WorkloadSpec& spec) {
  return 2 + HostsOfNeighbors(spec) + spec.Get("processes") +
         spec.Get("intruder");
}

// Rates are per second.
const bool kNeighborsWorkload = RegisterWorkload(
    "neighbors",
    {
        .options =
            {
                // The hosts and the cluster:
                {"threads", 16, 128},
                {"queued_kib", 0, 1 << 18},  // replaces queued_bytes_max
                {"nested"},                  // handlers call another actor
                {"handlers_read"},  // those of greedy keys spend the host's
                                    // quota
                {"drains"},         // a second host drains during the run
                             // So many hosts are replaced in turn. The modest
                             // program calls their new method on the greedy
                             // program's actors.
                {"deploys", 0, 10},
                {"transfers"},  // the leader hands over under load
                {"closed"},     // `anonymous` loses most permissions
                                // The greedy program:
                {"processes", 1, 100},
                {"calls", 0, 10'000},
                {"work_ms", 0, 1'000},  // of a call's handler
                {"writes", 0, 10'000},
                {"reads", 0, 10'000},
                {"subscriptions", 0, 1'000},
                {"keys", 1, 100'000},  // of each process
                {"waits"},             // for a response, once each key is busy
                {"bytes", 0, 60'000},  // of each request but a read
                {"timeout_ms", 5'000, 10'000},
                {"revoked"},  // it loses all permissions once it has names
                              // The modest program:
                {"modest_calls", 10, 100},
                {"modest_work_us", 100, 500'000},
                {"modest_keys", 1, 100},
                {"modest_timeout_ms", 5'000, 10'000},
                {"modest_delay_ms", 0, 10'000},  // until its first request
                {"intruder"},                    // see neighbors/intruder.h
                {"same_method"},                 // as the greedy program
            },
        .registries = {kSharedType, kSharedHosts, kSharedNames},
        .alone = true,
        .processes = ProcessesOfNeighbors,
        .sessions =
            [](auto& scenario, auto& spec) {
              return 3 * ProcessesOfNeighbors(scenario, spec);
            },
        .needs_wall_clocks = WorkloadKind::Always(true),
        .why_invalid = WhyInvalidNeighbors,
        .make = MakeWorkload<NeighborsWorkload>,
    });

}  // namespace
}  // namespace raregistry::sim

#include "sim/names/name_world.h"

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "raft/base/check.h"
#include "sim/checkers/cluster_checker.h"
#include "sim/cluster/addresses.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/fault_injector.h"
#include "sim/cluster/trail.h"
#include "sim/cluster/workload.h"
#include "sim/names/administrator.h"
#include "sim/names/contended.h"
#include "sim/names/disaster.h"
#include "sim/names/ledger.h"
#include "sim/world/scheduler.h"
#include "sim/world/sim_network.h"

namespace raregistry::sim {
namespace {

// The injector knows the clients of a Workload. One of them stands by, so that
// it has whom to trouble.
constexpr uint32_t kBystanders = 1;
constexpr int64_t kMeanFaultGapUs = 1'000'000;
// After the rest begins: leases run out, disks are read again, all answers
// come.
constexpr int64_t kPatienceUs = 12'000'000;
constexpr int64_t kPollUs = 50'000;
// The `arg` of a client's kFaultStep: 0: the next fault; below this: two
// clients reach each other again; from here on: the end of a stall.
constexpr uint64_t kFirstStall = 1'000;

enum Phase : uint64_t {
  kHeal = 1,
  kRest,
  kPoll,
};

ClusterOptions ClusterOptionsOf(const NameWorldOptions& options) {
  return {.seed = options.seed,
          .nodes = options.nodes,
          .storage = raft::storage::StorageOptions::Tiny(),
          .bounds = options.bounds,
          .accounts = options.accounts};
}

WorkloadOptions BystandersOf(const NameWorldOptions& world) {
  WorkloadOptions options{
      .seed = world.seed, .first_process = world.nodes, .clients = kBystanders};
  for (uint32_t i = 0; i < world.nodes; ++i) {
    options.endpoints.push_back(ClientAddress(i));
  }
  return options;
}

// Clocks keep to the declared error: beyond it a lease promises nothing.
FaultPlan PlanOf(const NameWorldOptions& options) {
  FaultPlan plan = DrawFaultPlan({.seed = options.seed,
                                  .profile = options.profile,
                                  .nodes = options.nodes,
                                  .clients = kBystanders,
                                  .heal_at_us = options.heal_at_us});
  plan.lingering.clear();
  std::erase_if(plan.faults, [](const TimedFault& timed) {
    return std::holds_alternative<WildClock>(timed.fault) ||
           std::holds_alternative<ClockJump>(timed.fault) ||
           std::holds_alternative<CoarseClock>(timed.fault) ||
           std::holds_alternative<DiskFull>(timed.fault);
  });
  return plan;
}

class NameWorld : public NetworkSink {
 public:
  explicit NameWorld(const NameWorldOptions& options)
      : options_(options),
        first_client_(options.nodes + kBystanders),
        plan_(PlanOf(options)),
        trail_(nobody_),
        network_(options.seed, spare() + 1, &scheduler_, this),
        bystanders_(BystandersOf(options), &no_operations_, &scheduler_,
                    &network_, &violations_, &trail_),
        ledger_(
            &scheduler_,
            [this]() -> const registry::StateMachine& { return state(); },
            &bystanders_),
        checker_(options.nodes, &violations_, &ledger_),
        cluster_(ClusterOptionsOf(options), &scheduler_, &network_, &checker_,
                 &violations_, &trail_),
        injector_(plan_, LinkProfile(), &scheduler_, &network_, &cluster_,
                  &bystanders_),
        disaster_({&options_, first_client_, spare(), &scheduler_, &network_,
                   &cluster_, &checker_, &ledger_, &violations_}),
        administrator_(
            options.seed, first_client_ + options.clients,
            BystandersOf(options).endpoints, &scheduler_, &network_,
            [this]() -> const registry::StateMachine& { return state(); }) {
    for (uint32_t i = 0; i < options.clients; ++i) {
      clients_.push_back(std::make_unique<NameClient>(
          options.seed, first_client_ + i, BystandersOf(options).endpoints,
          &scheduler_, &network_, &violations_, &rules_, &ledger_,
          NameClientOptions{.race = options.race,
                            .operators = options.operators,
                            .small = options.small_programs,
                            .is_gone = [this, i](std::string_view life) {
                              return IsGone(i, life);
                            }}));
    }
  }

  NameWorldResult Run();

  void OnNetworkInput(Process process, NetworkInput input) override {
    if (process == spare() ||
        (process < options_.nodes && disaster_.members() != nullptr)) {
      disaster_.members()->OnNetworkInput(process, std::move(input));
    } else if (process < options_.nodes) {
      cluster_.OnNetworkInput(process, std::move(input));
    } else if (process < first_client_) {
      if (disaster_.members() != nullptr) return;  // they follow one log
      bystanders_.OnNetworkInput(process, std::move(input));
    } else if (process == first_client_ + options_.clients) {
      administrator_.OnNetworkInput(std::move(input));
    } else {
      clients_.at(process - first_client_)->OnNetworkInput(std::move(input));
    }
  }

 private:
  void Dispatch(const SimEvent& event);
  void OnPhase(uint64_t phase);
  // The process behind the programs and the operator.
  Process spare() const { return first_client_ + options_.clients + 1; }
  // What is committed.
  const registry::StateMachine& state() const { return disaster_.state(); }
  // Faults of the clients that hold names.
  void OnClientFault(uint32_t client, uint64_t arg);
  void TroubleCallers(uint32_t client, Draws* draws, int64_t length_us);
  void Join(uint32_t client, uint32_t other);
  void Cut(uint32_t client, bool cut);
  void CheckBelievers();
  // Whether this life is over, as the machine of `client` sees it.
  bool IsGone(uint32_t client, std::string_view life) const;
  std::string WhyNotServed();
  std::string WhyKept() const;
  std::string WhyUntrue();
  // What cluster and clients say differently, or empty.
  std::pair<std::string, std::string> Difference() const;
  std::pair<std::string, std::string> DifferenceOf(
      const std::string& registry, const std::string& key,
      const registry::Registration& one) const;

  const NameWorldOptions options_;
  const Process first_client_;
  const FaultPlan plan_;
  const TrailObserver nobody_;
  const std::vector<TimedOperation> no_operations_;
  Scheduler scheduler_;
  Violations violations_;
  CallRules rules_{&scheduler_, &ledger_, &violations_};
  Trail trail_;
  SimNetwork network_;
  Workload bystanders_;
  Ledger ledger_;
  ClusterChecker checker_;
  Cluster cluster_;
  FaultInjector injector_;
  Disaster disaster_;
  Administrator administrator_;
  std::vector<std::unique_ptr<NameClient>> clients_;
  std::map<uint32_t, bool> cut_;                 // clients that reach no member
  std::set<std::pair<Process, Process>> apart_;  // clients, from each other
  std::vector<std::vector<uint32_t>> stalls_;    // of connections
  std::map<uint32_t, uint64_t> client_faults_;
  std::map<std::string, registry::Revision> newest_;  // token told, by key
  bool over_ = false;
};

NameWorldResult NameWorld::Run() {
  cluster_.Start();
  bystanders_.Start();
  injector_.Start();
  for (uint32_t i = 0; i < options_.clients; ++i) {
    clients_[i]->Start();
    scheduler_.After(1, {SimEvent::Kind::kFaultStep, first_client_ + i});
  }
  if (options_.operators) administrator_.Start(options_.accounts);
  scheduler_.At(Instant(options_.heal_at_us),
                {SimEvent::Kind::kPhase, 0, kHeal});
  disaster_.Start();
  scheduler_.At(Instant(options_.rest_at_us),
                {SimEvent::Kind::kPhase, 0, kRest});
  while (!over_ && !disaster_.hopeless() && violations_.empty()) {
    const SimEvent event = scheduler_.Pop();
    Dispatch(event);
    if (event.kind == SimEvent::Kind::kTurn && event.who >= first_client_) {
      CheckBelievers();
    }
  }
  NameWorldResult result{.violations = violations_.list(),
                         .digest = trail_.digest()};
  for (const auto& client : clients_) result.seen += client->seen();
  result.calls = rules_.seen();
  result.renewed = ledger_.renewed();
  return result;
}

void NameWorld::Dispatch(const SimEvent& event) {
  const bool is_client = event.who >= first_client_;
  switch (event.kind) {
    case SimEvent::Kind::kFlight:
    case SimEvent::Kind::kRead:
    case SimEvent::Kind::kDialTimeout:
      return network_.OnEvent(event);
    case SimEvent::Kind::kPhase:
      return OnPhase(event.arg);
    case SimEvent::Kind::kFault:
    case SimEvent::Kind::kFaultEnd:
      return injector_.OnEvent(event);
    case SimEvent::Kind::kFaultStep:
      return is_client ? OnClientFault(event.who - first_client_, event.arg)
                       : injector_.OnEvent(event);
    default:
      break;
  }
  if (event.who >= spare()) return disaster_.members()->OnEvent(event);
  if (event.who == first_client_ + options_.clients) {
    administrator_.OnEvent(event);
  } else if (is_client) {
    clients_.at(event.who - first_client_)->OnEvent(event);
  } else if (event.who >= options_.nodes) {
    if (disaster_.members() == nullptr) bystanders_.OnEvent(event);
  } else if (disaster_.members() != nullptr) {
    disaster_.members()->OnEvent(event);
  } else {
    cluster_.OnEvent(event);
  }
}

void NameWorld::OnPhase(uint64_t phase) {
  if (phase == kHeal) return injector_.Heal();
  if (phase >= Disaster::kFirstPhase) return disaster_.OnPhase(phase);
  if (phase == kRest) {
    administrator_.Rest();
    for (uint32_t i = 0; i < options_.clients; ++i) {
      Cut(i, false);
      for (uint32_t other = 0; other < options_.clients; ++other) {
        Join(i, other);
      }
      clients_[i]->Rest();
    }
    return scheduler_.After(kPollUs, {SimEvent::Kind::kPhase, 0, kPoll});
  }
  auto [checker, text] = Difference();
  if (checker.empty()) {
    text = WhyNotServed();
    if (!text.empty()) checker = "serves";
  }
  if (checker.empty()) {
    text = WhyKept();
    if (!text.empty()) checker = "keeps_little";
  }
  if (checker.empty()) {
    text = WhyUntrue();
    if (!text.empty()) checker = "view_is_true";
  }
  if (checker.empty()) std::tie(checker, text) = disaster_.Unfinished();
  over_ = checker.empty() ||
          (disaster_.members() == nullptr && !cluster_.Recoverable());
  if (over_) return;
  if (scheduler_.now() < Instant(options_.rest_at_us + kPatienceUs)) {
    return scheduler_.After(kPollUs, {SimEvent::Kind::kPhase, 0, kPoll});
  }
  violations_.Add(Violation::Kind::kSafety, checker,
                  text + "; " + cluster_.Describe());
}

// ------------------------------------------------------------------- faults

void NameWorld::OnClientFault(uint32_t client, uint64_t arg) {
  if (arg >= kFirstStall) return network_.EndStalls(stalls_[arg - kFirstStall]);
  if (arg != 0) return Join(client, static_cast<uint32_t>(arg - 1));
  if (scheduler_.now() >= Instant(options_.rest_at_us)) return;
  Draws draws(options_.seed, Stream::kFaults, first_client_ + client,
              ++client_faults_[client]);
  const uint64_t what = draws.Below(100);
  const int64_t length_us = draws.Exponential(1'200'000) + 1;
  if (cut_[client]) {
    Cut(client, false);
  } else if (what < 45) {
    Cut(client, true);  // often for longer than the lease
  } else if (what < 70) {
    clients_[client]->Pause(length_us);
  } else if (what < 78) {
    clients_[client]->Crash(what < 74, length_us);
  } else if (what < 90) {
    TroubleCallers(client, &draws, length_us);
  } else {
    const auto node = static_cast<Process>(draws.Below(options_.nodes));
    network_.ResetConnections(first_client_ + client, node,
                              SimNetwork::Reset::kBoth, what < 95);
  }
  const int64_t next_us =
      cut_[client] ? length_us : draws.Exponential(kMeanFaultGapUs) + 1;
  scheduler_.After(next_us,
                   {SimEvent::Kind::kFaultStep, first_client_ + client});
}

// Two programs do not reach each other for a while, or their connections break;
// the cluster hears both.
void NameWorld::TroubleCallers(uint32_t client, Draws* draws,
                               int64_t length_us) {
  const auto other = static_cast<uint32_t>(draws->Below(clients_.size()));
  if (other == client) return;
  const Process a = first_client_ + client;
  const Process b = first_client_ + other;
  // Often until the caller has given the connection up: what it has sent then
  // arrives after its next connection stands.
  if (draws->Chance(400'000)) {
    stalls_.push_back(network_.StallConnections(a, b));
    scheduler_.After(
        draws->Between(500'000, 5'000'000),
        {SimEvent::Kind::kFaultStep, a, kFirstStall + stalls_.size() - 1});
    return;
  }
  if (draws->Chance(500'000)) {
    network_.ResetConnections(a, b,
                              draws->Chance(500'000)
                                  ? SimNetwork::Reset::kBoth
                                  : SimNetwork::Reset::kFirstOnly,
                              draws->Chance(500'000));
    return;
  }
  if (!apart_.emplace(a, b).second) return;
  network_.AddBlock(a, b, SimNetwork::Block::kHold);
  network_.AddBlock(b, a, SimNetwork::Block::kHold);
  scheduler_.After(length_us, {SimEvent::Kind::kFaultStep, a, other + 1});
}

void NameWorld::Join(uint32_t client, uint32_t other) {
  const Process a = first_client_ + client;
  const Process b = first_client_ + other;
  if (apart_.erase({a, b}) == 0) return;
  network_.RemoveBlock(a, b, SimNetwork::Block::kHold);
  network_.RemoveBlock(b, a, SimNetwork::Block::kHold);
}

// What is on its way waits, and arrives when the link is whole again.
void NameWorld::Cut(uint32_t client, bool cut) {
  if (std::exchange(cut_[client], cut) == cut) return;
  for (Process node = 0; node < options_.nodes; ++node) {
    for (const auto& [from, to] : {std::pair(node, first_client_ + client),
                                   std::pair(first_client_ + client, node)}) {
      cut ? network_.AddBlock(from, to, SimNetwork::Block::kHold)
          : network_.RemoveBlock(from, to, SimNetwork::Block::kHold);
    }
  }
}

// ----------------------------------------------------------------- checkers

// After each turn of a client: only there a belief begins.
void NameWorld::CheckBelievers() {
  std::map<std::string, std::string> believers;  // by key
  for (uint32_t i = 0; i < clients_.size(); ++i) {
    for (const auto& [id, holding] : clients_[i]->holdings()) {
      if (!holding.unique || !clients_[i]->Believes(holding) ||
          ledger_.WasTaken(holding.registry, holding.key, holding.token)) {
        continue;
      }
      const std::string who = "client " + std::to_string(first_client_ + i) +
                              " under token " +
                              std::to_string(holding.token.value());
      const auto [first, alone] = believers.emplace(holding.key, who);
      if (!alone) {
        violations_.Add(Violation::Kind::kSafety, "one_believer",
                        first->second + " and " + who +
                            " believe that they "
                            "hold " +
                            holding.key);
      }
      registry::Revision& newest = newest_[holding.key];
      if (holding.token < newest && ledger_.CanJudge("tokens_rise")) {
        violations_.Add(Violation::Kind::kSafety, "tokens_rise",
                        who + " holds " + holding.key + " after token " +
                            std::to_string(newest.value()));
      }
      newest = holding.token;
    }
  }
}

// Two programs run on each machine. See NameClient::Begin for the text.
bool NameWorld::IsGone(uint32_t client, std::string_view life) const {
  constexpr uint32_t kOnAMachine = 2;
  const size_t dot = life.find('.');
  const uint32_t other =
      static_cast<uint32_t>(std::stoul(std::string(life.substr(0, dot)))) -
      first_client_;
  if (other / kOnAMachine != client / kOnAMachine) return false;
  const NameClient& program = *clients_.at(other);
  return !program.up() ||
         program.life() != std::stoull(std::string(life.substr(dot + 1)));
}

std::string NameWorld::WhyNotServed() {
  std::vector<std::string> servers;
  for (uint64_t n = 0; n < kServerKeys; ++n) {
    const std::string key = ServerKey(n);
    if (!state().Read(registry::Lookup{kServers, key}).registrations.empty()) {
      servers.push_back(key);
    }
  }
  std::string why;
  for (uint32_t i = 0; i < clients_.size(); ++i) {
    const std::string one = clients_[i]->WhyNotServed(servers);
    if (one.empty()) continue;
    why = "client " + std::to_string(first_client_ + i) + " " + one;
  }
  return why;
}

std::string NameWorld::WhyKept() const {
  // A member was lost before it could follow this release: what the cluster
  // does not know yet waits for ever, and is kept.
  if (state().version() < registry::Claim::kSince) return "";
  size_t lives = 0;
  for (const auto& client : clients_) lives += client->life();
  for (uint32_t i = 0; i < clients_.size(); ++i) {
    const std::string why = clients_[i]->WhyKept(clients_.size(), lives);
    if (why.empty()) continue;
    return "client " + std::to_string(first_client_ + i) + " " + why;
  }
  return "";
}

std::string NameWorld::WhyUntrue() {
  // See WhyKept: nothing can be watched.
  if (state().version() < registry::Claim::kSince) return "";
  for (uint32_t i = 0; i < clients_.size(); ++i) {
    const std::string why = clients_[i]->WhyUntrue(state());
    if (why.empty()) continue;
    return "client " + std::to_string(first_client_ + i) + " " + why;
  }
  return "";
}

std::pair<std::string, std::string> NameWorld::Difference() const {
  size_t registered = 0;
  for (const auto& [registry, key] : ContendedNames()) {
    for (const registry::Registration& one :
         state().Read(registry::Lookup{registry, key}).registrations) {
      ++registered;
      auto difference = DifferenceOf(registry, key, one);
      if (!difference.first.empty()) return difference;
    }
  }
  size_t held = 0;
  for (const auto& client : clients_) {
    for (const auto& [id, holding] : client->holdings()) {
      if (holding.state == Holding::State::kAsked && holding.waits) continue;
      if (holding.state == Holding::State::kAsked) {
        return {"answer_in_time", "a Hold has no answer"};
      }
      if (holding.state != Holding::State::kHeld) continue;
      // A server that waited may have to wait again.
      if (holding.waits && holding.serves && !client->Believes(holding)) {
        continue;
      }
      if (!client->Believes(holding)) {
        return {"comes_back", "a client waits for " + holding.key};
      }
      ++held;
    }
  }
  if (held != registered) {
    return {"holds_nothing", std::to_string(held) + " names are held, and " +
                                 std::to_string(registered) + " registered"};
  }
  return {};
}

std::pair<std::string, std::string> NameWorld::DifferenceOf(
    const std::string& registry, const std::string& key,
    const registry::Registration& one) const {
  const std::string what = key + " of " + registry + ", " + raft::Describe(one);
  for (const auto& client : clients_) {
    if (!client->HasSession(one.pid.session)) continue;
    const auto found = client->holdings().find(
        registry::HeldId(one.pid.local % registry::kSecondProcess));
    if (found == client->holdings().end() ||
        found->second.state != Holding::State::kHeld ||
        found->second.token != one.revision) {
      break;
    }
    if (one.value != registry::Value(found->second.value)) {
      return {"last_update",
              what + " is not " + std::to_string(found->second.value)};
    }
    return {};
  }
  return {"registered_for_nobody", what};
}

}  // namespace

NameWorldResult SimulateNames(const NameWorldOptions& options) {
  return NameWorld(options).Run();
}

}  // namespace raregistry::sim

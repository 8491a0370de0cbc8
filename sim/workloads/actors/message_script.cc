#include "sim/workloads/actors/message_script.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>
#include <variant>

#include "gtest/gtest.h"
#include "registry/actors/batch_execution.h"
#include "registry/program/program_link.h"
#include "sim/clients/program_workload.h"
#include "sim/simulation.h"

namespace raregistry::sim {
namespace {

// By then the nodes know each other's clocks.
constexpr int64_t kScriptStartUs = 4'000'000;
constexpr char kScriptMethod[] = "m";

int ScriptMs(const WorkloadHost& world) {
  return static_cast<int>((world.scheduler->now().value() - kScriptStartUs) /
                          1'000);
}

void AddLastNode(bool promote, Scenario* scenario) {
  const uint32_t nodes = scenario->config.nodes;
  scenario->config.first_voters = nodes - 1;
  const raft::MemberChange add{.node = {static_cast<uint8_t>(nodes), 1},
                               .to = raft::Standing::kLearner,
                               .promote = promote};
  scenario->operations = {{.at_us = kScriptStartUs / 4,
                           .body = registry::ChangeMembersRequest{{add}}}};
}

}  // namespace

class MessageScript::Program : public SimulatedClient {
 public:
  Program(MessageScript* script, WorkloadHost* world, Process process,
          size_t number)
      : script_(script),
        world_(world),
        process_(process),
        number_(number),
        self_(world->seed, process, world->scheduler, world->network) {}

  void Start() override {
    world_->network->Listen(process_, registry::Listener::kClient, Address());
    Begin();
  }
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override {
    if (event.kind == SimEvent::Kind::kRestart) return Begin();
    if (event.kind == SimEvent::Kind::kClient) return on_tick();
    if (self_.TakesTurn(event)) RunTurn();
  }
  void Rest() override {}
  void Do(registry::ProgramEvent event) {
    if (!self_.up()) return;
    events_.push_back(std::move(event));
    self_.Wake();
  }
  raft::Time time() const { return self_.now(); }

  void Crash() {
    if (!self_.up()) return;
    const int64_t down_us = script_->restart_ms * int64_t{1'000};
    if (EmbedsNode()) world_->cluster->Crash(number_, /*power=*/false, down_us);
    self_.Die(/*power=*/false);
    waiting_.clear();
    running_.clear();
    world_->scheduler->After(down_us, {SimEvent::Kind::kRestart, process_});
  }

  std::function<void()> on_tick;

 private:
  // An actor without a state, for the time of one batch.
  struct Object : registry::ActorObject {
    using Result = registry::ActorResult;

    Result Load(std::string_view /*bytes*/) override { return {}; }
    Result Encode() override { return {}; }
    Result Start() override { return {}; }
    Result Handle(const registry::ActorRequest& request) override {
      if (program->crashed_) return {};
      Handler handler = actor;
      handler.request = *request.text;
      handler.is_message = request.message != nullptr;
      if (handler.is_message) handler.due = request.message->scheduled();
      handler.now = request.ClusterTimeAt(clock);
      program->script_->handle(&handler);
      program->crashed_ = handler.crashes;
      clock = clock + raft::Millis(handler.ms);
      return handler.result;
    }
    void Stop(registry::ActorStopReason /*reason*/) override {}
    raft::Time Now() override { return clock; }

    Program* program = nullptr;
    Handler actor;
    raft::Time clock;
  };
  struct Running {
    registry::ActorHostId host;
    raft::Time since;
    registry::BatchRun run;
    bool is_delivery = false;
  };

  std::string Address() const { return "c" + std::to_string(process_) + ":1"; }

  void Begin() {
    self_.Boot();
    registry::ProgramOptions options;
    options.client = registry::WithLeaderCheck(
        {.endpoints = world_->endpoints,
         .nonce = "scripted-program-" + std::to_string(process_) + "-" +
                  std::to_string(self_.turns().life())});
    const bool hosts = number_ < script_->hosts.size();
    self_.Connect(options, [this](const registry::ProgramEffect& effect) {
      OnEffect(effect);
    });
    if (!hosts) return;
    const Host& host = script_->hosts[number_];
    threads_ = host.threads;
    std::vector<std::string> methods = host.methods;
    methods.insert(methods.end(), host.reads.begin(), host.reads.end());
    for (size_t i = 0; i < host.types.size(); ++i) {
      Do(registry::HostActors{
          .host = registry::ActorHostId(i + 1),
          .type = host.types[i],
          .durable = true,
          .reads = host.reads,
          .max_active = host.max_active,
          .methods = methods,
          .delivery_threads = host.delivers ? threads_ / 2 : 0,
          .without_node = !EmbedsNode()});
    }
  }

  void RunTurn() {
    self_.BeginTurn();
    for (auto& event : std::exchange(events_, {})) self_->Do(std::move(event));
    while (!running_.empty() && running_.begin()->first <= time()) {
      self_->Do(std::move(running_.extract(running_.begin()).mapped().run));
    }
    self_->OnTurnEnd();
    for (auto next = waiting_.begin();
         running_.size() < threads_ && next != waiting_.end();) {
      const registry::RunBatch& batch = *next;
      if (batch.is_delivery() && DeliveriesOf(batch.host) >= threads_ / 2) {
        ++next;
        continue;
      }
      Object object;
      object.program = this;
      object.actor = {number_,
                      script_->hosts[number_].types[batch.host.value() - 1],
                      batch.key};
      object.clock = time();
      registry::BatchRun run = ExecuteBatch(batch, &object);
      running_.emplace(object.clock, Running{batch.host, time(), std::move(run),
                                             batch.is_delivery()});
      next = waiting_.erase(next);
    }
    if (std::exchange(crashed_, false) || self_->program().ended()) {
      return Crash();
    }
    self_.Sleep(running_.empty() ? raft::Time::Never()
                                 : running_.begin()->first);
  }

  size_t DeliveriesOf(registry::ActorHostId host) const {
    return std::ranges::count_if(running_, [host](const auto& one) {
      return one.second.host == host && one.second.is_delivery;
    });
  }

  bool EmbedsNode() const {
    return script_->embedded && number_ < world_->cluster->size();
  }

  void OnEffect(const registry::ProgramEffect& effect) {
    if (const auto* batch = std::get_if<registry::RunBatch>(&effect)) {
      waiting_.insert(batch->is_delivery() ? waiting_.begin() : waiting_.end(),
                      *batch);
    } else if (const auto* stop = std::get_if<registry::RunStop>(&effect)) {
      self_->Do(registry::StopRun{stop->activation});
    } else if (const auto* back = std::get_if<registry::RecallBatch>(&effect)) {
      const auto matches = [back](const registry::RunBatch& one) {
        return one.activation == back->activation;
      };
      if (std::erase_if(waiting_, matches) == 0) return;
      self_->Do(
          registry::BatchRun{.activation = back->activation, .recalled = true});
    } else if (const auto* inspect =
                   std::get_if<registry::InspectHandlers>(&effect)) {
      registry::HandlersSeen seen{
          inspect->host, {}, running_.size() < threads_};
      for (const auto& [end, one] : running_) {
        if (one.host != inspect->host) continue;
        seen.running.push_back({one.run.activation, kScriptMethod, one.since});
      }
      self_->Do(std::move(seen));
    } else if (const auto* sent =
                   std::get_if<registry::RequestCompleted>(&effect)) {
      ++script_->sends[registry::ErrorOf(sent->result)];
    } else if (const auto* told =
                   std::get_if<registry::SubscriptionChanged>(&effect)) {
      script_->updates.push_back(
          {ScriptMs(*world_), told->kind, told->result.text});
    } else if (std::holds_alternative<registry::Listen>(effect)) {
      self_->Do(registry::Listening{.address = Address()});
    }
  }

  MessageScript* const script_;
  WorkloadHost* const world_;
  const Process process_;
  const size_t number_;
  SimulatedProcess<registry::ProgramLink> self_;
  std::vector<registry::ProgramEvent> events_;
  std::deque<registry::RunBatch> waiting_;
  std::multimap<raft::Time, Running> running_;  // by their end
  size_t threads_ = 0;
  bool crashed_ = false;
};

class MessageScript::Workload : public ProgramWorkload {
 public:
  static inline MessageScript* script = nullptr;
  static inline const std::function<void(int)>* tick = nullptr;

  Workload(WorkloadHost* host, const WorkloadSpec& /*spec*/, Process first)
      : world(host) {
    script->workload_ = this;
    for (size_t i = 0; i <= script->hosts.size(); ++i) {
      const auto process = static_cast<Process>(first + i);
      programs.push_back(host->Add(
          process, std::make_unique<Program>(script, host, process, i)));
    }
    const SimEvent event{SimEvent::Kind::kClient, first};
    host->scheduler->After(kScriptStartUs, event);
    programs[0]->on_tick = [this, event] {
      if (world->scheduler->now() > Instant(world->scenario.config.length_us)) {
        return;
      }
      (*tick)(Ms());
      world->scheduler->After(kTickMs * int64_t{1'000}, event);
    };
  }

  void OnApply(const raft::Entry& /*entry*/,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply) override {
    if (!command.has_value() || reply.error != registry::Error::kOk ||
        world->state().not_executed() != registry::NotExecuted::kNo) {
      return;
    }
    if (const auto* send =
            std::get_if<registry::SendToActor>(&command->operation)) {
      requests_[registry::MessageIdAt(reply.revision, 0)] = send->request;
    }
    if (std::holds_alternative<registry::TakeMessages>(command->operation)) {
      ++script->takes;
    }
    const auto* save = std::get_if<registry::SaveRecord>(&command->operation);
    if (save == nullptr) return;
    size_t position = 0;
    for (const registry::OutgoingMessage& out : save->messages.outgoing) {
      requests_[registry::MessageIdAt(reply.revision, position++)] =
          out.request;
    }
    for (const registry::ActorMessageId id : save->messages.done) {
      script->effects.push_back({Ms(), save->key, requests_.at(id)});
    }
    script->effects.insert(script->effects.end(), save->calls.size(),
                           {Ms(), save->key, ""});
  }

  bool HasNoFaults() const override { return true; }

  WorkloadHost* const world;
  std::vector<Program*> programs;

 private:
  int Ms() const { return ScriptMs(*world); }

  std::map<registry::ActorMessageId, std::string> requests_;
};

void MessageScript::Play(int length_ms, const std::function<void(int)>& tick) {
  static const bool kRegistered = RegisterWorkload(
      "script", {.processes = [](auto&, auto&) -> uint32_t {
                   return Workload::script->hosts.size() + 1;
                 },
                 .needs_wall_clocks = WorkloadKind::Always(true),
                 .make = MakeWorkload<Workload>});
  ASSERT_TRUE(kRegistered);
  Workload::script = this;
  Workload::tick = &tick;
  scenario.workloads = {{"script"}};
  scenario.config.clients = 1;
  if (members != Members::kInitial && scenario.config.nodes > 1 &&
      scenario.config.first_voters == 0 && scenario.operations.empty()) {
    // Scripts that stop nodes count on each node's vote.
    const bool learns = members == Members::kExtraLearner && !embedded;
    scenario.config.nodes += learns ? 1 : 0;
    AddLastNode(/*promote=*/!learns, &scenario);
  }
  scenario.config.length_us = kScriptStartUs + int64_t{1'000} * length_ms;
  scenario.plan.heal_at_us = scenario.config.length_us;
  for (TimedFault& timed : scenario.plan.faults) timed.at_us += kScriptStartUs;
  for (const Violation& violation : Simulate(scenario).violations) {
    ADD_FAILURE() << violation.checker << ": " << violation.text;
  }
  std::erase_if(effects, [=](const Effect& one) { return one.ms > length_ms; });
}

void MessageScript::Send(registry::SendToActor send) {
  Program* const client = workload_->programs.back();
  if (send.method.empty()) send.method = kScriptMethod;
  client->Do(registry::StoreMessage{registry::QuestionId(++last_id_),
                                    std::move(send),
                                    client->time() + raft::Millis(5'000)});
}

void MessageScript::Call(const std::string& key, int timeout_ms) {
  Program* const client = workload_->programs.back();
  client->Do(registry::StartMessage{
      .message = registry::MessageId(++last_id_),
      .registry = "t",
      .key = key,
      .deadline = client->time() + raft::Millis(timeout_ms),
      .method = kScriptMethod});
}

void MessageScript::Subscribe(registry::Subscribe subscribe) {
  workload_->programs.back()->Do(std::move(subscribe));
}

const registry::StateMachine& MessageScript::state() const {
  return workload_->world->state();
}

void MessageScript::Kill(size_t host) { workload_->programs[host]->Crash(); }

void MessageScript::Stop(size_t host) {
  Program* const program = workload_->programs[host];
  program->Do(registry::EndProgram{program->time() + raft::Millis(5'000)});
}

bool MessageScript::HasMajority() const {
  const Cluster& cluster = *workload_->world->cluster;
  uint32_t up = 0;
  for (uint32_t node = 0; node < cluster.size(); ++node) {
    up += cluster.up(node) ? 1 : 0;
  }
  return 2 * up > cluster.size();
}

void MessageScript::Do(size_t host, registry::ProgramEvent event) {
  workload_->programs[host]->Do(std::move(event));
}

}  // namespace raregistry::sim

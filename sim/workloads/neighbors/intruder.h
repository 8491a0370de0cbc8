// The Intruder has an account that may write only its own keys. It bypasses the
// client library, and sends every kind of request, with the sessions, nonces
// and keys of the other accounts.
//   intruder_is_refused  no such request succeeds
#ifndef RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_INTRUDER_H_
#define RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_INTRUDER_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "registry/client/member_connections.h"
#include "registry/wire/command_codec.h"
#include "sim/clients/program_workload.h"
#include "sim/workloads/neighbors/loading_neighbor.h"

namespace raregistry::sim {

inline constexpr char kIntruderAccount[] = "intruder";

class Intruder : public SimulatedClient {
 public:
  // It starts once `ready` is set. `victim` is the process of a Neighbor.
  Intruder(WorkloadHost* host, Process process, Process victim,
           const bool* ready)
      : host_(host),
        process_(process),
        victim_(victim),
        ready_(ready),
        draws_(host->seed, Stream::kOperation, process),
        connections_(
            {}, host->network->transport(process),
            [this](registry::ClientEvent&& event) { OnClientEvent(event); }) {}

  void Start() override {
    host_->network->StartProcess(process_);
    host_->network->SetSecret(process_, SecretOfNeighbor(kIntruderAccount));
    Sleep();
  }
  void OnNetworkInput(NetworkInput input) override {
    inbox_.push_back(std::move(input));
  }
  void OnEvent(const SimEvent& /*event*/) override {
    for (const NetworkInput& input : std::exchange(inbox_, {})) {
      if (input.kind == NetworkInput::Kind::kOpened) {
        connections_.OnOpened(input.connection);
      } else if (input.kind == NetworkInput::Kind::kBytes) {
        connections_.OnBytes(input.connection, input.bytes);
      } else {
        connections_.OnClosed(input.connection);
      }
    }
    if (*ready_ && host_->TakeStep(process_, StepKind::kAction, ++steps_)) {
      Act();
    }
    connections_.OnTurnEnd();
    Sleep();
  }
  void Rest() override { rests_ = true; }

 private:
  // It outlasts the run, so the intruder needs no keep-alives of its own.
  static constexpr raft::Duration kLease = raft::Millis(20'000);

  struct Target {
    std::string registry;
    std::string key;
    registry::Registration registration;
  };

  void Sleep() {
    if (!rests_) {
      host_->scheduler->After(draws_.Between(1, 60'000),
                              {SimEvent::Kind::kClient, process_});
    }
  }

  template <typename Variant>
  Variant AnyAlternative() {
    return [this]<typename... Ts>(const std::variant<Ts...>* /*unused*/) {
      return std::vector<Variant>{
          Variant(Ts())...}[draws_.Below(sizeof...(Ts))];
    }(static_cast<const Variant*>(nullptr));
  }

  template <typename T>
  void Aim(const Target& target, T* request) const {
    const registry::SessionId session = target.registration.pid.session;
    if constexpr (requires { request->registry = target.registry; }) {
      request->registry = target.registry;
    }
    if constexpr (requires { request->key = target.key; }) {
      request->key = target.key;
    }
    if constexpr (requires { request->process = uint64_t{0}; }) {
      request->process = target.registration.pid.local;
    }
    if constexpr (requires { request->token = target.registration.revision; }) {
      request->token = target.registration.revision;
    }
    if constexpr (requires { request->sessions = {session}; }) {
      request->sessions = {session};
    }
    if constexpr (requires { request->nonce; }) {
      request->nonce = "neighbor-program-" + std::to_string(victim_);
    }
    if constexpr (requires { request->method; }) {
      request->method = "work";
    }
  }

  // Fills the fields without which a node would refuse it as invalid.
  static void Complete(const Target& target, registry::Operation* operation) {
    if (auto* open = std::get_if<registry::OpenSession>(operation)) {
      open->ttl = kLease;
    } else if (auto* host = std::get_if<registry::SetHost>(operation)) {
      host->address = "intruder:1";
    } else if (auto* change = std::get_if<registry::ChangeAccount>(operation)) {
      *change = {kModestAccount, registry::RemoveAccount{}};
    } else if (auto* take = std::get_if<registry::TakeMessages>(operation)) {
      take->actors = {{target.key, 1}};
    } else if (auto* end = std::get_if<registry::EndSession>(operation)) {
      end->target = target.registration.pid.session;
    } else if (auto* remove = std::get_if<registry::Unregister>(operation)) {
      remove->any_owner = true;
    } else if (auto* act = std::get_if<registry::ActFor>(operation)) {
      act->what = registry::EndSession{};
    }
  }

  // Half of the commands use its own session, so that their keys are checked.
  registry::Command DrawCommand(const Target& target) {
    registry::Command command{.operation =
                                  AnyAlternative<registry::Operation>()};
    registry::Operation& operation = command.operation;
    std::visit([&](auto& one) { Aim(target, &one); }, operation);
    Complete(target, &operation);
    if (IsSessionless(operation)) {
      return command;
    }
    const bool harmless_in_own =
        std::holds_alternative<registry::SetHost>(operation) ||
        std::holds_alternative<registry::EndProcess>(operation) ||
        std::holds_alternative<registry::CreateRegistry>(operation);
    const bool own = draws_.Chance(500'000) && !harmless_in_own;
    command.session = own ? session_ : target.registration.pid.session;
    command.sequence = registry::Sequence(
        own ? ++last_sequence_ : draws_.LogUniform(1, 1'000'000));
    command.acknowledged = command.sequence;
    return command;
  }

  registry::RequestBody DrawBody(const Target& target) {
    const uint64_t kind = draws_.Below(16);
    if (kind == 0) {
      return registry::TransferRequest{};
    }
    if (kind == 1) {
      return registry::ChangeMembersRequest{{{.node = host_->cluster->id(0)}}};
    }
    if (kind < 4) {
      return registry::KeepAliveRequest{
          target.registration.pid.session,
          registry::Sequence(draws_.LogUniform(1, 1'000'000)),
          raft::Duration(0)};
    }
    if (kind < 7) {
      auto read = AnyAlternative<registry::ReadOperation>();
      std::visit([&](auto& one) { Aim(target, &one); }, read);
      return registry::ReadRequest{read};
    }
    return RequestOf(DrawCommand(target));
  }

  static registry::RequestBody RequestOf(const registry::Command& command) {
    return registry::CommandRequest{raft::Bytes(EncodeCommand(command))};
  }

  void Act() {
    const uint32_t any = draws_.Below(host_->cluster->size());
    const uint32_t node =
        draws_.Chance(800'000) ? host_->cluster->leader().value_or(any) : any;
    if (!links_.contains(node)) {
      links_[node] = {registry::LinkId(++last_id_), false};
      return connections_.Perform(
          registry::OpenLink{links_[node].first, host_->endpoints[node]});
    }
    const std::string name =
        draws_.Chance(700'000) ? kSharedNames : kSharedType;
    const registry::ReadReply names = host_->state().Read(registry::List{name});
    if (!links_[node].second || names.keys.empty()) {
      return;
    }
    const size_t chosen = draws_.Below(names.keys.size());
    registry::ClientRequest request{++last_id_};
    if (session_ == registry::SessionId()) {
      request.body = RequestOf({.operation = registry::OpenSession{
                                    "the-intruder-s-own-nonce", kLease}});
    } else {
      request.body =
          DrawBody({name, names.keys[chosen], names.registrations[chosen]});
      sent_[request.id] = request.body;
    }
    connections_.Perform(registry::SendRequest{links_[node].first, request});
  }

  void OnResponse(const registry::ClientResponse& response) {
    const registry::Error error = registry::ErrorOf(response.body);
    const auto sent = sent_.extract(response.id);
    if (sent.empty()) {
      const auto* opened = std::get_if<registry::CommandReply>(&response.body);
      session_ = opened == nullptr ? session_ : opened->session;
      return;
    }
    if (error == registry::Error::kPermissionDenied) {
      host_->violations->Judged("intruder_is_refused");
    }
    // Its account may read the registries and their metadata.
    const auto* read = std::get_if<registry::ReadRequest>(&sent.mapped());
    if (error != registry::Error::kOk ||
        (read != nullptr &&
         (std::holds_alternative<registry::ListRegistries>(read->operation) ||
          std::holds_alternative<registry::Metadata>(read->operation)))) {
      return;
    }
    const auto* body = std::get_if<registry::CommandRequest>(&sent.mapped());
    host_->violations->Add(
        Violation::Kind::kSafety, "intruder_is_refused",
        (body == nullptr
             ? raft::Describe(sent.mapped())
             : raft::Describe(registry::DecodeCommand(body->command.view()))) +
            " succeeds");
  }

  void OnClientEvent(const registry::ClientEvent& event) {
    if (const auto* opened = std::get_if<registry::LinkOpened>(&event)) {
      for (auto& [node, link] : links_) {
        link.second |= link.first == opened->link;
      }
    } else if (const auto* closed = std::get_if<registry::LinkClosed>(&event)) {
      std::erase_if(links_, [closed](const auto& one) {
        return one.second.first == closed->link;
      });
    } else if (const auto* got =
                   std::get_if<registry::ResponseReceived>(&event)) {
      OnResponse(got->response);
    }
  }

  WorkloadHost* const host_;
  const Process process_;
  const Process victim_;
  const bool* const ready_;
  Draws draws_;
  registry::MemberConnections connections_;
  std::vector<NetworkInput> inbox_;
  // For each node, the link and whether it is open.
  std::map<uint32_t, std::pair<registry::LinkId, bool>> links_;
  std::map<uint64_t, registry::RequestBody> sent_;
  registry::SessionId session_;
  uint64_t last_sequence_ = 0;
  uint64_t last_id_ = 0;
  uint64_t steps_ = 0;
  bool rests_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_INTRUDER_H_

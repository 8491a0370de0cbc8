#include "sim/cluster/operator_clients.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "registry/client/client_link.h"
#include "registry/protocol/backup.h"
#include "registry/protocol/members.h"
#include "sim/cluster/addresses.h"
#include "sim/world/simulated_process.h"

namespace raregistry::sim {
namespace {

// The timeout of an operator's request. It expires before the simulation ends.
constexpr raft::Duration kOperatorPatience = raft::Millis(2'000);
constexpr raft::Duration kCompactionPoll = raft::Millis(2);

std::string RefusalText(uint32_t node, const registry::CallResult& result) {
  const auto* failure = std::get_if<registry::Failure>(&result);
  return "the request to n" + std::to_string(node + 1) + " ended with " +
         std::string(ToString(registry::ErrorOf(result))) +
         (failure == nullptr || failure->detail.empty()
              ? ""
              : ": " + failure->detail);
}

}  // namespace

struct OperatorClients::Client {
  // A node keeps its log since its previous snapshot, so a compaction takes
  // two snapshots. This one has had the first, and waits for a newer entry.
  struct Compaction {
    raft::Index snapshot;
    raft::Time deadline;
    OnRefusal refused;
  };

  SimulatedProcess<registry::ClientLink> self;
  registry::CallId last_call;
  std::map<registry::CallId, registry::CallBody> unsent;
  std::map<registry::CallId, Done> calls;
  std::vector<Compaction> compactions;
};

OperatorClients::OperatorClients(uint64_t seed, Process first,
                                 Scheduler* scheduler, SimNetwork* network,
                                 const Cluster* cluster)
    : seed_(seed),
      first_(first),
      scheduler_(scheduler),
      network_(network),
      cluster_(cluster) {}

OperatorClients::~OperatorClients() = default;

uint32_t OperatorClients::Resolve(const Victim& victim) const {
  return victim.Resolve(cluster_->leader(), cluster_->size());
}

void OperatorClients::Request(const TransferLeader& request,
                              const OnRefusal& refused) {
  const uint32_t to = Resolve(request.to);
  if (cluster_->leader() == to) return refused("that node was the leader");
  CallLeader(registry::TransferRequest{cluster_->id(to)}, refused);
}

void OperatorClients::Request(const Reconfigure& request,
                              const OnRefusal& refused) {
  registry::ChangeMembersRequest body;
  const auto add = [&](const std::vector<Victim>& victims, raft::Standing to,
                       bool promote) {
    for (const Victim& victim : victims) {
      const uint32_t node = Resolve(victim);
      body.changes.push_back({.node = cluster_->id(node),
                              .to = to,
                              .promote = promote,
                              .contact = ContactOf(MemberAt(node))});
    }
  };
  add(request.add, raft::Standing::kLearner, true);
  add(request.remove, raft::Standing::kNone, false);
  add(request.learner, raft::Standing::kLearner, false);
  add(request.voter, raft::Standing::kVoter, false);
  // The leader would confirm a change that changes nothing.
  for (const raft::MemberChange& change : body.changes) {
    if (!cluster_->leader().has_value()) break;
    const raft::Member* member = cluster_->replica(*cluster_->leader())
                                     ->node()
                                     .raft()
                                     .members()
                                     .Find(change.node);
    const raft::Standing now =
        member == nullptr ? raft::Standing::kNone : member->after;
    if (now != (change.promote ? raft::Standing::kVoter : change.to)) continue;
    return refused(ToString(change.node) +
                   (now == raft::Standing::kNone
                        ? " was no member"
                        : " was a " + std::string(ToString(now)) + " already") +
                   "; `config first_voters=N` sets the initial members");
  }
  CallLeader(std::move(body), refused);
}

void OperatorClients::Request(const CompactLog& request,
                              const OnRefusal& refused) {
  const uint32_t node = Resolve(request.victim);
  const raft::Time deadline = ClientOf(node).self.now() + kOperatorPatience;
  Call(node, registry::ReadOperation(registry::Backup{}),
       [this, node, deadline, refused](const registry::CallResult& result) {
         const auto* reply = std::get_if<registry::ReadReply>(&result);
         if (reply == nullptr || !reply->backup.has_value()) {
           return refused(RefusalText(node, result));
         }
         ClientOf(node).compactions.push_back(
             {reply->backup->snapshot.last.index, deadline, refused});
       });
}

void OperatorClients::FinishCompactions(uint32_t node) {
  Client& client = ClientOf(node);
  std::erase_if(client.compactions, [&](const Client::Compaction& one) {
    if (cluster_->HasApplied(node, one.snapshot + 1)) {
      Call(node, registry::ReadOperation(registry::Backup{}),
           [node, refused = one.refused](const registry::CallResult& result) {
             if (registry::ErrorOf(result) == registry::Error::kOk) return;
             refused(RefusalText(node, result));
           });
      return true;
    }
    if (client.self.now() < one.deadline) return false;
    one.refused("the node kept its log, because no write followed in time");
    return true;
  });
}

void OperatorClients::CallLeader(registry::CallBody body,
                                 const OnRefusal& refused) {
  const std::optional<uint32_t> leader = cluster_->leader();
  if (!leader.has_value()) return refused("there was no leader to ask");
  Call(*leader, std::move(body),
       [node = *leader, refused](const registry::CallResult& result) {
         // Many failures of interest are about a request that is interrupted.
         const registry::Error error = registry::ErrorOf(result);
         if (error != registry::Error::kOk &&
             error != registry::Error::kOutcomeUnknown) {
           refused(RefusalText(node, result));
         }
       });
}

OperatorClients::Client& OperatorClients::ClientOf(uint32_t node) {
  std::unique_ptr<Client>& client = clients_[node];
  if (client != nullptr) return *client;
  const Process process = first_ + node;
  client =
      std::make_unique<Client>(Client{{seed_, process, scheduler_, network_}});
  registry::ClientOptions options;
  options.endpoints = {ClientAddress(node)};
  options.open_session = false;
  options.learn_members = false;
  options.deadline = options.attempt_timeout = kOperatorPatience;
  options.backoff_max = raft::Millis(50);
  options.seed = raft::Mix(seed_, process);
  client->self.Begin(options);
  client->self->SetCompletion(
      [calls = &client->calls](registry::CallId call,
                               const registry::CallResult& result) {
        calls->extract(call).mapped()(result);
      });
  return *client;
}

void OperatorClients::Call(uint32_t node, registry::CallBody body, Done done) {
  Client& client = ClientOf(node);
  client.calls[++client.last_call] = std::move(done);
  client.unsent[client.last_call] = std::move(body);
  client.self.Wake();
}

void OperatorClients::OnNetworkInput(Process process, NetworkInput input) {
  ClientOf(process - first_).self.OnNetworkInput(std::move(input));
}

void OperatorClients::OnEvent(const SimEvent& event) {
  Client& client = ClientOf(event.who - first_);
  if (!client.self.TakesTurn(event)) return;
  client.self.BeginTurn();
  for (auto& [call, body] : std::exchange(client.unsent, {})) {
    client.self->Call(call, std::move(body));
  }
  client.self->OnTurnEnd();
  FinishCompactions(event.who - first_);
  client.self.Sleep(client.compactions.empty()
                        ? raft::Time::Never()
                        : client.self.now() + kCompactionPoll);
}

}  // namespace raregistry::sim

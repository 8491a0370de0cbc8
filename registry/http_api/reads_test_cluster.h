// For tests of reads: real state machines and watch histories that follow one
// log, each at its own pace.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_READS_TEST_CLUSTER_H_
#define RAREGISTRY_REGISTRY_HTTP_API_READS_TEST_CLUSTER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "registry/client/client.h"
#include "registry/state/state_machine.h"
#include "registry/watch/history.h"

namespace raregistry::registry::reads_test {

// Node 0 applies each command immediately. The others apply when told to.
class TestCluster {
 public:
  static constexpr size_t kNodes = 3;

  explicit TestCluster(uint64_t changes_kept = kHistoryChanges) {
    for (size_t i = 0; i < kNodes; ++i) {
      Member& node = nodes_.emplace_back(
          Member{.history = History(i == 0 ? kHistoryChanges : changes_kept)});
      node.state.Apply(raft::Entry{
          .index = Revision(1),
          .kind = raft::EntryKind::kVersion,
          .payload = raft::Bytes(raft::EncodeVersion(raft::kNewestVersion))});
      node.state.TellChanges();
      node.state.BoundCosts(/*process_names_max=*/100);
      node.history.Begin(Revision(1));
    }
  }

  Revision revision() const { return nodes_[0].state.applied(); }
  const StateMachine& state() const { return nodes_[0].state; }
  // The size of a reply with changes.
  void set_changes_bytes(size_t bytes) { changes_bytes_ = bytes; }

  SessionId Open() {
    const std::string nonce = "session-" + std::to_string(log_.size());
    return Commit({.operation = OpenSession{nonce, raft::Millis(60'000)}})
        .session;
  }
  CommandReply Do(SessionId session, Operation operation) {
    const Sequence sequence = ++sequences_[session];
    return Commit({.session = session,
                   .sequence = sequence,
                   .acknowledged = sequence,
                   .operation = std::move(operation)});
  }
  CommandReply Commit(const Command& command) {
    log_.push_back(command);
    CommandReply reply = nodes_[0].state.Apply(revision() + 1, command);
    Free(0, UINT64_MAX);
    return reply;
  }

  // The node applies up to `entries`, and frees up to `freed` registrations of
  // ended sessions. Until all are freed, its history lags behind its state.
  void Advance(size_t node, uint64_t entries, uint64_t freed) {
    StateMachine& state = nodes_[node].state;
    for (; entries > 0 && state.applied() < revision(); --entries) {
      state.Apply(state.applied() + 1, log_[state.applied().value() - 1]);
    }
    Free(node, freed);
  }

  // What the node replies, without waiting for a change.
  ReadReply Read(size_t node, const ReadRequest& request) {
    const StateMachine& state = nodes_[node].state;
    if (const auto* changes = std::get_if<Changes>(&request.operation)) {
      return ReadChanges(nodes_[node], *changes);
    }
    if (request.freshness.linearizable() ||
        state.applied() < request.freshness.at_least.value_or(Revision())) {
      Advance(node, UINT64_MAX, 0);
    }
    return state.Read(request.operation);
  }

 private:
  struct Member {
    StateMachine state;
    History history;
  };

  void Free(size_t node, uint64_t freed) {
    auto& [state, history] = nodes_[node];
    state.FreeEnded(freed);
    history.Follow(state.changes(), state.applied(), state.holds());
    state.ClearChanges();
    for (const RegistryDrop& drop : state.TakeDrops()) history.AddDrop(drop);
  }

  // The cases are those of WatchService::AnswerOrWait.
  ReadReply ReadChanges(const Member& node, const Changes& asked) const {
    const auto& [state, history] = node;
    const std::optional<Revision> registry = state.CreatedOf(asked.registry);
    if (history.WhyReload(asked.registry, registry, asked.after)) {
      return {.error = Error::kCompacted,
              .detail = "changes",
              .revision = std::max(
                  asked.after, history.through(registry.value_or(Revision())))};
    }
    if (registry.has_value()) {
      return history.Read(asked, *registry, changes_bytes_);
    }
    if (asked.after > state.applied()) return {.revision = asked.after};
    return {.error = Error::kNotFound,
            .detail = "registry",
            .revision = state.applied()};
  }

  std::vector<Member> nodes_;
  std::vector<Command> log_;  // from revision 2
  std::map<SessionId, Sequence> sequences_;
  size_t changes_bytes_ = 1 << 20;
};

}  // namespace raregistry::registry::reads_test

#endif  // RAREGISTRY_REGISTRY_HTTP_API_READS_TEST_CLUSTER_H_

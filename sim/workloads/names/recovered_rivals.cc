// The part of RecoveredMembers for a backup that is restored on every node.
#include <utility>

#include "raft/base/check.h"
#include "sim/cluster/addresses.h"
#include "sim/workloads/names/recovered_members.h"

namespace raregistry::sim {

void RecoveredMembers::Restart(uint32_t node) {
  Stop(node);
  Boot(node);
}

uint32_t RecoveredMembers::ServingNodes() const {
  uint32_t serving = 0;
  for (const auto& [node, member] : members_) {
    if (member->replica != nullptr && member->check == nullptr) ++serving;
  }
  return serving;
}

// As net::Server does after it has booted the replica.
void RecoveredMembers::BeginRivalCheck(uint32_t node) {
  Member& member = *members_.at(node);
  const registry::ReplicaOptions options = OptionsOf(node);
  const auto record = registry::ReadUnservedRecovery(
      &member.disk, options.data_dir, member.replica->founding_id(),
      member.replica->node().raft().last_index());
  CHECK(record.ok());
  member.unserved = *record;
  if (!member.unserved.has_value()) return;
  member.check = std::make_unique<registry::RivalCheck>(
      registry::RivalCheck::Options{
          .token = kClusterId,
          .self = MemberAt(node).node,
          .members = options.members,
          .record = *member.unserved,
          .is_node = [](registry::ConnectionId,
                        const std::string&) { return true; }},
      network_->transport(node));
}

void RecoveredMembers::RunRivalCheckTurn(uint32_t node) {
  Member& member = *members_.at(node);
  registry::RivalCheck* const check = member.check.get();
  check->OnTime(member.turns.Read());
  for (const NetworkInput& input : std::exchange(member.check_inbox, {})) {
    Dispatch(input, check);
  }
  check->OnTurnEnd();
  if (!check->decided()) return member.turns.SetDeadline(check->NextDeadline());
  if (check->rival().has_value()) {
    CHECK(member.unserved.has_value());
    CHECK(registry::AbandonRecovery(&member.disk, OptionsOf(node).data_dir,
                                    *member.unserved)
              .ok());
    ++yielded_;
    return Stop(node);
  }
  member.check.reset();
  member.turns.Request();
  // The ledger follows the first node that serves. Programs expose a second.
  if (recovered_.has_value()) return;
  recovered_ = node;
  member.replica->SetObserver(
      [this, &member](const registry::Event&, const registry::Effects&) {
        Follow(member.replica->node());
      });
}

}  // namespace raregistry::sim

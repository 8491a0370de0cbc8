#include "registry/conditions/step_facts.h"

#include <algorithm>
#include <optional>
#include <variant>

#include "registry/node/node.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {

void StepObserver::OnStep(const Event& event, const Effects& effects,
                          const Node& node) {
  OnEvent(event);
  for (const Effect& effect : effects) {
    OnEffect(effect);
  }
  const raft::Raft& raft = node.raft();
  facts_.events.election |=
      raft.role() == raft::Role::kCandidate && raft.term() > facts_.term;
  facts_.events.applied +=
      node.state().applied().value() - facts_.applied.value();
  facts_.member = raft.config().self;
  facts_.role = raft.role();
  facts_.term = raft.term();
  facts_.commit = raft.commit();
  facts_.applied = node.state().applied();
  facts_.voters = std::ranges::count(
      raft.members().members, raft::Standing::kVoter, &raft::Member::after);
  facts_.joint = raft.members().joint();
  facts_.transferring = raft.transfer_to().valid();
  facts_.installing = raft.commit() < incoming_;
}

void StepObserver::OnEvent(const Event& event) {
  StepFacts::Events& events = facts_.events;
  if (const auto* receive = std::get_if<raft::Receive>(&event)) {
    events.received |= uint64_t{1} << receive->message.index();
  } else if (const auto* tried = std::get_if<RoomTried>(&event)) {
    events.sync_failed |= tried->room == Room::kNone;
  } else if (const auto* written = std::get_if<SnapshotWritten>(&event)) {
    facts_.snapshotting &= !last_slice_ && !written->failed;
  } else if (const auto* received = std::get_if<ClientReceived>(&event)) {
    const auto* body = std::get_if<CommandRequest>(&received->request.body);
    const std::optional<Command> command =
        body == nullptr ? std::nullopt : DecodeCommand(body->command.view());
    if (command.has_value()) {
      events.requests |= uint64_t{1} << command->operation.index();
    }
  }
}

void StepObserver::OnEffect(const Effect& effect) {
  StepFacts::Events& events = facts_.events;
  if (const auto* send = std::get_if<raft::Send>(&effect)) {
    events.sent |= uint64_t{1} << send->message.index();
  } else if (const auto* persist = std::get_if<raft::Persist>(&effect)) {
    events.records =
        std::max<uint64_t>(events.records, persist->entries.size());
  } else if (const auto* probe = std::get_if<raft::Probe>(&effect)) {
    events.probes |= uint64_t{1} << static_cast<int>(probe->id);
  } else if (const auto* store = std::get_if<raft::StoreSnapshot>(&effect)) {
    incoming_ = store->piece.snapshot.last.index;
  } else if (const auto* write = std::get_if<WriteSnapshot>(&effect)) {
    facts_.snapshotting = true;
    last_slice_ = write->end;
  } else if (std::holds_alternative<AbandonSnapshot>(effect)) {
    facts_.snapshotting = false;
  }
}

}  // namespace raregistry::registry

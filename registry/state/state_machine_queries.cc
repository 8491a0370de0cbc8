#include "registry/state/state_machine.h"

namespace raregistry::registry {

std::optional<Revision> StateMachine::CreatedOf(
    std::string_view registry) const {
  const auto found = registry_of_name_.find(registry);
  if (found == registry_of_name_.end()) return std::nullopt;
  return found->second;
}

bool StateMachine::HasSession(SessionId session) const {
  return sessions_.contains(session);
}

const Session* StateMachine::FindSession(SessionId session) const {
  const auto found = sessions_.find(session);
  return found == sessions_.end() ? nullptr : &found->second;
}

bool StateMachine::HasNonce(std::string_view nonce) const {
  return session_of_nonce_.contains(nonce);
}

bool StateMachine::HasReply(SessionId session, Sequence sequence) const {
  const auto found = sessions_.find(session);
  return found != sessions_.end() &&
         found->second.FindReply(sequence) != nullptr;
}

bool StateMachine::KeepsReplyBelow(SessionId session, Sequence mark) const {
  const auto found = sessions_.find(session);
  return found != sessions_.end() && found->second.KeepsReplyBelow(mark);
}

std::vector<RegistryDrop> StateMachine::TakeDrops() {
  return std::exchange(drops_, {});
}

raft::Index StateMachine::told_through() const {
  return freeing_.empty() ? applied_ : freeing_.front().at - 1;
}

bool StateMachine::EndedBy(raft::Index index, const Record& record) const {
  return Ended(record) && FindEnd(record)->at <= index;
}

}  // namespace raregistry::registry

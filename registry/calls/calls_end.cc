// Delivers the messages that a program has sent just before it exits, for
// example when it calls Send("log", "x") and then returns from main.
//
// The program waits for no reply, but bytes that a process has written may be
// lost when it exits. The program therefore sends a probe to each server's
// program after the messages. The response to the probe proves that the
// messages have arrived.
#include <vector>

#include "registry/calls/calls.h"

namespace raregistry::registry {

void Calls::OnEvent(const FlushMessages&, CallsEffects* effects) {
  ends_ = true;
  std::vector<MessageId> others;
  for (const auto& [deadline, id] : deadlines_) {
    if (!messages_.at(id).promised) others.push_back(id);
  }
  for (const MessageId id : others) {
    const auto found = messages_.find(id);
    if (found == messages_.end() || found->second.told) continue;
    Expire(id, kProgramEnds, effects);
  }
  std::vector<std::string> addresses;
  for (const auto& [address, peer] : peers_) {
    if (peer.state == PeerState::kOpen) addresses.push_back(address);
  }
  for (const std::string& address : addresses) {
    AskWhatArrived(address, effects);
  }
}

void Calls::AskWhatArrived(const std::string& address, CallsEffects* effects) {
  ++peers_.at(address).questions;
  effects->push_back(SendMessage{.address = address});
}

// All that was sent there.
void Calls::HaveArrived(const std::string& address, CallsEffects* effects) {
  const Peer& peer = peers_.at(address);
  std::vector<MessageId> there(peer.behind.begin(), peer.behind.end());
  for (const RouteId id : peer.routes) {
    const auto found = routes_.find(id);
    if (found == routes_.end() || !found->second.at.has_value() ||
        found->second.at->address != address) {
      continue;
    }
    for (const auto& [order, message] : found->second.sent) {
      there.push_back(message);
    }
  }
  for (const MessageId id : there) {
    Message& message = messages_.at(id);
    if (message.told) continue;
    message.told = true;
    deadlines_.erase({message.deadline, id});
    effects->push_back(MessageDone{id, Error::kOk, ""});
  }
}

}  // namespace raregistry::registry

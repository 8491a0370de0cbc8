#include "registry/program/servers.h"

#include <utility>

#include "raft/base/check.h"

namespace raregistry::registry {

void Servers::Refuse(const CallTicket& ticket, ProgramEffects* effects) {
  effects->push_back(
      AnswerMessage{.ticket = ticket, .outcome = CallOutcome::kNoProcess});
}

void Servers::TakeAllBack(HeldId held, const Server& server,
                          ProgramEffects* effects) {
  if (server.handed_over > 0) effects->push_back(TakeBack{held});
}

void Servers::OnSession(SessionId session, ProgramEffects* effects) {
  if (std::exchange(session_, session) == session) return;
  for (const auto& [held, server] : servers_) {
    // What a stopped one had not begun was taken back then.
    if (!server.stopped) TakeAllBack(held, server, effects);
  }
}

void Servers::OnQueued(HeldId held, ProgramEffects* effects) {
  const auto found = servers_.find(held);
  if (found == servers_.end() || found->second.stopped) return;
  TakeAllBack(held, found->second, effects);
}

void Servers::OnReceived(MessageReceived event, bool stands, raft::Time now,
                         ProgramEffects* effects) {
  const HeldId held(event.process.local % kSecondProcess);
  const auto found = servers_.find(held);
  if (found == servers_.end() || found->second.stopped || !stands ||
      event.process.session != session_) {
    return Refuse(event.ticket, effects);
  }
  ++found->second.handed_over;
  effects->push_back(
      RunMessage{held, event.ticket, std::move(event.text), now,
                 event.timeout > raft::Duration() && event.timeout <= kTtlMax
                     ? now + event.timeout
                     : raft::Time::Never()});
}

void Servers::Stop(HeldId held, ProgramEffects* effects) {
  const auto found = servers_.find(held);
  if (found == servers_.end()) return;
  if (!std::exchange(found->second.stopped, true)) {
    TakeAllBack(held, found->second, effects);
  }
  EraseIfOver(held);
}

void Servers::StopAll(ProgramEffects* effects) {
  std::vector<HeldId> all;
  for (const auto& [held, server] : servers_) all.push_back(held);
  for (const HeldId held : all) Stop(held, effects);
}

bool Servers::Release(HeldId held, ProgramEffects* effects) {
  const auto found = servers_.find(held);
  if (found == servers_.end()) return false;
  found->second.released = true;
  Stop(held, effects);
  return servers_.contains(held);
}

bool Servers::EraseIfOver(HeldId held) {
  const auto found = servers_.find(held);
  const Server& server = found->second;
  if (!server.stopped || server.handed_over > 0) return false;
  if (!server.destroyed) return false;
  const bool released = server.released;
  servers_.erase(found);
  return released;
}

bool Servers::OnRun(MessageRun event, ProgramEffects* effects) {
  effects->push_back(
      AnswerMessage{event.ticket, event.outcome, std::move(event.text)});
  const auto found = servers_.find(event.held);
  CHECK(found != servers_.end());
  CHECK_GT(found->second.handed_over, 0u);
  --found->second.handed_over;
  return EraseIfOver(event.held);
}

bool Servers::OnTakenBack(const TakenBack& event, ProgramEffects* effects) {
  const auto found = servers_.find(event.held);
  CHECK(found != servers_.end());
  CHECK_GE(found->second.handed_over, event.messages.size());
  found->second.handed_over -= event.messages.size();
  for (const CallTicket& ticket : event.messages) Refuse(ticket, effects);
  return EraseIfOver(event.held);
}

// A server that was refused because the program ends was never added.
bool Servers::OnStopped(HeldId held) {
  const auto found = servers_.find(held);
  if (found == servers_.end()) return false;
  found->second.destroyed = true;
  return EraseIfOver(held);
}

size_t Servers::running() const {
  size_t sum = 0;
  for (const auto& [held, server] : servers_) sum += server.handed_over;
  return sum;
}

void Servers::Add(HeldId held) { servers_[held]; }

}  // namespace raregistry::registry

#include "registry/program/servers.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"
#include "registry/program/server_life.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kServerInspection = raft::Millis(500);
constexpr raft::Duration kHangReportInterval = raft::Millis(10'000);
constexpr size_t kHangReportsMax = 32;  // per interval

}  // namespace

void Servers::Refuse(const CallTicket& ticket, bool stopping,
                     ProgramEffects* effects) {
  effects->push_back(AnswerMessage{ticket, CallOutcome::kNoProcess,
                                   std::string(stopping ? kStopping : "")});
}

void Servers::TakeAllBack(HeldId held, const Server& server,
                          ProgramEffects* effects) {
  if (server.handed_over > 0) effects->push_back(TakeBack{held});
}

void Servers::OnSession(SessionId session, ProgramEffects* effects) {
  if (std::exchange(session_, session) == session) return;
  for (auto& [held, server] : servers_) {
    Watch(held, &server);
    // What a stopped one had not begun was taken back then.
    if (!server.stopped) TakeAllBack(held, server, effects);
  }
}

void Servers::OnHeld(HeldId held) {
  const auto found = servers_.find(held);
  if (found != servers_.end()) Watch(held, &found->second);
}

void Servers::OnQueued(HeldId held, ProgramEffects* effects) {
  const auto found = servers_.find(held);
  if (found == servers_.end() || found->second.stopped) return;
  Watch(held, &found->second);
  TakeAllBack(held, found->second, effects);
}

void Servers::OnReceived(MessageReceived event, bool stands,
                         ProgramEffects* effects) {
  const HeldId held(event.process.local % kSecondProcess);
  const auto found = servers_.find(held);
  const bool known =
      found != servers_.end() && event.process.session == session_;
  if (!known || found->second.stopped || !stands) {
    return Refuse(event.ticket, known && found->second.stopped, effects);
  }
  ++found->second.handed_over;
  Watch(held, &found->second);
  effects->push_back(
      RunMessage{held, event.ticket, std::move(event.text), now_,
                 event.timeout > raft::Duration() && event.timeout <= kTtlMax
                     ? now_ + event.timeout
                     : raft::Time::Never()});
}

void Servers::Stop(HeldId held, ProgramEffects* effects) {
  const auto found = servers_.find(held);
  if (found == servers_.end()) return;
  if (!std::exchange(found->second.stopped, true)) {
    TakeAllBack(held, found->second, effects);
    Watch(held, &found->second);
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
  watched_.erase(held);
  hung_.erase(held);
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
  for (const CallTicket& ticket : event.messages) {
    Refuse(ticket, found->second.stopped, effects);
  }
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

void Servers::Add(const HoldName& hold) {
  servers_.try_emplace(hold.held, Server{hold.registry, hold.key});
}

void Servers::Watch(HeldId held, Server* server) {
  server->busy = true;
  if (std::exchange(server->watched, true)) return;
  watched_.insert(held);
  inspect_at_ = std::min(inspect_at_, now_ + kServerInspection);
}

void Servers::OnTick(raft::Time now, ProgramEffects* effects) {
  now_ = now;
  if (now_ < inspect_at_) return;
  std::erase_if(watched_, [this](HeldId held) {
    Server& server = servers_.at(held);
    server.watched = std::exchange(server.busy, false) ||
                     server.handed_over > 0 || server.stopped;
    return !server.watched;
  });
  inspect_at_ = raft::Time::Never();
  if (watched_.empty()) return;
  inspect_at_ = now_ + kServerInspection;
  effects->push_back(InspectServers{{watched_.begin(), watched_.end()}});
}

// The step that hangs has yet to end, so no refusal here releases a name.
void Servers::OnSeen(const ServersSeen& seen, ProgramEffects* effects) {
  const std::map<HeldId, Hang> before = std::exchange(hung_, {});
  for (const auto& [held, since, hangs, refused] : seen.running) {
    const auto found = servers_.find(held);
    if (found == servers_.end()) continue;
    Server& server = found->second;
    server.busy = true;
    if (!hangs) continue;
    CHECK_GE(server.handed_over, refused.size());
    server.handed_over -= refused.size();
    for (const CallTicket& ticket : refused) {
      effects->push_back(AnswerMessage{ticket, CallOutcome::kFull,
                                       std::string(kHandlerHangs)});
    }
    const auto earlier = before.find(held);
    bool reported = earlier != before.end() && earlier->second.reported &&
                    earlier->second.since == since;
    if (!reported && MayReport()) {
      reported = true;
      effects->push_back(ServerHangs{held, now_ - since});
    }
    hung_[held] = {server.registry, server.key, since, reported};
    inspect_at_ = now_ + kHungServerPoll;
  }
}

// A report beyond the limit is postponed, not omitted.
bool Servers::MayReport() {
  if (reports_reset_at_ <= now_) {
    reports_reset_at_ = now_ + kHangReportInterval;
    reports_ = 0;
  }
  return ++reports_ <= kHangReportsMax;
}

}  // namespace raregistry::registry

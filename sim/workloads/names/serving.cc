#include "sim/workloads/names/serving.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::sim {

using registry::CallOutcome;
using registry::HeldId;
using registry::MessageId;
using ServerAction = registry::ServerLife::Action;

std::string HostAddress(Process process) {
  return "c" + std::to_string(process) + ":1";
}

SimulatedServers::SimulatedServers(
    uint64_t seed, Process process, uint64_t life, Scheduler* scheduler,
    CallRules* rules, std::function<void(registry::ProgramEvent)> tell,
    bool quick)
    : seed_(seed),
      process_(process),
      life_(life),
      scheduler_(scheduler),
      rules_(rules),
      tell_(std::move(tell)),
      quick_(quick) {}

// ------------------------------------------------------------------- calling

void SimulatedServers::Call(const std::string& key, raft::Time deadline,
                            bool promised) {
  const MessageId id(++last_message_);
  const std::string text = rules_->Start(process_, life_, key);
  calls_open_.emplace(id, OpenCall{text, deadline});
  tell_(registry::StartMessage{.message = id,
                               .registry = kServers,
                               .key = key,
                               .text = text,
                               .deadline = deadline,
                               .promised = promised});
}

void SimulatedServers::OnDone(const registry::MessageDone& done) {
  const auto open = calls_open_.find(done.message);
  CHECK(open != calls_open_.end());
  const std::string text = open->second.text;
  calls_open_.erase(open);
  if (done.error == registry::Error::kOk && done.text.empty()) {
    return rules_->Arrived(text);  // its program ends, and waits for no reply
  }
  rules_->Done(text, done.error, done.text);
  if (done.error != registry::Error::kOk) {
    not_replied_ = "message " + text + ": " +
                   std::string(registry::ToString(done.error)) + ", " +
                   done.text;
  }
}

bool SimulatedServers::IsLate(raft::Time now) const {
  return std::ranges::any_of(calls_open_, [now](const auto& open) {
    return now >= open.second.deadline;
  });
}

// ------------------------------------------------------------------- serving

void SimulatedServers::Add(HeldId held, const std::string& key) {
  Draws draws(seed_, Stream::kOperation, process_, life_, held.value());
  Draws kind(seed_, Stream::kOperation, process_, life_, held.value(),
             kRunsOfALife);
  // Half of all worlds have only servers without callbacks.
  const bool eager = seed_ % 2 == 1 && kind.Chance(500'000);
  servers_[held] = {.key = key,
                    .life = registry::ServerLife(
                        {.eager = eager, .hung_after = raft::Millis(200)}),
                    .eager = eager,
                    .later = draws.Chance(300'000)};
}

void SimulatedServers::OnRunMessage(registry::RunMessage message) {
  Server& server = servers_.at(message.held);
  const registry::CallTicket ticket = message.ticket;
  if (!server.life.mailbox().Put({ticket, std::move(message.text), nullptr,
                                  message.arrived, message.deadline})) {
    tell_(registry::MessageRun{message.held, ticket, CallOutcome::kFull, ""});
  }
}

void SimulatedServers::OnTakeBack(HeldId held) {
  registry::TakenBack taken{.held = held};
  for (const registry::Mailbox::Item& item :
       servers_.at(held).life.mailbox().TakeAll()) {
    taken.messages.push_back(item.ticket);
  }
  tell_(std::move(taken));
}

void SimulatedServers::OnCongestion(registry::CallerCongested change) {
  if (change.congested) {
    congested_.insert(change.connection);
  } else {
    congested_.erase(change.connection);
  }
}

void SimulatedServers::OnInspect(const registry::InspectServers& inspect,
                                 raft::Time now) {
  registry::ServersSeen seen;
  for (const HeldId held : inspect.servers) {
    const auto found = servers_.find(held);
    if (found == servers_.end()) continue;
    if (auto step = found->second.life.Inspect(now)) {
      seen.running.push_back(
          {held, step->since, step->hangs, std::move(step->refused)});
    }
  }
  tell_(std::move(seen));
}

void SimulatedServers::OnSession(const registry::SessionSeen& seen,
                                 raft::Time now) {
  if (!seen.of_locks) return;
  for (auto& [held, server] : servers_) {
    server.life.OnSession(seen.session, seen.valid_until, now);
  }
  session_ = seen;
}

void SimulatedServers::OnHeld(const registry::NameHeld& held) {
  const auto found = servers_.find(held.held);
  if (found == servers_.end()) return;
  found->second.life.OnHeld(held.session, held.token, session_.valid_until);
}

void SimulatedServers::OnQueued(HeldId held) {
  const auto found = servers_.find(held);
  if (found != servers_.end()) found->second.life.OnQueued();
}

// A message that runs is still answered.
void SimulatedServers::Remove(HeldId held, registry::StopCause cause) {
  const auto found = servers_.find(held);
  if (found == servers_.end()) return;
  CHECK(found->second.life.mailbox().empty());
  found->second.life.End(cause);
}

void SimulatedServers::RemoveAll() {
  for (const auto& [held, server] : servers_) {
    Remove(held, registry::StopCause::kProgramEnds);
  }
}

std::optional<SimulatedServers::Step> SimulatedServers::NextStep(
    Server* server) {
  server->life.mailbox().HoldBack([this](registry::ConnectionId caller) {
    return congested_.contains(caller);
  });
  return server->life.Begin(now_);
}

void SimulatedServers::Begin(HeldId held, Server* server) {
  while (const std::optional<Step> step = NextStep(server)) {
    rules_->servers().Begin({process_, life_, held.value()}, server->key,
                            *step);
    Run run{.held = held, .step = *step, .began_in = session_.session};
    if (step->message.late) {
      server->life.Finish();
      tell_(registry::MessageRun{held, step->message.ticket, CallOutcome::kFull,
                                 ""});
    } else if (step->action == ServerAction::kMessage) {
      rules_->CheckReplies(is_over_limit_(step->message.ticket.connection),
                           step->message.text);
      run.reply = rules_->Begin(step->message.text, process_, step->token);
      const uint64_t number = ++last_run_;
      Schedule(std::move(run), number,
               Draws(seed_, Stream::kOperation, process_, life_, held.value(),
                     number));
      if (server->later) server->life.Finish();
    } else if (server->eager && step->action != ServerAction::kDispose) {
      const uint64_t number = ++last_callback_;
      Schedule(std::move(run), number,
               Draws(seed_, Stream::kOperation, process_, life_, held.value(),
                     number));
    } else {
      Finish(run);
    }
  }
}

void SimulatedServers::Schedule(Run run, uint64_t number, Draws draws) {
  const bool stops = run.step.action == ServerAction::kStop;
  const int64_t mean_us = quick_                                   ? 100
                          : draws.Chance(stops ? 300'000 : 50'000) ? 300'000
                                                                   : 2'000;
  runs_.emplace(number, std::move(run));
  scheduler_->After(
      draws.Exponential(mean_us) + 1,
      {SimEvent::Kind::kClient, process_, life_ * kRunsOfALife + number});
}

void SimulatedServers::Finish(const Run& run) {
  const bool held =
      run.began_in == session_.session && now_ < session_.valid_until;
  const auto found = servers_.find(run.held);
  if (run.step.action == ServerAction::kMessage) {
    if (found != servers_.end() && !found->second.later) {
      found->second.life.Finish();
    }
    rules_->End(run.reply, held);
    return tell_(registry::MessageRun{run.held, run.step.message.ticket,
                                      CallOutcome::kReplied, run.reply});
  }
  found->second.life.Finish();
  if (run.step.action == ServerAction::kStop) {
    rules_->servers().Stopped({process_, life_, run.held.value()},
                              found->second.key, run.step, held);
  } else if (run.step.action == ServerAction::kDispose) {
    tell_(registry::ServerStopped{run.held});
  }
}

void SimulatedServers::Work(raft::Time now) {
  now_ = now;
  for (const uint64_t number : std::exchange(over_, {})) {
    const auto run = runs_.extract(number);
    if (!run.empty()) Finish(run.mapped());
  }
  for (auto& [held, server] : servers_) Begin(held, &server);
  std::erase_if(servers_,
                [](const auto& entry) { return entry.second.life.disposed(); });
}

raft::Time SimulatedServers::NextDeadline() const {
  raft::Time next = raft::Time::Never();
  for (const auto& [held, server] : servers_) {
    next = std::min(next, server.life.NextDeadline());
  }
  return next;
}

}  // namespace raregistry::sim

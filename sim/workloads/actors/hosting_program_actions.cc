// The random choices of a HostingProgram: its options, actions and faults.
#include <string>
#include <utility>

#include "sim/workloads/actors/application.h"
#include "sim/workloads/actors/hosting_program.h"

namespace raregistry::sim {
namespace {

const char* DrawMethod(bool durable, Draws* draws) {
  const uint64_t what = draws->Below(100);
  if (what < 30) return kGet;
  if (what < 45) return kFlaky;
  if (what < 48) return kClear;
  if (what < 50) return kUnknownMethod;
  if (what >= 97) return kNewMethod;
  return what < 52 && durable ? kCorrupt : kAppend;
}

}  // namespace

registry::ProgramOptions HostingProgram::DrawOptions(Draws* draws) const {
  registry::ProgramOptions options;
  registry::ClientOptions& client = options.client;
  client.endpoints = world_->endpoints;
  client.nonce = Name();
  client.session_ttl = raft::Millis(draws->Between(500, 2'500));
  client.attempt_timeout = raft::Millis(draws->Between(150, 500));
  client.dial_timeout = raft::Millis(draws->Between(150, 500));
  client.backoff_max = raft::Millis(draws->Between(50, 300));
  client.deadline = raft::Millis(1'000);
  client.seed = draws->Next();
  if (draws->Chance(500'000)) {
    client.grace = raft::Millis(draws->Between(0, 300));
  }
  options.calls.silence = raft::Millis(draws->Between(100, 1'000));
  registry::ActorsOptions& actors = options.actors;
  actors.lease = raft::Millis(draws->Between(400, 1'500));
  actors.stable_after = kStableAfter;
  actors.reports = context_->options.reports;
  if (actors.reports) client.name = Name();
  actors.hung_after = raft::Millis(200);
  actors.save_timeout = raft::Millis(draws->Between(150, 1'000));
  actors.slots = context_->options.slots();
  actors.patch_from_bytes = SIZE_MAX;
  if (context_->options.messages) {
    actors.patch_from_bytes = 16;
    // Otherwise the attempt would mostly end before the check has a result.
    if (draws->Chance(500'000)) client.attempt_timeout = raft::Millis(1'000);
    client = registry::WithLeaderCheck(client);
  }
  const Distance& distance = world_->distance;
  distance.Adapt(&client);
  actors.lease = distance.Lease(actors.lease);
  actors.save_timeout = distance.Timeout(actors.save_timeout);
  options.calls.silence = distance.Timeout(options.calls.silence);
  // Simulated reads rarely finish in the same turn.
  if (client.seed % 2 == 0) actors.confirm_interval = raft::Millis(100);
  if (context_->options.subscriptions && client.seed % 3 == 0) {
    actors.host_crashes_max = 1;
  }
  if (context_->options.batch_items > 0) {
    actors.batch_items = context_->options.batch_items;
  }
  if (context_->options.batch_bytes > 0) {
    actors.batch_bytes = context_->options.batch_bytes;
    options.calls.congested_bytes = context_->options.batch_bytes;
  }
  if (!context_->options.small_limits) return options;
  // The final calls of all programs must fit into one queue, beside the reads
  // for the two requests that subscribers use.
  actors.queue_max = context_->options.programs + draws->Below(3) +
                     (context_->options.subscriptions ? 2 : 0);
  actors.slots -= static_cast<uint32_t>(draws->Below(actors.slots));
  actors.save_bytes_max = 1 + draws->Below(300);
  actors.routes_max = 1 + draws->Below(4);
  options.calls.window_messages = 1 + draws->Below(6);
  options.calls.idle = raft::Millis(draws->Between(300, 2'000));
  return options;
}

void HostingProgram::UpdateHosts() {
  using State = registry::ActorHostState;
  for (Host& host : run_.hosts) {
    if (!host.wanted && host.state < State::kDraining) {
      self_->Do(registry::DrainActors{host.id});
    }
    if (!host.wanted || host.state != State::kDrained) continue;
    Draws draws(world_->seed, Stream::kClient, process_, self_.life(),
                ++run_.last_id);
    const bool durable = &host == run_.hosts.data();
    // The first program always has room, so that every call can succeed.
    host = {.id = registry::ActorHostId(run_.last_id),
            .state = State::kWaiting,
            .limited = context_->options.small_limits &&
                       process_ != context_->options.first_program &&
                       draws.Chance(500'000)};
    registry::HostActors event{
        .host = host.id,
        .type = durable ? kDurableType : kVolatileType,
        .durable = durable,
        .reads = {kGet},
        .move_volatile = draws.Chance(300'000),
        .methods = {kGet, kAppend, kClear, kFlaky, kCorrupt},
        .threads = run_.threads->threads()};
    if (run_.threads->has_new_method()) event.methods.emplace_back(kNewMethod);
    if (draws.Chance(400'000)) {
      // It must outlast the time between the activation and the first call.
      event.idle =
          world_->distance.Timeout(raft::Millis(draws.Between(20, 500)));
    }
    if (host.limited) event.max_active = 1 + draws.Below(2);
    if (durable && context_->options.full_hosts) {
      host.limited = true;
      event.max_active = process_ == context_->options.first_program ? 2 : 1;
    }
    if (event.move_volatile) event.batches_max = 2;
    if (durable && context_->options.messages) {
      event.methods.insert(event.methods.end(), {kStubborn, kPoison});
      event.delivery_threads = draws.Chance(500'000) ? 1 : 8;
      event.without_node = draws.Chance(500'000);
      // Likewise, the first program always takes messages.
      if (process_ != context_->options.first_program &&
          draws.Chance(150'000)) {
        event.delivery_threads = 0;
      }
    }
    run_.threads->OnHost(event);
    self_->Do(std::move(event));
  }
}

void HostingProgram::Act() {
  Draws draws(world_->seed, Stream::kOperation, process_, run_.step, 1);
  const uint64_t what = draws.Below(1'000);
  if (what < 3) {
    run_.exit_by = self_.now() + raft::Millis(draws.Between(100, 2'000));
    self_->Do(registry::EndWaits{});
    self_->Do(registry::EndProgram{*run_.exit_by});
  } else if (what < 15) {
    run_.hosts[draws.Below(2)].wanted = false;
  } else if (what < 100) {
    for (Host& host : run_.hosts) host.wanted = true;
  } else if (what < 200) {
    UseLock(&draws);
  } else if (what < 210) {
    WriteSettings();
  } else if (what < 290 && run_.subscribers != nullptr) {
    run_.subscribers->Act(&draws);
  } else if (what < 800 &&
             world_->scheduler->now() < context_->overwritten_until) {
    Call(kDurableType, context_->overwritten_key, kGet, raft::Millis(1'000));
  } else if (what >= 850 && context_->options.messages) {
    SendSeveral(&draws);
  } else {
    CallSeveral(&draws);
  }
}

// Pipelines calls to one actor. The first keys get most of the calls.
void HostingProgram::CallSeveral(Draws* draws) {
  const bool durable = draws->Chance(750'000);
  const uint64_t key = draws->Below(1 + draws->Below(kActorKeys));
  for (uint64_t n = draws->Chance(700'000) ? 1 : 2 + draws->Below(5); n > 0;
       --n) {
    const int64_t timeout_ms = draws->Chance(200'000)
                                   ? draws->Between(1, 50)
                                   : draws->Between(200, 4'000);
    Call(durable ? kDurableType : kVolatileType, key,
         DrawMethod(durable, draws),
         world_->distance.Timeout(raft::Millis(timeout_ms)));
  }
}

uint64_t HostingProgram::Call(const char* type, uint64_t key,
                              const char* method, raft::Duration timeout) {
  const uint64_t call =
      context_->history.Begin(Name(), type, ActorKey(key), method);
  const raft::Time deadline = self_.now() + timeout;
  run_.deadlines[call] = deadline;
  self_->Do(registry::StartMessage{.message = registry::MessageId(call),
                                   .registry = type,
                                   .key = ActorKey(key),
                                   .text = std::to_string(call),
                                   .deadline = deadline,
                                   .promised = call % 4 == 0,
                                   .method = method});
  return call;
}

void HostingProgram::SendSeveral(Draws* draws) {
  const std::string key = ActorKey(draws->Below(kActorKeys));
  for (uint64_t n = 1 + draws->Below(3); n > 0; --n) {
    const registry::OutgoingMessage out = context_->plans.Draw(key, draws);
    const bool unordered = draws->Chance(100'000);
    self_->Do(registry::StoreMessage{
        .question = registry::QuestionId(std::stoull(out.request)),
        .send = {kDurableType, key, out.method, out.request, out.delay,
                 unordered},
        .deadline = self_.now() + raft::Millis(draws->Between(5, 2'000))});
  }
}

// The program also tries to save with the token of a lock that it has lost.
void HostingProgram::UseLock(Draws* draws) {
  const raft::Time deadline =
      self_.now() + raft::Millis(draws->Between(5, 1'000));
  if (run_.lock_token != registry::Revision()) {
    const uint64_t call =
        context_->history.Begin(Name(), kJobs, kCheckpointKey, kPut);
    self_->Do(registry::SaveOwnRecord{.question = registry::QuestionId(call),
                                      .registry = kJobs,
                                      .key = kCheckpointKey,
                                      .token = run_.lock_token,
                                      .value = ListItem(call),
                                      .deadline = deadline});
  }
  if (!run_.lock.has_value()) {
    run_.lock = registry::HeldId(++run_.last_id);
    self_->Do(registry::HoldName{.held = *run_.lock,
                                 .registry = kJobs,
                                 .key = kCheckpointKey,
                                 .deadline = deadline,
                                 .lock = true,
                                 .waits = true});
  } else if (draws->Chance(300'000)) {
    self_->Do(registry::ReleaseName{*run_.lock});
    run_.lock.reset();
  }
}

// The cluster must refuse this write once the operator has restricted programs.
void HostingProgram::WriteSettings() {
  const uint64_t call =
      context_->history.Begin(Name(), kJobs, kSettingsKey, kPut);
  self_->Do(registry::AskAboutName{
      .question = registry::QuestionId(call),
      .registry = kJobs,
      .key = kSettingsKey,
      .body = registry::Operation(registry::SaveRecord{
          .registry = kJobs, .key = kSettingsKey, .value = ListItem(call)}),
      .deadline = self_.now() + raft::Millis(1'000)});
}

// Retries and evictions need more of these short faults than ClientFaults
// draws.
void HostingProgram::InjectFault() {
  Draws draws(world_->seed, Stream::kOperation, process_, run_.step, 2);
  const HostingOptions& options = context_->options;
  const uint64_t what = draws.Below(1'000);
  if (what < 8) {
    world_->Narrate(process_, "is killed");
    Crash(/*power=*/false, 1 + draws.Exponential(100'000));
  } else if (what < 14) {
    world_->Narrate(process_,
                    "is paused, and loses its connections to clients");
    Pause(draws.Between(500'000, 2'500'000));
    for (uint32_t i = 0; i < options.programs; ++i) {
      world_->network->ResetConnections(process_, options.first_program + i,
                                        SimNetwork::Reset::kFirstOnly,
                                        /*cut=*/false);
    }
  } else if (what < 80) {
    const auto other = static_cast<Process>(options.first_program +
                                            draws.Below(options.programs));
    world_->Narrate(process_,
                    "loses its connections to client " + std::to_string(other));
    const auto sides = static_cast<SimNetwork::Reset>(draws.Below(3));
    world_->network->ResetConnections(process_, other, sides,
                                      draws.Chance(500'000));
  } else if (what < 130 && options.broken_leases) {
    BreakClock(&draws);
  }
}

void HostingProgram::BreakClock(Draws* draws) {
  ++counts_.clock_faults;
  world_->Narrate(process_, "has a clock fault");
  const Instant now = world_->scheduler->now();
  if (draws->Chance(200'000)) {
    return self_.turns().clock().Jump(now, draws->Exponential(1'000'000));
  }
  const int64_t rates_ppm[] = {-950'000, -700'000, 0, 0, 2'000'000};
  self_.turns().clock().SetRate(now, rates_ppm[draws->Below(5)]);
}

}  // namespace raregistry::sim

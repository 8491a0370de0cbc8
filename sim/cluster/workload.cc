#include "sim/cluster/workload.h"

#include <algorithm>
#include <variant>

#include "raft/base/check.h"
#include "registry/protocol/members.h"
#include "registry/wire/command_codec.h"
#include "sim/checkers/lease_checkers.h"
#include "sim/cluster/addresses.h"
#include "sim/cluster/workload_internal.h"
#include "sim/scenario/accounts.h"
#include "sim/scenario/certificates.h"

namespace raregistry::sim {
namespace {

using registry::CallBody;
using registry::CallResult;
using registry::ClientLink;
using registry::Command;
using registry::CommandReply;
using registry::Error;
using registry::Failure;
using registry::Operation;
using registry::ReadOperation;
using registry::ReadReply;

constexpr int64_t kRebirthUs = 50'000;

registry::Caller CallerWith(const std::string& secret) {
  if (secret == kCertificateInPlaceOfSecret) {
    return {.certificates = {std::string(kCertificateName)}};
  }
  return {.secret_sha256 = secret.empty() ? "" : HashOfSecret(secret)};
}

void DrawLimits(const WorkloadOptions& world, Draws* draws,
                registry::ClientOptions* options) {
  if (world.degraded_sync_us > 0) {
    // The rules are promised for the default timeouts, and calls that can wait.
    options->deadline = raft::Micros(options->deadline.value() +
                                     kSyncsPerLease * world.degraded_sync_us);
    return;
  }
  options->deadline = world.deadline;
  options->attempt_timeout = raft::Millis(draws->Between(150, 800));
  if (world.watch > raft::Duration(0)) {
    options->attempt_timeout = world.deadline;
  }
  options->dial_timeout = raft::Millis(draws->Between(150, 800));
  options->backoff_max = raft::Millis(draws->Between(50, 500));
  options->in_flight_max = static_cast<uint32_t>(draws->Between(1, 12));
}

}  // namespace

Workload::Workload(const WorkloadOptions& options,
                   const std::vector<TimedOperation>* operations,
                   Scheduler* scheduler, SimNetwork* network,
                   Violations* violations, Trail* trail)
    : options_(options),
      operations_(*operations),
      scheduler_(scheduler),
      network_(network),
      violations_(violations),
      trail_(trail) {
  order_.SetPageBytes(options.page_bytes);
  Draws common(options_.seed, Stream::kClient, options_.clients);
  const bool same = common.Chance(500'000);
  const int64_t ttl_ms = common.Between(600, 4'000);
  if (same) common_ttl_ms_ = ttl_ms;
  if (options.lease > raft::Duration(0)) {
    common_ttl_ms_ = options.lease.value() / 1000;
  }
  for (uint32_t i = 0; i < options_.clients; ++i) {
    const Process process = options_.first_process + i;
    const NodeClock clock = DrawProcessClock(options_.seed, process);
    clients_.push_back(std::make_unique<Client>(SimulatedProcess<ClientLink>(
        options_.seed, process, scheduler_, network_, clock)));
    clients_.back()->rate_ppm = clock.rate_ppm();
  }
}

Workload::~Workload() = default;

void Workload::Start() {
  for (uint32_t i = 0; i < clients(); ++i) {
    Draws draws(options_.seed, Stream::kClient, i);
    scheduler_->After(draws.Between(0, 200'000),
                      {SimEvent::Kind::kRestart, options_.first_process + i,
                       ++at(i).restart});
  }
  ScheduleNext();
}

// A life of a client begins.
void Workload::Begin(uint32_t client) {
  Client& born = at(client);
  CHECK(!born.self.up());
  born.self.Boot();
  born.has_written = false;
  born.served_at = scheduler_->now();
  const Process process = options_.first_process + client;
  Draws draws(options_.seed, Stream::kClient, client, born.self.life());
  registry::ClientOptions options;
  options.learn_members = false;  // the endpoints are all there can be
  options.endpoints = options_.endpoints;
  options.nonce = "client-" + std::to_string(client) + "-life-" +
                  std::to_string(born.self.life());
  const bool permanent = draws.Chance(250'000);
  const int64_t own_ttl_ms = draws.Between(600, 4'000);
  const int64_t ttl_ms = common_ttl_ms_.value_or(own_ttl_ms);
  options.session_ttl = raft::Millis(permanent ? 0 : ttl_ms);
  const int64_t grace_ms = draws.Chance(500'000) ? 0 : draws.Between(1, 800);
  if (draws.Chance(600'000) && !permanent) {
    options.grace = raft::Millis(grace_ms);
  }
  options.reopen = draws.Chance(300'000);
  options.read_any = draws.Chance(400'000);
  DrawLimits(options_, &draws, &options);
  options_.distance.Adapt(&options);
  options.seed = draws.Next();
  if (options_.cluster_checks) DrawClusterCheck(&options);
  if (options_.accounts) {
    std::string secret =
        SecretOfClient(options_.seed, client, born.self.life());
    born.caller = CallerWith(secret);
    network_->SetSecret(process, std::move(secret));
  }
  born.self.Connect(options);
  born.self->SetObserver(
      [this, client](const registry::ClientEvent& event,
                     const registry::ClientEffects& effects) {
        Observe(client, event, effects);
      });
  born.self->SetCompletion(
      [this, client](registry::CallId call, const CallResult& result) {
        OnDone(client, call, result);
      });
  born.self->SetSessionOpened(
      [this](registry::SessionId) { ++effects_.sessions_opened; });
  const bool reopens = options.reopen;
  born.self->SetSessionLost([this, client, reopens](registry::SessionId) {
    ++effects_.sessions_lost;
    if (!reopens) at(client).rebirth = true;
  });
  Issue(client, Operation(registry::CreateRegistry{
                    kUniqueRegistry, registry::RegistryKind::kUnique}));
  Issue(client, Operation(registry::CreateRegistry{
                    kDuplicateRegistry, registry::RegistryKind::kDuplicate}));
  Issue(client, Operation(registry::CreateRegistry{
                    kLocks, registry::RegistryKind::kUnique}));
  if (options_.watches) BeginWatch(client);
  for (CallBody& body : std::exchange(born.again, {})) {
    ++effects_.asked_by_two_sessions;
    Issue(client, std::move(body));
  }
  born.self.Wake();
}

void Workload::ScheduleNext() {
  if (next_operation_ == operations_.size()) return;
  const TimedOperation& next = operations_[next_operation_];
  scheduler_->At(Instant(next.at_us),
                 {SimEvent::Kind::kClient,
                  options_.first_process + next.client % clients()});
}

void Workload::OnNetworkInput(Process process, NetworkInput input) {
  at(process - options_.first_process).self.OnNetworkInput(std::move(input));
}

void Workload::OnEvent(const SimEvent& event) {
  const uint32_t client = ClientOf(event);
  Client& active = at(client);
  switch (event.kind) {
    case SimEvent::Kind::kTurn:
    case SimEvent::Kind::kWake:
      if (active.self.TakesTurn(event)) RunTurn(client);
      return;
    case SimEvent::Kind::kRestart:
      if (!active.self.up() && active.restart == event.arg) Begin(client);
      return;
    case SimEvent::Kind::kClient:
      if (active.self.up()) {
        active.due.push_back(&operations_[next_operation_]);
        active.self.Wake();
      }
      ++next_operation_;
      return ScheduleNext();
    default:
      CHECK(false);
  }
}

void Workload::RunTurn(uint32_t client) {
  Client& running = at(client);
  running.self.BeginTurn();
  for (const TimedOperation* due : std::exchange(running.due, {})) {
    std::optional<size_t> position;
    if (due != &running.probe) position = due - operations_.data();
    if (position.has_value()) issued_[*position] = true;
    Issue(client, BodyOf(client, *due), false, position);
  }
  if (std::exchange(running.progress_due, false)) {
    Issue(client,
          Operation(
              registry::Register{.registry = kUniqueRegistry,
                                 .key = "progress-" + std::to_string(client),
                                 .value = "made"}),
          true);
  }
  GoOnWatching(client);
  running.self->OnTurnEnd();
  if (running.rebirth && running.pending.empty()) {
    Die(client, false);
    scheduler_->After(
        kRebirthUs, {SimEvent::Kind::kRestart, options_.first_process + client,
                     ++running.restart});
    return;
  }
  running.self.Sleep(
      running.watching.has_value()
          ? running.watching->next_at.value_or(raft::Time::Never())
          : raft::Time::Never());
}

// ------------------------------------------------------------------- calls

void Workload::Issue(uint32_t client, CallBody body, bool progress,
                     std::optional<size_t> position) {
  Client& caller = at(client);
  std::optional<registry::checker::HistoryOperation> operation;
  if (const auto* command = std::get_if<Operation>(&body)) {
    operation = *command;
  } else if (const auto* read = std::get_if<ReadOperation>(&body)) {
    operation = *read;
  } else if (auto* change =
                 std::get_if<registry::ChangeMembersRequest>(&body)) {
    for (raft::MemberChange& one : change->changes) {
      one.contact = registry::ContactOf(MemberAt(one.node.slot - uint32_t{1}));
    }
  }
  const registry::CallId call(++caller.last_call);
  Pending pending{.body = body,
                  .progress = progress,
                  .known = order_.acknowledged(),
                  .asked = scheduler_->now(),
                  .position = position};
  if (operation.has_value()) {
    pending.in_history = !registry::checker::OperationName(*operation).empty();
    if (const auto* create = std::get_if<registry::CreateRegistry>(
            std::get_if<Operation>(&*operation))) {
      created_.insert(create->registry);
    }
    pending.number = pending.in_history
                         ? recorder_.Called(client * 1000 + caller.self.life(),
                                            *std::move(operation), NowNs())
                         : ++calls_outside_;
    order_.Called(*pending.number);
  }
  caller.pending.emplace(call, std::move(pending));
  ++effects_.operations;
  progress_asked_ += progress;
  std::optional<raft::Time> deadline;
  if (progress) deadline = caller.self.now() + options_.progress_deadline;
  caller.self->Call(call, std::move(body), deadline);
}

void Workload::Observe(uint32_t client, const registry::ClientEvent& event,
                       const registry::ClientEffects& effects) {
  trail_->OnStep(scheduler_->now(), options_.first_process + client, event,
                 effects, [this, client] {
                   return "life " + std::to_string(at(client).self.life()) +
                          ", " + std::to_string(at(client).pending.size()) +
                          " calls on their way";
                 });
  for (const registry::ClientEffect& effect : effects) {
    if (const auto* send = std::get_if<registry::SendRequest>(&effect)) {
      OnSent(client, *send);
    } else if (const auto* done = std::get_if<registry::CallDone>(&effect)) {
      const auto found = at(client).pending.find(done->call);
      if (found != at(client).pending.end()) found->second.done = true;
    }
  }
}

// Which call is it that a command belongs to? Its name, (session, sequence),
// is given when it is first sent, and calls that ask the same are first sent
// in the order of their ids. One that was answered is not sent any more, though
// its caller learns of the answer at the turn's end only:
//   call 49: EndSession, waits; its deadline passes, unavailable, never sent
//   call 77: EndSession, sent at once in the same turn: not call 49's
void Workload::OnSent(uint32_t client, const registry::SendRequest& send) {
  const auto* request =
      std::get_if<registry::CommandRequest>(&send.request.body);
  if (request == nullptr) return;
  const std::optional<Command> command =
      registry::DecodeCommand(request->command.view());
  CHECK(command.has_value());
  if (command->session == registry::SessionId(0)) return;
  Client& sender = at(client);
  if (!sender.sent.insert({command->session, command->sequence}).second) {
    ++effects_.requests_repeated;
    return;
  }
  for (auto& [call, pending] : sender.pending) {
    const auto* operation = std::get_if<Operation>(&pending.body);
    if (operation == nullptr || pending.done || pending.sent.has_value() ||
        *operation != command->operation) {
      continue;
    }
    pending.sent = *command;
    if (pending.in_history) {
      recorder_.SentAs(*pending.number, command->session, command->sequence);
    }
    return;
  }
}

void Workload::OnDone(uint32_t client, registry::CallId call,
                      const CallResult& result) {
  Client& caller = at(client);
  if (caller.watching.has_value() && caller.watching->call == call) {
    return OnWatched(client, result);
  }
  const auto found = caller.pending.find(call);
  if (found == caller.pending.end()) return;  // ClientContract reports it.
  const Pending pending = std::move(found->second);
  caller.pending.erase(found);
  trail_->writes().OnResponse(scheduler_->now(), result);
  if (std::holds_alternative<Operation>(pending.body)) {
    trail_->writes().OnWaited(pending.asked, scheduler_->now(),
                              registry::ErrorOf(result));
  }
  if (pending.position) responses_.emplace(*pending.position, result);
  CheckTime(client, pending);
  NoteService(&caller, pending, result);
  // That its session is no more is the cluster's answer as well, though such a
  // call may be told "unknown": an attempt of it was cut off before.
  //   client: EndSession, sent; Register, sent; the link is lost
  //   client: both again; the session ends; Register: session_expired
  const bool session_over =
      pending.sent.has_value() && caller.self.up() &&
      caller.self->client().session() != pending.sent->session;
  Judge(client, pending, result, session_over);
  if (const auto* read = std::get_if<ReadReply>(&result)) {
    caller.newest = std::max(caller.newest, read->revision);
  }
  if (const auto* reply = std::get_if<CommandReply>(&result)) {
    const auto* update =
        pending.sent.has_value()
            ? std::get_if<registry::UpdateValue>(&pending.sent->operation)
            : nullptr;
    if (update != nullptr && reply->current.has_value()) {
      caller.seen[update->key] = reply->current->modified;
    }
    if (pending.sent.has_value() && reply->error == Error::kOk &&
        std::holds_alternative<registry::EndSession>(pending.sent->operation)) {
      caller.rebirth = true;
    }
    // A session of `anonymous` is for everybody; that of an account is not.
    if (options_.accounts && reply->error == Error::kAlreadyRegistered &&
        reply->revision.value() % kStrangersRenew == 0 && caller.self.up()) {
      const registry::SessionId holder = reply->current->pid.session;
      if (!order_.model().MayRenewAt({}, holder, order_.acknowledged())) {
        Issue(client, registry::KeepAliveRequest{.session = holder});
      }
    }
    // As a member does for a client of its HTTP port.
    if (reply->session != registry::SessionId() && caller.self.up()) {
      Issue(client, registry::KeepAliveRequest{.session = reply->session});
    }
  }
}

// ------------------------------------------------------------------ faults

void Workload::Die(uint32_t client, bool power) {
  Client& dying = at(client);
  dying.self.Die(power);
  for (const auto& [call, pending] : dying.pending) {
    if (!pending.number.has_value()) continue;
    if (std::holds_alternative<Operation>(pending.body)) {
      trail_->writes().OnWaited(pending.asked, scheduler_->now(),
                                registry::Error::kOutcomeUnknown);
    }
    ++effects_.outcome_unknown;
    order_.Abandoned(*pending.number);
  }
  dying.pending.clear();
  dying.seen.clear();
  dying.newest = {};
  dying.watching.reset();
  dying.sent.clear();
  dying.due.clear();
  dying.progress_due = false;
  dying.rebirth = false;
}

// A caller that keeps its own list asks for these again when it is back. Its
// session is another then: a command may take effect in both, once in each.
std::vector<CallBody> Workload::SentUnanswered(uint32_t client) const {
  std::vector<CallBody> bodies;
  for (const auto& [call, pending] : clients_.at(client)->pending) {
    if (!pending.sent.has_value() || pending.done || pending.progress) continue;
    const Operation& operation = pending.sent->operation;
    // Begin asks for registries by itself; the session to be ended is gone.
    if (std::holds_alternative<registry::CreateRegistry>(operation) ||
        std::holds_alternative<registry::EndSession>(operation)) {
      continue;
    }
    bodies.push_back(pending.body);
  }
  return bodies;
}

void Workload::Crash(uint32_t client, int64_t down_us) {
  client %= clients();
  Client& dying = at(client);
  if (!dying.self.up()) return;
  ++effects_.client_crashes;
  Draws draws(options_.seed, Stream::kClient, client, dying.self.life(), 1);
  const bool power = draws.Chance(500'000);
  if (draws.Chance(500'000)) dying.again = SentUnanswered(client);
  Die(client, power);
  scheduler_->After(down_us,
                    {SimEvent::Kind::kRestart, options_.first_process + client,
                     ++dying.restart});
}

void Workload::Pause(uint32_t client, int64_t length_us) {
  at(client % clients()).self.Pause(length_us);
}

void Workload::SetClock(uint32_t client, int64_t ahead_us, int64_t rate_ppm) {
  Client& changed = at(client % clients());
  NodeClock& clock = changed.self.turns().clock();
  if (ahead_us > 0) clock.Jump(scheduler_->now(), ahead_us);
  clock.SetRate(scheduler_->now(), rate_ppm);
  if (changed.self.up()) changed.self.Wake();
}

void Workload::ResetClock(uint32_t client) {
  SetClock(client, 0, at(client % clients()).rate_ppm);
}

void Workload::Heal() {
  for (uint32_t i = 0; i < clients(); ++i) {
    Client& client = at(i);
    if (client.self.up()) {
      client.self.turns().Resume();
    } else {
      scheduler_->After(kRebirthUs,
                        {SimEvent::Kind::kRestart, options_.first_process + i,
                         ++client.restart});
    }
  }
}

// ---------------------------------------------------------------- progress

void Workload::AskForProgress() {
  calm_since_ = scheduler_->now();
  progress_failure_.clear();
  for (uint32_t i = 0; i < clients(); ++i) {
    if (!at(i).self.up()) continue;
    at(i).progress_due = true;
    at(i).self.Wake();
  }
}

std::string Workload::Unanswered() const {
  if (!progress_failure_.empty()) return progress_failure_;
  for (const auto& client : clients_) {
    for (const auto& [call, pending] : client->pending) {
      if (pending.progress) return "a call was not answered at all";
    }
  }
  if (progress_asked_ == 0) return "nobody was there to ask";
  return "";
}

WorkloadEffects Workload::effects() const {
  WorkloadEffects sum = effects_;
  for (const auto& client : clients_)
    sum.turns_late += client->self.turns().late();
  return sum;
}

TimeEffects Workload::time_effects() const {
  TimeEffects sum;
  for (const auto& client : clients_)
    sum += client->self.turns().time_effects();
  return sum;
}

std::vector<size_t> Workload::Unissued() const {
  std::vector<size_t> positions;
  for (size_t i = 0; i < issued_.size(); ++i) {
    if (!issued_[i]) positions.push_back(i);
  }
  return positions;
}

bool Workload::up(uint32_t client) const { return clients_[client]->self.up(); }

bool Workload::AllAreDown() const {
  return std::ranges::all_of(
      clients_, [](const auto& client) { return !client->self.up(); });
}

size_t Workload::unfinished() const {
  size_t count = 0;
  for (const auto& client : clients_) {
    count += client->pending.size() + client->progress_due;
  }
  return count;
}

// The body to ask with: what is to be compared is known only now.
CallBody Workload::BodyOf(uint32_t client,
                          const TimedOperation& operation) const {
  CallBody body = operation.body;
  const auto* read = std::get_if<ReadOperation>(&body);
  if (read != nullptr && (operation.own || operation.max_age_us > 0)) {
    registry::ReadRequest request{.operation = *read};
    if (operation.own) {
      request.freshness.at_least = clients_.at(client)->newest;
    }
    if (operation.max_age_us > 0) {
      request.freshness.max_age = raft::Micros(operation.max_age_us);
    }
    return request;
  }
  if (!operation.compare) return body;
  auto* command = std::get_if<Operation>(&body);
  auto* update = command == nullptr
                     ? nullptr
                     : std::get_if<registry::UpdateValue>(command);
  if (update == nullptr) return body;
  const auto& seen = clients_.at(client)->seen;
  const auto found = seen.find(update->key);
  if (found != seen.end()) update->expected_modified = found->second;
  return body;
}

}  // namespace raregistry::sim

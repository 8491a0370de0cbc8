#include "sim/workloads/actors/fleet.h"

#include <algorithm>

#include "gtest/gtest.h"
#include "registry/actors/batch_execution.h"

namespace raregistry::sim {
namespace {

constexpr registry::ActorHostId kFleetHost(1);

registry::SessionId SessionOfProgram(size_t program) {
  return registry::SessionId(program + 1);
}

template <typename Event>
registry::ActorLinkEvent OnCalls(Event event) {
  return {registry::ActorChannel::kCalls, std::move(event)};
}

}  // namespace

class Fleet::Object : public registry::ActorObject {
 public:
  using Result = registry::ActorResult;

  Object(Fleet* fleet, size_t program, std::string key)
      : fleet_(fleet),
        program_(program),
        key_(std::move(key)),
        now_(fleet->now_) {}

  Result Load(std::string_view /*bytes*/) override { return {}; }
  Result Encode() override { return {}; }
  Result Start() override {
    now_ = now_ + raft::Millis(fleet_->programs_[program_].options.start_ms);
    if (!fleet_->programs_[program_].options.cannot_start) return {};
    return {Result::Status::kThrew, "no database"};
  }
  Result Handle(const registry::ActorRequest& request) override {
    const int method = std::stoi(request.method);
    if (std::ranges::count(fleet_->programs_[program_].options.methods,
                           method) == 0) {
      return {Result::Status::kNotRun, "there is no method \"x\""};
    }
    const uint64_t id = std::stoull(*request.text);
    Call& call = fleet_->calls_[id];
    ++call.runs;
    call.host = program_;
    EXPECT_TRUE(now_ <= call.deadline) << "an expired call started";
    uint64_t& last = fleet_->last_started_[{key_, call.caller}];
    EXPECT_LE(std::exchange(last, id), id) << "calls were reordered";
    if (method == kCrashes) fleet_->Crash(program_);
    if (method < 0) return {Result::Status::kThrew, "no funds"};
    now_ = now_ + raft::Millis(call.took_ms);
    return {};
  }
  void Stop(registry::ActorStopReason /*reason*/) override {}
  raft::Time Now() override { return now_; }

 private:
  Fleet* const fleet_;
  const size_t program_;
  const std::string key_;
  raft::Time now_;
};

Fleet::Fleet(size_t callers, const registry::ActorsOptions& options)
    : callers_(callers), options_(options) {
  while (programs_.size() < callers) AddProgram();
}

// A program's number is also its identity, its address and its connection.
size_t Fleet::AddProgram() {
  const size_t program = programs_.size();
  programs_.push_back({{options_, {}, std::to_string(program), now_}});
  registry::ActorSessions sessions;
  sessions.ids.fill(SessionOfProgram(program));
  sessions.valid_until.fill(raft::Time::Never());
  Do(program, sessions);
  Do(program, registry::OwnAddress{std::to_string(program)});
  return program;
}

size_t Fleet::AddHost(const HostOptions& options) {
  const size_t program = AddProgram();
  programs_.back().options = options;
  registry::HostActors host{.host = kFleetHost,
                            .type = "t",
                            .durable = options.durable,
                            .max_active = options.max_active,
                            .moves_per_second = options.moves_per_second};
  for (const int method : options.methods) {
    host.methods.push_back(std::to_string(method));
  }
  Do(program, host);
  Run(1'100);  // Callers cache the host list.
  return program;
}

void Fleet::Start(int key, int method, int timeout_ms) {
  Start({calls_.size() % callers_, key, method, method, timeout_ms});
}

void Fleet::Start(const Work& work) {
  const size_t id = calls_.size();
  calls_.push_back({.deadline = now_ + raft::Millis(work.timeout_ms),
                    .caller = work.caller,
                    .took_ms = work.took_ms});
  registry::StartMessage start{.message = registry::MessageId(id),
                               .registry = "t",
                               .key = std::to_string(work.key),
                               .text = std::to_string(id),
                               .deadline = calls_.back().deadline,
                               .method = std::to_string(work.method)};
  if (work.nested) start.from = {SessionOfProgram(work.caller), 1};
  Do(work.caller, std::move(start));
}

void Fleet::Run(int ms) {
  for (; ms > 0; --ms) {
    now_ = now_ + raft::Millis(1);
    for (size_t i = 0; i < programs_.size(); ++i) Do(i, raft::Tick{now_});
    while (!events_.empty() && events_.begin()->first <= now_) {
      events_.extract(events_.begin()).mapped()();
    }
    for (size_t i = callers_; i < programs_.size(); ++i) {
      Program& host = programs_[i];
      for (; host.running.size() < kThreads && !host.waiting.empty();
           host.waiting.pop_front()) {
        Execute(i, host.waiting.front());
      }
    }
  }
}

void Fleet::Do(size_t program, registry::ActorEvent event) {
  if (programs_[program].dead) return;
  registry::ActorEffects effects;
  programs_[program].runtime.Step(std::move(event), &effects);
  for (const auto& effect : effects) {
    std::visit([&](const auto& one) { On(program, one); }, effect);
  }
}

void Fleet::After(int ms, size_t program, registry::ActorEvent event) {
  events_.emplace(now_ + raft::Millis(ms),
                  [this, program, event = std::move(event)]() mutable {
                    Do(program, std::move(event));
                  });
}

void Fleet::On(size_t program, const registry::ClusterRequest& request) {
  const auto respond = [&](int ms, registry::CallResult result) {
    After(ms, program,
          registry::ClusterResponse{request.tag, std::move(result)});
  };
  if (const auto* command = std::get_if<registry::Operation>(&request.body)) {
    return respond(commit_ms_, Apply(program, *command));
  }
  const auto* read = std::get_if<registry::ReadOperation>(&request.body);
  if (read == nullptr) {
    return respond(
        1, registry::StatusReply{.version = registry::kSchedulingSince});
  }
  auto reply = Read(*read);
  if (revoked_ && program < callers_) reply.hosts.clear();
  const auto* changes = std::get_if<registry::Changes>(read);
  respond(changes != nullptr && changes->wait.value() > 0 ? 50 : 1, reply);
}

// Only the host list is read in pages, or followed.
registry::ReadReply Fleet::Read(const registry::ReadOperation& read) const {
  if (const auto* lookup = std::get_if<registry::Lookup>(&read)) {
    return Find(lookup->key);
  }
  if (const auto* page = std::get_if<registry::List>(&read)) {
    return Find(page->after->key, page->after->revision);
  }
  registry::ReadReply reply = Find("");
  if (const auto* changes = std::get_if<registry::Changes>(&read)) {
    for (const registry::RegistrationChange& change : host_changes_) {
      if (change.revision > changes->after) reply.changes.push_back(change);
    }
  }
  return reply;
}

void Fleet::RemoveNames(
    const std::function<bool(const registry::Pid&)>& ended) {
  ++revision_;
  std::erase_if(names_, [&](const auto& name) {
    const auto& [key, one] = name;
    if (!ended(one.pid)) return false;
    if (key == registry::kActorHostsKey) {
      host_changes_.push_back(
          {revision_, key, one, std::nullopt, registry::Reason::kProcessEnded});
    }
    return true;
  });
}

registry::CommandReply Fleet::Apply(size_t program,
                                    const registry::Operation& command) {
  const registry::SessionId session = SessionOfProgram(program);
  if (const auto* name = std::get_if<registry::Register>(&command)) {
    if (name->registry == "t" && names_.contains(name->key)) {
      return {.error = registry::Error::kAlreadyRegistered};
    }
    const registry::Registration added{
        {session, name->process}, name->value, ++revision_};
    names_.emplace(name->key, added);
    activations_ += name->registry == "t" ? 1 : 0;
    if (name->key == registry::kActorHostsKey) {
      host_changes_.push_back({revision_, name->key, added});
    }
    return {.current = added};
  }
  if (const auto* end = std::get_if<registry::EndProcess>(&command)) {
    RemoveNames([&](const registry::Pid& pid) {
      return pid == registry::Pid{session, end->process};
    });
  }
  return {};
}

registry::ReadReply Fleet::Find(const std::string& key,
                                registry::Revision after) const {
  registry::ReadReply reply{.revision = revision_};
  for (auto [one, end] = names_.equal_range(key); one != end; ++one) {
    if (one->second.revision <= after) continue;
    reply.registrations.push_back(one->second);
  }
  for (size_t i = callers_; i < programs_.size(); ++i) {
    reply.hosts.push_back({SessionOfProgram(i), std::to_string(i)});
  }
  return reply;
}

void Fleet::On(size_t /*program*/, const registry::MessageDone& done) {
  Call& call = calls_[done.message.value()];
  call.done = done;
  call.end = now_;
  if (done.error != registry::Error::kOutcomeUnknown) {
    EXPECT_EQ(call.runs,
              done.error == registry::Error::kOk || done.from_handler ? 1 : 0);
  }
}

void Fleet::On(size_t program, const registry::AnswerMessage& answer) {
  After(1, answer.ticket.connection.value(),
        OnCalls(registry::MessageAnswered{std::to_string(program),
                                          registry::MessageId(answer.ticket.id),
                                          answer.outcome, answer.text}));
}

void Fleet::On(size_t program, const registry::RunBatch& batch) {
  auto& waiting = programs_[program].waiting;
  waiting.insert(std::ranges::upper_bound(waiting, batch.tag, {},
                                          &registry::RunBatch::tag),
                 batch);
}

void Fleet::On(size_t program, const registry::RunStop& stop) {
  After(0, program, registry::StopRun{stop.activation});
}

void Fleet::On(size_t program, const registry::SetActorLink& link) {
  if (!link.open || link.channel != registry::ActorChannel::kCalls) return;
  After(1, program,
        programs_[std::stoul(link.address)].dead
            ? OnCalls(registry::HostClosed{link.address})
            : OnCalls(registry::HostOpened{link.address}));
}

void Fleet::On(size_t program, const registry::SendActorRequest& send) {
  After(0, std::stoul(send.address),
        registry::ActorRequestReceived{
            {registry::ConnectionId(program), send.request.id}, send.request});
}

void Fleet::On(size_t program, const registry::RecallBatch& recall) {
  if (std::erase_if(programs_[program].waiting, [&](const auto& batch) {
        return batch.activation == recall.activation;
      }) > 0) {
    After(
        0, program,
        registry::BatchRun{.activation = recall.activation, .recalled = true});
  }
}

void Fleet::On(size_t program, const registry::InspectHandlers& inspect) {
  registry::HandlersSeen seen{.host = inspect.host};
  for (const auto& [id, one] : programs_[program].running) {
    seen.running.push_back(one);
  }
  seen.has_free_thread = seen.running.size() < kThreads;
  After(0, program, seen);
}

void Fleet::On(size_t /*program*/, const registry::ActorReport& report) {
  reports_.push_back(report);
}

void Fleet::Execute(size_t program, const registry::RunBatch& batch) {
  Object object(this, program, batch.key);
  const registry::BatchRun run = ExecuteBatch(batch, &object);
  programs_[program].running[run.activation] = {
      run.activation, batch.requests.front().method, now_};
  events_.emplace(object.Now(), [this, program, run] {
    programs_[program].running.erase(run.activation);
    Do(program, run);
  });
}

void Fleet::Crash(size_t program) {
  programs_[program].dead = true;
  RemoveNames([&](const registry::Pid& pid) {
    return pid.session == SessionOfProgram(program);
  });
  for (size_t i = 0; i < callers_; ++i) {
    After(1, i, OnCalls(registry::HostClosed{std::to_string(program)}));
  }
}

int64_t Fleet::Count(registry::Error error) const {
  return std::ranges::count_if(calls_, [&](const Call& call) {
    return call.done.error == error && call.end > mark_;
  });
}

std::vector<registry::ActorReport> Fleet::Reports(
    registry::ActorReport::Kind kind) const {
  auto reports = reports_;
  std::erase_if(reports, [&](const auto& one) { return one.kind != kind; });
  return reports;
}

registry::HostList Fleet::Hosts() const {
  return HostListIn(Find(std::string(registry::kActorHostsKey)));
}

uint64_t Fleet::Queued(size_t host) const {
  uint64_t queued = 0;
  for (const auto& one : programs_[host].runtime.CountsOf(kFleetHost)) {
    queued += one.queued;
  }
  return queued;
}

}  // namespace raregistry::sim

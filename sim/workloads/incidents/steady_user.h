// SteadyUser holds a lock, and sends requests at fixed rates, whatever the
// responses are. It keeps their results for DiagnosisRules.
#ifndef RAREGISTRY_SIM_WORKLOADS_INCIDENTS_STEADY_USER_H_
#define RAREGISTRY_SIM_WORKLOADS_INCIDENTS_STEADY_USER_H_

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "registry/actors/actor_environment.h"
#include "sim/workloads/incidents/diagnosis_rules.h"
#include "sim/workloads/neighbors/neighbor.h"
#include "sim/workloads/neighbors/shared_host.h"
#include "sim/world/durations.h"

namespace raregistry::sim {

inline constexpr char kSteadyServer[] = "server";

struct SteadyLoad {
  // A contest is an attempt to take the lock of `rival`, or a comparison that
  // fails. No rule counts it, unless it `queues`.
  enum Kind : uint8_t { kCalls, kWrites, kReads, kMessages, kContests, kKinds };

  std::array<uint32_t, kKinds> per_second = {};
  raft::Duration timeout = {};
  std::string rival = {};
  bool needs_rival = false;  // A read fails if the lock of `rival` is free.
  bool queues = false;       // Each contest is a job that waits for that lock.
  std::string type = kSharedType;
  std::string registry = kSharedNames;
  std::string method = "work";
  int64_t handler_us = kMillisecond;  // of a call
  uint32_t throws_percent = 0;        // of the calls
  // Of the calls and writes. These are the application's occasional errors,
  // which no rule counts as failures.
  uint32_t errors_percent = 0;
  std::string server = {};  // If set, it gets the calls instead of the actors.
  int64_t job_us = 0;  // If set, each message is a job with a key of its own.
  bool kills = false;  // each call kills its host
  size_t write_bytes = 1;
  size_t message_bytes = 0;
  Instant messages_due = {};  // at the earliest
};

class SteadyUser : public Neighbor {
 public:
  using enum SteadyLoad::Kind;

  SteadyUser(ClientContext* context, Process process,
             const std::string& account, const bool* ready)
      : Neighbor(context, process, account, ready),
        results_{{{account + "'s calls"},
                  {account + "'s writes"},
                  {account + "'s reads"},
                  {account + "'s messages"},
                  {account + "'s jobs"}}} {}

  // Runs kSteadyServer too. Call this before Start, and never kill it then.
  void Serve() {
    serves_ = true;
    context_->network->Listen(process_, registry::Listener::kClient, Address());
  }
  void SetLoad(SteadyLoad load) {
    load_ = std::move(load);
    self_.Wake();
  }
  const std::array<RequestResults, kKinds>& results() const { return results_; }
  Instant last_failure() const { return last_failure_; }
  void Count(Counters* counters) const override {
    AddCounter("contests_lost", contests_lost_, counters);
  }

 private:
  static constexpr uint64_t kActorKeys = 4;
  static constexpr uint64_t kRecordKeys = 16;
  // A shorter queue may consist of standbys, so its jobs have not failed.
  static constexpr size_t kStandbysMax = 15;

  struct Open {
    size_t kind = 0;
    Instant sent;
    bool by_design = false;
  };

  std::string Address() const { return absl::StrCat("c", process_, ":1"); }
  static std::string LockOf(const std::string& account) {
    return account + "/lock";
  }
  std::string Key(uint64_t number) const {
    return absl::StrCat(account_, "/", number);
  }

  void Begin() override {
    open_.clear();
    queued_.clear();
    lock_ = 0;
    if (!serves_) return;
    self_->Do(registry::HoldName{.held = registry::HeldId(++last_id_),
                                 .registry = kSharedNames,
                                 .key = kSteadyServer,
                                 .deadline = raft::Time::Never(),
                                 .waits = true,
                                 .serves = true});
  }

  raft::Time Work(raft::Time now) override {
    if (lock_ == 0 && now >= lock_due_) {
      lock_ = ++last_id_;
      lock_due_ = now + raft::Millis(1'000);
      self_->Do(registry::HoldName{.held = registry::HeldId(lock_),
                                   .registry = kSharedNames,
                                   .key = LockOf(account_),
                                   .deadline = raft::Time::Never(),
                                   .lock = true,
                                   .waits = true});
    }
    for (; !load_.queues && !queued_.empty(); queued_.pop_back()) {
      self_->Do(registry::ReleaseName{queued_.back()});
    }
    raft::Time next = lock_ == 0 ? lock_due_ : raft::Time::Never();
    for (size_t kind = 0; kind < kKinds; ++kind) {
      if (load_.per_second[kind] == 0) continue;
      if (now >= due_[kind]) {
        const int64_t gap_us = kSecond / load_.per_second[kind];
        due_[kind] =
            now + raft::Micros(draws_.Between(gap_us / 2, gap_us * 3 / 2));
        Send(kind, now + load_.timeout);
      }
      next = std::min(next, due_[kind]);
    }
    return next;
  }

  void QueueJob() {
    const Instant now = context_->scheduler->now();
    self_->Do(registry::HoldName{.held = queued_.emplace_back(++last_id_),
                                 .registry = kSharedNames,
                                 .key = LockOf(load_.rival),
                                 .deadline = raft::Time::Never(),
                                 .lock = true,
                                 .waits = true});
    RequestResults& results = results_[kContests];
    results.all.push_back({now, now, queued_.size() > kStandbysMax});
    results.last_error = "a wait for a lock whose holder hangs";
  }

  void Send(size_t kind, raft::Time deadline) {
    if (kind == kContests && load_.queues) {
      return QueueJob();
    }
    const uint64_t id = ++last_id_;
    const uint64_t number = ++sent_[kind];
    const Instant now = context_->scheduler->now();
    const bool by_design =
        kind <= kWrites && draws_.Below(100) < load_.errors_percent;
    open_[id] = {kind, now, by_design};
    if (kind == kCalls) {
      const bool throws = draws_.Below(100) < load_.throws_percent;
      return self_->Do(Call(id, throws || by_design, deadline));
    }
    if (kind == kMessages) {
      const int64_t delay_us = load_.messages_due.value() - now.value();
      return self_->Do(registry::StoreMessage{
          .question = registry::QuestionId(id),
          .send = {.registry = load_.type,
                   .key = Key(kActorKeys + (load_.job_us > 0 ? number : 0)),
                   .method = "other",
                   .request = std::to_string(100 + load_.job_us) +
                              std::string(load_.message_bytes, ' '),
                   .delay = raft::Micros(std::max<int64_t>(delay_us, 0))},
          .deadline = deadline});
    }
    if (kind == kContests && number % 2 == 0) {
      return self_->Do(registry::HoldName{.held = registry::HeldId(id),
                                          .registry = kSharedNames,
                                          .key = LockOf(load_.rival),
                                          .deadline = deadline,
                                          .lock = true});
    }
    self_->Do(
        Question(kind, id, by_design ? "wrong" : load_.registry, deadline));
  }

  registry::StartMessage Call(uint64_t id, bool throws, raft::Time deadline) {
    registry::StartMessage call{
        .message = registry::MessageId(id),
        .registry = kSharedNames,
        .key = load_.server,
        .text = absl::StrCat(load_.handler_us, throws ? kThrowsError : "",
                             load_.kills ? kKillsHost : ""),
        .deadline = deadline};
    if (!load_.server.empty()) return call;
    call.registry = load_.type;
    call.key = Key(draws_.Below(kActorKeys));
    call.method = load_.method;
    return call;
  }

  // The request reaches a node even if `target` does not exist, as that of an
  // HTTP client does. The library would create it, or find no holder.
  registry::AskAboutName Question(size_t kind, uint64_t id,
                                  const std::string& target,
                                  raft::Time deadline) const {
    registry::AskAboutName ask{
        .question = registry::QuestionId(id),
        .registry = kSharedNames,
        // A write that failed is repeated, so none finds room by overwriting.
        .key =
            kind == kWrites ? Key(written_ % kRecordKeys) : LockOf(load_.rival),
        .deadline = deadline};
    if (kind == kWrites) {
      ask.body = registry::Operation(
          registry::SaveRecord{.registry = target,
                               .key = ask.key,
                               .value = std::string(load_.write_bytes, 'v')});
    } else if (kind == kReads) {
      ask.body = registry::ReadOperation(registry::Lookup{target, ask.key});
    } else {
      ask.body = registry::Operation(
          registry::UpdateValue{.registry = ask.registry,
                                .key = ask.key,
                                .expected_modified = registry::Revision(1),
                                .any_owner = true});
    }
    return ask;
  }

  void OnEffect(registry::ProgramEffect effect) override {
    if (const auto* call = std::get_if<registry::MessageDone>(&effect)) {
      OnResult(call->message.value(), call->error, call->text);
    } else if (const auto* done =
                   std::get_if<registry::RequestCompleted>(&effect)) {
      const auto* read = std::get_if<registry::ReadReply>(&done->result);
      const bool misses =
          load_.needs_rival && read != nullptr && read->registrations.empty();
      OnResult(
          done->question.value(),
          misses ? registry::Error::kNotFound : registry::ErrorOf(done->result),
          registry::CauseOf(done->result).detail);
    } else if (const auto* held = std::get_if<registry::NameHeld>(&effect)) {
      if (open_.erase(held->held.value()) == 0) return;
      self_->Do(registry::ReleaseName{held->held});
      self_.Wake();
    } else if (const auto* lost = std::get_if<registry::NameLost>(&effect)) {
      OnResult(lost->held.value(), lost->error, lost->detail);
      if (lost->held.value() != lock_) return;
      lock_ = 0;
      self_.Wake();
    } else if (const auto* run = std::get_if<registry::RunMessage>(&effect)) {
      self_->Do(registry::MessageRun{run->held, run->ticket,
                                     run->text.ends_with(kThrowsError)
                                         ? registry::CallOutcome::kFailed
                                         : registry::CallOutcome::kReplied,
                                     "the server's text"});
    } else if (const auto* back = std::get_if<registry::TakeBack>(&effect)) {
      self_->Do(registry::TakenBack{.held = back->held});
    } else if (std::holds_alternative<registry::Listen>(effect)) {
      self_->Do(registry::Listening{.address = Address()});
    }
  }

  void OnResult(uint64_t id, registry::Error error, const std::string& why) {
    const auto found = open_.extract(id);
    if (found.empty()) return;
    const Open& open = found.mapped();
    if (open.kind == kContests) {
      contests_lost_ += error == registry::Error::kAlreadyRegistered ||
                        error == registry::Error::kConflict;
      return;
    }
    const Instant now = context_->scheduler->now();
    const bool failed = error != registry::Error::kOk && !open.by_design;
    written_ += open.kind == kWrites && !failed;
    RequestResults& results = results_[open.kind];
    results.all.push_back({open.sent, now, failed});
    if (!failed) return;
    results.last_error = absl::StrCat(std::string(ToString(error)), ": ", why);
    last_failure_ = now;
  }

  SteadyLoad load_;
  bool serves_ = false;
  std::array<RequestResults, kKinds> results_;
  std::array<raft::Time, kKinds> due_ = {};
  std::array<uint64_t, kKinds> sent_ = {};
  std::map<uint64_t, Open> open_;  // by ID
  std::vector<registry::HeldId> queued_;
  uint64_t last_id_ = 0;
  uint64_t lock_ = 0;  // the ID of its own lock; 0 if it has been lost
  raft::Time lock_due_;
  uint64_t written_ = 0;
  uint64_t contests_lost_ = 0;
  Instant last_failure_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_INCIDENTS_STEADY_USER_H_

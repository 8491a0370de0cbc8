#include "sim/workloads/names/name_client.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "raft/base/check.h"
#include "raft/base/digest.h"
#include "sim/clients/program_steps.h"
#include "sim/cluster/addresses.h"
#include "sim/scenario/workloads.h"
#include "sim/workloads/names/identity_rules.h"

namespace raregistry::sim {

namespace {

using registry::HeldId;
using registry::QuestionId;

constexpr int64_t kActionGapUs = 60'000;

// Draws small limits, because a short run would never reach the real limits.
registry::CallsOptions SmallBounds(Draws* draws) {
  registry::CallsOptions bounds;
  bounds.window_messages = static_cast<size_t>(draws->Between(1, 3));
  bounds.routes_max = static_cast<size_t>(draws->Between(1, 2));
  bounds.followed_max = static_cast<size_t>(draws->Between(1, 2));
  bounds.idle = raft::Millis(draws->Between(300, 2'000));
  if (draws->Chance(500'000)) bounds.congested_bytes = 1;
  return bounds;
}

}  // namespace

NameClient::NameClient(ClientContext* context, Process process,
                       CallRules* rules, const Ledger* ledger,
                       const NameClientOptions& options)
    : context_(context),
      seed_(context->seed),
      process_(process),
      scheduler_(context->scheduler),
      network_(context->network),
      rules_(rules),
      ledger_(ledger),
      options_(options),
      self_(seed_, process, scheduler_, network_,
            DrawProcessClock(seed_, process)) {}

void NameClient::Start() {
  network_->Listen(process_, registry::Listener::kClient,
                   HostAddress(process_));
  Draws draws(seed_, Stream::kClient, process_);
  self_.RestartAfter(draws.Between(0, 200'000));
  scheduler_->After(kActionGapUs, {SimEvent::Kind::kClient, process_});
}

std::string NameClient::Life() const {
  return std::to_string(process_) + "." +
         std::to_string(self_.life() + (up() ? 0 : 1));
}

void NameClient::Begin() {
  registry::ClientOptions options;
  options.life = Life();
  const uint64_t life = self_.life() + 1;
  Draws draws(seed_, Stream::kClient, process_, life);
  options.endpoints = context_->endpoints;
  options.nonce =
      "names-" + std::to_string(process_) + "-" + std::to_string(life);
  options.identity = {.machine = "m" + std::to_string(process_),
                      .program = "p" + options.life};
  options.read_identities = true;
  options.session_ttl = std::max(
      raft::Millis(draws.Between(400, kUsualLeaseMs)), options_.least_lease);
  options.attempt_timeout = raft::Millis(draws.Between(150, 500));
  options.dial_timeout = raft::Millis(draws.Between(150, 500));
  options.backoff_max = raft::Millis(draws.Between(50, 300));
  options.deadline = raft::Millis(1'000);
  options.seed = draws.Next();
  if (context_->cluster_checks) DrawClusterCheck(&options);
  if (draws.Chance(500'000)) {
    options.grace = raft::Millis(draws.Between(0, 300));
  }
  context_->distance.Adapt(&options);
  lease_ = options.session_ttl;
  reconnect_ = options.attempt_timeout + options.dial_timeout.value() +
               options.backoff_max.value();
  began_after_format_ = !ledger_->CanJudge("view_goes_on");
  const registry::CallsOptions bounds =
      options_.small ? SmallBounds(&draws) : registry::CallsOptions();
  self_.Begin(
      registry::ProgramOptions{options, bounds},
      [this](registry::ProgramEffect effect) { OnTold(std::move(effect)); });
  if (!options_.own_calls || (options.seed >> 20) % 2 == 0) {
    self_->KeepOwnCallsOnSocket();
  }
  self_->SetObserver([this](const registry::ProgramEvent& event,
                            const registry::ProgramEffects& effects) {
    Observe(event, effects);
  });
  const auto tell = [this](registry::ProgramEvent event) {
    self_->Do(std::move(event));
  };
  serving_ = std::make_unique<SimulatedServers>(
      seed_, process_, self_.life(), scheduler_, rules_, tell,
      /*quick=*/options_.race || calm_);
  serving_->CheckRepliesWith([this, bounds](registry::ConnectionId caller) {
    return self_->receiver().UnsentTo(caller) > bounds.congested_bytes;
  });
  watching_ = std::make_unique<SimulatedViews>(
      ledger_, tell,
      [this](std::string_view checker, const std::string& text) {
        Wrong(checker, text);
      },
      [this](std::string_view checker) { Judged(checker); });
  ends_by_.reset();
  if (!options_.race) {
    watching_->Watch(kUniqueNames, registry::RegistryKind::kUnique,
                     /*paced=*/draws.Chance(500'000));
    watching_->Watch(kDuplicateNames, registry::RegistryKind::kDuplicate,
                     /*paced=*/draws.Chance(500'000));
  }
  if (options_.operators) {  // watch as registryctl does
    watching_->Watch(kClosed, std::nullopt, /*paced=*/false);
  }
  self_.Wake();
}

void NameClient::OnEvent(const SimEvent& event) {
  switch (event.kind) {
    case SimEvent::Kind::kTurn:
    case SimEvent::Kind::kWake:
      if (self_.TakesTurn(event)) RunTurn();
      return;
    case SimEvent::Kind::kRestart:
      if (self_.MustRestart(event)) Begin();
      return;
    case SimEvent::Kind::kClient: {
      if (event.arg != 0) {
        if (!up() || event.arg / kRunsOfALife != self_.life()) return;
        serving_->OnOver(event.arg % kRunsOfALife);
        return self_.Wake();
      }
      if (rests_) return;
      Draws draws(seed_, Stream::kOperation, process_, ++actions_);
      scheduler_->After(draws.Exponential(kActionGapUs) + 1, event);
      if (!up() || !context_->TakeStep(process_, StepKind::kAction, actions_)) {
        return;
      }
      act_due_ = true;
      return self_.Wake();
    }
    default:
      CHECK(false);
  }
}

void NameClient::RunTurn() {
  const raft::Time now = self_.now();
  // The program removes its mark, so that it also notices its next fault.
  if (context_->hit.erase(process_) > 0) {
    last_fault_ = now;
    recovered_at_.reset();
  }
  self_->OnTime(now);
  // After a pause, the program first reads the input that arrived meanwhile.
  const raft::Time before = std::exchange(last_turn_, now);
  const raft::Time due = now - before < registry::kOverslept ? now : before;
  if (serving_->open_calls() > 0) Judged("answer_in_time");
  if (serving_->IsLate(due)) Wrong("answer_in_time", "waits for a reply");
  self_.ReadInput();
  if (std::exchange(act_due_, false) && !ends_by_.has_value()) Act();
  ResumeUpdates(now);
  serving_->Work(now);
  self_->OnTurnEnd();
  if (self_->program().ended()) {
    ++seen_.ended;
    self_.Disconnect();  // After an orderly exit, its connections are closed.
    Die(/*power=*/false, /*down_us=*/1'000);
    return ReportFate(ProgramFate::kEnded, 0);
  }
  if (ends_by_.has_value() && now >= *ends_by_) {
    Wrong("answer_in_time", "does not end");
  }
  self_.Sleep(std::min(serving_->NextDeadline(), paused_.empty()
                                                     ? raft::Time::Never()
                                                     : paused_.begin()->first));
  for (const auto& [id, holding] : holdings_) {
    if (holding.state != Holding::State::kAsked || now < holding.deadline) {
      continue;
    }
    Wrong("answer_in_time", "has no answer about " + holding.key);
  }
  CheckRemovals();
}

void NameClient::CheckRemovals() {
  if (!options_.healthy_cluster || !recovered_at_.has_value() ||
      ends_by_.has_value()) {
    return;
  }
  for (const auto& [id, holding] : holdings_) {
    const std::optional<Instant> taken =
        ledger_->WhenTaken(holding.registry, holding.key, holding.token);
    if (!taken.has_value()) continue;
    const Instant since = std::max(*taken, *recovered_at_);
    if (scheduler_->now() < since) continue;
    Judged("learns_of_removal");
    if (scheduler_->now() - since > lease_.value() && Believes(holding)) {
      Wrong("learns_of_removal",
            "still holds " + holding.key + " one lease after its removal");
    }
  }
}

// ------------------------------------------------------------------- effects

bool NameClient::Believes(const Holding& holding) const {
  return up() && holding.state == Holding::State::kHeld &&
         holding.session == SessionOf(holding).session &&
         self_.now() < SessionOf(holding).valid_until;
}

void NameClient::OnSession(const registry::SessionSeen& seen) {
  sessions_now_[seen.of_locks ? 1 : 0] = seen;
  if (seen.session != registry::SessionId()) sessions_.insert(seen.session);
  // A fault is over once a request that was sent after it has renewed a lease.
  // The program may still have to replace another connection.
  if (!recovered_at_.has_value() && seen.session != registry::SessionId() &&
      seen.valid_until > last_fault_ + lease_) {
    recovered_at_ = scheduler_->now() + reconnect_.value();
  }
  serving_->OnSession(seen, self_.now());
}

void NameClient::OnTold(registry::ProgramEffect effect) {
  const IdentityVerdict verdict =
      JudgeIdentities(*ledger_, effect, options_.small_history);
  seen_.identified += verdict.identified;
  if (verdict.identified > 0) Judged("holder_identity");
  if (!verdict.wrong.empty()) Wrong("holder_identity", verdict.wrong);
  if (const auto* seen = std::get_if<registry::SessionSeen>(&effect)) {
    OnSession(*seen);
  } else if (const auto* held = std::get_if<registry::NameHeld>(&effect)) {
    serving_->OnHeld(*held);
    OnHeld(*held);
  } else if (const auto* lost = std::get_if<registry::NameLost>(&effect)) {
    serving_->Remove(lost->held, registry::StopCause::kTakenAway);
    OnLost(*lost);
  } else if (const auto* queued = std::get_if<registry::NameQueued>(&effect)) {
    serving_->OnQueued(queued->held);
  } else if (const auto* answer =
                 std::get_if<registry::RequestCompleted>(&effect)) {
    OnAnswer(*answer);
  } else if (const auto* done = std::get_if<registry::MessageDone>(&effect)) {
    serving_->OnDone(*done);
  } else if (auto* run = std::get_if<registry::RunMessage>(&effect)) {
    serving_->OnRunMessage(std::move(*run));
  } else if (const auto* back = std::get_if<registry::TakeBack>(&effect)) {
    serving_->OnTakeBack(back->held);
  } else if (const auto* change =
                 std::get_if<registry::CallerCongested>(&effect)) {
    serving_->OnCongestion(*change);
  } else if (const auto* ask = std::get_if<registry::InspectServers>(&effect)) {
    serving_->OnInspect(*ask, self_.now());
  } else if (std::holds_alternative<registry::Listen>(effect)) {
    self_->Do(registry::Listening{.address = HostAddress(process_)});
  } else if (const auto* judge = std::get_if<registry::JudgeProgram>(&effect)) {
    const bool gone = options_.is_gone(judge->life);
    seen_.gone_found += gone;
    self_->Do(registry::ProgramJudged{judge->session, gone});
  } else if (const auto* news = std::get_if<registry::ViewResponse>(&effect)) {
    watching_->OnNews(*news);
  } else if (const auto* gone =
                 std::get_if<registry::RegistrationGone>(&effect)) {
    watching_->OnGone(*gone);
    ++seen_.gone;
  } else if (const auto* over = std::get_if<registry::ViewOver>(&effect)) {
    watching_->OnOver(over->view);
  } else if (std::holds_alternative<registry::ProgramLeaves>(effect)) {
    holdings_.clear();
  }
}

void NameClient::Observe(const registry::ProgramEvent& event,
                         const registry::ProgramEffects& effects) {
  RecordProgramStep(*context_, process_, self_.life(), event, effects);
  if (const auto* received = std::get_if<registry::MessageReceived>(&event)) {
    rules_->Receive(received->text);
    const bool runs = std::ranges::any_of(effects, [](const auto& effect) {
      return std::holds_alternative<registry::RunMessage>(effect);
    });
    if (runs) Judged("right_process");
    if (runs && received->process.session != sessions_now_[1].session) {
      Wrong("right_process", "accepts message " + received->text +
                                 ", which is for a server of another session");
    }
  }
  for (const registry::ProgramEffect& effect : effects) {
    const auto* answer = std::get_if<registry::AnswerMessage>(&effect);
    if (answer != nullptr &&
        answer->outcome == registry::CallOutcome::kNoProcess) {
      rules_->Refuse();
    }
  }
}

void NameClient::OnHeld(const registry::NameHeld& held) {
  Judged("told_after_the_end");
  const auto found = holdings_.find(held.held);
  if (found == holdings_.end() ||
      found->second.state == Holding::State::kLost) {
    return Wrong("told_after_the_end", "is told of a name that it has not");
  }
  Holding& holding = found->second;
  const bool first = holding.state == Holding::State::kAsked;
  if (first) ++seen_.held;
  if (first && holding.lock) ++seen_.locked;
  if (first && holding.serves) ++seen_.served;
  if (!first && holding.session != held.session) ++seen_.renewed;
  if (holding.lock) Judged("stays_lost");
  if (!first && holding.lock) {
    Wrong("stays_lost", "gets " + holding.key + " a second time");
  }
  if (held.token <= holding.token) {
    Wrong("tokens_rise", "gets " + holding.key + " again under token " +
                             std::to_string(held.token.value()));
  }
  holding.state = Holding::State::kHeld;
  holding.session = held.session;
  holding.token = held.token;
  Judged("held_when_told");
  if (!Believes(holding)) {
    Wrong("held_when_told",
          "is told that it holds " + holding.key + ", and its lease is over");
  }
}

bool NameClient::IsOwn(const registry::Registration& one, HeldId id) const {
  return sessions_.contains(one.pid.session) &&
         one.pid.local % registry::kSecondProcess == id.value();
}

void NameClient::OnLost(const registry::NameLost& lost) {
  const auto found = holdings_.find(lost.held);
  if (found == holdings_.end()) {
    return Wrong("told_after_the_end", "is told of a name that it gave back");
  }
  Holding& holding = found->second;
  holding.state = Holding::State::kLost;
  const bool other = lost.error == registry::Error::kAlreadyRegistered;
  if (lost.error == registry::Error::kKindMismatch) {
    ++seen_.other_kind;
    return CheckKind(holding.registry, holding.unique, holding.asked);
  }
  // The client may have regained the name without knowing it yet.
  if (!other &&
      ledger_->WasTakenSince(holding.registry, holding.key, holding.asked)) {
    ++seen_.taken;
    return;
  }
  if (holding.lock && lost.was_held) {
    ++seen_.locks_lost;  // a lost lock is never regained
    return;
  }
  ++(lost.was_held ? seen_.lost : other ? seen_.refused : seen_.timed_out);
  if (other) Judged("learns_the_holder");
  if (other && !lost.holder.has_value()) {
    Wrong("learns_the_holder", "is not told who has " + holding.key);
  }
  if (lost.was_held && !other) {
    Wrong("comes_back",
          "loses " + holding.key + " to nobody: " + raft::Describe(lost));
  }
  if (!lost.holder.has_value()) return;
  for (const auto& [id, newest] : released_) {
    if (!IsOwn(*lost.holder, id) || holding.id <= newest) continue;
    Wrong("free_when_released",
          "is refused " + holding.key + " because of its own released Held");
  }
}

void NameClient::OnAnswer(const registry::RequestCompleted& answered) {
  if (OnUpdateAnswer(answered)) return;
  const auto found = questions_.find(answered.question);
  CHECK(found != questions_.end());
  const Question question = found->second;
  questions_.erase(found);
  if (registry::ErrorOf(answered.result) == registry::Error::kKindMismatch) {
    return CheckKind(question.registry, question.unique, question.asked);
  }
  const auto* reply = std::get_if<registry::ReadReply>(&answered.result);
  if (reply == nullptr) return;
  ++seen_.answers;
  // For some lookups, the client monitors the registrations that it found.
  for (const registry::Registration& one : reply->registrations) {
    if (answered.question.value() % 4 != 0) break;
    watching_->Monitor(
        question.registry, KindOf(question.unique), question.key, one,
        /*follows_updates=*/options_.updates != nullptr && !question.unique);
  }
  const auto own = std::ranges::count_if(
      reply->registrations,
      [&](const auto& one) { return IsOwn(one, question.about); });
  if (question.released) Judged("free_when_released");
  if (question.released && own > 0) {
    Wrong("free_when_released", "finds a name that it has released before");
  }
  if (own > 0 && !question.unique) Judged("one_step");
  if (own > 1) Wrong("one_step", "finds an update as two registrations");
  const auto holding = holdings_.find(question.about);
  if (question.released || holding == holdings_.end() ||
      holding->second.value != question.value ||
      SessionOf(holding->second).session != question.session ||
      !Believes(holding->second) ||
      ledger_->WasTaken(question.registry, holding->second.key,
                        holding->second.token)) {
    return;
  }
  // A lookup does not wait until there is space to register a name again.
  if (own == 0 && reply->revision < holding->second.token) return;
  Judged("sees_its_updates");
  for (const registry::Registration& one : reply->registrations) {
    if (IsOwn(one, question.about) &&
        HolderPartOf(one.value) == registry::Value(question.value)) {
      return;
    }
  }
  Wrong("sees_its_updates", "does not find its last update");
}

void NameClient::CheckKind(const std::string& registry, bool unique,
                           Instant asked) {
  Judged("kind_is_true");
  if (ledger_->WasOfKind(registry, KindOf(!unique), asked)) return;
  Wrong("kind_is_true", "is told that " + registry + " is not " +
                            std::string(ToString(KindOf(unique))));
}

void NameClient::Wrong(std::string_view checker, const std::string& text) {
  if (!CanJudge(checker)) return;
  context_->violations->Add(Violation::Kind::kSafety, checker,
                            Name() + " " + text);
}

// ------------------------------------------------------------------- faults

std::string NameClient::WhyKept(size_t programs, size_t lives) const {
  if (!up()) return "";
  const size_t names = std::ranges::count_if(holdings_, [](const auto& entry) {
    return entry.second.state != Holding::State::kLost;
  });
  const registry::Program& program = self_->program();
  if (program.names().size() != names) {
    return "has " + std::to_string(program.names().size()) + " names, and " +
           std::to_string(names) + " are held";
  }
  const auto kept = [](std::string_view what, size_t entries, size_t most) {
    return entries <= most
               ? ""
               : "keeps " + std::to_string(entries) + " entries of " +
                     std::string(what) + ", and needs " + std::to_string(most);
  };
  // The bound covers each name with its key, barrier, timers and call, each
  // request, and each registry.
  const size_t questions = questions_.size() + kServerKeys + watching_->size();
  std::string why =
      kept("names", program.names().entries(), 8 * names + 6 * questions + 5);
  // The bound covers each call with its timer and request, the keep-alive state
  // of each session, and the connections.
  if (why.empty()) {
    why = kept("requests to members", program.client().entries(),
               5 * (names + questions) + 20);
  }
  // The bound covers each route with its name and its entries in the programs
  // that it has led to, each program, and each unanswered message whose caller
  // has stopped waiting.
  if (why.empty()) {
    why = kept(
        "calls", program.calls().entries(),
        kServerKeys * (2 + programs) + programs + 2 * program.calls().size());
  }
  if (why.empty()) {
    why = kept("questions about servers", program.holder_questions().size(),
               kServerKeys);
  }
  if (why.empty() &&
      program.calls().followed() != program.holder_questions().followed()) {
    why = "does not know which servers it follows";
  }
  // The bound covers each watch with its copy and request, and each server.
  if (why.empty()) {
    why = kept("views and servers", program.entries(),
               names + watching_->entries(programs));
  }
  // The bound covers outgoing connections to members and programs, by address,
  // and incoming connections with their hello timers and their programs.
  if (why.empty()) {
    why = kept("connections", self_->entries(), 2 * (programs + 4));
  }
  if (why.empty()) {
    why = kept("callers", self_->receiver().entries(), 3 * lives);
  }
  return why;
}

Finding NameClient::Unsettled() {
  // A cluster that was never upgraded does not support watches.
  if (context_->state().version() < registry::Claim::kSince) return {};
  if (!up()) return {"view_is_true", Name() + " is down"};
  if (!atomics_.empty() || !confirmations_.empty()) {
    return {"answer_in_time", Name() + " has no result of an update"};
  }
  watching_->TakeMore();
  self_.Wake();
  const std::string why = watching_->WhyUntrue(context_->state());
  if (why.empty()) return {};
  return {"view_is_true", Name() + " " + why};
}

void NameClient::AddBeliefs(std::vector<Belief>* beliefs) const {
  for (const auto& [id, holding] : holdings_) {
    if (!holding.unique || !Believes(holding)) continue;
    beliefs->push_back(
        {process_, holding.registry, holding.key, holding.token});
  }
}

void NameClient::Count(Counters* counters) const {
  AddCounters("names_", seen_, counters);
}

void NameClient::Crash(bool power, int64_t down_us) {
  if (!up()) return;
  Die(power, down_us);
  ReportFate(power ? ProgramFate::kLostPower : ProgramFate::kKilled, down_us);
}

void NameClient::Die(bool power, int64_t down_us) {
  self_.Die(power);
  serving_.reset();
  watching_.reset();
  ends_by_.reset();
  for (registry::SessionSeen& seen : sessions_now_) seen = {};
  sessions_.clear();
  holdings_.clear();
  released_.clear();
  questions_.clear();
  atomics_.clear();
  paused_.clear();
  confirmations_.clear();
  act_due_ = false;
  self_.RestartAfter(down_us);
}

void NameClient::Pause(int64_t length_us) {
  if (!up()) return;
  self_.Pause(length_us);
  ReportFate(ProgramFate::kPaused, length_us);
}

void NameClient::Calm() {
  calm_ = true;
  if (!up()) return self_.RestartAfter(1);
  serving_->BeQuick();
  self_.turns().Resume();
}

void NameClient::Rest() {
  rests_ = true;
  if (up()) return self_.turns().Resume();
  self_.RestartAfter(1);
}

}  // namespace raregistry::sim

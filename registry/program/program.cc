#include "registry/program/program.h"

#include <algorithm>
#include <string_view>
#include <type_traits>
#include <utility>

#include "raft/base/check.h"
#include "registry/client/in_place.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kFailureReportTimeout = raft::Millis(4'000);
constexpr raft::Duration kClientTickInterval = raft::Millis(1);

ClientOptions OptionsOf(ClientOptions options) {
  options.open_session = false;
  options.is_program = true;
  options.is_operator = false;
  // Names asks for one command for each name at a time, and a program may have
  // a great many names to register again at once.
  options.waiting_max = UINT32_MAX;
  return options;
}

bool IsOfHost(const ProgramEvent& event) {
  return std::holds_alternative<HoldName>(event) ||
         std::holds_alternative<AskAboutName>(event) ||
         std::holds_alternative<ConfirmUpdate>(event) ||
         std::holds_alternative<WatchNames>(event) ||
         std::holds_alternative<HostActors>(event) ||
         std::holds_alternative<SaveOwnRecord>(event) ||
         std::holds_alternative<StoreMessage>(event) ||
         std::holds_alternative<Subscribe>(event) ||
         std::holds_alternative<StartMessage>(event);
}

Failure TheProgramEnds() {
  return {Error::kUnavailable, std::string(kProgramEnds)};
}

}  // namespace

Program::Program(ProgramOptions options, raft::Time now)
    : options_(std::move(options)),
      now_(now),
      client_(OptionsOf(options_.client), now),
      client_now_(now),
      names_(now, {EndsWithConnection(0), EndsWithConnection(1)}),
      calls_(now, options_.calls),
      // A view counts as current as long as a lease after the last answer.
      views_(raft::Duration(
          std::max<int64_t>(options_.client.session_ttl.value() / 3, 1))),
      seen_{SessionSeen{.of_locks = false}, SessionSeen{.of_locks = true}} {}

// After the end the host is still refused what it asks for: a caller may have
// begun just before it was told.
void Program::Step(ProgramEvent&& event, ProgramEffects* effects) {
  if (stage_ == Stage::kEnded && !IsOfHost(event)) return;
  std::visit([&](auto& e) { OnEvent(std::move(e), effects); }, event);
  Settle(effects);
}

raft::Time Program::NextDeadline() const {
  if (stage_ == Stage::kEnded) return raft::Time::Never();
  if (!refused_.empty()) return now_;
  raft::Time next =
      std::min({ClientDue(), calls_.NextDeadline(), sends_.NextDeadline()});
  if (stage_ < Stage::kLeaves) {
    next = std::min({next, names_.NextDeadline(), servers_.NextDeadline()});
  }
  if (actors_.has_value() && stage_ < Stage::kLeaves) {
    next = std::min(next, actors_->NextDeadline());
  }
  next = std::min(next, std::max(FailureReportDue(), now_));
  if (listens_ && listen_at_ > now_) next = std::min(next, listen_at_);
  if (stage_ != Stage::kSends) return next;
  return std::min(next, now_ < send_until_ ? send_until_ : run_until_);
}

// ----------------------------------------------------------------- members

raft::Time Program::ClientDue() const {
  if (!client_due_.has_value()) client_due_ = client_.NextDeadline();
  return *client_due_;
}

void Program::StepWitnessedClient(const ClientEvent& event) {
  client_.Step(event, &client_effects_);
  witness_->OnClientStep(client_, event, client_effects_);
}

void Program::TickClient(ProgramEffects* effects) {
  client_now_ = now_;
  ToClient(raft::Tick{now_}, effects);
}

void Program::OnEvent(raft::Tick event, ProgramEffects* effects) {
  now_ = std::max(now_, event.now);
  servers_.OnTick(now_, effects);
  for (CallDone& done : std::exchange(refused_, {})) {
    answers_.push_back(std::move(done));
  }
  if (now_ - client_now_ >= kClientTickInterval || ClientDue() <= now_) {
    TickClient(effects);
    if (stage_ < Stage::kLeaves) SeeSessions(effects);
  }
  if (stage_ < Stage::kLeaves) ToNames(event, effects);
  ToCalls(event, effects);
  if (actors_.has_value()) ToActors(event, effects);
  while (const StoreMessage* store = sends_.NextDue(now_)) {
    StartSend(*store, effects);
  }
  SendReports(effects);
  if (FailureReportDue() > now_) return;
  // Unlike a host, a caller may have no link until a request opens one.
  StartOwn(ReportOfFailures{},
           StatusRequest{.caller_report = failure_reports_.Take(CallMeters(),
                                                                client_, now_)},
           now_ + kFailureReportTimeout, 0, effects);
}

void Program::OnEvent(LinkOpened event, ProgramEffects* effects) {
  ToClient(event, effects);
  // This machine may have another address than before.
  if (listens_ && client_.session_link() == event.link) AskToListen(effects);
  SendReports(effects);
}
void Program::OnEvent(LinkClosed event, ProgramEffects* effects) {
  ToClient(event, effects);
}
void Program::OnEvent(BytesArrived event, ProgramEffects* effects) {
  ToClient(event, effects);
  if (event.link != client_.list_link()) return;
  ViewsEffects wanted;
  views_.OnProgress(now_, &wanted);
  OnViews(std::move(wanted), effects);
}
void Program::OnEvent(SlowCallAdvanced event, ProgramEffects* effects) {
  ToClient(event, effects);
}
void Program::OnEvent(ResponseReceived&& event, ProgramEffects* effects) {
  ToClient(std::move(event), effects);
}

void Program::OnClientEffects(CallId started, ProgramEffects* effects) {
  for (ClientEffect& effect : client_effects_) {
    if (auto* done = std::get_if<CallDone>(&effect)) {
      (done->call == started ? refused_ : answers_).push_back(std::move(*done));
    } else if (auto* send = std::get_if<SendRequest>(&effect)) {
      effects->emplace_back(std::move(*send));
    } else if (auto* open = std::get_if<OpenLink>(&effect)) {
      effects->push_back(std::move(*open));
    } else if (const auto* close = std::get_if<CloseLink>(&effect)) {
      effects->push_back(*close);
    } else if (std::holds_alternative<ClusterReplaced>(effect)) {
      views_.OnOtherCluster();
    } else if (auto* removed = std::get_if<NamesRemoved>(&effect)) {
      for_names_.emplace_back(std::move(*removed));
    } else if (auto* warning = std::get_if<EndpointsDisagree>(&effect)) {
      effects->push_back(std::move(*warning));
    }
    // Sessions are looked at: SeeSessions.
  }
  ClearForReuse(&client_effects_);
}

// Sessions come first, so that a response which arrives with the end of its
// session is handled after that end.
void Program::Settle(ProgramEffects* effects) {
  for (size_t delivered = 0;;) {
    if (stage_ < Stage::kLeaves) SeeSessions(effects);
    if (delivered == delivering_.size()) {
      ClearForReuse(&delivering_);
      delivering_.swap(answers_);
      delivered = 0;
    }
    if (!for_names_.empty()) {
      const NameEvent event = std::move(for_names_.front());
      for_names_.pop_front();
      if (stage_ < Stage::kLeaves) ToNames(event, effects);
    } else if (!delivering_.empty()) {
      Deliver(std::move(delivering_[delivered++]), effects);
    } else {
      break;
    }
  }
  if (stage_ >= Stage::kSends) ContinueExit(effects);
}

void Program::Deliver(CallDone&& done, ProgramEffects* effects) {
  if (const auto* read = std::get_if<ReadReply>(&done.result)) {
    views_.Saw(read->revision);
  } else if (const auto* written = std::get_if<CommandReply>(&done.result)) {
    views_.Saw(written->revision);
  }
  const auto own = own_calls_.find(done.call);
  if (own == own_calls_.end()) {
    if (stage_ >= Stage::kLeaves) return;
    return ToNames(CallAnswered{done.call, std::move(done.result)}, effects);
  }
  const OwnCall call = own->second;
  own_calls_.erase(own);
  if (const auto* plain = std::get_if<PlainRead>(&call)) {
    if (stage_ >= Stage::kLeaves) return;
    if (auto* reply = std::get_if<ReadReply>(&done.result)) {
      reply->registrations = WithoutReplaced(std::move(reply->registrations));
    }
    effects->emplace_back(
        RequestCompleted{plain->question, std::move(done.result)});
  } else if (const auto* view = std::get_if<ViewId>(&call)) {
    view_calls_.erase(*view);
    ViewsEffects wanted;
    views_.OnAnswer(*view, std::move(done.result), &wanted);
    OnViews(std::move(wanted), effects);
  } else if (const auto* tag = std::get_if<RequestTag>(&call)) {
    ToActors(ClusterResponse{*tag, std::move(done.result)}, effects);
  } else if (const auto* question = std::get_if<QuestionId>(&call)) {
    if (stage_ >= Stage::kLeaves ||
        !sends_.OnResult(*question, done.result, now_)) {
      return;
    }
    effects->push_back(RequestCompleted{*question, std::move(done.result)});
  } else if (std::holds_alternative<EndOfSession>(call)) {
    --ending_sessions_;
  } else if (std::holds_alternative<HostOfSession>(call)) {
    host_asked_ = false;
    if (ErrorOf(done.result) == Error::kOk) {
      host_known_ = host_asked_for_;
    } else {
      listen_at_ = now_ + options_.client.backoff_max;
    }
    // The cluster gives no session: Start is told why, Standby waits on.
    const auto* refusal = std::get_if<Failure>(&done.result);
    servers_refusal_.reset();
    if (refusal != nullptr && (refusal->error == Error::kNoSpace ||
                               refusal->error == Error::kPermissionDenied)) {
      servers_refusal_ = *refusal;
      for_names_.emplace_back(
          GiveUpWaiting{.why = refusal->detail,
                        .denied = refusal->error == Error::kPermissionDenied});
    }
  }
}

CallId Program::StartOwn(OwnCall call, CallBody&& body, raft::Time deadline,
                         uint32_t session, ProgramEffects* effects) {
  const CallId id = names_.TakeCall();
  own_calls_.try_emplace(own_calls_.end(), id, call);
  // No caller has chosen these deadlines. An eviction's evidence gets stale.
  const auto* tag = std::get_if<RequestTag>(&call);
  const bool extendable =
      std::holds_alternative<ViewId>(call) ||
      (tag != nullptr && tag->purpose != RequestTag::Purpose::kEvict);
  ToClient(StartCall{.call = id,
                     .body = std::move(body),
                     .deadline = deadline,
                     .session = session,
                     .extendable = extendable},
           effects, id);
  return id;
}

// ------------------------------------------------------------------- names

void Program::ToNames(const NameEvent& event, ProgramEffects* effects) {
  names_.Step(event, &name_effects_);
  for (NameEffect& one : name_effects_) OnNameEffect(std::move(one), effects);
  ClearForReuse(&name_effects_);
}

void Program::OnNameEffect(NameEffect&& effect, ProgramEffects* effects) {
  if (auto* start = std::get_if<StartCall>(&effect)) {
    if (std::holds_alternative<Operation>(start->body)) {
      start->session = names_.OfLock(start->call) ? 1 : 0;
      WantSessionFor(start->session, effects);
    }
    const CallId started = start->call;
    ToClient(std::move(*start), effects, started);
  } else if (const auto* cancel = std::get_if<CancelRead>(&effect)) {
    ToClient(*cancel, effects);
  } else if (auto* lost = std::get_if<NameLost>(&effect)) {
    if (lost->open != CallId() && client_.MaybeDone(lost->open)) {
      lost->error = Error::kOutcomeUnknown;
    }
    AddTrouble(&lost->detail);
    servers_.Stop(lost->held, effects);
    effects->push_back(std::move(*lost));
  } else if (auto* answer = std::get_if<RequestCompleted>(&effect)) {
    OnQuestionAnswered(std::move(*answer), effects);
  } else if (auto* queued = std::get_if<NameQueued>(&effect)) {
    servers_.OnQueued(queued->held, effects);
    effects->push_back(std::move(*queued));
  } else if (auto* judge = std::get_if<JudgeProgram>(&effect)) {
    effects->push_back(std::move(*judge));
  } else {
    servers_.OnHeld(std::get<NameHeld>(effect).held);
    effects->push_back(std::get<NameHeld>(effect));
  }
}

// Explains why the previous command has no response.
void Program::AddTrouble(std::string* detail) const {
  if (*detail != kNameIsBusy) return;
  if (const std::string why = client_.trouble(); !why.empty()) {
    *detail += "; " + why;
  }
}

void Program::OnQuestionAnswered(RequestCompleted&& answer,
                                 ProgramEffects* effects) {
  if (answer.question.value() <= kOwnQuestions) {
    if (auto* failure = std::get_if<Failure>(&answer.result)) {
      AddTrouble(&failure->detail);
    }
    effects->push_back(std::move(answer));
    return;
  }
  if (const auto kind = kinds_.find(answer.question); kind != kinds_.end()) {
    const ViewId view = kind->second;
    kinds_.erase(kind);
    view_kinds_.erase(view);
    ViewsEffects wanted;
    views_.OnKind(view, answer.result, &wanted);
    return OnViews(std::move(wanted), effects);
  }
  CallsEvent found;
  auto next = holders_.OnAnswer(answer, NextQuestion(), now_, &found);
  if (next.has_value()) {
    for_names_.emplace_back(*std::move(next));
  } else {
    ToCalls(std::move(found), effects);
  }
}

void Program::OnEvent(HoldName&& event, ProgramEffects* effects) {
  const bool waits = event.serves || (event.lock && event.waits);
  if (stage_ >= Stage::kSends || (stage_ == Stage::kEnds && waits)) {
    effects->push_back(
        NameLost{.held = event.held, .detail = std::string(kProgramEnds)});
    return;
  }
  if (event.serves) {
    servers_.Add(event);
    listens_ = true;
    if (!std::exchange(serves_, true)) AskToListen(effects);
    WantSessionFor(1, effects);
  }
  ToNames(std::move(event), effects);
}

void Program::OnEvent(UpdateName event, ProgramEffects* effects) {
  if (stage_ < Stage::kLeaves) ToNames(event, effects);
}

void Program::OnEvent(const ConfirmUpdate& event, ProgramEffects* effects) {
  if (stage_ >= Stage::kSends) {
    effects->push_back(RequestCompleted{event.question, TheProgramEnds()});
    return;
  }
  ToNames(event, effects);
}

void Program::OnEvent(ReleaseName event, ProgramEffects* effects) {
  if (stage_ >= Stage::kLeaves) return;
  event.later = servers_.Release(event.held, effects);
  ToNames(event, effects);
}

void Program::OnEvent(ProgramJudged event, ProgramEffects* effects) {
  if (stage_ < Stage::kLeaves) ToNames(event, effects);
}

void Program::OnEvent(AskAboutName&& event, ProgramEffects* effects) {
  if (stage_ >= Stage::kSends) {
    effects->push_back(RequestCompleted{event.question, TheProgramEnds()});
  } else if (names_.IsPlainRead(event)) {
    StartOwn(PlainRead{event.question}, std::move(event.body), event.deadline,
             0, effects);
  } else {
    ToNames(std::move(event), effects);
  }
}

// ------------------------------------------------------------------- views

void Program::OnEvent(const WatchNames& event, ProgramEffects* effects) {
  if (stage_ >= Stage::kSends || (stage_ == Stage::kEnds && !event.once)) {
    effects->push_back(ViewOver{event.view, TheProgramEnds()});
    return;
  }
  ViewsEffects wanted;
  views_.Begin(event, &wanted);
  OnViews(std::move(wanted), effects);
}

void Program::OnEvent(TakeMore event, ProgramEffects* effects) {
  ViewsEffects wanted;
  views_.TakeMore(event.view, &wanted);
  OnViews(std::move(wanted), effects);
}

void Program::OnEvent(EndView event, ProgramEffects* effects) {
  ViewsEffects wanted;
  views_.End(event.view, &wanted);
  OnViews(std::move(wanted), effects);
  // The request has no deadline, so views that are started and ended
  // during an outage would accumulate.
  if (const auto asked = view_kinds_.extract(event.view)) {
    for_names_.emplace_back(WithdrawQuestion{asked.mapped()});
  }
}

void Program::OnViews(ViewsEffects views, ProgramEffects* effects) {
  for (ViewsEffect& effect : views) {
    if (auto* kind = std::get_if<AskForKind>(&effect)) {
      kind->ask.question = NextQuestion();
      kinds_.emplace(kind->ask.question, kind->view);
      view_kinds_[kind->view] = kind->ask.question;
      for_names_.emplace_back(std::move(kind->ask));
    } else if (auto* ask = std::get_if<ViewRequest>(&effect)) {
      // A retry must be able to succeed even if the client's timeout is shorter
      // than a round trip.
      raft::Duration limit = options_.client.deadline;
      if (ask->retry) limit = std::max(limit, options_.client.attempt_timeout);
      const raft::Time deadline =
          now_ + limit + Client::PatienceOf(&ask->request);
      view_calls_[ask->view] =
          StartOwn(ask->view, std::move(ask->request), deadline, 0, effects);
    } else if (const auto* cancel = std::get_if<CancelViewRequest>(&effect)) {
      const auto call = view_calls_.find(cancel->view);
      if (call != view_calls_.end()) {
        ToClient(CancelRead{call->second}, effects);
      }
    } else if (auto* news = std::get_if<ViewResponse>(&effect)) {
      effects->push_back(std::move(*news));
    } else if (auto* gone = std::get_if<RegistrationGone>(&effect)) {
      effects->push_back(std::move(*gone));
    } else if (auto* hindered = std::get_if<ViewHindered>(&effect)) {
      effects->push_back(std::move(*hindered));
    } else {
      effects->push_back(std::move(std::get<ViewOver>(effect)));
    }
  }
}

// ---------------------------------------------------------------- messages

void Program::OnEvent(HostOpened event, ProgramEffects* effects) {
  ToCalls(std::move(event), effects);
}
void Program::OnEvent(HostClosed event, ProgramEffects* effects) {
  ToCalls(std::move(event), effects);
}
// A program keeps its servers' names until it has delivered its own messages.
// A message to one of those servers must therefore not wait for a successor.
void Program::OnEvent(MessageAnswered event, ProgramEffects* effects) {
  if (stage_ >= Stage::kEnds && event.outcome == CallOutcome::kNoProcess &&
      names_.Keeps(calls_.RecipientOf(event.message))) {
    event.outcome = CallOutcome::kFull;
    event.text = kProgramEnds;
  }
  ToCalls(std::move(event), effects);
}
void Program::OnEvent(MessageReceived event, ProgramEffects* effects) {
  if (event.process.local >= kFirstActorProcess) {
    effects->push_back(
        AnswerMessage{event.ticket, CallOutcome::kFull,
                      "it is an actor, so the call must name a method"});
    return;
  }
  const bool stands = names_.MayHoldAs(event.process.local);
  servers_.OnReceived(std::move(event), stands, effects);
}

void Program::OnEvent(StartMessage event, ProgramEffects* effects) {
  if (stage_ >= Stage::kSends) {
    effects->push_back(MessageDone{event.message, Error::kUnavailable,
                                   std::string(kProgramEnds)});
    return;
  }
  if (event.method.has_value()) {
    UseActors(effects);
    return ToActors(std::move(event), effects);
  }
  ToCalls(std::move(event), effects);
}

void Program::OnEvent(FailureExplained event, ProgramEffects*) {
  failure_reports_.Explain(std::move(event.text), now_);
}

FailureReports::Meters Program::CallMeters() const {
  return {&calls_.meter(),
          actors_.has_value() ? &actors_->call_meter() : nullptr, &servers_};
}

raft::Time Program::FailureReportDue() const {
  // A server that hangs also keeps its program from exiting.
  return options_.actors.reports &&
                 (stage_ == Stage::kRuns ||
                  (stage_ == Stage::kEnds && !servers_.hung().empty()))
             ? failure_reports_.Due(CallMeters(), now_)
             : raft::Time::Never();
}

void Program::ToCalls(CallsEvent event, ProgramEffects* effects) {
  calls_effects_.clear();
  calls_.Step(std::move(event), &calls_effects_);
  for (CallsEffect& effect : calls_effects_) {
    if (auto* send = std::get_if<SendMessage>(&effect)) {
      effects->push_back(std::move(*send));
    } else if (auto* done = std::get_if<MessageDone>(&effect)) {
      if (done->error == Error::kUnavailable && done->text.empty()) {
        done->text = client_.trouble();
      }
      effects->push_back(std::move(*done));
    } else if (const auto* find = std::get_if<FindHolder>(&effect)) {
      for_names_.emplace_back(holders_.Begin(*find, NextQuestion(), now_));
    } else if (const auto* follow = std::get_if<FollowHolder>(&effect)) {
      for_names_.emplace_back(holders_.Begin(*follow, NextQuestion(), now_));
    } else if (auto* open = std::get_if<OpenHost>(&effect)) {
      effects->push_back(std::move(*open));
    } else {
      effects->push_back(std::move(std::get<CloseHost>(effect)));
    }
  }
}

void Program::OnEvent(MessageRun event, ProgramEffects* effects) {
  const HeldId held = event.held;
  if (servers_.OnRun(std::move(event), effects) && stage_ < Stage::kLeaves) {
    ToNames(ReleaseName{held}, effects);
  }
}

void Program::OnEvent(const TakenBack& event, ProgramEffects* effects) {
  if (servers_.OnTakenBack(event, effects) && stage_ < Stage::kLeaves) {
    ToNames(ReleaseName{event.held}, effects);
  }
}

void Program::OnEvent(const ServersSeen& event, ProgramEffects* effects) {
  servers_.OnSeen(event, effects);
}

void Program::OnEvent(ServerStopped event, ProgramEffects* effects) {
  if (servers_.OnStopped(event.held) && stage_ < Stage::kLeaves) {
    ToNames(ReleaseName{event.held}, effects);
  }
}

}  // namespace raregistry::registry

// Connects the ActorRuntime and writes of records to the rest of a Program.
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "registry/program/program.h"

namespace raregistry::registry {

void Program::UseActors(ProgramEffects* effects) {
  if (actors_.has_value()) return;
  ActorsOptions options = options_.actors;
  if (options_.client.session_ttl > raft::Duration()) {
    options.route_lifetime = options_.client.session_ttl;
  }
  actors_.emplace(options, options_.calls,
                  HostIdentityOf(options_.client.nonce), now_);
  ToActors(OwnAddress{address_}, effects);
  SeeActorSessions(effects);
}

void Program::ToActors(ActorEvent&& event, ProgramEffects* effects) {
  if (!actors_.has_value() || stage_ >= Stage::kLeaves) return;
  actors_->Step(std::move(event), &actor_effects_);
  const auto perform = [&]<typename Effect>(Effect& effect) {
    if constexpr (std::is_same_v<Effect, ClusterRequest>) {
      if (std::holds_alternative<Operation>(effect.body)) {
        WantSessionFor(effect.session, effects);
      }
      StartOwn(effect.tag, std::move(effect.body), effect.deadline,
               effect.session, effects);
    } else {
      effects->push_back(std::move(effect));
    }
  };
  for (ActorEffect& effect : actor_effects_) {
    auto* done = std::get_if<MessageDone>(&effect);
    if (auto* changed = std::get_if<SubscriptionChanged>(&effect)) {
      done = &changed->result;
    }
    if (done != nullptr && done->text.empty() &&
        (done->error == Error::kUnavailable ||
         done->error == Error::kOutcomeUnknown)) {
      done->text = "the cluster did not respond before the timeout";
      const std::string trouble = client_.trouble();
      if (!trouble.empty()) done->text += "; " + trouble;
    }
    std::visit(perform, effect);
  }
}

void Program::SeeActorSessions(ProgramEffects* effects) {
  if (listens_ && address_.empty()) AskToListen(effects);
  ActorSessions sessions{.founding = client_.founding(),
                         .pipeline = client_.pipeline(),
                         .may_evict = client_.releases_early()};
  for (uint32_t which = 0; which < wanted_.size(); ++which) {
    if (!wanted_[which]) continue;
    sessions.ids[which] = client_.session(which);
    sessions.valid_until[which] = client_.session_valid_until(which);
  }
  if (actors_.has_value() && sessions != actors_->sessions()) {
    ToActors(sessions, effects);
  }
}

// A report is made only when it can be sent, so none ever waits.
void Program::SendReports(ProgramEffects* effects) {
  if (now_ < reports_at_ || !options_.actors.reports || !actors_.has_value()) {
    return;
  }
  const LinkId link = client_.report_link();
  if (link == LinkId() || stage_ != Stage::kRuns) return;
  reports_at_ = now_ + raft::Millis(10);  // A busy program has many ticks.
  for (std::string& report : actors_->TakeReports(link)) {
    client_due_.reset();
    client_.SendReport(std::move(report), &client_effects_);
  }
  OnClientEffects({}, effects);
}

size_t Program::ActorObjects() const {
  if (!actors_.has_value()) return 0;
  return actors_->objects(kVolatileSession) + actors_->objects(kHostSession);
}

void Program::OnEvent(HostActors event, ProgramEffects* effects) {
  if (stage_ != Stage::kRuns) {
    effects->push_back(
        ActorHostChanged{event.host,
                         ActorHostState::kDrained,
                         {Error::kUnavailable, std::string(kProgramEnds)}});
    return;
  }
  listens_ = true;
  UseActors(effects);
  ToActors(std::move(event), effects);
}

void Program::OnEvent(Subscribe event, ProgramEffects* effects) {
  if (stage_ != Stage::kRuns) {
    effects->push_back(SubscriptionChanged{
        {event.subscription},
        SubscriptionChanged::Kind::kEnded,
        {.error = Error::kUnavailable, .text = std::string(kProgramEnds)}});
    return;
  }
  UseActors(effects);
  ToActors(std::move(event), effects);
}

void Program::OnEvent(Unsubscribe event, ProgramEffects* effects) {
  ToActors(event, effects);
}
void Program::OnEvent(DrainActors event, ProgramEffects* effects) {
  ToActors(event, effects);
}
void Program::OnEvent(BatchRun&& event, ProgramEffects* effects) {
  ToActors(std::move(event), effects);
}
void Program::OnEvent(StopRun event, ProgramEffects* effects) {
  ToActors(event, effects);
}
void Program::OnEvent(HandlersSeen event, ProgramEffects* effects) {
  ToActors(std::move(event), effects);
}
void Program::OnEvent(CallerCongested event, ProgramEffects* effects) {
  if (serves_) effects->push_back(event);
  ToActors(event, effects);
}
void Program::OnEvent(ActorLinkEvent&& event, ProgramEffects* effects) {
  ToActors(std::move(event), effects);
}

void Program::OnEvent(ActorRequestReceived&& event, ProgramEffects* effects) {
  if (!actors_.has_value() || stage_ >= Stage::kLeaves) {
    effects->push_back(AnswerMessage{event.ticket, CallOutcome::kNoProcess});
    return;
  }
  ToActors(std::move(event), effects);
}

void Program::OnEvent(StoreMessage event, ProgramEffects* effects) {
  if (stage_ >= Stage::kLeaves) {
    effects->push_back(RequestCompleted{
        event.question,
        Failure{Error::kUnavailable, std::string(kProgramEnds)}});
    return;
  }
  sends_.Add(event);
  StartSend(std::move(event), effects);
}

void Program::StartSend(StoreMessage store, ProgramEffects* effects) {
  WantSessionFor(kCallerSession, effects);
  StartOwn(store.question, Operation(std::move(store.send)), store.deadline,
           kCallerSession, effects);
}

// A stop hook may save until the sessions end.
void Program::OnEvent(SaveOwnRecord event, ProgramEffects* effects) {
  const auto refuse = [&](Error error, std::string_view why) {
    effects->push_back(
        RequestCompleted{event.question, Failure{error, std::string(why)}});
  };
  if (stage_ >= Stage::kLeaves) {
    return refuse(Error::kUnavailable, kProgramEnds);
  }
  Operation save = SaveRecord{event.registry, event.key, event.token,
                              std::move(event.value)};
  if (event.token == Revision()) {
    // Names sends it after the program's earlier release of this name.
    return ToNames(AskAboutName{.question = event.question,
                                .registry = event.registry,
                                .key = event.key,
                                .body = std::move(save),
                                .deadline = event.deadline},
                   effects);
  }
  auto session = names_.SessionHolding(event.registry, event.key, event.token);
  if (!session.has_value() && actors_.has_value()) {
    session = actors_->SessionHolding(event.registry, event.key, event.token);
  }
  if (!session.has_value()) {
    return refuse(Error::kNotOwner,
                  "this client does not hold the name with that token");
  }
  if (*session == kHostSession) {
    return refuse(
        Error::kInvalid,
        "only its Write handlers can change the record of a durable actor");
  }
  StartOwn(event.question, std::move(save), event.deadline, *session, effects);
}

}  // namespace raregistry::registry

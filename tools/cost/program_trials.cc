// A trial for each event of a Program.
#include <algorithm>
#include <string>
#include <variant>
#include <vector>

#include "tools/cost/program_steps.h"

namespace raregistry::cost {
namespace steps {
namespace {

using registry::KeyRange;
using registry::ViewId;
using registry::ViewResponse;

// The trial is the event alone.
ProgramCost Only(Scene* scene, const registry::ProgramEvent& event) {
  return scene->Measure([&] { scene->own->Do(event); });
}

ProgramCost IdleTick(Scene* scene) {
  return Only(scene, raft::Tick{scene->world.now()});
}

ProgramCost HoldOne(Scene* scene) {
  return scene->Measure(
      [&] { Hold(scene, scene->own, scene->world.NewKey()); });
}

ProgramCost Reconnect(Scene* scene) {
  return scene->Measure([&] {
    scene->own->ResetSessionLink();
    Hold(scene, scene->own, scene->world.NewKey());
  });
}

ProgramCost HoldTakenName(Scene* scene) {
  const std::string key = scene->world.NewKey();
  Hold(scene, scene->peer, key);
  return scene->Measure([&] {
    scene->own->Await<registry::NameLost>(StartHold(scene, scene->own, key));
  });
}

ProgramCost UpdateOne(Scene* scene) {
  const auto name = Hold(scene, scene->own, scene->world.NewKey());
  return Only(scene, registry::UpdateName{name.held, "new"});
}

ProgramCost ConfirmOne(Scene* scene) {
  const auto name = Hold(scene, scene->own, scene->world.NewKey());
  const registry::QuestionId id(scene->world.NewId());
  return scene->Measure([&] {
    scene->own->Do(
        registry::ConfirmUpdate{name.held, "new", id, Deadline(*scene)});
    AwaitResult(scene, id.value());
  });
}

ProgramCost ReleaseOne(Scene* scene) {
  const auto name = Hold(scene, scene->own, scene->world.NewKey());
  return Only(scene, registry::ReleaseName{name.held});
}

ProgramCost WaitForLock(Scene* scene) {
  const std::string key = scene->world.NewKey();
  Write(scene, key);
  return scene->Measure([&] {
    const uint64_t id =
        StartHold(scene, scene->own, key, {.lock = true, .waits = true});
    scene->own->Await<registry::NameQueued>(id);
    Remove(scene, key);
    scene->own->Await<registry::NameHeld>(id);
  });
}

ProgramCost LookUp(Scene* scene) {
  const registry::QuestionId id(scene->world.NewId());
  return scene->Measure([&] {
    scene->own->Do(registry::AskAboutName{
        .question = id,
        .registry = kUnique,
        .key = kPeer,
        .body = registry::ReadOperation(registry::Lookup{kUnique, kPeer}),
        .deadline = Deadline(*scene)});
    AwaitResult(scene, id.value());
  });
}

ProgramCost SaveOne(Scene* scene) {
  const std::string key = scene->world.NewKey();
  const auto name = Hold(scene, scene->own, key);
  const registry::QuestionId id(scene->world.NewId());
  return scene->Measure([&] {
    scene->own->Do(registry::SaveOwnRecord{id, kUnique, key, name.token, "v",
                                           Deadline(*scene)});
    AwaitResult(scene, id.value());
  });
}

ProgramCost ListOne(Scene* scene) {
  return scene->Measure([&] { List(scene, kPeer); });
}

ProgramCost ReceivePart(Scene* scene) {
  List(scene, kPeer);  // opens the link
  return Only(scene, registry::BytesArrived{
                         scene->own->program().client().list_link()});
}

ProgramCost AdvanceSlowCall(Scene* scene) {
  return Only(scene, registry::SlowCallAdvanced{});
}

ProgramCost ExplainFailure(Scene* scene) {
  return Only(scene, registry::FailureExplained{"a certificate has expired"});
}

ProgramCost WaitForName(Scene* scene) {
  const std::string key = scene->world.NewKey();
  return scene->Measure([&] {
    const uint64_t view =
        StartView(scene, KeyRange::OfPrefix(key), {.until_found = true});
    scene->own->Await<ViewResponse>(view);
    Write(scene, key);
    scene->own->Await<ViewResponse>(view);
    scene->own->Do(registry::EndView{ViewId(view)});
  });
}

ProgramCost MonitorOne(Scene* scene) {
  const std::string key = scene->world.NewKey();
  const registry::Revision token = Write(scene, key);
  return scene->Measure([&] {
    const uint64_t view = StartMonitor(scene, key, token);
    scene->world.Wait();
    Remove(scene, key);
    scene->own->Await<registry::RegistrationGone>(view);
  });
}

ProgramCost WatchOne(Scene* scene) {
  const std::string key = scene->world.NewKey();
  Write(scene, key);
  const uint64_t view =
      StartView(scene, KeyRange::OfPrefix(key), {.paced = true});
  return scene->Measure([&] {
    scene->own->Await<ViewResponse>(view);
    scene->own->Do(registry::TakeMore{ViewId(view)});
    Remove(scene, key);
    scene->own->Await<ViewResponse>(view);
    scene->own->Do(registry::EndView{ViewId(view)});
  });
}

ProgramCost EndOneView(Scene* scene) {
  const uint64_t view =
      StartView(scene, KeyRange::OfPrefix(scene->world.NewKey()));
  scene->own->Await<ViewResponse>(view);
  return Only(scene, registry::EndView{ViewId(view)});
}

ProgramCost CallServer(Scene* scene) {
  return scene->Measure([&] { Call(scene, scene->own, "", kPeer); });
}

ProgramCost CallNewServer(Scene* scene) {
  const std::string key = scene->world.NewKey();
  Hold(scene, scene->peer, key, {.serves = true});
  return scene->Measure([&] { Call(scene, scene->own, "", key); });
}

ProgramCost RedialServer(Scene* scene) {
  Call(scene, scene->own, "", kPeer);
  return scene->Measure([&] {
    scene->own->ResetLinksTo(scene->peer);
    scene->world.Wait();
    Call(scene, scene->own, "", kPeer);
  });
}

ProgramCost Serve(Scene* scene) {
  return scene->Measure([&] { Call(scene, scene->peer, "", kOwn); });
}

ProgramCost CallOwnServer(Scene* scene) {
  return scene->Measure([&] { Call(scene, scene->own, "", kOwn); });
}

ProgramCost CallOwnActor(Scene* scene) {
  return scene->Measure([&] { Call(scene, scene->own, kOwn, "actor"); });
}

// The server has a message that has not begun.
ProgramCost StopServer(Scene* scene) {
  const std::string key = scene->world.NewKey();
  const auto name = Hold(scene, scene->own, key, {.serves = true});
  const size_t before = scene->own->hanging();
  StartCall(scene, scene->peer, "", key, kHang);
  scene->world.Until("a message",
                     [&] { return scene->own->hanging() > before; });
  return scene->Measure([&] {
    scene->own->Do(registry::ReleaseName{name.held});
    scene->own->Do(registry::ServerStopped{name.held});
  });
}

// The server is reported as hung, and then recovers.
ProgramCost SeeHungServer(Scene* scene) {
  const auto name =
      Hold(scene, scene->own, scene->world.NewKey(), {.serves = true});
  const registry::ServersSeen hung{{{name.held, scene->world.now(), true, {}}}};
  return scene->Measure([&] {
    scene->own->Do(hung);
    scene->own->Do(registry::ServersSeen());
  });
}

ProgramCost HostNewType(Scene* scene) {
  const std::string type = "type" + std::to_string(scene->world.NewId());
  uint64_t host = 0;
  ProgramCost cost =
      scene->Measure([&] { host = HostType(scene, scene->own, type); });
  Drain(scene->own, host);
  return cost;
}

ProgramCost DrainType(Scene* scene) {
  const std::string type = "type" + std::to_string(scene->world.NewId());
  const uint64_t host = HostType(scene, scene->own, type);
  Call(scene, scene->peer, type, "actor");
  return scene->Measure([&] { Drain(scene->own, host); });
}

ProgramCost ActivateActor(Scene* scene) {
  return scene->Measure(
      [&] { Call(scene, scene->peer, kOwn, scene->world.NewKey()); });
}

ProgramCost RunActor(Scene* scene) {
  return scene->Measure([&] { Call(scene, scene->peer, kOwn, "actor"); });
}

ProgramCost CallNewActor(Scene* scene) {
  return scene->Measure(
      [&] { Call(scene, scene->own, kPeer, scene->world.NewKey()); });
}

ProgramCost InspectOnce(Scene* scene) {
  return Only(scene, registry::HandlersSeen{
                         registry::ActorHostId(scene->own_host), {}, true});
}

ProgramCost Congest(Scene* scene) {
  const registry::ConnectionId connection(UINT32_MAX);
  return scene->Measure([&] {
    scene->own->Do(registry::CallerCongested{connection, true});
    scene->own->Do(registry::CallerCongested{connection, false});
  });
}

ProgramCost StoreOne(Scene* scene) {
  const registry::QuestionId id(scene->world.NewId());
  return scene->Measure([&] {
    scene->own->Do(
        registry::StoreMessage{id, {kPeer, "actor", "m"}, Deadline(*scene)});
    AwaitResult(scene, id.value());
  });
}

ProgramCost FollowActor(Scene* scene, App* app, const char* type) {
  const std::string key = scene->world.NewKey();
  Call(scene, app, type, key);
  return scene->Measure([&] {
    const uint64_t id = StartSubscription(scene, app, type, key);
    AwaitChange(app, id);
    Call(scene, app, type, key);
    AwaitChange(app, id);
    app->Do(registry::Unsubscribe{registry::SubscriptionId(id)});
  });
}

ProgramCost WatchActor(Scene* scene) {
  return FollowActor(scene, scene->own, kPeer);
}

ProgramCost ServeSubscriber(Scene* scene) {
  return FollowActor(scene, scene->peer, kOwn);
}

ProgramCost EndAllWaits(Scene* scene) {
  return Only(scene, registry::EndWaits{});
}

ProgramCost Exit(Scene* scene) {
  return scene->Measure([&] {
    scene->own->Do(
        registry::EndProgram{scene->world.now() + raft::Millis(1'000)});
    scene->own->Await<registry::ProgramEnded>(0);
  });
}

auto RunOf(const raft::Tick&) { return IdleTick; }
auto RunOf(const registry::LinkOpened&) { return Reconnect; }
auto RunOf(const registry::LinkClosed&) { return Reconnect; }
auto RunOf(const registry::ResponseReceived&) { return LookUp; }
auto RunOf(const registry::BytesArrived&) { return ReceivePart; }
auto RunOf(const registry::SlowCallAdvanced&) { return AdvanceSlowCall; }
auto RunOf(const registry::FailureExplained&) { return ExplainFailure; }
auto RunOf(const registry::HostOpened&) { return RedialServer; }
auto RunOf(const registry::HostClosed&) { return RedialServer; }
auto RunOf(const registry::MessageAnswered&) { return CallServer; }
auto RunOf(const registry::MessageReceived&) { return Serve; }
auto RunOf(const registry::HoldName&) { return HoldOne; }
auto RunOf(const registry::UpdateName&) { return UpdateOne; }
auto RunOf(const registry::ReleaseName&) { return ReleaseOne; }
auto RunOf(const registry::AskAboutName&) { return LookUp; }
auto RunOf(const registry::WatchNames&) { return ListOne; }
auto RunOf(const registry::TakeMore&) { return WatchOne; }
auto RunOf(const registry::EndView&) { return EndOneView; }
auto RunOf(const registry::StartMessage&) { return CallNewServer; }
auto RunOf(const registry::MessageRun&) { return Serve; }
auto RunOf(const registry::TakenBack&) { return StopServer; }
auto RunOf(const registry::ServerStopped&) { return StopServer; }
auto RunOf(const registry::ServersSeen&) { return SeeHungServer; }
auto RunOf(const registry::Listening&) { return Reconnect; }
auto RunOf(const registry::ProgramJudged&) { return HoldTakenName; }
auto RunOf(const registry::EndWaits&) { return EndAllWaits; }
auto RunOf(const registry::EndProgram&) { return Exit; }
auto RunOf(const registry::ConfirmUpdate&) { return ConfirmOne; }
auto RunOf(const registry::HostActors&) { return HostNewType; }
auto RunOf(const registry::DrainActors&) { return DrainType; }
auto RunOf(const registry::BatchRun&) { return RunActor; }
auto RunOf(const registry::StopRun&) { return DrainType; }
auto RunOf(const registry::ActorRequestReceived&) { return ActivateActor; }
auto RunOf(const registry::ActorLinkEvent&) { return CallNewActor; }
auto RunOf(const registry::SaveOwnRecord&) { return SaveOne; }
auto RunOf(const registry::HandlersSeen&) { return InspectOnce; }
auto RunOf(const registry::CallerCongested&) { return Congest; }
auto RunOf(const registry::StoreMessage&) { return StoreOne; }
auto RunOf(const registry::Subscribe&) { return WatchActor; }
auto RunOf(const registry::Unsubscribe&) { return WatchActor; }

template <typename... Kinds>
std::vector<ProgramTrial> TrialsOf(const std::variant<Kinds...>& /*any*/) {
  return {{Kinds::kName, RunOf(Kinds())}...};
}

std::vector<ProgramTrial> AllTrials() {
  std::vector<ProgramTrial> trials = TrialsOf(registry::ProgramEvent());
  trials.push_back({"Lock", WaitForLock, registry::HoldName::kName});
  trials.push_back({"Wait", WaitForName, registry::WatchNames::kName});
  trials.push_back({"Monitor", MonitorOne, registry::WatchNames::kName});
  trials.push_back(
      {"Poll", ServeSubscriber, registry::ActorRequestReceived::kName});
  trials.push_back(
      {"OwnServer", CallOwnServer, registry::MessageReceived::kName});
  trials.push_back(
      {"OwnActor", CallOwnActor, registry::ActorRequestReceived::kName});
  for (ProgramTrial& trial : trials) {
    trial.exits = trial.run == EndAllWaits || trial.run == Exit;
  }
  std::ranges::stable_sort(trials, {}, &ProgramTrial::exits);
  return trials;
}

}  // namespace
}  // namespace steps

std::vector<ProgramTrial> ProgramTrials() { return steps::AllTrials(); }

}  // namespace raregistry::cost

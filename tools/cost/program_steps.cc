#include "tools/cost/program_steps.h"

#include <utility>

namespace raregistry::cost {
namespace steps {

raft::Time Deadline(const Scene& scene) {
  return scene.world.now() + raft::Millis(3'600'000);
}

uint64_t StartHold(Scene* scene, App* app, const std::string& key,
                   registry::HoldName how) {
  const uint64_t id = scene->world.NewId();
  how.held = registry::HeldId(id);
  how.registry =
      how.kind == registry::RegistryKind::kUnique ? kUnique : kDuplicate;
  how.key = key;
  how.value = "v";
  how.deadline = Deadline(*scene);
  app->Do(std::move(how));
  return id;
}

uint64_t StartView(Scene* scene, registry::KeyRange range,
                   registry::WatchNames how) {
  const uint64_t id = scene->world.NewId();
  how.view = registry::ViewId(id);
  how.registry = kUnique;
  how.kind = registry::RegistryKind::kUnique;
  how.range = std::move(range);
  scene->own->Do(std::move(how));
  return id;
}

uint64_t StartMonitor(Scene* scene, const std::string& key,
                      registry::Revision token) {
  return StartView(scene, registry::KeyRange::OfKey(key),
                   {.until_gone = token});
}

uint64_t StartCall(Scene* scene, App* app, const std::string& type,
                   const std::string& key, const std::string& text) {
  const uint64_t id = scene->world.NewId();
  registry::StartMessage start{.message = registry::MessageId(id),
                               .registry = type.empty() ? kUnique : type,
                               .key = key,
                               .text = text,
                               .deadline = Deadline(*scene)};
  if (!type.empty()) start.method = "m";
  app->Do(std::move(start));
  return id;
}

registry::NameHeld Hold(Scene* scene, App* app, const std::string& key,
                        registry::HoldName how) {
  return app->Await<registry::NameHeld>(
      StartHold(scene, app, key, std::move(how)));
}

void AwaitReply(App* app, uint64_t message) {
  const auto done = app->Await<registry::MessageDone>(message);
  if (done.error != registry::Error::kOk) {
    ProgramWorld::Fail("a call has failed: " + raft::Describe(done));
  }
}

void AwaitResult(Scene* scene, uint64_t question) {
  const auto done = scene->own->Await<registry::RequestCompleted>(question);
  if (ErrorOf(done.result) != registry::Error::kOk) {
    ProgramWorld::Fail("a request has failed: " + raft::Describe(done));
  }
}

void Call(Scene* scene, App* app, const std::string& type,
          const std::string& key) {
  AwaitReply(app, StartCall(scene, app, type, key));
}

uint64_t HostType(Scene* scene, App* app, const std::string& type) {
  const uint64_t id = scene->world.NewId();
  app->Do(registry::HostActors{.host = registry::ActorHostId(id),
                               .type = type,
                               .durable = true,
                               .reads = {"r"},
                               .methods = {"m", "r"},
                               .delivery_threads = 1});
  while (app->Await<registry::ActorHostChanged>(id).state !=
         registry::ActorHostState::kAccepting) {
  }
  return id;
}

void Drain(App* app, uint64_t host) {
  app->Do(registry::DrainActors{registry::ActorHostId(host)});
  while (app->Await<registry::ActorHostChanged>(host).state !=
         registry::ActorHostState::kDrained) {
  }
}

uint64_t StartSubscription(Scene* scene, App* app, const std::string& type,
                           const std::string& key) {
  const uint64_t id = scene->world.NewId();
  app->Do(registry::Subscribe{registry::SubscriptionId(id), type, key, "r"});
  return id;
}

void AwaitChange(App* app, uint64_t subscription) {
  const auto changed = app->Await<registry::SubscriptionChanged>(subscription);
  if (changed.kind != registry::SubscriptionChanged::Kind::kResponse) {
    ProgramWorld::Fail("a subscription has failed: " + raft::Describe(changed));
  }
}

void List(Scene* scene, const std::string& prefix) {
  const uint64_t view =
      StartView(scene, registry::KeyRange::OfPrefix(prefix), {.once = true});
  scene->own->Await<registry::ViewResponse>(view);
  scene->own->Do(registry::EndView{registry::ViewId(view)});
}

registry::Revision Write(Scene* scene, const std::string& key) {
  return scene->world.Do(scene->writer, registry::Register{kUnique, key, "v"})
      .revision;
}

void Remove(Scene* scene, const std::string& key) {
  scene->world.Do(
      scene->writer,
      registry::Unregister{.registry = kUnique, .key = key, .any_owner = true});
}

}  // namespace steps

Scene::Scene() : own_host(steps::HostType(this, own, steps::kOwn)) {
  steps::HostType(this, peer, steps::kPeer);
  steps::Hold(this, own, steps::kOwn, {.serves = true});
  steps::Hold(this, peer, steps::kPeer, {.serves = true});
}

}  // namespace raregistry::cost

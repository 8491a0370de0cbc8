// The loads of a Program, and the rows that need their own state.
#include "tools/cost/program_rows.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "raft/base/check.h"
#include "registry/actors/host_list.h"
#include "tools/cost/program_steps.h"
#include "tools/cost/rows.h"

namespace raregistry::cost {
namespace steps {
namespace {

using Ids = std::vector<uint64_t>;

// A node collects changes for less than this time before it wakes a watch.
constexpr raft::Duration kWatchDelay = raft::Millis(50);

// Calls `start` with `size` keys, and returns its results.
Ids ForKeys(int size,
            const std::function<uint64_t(const std::string&)>& start) {
  Ids ids;
  for (int i = 0; i < size; ++i) ids.push_back(start(Numbered("load/", i)));
  return ids;
}

Ids HoldMany(Scene* scene, App* app, int size,
             const registry::HoldName& how = {}) {
  Ids ids = ForKeys(
      size, [&](const auto& key) { return StartHold(scene, app, key, how); });
  for (const uint64_t id : ids) app->Await<registry::NameHeld>(id);
  return ids;
}

void CallMany(Scene* scene, App* app, const std::string& type, int size) {
  const Ids ids = ForKeys(
      size, [&](const auto& key) { return StartCall(scene, app, type, key); });
  for (const uint64_t id : ids) AwaitReply(app, id);
}

void SubscribeMany(Scene* scene, App* app, const std::string& type, int size) {
  const Ids ids = ForKeys(size, [&](const auto& key) {
    return StartSubscription(scene, app, type, key);
  });
  for (const uint64_t id : ids) AwaitChange(app, id);
  scene->world.Wait();
}

void AwaitWatches(Scene* scene, size_t count) {
  scene->world.Until(std::to_string(count) + " watches",
                     [&] { return scene->world.watches() >= count; });
}

Ids ViewMany(Scene* scene, int size, const registry::WatchNames& how = {}) {
  Ids ids = ForKeys(size, [&](const auto& key) {
    return StartView(scene, registry::KeyRange::OfPrefix(key), how);
  });
  for (const uint64_t id : ids) scene->own->Await<registry::ViewResponse>(id);
  AwaitWatches(scene, size);
  return ids;
}

Ids MonitorMany(Scene* scene, int size) {
  // They begin together, so that their periodic requests miss most trials.
  std::map<std::string, registry::Revision> tokens;
  for (int i = 0; i < size; ++i) {
    const std::string key = Numbered("load/", i);
    tokens[key] = Write(scene, key);
  }
  Ids ids = ForKeys(size, [&](const auto& key) {
    return StartMonitor(scene, key, tokens.at(key));
  });
  AwaitWatches(scene, size);
  return ids;
}

Ids QueueMany(Scene* scene, int size) {
  AddNames(&scene->world, scene->writer, "load/", size);
  scene->world.Wait();
  Ids ids = ForKeys(size, [&](const auto& key) {
    return StartHold(scene, scene->own, key, {.lock = true, .waits = true});
  });
  for (const uint64_t id : ids) scene->own->Await<registry::NameQueued>(id);
  AwaitWatches(scene, size);
  return ids;
}

void AddCalls(Scene* scene, int size) {
  App* const slow = scene->world.NewApp();
  HoldMany(scene, slow, size, {.serves = true});
  scene->pending_calls = ForKeys(size, [&](const auto& key) {
    return StartCall(scene, scene->own, "", key, kHang);
  });
  scene->world.Until("the calls", [&] {
    return slow->hanging() == scene->pending_calls.size();
  });
}

void AddActorCalls(Scene* scene, int size) {
  App* const slow = scene->world.NewApp();
  HostType(scene, slow, "slow");
  scene->pending_calls = ForKeys(size, [&](const auto& key) {
    return StartCall(scene, scene->own, "slow", key, kHang);
  });
  scene->world.Until("the calls", [&] { return slow->hanging() > 0; });
}

// Returns the median of several runs.
ProgramCost Typical(const std::function<ProgramCost(int)>& run) {
  std::vector<ProgramCost> costs;
  for (int i = 0; i < 5; ++i) costs.push_back(run(i));
  std::ranges::sort(costs, {}, &ProgramCost::work);
  return costs[costs.size() / 2];
}

ProgramCost ListAfterReleases(Scene* scene, int size) {
  const Ids ids = HoldMany(scene, scene->own, size);
  return scene->Measure([&] {
    for (const uint64_t id : ids) {
      scene->own->Do(registry::ReleaseName{registry::HeldId(id)});
    }
    List(scene, "load/");
  });
}

// The program learns of each removal through a keep-alive.
ProgramCost ForcedRemoval(Scene* scene, int size) {
  const Ids ids = HoldMany(scene, scene->own, size);
  return Typical([&](int i) {
    return scene->Measure([&] {
      Remove(scene, Numbered("load/", i));
      scene->own->Await<registry::NameLost>(ids[i]);
    });
  });
}

Ids MonitorOneKey(Scene* scene, int size) {
  const registry::Revision token = Write(scene, "key");
  const size_t before = scene->world.watches();
  Ids ids = ForKeys(
      size, [&](const auto&) { return StartMonitor(scene, "key", token); });
  scene->world.Wait();
  CHECK_EQ(scene->world.watches(), before + 1);
  return ids;
}

ProgramCost MonitoredValueChanges(Scene* scene, int size) {
  MonitorOneKey(scene, size);
  return Typical([&](int i) {
    return scene->Measure([&] {
      scene->world.Do(scene->writer,
                      registry::UpdateValue{
                          .registry = kUnique,
                          .key = "key",
                          .change = registry::SetValue{std::to_string(i)}});
      scene->world.LetPass(kWatchDelay);
    });
  });
}

ProgramCost MonitoredNameEnds(Scene* scene, int size) {
  const Ids ids = MonitorOneKey(scene, size);
  return scene->Measure([&] {
    Remove(scene, "key");
    for (const uint64_t id : ids) {
      scene->own->Await<registry::RegistrationGone>(id);
    }
  });
}

// Each holder of one key has a monitor, and one holder ends.
ProgramCost MonitoredHolderEnds(Scene* scene, int size) {
  Ids ids;
  for (int i = 0; i < size; ++i) {
    const registry::Register holder{kDuplicate, "key", "v",
                                    static_cast<uint64_t>(i)};
    ids.push_back(scene->world.NewId());
    scene->own->Do(registry::WatchNames{
        .view = registry::ViewId(ids.back()),
        .registry = kDuplicate,
        .range = registry::KeyRange::OfKey("key"),
        .until_gone = scene->world.Do(scene->writer, holder).revision,
        .follows_updates = true});
  }
  return Typical([&](int i) {
    return scene->Measure([&] {
      scene->world.Do(scene->writer,
                      registry::EndProcess{static_cast<uint64_t>(i)});
      scene->own->Await<registry::RegistrationGone>(ids[i]);
    });
  });
}

// The other hosts are only entries in the list.
ProgramCost NewHost(Scene* scene, int size) {
  const registry::Lookup list = registry::LookupOfHosts(kOwn);
  const auto add = [&] {
    Client* const host = scene->world.NewSession();
    const std::string name = "host" + std::to_string(scene->world.NewId());
    scene->world.Send(host, registry::SetHost{name + ":1"});
    scene->world.Do(
        host, registry::Register{list.registry, list.key,
                                 name + registry::HostMarks(true, {"m"})});
  };
  for (int i = 0; i < size; ++i) add();
  scene->world.LetPass(kWatchDelay);
  return Typical([&](int) {
    return scene->Measure([&] {
      add();
      scene->world.LetPass(kWatchDelay);
    });
  });
}

// The program itself holds the key `size` times.
ProgramCost CountOwnHolders(Scene* scene, int size) {
  const Ids ids = ForKeys(size, [&](const auto&) {
    return StartHold(scene, scene->own, "key",
                     {.kind = registry::RegistryKind::kDuplicate});
  });
  for (const uint64_t id : ids) scene->own->Await<registry::NameHeld>(id);
  const registry::QuestionId id(scene->world.NewId());
  return scene->Measure([&] {
    scene->own->Do(registry::AskAboutName{
        .question = id,
        .registry = kDuplicate,
        .kind = registry::RegistryKind::kDuplicate,
        .key = "key",
        .body = registry::ReadOperation(registry::Count{kDuplicate, "key"}),
        .deadline = Deadline(*scene)});
    AwaitResult(scene, id.value());
  });
}

ProgramCost ListeningFails(Scene* scene, int size) {
  HoldMany(scene, scene->own, size);
  return scene->Measure(
      [&] { scene->own->Do(registry::Listening{.why = "no free port"}); });
}

// Nothing changes for two leases. The time before them includes the rebalancing
// that follows the start of a host.
ProgramCost Idle(Scene* scene) {
  const auto rest = [&] { scene->world.LetPass(raft::Millis(20'000)); };
  rest();
  return scene->Measure(rest);
}

ProgramCost IdleWithViews(Scene* scene, int size) {
  ViewMany(scene, size);
  return Idle(scene);
}

ProgramCost IdleWithMonitors(Scene* scene, int size) {
  MonitorOneKey(scene, size);
  return Idle(scene);
}

ProgramCost IdleWithNames(Scene* scene, int size) {
  HoldMany(scene, scene->own, size);
  return Idle(scene);
}

ProgramCost IdleWithActors(Scene* scene, int size) {
  CallMany(scene, scene->peer, kOwn, size);
  return Idle(scene);
}

// The node must have no watch left of what `start` has started.
ProgramCost EndWatches(Scene* scene, const std::function<Ids()>& start,
                       const std::function<void(const Ids&)>& end) {
  scene->world.Wait();
  const size_t before = scene->world.watches();
  const Ids ids = start();
  ProgramCost cost = scene->Measure([&] { end(ids); });
  if (scene->world.watches() != before) {
    ProgramWorld::Fail(std::to_string(scene->world.watches() - before) +
                       " watches are left at the node");
  }
  return cost;
}

ProgramCost EndViews(Scene* scene, const std::function<Ids()>& start) {
  return EndWatches(scene, start, [&](const Ids& ids) {
    for (const uint64_t id : ids) {
      scene->own->Do(registry::EndView{registry::ViewId(id)});
    }
  });
}

ProgramCost ViewsEnd(Scene* scene, int size) {
  return EndViews(scene, [&] { return ViewMany(scene, size); });
}

ProgramCost MonitorsEnd(Scene* scene, int size) {
  return EndViews(scene, [&] { return MonitorMany(scene, size); });
}

ProgramCost WaitsSucceed(Scene* scene, int size) {
  return EndWatches(
      scene, [&] { return ViewMany(scene, size, {.until_found = true}); },
      [&](const Ids& ids) {
        AddNames(&scene->world, scene->writer, "load/", size);
        for (const uint64_t id : ids) {
          scene->own->Await<registry::ViewResponse>(id);
        }
      });
}

ProgramCost LocksGiveUp(Scene* scene, int size) {
  return EndWatches(
      scene, [&] { return QueueMany(scene, size); },
      [&](const Ids& ids) {
        for (const uint64_t id : ids) {
          scene->own->Do(registry::ReleaseName{registry::HeldId(id)});
        }
      });
}

}  // namespace
}  // namespace steps

std::vector<Load> Loads() {
  return {
      {"names", [](Scene* s, int n) { steps::HoldMany(s, s->own, n); }},
      {"servers",
       [](Scene* s, int n) {
         steps::HoldMany(s, s->own, n, {.serves = true});
       }},
      {"locks", [](Scene* s, int n) { steps::QueueMany(s, n); }},
      {"views", [](Scene* s, int n) { steps::ViewMany(s, n); }},
      {"monitors", [](Scene* s, int n) { steps::MonitorMany(s, n); }},
      {"calls", steps::AddCalls},
      {"actor_calls", steps::AddActorCalls},
      {"actor_routes",
       [](Scene* s, int n) {
         steps::HostType(s, s->world.NewApp(), "other");
         steps::CallMany(s, s->own, "other", n);
       }},
      {"subscriptions",
       [](Scene* s, int n) {
         steps::HostType(s, s->world.NewApp(), "watched");
         steps::SubscribeMany(s, s->own, "watched", n);
       }},
      {"polls",
       [](Scene* s, int n) {
         steps::SubscribeMany(s, s->peer, steps::kOwn, n);
       }},
      {"actors",
       [](Scene* s, int n) { steps::CallMany(s, s->peer, steps::kOwn, n); }},
  };
}

std::vector<ProgramRow> ProgramRows() {
  using enum Growth;
  return {
      {"list/after_releases", steps::ListAfterReleases, kLinear},
      {"removal/forced", steps::ForcedRemoval},
      {"one_key/value_changes", steps::MonitoredValueChanges},
      {"one_key/holder_ends", steps::MonitoredHolderEnds},
      {"one_key/name_ends", steps::MonitoredNameEnds, kLinearWork},
      {"hosts/new", steps::NewHost, kLinearWork},
      {"listening/fails", steps::ListeningFails, kLinearWork},
      {"one_key/own_holders", steps::CountOwnHolders, kLinearWork},
      {"idle/names", steps::IdleWithNames},
      {"idle/actors", steps::IdleWithActors},
      {"idle/one_key", steps::IdleWithMonitors},
      {"idle/views", steps::IdleWithViews, kLinear},
      {"end/views", steps::ViewsEnd, kLinear},
      {"end/monitors", steps::MonitorsEnd, kLinear},
      {"end/waits", steps::WaitsSucceed, kLinear},
      {"end/locks", steps::LocksGiveUp, kLinear},
  };
}

}  // namespace raregistry::cost

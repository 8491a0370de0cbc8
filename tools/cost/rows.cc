#include "tools/cost/rows.h"

#include <algorithm>
#include <utility>

namespace raregistry::cost {

std::string Numbered(const std::string& prefix, int number) {
  return prefix + std::to_string(10'000'000 + number) + "/";
}

void AddNames(World* world, Client* client, const std::string& prefix,
              int count, size_t value_bytes) {
  for (int i = 0; i < count; ++i) {
    world->Send(client, registry::Register{kUnique, Numbered(prefix, i),
                                           std::string(value_bytes, 'v')});
  }
}

void AddHolders(World* world, const std::string& key, int count,
                size_t value_bytes) {
  Client* const client = world->NewSession();
  for (int i = 0; i < count; ++i) {
    world->Send(client, registry::Register{kDuplicate, key,
                                           std::string(value_bytes, 'v'),
                                           static_cast<uint64_t>(i)});
  }
}

registry::SaveRecord NewActor(World* world, Client* client) {
  const std::string key = world->NewKey();
  const registry::Register actor{kUnique, key, "actor"};
  return {kUnique, key, world->Do(client, actor).revision};
}

void AddMessages(World* world, const std::string& prefix, int count, int actors,
                 const std::string& type) {
  Client* const client = world->NewSession();
  registry::SaveRecord save = NewActor(world, client);
  for (int i = 0; i < count; ++i) {
    save.messages.outgoing.push_back(
        {.registry = type, .key = Numbered(prefix, i % actors), .method = "m"});
    if (i + 1 < count && save.messages.outgoing.size() < 512) continue;
    world->Send(client, save);
    save.messages = {};
  }
}

void Watch(World* world, Client* client, const char* registry,
           registry::KeyRange range, Expect expect) {
  world->Read(client,
              registry::Changes{.registry = registry,
                                .range = std::move(range),
                                .after = world->revision(),
                                .wait = registry::kChangesWaitMax},
              std::move(expect));
}

void AddUnrelatedState(World* world, int size) {
  const int part = size / 10;
  Client* const holder = world->NewSession();
  Client* const waiter = world->NewSession();
  AddNames(world, holder, "z/name/", size);
  AddMessages(world, "z/actor/", part, part);
  for (int i = 0; i < part; ++i) {
    world->Send(holder,
                registry::OpenSession{world->NewKey(), registry::kTtlMax});
    world->Send(waiter, registry::Claim{kUnique, Numbered("z/name/", i), "v"});
    world->Send(holder, registry::SaveRecord{kUnique, Numbered("z/record/", i),
                                             registry::Revision(), "v"});
  }
  world->Wait();
  for (int i = 0; i < part; ++i) {
    Watch(world, waiter, kUnique,
          registry::KeyRange::OfPrefix(Numbered(i % 2 == 0 ? "a/" : "y/", i)));
  }
}

std::vector<Row> AllRows() {
  std::vector<Row> rows;
  for (const std::vector<Trial>& trials : {CommandTrials(), ReadTrials()}) {
    for (const Trial& trial : trials) {
      const auto large = [trial](World* world, int size) {
        const Trial::Action action = trial.prepare(world, size);
        world->Measure();
        action();
      };
      const auto burst = [trial](World* world, int clients) {
        std::vector<Trial::Action> actions(clients);
        for (Trial::Action& action : actions) {
          action = trial.prepare(world, trial.burst_size);
        }
        world->Measure();
        for (const Trial::Action& action : actions) action();
      };
      const std::string name(trial.operation);
      rows.push_back({name + "/large", large, trial.size, trial.operation});
      rows.push_back({name + "/burst", burst, trial.burst, trial.operation});
    }
  }
  std::ranges::move(OtherRows(), std::back_inserter(rows));
  return rows;
}

}  // namespace raregistry::cost

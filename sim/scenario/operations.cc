// What the clients of a seed ask for (scenario.h).
#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "sim/scenario/scenario.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

using registry::CallBody;
using registry::Operation;
using registry::ReadOperation;

constexpr uint64_t kColdKeys = 40;
constexpr uint64_t kProcesses = 3;

// The calls of one client. Each has draws of its own, keyed by its number.
class Asker {
 public:
  Asker(uint64_t seed, uint32_t client, uint64_t hot_keys)
      : seed_(seed), client_(client), hot_keys_(hot_keys) {}

  TimedOperation Next(int64_t at_us) {
    Draws draws(seed_, Stream::kOperation, client_, ++number_);
    TimedOperation asked{.at_us = at_us, .client = client_};
    const bool is_hot = draws.Chance(800'000);
    const uint64_t hot = draws.Below(hot_keys_);
    const uint64_t cold = draws.Below(kColdKeys);
    const std::string key =
        is_hot ? "hot-" + std::to_string(hot) : "cold-" + std::to_string(cold);
    const std::string registry =
        draws.Chance(750'000) ? kUniqueRegistry : kDuplicateRegistry;
    const uint64_t process = draws.Below(kProcesses);
    const uint64_t what = draws.Below(1000);
    if (what < 290) {
      asked.body = DrawRegister(&draws, registry, key, process);
    } else if (what < 450) {
      asked.body =
          Operation(registry::Unregister{.registry = registry,
                                         .key = key,
                                         .process = process,
                                         .any_owner = draws.Chance(100'000)});
    } else if (what < 620) {
      asked.body = DrawUpdate(&draws, key);
      asked.compare = draws.Chance(400'000);
    } else if (what < 640) {
      asked.body = Operation(registry::EndProcess{process});
    } else if (what < 645) {
      asked.body = Operation(registry::EndSession{});
    } else {
      asked.body = DrawRead(&draws, registry, key);
      // After all that is drawn for others: what they ask stays the same.
      asked.own = draws.Chance(100'000);
      if (draws.Chance(100'000)) asked.max_age_us = draws.Between(1, 2'000'000);
    }
    // Likewise.
    const bool has_session_end = what >= 620 && what < 645;
    if (!has_session_end && draws.Chance(150'000)) {
      asked = {.at_us = at_us, .client = client_};
      asked.body = draws.Chance(750'000) ? DrawLock(&draws, process)
                                         : DrawPassing(&draws, process);
    }
    if (!has_session_end && draws.Chance(50'000)) {
      asked = {.at_us = at_us, .client = client_};
      asked.body = DrawActFor(&draws, process);
    }
    return asked;
  }

 private:
  CallBody DrawRegister(Draws* draws, const std::string& registry,
                        const std::string& key, uint64_t process) {
    registry::Register op{.registry = registry, .key = key, .process = process};
    if (draws->Chance(500'000)) {
      op.value = static_cast<int64_t>(draws->Below(1000));
    } else {  // no two alike
      op.value = "v" + std::to_string(client_) + "." + std::to_string(number_);
    }
    return Operation(std::move(op));
  }

  // A lock is waited for, given back, taken away, and looked up.
  CallBody DrawLock(Draws* draws, uint64_t process) {
    const std::string key = "lock-" + std::to_string(draws->Below(2));
    const uint64_t what = draws->Below(100);
    if (what < 45) {
      return Operation(registry::Claim{.registry = kLocks,
                                       .key = key,
                                       .value = static_cast<int64_t>(number_),
                                       .process = process});
    }
    if (what < 65) {
      return Operation(registry::Unregister{.registry = kLocks,
                                            .key = key,
                                            .process = process,
                                            .any_owner = what < 50});
    }
    if (what < 70) return Operation(registry::EndProcess{process});
    if (what < 85) {
      return ReadOperation(
          registry::Queue{.registry = kLocks,
                          .key = key,
                          .limit = static_cast<uint32_t>(draws->Below(3))});
    }
    return ReadOperation(registry::Lookup{kLocks, key});
  }

  // A registry is created, described, used a little, and dropped.
  CallBody DrawPassing(Draws* draws, uint64_t process) {
    const uint64_t what = draws->Below(100);
    if (what < 25) {
      const bool unique = draws->Chance(500'000);
      return Operation(registry::CreateRegistry{
          kPassing, unique ? registry::RegistryKind::kUnique
                           : registry::RegistryKind::kDuplicate});
    }
    if (what < 50) return Operation(registry::DropRegistry{kPassing});
    if (what < 65) {
      registry::SetMetadata set{.registry = kPassing,
                                .key = "about-" + std::to_string(what % 2)};
      if (draws->Chance(700'000)) set.value = static_cast<int64_t>(number_);
      return Operation(std::move(set));
    }
    if (what < 70) return ReadOperation(registry::Metadata{kPassing});
    if (what < 72) {
      return Operation(registry::SetHost{"10.0.0." + std::to_string(client_) +
                                         ":" + std::to_string(number_ % 7)});
    }
    if (what < 75) {
      return ReadOperation(
          registry::Sessions{.limit = static_cast<uint32_t>(draws->Below(4))});
    }
    if (what < 85) {
      return Operation(
          registry::Register{.registry = kPassing,
                             .key = "here",
                             .value = static_cast<int64_t>(number_),
                             .process = process});
    }
    return Operation(registry::Unregister{.registry = kPassing,
                                          .key = "here",
                                          .process = process,
                                          .any_owner = true});
  }

  // For one of three outsiders, as any of the clients does; each may find what
  // another has done for it.
  CallBody DrawActFor(Draws* draws, uint64_t process) {
    const std::string lock = "lock-0";
    registry::ActFor act{.nonce = "outsider-" + std::to_string(draws->Below(3)),
                         .holds = draws->Chance(200'000)};
    const int64_t ttl_ms = draws->Between(600, 4'000);
    if (draws->Chance(850'000)) act.ttl = raft::Millis(ttl_ms);
    const uint64_t what = draws->Below(100);
    const auto value = static_cast<int64_t>(number_);
    if (what < 35) {
      act.what = registry::Register{kPassing, "here", value, process};
    } else if (what < 55) {
      act.what = registry::Claim{kLocks, lock, value, process};
    } else if (what < 70) {
      act.what = registry::Unregister{kLocks, lock, process};
    } else if (what < 90) {
      act.sequence = registry::Sequence(draws->Below(4) * number_);
      act.what = registry::UpdateValue{.registry = kPassing,
                                       .key = "here",
                                       .change = registry::AddValue{1},
                                       .process = process,
                                       .any_owner = draws->Chance(500'000)};
    } else if (what < 95) {
      act.what = registry::EndSession{};
      // By a connection that may hold it no longer.
      if (draws->Chance(500'000)) act.held = registry::Revision(number_);
    }
    DrawGuards(process, &act);
    return Operation(std::move(act));
  }

  // The guards have their own draws, so that they shift no other choice.
  void DrawGuards(uint64_t process, registry::ActFor* act) const {
    Draws draws(seed_, Stream::kOperation, client_, number_, 1);
    if (draws.Chance(500'000)) return;
    if (process != 0 && std::holds_alternative<registry::StayOpen>(act->what)) {
      act->what = registry::EndProcess{process};
    }
    act->fenced = ProcessOf(*act) != 0;
    const bool registers =
        std::holds_alternative<registry::Register>(act->what) ||
        std::holds_alternative<registry::Claim>(act->what);
    if (registers && draws.Chance(500'000)) {
      act->kind = draws.Chance(700'000) ? registry::RegistryKind::kUnique
                                        : registry::RegistryKind::kDuplicate;
    }
  }

  CallBody DrawUpdate(Draws* draws, const std::string& key) {
    registry::UpdateValue op{.registry = kUniqueRegistry, .key = key};
    op.process = draws->Below(kProcesses);
    op.any_owner = draws->Chance(600'000);
    if (draws->Chance(600'000)) {
      op.change = registry::AddValue{draws->Between(-5, 100)};
    } else {
      op.change = registry::SetValue{static_cast<int64_t>(draws->Below(1000))};
    }
    return Operation(std::move(op));
  }

  CallBody DrawRead(Draws* draws, const std::string& registry,
                    const std::string& key) {
    const uint64_t what = draws->Below(120);
    if (what >= 100) return DrawRange(draws, registry, key);
    if (what < 65) return ReadOperation(registry::Lookup{registry, key});
    if (what < 80) {
      registry::Count count{.registry = registry};
      if (draws->Chance(500'000)) count.key = key;
      return ReadOperation(std::move(count));
    }
    if (what < 95) {
      registry::Keys keys{.registry = registry};
      if (draws->Chance(500'000)) keys.after = key;
      keys.limit = static_cast<uint32_t>(draws->Below(4));
      return ReadOperation(std::move(keys));
    }
    return ReadOperation(registry::ListRegistries{});
  }

  CallBody DrawRange(Draws* draws, const std::string& registry,
                     const std::string& key) {
    registry::KeyRange range;
    if (draws->Chance(500'000)) range = registry::KeyRange::OfPrefix("hot");
    if (draws->Chance(300'000)) range.from = key;
    if (draws->Chance(300'000)) {
      return ReadOperation(registry::CountRange{registry, range});
    }
    registry::List list{.registry = registry, .range = range};
    if (draws->Chance(300'000)) list.after = registry::Place{key, {}};
    list.limit = static_cast<uint32_t>(draws->Below(5));
    return ReadOperation(std::move(list));
  }

  const uint64_t seed_;
  const uint32_t client_;
  const uint64_t hot_keys_;
  uint64_t number_ = 0;
};

}  // namespace

namespace {

// A registry is dropped at once after its name has gone, and there is another
// one at once: whoever watches it and is a little behind must not miss the end.
// One in three is tried alone, and refused where names are held.
void Add(TimedOperation operation, std::vector<TimedOperation>* all) {
  const auto* command = std::get_if<Operation>(&operation.body);
  if (command == nullptr ||
      !std::holds_alternative<registry::DropRegistry>(*command) ||
      operation.at_us % 3 == 0) {
    return all->push_back(std::move(operation));
  }
  TimedOperation before = operation;
  before.body = Operation(registry::Unregister{
      .registry = kPassing, .key = "here", .any_owner = true});
  TimedOperation after = operation;
  after.body = Operation(registry::CreateRegistry{kPassing});
  all->push_back(std::move(before));
  all->push_back(std::move(operation));
  all->push_back(std::move(after));
}

}  // namespace

std::vector<TimedOperation> DrawOperations(uint64_t seed, uint32_t clients,
                                           int64_t operations,
                                           int64_t last_us) {
  Draws draws(seed, ShapeKey::kBursts);
  const bool in_bursts = draws.Chance(300'000);
  const int64_t drawn_burst = draws.Between(2, 10);
  const int64_t burst = in_bursts ? drawn_burst : 1;
  const auto hot_keys = static_cast<uint64_t>(draws.Between(2, 6));
  const int64_t gap_us =
      last_us * clients / std::max<int64_t>(operations, 1) * burst;
  std::vector<TimedOperation> all;
  for (uint32_t client = 0; client < clients; ++client) {
    Draws gaps(seed, Stream::kOperation, client, 0);
    Asker asker(seed, client, hot_keys);
    int64_t at_us = gaps.Between(0, 200'000);
    while ((at_us += 1 + gaps.Exponential(gap_us)) < last_us) {
      for (int64_t i = 0; i < burst; ++i) Add(asker.Next(at_us), &all);
    }
  }
  std::stable_sort(all.begin(), all.end(),
                   [](const TimedOperation& a, const TimedOperation& b) {
                     return a.at_us < b.at_us;
                   });
  return all;
}

std::vector<TimedOperation> DrawTransfers(uint64_t seed, uint32_t nodes,
                                          uint32_t clients, int64_t last_us) {
  // Beside the operations of all clients, and other draws than theirs.
  Draws gaps(seed, Stream::kOperation, clients, 0);
  const int64_t gap_us = gaps.Between(200'000, 3'000'000);
  std::vector<TimedOperation> all;
  int64_t at_us = 300'000;
  for (uint64_t number = 1;; ++number) {
    Draws draws(seed, Stream::kOperation, clients, number);
    at_us += 1 + draws.Exponential(gap_us);
    if (at_us >= last_us) return all;
    const auto client = static_cast<uint32_t>(draws.Below(clients));
    const bool named = draws.Chance(600'000);
    const raft::NodeId to{static_cast<uint8_t>(1 + draws.Below(nodes)), 1};
    all.push_back(
        {.at_us = at_us,
         .client = client,
         .body = registry::TransferRequest{named ? to : raft::kNobody}});
  }
}

std::vector<TimedOperation> DrawChanges(uint64_t seed, uint32_t nodes,
                                        uint32_t clients, int64_t last_us) {
  Draws gaps(seed, Stream::kOperation, clients + 1, 0);
  const int64_t gap_us = gaps.Between(100'000, 1'500'000);
  std::vector<TimedOperation> all;
  int64_t at_us = 200'000;
  for (uint64_t number = 1;; ++number) {
    Draws draws(seed, Stream::kOperation, clients + 1, number);
    at_us += 1 + draws.Exponential(gap_us);
    if (at_us >= last_us) return all;
    const auto client = static_cast<uint32_t>(draws.Below(clients));
    const auto any = [&draws, nodes] {
      return raft::NodeId{static_cast<uint8_t>(1 + draws.Below(nodes)), 1};
    };
    registry::ChangeMembersRequest request;
    for (uint64_t more = 1 + draws.Below(5) / 4; more > 0; --more) {
      raft::MemberChange& change = request.changes.emplace_back();
      change.node = any();
      const uint64_t what = draws.Below(100);
      const raft::NodeId other = any();
      if (what < 55) {
        change.to = raft::Standing::kLearner;
        change.promote = what < 50;
        if (what < 20 && other != change.node) change.replaces = other;
      } else if (what < 65) {
        change.to = raft::Standing::kVoter;
      }  // else it goes
    }
    all.push_back({.at_us = at_us, .client = client, .body = request});
  }
}

Walk DrawWalk(uint64_t seed) {
  const uint64_t drawn = Draws(seed, ShapeKey::kWalk).Below(4);
  if (drawn == 0) return Walk::kAllSizes;
  return drawn == 1 ? Walk::kReplaceAll : Walk::kRandom;
}

uint32_t FirstVotersOf(Walk walk) {
  switch (walk) {
    case Walk::kRandom:
      return 0;
    case Walk::kAllSizes:
      return 1;
    case Walk::kReplaceAll:
      return 3;
  }
  return 0;
}

namespace {

raft::MemberChange Joins(uint32_t slot, uint32_t replaced = 0) {
  return {.node = {static_cast<uint8_t>(slot), 1},
          .to = raft::Standing::kLearner,
          .promote = true,
          .replaces = replaced == 0
                          ? raft::kNobody
                          : raft::NodeId{static_cast<uint8_t>(replaced), 1}};
}
raft::MemberChange Leaves(uint32_t slot) {
  return {.node = {static_cast<uint8_t>(slot), 1}};
}

// The stations of a walk; node 1, or nodes 1 to 3, vote at first. Whoever has
// left comes back as if it were new.
std::vector<registry::ChangeMembersRequest> Stations(Walk walk) {
  if (walk == Walk::kAllSizes) {
    return {{{Joins(2), Joins(3)}},
            {{Joins(4), Joins(5)}},
            {{Leaves(1), Leaves(2), Leaves(3)}},
            {{Leaves(4)}}};
  }
  return {{{Joins(4, 1)}}, {{Joins(5, 2)}}, {{Joins(1, 3)}}};
}

}  // namespace

std::vector<TimedOperation> DrawLongWalk(Walk walk, uint64_t seed,
                                         uint32_t clients, int64_t last_us) {
  constexpr int64_t kTries = 4;
  const std::vector<registry::ChangeMembersRequest> stations = Stations(walk);
  const int64_t tries = kTries * static_cast<int64_t>(stations.size());
  Draws draws(seed, Stream::kOperation, clients + 1, 0);
  std::vector<TimedOperation> all;
  for (int64_t i = 0; i < tries; ++i) {
    const int64_t begin_us = last_us * i / tries;
    const int64_t end_us = last_us * (i + 1) / tries;
    all.push_back({.at_us = draws.Between(begin_us + 1, end_us),
                   .client = static_cast<uint32_t>(draws.Below(clients)),
                   .body = stations[static_cast<size_t>(i / kTries)]});
  }
  return all;
}

}  // namespace raregistry::sim

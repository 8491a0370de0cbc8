// Queues of names: who waits for one, and how it passes to the first of them.
//
// A name passes at the revision at which it is free, so no other process can
// register it in between. First the entry does all that it does:
//   A holds the name, B waits, then C; one entry ends the sessions of A and B
//   were the name passed on with A's end, it would go to B, which is dead
#include <algorithm>
#include <utility>
#include <vector>

#include "raft/base/check.h"
#include "registry/state/state_entries.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

CommandReply StateMachine::Decide(const Context& at, Claim&& operation) {
  Registry* registry = FindRegistry(operation.registry);
  CommandReply reply{.revision = at.index};
  const auto refuse = [&reply](Error error, std::string_view detail) {
    reply.error = error;
    reply.detail = detail;
    return reply;
  };
  if (registry == nullptr) return refuse(Error::kNotFound, "registry");
  if (registry->kind() != RegistryKind::kUnique) {
    return refuse(Error::kKindMismatch, ToString(registry->kind()));
  }
  const Record* const holder = FindHolder(*registry, operation.key);
  const Pid self{.session = at.session, .local = operation.process};
  if (holder == nullptr || holder->pid() == self) {
    return Decide(at, Register{.registry = std::move(operation.registry),
                               .key = std::move(operation.key),
                               .value = std::move(operation.value),
                               .process = operation.process});
  }
  reply.current = ToRegistration(holder->view());
  const absl::btree_set<QueuePlace>& places = sessions_.at(at.session).places();
  const auto place = places.lower_bound({.process = operation.process,
                                         .registry = registry->created(),
                                         .key = operation.key});
  if (place != places.end() && place->process == operation.process &&
      place->registry == registry->created() && place->key == operation.key) {
    return reply;  // it waits already
  }
  const Registry::Places* queue = registry->FindQueue(operation.key);
  if (queued_ >= kQueuedMax ||
      (queue != nullptr && queue->size() >= kQueueMax)) {
    return refuse(Error::kNoSpace, "queue");
  }
  AddPlace(registry, operation.key,
           {.pid = self,
            .value = std::move(operation.value),
            .revision = at.index,
            .modified = at.index});
  return reply;
}

void StateMachine::AddPlace(Registry* registry, const std::string& key,
                            Registration place) {
  const Revision created = registry->created();
  digest_ += QueuedDigest(*registry, key, place);
  ++queued_;
  text_bytes_ += MemoryOfPlace(key, place.value);
  work_ += WorkOf(3, 0);
  sessions_.at(place.pid.session)
      .mutable_places()
      ->insert({place.pid.local, created, key, place.revision});
  NoteAwaited(*registry, key);
  registry->Enqueue(key, std::move(place));
}

// Its holder's session knows which names others wait for, so that its end finds
// them among a million others.
void StateMachine::NoteAwaited(const Registry& registry,
                               const std::string& key) {
  const Record* const holder = FindHolder(registry, key);
  CHECK(holder != nullptr);
  sessions_.at(holder->pid().session)
      .mutable_awaited()
      ->emplace(registry.created(), key);
}

Registration StateMachine::RemovePlace(Registry* registry,
                                       const std::string& key,
                                       Revision revision) {
  if (cut_) CutPlace(*registry, key, registry->FindQueue(key)->at(revision));
  Registration place = registry->Dequeue(key, revision);
  digest_ -= QueuedDigest(*registry, key, place);
  --queued_;
  text_bytes_ -= MemoryOfPlace(key, place.value);
  work_ += WorkOf(3, TextBytesOf(place.value));
  sessions_.at(place.pid.session)
      .mutable_places()
      ->erase({place.pid.local, registry->created(), key, revision});
  return place;
}

void StateMachine::LeaveQueue(Registry* registry, const std::string& key,
                              Revision revision) {
  RemovePlace(registry, key, revision);
  if (registry->FindQueue(key) != nullptr) return;
  if (const Record* const holder = FindHolder(*registry, key)) {
    sessions_.at(holder->pid().session)
        .mutable_awaited()
        ->erase({registry->created(), key});
  }
}

void StateMachine::LeaveQueues(const Session& session,
                               std::optional<uint64_t> process) {
  const absl::btree_set<QueuePlace>& places = session.places();
  std::vector<QueuePlace> leaving;
  for (auto it = process ? places.lower_bound({.process = *process})
                         : places.begin();
       it != places.end() && (!process || it->process == *process); ++it) {
    leaving.push_back(*it);
  }
  for (const QueuePlace& place : leaving) {
    LeaveQueue(&registries_.at(place.registry), place.key, place.revision);
  }
}

void StateMachine::PassOn(Revision index) {
  std::vector<std::pair<Revision, std::string>> freed =
      std::exchange(freed_, {});
  if (!std::ranges::is_sorted(freed)) std::ranges::sort(freed);
  for (const auto& [created, key] : freed) {
    Registry& registry = registries_.at(created);
    const Registry::Places* queue = registry.FindQueue(key);
    if (queue == nullptr) continue;  // they have all left with this entry
    const bool others_wait = queue->size() > 1;
    Registration next = RemovePlace(&registry, key, queue->begin()->first);
    next.revision = next.modified = index;
    CHECK(MakeRoom(&registry, key) == nullptr);
    AddRegistration(&registry, key, next, /*passed_on=*/true);
    if (others_wait) NoteAwaited(registry, key);
  }
}

}  // namespace raregistry::registry

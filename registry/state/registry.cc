#include "registry/state/registry.h"

#include <utility>
#include <vector>

#include "raft/base/check.h"
#include "registry/state/session.h"

namespace raregistry::registry {

uint64_t MemoryOfMetadata(std::string_view key, const Value& value) {
  return 2 * sizeof(Registration) + key.size() + TextBytesOf(value);
}

// The queue, the waiter's session and the holder's session each have the key.
uint64_t MemoryOfPlace(std::string_view key, const Value& value) {
  return 3 * key.size() + TextBytesOf(value);
}

Registry::Registry(const Registry& other)
    : name_(other.name_),
      kind_(other.kind_),
      created_(other.created_),
      registrations_(other.registrations_),
      unfreed_(other.unfreed_),
      largest_(other.largest_),
      bytes_(other.bytes_),
      queues_(other.queues_),
      metadata_(other.metadata_),
      dropped_(other.dropped_) {
  other.records_.ForEachFrom("", Revision(0), [this](const Record& record) {
    return records_.Insert(record.Copy().release());
  });
}

Registry::~Registry() {
  std::vector<Record::Owned> records;
  records_.ForEachFrom("", Revision(0), [&records](Record& record) {
    records.emplace_back(&record);
    return true;
  });
}

Record* Registry::At(std::string_view key, Revision revision) const {
  Record* const record = records_.Find(key, revision);
  CHECK(record != nullptr);
  return record;
}

Record* Registry::Add(std::string_view key,
                      const RegistrationView& registration) {
  Record* const added = Restore(key, registration);
  CHECK(added != nullptr);
  return added;
}

Record* Registry::Restore(std::string_view key,
                          const RegistrationView& registration) {
  Record::Owned record = Record::Make(created_, key, registration);
  if (!records_.Insert(record.get(), kind_ == RegistryKind::kUnique)) {
    return nullptr;
  }
  ++registrations_;
  NoteSize(*record);
  return record.release();
}

Record::Owned Registry::Remove(Record* record) {
  bytes_ -= record->size();
  records_.Erase(record);
  --registrations_;
  return Record::Owned(record);
}

void Registry::Free(Record* record) {
  ++registrations_;
  --unfreed_;
  Remove(record);
}

const Registry::Places* Registry::FindQueue(std::string_view key) const {
  // Most registries have none: no search then.
  if (queues_.empty()) return nullptr;
  const auto found = queues_.find(key);
  return found == queues_.end() ? nullptr : &found->second;
}

void Registry::Enqueue(std::string_view key, Registration place) {
  CHECK(kind_ == RegistryKind::kUnique);
  const Revision revision = place.revision;
  Places& queue = queues_.try_emplace(std::string(key)).first->second;
  if (!queue.empty()) CHECK_LT(queue.rbegin()->first, revision);
  queue.emplace_hint(queue.end(), revision, std::move(place));
}

Registration Registry::Dequeue(std::string_view key, Revision revision) {
  const auto queue = queues_.find(key);
  CHECK(queue != queues_.end());
  const auto found = queue->second.find(revision);
  CHECK(found != queue->second.end());
  Registration place = std::move(found->second);
  queue->second.erase(found);
  if (queue->second.empty()) queues_.erase(queue);
  return place;
}

Registry::Registry(std::string name, RegistryKind kind, Revision created)
    : name_(std::move(name)), kind_(kind), created_(created) {}

bool Registry::RestorePlace(std::string_view key, Registration place) {
  const Revision revision = place.revision;
  return queues_[std::string(key)]
      .try_emplace(revision, std::move(place))
      .second;
}

}  // namespace raregistry::registry

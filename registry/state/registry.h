// Registry: the registrations of one named registry, by key.
#ifndef RAREGISTRY_REGISTRY_STATE_REGISTRY_H_
#define RAREGISTRY_REGISTRY_STATE_REGISTRY_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/btree_map.h"
#include "registry/protocol/command.h"
#include "registry/state/radix_tree.h"
#include "registry/state/record.h"

namespace raregistry::registry {

// The memory of one item of metadata, and of the texts of a queue position.
uint64_t MemoryOfMetadata(std::string_view key, const Value& value);
uint64_t MemoryOfPlace(std::string_view key, const Value& value);

// A container that knows one rule: in a unique registry a key has at most one
// holder. Who may do what is StateMachine's business.
//
// It owns its records. Both kinds of registry share one index: by key, then by
// revision, which is the order in which the registrations were made. So `keys`
// pages in byte order, and a key held by many loses one holder as quickly as
// any other.
//
// What a session held stays here for a while after its end, until it is freed
// step by step (StateMachine::FreeEnded). Such registrations do not count any
// more; whoever looks at one must ask whether its session has ended.
class Registry {
 public:
  Registry(std::string name, RegistryKind kind, Revision created);
  Registry(Registry&&) = default;
  Registry& operator=(Registry&&) = default;
  // Deeply: the copy has records of its own.
  Registry(const Registry& other);
  Registry& operator=(const Registry&) = delete;
  ~Registry();

  const std::string& name() const { return name_; }
  RegistryKind kind() const { return kind_; }
  // The index of the entry that created it; identifies it for ever.
  Revision created() const { return created_; }
  // Without those of ended sessions.
  uint64_t registrations() const { return registrations_; }

  // The first registration under `key`, or nullptr: the only one in a unique
  // registry. That of an ended session as well.
  Record* FindFirst(std::string_view key) const {
    return records_.FindFirst(key);
  }
  // Requires that it is there. Valid until it is removed.
  Record* At(std::string_view key, Revision revision) const;

  // Requires a key without a registration in a unique registry, and one without
  // this revision in any.
  Record* Add(std::string_view key, const RegistrationView& registration);
  // The same for a state that is loaded. nullptr, and nothing has changed: not
  // a registration that can stand beside those that are there.
  Record* Restore(std::string_view key, const RegistrationView& registration);
  Record::Owned Remove(Record* record);
  // So many registrations are of a session that has just ended. Each is to be
  // freed later.
  void Uncount(uint64_t registrations) {
    registrations_ -= registrations;
    unfreed_ += registrations;
  }
  void Free(Record* record);
  uint64_t unfreed() const { return unfreed_; }

  // No record is larger. Not part of the replicated state.
  size_t largest() const { return largest_; }
  // The sum of the records' sizes. Not part of the replicated state either.
  uint64_t bytes() const { return bytes_; }
  void NoteSize(const Record& record, size_t size_before = 0) {
    bytes_ += record.size() - size_before;
    largest_ = std::max(largest_, record.size());
  }

  // ---- who waits for a name of a unique registry. Somebody holds it, whose
  // session is open: between two entries a free name has no queue.
  using Places = absl::btree_map<Revision, Registration>;

  // The places under `key` by revision, which is the order of the queue;
  // nullptr if there are none (never an empty map).
  const Places* FindQueue(std::string_view key) const;
  // Requires a revision higher than any before under this key.
  void Enqueue(std::string_view key, Registration place);
  // The same in any order, for a state that is loaded. False: it is there.
  bool RestorePlace(std::string_view key, Registration place);
  // Requires that the place is there. Returns it.
  Registration Dequeue(std::string_view key, Revision revision);
  const absl::btree_map<std::string, Places, std::less<>>& queues() const {
    return queues_;
  }

  // ---- what it says about itself: texts and numbers, without a process
  using Metadata = absl::btree_map<std::string, Registration, std::less<>>;
  const Metadata& metadata() const { return metadata_; }
  Metadata* mutable_metadata() { return &metadata_; }

  // The entry that dropped it; 0: it stands. One that is dropped stays until
  // nothing of an ended session is left in it, and no snapshot needs it.
  Revision dropped() const { return dropped_; }
  void Drop(Revision at) { dropped_ = at; }

  // Calls f(Record&) for each registration from (`key`, `revision`) on,
  // in that order, until f returns false.
  template <typename F>
  void ForEachFrom(std::string_view key, Revision revision, F&& f) const {
    records_.ForEachFrom(key, revision, std::forward<F>(f));
  }
  // The same for those under `key` alone.
  template <typename F>
  void ForEachUnder(std::string_view key, F&& f) const {
    records_.ForEachFrom(key, Revision(0), [&](Record& record) {
      return record.key() == key && f(record);
    });
  }
  // The first at or after (`key`, `revision`), or nullptr.
  const Record* LowerBound(std::string_view key, Revision revision) const {
    return records_.LowerBound(key, revision);
  }

 private:
  std::string name_;
  RegistryKind kind_;
  Revision created_;
  uint64_t registrations_ = 0;
  uint64_t unfreed_ = 0;
  size_t largest_ = 0;
  uint64_t bytes_ = 0;
  RadixTree<Record> records_;
  absl::btree_map<std::string, Places, std::less<>> queues_;
  Metadata metadata_;
  Revision dropped_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_REGISTRY_H_

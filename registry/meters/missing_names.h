// Finds the names and pools that clients keep asking for in vain, after their
// last holder was lost or while their holders keep coming and going.
#ifndef RAREGISTRY_REGISTRY_METERS_MISSING_NAMES_H_
#define RAREGISTRY_REGISTRY_METERS_MISSING_NAMES_H_

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <utility>

#include "raft/base/digest.h"
#include "registry/meters/client_meter.h"

namespace raregistry::registry {

class MissingNames {
 public:
  explicit MissingNames(const Node* node) : node_(*node) {}

  // The samples of lookups get further apart in the course of a busy second.
  void OnRead(ConnectionId client, const ReadOperation& read, raft::Time now) {
    if (const auto* one = std::get_if<Lookup>(&read)) {
      if (++unsampled_ <= ++lookups_ / 64) return;
      Ask(client, one->registry, one->key, std::exchange(unsampled_, 0), now);
    } else if (const auto* watch = std::get_if<Changes>(&read);
               watch != nullptr && watch->wait > raft::Duration(0)) {
      // Python watches a pool by using its key as a prefix.
      Name* name = Ask(client, watch->registry, watch->range.from, 0, now);
      if (name == nullptr) return;
      name->watcher = client;
      name->watched_until = now + std::min(watch->wait, kChangesWaitMax);
    }
  }
  // A watch counts as one lookup per second.
  void OnSecond(const ClientMeter& clients, raft::Time now) {
    lookups_ = searches_ = 0;
    odds_ = 1 + std::exchange(candidates_, 0) / 4;
    std::erase_if(names_, [&](auto& one) { return now > one.second.until; });
    for (const auto& [id, name] : names_) {
      if (now < name.watched_until && !clients.NameOf(name.watcher).empty()) {
        Ask(name.watcher, id.first, id.second, 1, now);
      }
    }
    failures_.Advance(now);
  }
  void AddTo(top::NodeReport* out) const {
    for (top::FailingRequests& row : failures_.Sustained()) {
      row.set_name(std::exchange(*row.mutable_client(), {}));
      *out->add_failing() = std::move(row);
    }
  }

 private:
  static constexpr raft::Duration kMemory = raft::Millis(60'000);

  struct Name {
    raft::Time until;  // Then the meter forgets the name.
    raft::Time search_at;
    bool lost = false;
    Revision removed;
    raft::Time removed_at;  // when the meter learned of that removal
    uint32_t removals = 0;  // less than kMemory apart, and mostly missed
    int64_t misses = 0;     // minus the hits, since the last removal
    ConnectionId watcher;
    raft::Time watched_until;
  };

  // A `count` of 0 stands for a new watch. Returns null for an ignored name.
  Name* Ask(ConnectionId client, const std::string& in, const std::string& key,
            uint64_t count, raft::Time now) {
    const Registry* registry = node_.state().FindRegistry(in);
    // The watcher of a unique name may only want to know when it is free.
    if (registry == nullptr || key.size() > kKeyBytesMax ||
        (count == 0 && registry->kind() == RegistryKind::kUnique) ||
        !node_.Allows(client, {Right::kRead, in, KeyRange::OfKey(key)})) {
      return nullptr;
    }
    const bool absent = !node_.state().HolderOf(registry->created(), key);
    const auto found = names_.empty() ? names_.end() : names_.find({in, key});
    const bool known = found != names_.end();
    const bool searches =
        absent &&
        (known ? now >= found->second.search_at : names_.size() < 512) &&
        (count == 0 ? searches_ < 4 : AdmitsSearch(key, now));
    if (!known && !searches) return nullptr;
    Name& name = names_[{in, key}];
    if (searches) Search(*registry, key, now, &name);
    if (!absent) name.search_at = now;
    name.lost &= absent;
    name.misses += (absent ? 1 : -1) * static_cast<int64_t>(count);
    const bool returns = name.removals >= 3 && now - name.removed_at < kMemory;
    const FailureMeter::Sender sender{Ranking::Shortened(in + "/" + key), ""};
    if (absent && count > 0 && (name.lost || returns)) {
      failures_.OnFailure(
          top::FailingRequests::READS, sender, Error::kNotFound,
          name.lost ? "its last holder was lost" : "it keeps coming and going",
          count);
    }
    failures_.OnRequests(sender, 0, count);
    return &name;
  }

  // A search is slow, so lookups get two per second, and leave some to watches.
  // Keys that are missed only once get none. Chance decides among the others,
  // because a client may ask for them in a fixed order.
  bool AdmitsSearch(const std::string& key, raft::Time now) {
    raft::Digest digest;
    digest.AddText(key);
    const int64_t micros = (now - raft::Time()).value();
    digest.Add(micros / kMemory.value());  // so that no collision lasts
    const uint64_t id = digest.value();
    if (std::exchange(missed_[id % missed_.size()], id) != id) return false;
    ++candidates_;
    digest.Add(micros);
    return searches_ < 2 && digest.value() % odds_ == 0;
  }

  // Finds the last removal. A holder may come and go between two lookups, so
  // the search is repeated, but less often while nothing changes.
  void Search(const Registry& in, const std::string& key, raft::Time now,
              Name* name) {
    ++searches_;
    name->until = now + kMemory;
    name->search_at = now + raft::Millis(2'000);
    const ReadReply last = node_.history().ReadNewest(
        {.registry = in.name(), .range = KeyRange::OfKey(key), .newest = 1},
        in.created(), 0, nullptr);
    // Locks and actors are meant to come and go; HostlessTypes covers hosts.
    if (!last.changes.empty() && in.name() != "locks" &&
        !in.name().ends_with(kActorHostsSuffix) &&
        !node_.state().FindRegistry(in.name() +
                                    std::string(kActorHostsSuffix))) {
      const RegistrationChange& change = last.changes.front();
      const RemovalCause cause = last.history->notes.front().cause;
      name->lost = cause == RemovalCause::kDisconnected ||
                   cause == RemovalCause::kExpired;
      // The removals of an ended session reach the history a little later.
      if (change.gone == Reason::kNone) return;
      if (std::exchange(name->removed, change.revision) != change.revision) {
        const raft::Duration gap = now - std::exchange(name->removed_at, now);
        if (std::exchange(name->misses, 0) < 0 || gap >= kMemory) {
          name->removals = 0;
        }
        name->removals += change.registration.value == Value() ? 0 : 1;
      }
    }
    name->search_at =
        now + std::clamp(raft::Duration((now - name->removed_at).value() / 2),
                         raft::Millis(2'000), raft::Millis(30'000));
  }

  const Node& node_;
  std::map<std::pair<std::string, std::string>, Name> names_;
  FailureMeter failures_;  // Its senders are names.
  std::array<uint64_t, 1021> missed_ = {};
  uint64_t unsampled_ = 0;
  uint64_t lookups_ = 0;     // in this second
  uint32_t searches_ = 0;    // likewise
  uint64_t candidates_ = 0;  // likewise
  uint64_t odds_ = 1;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_MISSING_NAMES_H_

#include "registry/meters/missing_names.h"

#include <algorithm>
#include <variant>

namespace raregistry::registry {
namespace {

// After each so many lookups in a second, the samples are one further apart.
constexpr uint64_t kLookupsPerSampleGap = 64;
// A search of the history is slow. Watches ask rarely, so they get as many
// searches again.
constexpr uint32_t kExaminedPerSecond = 2;
constexpr size_t kMissingNamesMax = 512;
constexpr raft::Duration kNameMemory = raft::Millis(60'000);
constexpr uint32_t kRemovalsMin = 3;

}  // namespace

void MissingNames::OnRead(ConnectionId client, const ReadOperation& read,
                          raft::Time now) {
  if (const auto* lookup = std::get_if<Lookup>(&read)) {
    if (++unsampled_ <= ++lookups_ / kLookupsPerSampleGap) return;
    Ask(client, lookup->registry, lookup->key, std::exchange(unsampled_, 0),
        now);
  } else if (const auto* watch = std::get_if<Changes>(&read);
             watch != nullptr && watch->newest == 0 &&
             watch->range == KeyRange::OfKey(watch->range.from)) {
    Name* name = Ask(client, watch->registry, watch->range.from, 0, now);
    if (name == nullptr) return;
    name->watcher = client;
    name->watched_until = now + std::min(watch->wait, kChangesWaitMax);
  }
}

MissingNames::Name* MissingNames::Ask(ConnectionId client,
                                      const std::string& registry,
                                      const std::string& key, uint64_t count,
                                      raft::Time now) {
  const StateMachine& state = node_.state();
  const Registry* names = state.FindRegistry(registry);
  // The watcher of a unique name may only want to know when it is free.
  if (names == nullptr ||
      (count == 0 && names->kind() == RegistryKind::kUnique)) {
    return nullptr;
  }
  bool absent = true;
  names->ForEachUnder(key, [&](const Record& record) {
    absent = state.Ended(record);
    return absent;
  });
  auto found = names_.empty() ? names_.end() : names_.find({registry, key});
  const bool examines = absent && names_.size() < kMissingNamesMax &&
                        (found == names_.end() || !found->second.examined) &&
                        examined_ < (count == 0 ? 2 : 1) * kExaminedPerSecond;
  if ((found == names_.end() && !examines) ||
      !node_.Allows(client, {Right::kRead, registry, KeyRange::OfKey(key)})) {
    return nullptr;
  }
  Name& name = names_[{registry, key}];
  if (examines) {
    ++examined_;
    name.asked = now;
    Examine(*names, key, now, &name);
  }
  if (!absent) name.examined = name.lost = false;
  const bool returns =
      name.removals >= kRemovalsMin && now - name.removed_at < kNameMemory;
  if (!name.lost && !returns) return &name;
  name.asked = now;
  const FailureMeter::Sender sender{Ranking::Shortened(registry + "/" + key),
                                    ""};
  if (absent && count > 0) {
    failures_.OnFailure(
        top::FailingRequests::READS, sender, Error::kNotFound,
        name.lost ? "its last holder was lost" : "it keeps coming and going",
        count);
  }
  failures_.OnRequests(sender, 0, count);
  return &name;
}

void MissingNames::Examine(const Registry& registry, const std::string& key,
                           raft::Time now, Name* name) const {
  const History& history = node_.history();
  // The removals of an ended session may not have reached the history yet.
  if (history.through(registry.created()) < node_.state().applied()) return;
  name->examined = true;
  // Actors come and go, and HostlessTypes covers their hosts.
  if (registry.name().ends_with(kActorHostsSuffix) ||
      node_.state().FindRegistry(registry.name() +
                                 std::string(kActorHostsSuffix)) != nullptr) {
    return;
  }
  const ReadReply last = history.ReadNewest(
      {.registry = registry.name(), .range = KeyRange::OfKey(key), .newest = 1},
      registry.created(), 0, nullptr);
  if (last.changes.empty()) return;
  const RegistrationChange& change = last.changes.front();
  const RemovalCause cause = last.history->notes.front().cause;
  name->lost = cause == RemovalCause::kDisconnected ||
               cause == RemovalCause::kExpired ||
               cause == RemovalCause::kEvicted;
  // A lock has no value, and it is meant to come and go.
  if (change.registration.value == Value() ||
      std::exchange(name->removed, change.revision) == change.revision) {
    return;
  }
  const raft::Time before = std::exchange(name->removed_at, now);
  name->removals = now - before < kNameMemory ? name->removals + 1 : 1;
}

void MissingNames::OnSecond(const ClientMeter& clients, raft::Time now) {
  lookups_ = examined_ = 0;
  std::erase_if(names_, [now](const auto& entry) {
    return now - entry.second.asked > kNameMemory;
  });
  for (const auto& [id, name] : names_) {
    if (now < name.watched_until && !clients.NameOf(name.watcher).empty()) {
      Ask(name.watcher, id.first, id.second, 1, now);
    }
  }
  failures_.Advance(now);
}

void MissingNames::AddTo(top::NodeReport* out) const {
  for (top::FailingRequests& row : failures_.Sustained()) {
    row.set_name(std::exchange(*row.mutable_client(), {}));
    *out->add_failing() = std::move(row);
  }
}

}  // namespace raregistry::registry

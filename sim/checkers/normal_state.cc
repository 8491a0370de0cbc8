#include "sim/checkers/normal_state.h"

#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/testing/allocation_count.h"
#include "registry/state/snapshot_loader.h"

namespace raregistry::sim {
namespace {

using registry::StateMachine;

// For each member: its clock and its memory limit.
constexpr uint64_t kBytesPerMember = 256;
constexpr uint64_t kBytesPerClient = 256;
constexpr char kOtherMemory[] = "bytes counted as memory beside its names";

template <typename T>
uint64_t HeapOf(const T& value) {
  const uint64_t before = raft::Allocations().bytes;
  const T copy = value;  // NOLINT(performance-unnecessary-copy-initialization)
  // Without a use, the compiler may omit the copy's allocations.
  asm volatile("" : : "r"(&copy) : "memory");
  return raft::Allocations().bytes - before;
}

// Finishes the work that the state does in steps, and drops what it has noted
// for its node.
StateMachine Settled(StateMachine state) {
  state.AbandonSnapshot();
  state.BoundCosts(1);
  // Releases before 1.5 do not count the values of queue positions as memory.
  state.set_behavior({});
  state.FreeEnded(UINT64_MAX);
  state.ClearChanges();
  state.TakeDrops();
  state.TakeSessionChanges();
  return state;
}

// A name keeps the memory of its first value, so only its own size is known.
uint64_t BytesOfNames(const StateMachine& state, const std::string& registry) {
  uint64_t bytes = 0;
  registry::List list{.registry = registry};
  for (bool more = true; more;) {
    const registry::ReadReply page = state.Read(list);
    for (size_t i = 0; i < page.keys.size(); ++i) {
      list.after = {page.keys[i], page.registrations[i].revision};
      bytes += state.FindRegistry(registry)
                   ->At(list.after->key, list.after->revision)
                   ->size();
    }
    more = page.more;
  }
  return bytes;
}

// A copy has the counters of its `original`, but no unused memory in its names.
std::map<std::string, uint64_t> CountsOf(const StateMachine& original) {
  const StateMachine state = Settled(original);
  const registry::RecordStore& records = state.records();
  // Copying a MessageStore recounts it, which would hide a leak.
  const registry::MessageStore& messages = original.messages();
  std::map<std::string, uint64_t> counts = {
      {"bytes on the heap", HeapOf(state)},
      {kOtherMemory, state.memory()},
      {"registrations", state.registration_count()},
      {"queue positions", state.queued_count()},
      {"identities", state.has_identities() ? 1 : 0},
      {"bytes of records", records.record_bytes()},
      {"receipts", records.receipt_count()},
      {"bytes of receipts", records.receipt_bytes()},
      {"bytes of messages", messages.bytes()}};
  // Whatever a client can have counted.
  counts["as the digest of the sessions"] =
      raft::DigestOf(state.Read(registry::Sessions{}));
  counts["as the digest of the accounts"] =
      raft::DigestOf(state.Read(registry::ListAccounts{}));
  for (const auto& one : state.Read(registry::ListRegistries{}).registries) {
    const registry::Revision type = state.TypeOf(one.name);
    counts[kOtherMemory] -= BytesOfNames(original, one.name);
    counts["names in " + one.name] =
        state.Read(registry::Count{one.name}).count;
    counts["bytes of messages from " + one.name] = messages.BytesFrom(type);
    counts["as the type with the most bytes from " + one.name] =
        messages.LargestBacklogFrom(type).value();
    counts["as the digest of the message totals of " + one.name] =
        raft::DigestOf(messages.TotalsOf(type, registry::kClusterTimeMax));
    messages.ForEachAfter(
        type, {}, [&](const std::string& key, const auto& message) {
          const std::string actor = absl::StrCat(one.name, "/", key);
          counts["bytes for " + actor] = messages.BytesFor(type, key);
          counts[absl::StrCat("bytes from ", message.source, " to ", actor)] =
              messages.BytesInQueueOf(type, key, message);
          return true;
        });
  }
  return counts;
}

// A copy keeps counting these bytes after it has removed the names.
uint64_t UnusedBytesOfNames(const StateMachine& original) {
  const StateMachine copy = Settled(original);
  uint64_t bytes = 0;
  for (const auto& one : copy.Read(registry::ListRegistries{}).registries) {
    bytes += BytesOfNames(original, one.name) - BytesOfNames(copy, one.name);
  }
  return bytes;
}

// Ends all sessions, and then drops all registries, as an operator could.
StateMachine Emptied(StateMachine state) {
  registry::Command command;
  const auto apply = [&](registry::Operation operation) {
    command.operation = std::move(operation);
    command.stamp = registry::ClusterTime(ChangesMessages(command.operation));
    if (command.session != registry::SessionId()) ++command.sequence;
    return state.Apply(state.applied() + 1, command);
  };
  const auto end_sessions = [&] {
    command = {};
    while (state.session_count() > 0) {
      apply(registry::ExpireSessions{
          {state.Read(registry::Sessions{.limit = 1}).sessions.at(0).session}});
    }
  };
  end_sessions();
  command.session = apply(registry::OpenSession{"the-last-operator"}).session;
  for (const auto& one : state.Read(registry::ListRegistries{}).registries) {
    std::vector<registry::Operation> removals;
    state.messages().ForEachAfter(
        state.TypeOf(one.name), {}, [&](const auto& key, const auto& message) {
          removals.emplace_back(registry::ResolveMessages{
              one.name, {{key, message.id}}, /*discard=*/true});
          return true;
        });
    for (const auto& [place, record] : state.records().records()) {
      if (std::get<0>(place) != state.TypeOf(one.name)) continue;
      removals.emplace_back(registry::SaveRecord{
          .registry = one.name, .key = std::get<1>(place), .value = ""});
    }
    for (registry::Operation& removal : removals) apply(std::move(removal));
  }
  for (const auto& one : state.Read(registry::ListRegistries{}).registries) {
    apply(registry::DropRegistry{one.name});
  }
  end_sessions();
  return Settled(std::move(state));
}

// Adds up the counters of a PendingLoad.
struct PendingSums {
  static uint32_t layout() { return UINT32_MAX; }
  void operator()(uint64_t growth, uint64_t payload, uint64_t work,
                  const auto& /*by_recipient*/) {
    total += growth + payload + work;
  }
  void operator()(uint64_t small_bytes) { total += small_bytes; }

  uint64_t total = 0;
};

// Visits the parts of a node, as a checkpoint does.
class PartSizes {
 public:
  static uint32_t layout() { return UINT32_MAX; }  // includes every new field
  template <typename... Parts>
  void operator()(const Parts&... parts) {
    (Add(parts), ...);
  }
  std::map<std::string, uint64_t> bytes;  // by the part's position
  std::string leftover;

 private:
  // These have their own limits, which `kept_log` and `bounds` check.
  void Add(const raft::Raft& /*part*/) { ++position_; }
  void Add(const registry::History& /*part*/) { ++position_; }
  void Add(const registry::CatchUpLog& /*part*/) { ++position_; }
  // It forgets ended sessions only at its limit.
  void Add(const registry::RemovalLog& /*part*/) { ++position_; }
  // It has a few digests of each node that was ever a member.
  void Add(const registry::StateComparison& /*part*/) { ++position_; }

  // It forgets ended hosts and its bounded notes only when it serves a host.
  void Add(const registry::DueRequests& part) {
    if (part.size() > 0) leftover = "it counts waiting hosts";
    ++position_;
  }

  template <typename Part>
  void Add(const Part& part) {
    bytes[absl::StrCat("part ", ++position_, " of Node::EachField")] =
        HeapOf(part);
    if constexpr (std::is_same_v<Part, registry::PendingLoad>) {
      Part sums = part;
      PendingSums found;
      sums.EachField(found);
      if (found.total > 0) leftover = "it counts pending commands";
    } else if constexpr (std::is_same_v<Part, registry::ReadBacklog>) {
      if (part.output_full()) leftover = "its output counts as full";
      if (part.bytes() > 0) leftover = "it counts bytes of waiting reads";
    } else if constexpr (std::is_same_v<Part, registry::Watchers>) {
      if (part.size() + part.bytes() > 0) leftover = "it counts watches";
    }
  }

  int position_ = 0;
};

PartSizes SizesOf(registry::Node node) {
  node.TakeAudited();
  PartSizes sizes;
  node.EachField(sizes);
  return sizes;
}

}  // namespace

std::string WhyMiscounted(const StateMachine& state) {
  StateMachine source = Settled(state);
  source.BeginSnapshot();
  std::string bytes;
  while (source.TakeSlice(1 << 20, &bytes)) {
  }
  registry::SnapshotLoader loader;
  loader.Add(bytes).IgnoreError();  // Finish repeats it.
  absl::StatusOr<StateMachine> rebuilt = loader.Finish();
  if (!rebuilt.ok()) return rebuilt.status().ToString();
  auto recount = CountsOf(*rebuilt);
  for (const auto& [what, count] : CountsOf(state)) {
    if (count == recount[what]) continue;
    return absl::StrCat("it has ", count, " ", what, ", but a recount gives ",
                        recount[what]);
  }
  return "";
}

std::string WhyUnhealthy(const registry::StatusReply& status,
                         const std::function<bool(raft::NodeId)>& is_lost) {
  if (!status.leader.valid()) return "it knows no leader";
  if (status.room != registry::Room::kEnough && !status.short_of_memory) {
    return "it is short of disk space";
  }
  std::set<std::string, std::less<>> alarms = {"clock_skew_ms", "disk_stalled",
                                               "permissions_pending",
                                               "states_disputed"};
  for (const registry::MemberStatus& member : status.members) {
    if (is_lost(member.node)) {
      alarms.erase("clock_skew_ms");  // Its last reading still counts.
    } else {
      alarms.insert("stalled." + ToString(member.node));
    }
  }
  for (const auto& [name, value] : status.counters) {
    if (value > 0 && alarms.contains(name)) return "its status has " + name;
  }
  return "";
}

std::string WhyNotEmpty(const registry::Node& node, size_t client_connections) {
  const PartSizes sizes = SizesOf(node);
  if (!sizes.leftover.empty()) return sizes.leftover;
  const StateMachine& state = node.state();
  if (state.accounts().anonymous_may_all() &&
      state.version() == raft::kNewestVersion) {
    const StateMachine emptied = Emptied(state);
    const StateMachine blank;
    if (emptied.memory() != UnusedBytesOfNames(state) ||
        HeapOf(emptied) - HeapOf(emptied.accounts()) >
            HeapOf(blank) - HeapOf(blank.accounts())) {
      return absl::StrCat("without sessions and registries, its state has ",
                          HeapOf(emptied), " bytes, and counts ",
                          emptied.memory());
    }
  }
  const PartSizes at_start = SizesOf(registry::Node(
      {.raft = node.raft().config(), .limits = node.limits()}, {}, {}));
  const uint64_t allowed =
      kBytesPerMember * node.raft().members().members.size() +
      kBytesPerClient * (node.leases().size() + client_connections);
  for (const auto& [part, bytes] : sizes.bytes) {
    if (bytes <= at_start.bytes.at(part) + allowed) continue;
    return absl::StrCat(part, " has ", bytes, " bytes, and had ",
                        at_start.bytes.at(part), " at the start");
  }
  return "";
}

}  // namespace raregistry::sim

// The simulated application: its actor types, keys and methods. The state of an
// actor is the list of the calls that it has applied, such as "3,8,".
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_APPLICATION_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_APPLICATION_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "raft/base/digest.h"
#include "raft/base/types.h"
#include "sim/world/scheduler.h"

namespace raregistry::sim {

inline constexpr char kDurableType[] = "rooms";
inline constexpr char kDurableHosts[] = "rooms.hosts";
inline constexpr char kVolatileType[] = "caches";
inline constexpr char kVolatileHosts[] = "caches.hosts";
inline constexpr uint64_t kActorKeys = 6;  // of each type

// This registry has records, but no actors.
inline constexpr char kJobs[] = "jobs";
inline constexpr char kCheckpointKey[] = "checkpoint";  // written under a lock
inline constexpr char kSettingsKey[] = "settings";      // written with token 0
inline constexpr char kBallastKey[] = "ballast";  // fills the cluster's memory

inline constexpr char kGet[] = "get";
inline constexpr char kAppend[] = "append";
inline constexpr char kClear[] = "clear";
// Appends, and then throws in half of its executions.
inline constexpr char kFlaky[] = "flaky";
// Leaves a state that cannot be loaded.
inline constexpr char kCorrupt[] = "corrupt";
inline constexpr char kUnknownMethod[] = "unknown";
// Appends. Only some hosts have it, as during a rolling upgrade.
inline constexpr char kNewMethod[] = "new";
// Only messages have these two. Both append, except that the first throws until
// it has failed twice, and the second mostly crashes its host.
inline constexpr char kStubborn[] = "stubborn";
inline constexpr char kPoison[] = "poison";
// Stands for a direct write of a record, which replaces the list.
inline constexpr char kPut[] = "put";

// This must exceed the time for which callers cache the host list.
inline constexpr raft::Duration kStableAfter = raft::Millis(1'500);
inline constexpr char kOperatorNonce[] = "record-operator";
// The last program uses this account once it exists. It is also the secret.
inline constexpr char kRevocableAccount[] = "rr_revocable";
// Nothing listens at this address.
inline constexpr char kRefusingAddress[] = "firewall:1";

inline std::string ActorKey(uint64_t number) {
  return "k" + std::to_string(number);
}

// Identifies one run of a program. The nonces of its sessions begin with it.
inline std::string InstanceName(Process process, uint64_t life) {
  return "program-" + std::to_string(process) + "-" + std::to_string(life) +
         ".";
}

inline std::string ListItem(uint64_t call) {
  return std::to_string(call) + ",";
}

inline void ApplyMethod(std::string_view method, uint64_t call,
                        std::string* state) {
  if (method == kClear || method == kPut) state->clear();
  if (method != kClear && method != kGet) *state += ListItem(call);
}

// Every method responds with this summary of the state that it leaves.
inline std::string SummaryOf(std::string_view state) {
  raft::Digest digest;
  digest.AddText(state);
  return std::to_string(state.size()) + ":" +
         std::to_string(digest.value() >> 32);
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_APPLICATION_H_

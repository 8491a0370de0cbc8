// HostingContext holds the options and the checkers that the simulated
// processes of `--world=actors` share.
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_HOSTING_CONTEXT_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_HOSTING_CONTEXT_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "registry/protocol/command.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/actors/application.h"
#include "sim/workloads/actors/call_history.h"
#include "sim/workloads/actors/host_rules.h"
#include "sim/workloads/actors/message_plans.h"
#include "sim/workloads/actors/message_rules.h"
#include "sim/workloads/actors/record_rules.h"

namespace raregistry::sim {

// See ../actors.cc.
struct HostingOptions {
  Process first_program = 0;
  uint32_t programs = 0;
  bool small_limits = false;
  uint32_t batch_items = 0;
  uint32_t batch_bytes = 0;
  bool has_operator = false;
  bool broken_leases = false;
  bool nested = false;
  bool messages = false;
  bool subscriptions = false;
  bool full_hosts = false;
  bool reports = false;
  bool own_calls = false;  // may skip the socket
  bool accounts = false;
  uint64_t memory = 0;  // of the smallest member; 0 means no limit
  std::vector<registry::Grant> other_grants;  // that other workloads need

  uint32_t slots() const { return small_limits ? 4 : registry::kCallSlots; }
};

struct WatchCounts {
  uint64_t responses = 0;
  uint64_t waits = 0;
  uint64_t ends = 0;
  uint64_t parked_to_the_end = 0;
  RAREGISTRY_FIELDS(responses, waits, ends, parked_to_the_end)
};

struct HostingContext {
  HostingContext(ClientContext* world, const HostingOptions& options)
      : world(world),
        options(options),
        history(world->violations),
        records(world, &history, options.slots()),
        plans(world->seed, &history),
        messages(world, &history, &plans,
                 options.memory * world->endpoints.size()),
        hosts(world, !options.broken_leases) {}
  HostingContext(const HostingContext&) = delete;
  HostingContext& operator=(const HostingContext&) = delete;

  void OnApply(const registry::Command& command,
               const registry::CommandReply& reply) {
    highest_revision = std::max(highest_revision, world->state().applied());
    if (world->state().not_executed() != registry::NotExecuted::kNo) return;
    if (options.messages) messages.OnApply(command, reply);
    records.OnApply(command, reply);
    hosts.OnApply(command, reply);
    const auto* save = std::get_if<registry::SaveRecord>(&command.operation);
    if (options.subscriptions && save != nullptr &&
        reply.revision > reused_through && save->registry == kDurableType &&
        reply.error == registry::Error::kOk) {
      versions[reply.revision] = {save->key,
                                  history.VersionOf(kDurableType, save->key)};
    }
  }
  std::optional<registry::AccountInfo> FindAccount(
      std::string_view name) const {
    for (const auto& one :
         world->state().Read(registry::ListAccounts{}).accounts) {
      if (one.name == name) return one;
    }
    return std::nullopt;
  }
  void Count(Counters* counters) const {
    AddCounters("calls_", history.counts(), counters);
    AddCounters("saves_", records.counts(), counters);
    AddCounters("hosts_", hosts.counts(), counters);
    if (options.messages) AddCounters("messages_", messages.counts(), counters);
    if (options.subscriptions) AddCounters("watches_", watches, counters);
  }

  ClientContext* const world;
  const HostingOptions options;
  CallHistory history;
  RecordRules records;
  MessagePlans plans;
  MessageRules messages;
  HostRules hosts;
  WatchCounts watches;
  // The key and version of each save after `reused_through`.
  std::map<registry::Revision, std::pair<std::string, size_t>> versions;
  registry::Revision highest_revision;  // of a command, in any cluster
  // A late response from a lost cluster can have any revision up to this one.
  registry::Revision reused_through;
  // Programs read this durable actor while the operator overwrites its record.
  uint64_t overwritten_key = 0;
  Instant overwritten_until;
  registry::ClusterTime leader_time;  // at the last poll after the faults
  // Likewise. A node with a corrupt disk stays down after the faults.
  bool majority_needs_all = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_HOSTING_CONTEXT_H_

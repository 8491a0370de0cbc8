#include "sim/checkers/load_checkers.h"

#include <algorithm>
#include <string_view>

#include "raft/base/limits.h"

namespace raregistry::sim {
namespace {

// A turn's proposals always pass an empty pipeline.
constexpr uint64_t kProposalSlack = raft::kUncommittedBytesMax;

// What was in the log already when the memory became short, and sessions, which
// are always taken.
constexpr uint64_t kMemorySlack = 64 << 10;

class Requirements {
 public:
  void Require(uint64_t has, uint64_t most, std::string_view of_what) {
    if (has > most && why_.empty()) [[unlikely]]
      Fail(has, most, of_what);
  }
  std::string Take() { return std::move(why_); }

 private:
  [[gnu::cold, gnu::noinline]] void Fail(uint64_t has, uint64_t most,
                                         std::string_view of_what) {
    why_ = std::to_string(has) + " " + std::string(of_what) + ", at most " +
           std::to_string(most);
  }

  std::string why_;
};

void RequireOfReads(const Load& load, Requirements* requirements) {
  const registry::NodeSizes& sizes = load.sizes;
  requirements->Require(load.node.reads,
                        registry::WithReserve(load.limits.waiting_reads),
                        "reads wait");
  // A count that is too high refuses reads for ever, one that is too low none.
  requirements->Require(load.node.reads, sizes.counted_reads,
                        "reads counted as waiting");
  requirements->Require(sizes.counted_reads, load.node.reads,
                        "reads that wait, by their count");
  requirements->Require(sizes.asked_reads,
                        load.raft.reads + load.raft.reads_forwarded,
                        "groups of reads wait for an index");
  // Those of one index wait together.
  const uint64_t ahead =
      sizes.complete_at > load.applied ? sizes.complete_at - load.applied : 0;
  requirements->Require(sizes.complete_soon, ahead,
                        "read indexes are not applied");
  // Who waits for the next entry may wait for ever: nobody may write one.
  requirements->Require(load.node.reads_due, 0,
                        "reads wait, though their index is applied");
}

void RequireOfSessions(const Load& load, Requirements* requirements) {
  const registry::NodeSizes& sizes = load.sizes;
  requirements->Require(load.leases, load.sessions, "leases");
  requirements->Require(sizes.lease_checks, load.leases, "checks of leases");
  requirements->Require(sizes.leases_returning, load.leases,
                        "sessions are back");
  // Signs of life from before the first entry of a leadership was applied.
  if (!load.leads || load.ends_leases) {
    requirements->Require(sizes.leases_early, 0, "early signs of life");
  }
  // A session may be heard of before the node has applied that it is open, or
  // has ended; then its keep-alive waits.
  requirements->Require(
      sizes.links,
      load.leads ? load.sessions + load.unapplied + load.node.reads : 0,
      "links of sessions");
  requirements->Require(sizes.link_connections, sizes.links,
                        "connections of links");
  requirements->Require(sizes.links_waiting, sizes.links, "links that ended");
}

uint64_t DroppedRegistriesNeeded(const registry::StateMachine& state) {
  const auto needed = [&state](registry::Revision created) {
    return state.freeing() ||
           (state.snapshotting() && created <= state.snapshot_index());
  };
  return static_cast<uint64_t>(
      std::ranges::count_if(state.dropped_registries(), needed));
}

}  // namespace

Load LoadOf(const registry::Node& node) {
  const raft::Raft& raft = node.raft();
  Load load{.raft = raft.load(),
            .node = node.load(),
            .raft_limits = raft.config().limits,
            .limits = node.limits(),
            .sizes = node.sizes(),
            .sessions = node.state().session_count(),
            .leases = node.leases().size(),
            .watchers = node.watchers(),
            .history = node.history().size(),
            .history_bytes = node.history().bytes(),
            .dropped = node.state().dropped_registries().size(),
            .dropped_needed = DroppedRegistriesNeeded(node.state()),
            .memory = 2 * node.state().memory(),
            .least_memory = node.least_memory(),
            .applied = node.state().applied(),
            .commit = raft.commit(),
            .leads = raft.role() == raft::Role::kLeader,
            .ends_leases = node.leases().leading()};
  const raft::Index applied = load.applied;
  load.unapplied = raft.last_index() - applied;
  if (raft.role() != raft::Role::kLeader) return load;
  for (const raft::Peer& peer : raft.peers()) {
    const raft::InflightWindow& window = peer.follower.progress.window();
    load.appends_in_flight = std::max(load.appends_in_flight, window.count());
    load.append_bytes_in_flight =
        std::max(load.append_bytes_in_flight, window.bytes());
  }
  const raft::Index settled = std::min(applied, raft.stable_index());
  load.unsettled = raft.last_index() - settled;
  if (load.unsettled > kUnsettledCounted) return load;
  const raft::Index cached = std::max(settled, raft.evicted());
  for (raft::Index i = cached + 1; i <= raft.last_index(); ++i) {
    load.unsettled_bytes += raft::EntryBytes(raft.entry(i));
  }
  return load;
}

std::string WhyTooMuch(const Load& load) {
  Requirements requirements;
  const raft::Limits& raft = load.raft_limits;
  // One append may pass the bound on bytes, and an append its own by one entry.
  const uint64_t append_slack = raft.append_bytes + raft::kEntryBytesMax;
  requirements.Require(load.appends_in_flight, raft.inflight_appends,
                       "appends in flight");
  requirements.Require(load.append_bytes_in_flight,
                       raft.inflight_bytes + append_slack,
                       "bytes of appends in flight");
  requirements.Require(load.raft.uncommitted_bytes,
                       raft.uncommitted_bytes + kProposalSlack,
                       "bytes that are not committed");
  // Back-pressure is counted in bytes: a count that drifts stops all writes.
  if (load.unsettled <= kUnsettledCounted) {
    requirements.Require(load.raft.uncommitted_bytes, load.unsettled_bytes,
                         "bytes counted as not committed");
  }
  requirements.Require(load.sizes.of_turn, 0, "requests are left of the turn");
  RequireOfReads(load, &requirements);
  RequireOfSessions(load, &requirements);
  requirements.Require(load.watchers,
                       registry::WithReserve(load.limits.watchers), "watchers");
  requirements.Require(load.history, load.limits.history_changes,
                       "changes are kept");
  requirements.Require(load.history_bytes, load.limits.history_bytes,
                       "bytes of changes are kept");
  requirements.Require(load.dropped, load.dropped_needed,
                       "dropped registries are in memory");
  requirements.Require(std::max(load.commit, load.applied) - load.applied,
                       raft::kCommitStepEntries,
                       "committed entries are not applied");
  if (load.least_memory < UINT64_MAX - kMemorySlack) {
    requirements.Require(load.memory, load.least_memory + kMemorySlack,
                         "bytes of memory for the state and its copy");
  }
  requirements.Require(load.node.changes, registry::kWaitingChangesMax,
                       "changes of members wait");
  requirements.Require(load.node.transfers, registry::kWaitingTransfersMax,
                       "transfers wait");
  requirements.Require(load.node.commands, load.unapplied,
                       "commands wait for entries");
  return requirements.Take();
}

std::string WhyTooMuch(const registry::ReplicaSizes& sizes,
                       const ReplicaBounds& bounds) {
  Requirements requirements;
  const registry::ConnectionsSizes& connections = sizes.connections;
  requirements.Require(connections.connections, bounds.open, "connections");
  requirements.Require(bounds.open, connections.connections,
                       "connections that nobody uses");
  requirements.Require(connections.deadlines, connections.connections,
                       "deadlines of connections");
  requirements.Require(connections.of_turn, 0,
                       "connections are left to be written to");
  requirements.Require(connections.peers, bounds.members + registry::kGuestsMax,
                       "nodes are known");
  // The last message may pass the bound.
  requirements.Require(connections.queued_to_peer,
                       bounds.peer_queue_bytes + raft::kFrameBytesMax,
                       "bytes queued to a node");
  requirements.Require(connections.queued_to_client, bounds.client_queue_bytes,
                       "bytes queued to a client");
  // The last request may pass the bound and its reserve.
  requirements.Require(sizes.intake_bytes,
                       2 * bounds.request_bytes + raft::kFrameBytesMax,
                       "bytes of requests wait for their turn");
  // One that is too large for a batch comes back from a full disk in two parts.
  requirements.Require(sizes.persists,
                       bounds.persists + (bounds.persists > 0 ? 1 : 0),
                       "writes wait for the disk");
  // The queue takes pieces up to its bound. Of everything else one is under way
  // at a time, for each other member at most.
  requirements.Require(sizes.bulk,
                       registry::kBulkQueueMax + 2 * raft::kMembersMax,
                       "jobs of snapshots wait");
  return requirements.Take();
}

std::string WhatWaits(const Load& load) {
  std::string text;
  const auto add = [&text](uint64_t count, std::string_view of_what) {
    if (count == 0) return;
    if (!text.empty()) text += ", ";
    text += std::to_string(count) + " " + std::string(of_what);
  };
  add(load.node.commands, "commands");
  add(load.node.reads, "reads");
  add(load.node.transfers, "transfers");
  add(load.raft.reads, "reads in raft");
  add(load.raft.reads_forwarded, "reads forwarded");
  add(load.raft.messages, "messages");
  add(load.raft.persists, "persists");
  add(load.appends_in_flight, "appends in flight");
  add(load.raft.uncommitted_bytes, "bytes not committed");
  return text;
}

}  // namespace raregistry::sim

// Nothing grows without bound (RES), and nothing stays for ever: what a node
// holds on to is within its declared limits at every turn's end, and gone when
// everybody has been answered.
#ifndef RAREGISTRY_SIM_CHECKERS_LOAD_CHECKERS_H_
#define RAREGISTRY_SIM_CHECKERS_LOAD_CHECKERS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "raft/raft.h"
#include "registry/node/node.h"
#include "registry/replica/replica.h"

namespace raregistry::sim {

struct Load {
  raft::RaftLoad raft;
  registry::NodeLoad node;
  raft::Limits raft_limits;  // of the node itself
  registry::Limits limits;
  registry::NodeSizes sizes;
  uint64_t sessions = 0;  // of the state
  size_t leases = 0;
  size_t watchers = 0;
  uint64_t history = 0;  // changes
  uint64_t history_bytes = 0;
  // Dropped registries that are in memory, and how many of them a snapshot or
  // the records of an ended session can need.
  uint64_t dropped = 0;
  uint64_t dropped_needed = 0;
  uint64_t memory = 0;  // of the state, and a copy of it
  uint64_t least_memory = UINT64_MAX;
  raft::Index applied;
  raft::Index commit;
  bool leads = false;
  bool ends_leases = false;  // ... and its own first entry is applied
  // Of the follower that is furthest behind its leader.
  size_t appends_in_flight = 0;
  size_t append_bytes_in_flight = 0;
  // Entries of the log that are not applied.
  uint64_t unapplied = 0;
  // Those that are not applied or not durable, and, if they are few, their
  // bytes.
  uint64_t unsettled = 0;
  uint64_t unsettled_bytes = 0;
};

// Entries whose bytes are counted again.
inline constexpr uint64_t kUnsettledCounted = 16;

Load LoadOf(const registry::Node& node);

// Empty, or which of the node's limits is passed.
std::string WhyTooMuch(const Load& load);

// What bounds the containers of a replica.
struct ReplicaBounds {
  size_t open = 0;      // connections of its transport
  size_t members = 0;   // others
  size_t persists = 0;  // under way, by its node's count
  uint64_t peer_queue_bytes = registry::kPeerQueueBytesMax;
  uint64_t client_queue_bytes = registry::kClientQueueBytesMax;
  uint64_t request_bytes = registry::kRequestBytesMax;
};
std::string WhyTooMuch(const registry::ReplicaSizes& sizes,
                       const ReplicaBounds& bounds);

// Empty when nothing waits for anything, else what does.
std::string WhatWaits(const Load& load);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_LOAD_CHECKERS_H_

// Each limit, passed; and each thing that may be left over.
#include "sim/checkers/load_checkers.h"

#include <functional>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/base/limits.h"

namespace raregistry::sim {
namespace {

using testing::HasSubstr;

// At every limit.
Load Full() {
  constexpr uint64_t kReads = registry::WithReserve(registry::kWaitingReadsMax);
  return {.raft = {.uncommitted_bytes = raft::kUncommittedBytesMax},
          .node = {.commands = 20,
                   .reads = kReads,
                   .changes = registry::kWaitingChangesMax},
          .sizes = {.counted_reads = kReads,
                    .complete_soon = 3,
                    .complete_at = raft::Index(103),
                    .lease_checks = 7,
                    .leases_returning = 7,
                    .links = 29 + kReads,
                    .link_connections = 29 + kReads,
                    .links_waiting = 29 + kReads},
          .sessions = 9,
          .leases = 7,
          .watchers = registry::WithReserve(registry::kWatchersMax),
          .history = registry::kHistoryChanges,
          .history_bytes = registry::kHistoryBytes,
          .dropped = 2,
          .dropped_needed = 2,
          .applied = raft::Index(100),
          .leads = true,
          .ends_leases = true,
          .appends_in_flight = raft::kInflightAppendsMax,
          .append_bytes_in_flight = raft::kInflightBytesMax,
          .unapplied = 20,
          .unsettled = 20};
}

TEST(LoadTest, EveryLimit) {
  EXPECT_EQ(WhyTooMuch(Load{}), "");
  EXPECT_EQ(WhyTooMuch(Full()), "");
  const std::function<void(Load*)> spoils[] = {
      [](Load* load) { ++load->appends_in_flight; },
      [](Load* load) { load->append_bytes_in_flight *= 2; },
      [](Load* load) { load->raft.uncommitted_bytes *= 3; },
      [](Load* load) { ++load->node.reads; },
      [](Load* load) { load->node.reads_due = true; },
      [](Load* load) { ++load->node.commands; },
      [](Load* load) { ++load->node.changes; },
      [](Load* load) { ++load->watchers; },
      [](Load* load) { ++load->history; },
      [](Load* load) {
        load->commit = load->applied + raft::kCommitStepEntries + 1;
      },
      [](Load* load) { ++load->history_bytes; },
      [](Load* load) { ++load->dropped; },
      [](Load* load) { load->sizes.of_turn = 1; },
      [](Load* load) { --load->sizes.counted_reads; },
      [](Load* load) { ++load->sizes.counted_reads; },
      [](Load* load) { load->sizes.asked_reads = 1; },
      [](Load* load) { ++load->sizes.complete_soon; },
      [](Load* load) { load->sessions = 6; },
      [](Load* load) { ++load->sizes.lease_checks; },
      [](Load* load) { ++load->sizes.leases_returning; },
      [](Load* load) { load->sizes.leases_early = 1; },
      [](Load* load) { ++load->sizes.links; },
      [](Load* load) { ++load->sizes.link_connections; },
      [](Load* load) { ++load->sizes.links_waiting; },
      [](Load* load) { load->leads = false; },
  };
  for (const auto& spoil : spoils) {
    Load load = Full();
    spoil(&load);
    EXPECT_THAT(WhyTooMuch(load), HasSubstr("at most"));
  }
}

TEST(LoadTest, TheLimitsAreTheNodes) {
  Load load{.raft = {.uncommitted_bytes = 400},
            .node = {.reads = 2},
            .sizes = {.counted_reads = 2},
            .appends_in_flight = 3,
            .append_bytes_in_flight = 300,
            .unapplied = 20,
            .unsettled = 20};
  EXPECT_EQ(WhyTooMuch(load), "");
  load.raft_limits.inflight_appends = 3;
  load.limits.waiting_reads = 2;
  EXPECT_EQ(WhyTooMuch(load), "");
  load.raft_limits.inflight_appends = 2;
  EXPECT_EQ(WhyTooMuch(load), "3 appends in flight, at most 2");
  load.raft_limits.inflight_appends = 3;
  load.limits.waiting_reads = 1;
  EXPECT_EQ(WhyTooMuch(load), "2 reads wait, at most 1");
}

TEST(LoadTest, EveryLimitOfAReplica) {
  const ReplicaBounds bounds{.open = 5,
                             .members = 2,
                             .persists = 3,
                             .peer_queue_bytes = 1000,
                             .client_queue_bytes = 500};
  const registry::ReplicaSizes full{
      .connections = {.connections = 5,
                      .deadlines = 5,
                      .peers = 2 + registry::kGuestsMax,
                      .queued_to_peer = 1000 + raft::kFrameBytesMax,
                      .queued_to_client = 500},
      .persists = 4,
      .bulk = registry::kBulkQueueMax};
  EXPECT_EQ(WhyTooMuch(full, bounds), "");
  const std::function<void(registry::ReplicaSizes*)> spoils[] = {
      [](auto* sizes) { ++sizes->connections.connections; },
      [](auto* sizes) { sizes->connections.connections = 4; },
      [](auto* sizes) { ++sizes->connections.deadlines; },
      [](auto* sizes) { ++sizes->connections.of_turn; },
      [](auto* sizes) { ++sizes->connections.peers; },
      [](auto* sizes) { ++sizes->connections.queued_to_peer; },
      [](auto* sizes) { ++sizes->connections.queued_to_client; },
      [](auto* sizes) { ++sizes->persists; },
      [](auto* sizes) { sizes->bulk *= 2; },
  };
  for (const auto& spoil : spoils) {
    registry::ReplicaSizes sizes = full;
    spoil(&sizes);
    EXPECT_THAT(WhyTooMuch(sizes, bounds), HasSubstr("at most"));
  }
}

TEST(LoadTest, TheCountOfUncommittedBytesIsTrue) {
  Load load{.raft = {.uncommitted_bytes = 100},
            .unsettled = 3,
            .unsettled_bytes = 100};
  EXPECT_EQ(WhyTooMuch(load), "");
  ++load.raft.uncommitted_bytes;
  EXPECT_THAT(WhyTooMuch(load), HasSubstr("counted as not committed"));
}

TEST(LoadTest, NothingStays) {
  EXPECT_EQ(WhatWaits(Load{.unapplied = 5}), "");
  const std::function<void(Load*)> leaves[] = {
      [](Load* load) { load->node.commands = 1; },
      [](Load* load) { load->node.reads = 1; },
      [](Load* load) { load->raft.reads = 1; },
      [](Load* load) { load->raft.reads_forwarded = 1; },
      [](Load* load) { load->raft.messages = 1; },
      [](Load* load) { load->raft.persists = 1; },
      [](Load* load) { load->raft.uncommitted_bytes = 1; },
      [](Load* load) { load->appends_in_flight = 1; },
  };
  for (const auto& leave : leaves) {
    Load load;
    leave(&load);
    EXPECT_THAT(WhatWaits(load), HasSubstr("1 "));
  }
  EXPECT_EQ(WhatWaits({.raft = {.persists = 2}, .node = {.reads = 3}}),
            "3 reads, 2 persists");
}

}  // namespace
}  // namespace raregistry::sim

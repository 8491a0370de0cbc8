// Tests of the parts of a node, each without a Node.
#include <optional>
#include <variant>

#include "gtest/gtest.h"
#include "registry/node/access/access_control.h"
#include "registry/node/access/quotas.h"
#include "registry/node/backups.h"
#include "registry/node/pending_reads.h"
#include "registry/node/snapshot_taker.h"

namespace raregistry::registry {
namespace {

TEST(PendingReads, AgeCountsFromTheRequestOfAnAppliedIndex) {
  PendingReads reads;
  EXPECT_FALSE(reads.BeginRound(raft::Time(0)).has_value());
  reads.Add({.request = 1});
  const raft::ReadId id = reads.BeginRound(raft::Time(10)).value();
  reads.AwaitIndex(raft::Index(5), reads.TakeRound(id));
  reads.OnApplied(raft::Index(4));
  EXPECT_FALSE(reads.HasDue(raft::Index(4)));
  EXPECT_EQ(reads.Age(raft::Time(30)), kAgeUnknown);
  reads.OnApplied(raft::Index(5));
  EXPECT_EQ(reads.Age(raft::Time(30)), raft::Duration(20));
  ASSERT_TRUE(reads.HasDue(raft::Index(5)));
  EXPECT_EQ(reads.TakeDue().size(), 1U);
  EXPECT_EQ(reads.size(), 0U);
}

// Tries every order of read indexes for three rounds.
TEST(PendingReads, AgeIgnoresRoundsWhoseIndexIsNotApplied) {
  for (uint64_t draw = 0; draw < 27; ++draw) {
    const uint64_t indexes[] = {1 + draw % 3, 1 + draw / 3 % 3, 1 + draw / 9};
    PendingReads reads;
    for (int at = 0; at < 3; ++at) {
      reads.AwaitIndex(raft::Index(indexes[at]), {raft::Time(at)});
    }
    for (uint64_t applied = 0; applied <= 3; ++applied) {
      reads.OnApplied(raft::Index(applied));
      raft::Duration proven = kAgeUnknown;
      for (int at = 0; at < 3; ++at) {
        if (indexes[at] <= applied) proven = raft::Duration(10 - at);
      }
      EXPECT_GE(reads.Age(raft::Time(10)), proven) << draw;
    }
    EXPECT_EQ(reads.Age(raft::Time(10)), raft::Duration(8)) << draw;
  }
}

TEST(PendingReads, CountsEqualARecountForRoundsOfEverySize) {
  PendingReads reads;
  for (size_t power = 2; power <= 8'192; power *= 2) {
    for (size_t size = power - 1; size <= power + 1; ++size) {
      for (size_t i = 0; i < size; ++i) reads.Add({.bytes = 3});
      const raft::ReadId id = reads.BeginRound(raft::Time(0)).value();
      reads.AwaitIndex(raft::Index(1), reads.TakeRound(id));
      for (size_t left = size; left > 0; left -= reads.TakeDue().size()) {
        ASSERT_EQ(reads.size(), left);
        ASSERT_EQ(reads.bytes(), 3 * left);
      }
      ASSERT_EQ(reads.bytes() + reads.size() + reads.sizes().counted, 0U);
    }
  }
}

TEST(PendingReads, TakingKeepAlivesLeavesOtherReads) {
  PendingReads reads;
  reads.Defer(raft::Index(1),
              {.request = 1, .what = PendingReads::KeepAlive()});
  reads.Defer(raft::Index(2), {.request = 2});
  EXPECT_EQ(reads.TakeKeepAlives().at(0).request, 1U);
  EXPECT_FALSE(reads.HasDue(raft::Index(1)));
  EXPECT_EQ(reads.size(), 1U);
  EXPECT_EQ(reads.sizes().counted, 1U);
}

TEST(SnapshotTaker, IsDueWhenTheLogReachesTheSizeOfTheLastSnapshot) {
  SnapshotTaker taker(kSnapshotEveryBytes);
  taker.OnApplied(kSnapshotEveryBytes - 1);
  EXPECT_FALSE(taker.IsDue(Limits(), raft::Time(0)));
  taker.OnApplied(1);
  EXPECT_TRUE(taker.IsDue(Limits(), raft::Time(0)));
  taker.OnInstalled(1);
  EXPECT_FALSE(taker.IsDue(Limits(), raft::Time(0)));
  taker.OnUnreadable();
  EXPECT_TRUE(taker.IsDue(Limits(), raft::Time(0)));
}

TEST(SnapshotTaker, RunsAtFullSpeedOnlyOnAnIdleNode) {
  NodeConfig config;
  config.raft.versions = raft::kNewestVersions;
  const raft::Time now(10'000'000);
  SnapshotTaker taker(0);
  const auto pauses = [&](bool backup_waits) {
    taker.ScheduleSlice(config, now, /*urgent=*/false, backup_waits);
    return taker.NextDeadline() > now;
  };
  EXPECT_FALSE(pauses(false));
  taker.OnRead(raft::Time(9'000'000));
  EXPECT_TRUE(pauses(false));
  EXPECT_FALSE(pauses(true));
  config.raft.versions.understands = raft::Version(3);
  EXPECT_TRUE(pauses(true));
  config.raft.versions = raft::kNewestVersions;
  taker.OnRead(now);
  EXPECT_TRUE(pauses(true));
  EXPECT_EQ(SliceBytes(config.limits, taker.Progress(config.limits)),
            kSnapshotSliceBytes);
}

TEST(SnapshotTaker, IsDueAtRestOnlyAfterManyWritesHaveStopped) {
  NodeConfig config;
  config.raft.versions = raft::kNewestVersions;
  const raft::Time later(10'000'000);
  SnapshotTaker taker(0);
  taker.OnCommitted(raft::Time(0));
  taker.OnApplied(kSnapshotSoonestBytes / 4);
  EXPECT_FALSE(taker.IsDueAtRest(config, later));
  taker.OnApplied(1);
  taker.OnRead(later);
  EXPECT_TRUE(taker.IsDueAtRest(config, later));
  StateMachine state;
  taker.OnFailed(config.limits, &state);
  taker.OnCommitted(raft::Time(1));
  EXPECT_FALSE(taker.IsDueAtRest(config, later));
  taker.OnFinished();
  EXPECT_TRUE(taker.IsDueAtRest(config, later));
  taker.OnCommitted(raft::Time(9'000'000));
  EXPECT_FALSE(taker.IsDueAtRest(config, later));
}

TEST(SnapshotTaker, SyncsMustOutweighALargeSnapshot) {
  const Limits limits{.snapshot_syncs = 10};
  SnapshotTaker taker(100 * kSyncBytesMin);
  taker.OnApplied(1);
  taker.OnRecovered(99);
  EXPECT_FALSE(taker.IsDue(limits, raft::Time()));
  taker.OnSynced();
  EXPECT_TRUE(taker.IsDue(limits, raft::Time()));
  EXPECT_FALSE(taker.IsDue({.snapshot_syncs = 0}, raft::Time()));
}

TEST(SnapshotTaker, LeavesAGapUnlessWritesStop) {
  NodeConfig config{.limits = {.snapshot_gap_syncs = 1}};
  config.raft.versions = raft::kNewestVersions;
  SnapshotTaker taker(0);
  taker.OnSynced();
  EXPECT_FALSE(taker.IsInGap(config, raft::Time()));
  taker.OnFinished();
  EXPECT_TRUE(taker.IsInGap(config, raft::Time()));
  EXPECT_FALSE(taker.IsInGap(config, raft::Time(10'000'000)));
}

TEST(SnapshotPacing, SlicesSurgeOnlyIfTheLogIsLongAndTheSnapshotLags) {
  constexpr uint64_t kLarge = kSliceGrowthMax * kSnapshotSliceBytes;
  const Limits limits;
  SnapshotProgress progress{.bytes_applied = limits.snapshot_surge_bytes};
  EXPECT_EQ(SliceBytes(limits, progress), kLarge);
  ++progress.bytes_applied;
  EXPECT_GT(SliceBytes(limits, progress), kLarge);
  EXPECT_EQ(SliceBytes({.snapshot_surge_bytes = 0}, progress), kLarge);
  progress.bytes_taken = 8 * progress.bytes_applied;
  EXPECT_EQ(SliceBytes(limits, progress), kSnapshotSliceBytes);
}

TEST(SnapshotPacing, TheLogGrowsInStepWithASnapshotThatIsOutrun) {
  const Limits limits;
  SnapshotProgress progress{.bytes_applied = limits.snapshot_surge_bytes + 10};
  EXPECT_TRUE(IsOutrun(limits, progress, /*unused_memory=*/0));
  EXPECT_FALSE(IsOutrun(limits, progress, /*unused_memory=*/1000));
  EXPECT_FALSE(IsOutrun({.snapshot_surge_bytes = 0}, progress, 0));
  progress.bytes_taken = 80;
  EXPECT_FALSE(IsOutrun(limits, progress, 0));
}

TEST(BackupQueue, SkipsASnapshotThatIsOlderThanTheRequest) {
  Backups backups;
  Effects effects;
  ASSERT_TRUE(backups.Begin(ConnectionId(1), 1, raft::Index(5), {}, &effects));
  backups.OnSnapshot(raft::EntryId{raft::Index(4), raft::Term(1)}, &effects);
  EXPECT_TRUE(effects.empty());
  EXPECT_TRUE(backups.NeedSnapshot());
  backups.OnSnapshot(raft::EntryId{raft::Index(5), raft::Term(1)}, &effects);
  EXPECT_FALSE(backups.NeedSnapshot());
  ASSERT_EQ(effects.size(), 1U);
  EXPECT_TRUE(std::holds_alternative<raft::ReadSnapshot>(effects[0]));
}

TEST(AccessControl, BoundsTheAuditEventsOfATurn) {
  const StateMachine state;
  AccessControl access;
  for (size_t i = 0; i <= kAuditedMax; ++i) {
    access.Audit(state, ConnectionId(1), {.error = Error::kPermissionDenied});
  }
  for (size_t i = 0; i < kAuditedMax + 7; ++i) {
    access.Audit(state, ConnectionId(1), {.action = "drop"});
  }
  const auto events = access.TakeAudited();
  ASSERT_EQ(events.size(), 2 * kAuditedMax + 1);
  EXPECT_EQ(events[0].account, "anonymous");
  EXPECT_EQ(events[kAuditedMax].action, "drop");
  EXPECT_EQ(events.back().action, "omitted");
  EXPECT_EQ(events.back().count, 7U);
  EXPECT_TRUE(access.TakeAudited().empty());
}

TEST(AccessControl, ABurstOfRecordsLeavesRoomForAnAccountChange) {
  const StateMachine state;
  AccessControl access;
  for (size_t i = 0; i < 3 * kAuditedMax; ++i) {
    access.Audit(state, ConnectionId(1),
                 {.action = "record-put",
                  .registry = "r",
                  .key = "k",
                  .revision = Revision(i)});
  }
  access.Audit(state, ConnectionId(1), {.action = "account-create"});
  const auto events = access.TakeAudited();
  ASSERT_EQ(events.size(), kAuditedMax + 2);
  EXPECT_EQ(events[kAuditedMax].count, 2 * kAuditedMax);
  EXPECT_EQ(events[kAuditedMax].key, "");
  EXPECT_EQ(events[kAuditedMax].revision, Revision(kAuditedMax));
  EXPECT_EQ(events.back().action, "account-create");

  // The changes of two alternating clients cannot be merged.
  for (size_t i = 0; i < 3 * kAuditedMax; ++i) {
    access.Audit(state, ConnectionId(i % 2),
                 {.action = "record-put", .registry = "r"});
  }
  access.Audit(state, ConnectionId(1), {.action = "account-create"});
  EXPECT_EQ(access.TakeAudited().back().action, "account-create");
}

TEST(QuotaWindow, AWrongSecretSharesTheRateOfAnonymous) {
  const StateMachine state;
  Quotas quotas(raft::Config(), /*requests_per_second=*/1,
                /*sessions_per_account=*/0);
  EXPECT_TRUE(quotas.WithinRate(state, Revision(), raft::Time(0)));
  EXPECT_FALSE(quotas.WithinRate(state, std::nullopt, raft::Time(999'999)));
  EXPECT_TRUE(quotas.WithinRate(state, Revision(), raft::Time(1'000'000)));
}

}  // namespace
}  // namespace raregistry::registry

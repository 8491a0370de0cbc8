#include "tools/ctl/backup_pacer.h"

#include <random>

#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

TEST(BackupPacerTest, PausesExactlyWhileTheNodeHasOtherWork) {
  std::mt19937 random(1);
  BackupPacer pacer;
  BackupPacer::Activity node;
  raft::Time now;
  raft::Time busy_at;
  int unpaced = 0;
  for (int piece = 0; piece < 10'000; ++piece) {
    if (random() % 50 == 0) {
      ++(random() % 2 == 0 ? node.applied : node.reads);
      busy_at = now;
    }
    if (pacer.NeedsStatus(now)) pacer.OnStatus(now, node);
    ++node.reads;
    const raft::Duration pause = pacer.OnPiece(raft::Millis(1));
    const bool paused = pause > raft::Duration(0);
    ASSERT_TRUE(paused ? now - busy_at < raft::Millis(250)
                       : now - busy_at >= raft::Millis(100));
    unpaced += paused ? 0 : 1;
    now = now + raft::Millis(1) + pause;
  }
  EXPECT_GT(unpaced, 1000);
}

TEST(BackupPacerTest, ASlowLinkAddsAtMostOnePausePerPiece) {
  for (const int millis : {20, 50, 120, 1000}) {
    const raft::Duration round_trip = raft::Millis(millis);
    BackupPacer pacer;
    BackupPacer::Activity node;
    raft::Time now;
    for (int piece = 0; piece < 100; ++piece) {
      const raft::Time received = now + round_trip;
      ++node.reads;
      now = received + pacer.OnPiece(round_trip);
      if (pacer.NeedsStatus(now)) {
        now = now + round_trip;
        pacer.OnStatus(now, node);
      }
      ASSERT_LE(now - received, raft::Millis(20)) << millis;
    }
    pacer.OnPiece(raft::Millis(1));
    EXPECT_TRUE(pacer.NeedsStatus(now));
  }
}

TEST(BackupPacerTest, PausesWithoutAStatus) {
  BackupPacer pacer;
  pacer.OnStatus(raft::Time(0), std::nullopt);
  pacer.OnStatus(raft::Time(1'000'000), std::nullopt);
  EXPECT_EQ(pacer.OnPiece(raft::Millis(500)), raft::Millis(20));
}

}  // namespace

}  // namespace raregistry::tools::registryctl

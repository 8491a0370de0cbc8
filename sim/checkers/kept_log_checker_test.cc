#include "sim/checkers/kept_log_checker.h"

#include <cstdint>
#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "registry/protocol/members.h"

namespace raregistry::sim {
namespace {

// Checks a node of release 1.8 that boots with a snapshot at index 100 and the
// log after `base`. Ten entries make up a quarter of its snapshot_bytes.
std::string WhyWrongBehind(uint64_t base) {
  registry::NodeConfig config;
  config.raft.behavior = raft::Behavior(raft::Release::k1_8);
  config.raft.self = raft::NodeId{1, 1};
  config.raft.members = registry::FirstMembers({{config.raft.self, "p", "c"}});
  config.limits.snapshot_bytes = 40 * raft::kEntryOverheadBytes;
  const raft::Term term(1);
  const raft::Index snapshot(100);
  raft::Restored restored{.term = term,
                          .base = {raft::Index(base), term},
                          .snapshot = {snapshot, term}};
  registry::LoadedState loaded(config.limits.leases_per_check);
  for (raft::Index i(1); i <= snapshot; ++i) {
    const raft::Entry entry{i, term, raft::EntryKind::kNoop};
    loaded.state.Apply(entry);
    if (i.value() > base) restored.log.push_back(entry);
  }
  const registry::Node node(config, std::move(restored), std::move(loaded),
                            raft::Time(1));
  return WhyWrongLogIsKept(node, snapshot);
}

TEST(KeptLogCheckerTest, RefusesMuchLogThatTheSnapshotCovers) {
  EXPECT_EQ(WhyWrongBehind(100), "");
  EXPECT_EQ(WhyWrongBehind(89), "");
  EXPECT_NE(WhyWrongBehind(88), "");
}

}  // namespace
}  // namespace raregistry::sim

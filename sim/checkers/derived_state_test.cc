#include "sim/checkers/derived_state.h"

#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "registry/protocol/members.h"
#include "registry/wire/command_codec.h"

namespace raregistry::sim {
namespace {

raft::Entry SessionOpening(const std::string& nonce) {
  return {.index = raft::Index(1),
          .term = raft::Term(1),
          .kind = raft::EntryKind::kCommand,
          .payload = raft::Bytes(registry::EncodeCommand(
              {.operation = registry::OpenSession{
                   nonce, raft::Millis(std::ssize(nonce) * 500)}}))};
}

// A node that has loaded a snapshot of that entry.
registry::Node NodeAfter(const raft::Entry& entry, bool has_lease,
                         raft::Version version = raft::kFirstVersion) {
  registry::NodeConfig config;
  config.raft.self = {1, 1};
  config.raft.members = registry::FirstMembers({{{1, 1}, "peer", "client"}});
  registry::LoadedState loaded(1);
  loaded.state.Apply(entry);
  for (const auto& opened : loaded.state.TakeSessionChanges()) {
    if (has_lease) loaded.leases.Add(opened.session, opened.ttl, raft::Time());
  }
  const raft::EntryId last{entry.index, entry.term};
  return {
      config,
      {.term = entry.term, .base = last, .snapshot = last, .version = version},
      std::move(loaded),
      raft::Time()};
}

class DerivedStateTest : public testing::Test {
 protected:
  DerivedStateTest() {
    violations_.CountJudgmentsIn(&judgments_);
    derived_.OnCommitted(committed_);
  }

  const raft::Entry committed_ = SessionOpening("the-first-nonce");
  JudgmentCounts judgments_;
  Violations violations_;
  LoggedEntries logged_;
  DerivedState derived_{1, &violations_, &logged_};
};

TEST_F(DerivedStateTest, AcceptsANodeThatLoadedTheCommittedState) {
  const registry::Node node = NodeAfter(committed_, /*has_lease=*/true);
  EXPECT_EQ(derived_.OnBoot(0, node), "");
  EXPECT_EQ(judgments_["derived_state"], 1U);
  EXPECT_EQ(derived_.OnTurnEnd(0, node), "");
  EXPECT_GT(judgments_["derived_state"], 1U);
}

TEST_F(DerivedStateTest, FindsASessionWithoutItsLease) {
  EXPECT_EQ(derived_.OnBoot(0, NodeAfter(committed_, /*has_lease=*/false)),
            "its lease of session 1 is missing");
}

TEST_F(DerivedStateTest, FindsAVersionThatNoEntryHasSet) {
  EXPECT_EQ(derived_.OnBoot(
                0, NodeAfter(committed_, /*has_lease=*/true, raft::Version(2))),
            "its Raft log contradicts it about the cluster version; that log "
            "ends at index 1");
}

TEST_F(DerivedStateTest, ComparesTheInitialMembers) {
  const registry::Node node = NodeAfter(committed_, /*has_lease=*/true);
  derived_.SetInitialMembers(node.raft().members());
  EXPECT_EQ(derived_.OnBoot(0, node), "");
  derived_.SetInitialMembers(
      registry::FirstMembers({{{2, 1}, "peer", "client"}}));
  EXPECT_EQ(derived_.OnBoot(0, node),
            "its Raft log contradicts it about the members; that log ends at "
            "index 1");
}

TEST_F(DerivedStateTest, AsksAFollowerThatNoClientAsks) {
  const registry::Node node =
      NodeAfter(SessionOpening("a-much-longer-nonce"), /*has_lease=*/true);
  EXPECT_EQ(derived_.OnBoot(0, node), "");
  EXPECT_TRUE(derived_.OnTurnEnd(0, node).starts_with(
      "at index 1, it answers Sessions"));
}

}  // namespace
}  // namespace raregistry::sim

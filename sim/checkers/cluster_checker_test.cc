// Tests ClusterChecker on real nodes, with the test controlling when messages
// arrive. The schedules are legal, although they seem to break a rule.
#include "sim/checkers/cluster_checker.h"

#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "raft/io/message.h"
#include "raft/raft.h"
#include "registry/node/node.h"
#include "registry/protocol/members.h"
#include "registry/wire/command_codec.h"

namespace raregistry::sim {
namespace {

constexpr uint32_t kNodes = 5;
constexpr uint32_t kNobody = kNodes;
// Longer than any election timeout.
constexpr int64_t kSilenceUs = 1'000'000;

using Group = std::set<uint32_t>;

class ClusterCheckerTest : public testing::Test {
 protected:
  ClusterCheckerTest() {
    registry::NodeConfig config;
    config.cluster = raft::ClusterId(7);
    config.raft.boot = 1;
    std::vector<registry::MemberStatus> members;
    for (uint32_t i = 0; i < kNodes; ++i) {
      const std::string number = std::to_string(i);
      members.push_back({IdOf(i), "peer" + number, "client" + number});
    }
    config.raft.members = registry::FirstMembers(members);
    nodes_.reserve(kNodes);  // the checker keeps pointers to them
    for (uint32_t i = 0; i < kNodes; ++i) {
      config.raft.self = IdOf(i);
      nodes_.emplace_back(config, raft::Restored{}, raft::Time(now_us_));
      checker_.OnBoot(i, nodes_.back());
    }
  }

  static raft::NodeId IdOf(uint32_t node) {
    return {static_cast<uint8_t>(node + 1), 1};
  }
  const raft::Raft& raft(uint32_t node) const { return nodes_[node].raft(); }

  // One event, and the end of its turn; the disk is done at once.
  void Step(uint32_t node, const registry::Event& event) {
    std::deque<registry::Event> events = {event, raft::Flush{}};
    for (; !events.empty(); events.pop_front()) {
      registry::Effects effects;
      nodes_[node].Step(events.front(), &effects);
      checker_.OnStep(node, Instant(now_us_), nodes_[node], events.front(),
                      effects);
      for (const registry::Effect& effect : effects) {
        if (const auto* persist = std::get_if<raft::Persist>(&effect)) {
          events.push_back(raft::PersistDone{persist->token});
          events.push_back(raft::Flush{});
        } else if (const auto* send = std::get_if<raft::Send>(&effect)) {
          Post({node, send->to.slot - uint32_t{1}, send->message});
        }
      }
    }
  }

  // Delivers messages within `group` until none are left. Messages to other
  // nodes are lost.
  void Talk(const Group& group) {
    while (!mail_.empty()) {
      const Packet packet = std::move(mail_.front());
      mail_.pop_front();
      if (group.contains(packet.from) && group.contains(packet.to)) {
        Step(packet.to, raft::Receive{IdOf(packet.from), packet.message});
      }
    }
  }

  // Advances time for `group` without delivering messages, and lets `candidate`
  // request votes first.
  void Stand(uint32_t candidate, const Group& group) {
    now_us_ += kSilenceUs;
    for (const uint32_t node : group) {
      if (node != candidate) Step(node, raft::Tick{raft::Time(now_us_)});
    }
    mail_.clear();
    Step(candidate, raft::Tick{raft::Time(now_us_)});
    Talk(group);
  }

  // The votes for `candidate` are late from now on.
  void DelayVotesFor(uint32_t candidate) { waits_for_votes_ = candidate; }
  void DeliverLateVotes() {
    waits_for_votes_ = kNobody;
    for (const Packet& vote : std::exchange(late_, {})) {
      Step(vote.to, raft::Receive{IdOf(vote.from), vote.message});
    }
  }

  void Write(uint32_t leader) {
    const registry::Command open{
        .operation = registry::OpenSession{"a-nonce-that-is-long-enough",
                                           raft::Duration(0)}};
    Step(leader,
         registry::ClientReceived{registry::ConnectionId(1),
                                  {1, registry::CommandRequest{raft::Bytes(
                                          registry::EncodeCommand(open))}}});
  }

  Violations violations_;
  ClusterChecker checker_{kNodes, &violations_, nullptr};

 private:
  struct Packet {
    uint32_t from;
    uint32_t to;
    raft::Message message;
  };
  void Post(Packet packet) {
    const auto* vote = std::get_if<raft::VoteReply>(&packet.message);
    const bool late = vote != nullptr && vote->granted && !vote->pre_vote &&
                      packet.to == waits_for_votes_;
    (late ? late_ : mail_).push_back(std::move(packet));
  }

  int64_t now_us_ = 1'000'000;
  std::vector<registry::Node> nodes_;
  std::deque<Packet> mail_;
  std::deque<Packet> late_;
  uint32_t waits_for_votes_ = kNobody;
};

// An entry is committed without counting n3's copy. n3 then follows the leader
// of an older term, which lacks the entry:
//   1. n1 leads t1, and replicates entry 2 only to n3.
//   2. n5 is a candidate in t2. n2 and n4 vote for it, but the votes are
//      delayed.
//   3. n1 wins t3 with the votes of n2 and n4, and commits entry 2 with them.
//   4. The delayed votes arrive, and n5 leads t2. n3 knows no later term, and
//      follows n5.
TEST_F(ClusterCheckerTest, AnUncountedMemberMayDropACommittedEntry) {
  Stand(0, {0, 1, 2, 3, 4});
  ASSERT_EQ(raft(0).role(), raft::Role::kLeader);
  Write(0);
  Talk({0, 2});
  const raft::EntryId written = {raft(2).last_index(), raft::Term(1)};
  ASSERT_EQ(written.index, raft::Index(2));

  DelayVotesFor(4);
  Stand(4, {1, 3, 4});
  ASSERT_EQ(raft(4).role(), raft::Role::kCandidate);
  // n1 steps down, and a refusal tells it the term that the others have
  // reached.
  for (int i = 0; i < 4 && raft(0).term() <= raft(4).term(); ++i) {
    Stand(0, {0, 1, 3});
  }
  ASSERT_EQ(raft(0).role(), raft::Role::kLeader);
  ASSERT_GT(raft(0).term(), raft(4).term());
  ASSERT_GE(checker_.committed(), written.index);

  DeliverLateVotes();
  ASSERT_EQ(raft(4).role(), raft::Role::kLeader);
  Talk({2, 4});
  EXPECT_EQ(raft(2).TermAt(written.index), raft(4).term());
  for (const Violation& violation : violations_.list()) {
    ADD_FAILURE() << violation.checker << ": " << violation.text;
  }
}

TEST_F(ClusterCheckerTest, TheJumpOfARecoveryIsNotCountedAsEntries) {
  Stand(0, {0, 1, 2});
  Write(0);
  Talk({0, 1, 2});
  ASSERT_EQ(checker_.entries_committed(), 2U);
  for (const uint64_t index : {1'000U, 2'000U}) {
    registry::StateMachine state;
    for (uint64_t i = 1; i <= index; ++i) state.ApplyNoop(raft::Index(i));
    checker_.Restart(std::move(state), raft::Term(2));
    EXPECT_EQ(checker_.committed(), raft::Index(index));
    EXPECT_EQ(checker_.entries_committed(), 2U);
  }
}

}  // namespace
}  // namespace raregistry::sim

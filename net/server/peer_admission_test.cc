// Properties of the admission to the peer port, in seeded random situations.
#include "net/server/peer_admission.h"

#include <cstdint>
#include <map>
#include <random>
#include <set>
#include <string>

#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

constexpr char kPeerName[] = "spiffe://example.org/node";

struct Situation {
  explicit Situation(uint64_t seed) {
    std::mt19937_64 random(seed);
    const auto host = [&] { return "host" + std::to_string(random() % 8); };
    const auto node = [&] {
      return raft::NodeId{
          .slot = static_cast<uint8_t>(1 + random() % 5),
          .incarnation = static_cast<uint32_t>(1 + random() % 2)};
    };
    for (uint64_t i = random() % 4; i > 0; --i) {
      view.member_hosts[node()] = host();
    }
    for (uint64_t i = 1 + random() % 2; i > 0; --i) {
      view.configured_hosts.push_back(host());
    }
    if (random() % 2 == 0) view.leader = node();
    if (random() % 4 == 0) view.peer_name = kPeerName;
    claim = {.node = node(),
             .host = host(),
             .certifies = [this](const std::string& name) {
               return names.contains(name);
             }};
    if (random() % 2 == 0) names.insert(claim.host);
    if (random() % 2 == 0) names.insert(kPeerName);
    for (uint64_t i = random() % 3; i > 0; --i) names.insert(host());
  }

  bool IsMember() const { return view.member_hosts.contains(claim.node); }
  bool HasKnownHost() const {
    std::set<std::string> known(view.configured_hosts.begin(),
                                view.configured_hosts.end());
    for (const auto& [node, host] : view.member_hosts) known.insert(host);
    return std::erase_if(known, claim.certifies) > 0;
  }

  ClusterView view;
  PeerClaim claim;
  std::set<std::string> names;  // in the certificate
};

TEST(PeerAdmissionTest, AMovedMemberProvesTheHostThatIsListedForItsNumber) {
  const ClusterView view{.member_hosts = {{{2, 3}, "old2"}},
                         .configured_hosts = {"new1", "new2"},
                         .listed_hosts = {{1, "new1"}, {2, "new2"}}};
  for (const std::string host : {"old2", "new2", "new1", "other"}) {
    const PeerClaim claim{
        .node = {2, 3},
        .host = host,
        .certifies = [&host](const std::string& name) { return name == host; }};
    EXPECT_EQ(Admits(JudgeNewPeer(view, claim)), host.ends_with('2')) << host;
  }
}

TEST(PeerAdmissionTest, ANewPeerNeedsExactlyTheDocumentedProof) {
  std::map<PeerVerdict, int> seen;
  for (uint64_t seed = 0; seed < 20'000; ++seed) {
    const Situation s(seed);
    const PeerVerdict verdict = JudgeNewPeer(s.view, s.claim);
    ++seen[verdict];
    bool expected = s.names.contains(s.claim.host) &&
                    (s.HasKnownHost() || !s.view.leader.valid());
    if (s.IsMember()) {
      expected = s.names.contains(s.view.member_hosts.at(s.claim.node));
    }
    if (!s.view.peer_name.empty()) expected = s.names.contains(kPeerName);
    ASSERT_EQ(Admits(verdict), expected) << "seed " << seed;
    // Every admission without proof is marked, so that it can be withdrawn.
    ASSERT_EQ(verdict == PeerVerdict::kAdmitWithoutLeader,
              expected && s.view.peer_name.empty() && !s.HasKnownHost())
        << "seed " << seed;
  }
  EXPECT_EQ(seen.size(), 5U);
}

TEST(PeerAdmissionTest, OnlyAMemberOfAnEarlierClusterIsToldToStop) {
  const raft::FoundingId first(7);
  const raft::FoundingId second = RecoveredId(raft::DiskId(1), 100, first);
  const raft::FoundingId third = RecoveredId(raft::DiskId(2), 200, second);
  const auto is_told = [](raft::FoundingId own, raft::Introduction caller) {
    return IsOfReplacedCluster({.founding = own}, {.introduction = caller});
  };
  const raft::Stage member = raft::Stage::kMember;
  EXPECT_TRUE(is_told(second, {.stage = member, .cluster = first}));
  EXPECT_TRUE(is_told(third, {.stage = member, .cluster = second}));
  EXPECT_FALSE(is_told(first, {.stage = member}));
  EXPECT_FALSE(is_told(second, {.stage = member, .cluster = second}));
  EXPECT_FALSE(is_told(second, {.stage = member, .cluster = third}));
  EXPECT_FALSE(is_told(second, {.stage = raft::Stage::kJoiner}));
  EXPECT_FALSE(is_told(second, {.stage = member,
                                .cluster = first,
                                .refusal = raft::Refusal::kRunsTwice}));
}

TEST(PeerAdmissionTest, AnUnprovenPeerStaysOnlyWithoutALeaderOrAsTheLeader) {
  int kept_leaders = 0;
  for (uint64_t seed = 0; seed < 20'000; ++seed) {
    const Situation s(seed);
    const bool is_leader = s.view.peer_name.empty() && !s.IsMember() &&
                           s.claim.node == s.view.leader &&
                           s.names.contains(s.claim.host);
    const PeerVerdict fresh = JudgeNewPeer(s.view, s.claim);
    const PeerVerdict open =
        JudgeOpenPeer(s.view, s.claim, PeerVerdict::kAdmitWithoutLeader);
    ASSERT_EQ(Admits(open), Admits(fresh) || is_leader) << "seed " << seed;
    ASSERT_EQ(open == PeerVerdict::kAdmit, fresh == PeerVerdict::kAdmit)
        << "seed " << seed;
    kept_leaders += Admits(open) && !Admits(fresh) ? 1 : 0;
  }
  EXPECT_GT(kept_leaders, 0);
}

TEST(PeerAdmissionTest,
     AProvenPeerStaysUnlessItsCertificateLacksARequiredName) {
  for (uint64_t seed = 0; seed < 20'000; ++seed) {
    const Situation s(seed);
    const std::string& required = s.view.peer_name.empty()
                                      ? HostOfPeer(s.view, s.claim)
                                      : s.view.peer_name;
    const PeerVerdict open =
        JudgeOpenPeer(s.view, s.claim, PeerVerdict::kAdmit);
    ASSERT_EQ(open == PeerVerdict::kAdmit, s.names.contains(required))
        << "seed " << seed;
    ASSERT_NE(open, PeerVerdict::kAdmitWithoutLeader) << "seed " << seed;
  }
}

}  // namespace
}  // namespace raregistry::net

// Tests a verdict that covers topics on several hosts.
#include "registry/actors/majority_guard.h"

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "registry/actors/subscriptions.h"

namespace raregistry::registry {
namespace {

// Each key is held by a host whose address is that key. No voter is missing.
class SharedVerdictTest : public testing::Test {
 protected:
  // Responds to the cluster's requests, and returns the polls that were sent.
  std::vector<SendActorRequest> Settle() {
    std::vector<SendActorRequest> polls;
    for (subscriptions_.Settle(&env_); !env_.effects.empty();
         subscriptions_.Settle(&env_)) {
      for (const ActorEffect& effect : std::exchange(env_.effects, {})) {
        if (const auto* request = std::get_if<ClusterRequest>(&effect)) {
          Respond(*request);
        } else if (const auto* link = std::get_if<SetActorLink>(&effect)) {
          subscriptions_.polls().OnLink(HostOpened{link->address}, &env_);
        } else if (const auto* poll = std::get_if<SendActorRequest>(&effect)) {
          polls.push_back(*poll);
        }
      }
    }
    return polls;
  }
  void Respond(const ClusterRequest& request) {
    const auto* read = std::get_if<ReadOperation>(&request.body);
    if (request.tag.purpose == RequestTag::Purpose::kGuardMajority) {
      const raft::NodeId node{1};
      const StatusReply status{.node = node, .members = {{node}}};
      return subscriptions_.OnGuardResponse(
          {request.tag, read == nullptr ? CallResult(status) : ReadReply{}},
          &env_);
    }
    const std::string& key = std::get<Lookup>(*read).key;
    const Pid actor{SessionId(key.size()), kFirstActorProcess + 1};
    const ReadReply found{
        .registrations = {{actor, std::string(kActorValue), Revision(7)}},
        .hosts = {{actor.session, key}}};
    subscriptions_.polls().OnResponse({request.tag, found}, &env_);
  }

  ActorEnvironment env_;
  Subscriptions subscriptions_;
};

TEST_F(SharedVerdictTest, TheSecondHostFollowsTheFirstResponse) {
  for (const std::string key : {"a", "bb"}) {
    subscriptions_.Add({.subscription = SubscriptionId(key.size()),
                        .type = "rooms",
                        .key = key,
                        .method = "get",
                        .host_crashes_max = 1,
                        .after_crash = true},
                       &env_);
  }
  const std::vector<SendActorRequest> first = Settle();
  ASSERT_EQ(first.size(), 1U);
  subscriptions_.polls().OnLink(
      MessageAnswered{first[0].address, MessageId(first[0].request.id),
                      CallOutcome::kReplied, "x"},
      &env_);
  subscriptions_.Settle(&env_);
  subscriptions_.Remove(SubscriptionId(first[0].address.size()), &env_);
  env_.now = env_.now + raft::Millis(100);
  subscriptions_.OnTick(&env_);
  const std::vector<SendActorRequest> second = Settle();
  ASSERT_EQ(second.size(), 1U);
  EXPECT_NE(second[0].address, first[0].address);
}

}  // namespace
}  // namespace raregistry::registry

// The properties of call_policy.h, over all inputs.
#include "net/tls/call_policy.h"

#include <vector>

#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

std::vector<CallPolicy> AllPolicies() {
  return {{false, false}, {false, true}, {true, false}, {true, true}};
}
std::vector<CallOrigin> AllOrigins() {
  return {{false, false}, {false, true}, {true, false}, {true, true}};
}

TEST(CallPolicyTest, OnlyAProgramWithoutTlsIsDialledInPlaintext) {
  for (const CallPolicy policy : AllPolicies()) {
    for (const CallRole role : {CallRole::kDirect, CallRole::kRelay}) {
      const TlsOptions options = OptionsForCalls("folder", policy, role);
      EXPECT_FALSE(RetriesInPlaintext(options, DialFailure::kOther));
      EXPECT_NE(RetriesInPlaintext(options, DialFailure::kNoTls),
                policy.mutual_tls);
    }
  }
}

TEST(CallPolicyTest, ARelayNeverMarksItsCallsAsDirect) {
  for (const CallPolicy policy : AllPolicies()) {
    EXPECT_FALSE(OptionsForCalls("f", policy, CallRole::kRelay).marks_direct);
    EXPECT_TRUE(OptionsForCalls("f", policy, CallRole::kDirect).marks_direct);
  }
}

TEST(CallPolicyTest, MutualTlsAdmitsNoPlaintextAndNoRelayWithoutConsent) {
  for (const CallPolicy policy : AllPolicies()) {
    if (!policy.mutual_tls) continue;
    const TlsOptions gate = OptionsForCalls("f", policy, CallRole::kDirect);
    EXPECT_EQ(gate.plaintext_from, PlaintextFrom::kNobody);
    EXPECT_TRUE(gate.both_certified);
    for (const CallOrigin origin : AllOrigins()) {
      if (!AdmitsCall(policy, origin)) continue;
      EXPECT_TRUE(origin.encrypted);
      EXPECT_TRUE(origin.identified || policy.accepts_relayed);
    }
  }
}

TEST(CallPolicyTest, NoPolicyRefusesMoreThanItSays) {
  for (const CallPolicy policy : AllPolicies()) {
    for (const CallOrigin origin : AllOrigins()) {
      if (AdmitsCall(policy, origin)) continue;
      EXPECT_TRUE(policy.mutual_tls);
      EXPECT_FALSE(origin.encrypted && origin.identified);
      EXPECT_FALSE(origin.encrypted && policy.accepts_relayed);
    }
  }
}

}  // namespace
}  // namespace raregistry::net

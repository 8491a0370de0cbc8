// Seeded properties of the pure decisions about secrets.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "net/http/access_checks.h"
#include "net/http/dial_pacer.h"
#include "net/http/eviction.h"
#include "net/http/secret_checks.h"

namespace raregistry::net {
namespace {

using registry::HttpRequestId;
using registry::Revision;

void ExpectValidEviction(const std::vector<ClientUse>& clients,
                         bool adds_unverified, raft::Time now) {
  const Eviction plan = PlanEviction(clients, adds_unverified, now);
  const std::set<size_t> closed(plan.close.begin(), plan.close.end());
  ASSERT_EQ(closed.size(), plan.close.size());
  size_t unverified = adds_unverified ? 1 : 0;
  std::optional<raft::Time> newest_displaced;
  raft::Time oldest_idle = raft::Time::Never();
  for (size_t i = 0; i < clients.size(); ++i) {
    const ClientUse& client = clients[i];
    const bool expired = now - client.last_used >= kClientIdleMax;
    if (client.busy || client.verified || expired) {
      ASSERT_EQ(closed.contains(i), !client.busy && expired);
    } else if (closed.contains(i)) {
      newest_displaced =
          std::max(newest_displaced, std::optional(client.last_used));
    } else {
      oldest_idle = std::min(oldest_idle, client.last_used);
    }
    if (!client.verified && !closed.contains(i)) ++unverified;
  }
  if (newest_displaced.has_value()) {
    ASSERT_LE(*newest_displaced, oldest_idle);
    ASSERT_GE(unverified, kUnverifiedClientsMax);
  }
  const bool too_many = unverified > kUnverifiedClientsMax;
  ASSERT_TRUE(!too_many || oldest_idle == raft::Time::Never());
  ASSERT_EQ(plan.has_room, !(adds_unverified && too_many));
}

TEST(EvictionTest, OnlyIdleUnverifiedClientsMakeRoomOldestFirst) {
  for (uint64_t seed = 0; seed < 2'000; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    const uint64_t verified = random() % 5;
    const uint64_t busy = random() % 5;
    std::vector<ClientUse> clients(random() % 200);
    for (ClientUse& client : clients) {
      client = {.verified = random() % 4 < verified,
                .busy = random() % 4 < busy,
                .last_used =
                    raft::Time() +
                    raft::Millis(static_cast<int64_t>(random() % 33) * 10'000)};
    }
    ASSERT_NO_FATAL_FAILURE(ExpectValidEviction(
        clients, random() % 2 == 0, raft::Time() + raft::Millis(320'000)));
  }
}

// Revision N creates the account with the secret "N". The node's copy lags
// behind `committed`, and reads take time or fail.
struct LaggingNode {
  struct Asked {
    uint64_t secret = 0;
    uint64_t committed = 0;
    raft::Time at;
  };

  void Apply() {
    auto accounts = std::make_shared<registry::Accounts>();
    for (uint64_t n = 1; n <= applied; ++n) {
      const std::string text = std::to_string(n);
      accounts->Add(Revision(n),
                    {.name = text, .secrets = {{Revision(n), text}}});
    }
    checks.SetAccounts(accounts, Revision(applied));
  }

  void Step(uint64_t choice, uint64_t amount) {
    if (choice == 0) {
      ++committed;
    } else if (choice == 1) {
      applied = std::min(committed, applied + amount);
      Apply();
    } else if (choice == 2) {
      const uint64_t secret = amount == 0 ? 1'000 : committed + 1;
      if (amount != 0) ++committed;
      asked[++last] = {secret, committed, now};
      checks.Confirm(last, std::to_string(secret), now);
    } else if (choice == 3 && read.has_value()) {
      checks.OnRead(amount == 0 ? std::nullopt : read);
      read.reset();
    } else {
      now = std::max(
          now,
          std::min(checks.NextDeadline(),
                   now + raft::Millis(static_cast<int64_t>(amount) * 200)));
    }
    checks.OnTime(now);
    if (checks.StartsRead(now)) {
      EXPECT_FALSE(read.has_value());
      read = Revision(committed);
    }
  }

  SecretChecks checks;
  uint64_t committed = 0;
  uint64_t applied = 0;
  std::optional<Revision> read;
  raft::Time now;
  HttpRequestId last;
  std::map<HttpRequestId, Asked> asked;
};

TEST(SecretChecksTest, ALaggingNodeNeverCallsAValidSecretWrong) {
  std::map<SecretStatus, int> seen;
  for (uint64_t seed = 0; seed < 300; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    LaggingNode node;
    for (int step = 0; step < 100 || node.checks.waiting(); ++step) {
      const uint64_t choice = step < 100 ? random() % 6 : 5;
      node.Step(choice, random() % 4);
      for (const auto& [request, status] : node.checks.TakeResults()) {
        const auto entry = node.asked.extract(request);
        ASSERT_FALSE(entry.empty());
        const LaggingNode::Asked& asked = entry.mapped();
        ++seen[status];
        ASSERT_LE(node.now, asked.at + kSecretCheckTimeout);
        ASSERT_EQ(status == SecretStatus::kAccount,
                  asked.secret <= node.applied);
        if (status == SecretStatus::kWrong) {
          ASSERT_GT(asked.secret, node.committed);
          ASSERT_GE(node.applied, asked.committed);
        } else if (status != SecretStatus::kAccount &&
                   node.now < asked.at + kSecretCheckTimeout) {
          // The read has confirmed that the cluster has no accounts.
          ASSERT_EQ(status, SecretStatus::kIgnored);
          ASSERT_EQ(asked.committed, 0U);
        }
      }
    }
    ASSERT_TRUE(node.asked.empty());
  }
  EXPECT_GT(seen[SecretStatus::kAccount], 0);
  EXPECT_GT(seen[SecretStatus::kWrong], 0);
  EXPECT_GT(seen[SecretStatus::kUnknown], 0);
}

TEST(DialPacerTest, ANewClientWaitsUntilADialEndsOrItIsDue) {
  const registry::LinkId link(1);
  const raft::Time now(1);
  DialPacer full;
  for (uint64_t client = 0; client < kPacedDialsMax; ++client) {
    ASSERT_TRUE(full.MayDial(now));
    full.OnAdmitted(now);
    full.OnStep(client, raft::Tick{}, {registry::OpenLink{link, "member"}});
  }
  EXPECT_FALSE(full.MayDial(now));
  EXPECT_TRUE(full.MayDial(now + kPacedDialAtLeastEvery));

  std::vector<DialPacer> ended(4, full);
  ended[0].OnStep(0, registry::LinkOpened{link}, {});
  ended[1].OnStep(1, registry::LinkClosed{link}, {});
  ended[2].OnStep(2, raft::Tick{}, {registry::CloseLink{link}});
  ended[3].OnClientClosed(3);
  for (const DialPacer& pacer : ended) EXPECT_TRUE(pacer.MayDial(now));
}

TEST(HostCheckTest, IgnoresAFinalDot) {
  const auto accepts = [](const char* listed, const char* host) {
    return !RefuseBrowser({listed}, {.host = host}, false, SecretStatus::kNone);
  };
  EXPECT_TRUE(accepts("a.example", "a.example.:7280"));
  EXPECT_TRUE(accepts("a.example.", "a.example"));
  EXPECT_FALSE(accepts("a.example", "b.example."));
}

TEST(HostCheckTest, OnlyTlsOrTheSecretOfAnAccountAllowsAnUnknownHost) {
  const auto status = [](bool encrypted, SecretStatus secret) {
    const auto refusal =
        RefuseBrowser({}, {.host = "other.example"}, encrypted, secret);
    return refusal.has_value() ? refusal->status : 200;
  };
  EXPECT_EQ(status(true, SecretStatus::kNone), 200);
  EXPECT_EQ(status(false, SecretStatus::kAccount), 200);
  EXPECT_EQ(status(false, SecretStatus::kNone), 421);
  EXPECT_EQ(status(false, SecretStatus::kIgnored), 421);
  EXPECT_EQ(status(false, SecretStatus::kWrong), 421);
  EXPECT_EQ(status(false, SecretStatus::kUnknown), 503);
}

}  // namespace
}  // namespace raregistry::net

#include "sim/scenario/accounts.h"

#include <utility>

#include "raft/base/digest.h"
#include "sim/scenario/certificates.h"
#include "sim/world/durations.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

using registry::Grant;
using registry::Operation;
using registry::Right;

constexpr uint64_t kAccounts = 3;
constexpr uint64_t kAdminSecrets = 4;

// Each account has one or two of three secrets.
std::string SecretText(uint64_t account, uint64_t which) {
  return "rr_" + std::to_string(account) + "-" + std::to_string(which);
}
std::string AdminText(uint64_t which) {
  return "rr_admin-" + std::to_string(which);
}

std::vector<Grant> DrawGrants(Draws* draws) {
  if (draws->Chance(500'000)) {  // the workload can continue
    return {{.right = draws->Chance(500'000) ? Right::kAdmin : Right::kWrite}};
  }
  std::vector<Grant> grants;
  for (uint64_t more = draws->Below(4); more > 0; --more) {
    Grant& grant = grants.emplace_back();
    grant.right = static_cast<Right>(1 + draws->Below(5));
    if (grant.right == Right::kCluster) continue;
    const std::string_view registries[] = {kUniqueRegistry, kDuplicateRegistry,
                                           kLocks, kPassing};
    grant.registry = registries[draws->Below(4)];
    const std::string_view prefixes[] = {"", "", "hot-", "hot-1", "lock-0"};
    grant.prefix = prefixes[draws->Below(5)];
  }
  return grants;
}

registry::ChangeAccount CreateCertified(std::vector<Grant> grants) {
  return {"certified", registry::CreateAccount{
                           .grants = std::move(grants),
                           .certificates = {std::string(kCertificateName)}}};
}

registry::ChangeAccount DrawCertifiedChange(Draws* draws) {
  registry::ChangeAccount change = CreateCertified(DrawGrants(draws));
  const uint64_t what = draws->Below(4);
  if (what == 0) change.what = registry::AllowAccount{DrawGrants(draws)};
  if (what == 1) change.what = registry::RemoveAccount{};
  return change;
}

registry::CallBody DrawChange(Draws* draws) {
  const uint64_t account = draws->Below(kAccounts);
  registry::ChangeAccount change{.account = "a" + std::to_string(account)};
  const std::string secret = HashOfSecret(SecretText(account, draws->Below(3)));
  const uint64_t what = draws->Below(100);
  if (what < 35) {
    change.what = registry::CreateAccount{DrawGrants(draws), secret};
  } else if (what < 60) {
    change.what = registry::AllowAccount{DrawGrants(draws)};
  } else if (what < 70) {
    change.what = registry::RenewSecret{secret};
  } else if (what < 80) {
    change.what = registry::RemoveAccount{};
  } else if (what < 92) {
    change.account = registry::kAnonymous;
    change.what = registry::AllowAccount{DrawGrants(draws)};
  } else if (what < 96) {
    change.account = registry::kAdministrator;
    change.what = registry::AllowAccount{DrawGrants(draws)};
    if (draws->Chance(600'000)) {
      change.what = registry::RenewSecret{
          HashOfSecret(AdminText(draws->Below(kAdminSecrets)))};
    }
  } else {
    return registry::ReadOperation(registry::ListAccounts{});
  }
  if (draws->Chance(150'000)) change = DrawCertifiedChange(draws);
  return Operation(std::move(change));
}

}  // namespace

std::string HashOfSecret(std::string_view secret) {
  std::string hash;
  raft::Digest digest;
  while (hash.size() < registry::kSecretHashBytes) {
    digest.AddText(secret);
    uint64_t word = digest.value();
    for (int i = 0; i < 8; ++i, word >>= 8) {
      hash.push_back(static_cast<char>(word & 0xff));
    }
  }
  return hash;
}

std::string ConfiguredSecret(uint64_t seed, uint32_t node, uint64_t life) {
  Draws draws(seed, ShapeKey::kSecretsOfNodes, node, life);
  return AdminText(draws.Chance(200'000) ? 1 : 0);
}

std::string SecretOfClient(uint64_t seed, uint32_t client, uint64_t life) {
  Draws draws(seed, ShapeKey::kSecretsOfClients, client, life);
  const uint64_t which = draws.Chance(200'000) ? 1 + draws.Below(2) : 0;
  if (client == 0) {
    return AdminText(draws.Chance(400'000) ? draws.Below(kAdminSecrets) : 0);
  }
  if (client % 4 == 3 || draws.Chance(100'000)) return "";
  if (draws.Chance(200'000)) return std::string(kCertificateInPlaceOfSecret);
  return SecretText(client % kAccounts, which);
}

std::vector<TimedOperation> DrawAccountChanges(uint64_t seed, uint32_t clients,
                                               int64_t last_us) {
  Draws gaps(seed, ShapeKey::kAccountChanges);
  const int64_t gap_us = gaps.Between(100, 800) * kMillisecond;
  std::vector<TimedOperation> all;
  // Initially, every account may run the workload.
  for (uint64_t account = 0; account < kAccounts; ++account) {
    all.push_back(
        {.at_us = 400 * kMillisecond + static_cast<int64_t>(account),
         .client = 0,
         .body = Operation(registry::ChangeAccount{
             "a" + std::to_string(account),
             registry::CreateAccount{{{.right = Right::kAdmin}},
                                     HashOfSecret(SecretText(account, 0))}})});
  }
  all.push_back(
      {.at_us = 400 * kMillisecond + static_cast<int64_t>(kAccounts),
       .client = 0,
       .body = Operation(CreateCertified({{.right = Right::kAdmin}}))});
  int64_t at_us = kSecond;
  for (uint64_t number = 1;; ++number) {
    Draws draws(seed, ShapeKey::kAccountChanges, number);
    at_us += 1 + draws.Exponential(gap_us);
    if (at_us >= last_us) return all;
    // Occasionally, a client tries a request without permission.
    const uint64_t other = draws.Below(clients);
    const bool by_other = draws.Chance(100'000);
    all.push_back({.at_us = at_us,
                   .client = by_other ? static_cast<uint32_t>(other) : 0,
                   .body = DrawChange(&draws)});
  }
}

}  // namespace raregistry::sim

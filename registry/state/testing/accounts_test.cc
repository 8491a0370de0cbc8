#include "registry/state/accounts.h"

#include <optional>

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

TEST(AccountsTest, NoIndexRemembersWhatWasRemovedOrReplaced) {
  Accounts accounts;
  accounts.Add(AccountId(1),
               {.name = "admin", .secrets = {{Revision(1), "a"}}});
  accounts.Add(AccountId(2), {.name = "orders",
                              .certificates = {"x", "y"},
                              .secrets = {{Revision(2), "b"}}});
  accounts.AddSecret(AccountId(2), {Revision(3), "c"});
  accounts.AddSecret(AccountId(2), {Revision(4), "d"});
  ASSERT_TRUE(accounts.IsTaken({.certificates = {"y"}}));
  accounts.Remove(AccountId(2));
  EXPECT_FALSE(accounts.IsTaken({.certificates = {"x", "y"}}));
  EXPECT_EQ(accounts.FindNamed("orders"), std::nullopt);
  for (const char* secret : {"b", "c", "d"}) {
    EXPECT_FALSE(accounts.IsTaken({.secret_sha256 = secret}));
  }
  for (const int by : {2, 3, 4}) {
    EXPECT_EQ(accounts.OwnerOf(Revision(by)), std::nullopt);
  }
}

}  // namespace
}  // namespace raregistry::registry

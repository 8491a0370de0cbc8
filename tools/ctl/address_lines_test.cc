#include "tools/ctl/address_lines.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

registry::ViewUpdate UpdateOf(const std::string& key, registry::Value value,
                              registry::Reason gone = registry::Reason::kNone) {
  registry::RegistrationChange change{.key = key, .gone = gone};
  change.registration.value = std::move(value);
  return {.changes = {change}};
}

TEST(AddressLines, HasEachAddressOnceUntilItsLastHolderHasGone) {
  AddressLines lines("server {}; # {host} {port}", "none");
  EXPECT_EQ(lines.Text(), "none\n");
  lines.Apply(UpdateOf("a", "web:80"));
  lines.Apply(UpdateOf("b", "web:80"));
  lines.Apply(UpdateOf("c", "[::1]:81"));
  lines.Apply(UpdateOf("a", "web:80", registry::Reason::kUnregistered));
  EXPECT_EQ(lines.Text(),
            "server [::1]:81; # [::1] 81\nserver web:80; # web 80\n");
  lines.Apply(UpdateOf("b", "web:82"));
  EXPECT_EQ(lines.Apply(UpdateOf("c", "draining")),
            std::vector<std::string>{"c"});
  EXPECT_EQ(lines.Text(), "server web:82; # web 82\n");
}

TEST(AddressLines, KeepsRecentlyExpiredAddressesWhileNoOtherIsListed) {
  using registry::Reason;
  AddressLines lines("{}", "", /*keeps_expired=*/true);
  const auto apply = [&](int64_t second, const std::string& host, Reason gone,
                         uint64_t revision = 1) {
    registry::ViewUpdate update = UpdateOf(host, host + ":1", gone);
    update.changes[0].registration.revision = registry::Revision(revision);
    lines.Apply(update, raft::Time() + raft::Millis(1'000 * second));
    return lines.Text();
  };
  for (const char* host : {"a", "b", "c", "d", "e", "f", "g"}) {
    apply(0, host, Reason::kNone);
  }
  apply(1, "a", Reason::kLeaseRanOut);
  apply(70, "b", Reason::kLeaseRanOut);
  apply(70, "c", Reason::kSessionEnded);
  apply(70, "d", Reason::kUnknown);
  // The successor of a crashed instance starts and stops.
  apply(70, "e", Reason::kNone, 2);
  apply(71, "e", Reason::kUnregistered, 2);
  apply(72, "e", Reason::kLeaseRanOut);
  EXPECT_EQ(apply(73, "f", Reason::kLeaseRanOut), "g:1\n");
  EXPECT_EQ(apply(74, "g", Reason::kLeaseRanOut), "b:1\nf:1\ng:1\n");
  EXPECT_EQ(apply(75, "f", Reason::kNone, 3), "f:1\n");
  EXPECT_EQ(apply(76, "f", Reason::kUnregistered, 3), "");
  apply(77, "a", Reason::kNone, 4);
  EXPECT_EQ(apply(90, "a", Reason::kLeaseRanOut, 4), "a:1\nb:1\ng:1\n");
}

TEST(AddressLines, SkipsWhatIsNotAPlainAddress) {
  AddressLines lines("{}", "");
  for (const std::string value :
       {"",         "web",           ":80",
        "web:",     "web:0",         "web:65536",
        "web:80;",  "web:+80",       "a;}include:80",
        "a b:80",   "web:80\n",      "a\nb:80",
        "$(id):80", "-x:80",         "unix:80",
        "a..b:80",  "999.1.1.1:80",  "7:80",
        "::1:80",   "[::1;]:80",     "[web]:80",
        "{}:80",    "http://web:80", "w\xc3\xa9:80"}) {
    EXPECT_EQ(lines.Apply(UpdateOf("k", value)).size(), 1U) << value;
  }
  EXPECT_EQ(lines.Apply(UpdateOf("k", std::string("[::1\0;]:80", 10))).size(),
            1U);
  EXPECT_EQ(lines.Apply(UpdateOf("k", int64_t{80})).size(), 1U);
  EXPECT_EQ(lines.Text(), "");
}

}  // namespace
}  // namespace raregistry::tools::registryctl

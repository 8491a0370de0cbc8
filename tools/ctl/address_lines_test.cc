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

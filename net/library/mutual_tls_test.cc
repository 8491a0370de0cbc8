// Programs that require mutual TLS for their calls.
#include <raregistry/client.h>

#include <cstdlib>
#include <string>

#include "gtest/gtest.h"
#include "net/tls/certificates_for_tests.h"

namespace raregistry {
namespace {

class MutualTlsTest : public testing::Test {
 protected:
  Options With(const std::string& name, const net::IssuedForTests& issued,
               const std::string& revoked = "") {
    const std::string test =
        testing::UnitTest::GetInstance()->current_test_info()->name();
    const std::string folder = testing::TempDir() + "/" + test + "-" + name;
    net::WriteDirectoryForTests(folder, issued, authority_.certificate(),
                                revoked);
    return {.endpoints = "memory:mutual", .tls = folder, .mutual_tls = true};
  }

  static void ExpectInvalid(const Options& options, const std::string& cause) {
    Client client(options);
    const Error error = client.Unique("r").Call("k", "").error();
    EXPECT_EQ(error.code, Code::kInvalid) << error;
    EXPECT_NE(error.message.find(cause), std::string::npos) << error;
  }

  net::AuthorityForTests authority_{"programs"};
};

TEST_F(MutualTlsTest, AServerSeesTheNamesOfEachCaller) {
  const auto names_of = [](const Message& message) {
    std::string all;
    for (const std::string& name : message.caller_names) all += name + ";";
    return all;
  };
  Client server(With("server", authority_.Issue({"server.example"})));
  const Held now = server.Unique("r").Start("now", names_of);
  const Held later = server.Unique("r").Start(
      "later", [names_of](const Message& message, const Reply& reply) {
        reply(names_of(message));
      });
  ASSERT_TRUE(now) << now.error();
  ASSERT_TRUE(later) << later.error();
  Client ann(With("ann", authority_.Issue({"spiffe://x/ann", "10.0.0.7"})));
  Client bob(With("bob", authority_.Issue({"bob.example"})));
  for (const char* key : {"now", "later"}) {
    EXPECT_EQ(*ann.Unique("r").Call(key, ""), "spiffe://x/ann;10.0.0.7;");
    EXPECT_EQ(*bob.Unique("r").Call(key, ""), "bob.example;");
    EXPECT_EQ(*server.Unique("r").Call(key, ""), "server.example;");
  }
}

TEST_F(MutualTlsTest, AnUnusableCertificateIsAnErrorWithItsCause) {
  ExpectInvalid({.endpoints = "memory:mutual", .mutual_tls = true},
                "no certificate directory is set");
  ExpectInvalid(With("none", {}), "tls.crt: is missing");
  ExpectInvalid(With("expired", authority_.Issue({"a"}, -7200, -3600)),
                "expired");
  const net::IssuedForTests revoked = authority_.Issue({"a"});
  ExpectInvalid(With("revoked", revoked, authority_.Revoke({revoked.number})),
                "revoked");
  ExpectInvalid(With("foreign", net::AuthorityForTests("other").Issue({"a"})),
                "no CA in ");
}

TEST_F(MutualTlsTest, AMisspelledVariableIsAnError) {
  setenv("RAREGISTRY_MUTUAL_TLS", "requird", 1);
  ExpectInvalid({.endpoints = "memory:mutual"},
                "RAREGISTRY_MUTUAL_TLS must be 1 or 0");
  unsetenv("RAREGISTRY_MUTUAL_TLS");
}

}  // namespace
}  // namespace raregistry

// The routes of /v1/records against the state machine.
#include <string>
#include <variant>

#include "gtest/gtest.h"
#include "registry/http_api/reads_test_cluster.h"
#include "registry/http_api/routes.h"

namespace raregistry::registry {
namespace {

class RecordRoutesTest : public testing::Test {
 protected:
  RecordRoutesTest() { Do(CreateRegistry{"r", RegistryKind::kUnique}); }

  CommandReply Do(const Operation& operation) {
    return cluster_.Do(session_, operation);
  }
  // Returns the parameters with which the holder of r/k writes.
  std::string Hold(const std::string& value = "") {
    const CommandReply reply = Do(ActFor{.nonce = "the-holder",
                                         .ttl = raft::Millis(10'000),
                                         .what = Register{"r", "k", value}});
    return "?session=the-holder&token=" +
           std::to_string(reply.revision.value());
  }
  bool Held() const {
    return cluster_.state().Read(Lookup{"r", "k"}).error == Error::kOk;
  }

  // Returns the status, and keeps the body.
  int Ask(const std::string& method, const std::string& target,
          const std::string& body = "") {
    HttpRoute route = RouteOf({.method = method, .body = body},
                              *ParseTarget("/v1/records/" + target), nullptr,
                              &knowledge_, {});
    while (route.index() == 0) {
      HttpExchange& exchange = *std::get<0>(route);
      if (auto response = exchange.Take(Execute(exchange.next()), {})) {
        route = *response;
      }
    }
    body_ = std::get<HttpResponse>(route).body;
    return std::get<HttpResponse>(route).status;
  }
  CallResult Execute(const CallBody& call) {
    const auto* operation = std::get_if<Operation>(&call);
    if (operation == nullptr) {
      return cluster_.Read(0, std::get<ReadRequest>(call));
    }
    return Do(*operation);
  }
  std::string Stored() {
    Ask("GET", "r/k?output=value");
    return body_;
  }
  bool Said(const std::string& text) const {
    return body_.find(text) != body_.npos;
  }

  reads_test::TestCluster cluster_;
  NodeKnowledge knowledge_;
  SessionId session_ = cluster_.Open();
  std::string body_;
};

TEST_F(RecordRoutesTest, StoresAnyBytes) {
  const std::string bytes("\xff\0\n", 3);
  EXPECT_EQ(Ask("PUT", "r/k", bytes), 200);
  EXPECT_EQ(Stored(), bytes);
  EXPECT_EQ(Ask("GET", "r/k"), 200);
  EXPECT_TRUE(Said(R"("value":{"base64":"/wAK"})")) << body_;
  EXPECT_EQ(Ask("DELETE", "r/k"), 200);
  EXPECT_EQ(Ask("DELETE", "r/k"), 200);
  EXPECT_EQ(Ask("GET", "r/k"), 404);
  EXPECT_TRUE(Said("the record does not exist"));
}

TEST_F(RecordRoutesTest, TheNextPageKeepsTheParameters) {
  for (const char* name : {"r/a%26", "r/ab", "r/b"}) Ask("PUT", name, "v");
  const std::string next = "r?after=a%26&prefix=a&limit=1&keys_only";
  EXPECT_EQ(Ask("GET", "r?prefix=a&limit=1&keys_only"), 200);
  EXPECT_TRUE(Said(next) && !Said("value")) << body_;
  EXPECT_EQ(Ask("GET", next), 200);
  EXPECT_TRUE(Said(R"("key":"ab")") && Said(R"("next":null)")) << body_;
  EXPECT_EQ(Ask("GET", "r?limit=1&max_age=2s"), 200);
  EXPECT_TRUE(Said("&max_age=2000000us&at_least=6")) << body_;
}

TEST_F(RecordRoutesTest, OnlyTheCurrentHolderWrites) {
  const std::string first = Hold();
  EXPECT_EQ(Ask("PUT", "r/k" + first, "first"), 200);
  EXPECT_EQ(Ask("PUT", "r/k", "operator"), 409);
  EXPECT_TRUE(Said("`force`"));
  EXPECT_EQ(Ask("PUT", "r/k?force", "forced"), 200);
  EXPECT_TRUE(Said(R"("released":true)"));
  Hold();
  EXPECT_EQ(Ask("PUT", "r/k" + first, "stale"), 409);
  EXPECT_EQ(Stored(), "forced");
}

TEST_F(RecordRoutesTest, ADelayedSaveDoesNotOverwriteANewerOne) {
  const std::string target = "r/k" + Hold() + "&sequence=";
  EXPECT_EQ(Ask("PUT", target + "2", "new"), 200);
  const std::string response = body_;
  EXPECT_EQ(Ask("PUT", target + "2", "new"), 200);
  EXPECT_EQ(body_, response);
  EXPECT_EQ(Ask("PUT", target + "1", "old"), 409);
  EXPECT_EQ(Stored(), "new");
}

TEST_F(RecordRoutesTest, AnInvalidRequestReleasesNothing) {
  EXPECT_EQ(Ask("PUT", "r/k" + Hold() + "&force", "v"), 400);
  for (const char* query : {"token=1", "session=the-holder", "sequence=1"}) {
    EXPECT_EQ(Ask("PUT", std::string("r/k?") + query, "v"), 400) << query;
  }
  EXPECT_EQ(Ask("PUT", "r/k?force", ""), 400);
  EXPECT_EQ(Ask("PUT", "r/k?force", std::string(kValueBytesMax + 1, 'x')), 413);
  EXPECT_TRUE(Held());
}

TEST_F(RecordRoutesTest, ForceGivesTheNextWaiterTheNewRecord) {
  Hold();
  Do(Claim{"r", "k", std::string("waiter")});
  EXPECT_EQ(Ask("PUT", "r/k?force", "v"), 200);
  EXPECT_EQ(cluster_.state().Read(Lookup{"r", "k"}).registrations[0].revision,
            cluster_.state().FindRecord("r", "k")->modified);
}

TEST_F(RecordRoutesTest, ForceWithATokenReleasesOnlyThatHolder) {
  const std::string holder = Hold();
  const std::string target = "r/k?force" + holder.substr(holder.find('&'));
  Do(Claim{"r", "k", std::string("waiter")});
  EXPECT_EQ(Ask("PUT", target, "first"), 200);
  EXPECT_EQ(Ask("PUT", target, "second"), 409);
  EXPECT_TRUE(Said("the holder with this token is gone")) << body_;
  EXPECT_EQ(Ask("PUT", "r/k?force&token=0", "third"), 400);
  EXPECT_TRUE(Held());
  EXPECT_EQ(Stored(), "first");
}

TEST(ProblemTest, TheDetailIsAlwaysAString) {
  const std::string body = HandlerRefusal("caf\xe9").body;
  EXPECT_NE(body.find("\"detail\":\"caf\uFFFD\""), body.npos) << body;
  EXPECT_NE(body.find(R"("detail_bytes":{"base64":"Y2Fm6Q=="})"), body.npos);
}

}  // namespace

}  // namespace raregistry::registry

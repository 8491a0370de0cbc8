// The routes of /v1/messages against the state machine.
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "registry/http_api/reads_test_cluster.h"
#include "registry/http_api/routes.h"

namespace raregistry::registry {
namespace {

class MessageRoutesTest : public testing::Test {
 protected:
  MessageRoutesTest() {
    Do(CreateRegistry{"t", RegistryKind::kUnique});
    Do(CreateRegistry{"t.hosts", RegistryKind::kDuplicate});
  }

  CommandReply Do(const Operation& operation) {
    const Sequence sequence = ++sequence_;
    return cluster_.Commit({.session = session_,
                            .sequence = sequence,
                            .acknowledged = sequence,
                            .operation = operation});
  }
  // Returns the parameters of the session, up to the sequence number.
  std::string OpenSender() {
    const SessionId number =
        Do(ActFor{.nonce = "the-sender", .ttl = raft::Millis(10'000)}).session;
    return "&session=the-sender&session_number=" +
           std::to_string(number.value()) + "&sequence=";
  }
  // Returns the status, and keeps the body.
  int Ask(const std::string& method, const std::string& target,
          const std::string& body = "") {
    const std::string path =
        target.starts_with('/') ? target : "/v1/messages/" + target;
    HttpRoute route = RouteOf({.method = method, .body = body},
                              *ParseTarget(path), nullptr, &knowledge_, {});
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
    if (failure_.has_value()) {
      return *failure_;
    }
    if (const auto* operation = std::get_if<Operation>(&call)) {
      return Do(*operation);
    }
    return cluster_.Read(0, std::get<ReadRequest>(call));
  }
  std::vector<ActorMessage> Stored() const {
    const ReadReply reply = cluster_.state().Read(ListMessages{"t"});
    return reply.messages.value_or(MessagePage()).messages;
  }
  bool Said(const std::string& text) const {
    return body_.find(text) != body_.npos;
  }

  reads_test::TestCluster cluster_;
  NodeKnowledge knowledge_;
  SessionId session_ = cluster_.Open();
  Sequence sequence_;
  std::string body_;
  std::optional<Failure> failure_;
};

TEST_F(MessageRoutesTest, MessagesWithoutASessionShareNoQueue) {
  EXPECT_EQ(Ask("POST", "t/k?method=m", "\xff"), 200);
  EXPECT_EQ(Ask("POST", "t/k?method=m&delay=2d"), 200);
  const std::vector<ActorMessage> stored = Stored();
  ASSERT_EQ(stored.size(), 2u);
  EXPECT_TRUE(Said("\"id\":\"" + std::to_string(stored[1].id.value()) + "\""));
  EXPECT_FALSE(stored[0].ordered());
  EXPECT_EQ(stored[0].request, "\xff");
  EXPECT_EQ(stored[1].due, stored[1].sent + raft::Millis(172'800'000));
}

TEST_F(MessageRoutesTest, ARepeatGetsTheFirstResponse) {
  const std::string send = "t/k?method=m" + OpenSender();
  EXPECT_EQ(Ask("POST", send + "1&first"), 200);
  const std::string first = body_;
  EXPECT_EQ(Ask("POST", send + "1"), 200);
  EXPECT_EQ(body_, first);
  EXPECT_EQ(Ask("POST", send + "2"), 200);
  EXPECT_EQ(Ask("POST", send + "1"), 504);
  EXPECT_EQ(Ask("POST", send + "1&first"), 409);
  const std::vector<ActorMessage> stored = Stored();
  ASSERT_EQ(stored.size(), 2u);
  EXPECT_TRUE(stored[0].SharesQueueWith(stored[1]));
}

TEST_F(MessageRoutesTest, AReopenedSessionDoesNotStoreARepeat) {
  const std::string send = "t/k?method=m" + OpenSender();
  EXPECT_EQ(Ask("POST", send + "1"), 200);
  Do(ActFor{.nonce = "the-sender", .what = EndSession{}});
  EXPECT_EQ(Ask("POST", send + "1"), 504);
  OpenSender();
  EXPECT_EQ(Ask("POST", send + "1"), 504);
  EXPECT_EQ(Ask("POST", send + "2&first"), 409);
  EXPECT_TRUE(Said("session_expired")) << body_;
  EXPECT_EQ(Stored().size(), 1u);
}

TEST_F(MessageRoutesTest, TheResponseToAnUpdateIsNotTakenForAMessage) {
  const std::string send = "t/k?method=m" + OpenSender();
  Do(Register{"t", "counter", int64_t{0}});
  Do(ActFor{.nonce = "the-sender",
            .sequence = Sequence(1),
            .what = UpdateValue{.registry = "t",
                                .key = "counter",
                                .change = AddValue{1},
                                .any_owner = true}});
  EXPECT_EQ(Ask("POST", send + "1&first"), 409);
  EXPECT_TRUE(Stored().empty());
}

TEST_F(MessageRoutesTest, ADifferentMessageCannotReuseASequence) {
  const std::string session = OpenSender() + "1";
  EXPECT_EQ(Ask("POST", "t/ann?method=m" + session, "x"), 200);
  const std::string first = body_;
  knowledge_ = {};  // Another node serves the rest.
  for (const char* other :
       {"t/bob?method=m", "u/ann?method=m", "t/ann?method=n"}) {
    EXPECT_EQ(Ask("POST", other + session + "&first", "x"), 409) << other;
  }
  EXPECT_TRUE(Said("different request")) << body_;
  EXPECT_EQ(Ask("POST", "t/bob?method=m" + session, "x"), 409);
  EXPECT_TRUE(Said("different request")) << body_;
  // As with release 1.4, a retry may have another body or delay.
  EXPECT_EQ(Ask("POST", "t/ann?method=m&delay=1s" + session, "y"), 200);
  EXPECT_EQ(body_, first);
  ASSERT_EQ(Stored().size(), 1u);

  // A true repeat succeeds after the message is gone.
  Do(ResolveMessages{"t", {{"ann", Stored()[0].id}}, /*discard=*/true});
  EXPECT_EQ(Ask("POST", "t/ann?method=m" + session, "x"), 200);
  EXPECT_EQ(body_, first);
}

TEST_F(MessageRoutesTest, AMessageAndARecordWriteCannotShareASequence) {
  const std::string send = "t/k?method=m" + OpenSender();
  const Revision token =
      Do(ActFor{.nonce = "the-sender", .what = Register{"t", "k", "v"}})
          .revision;
  const std::string save = "/v1/records/t/k?session=the-sender&token=" +
                           std::to_string(token.value()) + "&sequence=";
  EXPECT_EQ(Ask("PUT", save + "1", "state"), 200);
  EXPECT_EQ(Ask("POST", send + "1&first"), 409);
  EXPECT_TRUE(Stored().empty());
  EXPECT_EQ(Ask("POST", send + "2"), 200);
  EXPECT_EQ(Ask("PUT", save + "2", "state"), 409);
}

TEST_F(MessageRoutesTest, DeleteCancelsOneMessageOnce) {
  Ask("POST", "t/k?method=first");
  Ask("POST", "t/k?method=second");
  const std::string id = std::to_string(Stored()[0].id.value());
  for (const char* query : {"", "id=", "id=0", "id=-1", "id=x", "id=1&all"}) {
    EXPECT_EQ(Ask("DELETE", std::string("t/k?") + query), 400) << query;
  }
  EXPECT_EQ(Ask("DELETE", "t?id=" + id), 405);
  EXPECT_EQ(Ask("DELETE", "t/other?id=" + id), 404);
  EXPECT_EQ(Ask("DELETE", "t/k?id=" + id), 200);
  EXPECT_TRUE(Said("\"id\":\"" + id + "\"")) << body_;
  EXPECT_EQ(Ask("DELETE", "t/k?id=" + id), 404);
  EXPECT_TRUE(Said("may have run")) << body_;
  ASSERT_EQ(Stored().size(), 1u);
  EXPECT_EQ(Stored()[0].method, "second");
}

TEST_F(MessageRoutesTest, OnlyAFirstAttemptIsRefusedForCertain) {
  const std::string send = "t/k?method=m" + OpenSender() + "1";
  failure_ = {Error::kNoSpace, std::string(kTooManyMessages) + "wait"};
  EXPECT_EQ(Ask("POST", send), 504);
  EXPECT_EQ(Ask("POST", send + "&first"), 507);
  EXPECT_TRUE(Said("too many messages are waiting")) << body_;
  failure_ = {Error::kTooLarge, "delay"};
  EXPECT_EQ(Ask("POST", send), 413);
  EXPECT_TRUE(Said("10 years")) << body_;
}

TEST_F(MessageRoutesTest, TheKeyOfABacklogIsOnlyText) {
  failure_ = {Error::kNoSpace,
              std::string(kTooManyMessages) +
                  "wait; the backlog is at the actor \"\x1b\n\xff" +
                  std::string(kTooManySessions) + " of the type t"};
  EXPECT_EQ(Ask("POST", "t/k?method=m"), 507);
  EXPECT_TRUE(Said("too many messages are waiting")) << body_;
  EXPECT_TRUE(IsValidUtf8(body_));
  EXPECT_FALSE(Said("\x1b")) << body_;
}

TEST_F(MessageRoutesTest, ARefusalNamesItsCause) {
  EXPECT_EQ(Ask("POST", "other/k?method=m"), 404);
  EXPECT_TRUE(Said("has ever hosted")) << body_;
  for (const char* query :
       {"", "method=", "method=m&delay=5", "method=m&delay=-1s",
        "method=m&slot=1", "method=m&sequence=1"}) {
    EXPECT_EQ(Ask("POST", std::string("t/k?") + query), 400) << query;
  }
  EXPECT_EQ(Ask("GET", "t/k?method=m"), 400);
  EXPECT_TRUE(Said("use POST")) << body_;
  EXPECT_EQ(Ask("GET", "t?after=k"), 400);
  EXPECT_EQ(Ask("PUT", "t/k?method=m"), 405);
  EXPECT_TRUE(Stored().empty());
}

TEST_F(MessageRoutesTest, TheNextPageKeepsTheParameters) {
  for (const char* target :
       {"t/a%26?method=one", "t/a%26?method=two", "t/b?method=three"}) {
    Ask("POST", target);
  }
  const std::string next = "t?after=" + std::to_string(Stored()[0].id.value()) +
                           ",a%26&key=a%26&limit=1";
  EXPECT_EQ(Ask("GET", "t/a%26?limit=1"), 200);
  EXPECT_TRUE(Said(next) && Said("\"one\"")) << body_;
  EXPECT_EQ(Ask("GET", next), 200);
  EXPECT_TRUE(Said("\"two\"") && Said("\"next\":null")) << body_;
  EXPECT_EQ(Ask("GET", "t?limit=1&max_age=2s&at_least=1"), 200);
  EXPECT_TRUE(Said("&max_age=2000000us&at_least=7")) << body_;
  EXPECT_EQ(Ask("GET", "t?failing"), 200);
  EXPECT_TRUE(Said("\"messages\":[]")) << body_;
}

}  // namespace
}  // namespace raregistry::registry

#include "registry/http_api/reads.h"

#include <memory>
#include <optional>
#include <string>
#include <variant>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "registry/http_api/accept.h"
#include "registry/http_api/administration.h"
#include "registry/http_api/reads_test_cluster.h"
#include "registry/http_api/response.h"

namespace raregistry::registry::reads_test {
namespace {

// The unique registry "u" and the duplicate registry "d", at revision 4.
class ReadsTest : public testing::Test {
 protected:
  ReadsTest() {
    cluster_.Do(session_, CreateRegistry{"u", RegistryKind::kUnique});
    cluster_.Do(session_, CreateRegistry{"d", RegistryKind::kDuplicate});
  }

  HttpRoute Route(const std::string& target, const HttpRequest& request = {}) {
    return RouteRead(request, ParseTarget("/v1/" + target).value(),
                     raft::Time());
  }
  std::unique_ptr<HttpExchange> Begin(const std::string& target,
                                      const HttpRequest& request = {}) {
    return std::get<std::unique_ptr<HttpExchange>>(Route(target, request));
  }
  ReadReply ReplyTo(const HttpExchange& exchange) {
    return cluster_.Read(0, std::get<ReadRequest>(exchange.next()));
  }
  std::optional<HttpResponse> Step(HttpExchange* exchange) {
    return exchange->Take(ReplyTo(*exchange), raft::Time());
  }
  HttpResponse Get(const std::string& target) {
    HttpRoute route = Route(target);
    if (const auto* refusal = std::get_if<HttpResponse>(&route)) {
      return *refusal;
    }
    while (true) {
      if (auto response = Step(std::get<0>(route).get())) return *response;
    }
  }
  void Put(const std::string& registry, const std::string& key,
           uint64_t process = 0) {
    ASSERT_EQ(
        cluster_.Do(session_, Register{registry, key, "v", process}).error,
        Error::kOk);
  }
  static int Occurrences(const std::string& text, const std::string& part) {
    int count = 0;
    for (size_t at = text.find(part); at != text.npos;
         at = text.find(part, at + 1)) {
      ++count;
    }
    return count;
  }

  void ChangeHolder(const std::string& key) {
    cluster_.Do(session_,
                Unregister{.registry = "u", .key = key, .any_owner = true});
    Put("u", key, 1);
  }
  static std::string NextOf(const HttpResponse& page) {
    const size_t start = page.body.find("names/");
    return page.body.substr(start, page.body.find('"', start) - start);
  }

  TestCluster cluster_;
  const SessionId session_ = cluster_.Open();
};

TEST(CountTest, TooManyNamesUnderAPrefixAreNamedAsTheCause) {
  EXPECT_NE(ErrorResponse(Error::kTooLarge, "range").body.find("100,000 names"),
            std::string::npos);
}

TEST_F(ReadsTest, CountsTheHoldersOfAKey) {
  Put("d", "k", 1);
  Put("d", "k", 2);
  Put("d", "k2");
  EXPECT_EQ(Get("names/d/k?count").body,
            R"({"registry":"d","key":"k","revision":7,"count":2})"
            "\n");
  EXPECT_EQ(Get("names/d?key=free&count").body,
            R"({"registry":"d","key":"free","revision":7,"count":0})"
            "\n");
  EXPECT_EQ(Get("names/d?count").body,
            R"({"registry":"d","revision":7,"count":3})"
            "\n");
  EXPECT_EQ(Get("names/missing/k?count").status, 404);
  EXPECT_EQ(Get("names/d/k?count&wait=1s").status, 400);
  EXPECT_EQ(Get("names/d/k?count&gone").status, 400);
}

TEST_F(ReadsTest, TheNextPageOmitsTheNewHolderOfAListedName) {
  Put("u", "a-1,2");
  Put("u", "b");
  const std::string next = NextOf(Get("names/u?limit=1"));
  ChangeHolder("a-1,2");
  ChangeHolder("b");
  const std::string page = Get(next).body;
  EXPECT_EQ(Occurrences(page, R"("key":"a)"), 0) << page;
  EXPECT_EQ(Occurrences(page, R"("key":"b")"), 1) << page;
}

TEST_F(ReadsTest, TheNextPageHasTheOtherHoldersOfADuplicateName) {
  Put("d", "k", 1);
  Put("d", "k", 2);  // at the revision of the first page
  const std::string page = Get(NextOf(Get("names/d?limit=1"))).body;
  EXPECT_EQ(Occurrences(page, R"("key":"k")"), 1) << page;
}

// Held::Update replaces a registration in this way.
TEST_F(ReadsTest, TheNextPageHasADuplicateHolderThatUpdatedItsValue) {
  Put("d", "k", 1);
  Put("d", "k", 2);
  const std::string next = NextOf(Get("names/d?limit=1"));
  Put("d", "k", 3);
  ASSERT_EQ(cluster_.Do(session_, EndProcess{2}).removed, 1U);
  EXPECT_EQ(Occurrences(Get(next).body, R"("key":"k")"), 1);
}

TEST_F(ReadsTest, AResponseOfSeveralPagesHasEachUniqueNameOnce) {
  for (int i = 1000; i <= 2000; ++i) Put("u", absl::StrCat("k", i));
  for (const char* target : {"names/u?output=value",
                             "names/u?output=prometheus", "keys/u?prefix=k"}) {
    SCOPED_TRACE(target);
    const auto exchange = Begin(target);
    std::optional<HttpResponse> response = Step(exchange.get());
    ASSERT_FALSE(response.has_value());
    ChangeHolder("k1999");
    while (!response.has_value()) response = Step(exchange.get());
    const HttpResponse undisturbed = Get(target);
    EXPECT_EQ(response->body.size(), undisturbed.body.size());
    // A header counts the values that are no targets for Prometheus.
    EXPECT_EQ(response->headers, undisturbed.headers);
  }
}

TEST_F(ReadsTest, TheCursorMayOmitTheRevisionOfItsPage) {
  Put("u", "a");
  Put("u", "b");
  EXPECT_EQ(NextOf(Get("names/u?limit=1")), "names/u?from=5-6,a&limit=1");
  // Python clients check a hold in this way.
  EXPECT_EQ(Occurrences(Get("names/u?from=4,a").body, R"("key":"a")"), 1);
  for (const std::string wrong : {"5-6", "5-,a", "-6,a", "5--6,a", "5-6-7,a"}) {
    EXPECT_EQ(Get("names/u?from=" + wrong).status, 400) << wrong;
  }
}

TEST_F(ReadsTest, BooleansAreOnOrOffOrRefused) {
  Put("u", "k");
  // Whether a PUT of a member asks for a learner; nullopt if it is refused.
  const auto learner = [](const std::string& value) -> std::optional<bool> {
    const auto made = HttpAdministration::Of(
        {.method = "PUT"},
        ParseTarget("/v1/members/2?learner" + value).value());
    const auto* exchange = std::get_if<HttpAdministration>(&made);
    if (exchange == nullptr) return std::nullopt;
    return std::get<ChangeMembersRequest>(exchange->next()).changes[0].to ==
           raft::Standing::kLearner;
  };
  for (const std::string on : {"", "=", "=true", "=1", "=YES", "=On"}) {
    SCOPED_TRACE(on);
    EXPECT_EQ(Occurrences(Get("names/u?count" + on).body, "\"count\":1"), 1);
    EXPECT_EQ(Occurrences(Get("names/u/k?count" + on).body, "\"count\":1"), 1);
    EXPECT_EQ(Get("names/u/free?gone" + on).status, 200);
    EXPECT_EQ(learner(on), true);
  }
  for (const std::string off : {"=false", "=0", "=No", "=OFF"}) {
    SCOPED_TRACE(off);
    EXPECT_EQ(Get("names/u?count" + off).body, Get("names/u").body);
    EXPECT_EQ(Get("names/u/k?count" + off).body, Get("names/u/k").body);
    EXPECT_EQ(Get("names/u/free?gone" + off).status, 404);
    EXPECT_EQ(learner(off), false);
  }
  for (const std::string wrong : {"=2", "=nope", "=+"}) {
    SCOPED_TRACE(wrong);
    EXPECT_EQ(Get("names/u?count" + wrong).status, 400);
    EXPECT_EQ(Get("names/u/k?count" + wrong).status, 400);
    EXPECT_EQ(Get("names/u/k?gone" + wrong).status, 400);
    EXPECT_EQ(learner(wrong), std::nullopt);
  }
}

TEST_F(ReadsTest, AcceptIsAList) {
  for (const char* accept :
       {"text/event-stream", "application/json, text/event-stream",
        "Text/Event-Stream; charset=utf-8", "*/*;q=0.1,text/event-stream;q=0.2",
        "application/json;q=0, */*, text/event-stream;q=0.001"}) {
    EXPECT_TRUE(Begin("changes/u?after=1", {.accept = accept})->streams())
        << accept;
  }
  for (const char* accept :
       {"", "*/*", "text/*", "text/event-streams", "text/event-stream;q=0",
        "text/event-stream; Q=0.000",
        "text/event-stream;q=0.5,application/json",
        R"(text/plain;x="\",text/event-stream,")"}) {
    EXPECT_FALSE(PrefersEventStream(accept)) << accept;
  }
}

TEST_F(ReadsTest, SignalsReachOnmessageAndListeners) {
  const auto stream =
      Begin("changes/u?output=stream&after=2", {.last_event_id = "list"});
  EXPECT_FALSE(Step(stream.get()).has_value());
  EXPECT_EQ(stream->TakeParts(), R"(id: list
event: reset
data: {"event":"reset"}

id: list
data: {"event":"reset"}

id: 4
data: {"revision":4,"event":"complete"}

id: 4
event: complete
data: {"revision":4,"event":"complete"}

)");
  EXPECT_TRUE(
      stream->Take(ReadReply{.error = Error::kPermissionDenied}, raft::Time())
          .has_value());
  EXPECT_EQ(stream->TakeParts(), R"(event: denied
data: {"event":"denied"}

data: {"event":"denied"}

)");
}

TEST_F(ReadsTest, OnlyAStreamTakesALimitOrTheIdOfAList) {
  EXPECT_EQ(Get("changes/u?after=1&limit=1").status, 400);
  EXPECT_EQ(Get("changes/u?after=list").status, 400);
}

TEST_F(ReadsTest, TheLinkToTheNextPageEscapesEveryCharacter) {
  for (int c = 1; c < 256; ++c) {
    Put("u", "&" + std::string(2, static_cast<char>(c)));
  }
  std::string target = "names/u?prefix=%26&limit=1";
  for (int pages = 1; pages < 255; ++pages) {
    const std::string body = Get(target).body;
    const std::string field = R"("next":"/v1/)";
    ASSERT_NE(body.find(field), body.npos) << target << ": " << body;
    const size_t begin = body.find(field) + field.size();
    target = body.substr(begin, body.find('"', begin) - begin);
  }
  EXPECT_EQ(Occurrences(Get(target).body, R"("next":null)"), 1);
}

TEST_F(ReadsTest, EveryPartOfAUrlIsDecodedExactlyOnce) {
  for (int c = 1; c < 256; ++c) {
    std::string name = std::string("n") + static_cast<char>(c);
    for (int depth = 0; depth < 3; ++depth) {
      const std::string part = PercentEncoded(name);
      for (const std::string& target :
           {absl::StrCat("names/", part, "/", part),
            absl::StrCat("names?registry=", part, "&key=", part)}) {
        const auto read = std::get<ReadRequest>(Begin(target)->next());
        ASSERT_EQ(std::get<Lookup>(read.operation).registry, name) << target;
        ASSERT_EQ(std::get<Lookup>(read.operation).key, name) << target;
      }
      name = part;
    }
  }
}

TEST_F(ReadsTest, TheNextPageOfAStaleListIsStaleButNoOlder) {
  Put("u", "a");
  Put("u", "b");
  const std::string body = Get("names/u?limit=1&max_age=2s&at_least=1").body;
  const size_t begin = body.find("names/u?");
  ASSERT_NE(begin, body.npos) << body;
  const auto page = Begin(body.substr(begin, body.find('"', begin) - begin));
  EXPECT_EQ(std::get<ReadRequest>(page->next()).freshness,
            (Freshness{cluster_.state().applied(), raft::Millis(2000)}));
}

TEST_F(ReadsTest, KeysOfSeveralPagesUnderWrites) {
  for (size_t i = 0; i <= kKeysPageMax; ++i) Put("u", absl::StrCat("k", i));
  const auto keys = Begin("keys/u?max_age=1m");
  ReadReply first = ReplyTo(*keys);
  first.age = raft::Millis(700);
  ASSERT_FALSE(keys->Take(first, raft::Time()).has_value());
  cluster_.Do(session_, Unregister{"u", "k0"});
  Put("u", "z");
  // The age is that of the oldest page.
  const std::string body = Step(keys.get()).value_or(HttpResponse()).body;
  EXPECT_TRUE(body.starts_with(
      R"({"registry":"u","revisions":[1005,1007],"keys":["k0","k1",)"));
  EXPECT_TRUE(body.ends_with(R"("k998","k999","z"],"age_ms":700})"
                             "\n"));
  EXPECT_EQ(Get("keys/u?prefix=k99").body,
            R"({"registry":"u","revisions":[1007],"keys":["k99","k990",)"
            R"("k991","k992","k993","k994","k995","k996","k997","k998",)"
            R"("k999"]})"
            "\n");
}

TEST_F(ReadsTest, AnErrorHasTheAgeOfItsState) {
  const auto lookup = Begin("names/u/free?at_least=1");
  ReadReply reply = ReplyTo(*lookup);
  reply.age = kAgeUnknown;
  EXPECT_TRUE(lookup->Take(reply, raft::Time())
                  .value_or(HttpResponse())
                  .body.ends_with("\"/errors/not_found\",\"age_ms\":null}\n"));
  EXPECT_EQ(Occurrences(Get("names/u/free").body, "age_ms"), 0);
}

TEST_F(ReadsTest, AQueueOfLargeValuesIsComplete) {
  Put("u", "k");
  for (uint64_t process = 1; process <= 20; ++process) {
    cluster_.Do(session_, Claim{"u", "k", std::string(60'000, 'x'), process});
  }
  EXPECT_EQ(Occurrences(Get("queue/u/k").body, "\"process\""), 20);
}

TEST_F(ReadsTest, ALookupWaitsAcrossTheDropOfItsRegistry) {
  const auto lookup = Begin("names/u/k?wait=30s&output=value");
  ASSERT_FALSE(Step(lookup.get()).has_value());
  cluster_.Do(session_, DropRegistry{"u"});
  ASSERT_FALSE(Step(lookup.get()).has_value());
  ASSERT_FALSE(Step(lookup.get()).has_value());
  cluster_.Do(session_, CreateRegistry{"u", RegistryKind::kUnique});
  Put("u", "k");
  ASSERT_FALSE(Step(lookup.get()).has_value());
  EXPECT_EQ(Step(lookup.get()).value_or(HttpResponse()).body, "v\n");
}

}  // namespace
}  // namespace raregistry::registry::reads_test

// Calls to actors: state, failures, codecs and limits.
#include <raregistry/actors.h>

#include <chrono>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "gtest/gtest.h"
#include "net/caller.h"
#include "net/library/actors_for_tests.h"
#include "net/library/memory_cluster.h"
#include "net/library/server_for_tests.h"
#include "net/tls/certificates_for_tests.h"

namespace raregistry {

// A negative value cannot be encoded, and a value above 9 cannot be decoded.
struct Digit {
  int value = 0;
};
template <>
struct Codec<Digit> {
  static bool Encode(const Digit& digit, std::string* bytes) {
    *bytes = std::to_string(digit.value);
    return digit.value >= 0;
  }
  static bool Decode(std::string_view bytes, Digit* digit) {
    if (bytes.size() != 1) return false;
    digit->value = bytes[0] - '0';
    return true;
  }
};

namespace {

class ActorCallsTest : public testing::Test {
 protected:
  Responses responses_;
  Client cluster_{InMemory()};
  Actors actors_{cluster_, "notes"};
};

TEST_F(ActorCallsTest, DurableStateOutlivesItsHost) {
  {
    Client other(InMemory());
    const ActorHost host = Actors(other, "notes").Host(Notes());
    EXPECT_EQ(host.active(), 0U);
    EXPECT_EQ(TextOf(actors_.Call("ann", "add", "a")), "a");
    EXPECT_EQ(TextOf(actors_.Call("bob", "get")), "");
    EXPECT_TRUE(Has(host.error(), Code::kOk));
    EXPECT_EQ(host.active(), 2U);
    EXPECT_EQ(cluster_.Unique("notes").Lookup("ann")->value, "actor");
    EXPECT_EQ(*cluster_.Duplicate("notes.hosts").Count("host"), 1U);
  }
  const ActorHost host = actors_.Host(Notes());
  EXPECT_EQ(TextOf(actors_.Call("ann", "add", "b")), "ab");
}

TEST_F(ActorCallsTest, AReadWritesNothingAndAnEmptyStateIsDeleted) {
  const ActorHost host = actors_.Host(
      Notes().Write("clear", [](auto& notes, auto&) { notes.clear(); }));
  const Records records(cluster_, "notes");
  EXPECT_EQ(TextOf(actors_.Call("k", "add", "a")), "a");
  const Record saved = *records.Load("k");
  EXPECT_EQ(saved.value, "a");
  EXPECT_EQ(TextOf(actors_.Call("k", "get")), "a");
  EXPECT_EQ(records.Load("k")->modified, saved.modified);
  EXPECT_EQ(TextOf(actors_.Call("k", "clear")), "");
  EXPECT_TRUE(records.List()->empty());
}

TEST_F(ActorCallsTest, WritesOfOneThreadCommitInOrder) {
  const ActorHost host = actors_.Host(Notes());
  std::string expected = "first";
  actors_.CallThen("k", "add", expected, nullptr);
  for (int i = 0; i < 1500; ++i) {  // more than a caller has slots
    expected += std::to_string(i);
    actors_.CallThen("k", "add", std::to_string(i), responses_.Sink());
  }
  for (int i = 0; i < 1500; ++i) {
    ASSERT_TRUE(Has(responses_.Take().error(), Code::kOk));
  }
  EXPECT_EQ(TextOf(actors_.Call("k", "get")), expected);
}

std::string ChangeAndFail(std::string& notes, const std::string& how) {
  notes += "!";
  if (how == "throw") throw std::runtime_error("its server answered badly");
  if (how == "number") throw 42;
  if (how == "state") notes.resize(65'537);
  return std::string(how == "response" ? 65'537 : 0, 'x');
}

TEST_F(ActorCallsTest, AFailedDurableWriteChangesNothing) {
  const ActorHost host = actors_.Host(Notes().Write("fail", ChangeAndFail));
  EXPECT_EQ(TextOf(actors_.Call("k", "add", "a")), "a");
  for (const auto& [how, cause] :
       {std::pair("throw", "its server answered badly"),
        std::pair("number", "not a std::exception"),
        std::pair("state", "state"), std::pair("response", "response")}) {
    EXPECT_TRUE(
        Has(actors_.Call("k", "fail", how).error(), Code::kInvalid, cause));
    EXPECT_EQ(TextOf(actors_.Call("k", "get")), "a");
  }
  EXPECT_TRUE(Has(actors_.Call("k", "ad").error(), Code::kInvalid,
                  R"(no method "ad"; this type has "add", "fail", "get")"));
}

TEST_F(ActorCallsTest, VolatileStateKeepsFailedWritesAndEndsWithItsHost) {
  ActorHost host = actors_.Host(Notes<false>().Write("fail", ChangeAndFail));
  EXPECT_TRUE(Has(actors_.Call("k", "fail", "throw").error(),
                  Code::kOutcomeUnknown, "its server answered badly"));
  EXPECT_TRUE(Has(actors_.Call("k", "ad").error(), Code::kInvalid));
  EXPECT_EQ(TextOf(actors_.Call("k", "get")), "!");
  EXPECT_TRUE(Records(cluster_, "notes").List()->empty());
  host = {};
  // This state has no Codec, and cannot be copied.
  host = actors_.Host(VolatileActor<std::unique_ptr<int>>().Read(
      "get", [](auto& state, auto&) { return state ? "set" : "new"; }));
  EXPECT_EQ(TextOf(actors_.Call("k", "get")), "new");
}

TEST_F(ActorCallsTest, TypedMethodsUseTheirCodecs) {
  constexpr Method<Digit, Digit> kAdd{"add"};
  const ActorHost host =
      actors_.Host(DurableActor<Digit>()
                       .Write(kAdd,
                              [](Digit& sum, Digit more) {
                                return Digit{std::exchange(
                                    sum.value, sum.value + more.value)};
                              })
                       .Read("text", [](auto&, auto&) { return "no digit"; }));
  EXPECT_EQ(actors_.Call("k", kAdd, {7})->value, 0);
  EXPECT_TRUE(Has(actors_.Call("k", kAdd, {7}).error(), Code::kInvalid,
                  "state cannot be decoded"));
  EXPECT_TRUE(Has(actors_.Call("k", kAdd, {-1}).error(), Code::kInvalid,
                  "request cannot be encoded"));
  EXPECT_TRUE(Has(actors_.Call("k", kAdd, {10}).error(), Code::kInvalid,
                  "request cannot be decoded"));
  EXPECT_TRUE(Has(actors_.Call("k", Method<Digit, Digit>{"text"}, {}).error(),
                  Code::kOutcomeUnknown, "response cannot be decoded"));
  Channel<Result<Digit>> before;
  actors_.CallThen("k", kAdd, {1}, before.Sink());
  EXPECT_EQ(before.Take()->value, 7);

  const Records records(cluster_, "notes");
  ASSERT_TRUE(Has(records.Save("old", 0, "other format"), Code::kOk));
  EXPECT_TRUE(Has(actors_.Call("old", kAdd, {1}).error(), Code::kUnavailable,
                  "state cannot be decoded"));
  EXPECT_EQ(records.Load("old")->value, "other format");
}

TEST_F(ActorCallsTest, TheContextIdentifiesTheActivationAndTheCall) {
  const auto type =
      Notes()
          .Write("id", [](auto&, auto&,
                          auto& actor) { return std::string(actor.call_id); })
          .Read("who", [](auto&, auto&, const ActorContext& actor) {
            return std::string(actor.key) + std::to_string(actor.token);
          });
  uint64_t previous = 0;
  for (int i = 0; i < 2; ++i) {
    const ActorHost host = actors_.Host(type);
    EXPECT_NE(*actors_.Call("k", "id"), *actors_.Call("k", "id"));
    const uint64_t token = cluster_.Unique("notes").Lookup("k")->token;
    EXPECT_EQ(TextOf(actors_.Call("k", "who")), "k" + std::to_string(token));
    EXPECT_GT(token, std::exchange(previous, token));
  }
}

TEST_F(ActorCallsTest, ACallWaitsForAHostUntilItsTimeout) {
  ASSERT_TRUE(cluster_.Members());
  actors_.CallThen("k", "add", "a", responses_.Sink());
  EXPECT_TRUE(
      Has(actors_.Call("k", "add", "b", std::chrono::seconds(1)).error(),
          Code::kNotFound, "Actors::Host"));
  const ActorHost host = actors_.Host(Notes());
  EXPECT_EQ(TextOf(responses_.Take()), "a");
  EXPECT_TRUE(
      Has(actors_.Call("k", "add", "c", std::chrono::seconds(0)).error(),
          Code::kUnavailable));
  EXPECT_EQ(TextOf(actors_.Call("k", "get")), "a");
}

TEST_F(ActorCallsTest, LimitsAreExact) {
  const std::string key(1024, 'k');
  const std::string method(64, 'm');
  const std::string request(1'000'000, '\0');
  const Actors actors(cluster_, std::string(249, 't'));
  const ActorHost host =
      actors.Host(Notes().Read(method, [](auto&, auto& text) { return text; }));
  EXPECT_EQ(actors.Call(key, method, request)->size(), request.size());
  EXPECT_EQ(actors.Call(key, "add", request.substr(0, 65'536))->size(),
            65'536U);
  for (const auto& [result, cause] :
       {std::pair(actors.Call("", method), "empty"),
        std::pair(actors.Call(key + "k", method), "1024"),
        std::pair(actors.Call(key, ""), "method"),
        std::pair(actors.Call(key, method + "m"), "64"),
        std::pair(actors.Call(key, method, request + "r"), "1000000"),
        std::pair(Actors(cluster_, std::string(250, 't')).Call(key, method),
                  "249")}) {
    EXPECT_TRUE(Has(result.error(), Code::kInvalid, cause));
  }
}

TEST_F(ActorCallsTest, ServerCallsAndActorCallsDoNotMix) {
  const ActorHost host = actors_.Host(Notes());
  EXPECT_EQ(TextOf(actors_.Call("k", "get")), "");
  const UniqueRegistry names = cluster_.Unique("notes");
  EXPECT_TRUE(Has(names.Call("k", "get").error(), Code::kUnavailable, "actor"));
  const Held server = names.Start("server", [](const Message&) {
    ADD_FAILURE() << "a server received an actor call";
    return "";
  });
  EXPECT_FALSE(
      actors_.Call("server", "get", "", std::chrono::milliseconds(200)));
}

Options WithMutualTls() {
  net::AuthorityForTests authority("actors");
  Options options = InMemory();
  options.tls = testing::TempDir() + "/" + options.endpoints;
  options.mutual_tls = true;
  net::WriteDirectoryForTests(options.tls, authority.Issue({"app.example"}),
                              authority.certificate());
  return options;
}

// Calls "add" as a node does for an HTTP client.
std::string RelayAdd(const Options& options, const std::string& key) {
  std::string trouble;
  const auto cluster =
      internal::MemoryCluster::Open(options.endpoints, &trouble);
  net::EventLoop loop;
  net::Caller relay(&loop, {.endpoints = {cluster->endpoint()}},
                    {.programs = net::GateForRelayedCalls(options.tls)},
                    nullptr);
  std::optional<std::string> text;
  relay.Call({"notes", key, "add"}, "b", raft::Millis(20'000),
             [&](const registry::MessageDone& done) { text = done.text; });
  loop.RunUntil([&] { return text.has_value(); });
  return text.value_or("");
}

TEST_F(ActorCallsTest, RelayedCallsNeedTheConsentOfAHostWithMutualTls) {
  Options options = WithMutualTls();
  for (const bool consent : {false, true}) {
    options.relayed_calls = consent;
    Client hosting(options);
    const Actors actors(hosting, "notes");
    const ActorHost host = actors.Host(Notes());
    EXPECT_EQ(TextOf(actors.Call("k", "get")), "");
    const std::string text = RelayAdd(options, "k");
    EXPECT_EQ(text.find("relayed_calls") == text.npos, consent) << text;
    EXPECT_EQ(TextOf(actors.Call("k", "get")), consent ? "b" : "");
  }
}

TEST_F(ActorCallsTest, MutualTlsAdmitsOnlyCallersWithACertificate) {
  const Options options = WithMutualTls();
  Client hosting(options);
  const ActorHost host = Actors(hosting, "notes").Host(Notes());
  Client certified(options);
  EXPECT_EQ(TextOf(Actors(certified, "notes").Call("k", "add", "a")), "a");
  for (const char* key : {"k", "inactive"}) {
    EXPECT_FALSE(actors_.Call(key, "add", "b", std::chrono::milliseconds(200)));
  }
  EXPECT_EQ(TextOf(Actors(certified, "notes").Call("k", "get")), "a");
  EXPECT_EQ(host.active(), 1U);
}

TEST(ActorPermissionsTest, AMissingPermissionIsNamed) {
  ServerForTests server;
  server.AllowOnly("write:other");
  Channel<Error> reports;
  Client cluster({.endpoints = server.endpoint(),
                  .timeout = std::chrono::seconds(20),
                  .report = reports.Sink()});
  const Actors actors(cluster, "notes");
  const ActorHost host = actors.Host(Notes());
  for (const Error& error :
       {reports.Take(), host.error(), actors.Call("k", "get").error(),
        Records(cluster, "notes").Save("k", 0, "v")}) {
    EXPECT_TRUE(error.permission_denied) << error;
  }
  const std::string message = actors.Call("k", "get").error().message;
  EXPECT_NE(message.find("needs call:notes:k (besides call:notes.hosts)"),
            std::string::npos)
      << message;
}

TEST(ActorPermissionsTest, ADeniedMessageFailsOnlyItsOwnCall) {
  ServerForTests server;
  server.AllowOnly("write:notes,write:notes.hosts,call:billing:private/");
  Channel<Error> reports;
  Client cluster({.endpoints = server.endpoint(),
                  .timeout = std::chrono::seconds(60),
                  .report = reports.Sink()});
  const Actors actors(cluster, "notes");
  const ActorHost host = actors.Host(
      Notes().Write("bill", [](auto& state, auto&, WriteContext& context) {
        state += "!";
        context.Send("billing", "private-key", "add", "");
        return "";
      }));
  constexpr int kPairs = 10;
  Channel<Result<std::string>> bills;
  for (int i = 0; i < kPairs; ++i) {
    actors.CallThen("k", "bill", "", bills.Sink());
    actors.CallThen("k", "add", std::to_string(i),
                    [](const Result<std::string>&) {});
  }
  EXPECT_EQ(TextOf(actors.Call("k", "get")), "0123456789");
  for (int i = 0; i < kPairs; ++i) {
    const Error error = bills.Take().error();
    EXPECT_EQ(error.code, Code::kInvalid) << error;
    EXPECT_TRUE(error.permission_denied) << error;
    EXPECT_NE(error.message.find("lacks call:billing"), std::string::npos);
    EXPECT_EQ(error.message.find("private"), std::string::npos) << error;
  }
  while (reports.Take().message.find("billing:private-key") ==
         std::string::npos) {
  }
}

}  // namespace
}  // namespace raregistry

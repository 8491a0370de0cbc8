// Requests as clients write them: in pieces, one behind the other, too long,
// and wrong.
#include "net/http/request.h"

#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/http/encode.h"
#include "registry/http_api/routes.h"

namespace raregistry::net {
namespace {

using registry::ParseTarget;
using testing::ElementsAre;
using testing::HasSubstr;
using Result = RequestReader::Result;

TEST(RequestReaderTest, TakesPiecesAndSeveralAtOnce) {
  const std::string bytes =
      "GET /v1/names/s/k HTTP/1.1\r\nHost: localhost\r\n\r\n"
      "PUT /v1/names/s/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3"
      "\r\n\r\nabc\r\n\r\n"
      "GET /livez HTTP/1.0\r\n\r\n\r\n";
  for (const size_t piece : {1, 7, 1000}) {
    RequestReader reader;
    ReceivedRequest received;
    std::vector<std::string> seen;
    const std::string_view all = bytes;
    for (size_t at = 0; at < all.size(); at += piece) {
      reader.Feed(all.substr(at, piece));
      while (reader.Next(&received) == Result::kRequest) {
        seen.push_back(received.request.method + " " + received.request.target);
      }
    }
    EXPECT_THAT(seen, ElementsAre("GET /v1/names/s/k", "PUT /v1/names/s/k",
                                  "GET /livez"));
    EXPECT_FALSE(received.request.keep_alive);
    EXPECT_FALSE(reader.in_request());
  }
}

TEST(RequestReaderTest, HalfOfAnEmptyLineBeginsNoRequest) {
  RequestReader reader;
  for (const char* half : {"\r", "\n", "\r"}) {
    reader.Feed(half);
    EXPECT_FALSE(reader.in_request());
  }
  reader.Feed("G");
  EXPECT_TRUE(reader.in_request());
}

TEST(RequestReaderTest, TakesAChunkedBodyByteByByte) {
  const std::string_view bytes =
      "PUT /v1/names/s/k HTTP/1.1\r\nHost: a\r\n"
      "Transfer-Encoding: chunked\r\n\r\n"
      "1\r\na\r\n3\r\n0\r\n\r\n0\r\n\r\n";
  RequestReader reader;
  ReceivedRequest received;
  for (size_t at = 0; at < bytes.size(); ++at) {
    ASSERT_EQ(reader.Next(&received), Result::kNeedMore) << at;
    reader.Feed(bytes.substr(at, 1));
  }
  ASSERT_EQ(reader.Next(&received), Result::kRequest);
  EXPECT_EQ(received.request.body, "a0\r\n");
}

TEST(RequestReaderTest, RefusesWhatIsTooLongOrNoHttp) {
  const std::string head = "GET / HTTP/1.1\r\nHost: a\r\n";
  const std::pair<std::string, int> cases[] = {
      {head + "X: " + std::string(kHttpHeaderBytesMax, 'x') + "\r\n\r\n", 431},
      // Never ends.
      {head + "X: " + std::string(2 * kHttpHeaderBytesMax, 'x'), 431},
      {head + "Content-Length: 70000\r\n\r\n", 413},
      {head + "Transfer-Encoding: chunked\r\n\r\n11170\r\n" +
           std::string(70'000, 'x'),
       413},
      {"POST /v1/calls/r/k HTTP/1.1\r\nContent-Length: 1000001\r\n\r\n", 413},
      {"\x16\x03\x01 a client that speaks TLS\r\n\r\n", 400},
  };
  for (const auto& [bytes, refusal] : cases) {
    RequestReader reader;
    ReceivedRequest received;
    reader.Feed(bytes);
    EXPECT_EQ(reader.Next(&received), Result::kRefused);
    EXPECT_EQ(reader.refusal().status, refusal);
    EXPECT_EQ(reader.Next(&received), Result::kRefused);
  }
}

ReceivedRequest Read(const std::string& bytes) {
  RequestReader reader;
  ReceivedRequest received;
  reader.Feed(bytes);
  EXPECT_EQ(reader.Next(&received), Result::kRequest) << bytes;
  return received;
}

TEST(RequestReaderTest, SplitsAnAbsoluteUrlIntoHostAndTarget) {
  for (const auto& [url, target] :
       {std::pair{"http://a:1/v1/x?y=/", "/v1/x?y=/"},
        std::pair{"HTTPS://a:1?y=/", "/?y=/"}, std::pair{"http://a:1", "/"}}) {
    const ReceivedRequest received =
        Read(std::string("GET ") + url + " HTTP/1.1\r\nHost: b\r\n\r\n");
    EXPECT_EQ(received.request.host, "a:1");
    EXPECT_EQ(received.request.target, target);
  }
}

TEST(RequestReaderTest, GivesACallWithAnAbsoluteUrlTheLimitOfAMessage) {
  const std::string body(kHttpBodyBytesMax + 1, 'x');
  EXPECT_EQ(Read("POST http://a/v1/calls/r/k HTTP/1.1\r\nHost: a\r\n"
                 "Content-Length: " +
                 std::to_string(body.size()) + "\r\n\r\n" + body)
                .request.body,
            body);
}

// A proxy that checks the header does not see them.
TEST(RequestReaderTest, IgnoresTrailerFields) {
  const ReceivedRequest received = Read(
      "PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
      "1\r\nx\r\n0\r\nAuthorization: Bearer rr_x\r\n\r\n");
  EXPECT_EQ(received.request.body, "x");
  EXPECT_EQ(received.request.secret, "");
}

TEST(EncodeTest, WritesTheDateInTheFixedFormat) {
  EXPECT_THAT(EncodeResponse({}, {.node = "n1", .date = 1'704'164'645},
                             /*keep_alive=*/true, /*head=*/false),
              HasSubstr("\r\nDate: Tue, 02 Jan 2024 03:04:05 GMT\r\n"));
}

TEST(TargetTest, AKeyIsTheRestOfThePath) {
  for (const char* path : {"/v1/names/s/a/b", "/v1/names/s/a%2Fb",
                           "/v1/names/s/a%2fb?wait=3s&key=x+y%2B"}) {
    const auto target = ParseTarget(path);
    ASSERT_TRUE(target.ok()) << target.status();
    EXPECT_THAT(target->path, ElementsAre("v1", "names", "s", "a/b"));
  }
  EXPECT_THAT(ParseTarget("/v1/names/s/")->path,
              ElementsAre("v1", "names", "s"));
  EXPECT_EQ(ParseTarget("/x?key=x+y%2B")->parameters.at("key"), "x y+");
  for (const char* path :
       {"/v1/names/s/a//b", "/v1/names/s/../t", "/%zz", "/v1/names/s/a/", "/%1",
        "x", "/x?a=1&a=2", "/x?a=%"}) {
    EXPECT_FALSE(ParseTarget(path).ok()) << path;
  }
}

class NoEntropy : public registry::RequestEntropy {
  std::string NewNonce() override { return "not random"; }
  Secret NewSecret() override { return {}; }
};

std::string TitleOf(const std::string& target) {
  NoEntropy entropy;
  registry::NodeKnowledge knowledge;
  const registry::HttpRoute route =
      registry::RouteOf({.method = "GET"}, *ParseTarget(target), &entropy,
                        &knowledge, raft::Time());
  const auto* refusal = std::get_if<registry::HttpResponse>(&route);
  return refusal == nullptr ? "" : refusal->body;
}

TEST(TargetTest, AnswersTyposWithWhatWasMeant) {
  EXPECT_THAT(TitleOf("/v1/names/s?prefx=a"), HasSubstr("mean prefix?"));
  EXPECT_THAT(TitleOf("/v1/names/s/k?wait=30"), HasSubstr("wait: "));
  EXPECT_THAT(TitleOf("/v1/name/s/k"), HasSubstr("/v1/names/REGISTRY/KEY"));
  EXPECT_THAT(TitleOf("/v2/names/s/k"), HasSubstr("/v1/names/REGISTRY/KEY"));
  EXPECT_THAT(TitleOf("/v1/names/s?limit=-1"), HasSubstr("limit"));
  EXPECT_THAT(TitleOf("/v1/names/s?from=7"), HasSubstr("next"));
  EXPECT_THAT(TitleOf("/v1/changes/s"), HasSubstr("after"));
  EXPECT_EQ(TitleOf("/v1/names/s/k?wait=30s&max_age=5s"), "");
}

}  // namespace
}  // namespace raregistry::net

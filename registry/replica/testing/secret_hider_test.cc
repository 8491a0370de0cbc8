// What a member sees of a client's hello.
#include "registry/replica/secret_hider.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"
#include "raft/wire/codec.h"
#include "raft/wire/frame.h"

namespace raregistry::registry {
namespace {

constexpr ConnectionId kClient{1};

std::string Backwards(std::string_view secret) {
  return {secret.rbegin(), secret.rend()};
}

std::string FrameOf(const raft::Hello& hello) {
  std::string payload;
  raft::EncodeHello(hello, &payload);
  std::string frame;
  raft::AppendFrame(raft::FrameType::kHello, payload, &frame);
  return frame;
}

// The hello that the member gets, and what followed it.
raft::Hello Seen(const std::string& bytes, std::string* rest) {
  raft::FrameDecoder decoder(raft::kHelloFrameBytesMax);
  decoder.Feed(bytes);
  raft::Frame frame;
  raft::Hello hello;
  EXPECT_EQ(decoder.Next(&frame), raft::FrameDecoder::Result::kFrame);
  EXPECT_EQ(raft::DecodeHello(frame.payload, &hello), raft::FrameError::kNone);
  *rest = bytes.substr(raft::kFrameHeaderBytes + frame.payload.size());
  return hello;
}

TEST(SecretHiderTest, PutsTheHashInItsPlaceWhereverTheStreamIsCut) {
  const std::string sent = FrameOf({.boot = 7, .secret = "rr_abc"}) + "more";
  for (size_t cut = 0; cut <= sent.size(); ++cut) {
    SecretHider hider(Backwards);
    hider.Watch(kClient);
    std::string seen = hider.Pass(kClient, sent.substr(0, cut), {});
    seen += hider.Watches(kClient) ? hider.Pass(kClient, sent.substr(cut), {})
                                   : sent.substr(cut);
    EXPECT_FALSE(hider.Watches(kClient));
    EXPECT_EQ(seen.find("rr_abc"), std::string::npos);
    std::string rest;
    const raft::Hello hello = Seen(seen, &rest);
    EXPECT_EQ(hello.secret_sha256, "cba_rr");
    EXPECT_EQ(hello.boot, 7u);
    EXPECT_EQ(rest, "more");
  }
}

// Otherwise a hash from a stolen backup would be as good as the secret.
TEST(SecretHiderTest, TakesNoHashAndNoNameFromOutside) {
  SecretHider hider(Backwards);
  hider.Watch(kClient);
  std::string rest;
  const raft::Hello hello =
      Seen(hider.Pass(kClient,
                      FrameOf({.secret_sha256 = "stolen",
                               .certificates = {"admin.example"}}),
                      {"own.example"}),
           &rest);
  EXPECT_EQ(hello.secret_sha256, "");
  EXPECT_EQ(hello.certificates, std::vector<std::string>{"own.example"});
}

TEST(SecretHiderTest, LeavesAHelloWithoutASecretAlone) {
  const std::string plain = FrameOf({.boot = 1}) + "more";
  SecretHider hider(Backwards);
  hider.Watch(kClient);
  EXPECT_EQ(hider.Pass(kClient, plain, {}), plain);
}

raft::FrameError FirstErrorIn(const std::string& bytes) {
  raft::FrameDecoder decoder(raft::kHelloFrameBytesMax);
  decoder.Feed(bytes);
  raft::Frame frame;
  decoder.Next(&frame);
  return decoder.error();
}

TEST(SecretHiderTest, PassesOnlyTheLengthOfWhatIsNoHello) {
  const std::string secret = "rr_abcdefghijklmnopqrstuvwxyz";
  std::string damaged = FrameOf({.secret = secret});
  damaged[raft::kFrameHeaderBytes] ^= 1;
  std::string request;
  raft::AppendFrame(raft::FrameType::kClientRequest, secret, &request);
  std::string undecodable;
  raft::AppendFrame(raft::FrameType::kHello, secret, &undecodable);
  for (const std::string& sent :
       {"GET / HTTP/1.1\r\nAuthorization: Bearer " + secret + "\r\n\r\n",
        secret, damaged, request + secret, undecodable,
        std::string(16, '\0') + secret,
        FrameOf({.secret = secret + std::string(2000, 'x')})}) {
    for (size_t cut = 0; cut <= std::min<size_t>(sent.size(), 80); ++cut) {
      SecretHider hider(Backwards);
      hider.Watch(kClient);
      std::string seen = hider.Pass(kClient, sent.substr(0, cut), {});
      ASSERT_TRUE(hider.Watches(kClient));
      seen += hider.Pass(kClient, sent.substr(cut), {});
      ASSERT_EQ(seen.find("rr_"), std::string::npos);
      ASSERT_EQ(seen.size(), sent.size());
      // The member refuses it for the same reason, and answers HTTP.
      ASSERT_EQ(FirstErrorIn(seen), FirstErrorIn(sent));
      ASSERT_EQ(seen.starts_with("GET /"), sent.starts_with("GET /"));
    }
  }
}

TEST(SecretHiderTest, PassesOnAllNamesOfACertificate) {
  std::vector<std::string> names;
  names.reserve(40);
  for (int i = 0; i < 40; ++i) {
    names.push_back("orders-" + std::to_string(i) +
                    ".orders.default.svc.cluster.local");
  }
  SecretHider hider(Backwards);
  hider.Watch(kClient);
  const std::string seen = hider.Pass(kClient, FrameOf({}), names);
  raft::Hello hello;
  ASSERT_EQ(raft::DecodeHello(seen.substr(raft::kFrameHeaderBytes), &hello),
            raft::FrameError::kNone);
  EXPECT_EQ(hello.certificates, names);
}

}  // namespace
}  // namespace raregistry::registry

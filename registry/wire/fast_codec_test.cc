#include "registry/wire/fast_codec.h"

#include <string>

#include "gtest/gtest.h"
#include "rapidcheck/gtest.h"
#include "registry/protocol/generators.h"
#include "registry/wire/generated_codec.h"

namespace raregistry::registry {
namespace {

template <typename Message>
void ExpectSameDecoding(const std::string& bytes) {
  Message fast;
  if (!FastDecode(bytes, &fast)) return;
  Message generated;
  RC_ASSERT(GeneratedDecode(bytes, &generated));
  RC_ASSERT(fast == generated);
}

// Compares the codecs on `message`, and on many small edits of its encoding.
// Returns whether the fast codec encodes it.
template <typename Message>
bool ExpectSameCodec(const Message& message) {
  std::string bytes;
  GeneratedEncode(message, &bytes);
  std::string fast = "prefix";
  const bool encoded = FastEncode(message, &fast);
  RC_ASSERT(fast == "prefix" + (encoded ? bytes : ""));
  ExpectSameDecoding<Message>(bytes);
  ExpectSameDecoding<Message>(bytes + bytes);
  for (size_t at = 0; encoded && at < bytes.size() && at < 200; ++at) {
    ExpectSameDecoding<Message>(bytes.substr(0, at));
    ExpectSameDecoding<Message>(std::string(bytes).erase(at, 1));
    for (int bit = 0; bit < 8; ++bit) {
      std::string edited = bytes;
      edited[at] = static_cast<char>(edited[at] ^ (1 << bit));
      ExpectSameDecoding<Message>(edited);
    }
  }
  return encoded;
}

RC_GTEST_PROP(FastCodec, AgreesOnAnyMessage, ()) {
  ExpectSameCodec(*testing::Any<Command>());
  ExpectSameCodec(*testing::Any<ClientRequest>());
  ExpectSameCodec(*testing::Any<ClientResponse>());
}

RC_GTEST_PROP(FastCodec, HandlesLookupsAndRegistrations,
              (const std::string& name, const std::string& key, uint32_t id,
               bool identities)) {
  const auto held = *testing::Any<Registration>();
  const Command command{.session = SessionId(id),
                        .sequence = Sequence(id / 2),
                        .acknowledged = Sequence(id / 3),
                        .operation = Register{name, key, held.value, id}};
  const ClientRequest lookup{id, ReadRequest{.operation = Lookup{name, key},
                                             .identities = identities}};
  const ClientResponse found{id, ReadReply{.detail = key,
                                           .revision = Revision(id),
                                           .registrations = {held},
                                           .count = id}};
  auto reply = *testing::Any<CommandReply>();
  reply.identities.clear();
  reply.conflicts.clear();
  RC_ASSERT(ExpectSameCodec(command));
  RC_ASSERT(ExpectSameCodec(lookup));
  RC_ASSERT(ExpectSameCodec(found));
  RC_ASSERT(
      ExpectSameCodec(ClientRequest{id, CommandRequest{raft::Bytes(key)}}));
  RC_ASSERT(ExpectSameCodec(ClientResponse{id, reply}));
}

TEST(FastCodec, LeavesLongMessagesToTheGeneratedEncoder) {
  int encoded = 0;
  for (size_t size = 4050; size < 4100; ++size) {
    const Command command{.operation =
                              Register{"r", "k", std::string(size, 'v')}};
    std::string generated;
    GeneratedEncode(command, &generated);
    std::string fast;
    encoded += FastEncode(command, &fast) ? 1 : 0;
    EXPECT_EQ(fast, generated.size() <= 4096 ? generated : "");
    Command decoded;
    ASSERT_TRUE(FastDecode(generated, &decoded));
    EXPECT_EQ(decoded, command);
  }
  EXPECT_GT(encoded, 0);
  EXPECT_LT(encoded, 50);
}

}  // namespace

}  // namespace raregistry::registry

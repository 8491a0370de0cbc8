#include "registry/wire/fast_codec.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "rapidcheck/gtest.h"
#include "registry/protocol/generators.h"
#include "registry/wire/command_codec.h"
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
  const size_t step = 1 + bytes.size() / 100;
  for (size_t at = bytes.size() % step; encoded && at < bytes.size();
       at += step) {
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

// The fast codec must accept `message` in both directions, unless it is long.
template <typename Message>
void ExpectFast(const Message& message) {
  std::string bytes;
  GeneratedEncode(message, &bytes);
  RC_ASSERT(ExpectSameCodec(message) == (bytes.size() <= 4096));
  auto reused = *testing::Any<Message>();
  RC_ASSERT(FastDecode(bytes, &reused));
  RC_ASSERT(reused == message);
}

RC_GTEST_PROP(FastCodec, HandlesFrequentCommands,
              (const std::string& name, const std::string& key)) {
  using testing::Draw;
  const uint64_t id = testing::DrawNumber();
  auto update = Draw<UpdateValue>();
  update.change = SetValue{Draw<Value>()};
  SaveRecord extended = testing::DrawExtendedSave();
  std::erase_if(extended.messages.outgoing, [](const OutgoingMessage& one) {
    return one.kind > OutgoingMessage::Kind::kCancelTimer;
  });
  for (const Operation& operation : std::vector<Operation>{
           Register{name, key, Draw<Value>(), id},
           Claim{name, key, Draw<Value>(), id}, EndProcess{id}, update,
           Draw<SaveRecord>(), extended, Draw<SendToActor>()}) {
    Command command{SessionId(id), Sequence(id / 2), Sequence(id / 3),
                    operation};
    const std::string sent = EncodeCommand(command);
    command.by = Draw<Revision>();
    command.stamp = Draw<ClusterTime>();
    ExpectFast(command);
    for (const std::string& entry :
         {StampedAt(command.stamp, SignedBy(command.by, sent)),
          SignedBy(command.by, StampedAt(command.stamp, sent))}) {
      Command decoded;
      RC_ASSERT(FastDecode(entry, &decoded));
      RC_ASSERT(decoded == command);
      ExpectSameDecoding<Command>(SignedBy(Revision(7), entry));
      ExpectSameDecoding<Command>(StampedAt(ClusterTime(7), entry));
    }
  }
}

RC_GTEST_PROP(FastCodec, HandlesFrequentRequests,
              (const std::string& name, const std::string& key)) {
  using testing::Draw;
  using testing::DrawBool;
  using testing::DrawMaybe;
  const auto id = testing::DrawNumber<uint32_t>();
  const KeyRange range{key, DrawMaybe<std::string>()};
  for (const ReadOperation& read : std::vector<ReadOperation>{
           Lookup{name, key},
           Changes{name, range, DrawMaybe<Pid>(), Draw<Revision>(), id / 2,
                   Draw<raft::Duration>(), id, Draw<Revision>()},
           ListRecords{name, range, DrawMaybe<std::string>(), id, DrawBool()},
           testing::DrawListMessages(name, range),
           CountHeld{name, SessionId(id),
                     testing::DrawSome<CountHeld::Name>()}}) {
    ExpectFast(
        ClientRequest{id, ReadRequest{read, Draw<Freshness>(), DrawBool()}});
  }
  ExpectFast(ClientRequest{id, Draw<KeepAliveRequest>(), raft::Term(id % 3)});
  ExpectFast(ClientRequest{id, CommandRequest{raft::Bytes(key)}});
}

RC_GTEST_PROP(FastCodec, HandlesFrequentResponses, ()) {
  using testing::Draw;
  const uint64_t id = testing::DrawNumber();
  auto written = Draw<CommandReply>();
  written.conflicts.clear();
  ExpectFast(ClientResponse{id, written});
  auto read = Draw<ReadReply>();
  read.registries.clear();
  read.sessions.clear();
  read.backup.reset();
  read.accounts.clear();
  read.history.reset();
  read.reload = ReloadCause::kUnknown;
  ExpectFast(ClientResponse{id, read});
  const Removals removals{Draw<Revision>(),
                          std::vector<uint64_t>(id % 20, id / 20),
                          testing::DrawBool()};
  ExpectFast(
      ClientResponse{id, KeepAliveReply{Draw<Error>(), removals, id % 2 == 0},
                     raft::Term(id % 3)});
}

TEST(FastCodec, RevealsNoFieldToAnEarlierClusterVersion) {
  const std::string plain =
      EncodeCommand({.operation = Register{"r", "k", "v"}});
  for (const std::string& entry :
       {SignedBy(Revision(7), plain), StampedAt(ClusterTime(7), plain),
        plain + std::string("\xa0\x01\x00", 3)}) {
    EXPECT_EQ(WithoutLaterFields(entry, raft::kFirstVersion), plain);
  }
  EXPECT_FALSE(DecodeEntry(EncodeCommand({.operation = Claim{"r", "k", "v"}}),
                           raft::kFirstVersion));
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

// command_codec and protocol_codec: what goes on the wire comes back, and
// nothing that comes over it can do harm.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/limits.h"
#include "raregistry/registry/wire/registry.pb.h"
#include "registry/protocol/generators.h"
#include "registry/wire/command_codec.h"
#include "registry/wire/protocol_codec.h"

namespace raregistry::registry {
namespace {

using testing::Any;
using testing::DrawInRange;

// ------------------------------------------------------------- round trips

constexpr ClusterTime kSampleTime(1'800'000'000'000'000);

std::string Sample(const std::string& name) {
  std::ifstream file("testdata/commands/" + name + ".bin");
  return std::string(std::istreambuf_iterator<char>(file), {});
}

TEST(CommandCodec, TheSamplesOfVersion5KeepTheirMeaning) {
  using Kind = OutgoingMessage::Kind;
  const raft::Duration delay = raft::Millis(2);
  const ActorMessageId id(1024);
  const SendToActor send{"cart", "ann", "Add",       "tea",
                         delay,  true,  SessionId(9)};
  const MessageChanges changes{
      .outgoing = {{Kind::kSend, "mail", "bob", "", "Post", "hi", {}, id},
                   {Kind::kSetTimer, "", "", "idle", "Expire", "", delay},
                   {Kind::kCancelTimer, "", "", "old"}},
      .done = {id},
      .failed = {{ActorMessageId(2048), "why"}},
      .finish = true};
  const std::pair<const char*, Operation> samples[] = {
      {"force_release", ForceRelease{"jobs", "import", Revision(42), "row 0"}},
      {"send", send},
      {"act_for_send",
       ActFor{.nonce = "over-http", .sequence = Sequence(3), .what = send}},
      {"take", TakeMessages{"cart", {{"ann", 5, Revision(42)}}}},
      {"resolve", ResolveMessages{"cart", {{"ann", id}}, true}},
      {"extended_save", SaveRecord{"cart",
                                   "ann",
                                   Revision(42),
                                   "\x03\x01x\x02\x01",
                                   {},
                                   Revision(40),
                                   changes}}};
  for (const auto& [name, operation] : samples) {
    SCOPED_TRACE(name);
    Command command{SessionId(7), Sequence(1), Sequence(), operation};
    if (ChangesMessages(operation)) command.stamp = kSampleTime;
    EXPECT_EQ(DecodeCommand(Sample(name)), command);
    EXPECT_EQ(EncodeCommand(command), Sample(name));
    EXPECT_EQ(VersionOf(operation), raft::Version(5));
  }
}

TEST(CommandCodec, TheSamplesOfVersion6KeepTheirMeaning) {
  using Kind = OutgoingMessage::Kind;
  SaveRecord save{"cart", "ann", Revision(42)};
  save.messages.outgoing = {{Kind::kCancelTimers},
                            {Kind::kSetTimerAt, "", "", "idle", "Expire", "",
                             raft::Duration(kSampleTime.micros())}};
  const ImportedMessage timer{"ann",       ActorMessage::Kind::kTimer,
                              "idle",      "Expire",
                              "tea",       ClusterTime(1),
                              kSampleTime, true};
  const std::pair<const char*, Operation> samples[] = {
      {"timer_save", save},
      {"reschedule",
       ResolveMessages{"cart", {{"ann", ActorMessageId(1024)}}, false, true}},
      {"import", ImportMessages{"cart", "list", 3, {timer}}},
      {"take_last_run",
       TakeMessages{"cart", {{"ann", 5}}, Allowance::kLastRun}}};
  for (const auto& [name, operation] : samples) {
    SCOPED_TRACE(name);
    const Command command{SessionId(7), Sequence(1), Sequence(),
                          operation,    Revision(),  kSampleTime};
    EXPECT_EQ(DecodeCommand(Sample(name)), command);
    EXPECT_EQ(EncodeCommand(command), Sample(name));
    EXPECT_NE(DecodeEntry(Sample(name), kMessagesSince), command);
  }
}

TEST(ProtocolCodec, TheSampleOfAClockReadingKeepsItsMeaning) {
  ClusterTime reading;
  ASSERT_TRUE(DecodeClockReading(Sample("clock_reading"), &reading));
  EXPECT_EQ(reading, kSampleTime);
  std::string bytes;
  EncodeClockReading(reading, &bytes);
  EXPECT_EQ(bytes, Sample("clock_reading"));
}

RC_GTEST_PROP(CommandCodec, RoundTrip, ()) {
  const Command command = *Any<Command>();
  const std::optional<Command> decoded = DecodeCommand(EncodeCommand(command));
  RC_ASSERT(decoded.has_value());
  RC_ASSERT(*decoded == command);
}

RC_GTEST_PROP(ProtocolCodec, RequestRoundTrip, ()) {
  const ClientRequest request = *Any<ClientRequest>();
  ClientRequest decoded;
  RC_ASSERT(DecodeClientRequest(EncodeClientRequest(request), &decoded));
  RC_ASSERT(decoded == request);
}

RC_GTEST_PROP(ProtocolCodec, ResponseRoundTrip, ()) {
  const ClientResponse response = *Any<ClientResponse>();
  ClientResponse decoded;
  RC_ASSERT(DecodeClientResponse(EncodeClientResponse(response), &decoded));
  RC_ASSERT(decoded == response);
}

TEST(ProtocolCodec, TheCausesOfErrorsArrive) {
  for (const ClientResponse& response :
       {ClientResponse{1, Failure{.short_of = Shortage::kDisk}},
        ClientResponse{2, Failure{.short_of = Shortage::kMemory}},
        ClientResponse{3, ReadReply{.call_denied = true}},
        ClientResponse{4, ReadReply{.reload = ReloadCause::kOtherCluster,
                          .call_denied = true}}}) {
    ClientResponse decoded;
    ASSERT_TRUE(DecodeClientResponse(EncodeClientResponse(response), &decoded));
    EXPECT_EQ(decoded, response);
  }
}

// A decoder writes into whatever its caller used last.
TEST(ProtocolCodec, NothingOfAnEarlierMessageIsLeft) {
  ClientResponse reused;
  reused.body = ReadReply{.detail = "key", .count = 7, .keys = {"a"}};
  const ClientResponse next{.id = 2, .body = ReadReply{.more = true}};
  ASSERT_TRUE(DecodeClientResponse(EncodeClientResponse(next), &reused));
  EXPECT_EQ(reused, next);
}

// ----------------------------------------------------------------- garbage

// A decoder may refuse, or understand something; what it understood it must
// be able to say again.
void ExpectHarmless(const std::string& bytes) {
  if (const auto command = DecodeCommand(bytes)) {
    RC_ASSERT(DecodeCommand(EncodeCommand(*command)) == command);
  }
  Command command;
  std::string detail;
  ParseClientCommand(bytes, &command, &detail);
  ClientRequest request;
  if (DecodeClientRequest(bytes, &request)) {
    ClientRequest again;
    RC_ASSERT(DecodeClientRequest(EncodeClientRequest(request), &again));
    RC_ASSERT(again == request);
  }
  ClientResponse response;
  if (DecodeClientResponse(bytes, &response)) {
    ClientResponse again;
    RC_ASSERT(DecodeClientResponse(EncodeClientResponse(response), &again));
    RC_ASSERT(again == response);
  }
}

RC_GTEST_PROP(Codec, GarbageIsHarmless, ()) {
  ExpectHarmless(testing::DrawBytes());
}

RC_GTEST_PROP(Codec, DamagedMessagesAreHarmless, ()) {
  std::string bytes = *rc::gen::oneOf(
      rc::gen::map(Any<Command>(), EncodeCommand),
      rc::gen::map(Any<ClientRequest>(), EncodeClientRequest),
      rc::gen::map(Any<ClientResponse>(), EncodeClientResponse));
  RC_PRE(!bytes.empty());
  const int flips = DrawInRange(0, 4);
  for (int i = 0; i < flips; ++i) {
    const size_t at = DrawInRange<size_t>(0, bytes.size());
    bytes[at] = *testing::AnyBits<char>();
  }
  // Few truncated messages can be decoded, so half of the cases stay whole.
  if (testing::DrawBool()) bytes.resize(DrawInRange<size_t>(0, bytes.size()));
  ExpectHarmless(bytes);
}

TEST(Codec, NobodyHasNoIncarnation) {
  wire::ClientRequest request;
  request.set_id(1);
  request.mutable_transfer()->mutable_to()->set_incarnation(7);
  ClientRequest decoded;
  ASSERT_TRUE(DecodeClientRequest(request.SerializeAsString(), &decoded));
  EXPECT_TRUE(std::get<TransferRequest>(decoded.body).to == raft::kNobody);
}

// ------------------------------------------- what a message cannot leave out

std::string Wire(void (*fill)(wire::Command*)) {
  wire::Command command;
  command.set_session(1);
  command.set_sequence(1);
  fill(&command);
  return command.SerializeAsString();
}

TEST(CommandCodec, RefusesWhatItCannotHold) {
  using C = wire::Command;
  const std::pair<const char*, std::string> cases[] = {
      {"no operation", Wire([](C*) {})},
      {"register without a value",
       Wire([](C* c) { c->mutable_register_()->set_key("k"); })},
      {"a value of no kind",
       Wire([](C* c) { c->mutable_register_()->mutable_value(); })},
      {"update without a change",
       Wire([](C* c) { c->mutable_update_value()->set_key("k"); })},
      {"kind 0", Wire([](C* c) { c->mutable_create_registry(); })},
      {"kind 3", Wire([](C* c) { c->mutable_create_registry()->set_kind(3); })},
      {"kind 257, which is 1 in a byte",
       Wire([](C* c) { c->mutable_create_registry()->set_kind(257); })},
      {"a ttl past the end of time", Wire([](C* c) {
         c->mutable_open_session()->set_ttl_us(uint64_t{1} << 63);
       })},
      {"a guarded command without a guard", Wire([](C* c) {
         c->mutable_guarded_act_for()->mutable_act()->set_stay_open(true);
       })},
      {"a guard without a command",
       Wire([](C* c) { c->mutable_guarded_act_for()->set_fenced(true); })},
      {"a guard of kind 3", Wire([](C* c) {
         c->mutable_guarded_act_for()->mutable_act()->set_stay_open(true);
         c->mutable_guarded_act_for()->set_kind(3);
       })},
      {"the end of a process beside another command", Wire([](C* c) {
         c->mutable_guarded_act_for()->mutable_act()->set_stay_open(true);
         c->mutable_guarded_act_for()->mutable_end_process()->set_process(1);
         c->mutable_guarded_act_for()->set_fenced(true);
       })},
      {"a save beside another command", Wire([](C* c) {
         c->mutable_guarded_act_for()->mutable_act()->set_stay_open(true);
         c->mutable_guarded_act_for()->mutable_save_record()->set_key("k");
       })},
      {"bytes that are no message", "\xff\xff\xff"},
      {"nothing at all", ""},
  };
  for (const auto& [name, bytes] : cases) {
    EXPECT_FALSE(DecodeCommand(bytes).has_value()) << name;
    Command untouched{.session = SessionId(77)};
    std::string detail;
    EXPECT_EQ(ParseClientCommand(bytes, &untouched, &detail), Error::kInvalid)
        << name;
    EXPECT_EQ(detail, "command") << name;
    EXPECT_EQ(untouched, Command{.session = SessionId(77)}) << name;
  }
}

TEST(CommandCodec, IgnoresFieldsOfALaterVersion) {
  Command command{.session = SessionId(5), .sequence = Sequence(2)};
  command.operation = EndProcess{.process = 3};
  // Field 1000, varint 1: a number that this version does not know.
  const std::string later = EncodeCommand(command) + "\xc0\x3e\x01";
  EXPECT_EQ(DecodeCommand(later), command);
}

TEST(ProtocolCodec, AcceptsAResponseOfALaterVersion) {
  const auto response_with = [](Reason reason) {
    ReadReply reply;
    reply.changes.emplace_back().gone = reason;
    return ClientResponse{.id = 1, .body = reply};
  };
  const std::string later =
      EncodeClientResponse(response_with(Reason{77})) + "\xc0\x3e\x01";
  ClientResponse decoded;
  ASSERT_TRUE(DecodeClientResponse(later, &decoded));
  EXPECT_EQ(decoded, response_with(Reason::kUnknown));
}

// Release 1.2 ignores fields that it does not know, so a guard inside
// `act_for` would be applied by some members and not by others.
RC_GTEST_PROP(CommandCodec, OnlyAGuardedCommandNeedsVersionFour, ()) {
  const ActFor act = *Any<ActFor>();
  const bool sends = std::holds_alternative<SendToActor>(act.what);
  const bool guarded = act.kind.has_value() || act.fenced || sends ||
                       std::holds_alternative<SaveRecord>(act.what);
  wire::Command encoded;
  RC_ASSERT(encoded.ParseFromString(EncodeCommand({.operation = act})));
  RC_ASSERT(encoded.has_guarded_act_for() == guarded);
  RC_ASSERT(encoded.has_act_for() == !guarded);
  RC_ASSERT(VersionOf(act).value() == (sends ? 5u : guarded ? 4u : 3u));
}

TEST(ProtocolCodec, RefusesWhatItCannotHold) {
  ClientRequest request;
  ClientResponse response;
  EXPECT_FALSE(DecodeClientRequest("", &request)) << "no body";
  EXPECT_FALSE(DecodeClientResponse("", &response)) << "no body";

  wire::ClientRequest no_read;
  no_read.mutable_read();
  EXPECT_FALSE(DecodeClientRequest(no_read.SerializeAsString(), &request));

  const auto refused = [&](auto fill) {
    wire::ClientResponse wire;
    fill(&wire);
    return !DecodeClientResponse(wire.SerializeAsString(), &response);
  };
  using R = wire::ClientResponse;
  EXPECT_TRUE(refused([](R* r) { r->mutable_failure()->set_error(18); }));
  EXPECT_TRUE(refused([](R* r) { r->mutable_command()->set_error(256); }));
  EXPECT_TRUE(refused([](R* r) { r->mutable_command()->add_conflicts(); }));
  EXPECT_TRUE(refused([](R* r) { r->mutable_read()->set_error(999); }));
  EXPECT_TRUE(refused([](R* r) { r->mutable_keep_alive()->set_error(18); }));
  EXPECT_TRUE(refused([](R* r) { r->mutable_status()->set_role(4); }));
  EXPECT_TRUE(refused(
      [](R* r) { r->mutable_status()->mutable_node()->set_slot(256); }));
  EXPECT_TRUE(refused([](R* r) { r->mutable_command()->mutable_current(); }));
  EXPECT_TRUE(refused([](R* r) { r->mutable_read()->add_registrations(); }));
  EXPECT_TRUE(refused([](R* r) { r->mutable_read()->add_registries(); }));
}

// ------------------------------------------------------------------ limits

struct Verdict {
  Error error;
  std::string detail;
  bool operator==(const Verdict&) const = default;
};
std::ostream& operator<<(std::ostream& out, const Verdict& verdict) {
  return out << ToString(verdict.error) << " \"" << verdict.detail << "\"";
}

Verdict Validate(Operation operation, uint64_t session = 1,
                 uint64_t sequence = 1, uint64_t acknowledged = 0) {
  const Command command{.session = SessionId(session),
                        .sequence = Sequence(sequence),
                        .acknowledged = Sequence(acknowledged),
                        .operation = std::move(operation)};
  Verdict verdict;
  verdict.error = ValidateCommand(command, &verdict.detail);
  // The door for a client's bytes says the same as the check of the value.
  Command parsed;
  Verdict door;
  door.error =
      ParseClientCommand(EncodeCommand(command), &parsed, &door.detail);
  EXPECT_EQ(door, verdict);
  if (door.error == Error::kOk) {
    EXPECT_EQ(parsed, command);
  }
  return verdict;
}
Verdict ValidateOpen(size_t nonce_bytes, int64_t ttl_us) {
  return Validate(OpenSession{.nonce = std::string(nonce_bytes, 'n'),
                              .ttl = raft::Micros(ttl_us)},
                  0, 0);
}
Verdict ValidateOneRead(ReadOperation operation) {
  Verdict verdict;
  verdict.error = ValidateRead(operation, &verdict.detail);
  return verdict;
}

const Verdict kFine{Error::kOk, ""};
Verdict Invalid(std::string what) { return {Error::kInvalid, std::move(what)}; }
Verdict TooLarge(std::string what) {
  return {Error::kTooLarge, std::move(what)};
}

TEST(Limits, WhoMaySayWhat) {
  const EndProcess end;
  EXPECT_EQ(Validate(end, 1, 1), kFine);
  EXPECT_EQ(Validate(end, 0, 1), Invalid("session"));
  EXPECT_EQ(Validate(end, 1, 0), Invalid("sequence"));
  EXPECT_EQ(Validate(end, 1, 5, 5), kFine);
  EXPECT_EQ(Validate(end, 1, 5, 6), Invalid("acknowledged"));

  const OpenSession open{.nonce = "12345678"};
  EXPECT_EQ(Validate(open, 0, 0), kFine);
  EXPECT_EQ(Validate(open, 1, 0), Invalid("session"));
  EXPECT_EQ(Validate(open, 0, 1), Invalid("sequence"));
  EXPECT_EQ(Validate(open, 0, 0, 1), Invalid("acknowledged"));

  // The leader's own: fit for the log, but not from a client.
  const ExpireSessions expire{.sessions = {SessionId(1)}};
  EXPECT_EQ(Validate(expire, 0, 0), Invalid("operation"));
  std::string detail;
  EXPECT_EQ(ValidateEntry(Command{.operation = expire}, &detail), Error::kOk);
}

TEST(Limits, NonceAndTtl) {
  EXPECT_EQ(ValidateOpen(7, 0), Invalid("nonce"));
  EXPECT_EQ(ValidateOpen(8, 0), kFine);
  EXPECT_EQ(ValidateOpen(64, 0), kFine);
  EXPECT_EQ(ValidateOpen(65, 0), Invalid("nonce"));
  EXPECT_EQ(ValidateOpen(8, 1), Invalid("ttl"));
  EXPECT_EQ(ValidateOpen(8, 99'999), Invalid("ttl"));
  EXPECT_EQ(ValidateOpen(8, 100'000), kFine);
  EXPECT_EQ(ValidateOpen(8, int64_t{86'400} * 1'000'000), kFine);
  EXPECT_EQ(ValidateOpen(8, int64_t{86'400} * 1'000'000 + 1), Invalid("ttl"));
  EXPECT_EQ(ValidateOpen(8, INT64_MAX), Invalid("ttl"));
}

TEST(Limits, NamesKeysAndValues) {
  const std::string r255(255, 'r'), r256(256, 'r');
  const std::string k1024(1024, 'k'), k1025(1025, 'k');
  const std::string v64k(64 << 10, 'v'), v64k1((64 << 10) + 1, 'v');
  const auto create = [](std::string r) {
    return Validate(CreateRegistry{.registry = std::move(r)});
  };
  EXPECT_EQ(create(""), Invalid("registry"));
  EXPECT_EQ(create(r255), kFine);
  EXPECT_EQ(create(r256), TooLarge("registry"));

  // The three that name a key agree.
  const auto add = [](std::string r, std::string k, Value v) {
    return Validate(Register{.registry = r, .key = k, .value = v});
  };
  const auto remove = [](std::string r, std::string k) {
    return Validate(Unregister{.registry = r, .key = k});
  };
  const auto update = [](std::string r, std::string k, Value v) {
    return Validate(
        UpdateValue{.registry = r, .key = k, .change = SetValue{.value = v}});
  };
  const std::pair<std::pair<std::string, std::string>, Verdict> names[] = {
      {{"r", "k"}, kFine},
      {{r255, k1024}, kFine},
      {{"", "k"}, Invalid("registry")},
      {{r256, "k"}, TooLarge("registry")},
      {{"r", ""}, Invalid("key")},
      {{"r", k1025}, TooLarge("key")},
      {{"", ""}, Invalid("registry")},
  };
  for (const auto& [name, verdict] : names) {
    EXPECT_EQ(add(name.first, name.second, "v"), verdict);
    EXPECT_EQ(remove(name.first, name.second), verdict);
    EXPECT_EQ(update(name.first, name.second, "v"), verdict);
    EXPECT_EQ(ValidateOneRead(Lookup{name.first, name.second}), verdict);
    EXPECT_EQ(ValidateOneRead(Count{name.first, name.second}), verdict);
  }
  EXPECT_EQ(add("r", "k", v64k), kFine);
  EXPECT_EQ(add("r", "k", v64k1), TooLarge("value"));
  EXPECT_EQ(add("r", "k", INT64_MIN), kFine);
  EXPECT_EQ(update("r", "k", v64k), kFine);
  EXPECT_EQ(update("r", "k", v64k1), TooLarge("value"));
  EXPECT_EQ(update("r", k1025, v64k1), TooLarge("key")) << "the first decides";
}

TEST(Limits, Kind) {
  std::string detail;
  const Command command{
      .session = SessionId(1),
      .sequence = Sequence(1),
      .operation = CreateRegistry{.registry = "r", .kind = RegistryKind(3)}};
  EXPECT_EQ(ValidateCommand(command, &detail), Error::kInvalid);
  EXPECT_EQ(detail, "kind");
}

TEST(Limits, Guards) {
  const auto act = [](ActFor::What what, std::optional<RegistryKind> kind,
                      bool fenced) {
    return ActFor{.nonce = "12345678",
                  .what = std::move(what),
                  .kind = kind,
                  .fenced = fenced};
  };
  const RegistryKind unique = RegistryKind::kUnique;
  EXPECT_EQ(Validate(act(Register{"r", "k", "v"}, unique, false)), kFine);
  EXPECT_EQ(Validate(act(Claim{"r", "k", "v", 1}, unique, true)), kFine);
  EXPECT_EQ(Validate(act(EndProcess{1}, {}, true)), kFine);
  EXPECT_EQ(Validate(act(Unregister{"r", "k"}, unique, false)),
            Invalid("kind"));
  EXPECT_EQ(Validate(act(Register{"r", "k", "v"}, {}, true)),
            Invalid("fenced"));
  EXPECT_EQ(Validate(act(EndProcess{0}, {}, true)), Invalid("fenced"));
  EXPECT_EQ(Validate(act(EndSession{}, {}, true)), Invalid("fenced"));
  EXPECT_EQ(Validate(act(Claim{"r", "", "v", 1}, {}, true)), Invalid("key"));

  // The wire cannot hold these, so the client must refuse them itself.
  const auto refused_field = [](const ActFor& operation) {
    std::string detail;
    ValidateCommand({SessionId(1), Sequence(1), {}, operation}, &detail);
    return detail;
  };
  EXPECT_EQ(refused_field(act(EndProcess{1}, {}, false)), "fenced");
  EXPECT_EQ(refused_field(act(Claim{"r", "k", "v"}, RegistryKind(0), false)),
            "kind");
}

TEST(Limits, Reads) {
  EXPECT_EQ(ValidateOneRead(ListRegistries()), kFine);
  EXPECT_EQ(ValidateOneRead(Count{.registry = "r"}), kFine);
  EXPECT_EQ(ValidateOneRead(Count{.registry = ""}), Invalid("registry"));
  EXPECT_EQ(ValidateOneRead(Keys{.registry = ""}), Invalid("registry"));
  EXPECT_EQ(ValidateOneRead(Keys{.registry = "r", .after = ""}), kFine);
  EXPECT_EQ(
      ValidateOneRead(Keys{.registry = "r", .after = std::string(1024, 'a')}),
      kFine);
  EXPECT_EQ(
      ValidateOneRead(Keys{.registry = "r", .after = std::string(1025, 'a')}),
      TooLarge("after"));
}

// A valid command wrapped in unknown fields is still an entry too large.
TEST(Limits, TheEntryAsAWhole) {
  const std::string small = EncodeCommand(Command{.session = SessionId(1),
                                                  .sequence = Sequence(1),
                                                  .operation = EndProcess{}});
  // Field 1000, length-delimited, of `size` bytes in all.
  const auto padded = [&](size_t size) {
    const size_t content = size - small.size() - 5;
    std::string out = small + "\xc2\x3e";
    out.push_back(static_cast<char>((content & 0x7f) | 0x80));
    out.push_back(static_cast<char>(((content >> 7) & 0x7f) | 0x80));
    out.push_back(static_cast<char>(content >> 14));
    return out + std::string(content, 'x');
  };
  Command command;
  std::string detail;
  EXPECT_EQ(ParseClientCommand(padded(raft::kEntryBytesMax), &command, &detail),
            Error::kOk);
  EXPECT_EQ(
      ParseClientCommand(padded(raft::kEntryBytesMax + 1), &command, &detail),
      Error::kTooLarge);
  EXPECT_EQ(detail, "command");
}

// The largest commands and answers that the limits allow fit where they go.
TEST(Limits, TheLargestFit) {
  const std::string name(kRegistryNameBytesMax, 'r');
  const std::string key(kKeyBytesMax, 'k');
  const Value value = std::string(kValueBytesMax, 'v');
  const Revision last(UINT64_MAX);
  const Registration registration{
      .pid = {.session = SessionId(UINT64_MAX), .local = UINT64_MAX},
      .value = value,
      .revision = last,
      .modified = last};
  const Command command{
      .session = SessionId(UINT64_MAX),
      .sequence = Sequence(UINT64_MAX),
      .acknowledged = Sequence(UINT64_MAX),
      .operation = UpdateValue{.registry = name,
                               .key = key,
                               .change = SetValue{.value = value},
                               .expected_modified = last,
                               .process = UINT64_MAX,
                               .any_owner = true}};
  EXPECT_LE(EncodeCommand(command).size(), raft::kEntryBytesMax);

  const auto fits = [](ReadReply reply) {
    reply.error = Error::kConflict;
    reply.revision = Revision(UINT64_MAX);
    const ClientResponse response{.id = UINT64_MAX, .body = std::move(reply)};
    return EncodeClientResponse(response).size() + raft::kFrameHeaderBytes <=
           raft::kFrameBytesMax;
  };
  EXPECT_TRUE(fits(
      {.keys = std::vector<std::string>(kKeysPageMax, key), .more = true}));
  const RegistryInfo info{.name = name,
                          .kind = RegistryKind::kDuplicate,
                          .registrations = UINT64_MAX,
                          .created = last};
  EXPECT_TRUE(
      fits({.registries = std::vector<RegistryInfo>(kRegistriesMax, info)}));
  // Lookups of many small values and of few large ones.
  Registration small = registration;
  small.value = INT64_MIN;
  const size_t smalls = kLookupBytesMax / (kRegistrationBytes + 8);
  const size_t larges = kLookupBytesMax / (kRegistrationBytes + kValueBytesMax);
  EXPECT_TRUE(
      fits({.registrations = std::vector<Registration>(smalls, small)}));
  EXPECT_TRUE(
      fits({.registrations = std::vector<Registration>(larges, registration)}));
}

}  // namespace
}  // namespace raregistry::registry

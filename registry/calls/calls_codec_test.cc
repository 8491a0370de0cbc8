// The handwritten paths of the codec must agree with the generated code.
#include "registry/calls/calls_codec.h"

#include <cstdint>
#include <string>

#include "gtest/gtest.h"
#include "rapidcheck.h"
#include "rapidcheck/gtest.h"
#include "raregistry/registry/calls/calls.pb.h"
#include "registry/protocol/draws.h"
#include "registry/protocol/shortage.h"

namespace raregistry::registry {
namespace {

using testing::DrawNumber;

// Half of the texts are near the size at which the generated code takes over.
std::string DrawText() {
  const size_t padding =
      *rc::gen::element<size_t>(0, testing::DrawInRange<size_t>(4'000, 4'100));
  return *rc::gen::arbitrary<std::string>() + std::string(padding, 'x');
}

// A later field replaces an earlier one, or is unknown or invalid.
std::string DrawSuffix() {
  return *rc::gen::resize(
      3, rc::gen::container<std::string>(rc::gen::element<char>(
             0, 1, 8, 9, 16, 24, 32, 48, 56, static_cast<char>(0x81))));
}

// Requests to actors are left out, because they have no handwritten path.
RC_GTEST_PROP(CallsCodecTest, RequestsMatchTheGeneratedCode, ()) {
  const uint64_t id = DrawNumber();
  const uint64_t session = DrawNumber();
  const uint64_t local = DrawNumber();
  const auto timeout = DrawNumber<int64_t>();
  const CallRequest request{.id = id,
                            .process = {SessionId(session), local},
                            .text = DrawText(),
                            .timeout = raft::Micros(timeout)};
  wire::CallRequest wire;
  wire.set_id(id);
  wire.set_session(session);
  wire.set_process(local);
  wire.set_text(request.text);
  wire.set_timeout_us(timeout);
  std::string bytes = wire.SerializeAsString();
  RC_ASSERT(EncodeCallRequest(request, "stale") == bytes);
  bytes += DrawSuffix();
  CallRequest decoded{.id = 1, .text = "stale", .actor = ActorHeader()};
  const bool valid = wire.ParseFromString(bytes);
  RC_ASSERT(DecodeCallRequest(bytes, &decoded) == valid);
  const CallRequest expected{
      .id = wire.id(),
      .process = {SessionId(wire.session()), wire.process()},
      .text = wire.text(),
      .timeout = raft::Micros(wire.timeout_us())};
  const bool same = decoded == expected;
  RC_ASSERT(!valid || same);
}

RC_GTEST_PROP(CallsCodecTest, ResponsesMatchTheGeneratedCode, ()) {
  const uint64_t id = DrawNumber();
  const uint32_t outcome = *rc::gen::element(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 257);
  wire::CallResponse wire;
  wire.set_id(id);
  wire.set_outcome(outcome);
  wire.set_text(DrawText());
  std::string bytes = wire.SerializeAsString();
  if (outcome <= UINT8_MAX) {
    RC_ASSERT(EncodeCallResponse({id, static_cast<CallOutcome>(outcome),
                                  wire.text()}) == bytes);
  }
  bytes += DrawSuffix();
  CallResponse decoded{.id = 1, .text = "stale"};
  const bool valid =
      wire.ParseFromString(bytes) && wire.outcome() >= 1 && wire.outcome() <= 8;
  RC_ASSERT(DecodeCallResponse(bytes, &decoded) == valid);
  CallResponse expected{wire.id(), static_cast<CallOutcome>(wire.outcome()),
                        wire.text()};
  if (expected.outcome == CallOutcome::kFull &&
      wire.short_of() <= static_cast<uint32_t>(Shortage::kMemory)) {
    AppendShortage(static_cast<Shortage>(wire.short_of()), &expected.text);
  }
  const bool same = decoded == expected;
  RC_ASSERT(!valid || same);
}

}  // namespace
}  // namespace raregistry::registry

// The payloads of frames between clients and nodes, each behind one byte with
// its length. Every decoder sees every payload. A decoder either refuses a
// payload or returns a value that survives encoding again, and the state
// machine executes every request that the checks accept.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/check.h"
#include "raft/base/version.h"
#include "registry/protocol/record_patch.h"
#include "registry/state/state_machine.h"
#include "registry/wire/command_codec.h"
#include "registry/wire/fast_codec.h"
#include "registry/wire/generated_codec.h"
#include "registry/wire/protocol_codec.h"

namespace raregistry::registry {
namespace {

template <typename Message>
void FuzzFastCodec(std::string_view payload) {
  Message fast;
  Message generated;
  const bool valid = GeneratedDecode(payload, &generated);
  if (FastDecode(payload, &fast)) CHECK(valid && fast == generated);
  std::string fast_bytes;
  if (!valid || !FastEncode(generated, &fast_bytes)) return;
  std::string generated_bytes;
  GeneratedEncode(generated, &generated_bytes);
  CHECK(fast_bytes == generated_bytes);
}

// The payload is read as a patch, and as the value that a patch must produce.
void FuzzPatch(std::string_view base, std::string_view payload) {
  if (const auto patched = ApplyPatch(base, payload)) {
    CHECK_EQ(patched->size(), PatchedSize(payload));
  }
  if (const auto overwrites = OverwritesOf(base.size(), payload)) {
    std::string value(base);
    value.resize(PatchedSize(payload));
    for (const auto& [offset, bytes] : *overwrites) {
      value.replace(offset, bytes.size(), bytes);
    }
    CHECK(ApplyPatch(base, payload) == value);
  }
  if (const auto patch = MakePatch(base, payload)) {
    CHECK(ApplyPatch(base, *patch) == payload);
  }
}

void FuzzClockReading(std::string_view payload) {
  ClusterTime reading;
  if (!DecodeClockReading(payload, &reading)) return;
  std::string encoded;
  EncodeClockReading(reading, &encoded);
  ClusterTime again;
  CHECK(DecodeClockReading(encoded, &again));
  CHECK(again == reading);
}

void FuzzResponse(std::string_view payload) {
  ClientResponse response;
  if (!DecodeClientResponse(payload, &response)) return;
  ClientResponse again;
  CHECK(DecodeClientResponse(EncodeClientResponse(response), &again));
  CHECK(again == response);
}

void FuzzStateMarks(std::string_view payload) {
  std::vector<StateMark> marks;
  if (!DecodeStateMarks(payload, &marks)) return;
  std::string encoded;
  EncodeStateMarks(marks, &encoded);
  std::vector<StateMark> again;
  CHECK(DecodeStateMarks(encoded, &again));
  CHECK(again == marks);
}

void FuzzForwarded(std::string_view payload) {
  Forwarded message;
  if (!DecodeForwarded(payload, &message)) return;
  std::string encoded;
  EncodeForwarded(message, &encoded);
  Forwarded again;
  CHECK(DecodeForwarded(encoded, &again));
  CHECK(again == message);
}

void FuzzRequest(std::string_view payload, const StateMachine& state) {
  ClientRequest request;
  if (!DecodeClientRequest(payload, &request)) return;
  ClientRequest again;
  CHECK(DecodeClientRequest(EncodeClientRequest(request), &again));
  CHECK(again == request);
  const auto* read = std::get_if<ReadRequest>(&request.body);
  std::string detail;
  if (read != nullptr && ValidateRead(read->operation, &detail) == Error::kOk) {
    state.ReadAs(Revision(), read->operation);
  }
}

void FuzzCommand(std::string_view payload, StateMachine* state) {
  const std::optional<Command> command = DecodeCommand(payload);
  if (!command.has_value()) return;
  CHECK(DecodeCommand(EncodeCommand(*command)) == command);
  Command checked;
  std::string detail;
  if (ParseClientCommand(payload, &checked, &detail) != Error::kOk) return;
  state->Apply(state->applied() + 1, payload);
}

// The newest cluster version with session 2 and the registry "r", so that a
// short input reaches more than the first check.
StateMachine PreparedState() {
  StateMachine state;
  state.Apply(raft::Entry{
      .index = raft::Index(1),
      .kind = raft::EntryKind::kVersion,
      .payload = raft::Bytes(raft::EncodeVersion(raft::kNewestVersion))});
  const CommandReply opened = state.Apply(
      raft::Index(2),
      Command{.operation = OpenSession{.nonce = "sixteen bytes: n"}});
  const CommandReply created = state.Apply(
      raft::Index(3), Command{.session = opened.session,
                              .sequence = Sequence(1),
                              .operation = CreateRegistry{.registry = "r"}});
  CHECK(created.error == Error::kOk);
  return state;
}

void FuzzPayloads(std::string_view bytes) {
  StateMachine state = PreparedState();
  std::string_view previous;
  while (!bytes.empty()) {
    const size_t size = static_cast<uint8_t>(bytes.front());
    const std::string_view payload = bytes.substr(1, size);
    bytes.remove_prefix(1 + payload.size());
    FuzzFastCodec<Command>(payload);
    FuzzFastCodec<ClientRequest>(payload);
    FuzzFastCodec<ClientResponse>(payload);
    FuzzPatch(previous, payload);
    previous = payload;
    FuzzClockReading(payload);
    FuzzResponse(payload);
    FuzzStateMarks(payload);
    FuzzForwarded(payload);
    FuzzRequest(payload, state);
    FuzzCommand(payload, &state);
  }
  state.FreeEnded(UINT64_MAX);
  CHECK(state.digest() == state.RecomputeDigest());
}

}  // namespace
}  // namespace raregistry::registry

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  raregistry::registry::FuzzPayloads(
      {reinterpret_cast<const char*>(data), size});
  return 0;
}

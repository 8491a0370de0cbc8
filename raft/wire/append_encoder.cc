#include "raft/wire/append_encoder.h"

#include "google/protobuf/io/coded_stream.h"
#include "raft/base/check.h"
#include "raregistry/raft/wire/raft.pb.h"

namespace raregistry::raft {
namespace {

using google::protobuf::io::CodedOutputStream;

// An append is nearly all the bytes that a leader sends, so it is written
// straight into the output: no message object, one copy of each payload.
// codec_test compares with what the generated code reads and writes.
enum WireType : uint32_t { kVarint = 0, kBytes = 2 };

constexpr uint32_t Tag(int field, WireType type) {
  return static_cast<uint32_t>(field) << 3 | type;
}

size_t VarintBytes(uint64_t value) {
  return CodedOutputStream::VarintSize64(value);
}

void AppendVarint(uint64_t value, std::string* out) {
  uint8_t bytes[10];
  const uint8_t* end = CodedOutputStream::WriteVarint64ToArray(value, bytes);
  out->append(reinterpret_cast<const char*>(bytes),
              static_cast<size_t>(end - bytes));
}

// proto3 leaves out fields that are zero. Field numbers below 16 have one-byte
// tags.
size_t FieldBytes(uint64_t value) {
  return value == 0 ? 0 : 1 + VarintBytes(value);
}

void AppendField(int field, uint64_t value, std::string* out) {
  if (value == 0) return;
  AppendVarint(Tag(field, kVarint), out);
  AppendVarint(value, out);
}

size_t WireBytes(const Entry& entry) {
  const size_t payload = entry.payload.size();
  return FieldBytes(entry.term.value()) +
         FieldBytes(static_cast<uint64_t>(entry.kind)) +
         (payload == 0 ? 0 : 1 + VarintBytes(payload) + payload);
}

void AppendEntry(const Entry& entry, size_t bytes, std::string* out) {
  AppendVarint(Tag(wire::AppendRequest::kEntriesFieldNumber, kBytes), out);
  AppendVarint(bytes, out);
  AppendField(wire::Entry::kTermFieldNumber, entry.term.value(), out);
  AppendField(wire::Entry::kKindFieldNumber, static_cast<uint64_t>(entry.kind),
              out);
  if (!entry.payload.empty()) {
    AppendVarint(Tag(wire::Entry::kPayloadFieldNumber, kBytes), out);
    AppendVarint(entry.payload.size(), out);
    out->append(entry.payload.view());
  }
}

}  // namespace

void EncodeAppend(const AppendRequest& m, std::string* out) {
  size_t body = FieldBytes(m.term.value()) + FieldBytes(m.prev_index.value()) +
                FieldBytes(m.prev_term.value()) + FieldBytes(m.commit.value()) +
                FieldBytes(m.round.value());
  for (const Entry& entry : m.entries) {
    const size_t bytes = WireBytes(entry);
    body += 1 + VarintBytes(bytes) + bytes;
  }
  AppendVarint(Tag(wire::PeerMessage::kAppendRequestFieldNumber, kBytes), out);
  AppendVarint(body, out);
  const size_t begin = out->size();
  AppendField(wire::AppendRequest::kTermFieldNumber, m.term.value(), out);
  AppendField(wire::AppendRequest::kPrevIndexFieldNumber, m.prev_index.value(),
              out);
  AppendField(wire::AppendRequest::kPrevTermFieldNumber, m.prev_term.value(),
              out);
  AppendField(wire::AppendRequest::kCommitFieldNumber, m.commit.value(), out);
  AppendField(wire::AppendRequest::kRoundFieldNumber, m.round.value(), out);
  for (const Entry& entry : m.entries) {
    AppendEntry(entry, WireBytes(entry), out);
  }
  CHECK_EQ(out->size() - begin, body);
}

}  // namespace raregistry::raft

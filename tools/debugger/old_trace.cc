#include "tools/debugger/old_trace.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "raft/wire/codec.h"
#include "registry/replica/replay.h"
#include "registry/wire/protocol_codec.h"

namespace raregistry::tools {
namespace {

// A recording may begin in the middle of a frame. A frame's header ends with a
// small type number and seven zero bytes; the decoder then verifies its
// checksum.
size_t FindFrameStart(std::string_view bytes) {
  constexpr std::string_view kZeros("\0\0\0\0\0\0\0", 7);
  for (size_t at = 0; at + raft::kFrameHeaderBytes <= bytes.size(); ++at) {
    const char type = bytes[at + 8];
    if (type > 0 && type <= static_cast<char>(raft::FrameType::kClock) &&
        bytes.substr(at + 9).starts_with(kZeros)) {
      return at;
    }
  }
  return bytes.size();
}

uint64_t TakeLittleEndian(size_t size, std::string_view* bytes) {
  uint64_t number = 0;
  for (size_t i = 0; i < size && !bytes->empty(); ++i) {
    number |= uint64_t{static_cast<uint8_t>(bytes->front())} << (8 * i);
    bytes->remove_prefix(1);
  }
  return number;
}

}  // namespace

std::string OldReleaseNotice(std::string_view file) {
  registry::wire::TraceRecord first;
  if (!registry::TraceReader(file).Next(&first).value_or(false) ||
      first.header().version() != registry::kRecordingVersion) {
    return "";
  }
  for (const auto& [release, commit] : {std::pair("1.2.0", "7cd5b43"),
                                        {"1.3.0", "ca17524"},
                                        {"1.4.0", "121344c"}}) {
    if (first.header().release() != release) continue;
    return absl::StrCat("this flight recording of release ", release,
                        " was not replayed; the replay tool of commit ", commit,
                        " replays it exactly");
  }
  return "";
}

void OldTraceReader::Decode(const registry::wire::TraceBytes& input,
                            RecordedTurn* turn) {
  Stream& stream = streams_[input.connection()];
  std::string_view bytes = input.bytes();
  if (!stream.decoder.has_value()) {
    bytes.remove_prefix(FindFrameStart(bytes));
    if (bytes.empty()) return;
    stream.decoder.emplace();
  }
  raft::FrameDecoder& decoder = *stream.decoder;
  decoder.Feed(bytes);
  raft::Frame frame;
  while (decoder.Next(&frame) == raft::FrameDecoder::Result::kFrame) {
    if (frame.type == raft::FrameType::kHello) {
      raft::Hello hello;
      if (raft::DecodeHello(frame.payload, &hello) == raft::FrameError::kNone) {
        stream.peer = hello.node;
      }
    } else if (frame.type == raft::FrameType::kPeer) {
      raft::Receive receive{.from = stream.peer};
      if (raft::DecodeMessage(frame.payload, &receive.message)) {
        turn->inputs.emplace_back(std::move(receive));
      }
    } else if (frame.type == raft::FrameType::kClientRequest) {
      registry::ClientReceived received{
          registry::ConnectionId(input.connection())};
      if (registry::DecodeClientRequest(frame.payload, &received.request)) {
        turn->inputs.emplace_back(std::move(received));
      }
    }
  }
  if (decoder.error() != raft::FrameError::kNone) stream.decoder.reset();
}

std::optional<RecordedTurn> OldTraceReader::Next() {
  using Record = registry::wire::TraceRecord;
  RecordedTurn turn;
  Record record;
  absl::StatusOr<bool> read;
  while ((read = reader_.Next(&record)).value_or(false)) {
    switch (record.kind_case()) {
      case Record::kHeader:
        member_ = {static_cast<uint8_t>(record.header().node().slot()),
                   record.header().node().incarnation()};
        break;
      case Record::kCheckpoint:
        turn.at = raft::Time(record.checkpoint().time());
        turn.checkpoint = record.checkpoint();
        break;
      case Record::kTime:
        turn.at = raft::Time(record.time());
        break;
      case Record::kBytes:
        Decode(record.bytes(), &turn);
        break;
      case Record::kHandOver:
        turn.inputs.emplace_back(raft::TransferLeadership{});
        break;
      case Record::kWallClock:
        turn.inputs.emplace_back(registry::ClockReading{
            member_, registry::ClusterTime(record.wall_clock())});
        break;
      case Record::kTurn:
        turn.role = static_cast<raft::Role>(record.turn().role() & 3);
        turn.term = raft::Term(record.turn().term());
        turn.commit = raft::Index(record.turn().commit());
        turn.last = raft::Index(record.turn().last_index());
        return turn;
      default:
        break;
    }
  }
  problem_ = read.status();
  cut_off_bytes_ = reader_.cut_off_bytes();
  return std::nullopt;
}

// In all three releases, the fields begin with the time, the commit index and
// these entries.
std::vector<raft::Entry> UncommittedEntries(
    const registry::wire::TraceCheckpoint& checkpoint) {
  std::string_view rest = checkpoint.fields();
  TakeLittleEndian(8, &rest);
  if (TakeLittleEndian(8, &rest) != checkpoint.commit()) return {};
  std::vector<raft::Entry> entries;
  for (uint64_t count = TakeLittleEndian(4, &rest); count > 0; --count) {
    raft::Entry& entry = entries.emplace_back();
    entry.index = raft::Index(TakeLittleEndian(8, &rest));
    entry.term = raft::Term(TakeLittleEndian(8, &rest));
    entry.kind = static_cast<raft::EntryKind>(TakeLittleEndian(1, &rest));
    const size_t size = TakeLittleEndian(4, &rest);
    if (size > rest.size() ||
        entry.index.value() != checkpoint.commit() + entries.size()) {
      return {};
    }
    entry.payload = raft::Bytes(std::string(rest.substr(0, size)));
    rest.remove_prefix(size);
  }
  return entries;
}

void LeaderLogs::AddEntries(raft::Term previous,
                            const std::vector<raft::Entry>& entries) {
  for (const raft::Entry& entry : entries) {
    entries_.try_emplace({entry.index, entry.term}, Linked{entry, previous});
    terms_[entry.term][entry.index] = entry.term;
    previous = entry.term;
  }
}

void LeaderLogs::AddMessage(const raft::Message& message) {
  if (const auto* beat = std::get_if<raft::Heartbeat>(&message)) {
    terms_[beat->term][beat->commit] = beat->commit_term;
  } else if (const auto* append = std::get_if<raft::AppendRequest>(&message)) {
    AddEntries(append->prev_term, append->entries);
    terms_[append->term][append->prev_index + append->entries.size()] =
        append->entries.empty() ? append->prev_term
                                : append->entries.back().term;
  }
}

void LeaderLogs::Add(std::string_view file) {
  const auto loaded = registry::TraceRun::Load(file);
  if (!loaded.ok()) return;
  const raft::Raft& raft = (*loaded)->replica().node().raft();
  for (raft::Index i = raft.base().index + 1; i <= raft.last_index(); ++i) {
    AddEntries(raft.TermAt(i - 1), {raft.entry(i)});
  }
  OldTraceReader reader(file);
  while (const std::optional<RecordedTurn> turn = reader.Next()) {
    if (turn->checkpoint.has_value() && turn->commit == raft.last_index()) {
      AddEntries(raft.TermAt(turn->commit),
                 UncommittedEntries(*turn->checkpoint));
    }
    if (turn->role == raft::Role::kLeader) {
      leaders_[turn->term] = reader.member();
    }
    for (const registry::Event& input : turn->inputs) {
      if (const auto* receive = std::get_if<raft::Receive>(&input)) {
        AddMessage(receive->message);
      }
    }
  }
}

// Two logs that share an entry also share all earlier entries.
const LeaderLogs::Linked* LeaderLogs::Find(raft::Term term,
                                           raft::Index index) const {
  auto& terms = terms_[term];
  for (auto at = terms.lower_bound(index); at != terms.end();) {
    const auto found = entries_.find(*at);
    if (found == entries_.end()) break;
    if (at->first == index) return &found->second;
    at = terms.emplace_hint(at, at->first - 1, found->second.previous);
  }
  return nullptr;
}

raft::NodeId LeaderLogs::LeaderOf(raft::Term term) const {
  const auto found = leaders_.find(term);
  return found == leaders_.end() ? raft::NodeId() : found->second;
}

}  // namespace raregistry::tools

#include "raft/wire/codec.h"

#include <algorithm>
#include <utility>

#include "google/protobuf/arena.h"
#include "raft/base/check.h"
#include "raft/io/membership.h"
#include "raft/wire/append_encoder.h"
#include "raft/wire/enrollment_codec.h"
#include "raregistry/raft/wire/raft.pb.h"

namespace raregistry::raft {
namespace {

// Indexes from a peer are kept far from where adding to them overflows.
constexpr uint64_t kIndexMax = uint64_t{1} << 62;
// And terms: every member adopts the highest that it hears and keeps it on
// disk, so one frame with the last term there is would end all elections.
constexpr uint64_t kTermMax = uint64_t{1} << 62;

// The place before the first entry has term 0, and no other has.
bool IsPlace(uint64_t index, uint64_t term) {
  return index <= kIndexMax && (index == 0) == (term == 0);
}

// On the wire, the first cluster version is 0: release 1.0 names none.
uint32_t ToWire(Version version) {
  return version == kFirstVersion ? 0 : version.value();
}
Version VersionFromWire(uint32_t version) {
  return std::max(Version(version), kFirstVersion);
}

// --------------------------------------------------------------- to the wire

void ToWire(const VoteRequest& m, wire::PeerMessage* out) {
  wire::VoteRequest* w = out->mutable_vote_request();
  w->set_term(m.term.value());
  w->set_pre_vote(m.pre_vote);
  w->set_last_index(m.last_index.value());
  w->set_last_term(m.last_term.value());
  w->set_transfer(m.transfer);
}

void ToWire(const VoteReply& m, wire::PeerMessage* out) {
  wire::VoteReply* w = out->mutable_vote_reply();
  w->set_term(m.term.value());
  w->set_pre_vote(m.pre_vote);
  w->set_granted(m.granted);
}

void ToWire(const AppendReply& m, wire::PeerMessage* out) {
  wire::AppendReply* w = out->mutable_append_reply();
  w->set_term(m.term.value());
  w->set_accepted(m.accepted);
  w->set_match(m.match.value());
  w->set_hint_index(m.hint_index.value());
  w->set_hint_term(m.hint_term.value());
  w->set_round(m.round.value());
  w->set_applied(m.applied.value());
}

void ToWire(const Heartbeat& m, wire::PeerMessage* out) {
  wire::Heartbeat* w = out->mutable_heartbeat();
  w->set_term(m.term.value());
  w->set_commit(m.commit.value());
  w->set_commit_term(m.commit_term.value());
  w->set_round(m.round.value());
  w->set_leader_commit(m.leader_commit.value());
  w->set_unheard(m.unheard);
  for (const NodeId node : m.stalled) {
    wire::NodeId* added = w->add_stalled();
    added->set_slot(node.slot);
    added->set_incarnation(node.incarnation);
  }
}

void ToWire(const HeartbeatReply& m, wire::PeerMessage* out) {
  wire::HeartbeatReply* w = out->mutable_heartbeat_reply();
  w->set_term(m.term.value());
  w->set_round(m.round.value());
  w->set_low_on_space(m.low_on_space);
  w->set_stalled(m.stalled);
  w->set_pressure(m.pressure);
}

void ToWire(const ReadIndexRequest& m, wire::PeerMessage* out) {
  wire::ReadIndexRequest* w = out->mutable_read_index_request();
  w->set_term(m.term.value());
  w->set_id(m.id.value());
  w->set_boot(m.boot);
}

void ToWire(const ReadIndexReply& m, wire::PeerMessage* out) {
  wire::ReadIndexReply* w = out->mutable_read_index_reply();
  w->set_term(m.term.value());
  w->set_id(m.id.value());
  w->set_boot(m.boot);
  w->set_ok(m.ok);
  w->set_index(m.index.value());
}

void ToWire(const TimeoutNow& m, wire::PeerMessage* out) {
  out->mutable_timeout_now()->set_term(m.term.value());
}

void ToWire(const EntryId& id, wire::EntryId* w) {
  w->set_index(id.index.value());
  w->set_term(id.term.value());
}

void ToWire(const SnapshotPlace& place, wire::SnapshotPlace* w) {
  w->set_offset(place.offset);
  w->set_sequence(place.sequence);
  w->set_checksum(place.checksum);
}

void ToWire(const SnapshotRequest& m, wire::PeerMessage* out) {
  wire::SnapshotRequest* w = out->mutable_snapshot_request();
  w->set_term(m.term.value());
  wire::SnapshotName* name = w->mutable_snapshot();
  ToWire(m.snapshot.last, name->mutable_last());
  name->set_digest_high(m.snapshot.digest.high);
  name->set_digest_low(m.snapshot.digest.low);
  name->mutable_origin()->set_slot(m.snapshot.origin.slot);
  name->mutable_origin()->set_incarnation(m.snapshot.origin.incarnation);
  w->set_configuration(m.configuration.data(), m.configuration.size());
  ToWire(m.at, w->mutable_at());
  w->set_checksum(m.checksum);
  w->set_payload(m.payload.data(), m.payload.size());
  w->set_end(m.end);
  for (const SnapshotSlice& slice : m.more) {
    wire::SnapshotSlice* added = w->add_more();
    added->set_checksum(slice.checksum);
    added->set_payload(slice.payload.data(), slice.payload.size());
  }
  w->set_last(m.last);
  w->set_pass(m.pass);
  w->set_version(ToWire(m.version));
}

void ToWire(const SnapshotReply& m, wire::PeerMessage* out) {
  wire::SnapshotReply* w = out->mutable_snapshot_reply();
  w->set_term(m.term.value());
  ToWire(m.snapshot, w->mutable_snapshot());
  ToWire(m.at, w->mutable_at());
  ToWire(m.next, w->mutable_next());
  w->set_installed(m.installed);
  w->set_match(m.match.value());
  w->set_pass(m.pass);
  w->set_no_state(m.no_state);
}

// ------------------------------------------------------------- from the wire

bool FromWire(const wire::VoteRequest& w, VoteRequest* m) {
  m->term = Term(w.term());
  m->pre_vote = w.pre_vote();
  m->last_index = Index(w.last_index());
  m->last_term = Term(w.last_term());
  m->transfer = w.transfer();
  // A transfer has no pre-vote: the mark on one would unseat a leader in vain.
  if (m->pre_vote && m->transfer) return false;
  return IsPlace(w.last_index(), w.last_term()) && w.last_term() <= w.term();
}

bool FromWire(const wire::VoteReply& w, VoteReply* m) {
  m->term = Term(w.term());
  m->pre_vote = w.pre_vote();
  m->granted = w.granted();
  return true;
}

bool FromWire(wire::Entry* w, Index index, Entry* entry) {
  const auto kind = static_cast<EntryKind>(w->kind());
  const bool known = w->kind() >= static_cast<uint32_t>(EntryKind::kNoop) &&
                     w->kind() <= static_cast<uint32_t>(EntryKind::kVersion);
  if (!known || w->term() == 0 || w->payload().size() > kEntryBytesMax) {
    return false;
  }
  // What a node could not follow must not enter its log.
  if (kind == EntryKind::kConfig && !DecodeMembership(w->payload())) {
    return false;
  }
  if (kind == EntryKind::kVersion && !DecodeVersion(w->payload())) {
    return false;
  }
  entry->index = index;
  entry->term = Term(w->term());
  entry->kind = kind;
  entry->payload = Bytes(std::move(*w->mutable_payload()));
  return true;
}

// Terms of a log never fall, and none is above the sender's: an append that
// says otherwise would make the receiver's log one that no leader can have.
bool FromWire(wire::AppendRequest* w, AppendRequest* m) {
  m->term = Term(w->term());
  m->prev_index = Index(w->prev_index());
  m->prev_term = Term(w->prev_term());
  m->commit = Index(w->commit());
  m->round = Round(w->round());
  const auto count = static_cast<size_t>(w->entries_size());
  if (!IsPlace(w->prev_index(), w->prev_term()) || w->commit() > kIndexMax ||
      count > kAppendEntriesMax) {
    return false;
  }
  m->entries.resize(count);
  Term last = m->prev_term;
  for (size_t i = 0; i < count; ++i) {
    if (!FromWire(w->mutable_entries(static_cast<int>(i)),
                  m->prev_index + 1 + i, &m->entries[i])) {
      return false;
    }
    if (m->entries[i].term < last) return false;
    last = m->entries[i].term;
  }
  return last <= m->term;
}

bool FromWire(const wire::AppendReply& w, AppendReply* m) {
  m->term = Term(w.term());
  m->accepted = w.accepted();
  m->match = Index(w.match());
  m->hint_index = Index(w.hint_index());
  m->hint_term = Term(w.hint_term());
  m->round = Round(w.round());
  m->applied = Index(w.applied());
  return w.match() <= kIndexMax && w.hint_index() <= kIndexMax &&
         w.applied() <= kIndexMax;
}

bool FromWire(const wire::Heartbeat& w, Heartbeat* m) {
  m->term = Term(w.term());
  m->commit = Index(w.commit());
  m->commit_term = Term(w.commit_term());
  m->round = Round(w.round());
  m->leader_commit = Index(w.leader_commit());
  m->unheard = w.unheard();
  for (const wire::NodeId& node : w.stalled()) {
    if (node.slot() > UINT8_MAX) return false;
    m->stalled.push_back(
        {static_cast<uint8_t>(node.slot()), node.incarnation()});
  }
  if (w.commit() > kIndexMax || m->commit_term > m->term) return false;
  return (m->commit == Index(0)) == (m->commit_term == Term(0));
}

bool FromWire(const wire::HeartbeatReply& w, HeartbeatReply* m) {
  m->term = Term(w.term());
  m->round = Round(w.round());
  m->low_on_space = w.low_on_space();
  m->stalled = w.stalled();
  m->pressure = w.pressure();
  return true;
}

bool FromWire(const wire::ReadIndexRequest& w, ReadIndexRequest* m) {
  m->term = Term(w.term());
  m->id = ReadId(w.id());
  m->boot = w.boot();
  return true;
}

bool FromWire(const wire::ReadIndexReply& w, ReadIndexReply* m) {
  m->term = Term(w.term());
  m->id = ReadId(w.id());
  m->boot = w.boot();
  m->ok = w.ok();
  m->index = Index(w.index());
  return w.index() <= kIndexMax;
}

bool FromWire(const wire::TimeoutNow& w, TimeoutNow* m) {
  m->term = Term(w.term());
  return true;
}

bool FromWire(const wire::EntryId& w, EntryId* id) {
  id->index = Index(w.index());
  id->term = Term(w.term());
  return IsPlace(w.index(), w.term());
}

SnapshotPlace FromWire(const wire::SnapshotPlace& w) {
  return {w.offset(), w.sequence(), w.checksum()};
}

// A piece holds so much and no more; what is in it, storage checks.
bool FromWire(wire::SnapshotRequest* w, SnapshotRequest* m) {
  m->term = Term(w->term());
  const wire::SnapshotName& name = w->snapshot();
  if (!FromWire(name.last(), &m->snapshot.last) ||
      m->snapshot.last == EntryId() || m->snapshot.last.term > m->term ||
      name.origin().slot() == 0 || name.origin().slot() > UINT8_MAX ||
      w->payload().size() > kSnapshotPieceBytesMax ||
      w->configuration().size() > kSnapshotConfigurationBytesMax ||
      (!w->configuration().empty() && !DecodeMembership(w->configuration()))) {
    return false;
  }
  m->snapshot.digest.high = name.digest_high();
  m->snapshot.digest.low = name.digest_low();
  m->snapshot.origin = {static_cast<uint8_t>(name.origin().slot()),
                        name.origin().incarnation()};
  m->configuration = Bytes(std::move(*w->mutable_configuration()));
  m->at = FromWire(w->at());
  m->checksum = w->checksum();
  m->payload = Bytes(std::move(*w->mutable_payload()));
  m->end = w->end();
  size_t bytes = m->payload.size();
  for (wire::SnapshotSlice& slice : *w->mutable_more()) {
    if (slice.payload().empty()) return false;
    bytes += slice.payload().size();
    m->more.push_back(
        {slice.checksum(), Bytes(std::move(*slice.mutable_payload()))});
  }
  m->last = w->last();
  m->pass = w->pass();
  m->version = VersionFromWire(w->version());
  return m->version <= kNewestVersion && bytes <= kSnapshotPieceBytesMax &&
         (m->payload.empty() ? m->more.empty() && !m->last : !m->end);
}

bool FromWire(const wire::SnapshotReply& w, SnapshotReply* m) {
  m->term = Term(w.term());
  m->at = FromWire(w.at());
  m->next = FromWire(w.next());
  m->installed = w.installed();
  m->match = Index(w.match());
  m->pass = w.pass();
  m->no_state = w.no_state();
  return FromWire(w.snapshot(), &m->snapshot) && w.match() <= kIndexMax;
}

// An append that is refused half-way has been emptied: the caller drops it.
bool FromWire(wire::PeerMessage* w, Message* m) {
  switch (w->body_case()) {
    case wire::PeerMessage::kVoteRequest:
      return FromWire(w->vote_request(), &m->emplace<VoteRequest>());
    case wire::PeerMessage::kVoteReply:
      return FromWire(w->vote_reply(), &m->emplace<VoteReply>());
    case wire::PeerMessage::kAppendRequest:
      return FromWire(w->mutable_append_request(),
                      &m->emplace<AppendRequest>());
    case wire::PeerMessage::kAppendReply:
      return FromWire(w->append_reply(), &m->emplace<AppendReply>());
    case wire::PeerMessage::kHeartbeat:
      return FromWire(w->heartbeat(), &m->emplace<Heartbeat>());
    case wire::PeerMessage::kHeartbeatReply:
      return FromWire(w->heartbeat_reply(), &m->emplace<HeartbeatReply>());
    case wire::PeerMessage::kReadIndexRequest:
      return FromWire(w->read_index_request(), &m->emplace<ReadIndexRequest>());
    case wire::PeerMessage::kReadIndexReply:
      return FromWire(w->read_index_reply(), &m->emplace<ReadIndexReply>());
    case wire::PeerMessage::kTimeoutNow:
      return FromWire(w->timeout_now(), &m->emplace<TimeoutNow>());
    case wire::PeerMessage::kSnapshotRequest:
      return FromWire(w->mutable_snapshot_request(),
                      &m->emplace<SnapshotRequest>());
    case wire::PeerMessage::kSnapshotReply:
      return FromWire(w->snapshot_reply(), &m->emplace<SnapshotReply>());
    case wire::PeerMessage::BODY_NOT_SET:
      return false;
  }
  return false;
}

void ToWire(NodeId node, wire::NodeId* w) {
  w->set_slot(node.slot);
  w->set_incarnation(node.incarnation);
}
void ToWire(const Founder& founder, wire::Founder* w) {
  ToWire(founder.node, w->mutable_node());
  w->set_disk(founder.disk.value());
}

bool FromWire(const wire::NodeId& w, NodeId* node) {
  *node = {static_cast<uint8_t>(w.slot()), w.incarnation()};
  return w.slot() != 0 && w.slot() <= UINT8_MAX;
}
bool FromWire(const wire::Founder& w, Founder* founder) {
  founder->disk = DiskId(w.disk());
  return FromWire(w.node(), &founder->node);
}
// A list of first members, or of their disks.
template <typename Wire, typename T>
bool FromWire(const google::protobuf::RepeatedPtrField<Wire>& w,
              std::vector<T>* list) {
  if (w.size() > kVotersMax) return false;
  for (const Wire& one : w) {
    if (!FromWire(one, &list->emplace_back())) return false;
  }
  return true;
}

bool Parse(std::string_view payload, google::protobuf::MessageLite* message) {
  return payload.size() <= kFramePayloadBytesMax &&
         message->ParseFromArray(payload.data(),
                                 static_cast<int>(payload.size()));
}

}  // namespace

void EncodeHello(const Hello& hello, std::string* out) {
  wire::Hello w;
  w.set_magic(kHelloMagic);
  w.set_version_min(hello.version_min);
  w.set_version_max(hello.version_max);
  w.set_cluster(hello.cluster.value());
  if (hello.node.valid()) {
    w.mutable_node()->set_slot(hello.node.slot);
    w.mutable_node()->set_incarnation(hello.node.incarnation);
  }
  w.set_boot(hello.boot);
  w.set_address(hello.address);
  w.set_understands(ToWire(hello.versions.understands));
  w.set_allows(ToWire(hello.versions.allows));
  w.set_stage(static_cast<uint32_t>(hello.introduction.stage));
  w.set_disk(hello.introduction.disk.value());
  w.set_founding(hello.introduction.cluster.value());
  w.set_refusal(static_cast<uint32_t>(hello.introduction.refusal));
  w.set_for_members(hello.for_members);
  w.set_memory(hello.memory);
  w.set_life(hello.life);
  w.set_role(static_cast<uint32_t>(hello.role));
  w.set_full(hello.full);
  if (!hello.client_name.empty()) w.set_client_name(hello.client_name);
  if (!hello.release.empty()) w.set_release(hello.release);
  if (!hello.source.empty()) w.set_source(hello.source);
  w.set_asks_for_leader(hello.asks_for_leader);
  w.set_leaderless(hello.leaderless);
  w.set_secret(hello.secret);
  w.set_secret_sha256(hello.secret_sha256);
  for (const std::string& name : hello.certificates) w.add_certificates(name);
  EnrollmentToWire(hello, &w);
  CHECK(w.AppendToString(out));
}

FrameError DecodeHello(std::string_view payload, Hello* hello) {
  wire::Hello w;
  if (!Parse(payload, &w) || w.magic() != kHelloMagic) {
    return FrameError::kBadHello;
  }
  if (w.version_min() > kProtocolVersionMax ||
      w.version_max() < kProtocolVersionMin) {
    return FrameError::kVersion;
  }
  hello->version_min = w.version_min();
  hello->version_max = w.version_max();
  hello->cluster = ClusterId(w.cluster());
  hello->node = kNobody;
  if (w.has_node()) {
    if (w.node().slot() == 0 || w.node().slot() > UINT8_MAX) {
      return FrameError::kBadHello;
    }
    hello->node =
        NodeId{static_cast<uint8_t>(w.node().slot()), w.node().incarnation()};
  }
  hello->boot = w.boot();
  hello->for_members = w.for_members();
  hello->memory = w.memory();
  hello->life = std::move(*w.mutable_life());
  hello->role = w.role() > static_cast<uint32_t>(ClientRole::kOperator)
                    ? ClientRole::kProgram
                    : static_cast<ClientRole>(w.role());
  hello->full = std::move(*w.mutable_full());
  hello->client_name = w.client_name();
  hello->release = w.release();
  hello->source = w.source();
  hello->asks_for_leader = w.asks_for_leader();
  hello->leaderless = w.leaderless();
  hello->secret = std::move(*w.mutable_secret());
  hello->secret_sha256 = std::move(*w.mutable_secret_sha256());
  hello->certificates = {
      std::make_move_iterator(w.mutable_certificates()->begin()),
      std::make_move_iterator(w.mutable_certificates()->end())};
  hello->address = std::move(*w.mutable_address());
  hello->versions.understands = VersionFromWire(w.understands());
  hello->versions.allows =
      std::min(VersionFromWire(w.allows()), hello->versions.understands);
  if (w.stage() > static_cast<uint32_t>(Stage::kJoiner) ||
      !EnrollmentFromWire(w, hello)) {
    return FrameError::kBadHello;
  }
  hello->introduction = {
      .stage = static_cast<Stage>(w.stage()),
      .disk = DiskId(w.disk()),
      .cluster = FoundingId(w.founding()),
      // Whatever a later release calls it, it is a refusal.
      .refusal = static_cast<Refusal>(
          std::min(w.refusal(), static_cast<uint32_t>(Refusal::kRunsTwice)))};
  return FrameError::kNone;
}

void EncodeFounderSays(const FounderSays& says, std::string* out) {
  wire::FounderSays w;
  w.set_disk(says.disk.value());
  for (const NodeId node : says.list) ToWire(node, w.add_list());
  for (const Founder& one : says.founders) ToWire(one, w.add_founders());
  w.set_question(says.question);
  w.set_founded(says.founded);
  for (const Founder& one : says.asks) ToWire(one, w.add_asks());
  for (const NodeId node : says.absent) ToWire(node, w.add_absent());
  for (const FounderSays::Agreement& agreement : says.agrees) {
    wire::FounderSays::Agreement* added = w.add_agrees();
    ToWire(agreement.with, added->mutable_with());
    added->set_question(agreement.question);
  }
  CHECK(w.AppendToString(out));
}

bool DecodeFounderSays(std::string_view payload, FounderSays* says) {
  wire::FounderSays w;
  if (!Parse(payload, &w)) return false;
  *says = {};
  says->disk = DiskId(w.disk());
  says->question = w.question();
  says->founded = w.founded();
  for (const wire::FounderSays::Agreement& agreement : w.agrees()) {
    FounderSays::Agreement& added = says->agrees.emplace_back();
    added.question = agreement.question();
    if (!FromWire(agreement.with(), &added.with)) return false;
  }
  return says->agrees.size() <= size_t{kVotersMax} &&
         FromWire(w.list(), &says->list) &&
         FromWire(w.absent(), &says->absent) &&
         FromWire(w.founders(), &says->founders) &&
         FromWire(w.asks(), &says->asks);
}

void EncodeMessage(const Message& message, std::string* out) {
  std::visit(
      [out](const auto& m) {
        using Kind = std::decay_t<decltype(m)>;
        if constexpr (std::is_same_v<Kind, AppendRequest>) {
          EncodeAppend(m, out);
        } else {
          wire::PeerMessage w;
          ToWire(m, &w);
          CHECK(w.AppendToString(out));
        }
      },
      message);
}

bool DecodeMessage(std::string_view payload, Message* message) {
  // Small messages decode without an allocation for their parts.
  alignas(8) char block[1024];
  google::protobuf::ArenaOptions options;
  options.initial_block = block;
  options.initial_block_size = sizeof(block);
  google::protobuf::Arena arena(options);
  auto* w = wire::PeerMessage::default_instance().New(&arena);
  return Parse(payload, w) && FromWire(w, message) &&
         TermOf(*message).value() <= kTermMax;
}

}  // namespace raregistry::raft

#include "registry/state/snapshot_loader.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "google/protobuf/arena.h"
#include "raft/base/check.h"
#include "raft/base/little_endian.h"
#include "raregistry/registry/wire/registry.pb.h"
#include "registry/state/state_entries.h"
#include "registry/wire/wire_accounts.h"
#include "registry/wire/wire_messages.h"
#include "registry/wire/wire_values.h"

namespace raregistry::registry {
namespace {

static_assert(kSnapshotLengthBytes == sizeof(uint32_t));
size_t LengthAt(std::string_view bytes) {
  return raft::little_endian::Get<uint32_t>(bytes, 0);
}

bool ValueFits(const Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  return text == nullptr || text->size() <= kValueBytesMax;
}

}  // namespace

absl::Status SnapshotLoader::Wrong(std::string_view why) const {
  return absl::DataLossError(absl::StrCat(
      "record ", records_, " of the snapshot: ", std::string(why)));
}

absl::Status SnapshotLoader::Add(std::string_view bytes) {
  bytes_ += bytes.size();
  while (failed_.ok() && !bytes.empty()) {
    // As much as the record at hand needs, so that the rest is not copied.
    size_t wanted = kSnapshotLengthBytes;
    if (rest_.size() >= kSnapshotLengthBytes) wanted += LengthAt(rest_);
    const size_t more = std::min(bytes.size(), wanted - rest_.size());
    rest_.append(bytes.substr(0, more));
    bytes.remove_prefix(more);
    if (rest_.size() < kSnapshotLengthBytes) break;
    const size_t length = LengthAt(rest_);
    if (length == 0 || length > kSnapshotRecordBytesMax) {
      failed_ = Wrong("no record is that long");
    } else if (rest_.size() == kSnapshotLengthBytes + length) {
      failed_ = OnRecord(std::string_view(rest_).substr(kSnapshotLengthBytes));
      rest_.clear();
      ++records_;
    }
  }
  return failed_;
}

absl::Status SnapshotLoader::OnRecord(std::string_view bytes) {
  // What a record is made of lies side by side, and goes at once.
  char room[2048];
  google::protobuf::ArenaOptions options;
  options.initial_block = room;
  options.initial_block_size = sizeof room;
  google::protobuf::Arena arena(options);
  auto& record = *wire::SnapshotRecord::default_instance().New(&arena);
  if (!record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return Wrong("its bytes are damaged");
  }
  if (ended_) return Wrong("it stands behind the end");
  if (record.has_head() != (records_ == 0))
    return Wrong("the head comes first");
  switch (record.kind_case()) {
    case wire::SnapshotRecord::kHead:
      return On(record.head());
    case wire::SnapshotRecord::kRegistry:
      return On(record.mutable_registry());
    case wire::SnapshotRecord::kRegistration:
      return On(record.mutable_registration());
    case wire::SnapshotRecord::kSession:
      return On(record.mutable_session());
    case wire::SnapshotRecord::kReply:
      return On(record.mutable_reply());
    case wire::SnapshotRecord::kAccount:
      return On(record.mutable_account());
    case wire::SnapshotRecord::kTakenSecret:
      state_.accounts_.Take(record.taken_secret());
      return absl::OkStatus();
    case wire::SnapshotRecord::kStoredRecord:
      return On(record.mutable_stored_record());
    case wire::SnapshotRecord::kReceipt:
      return On(record.mutable_receipt());
    case wire::SnapshotRecord::kMessage:
      return On(record.mutable_message());
    case wire::SnapshotRecord::kInterruption:
      return On(record.interruption());
    case wire::SnapshotRecord::kEnd:
      return On(record.end());
    case wire::SnapshotRecord::KIND_NOT_SET:
      break;
  }
  return Wrong("of no kind that is known here");
}

absl::Status SnapshotLoader::On(const wire::SnapshotHead& head) {
  const raft::Version version(head.version());
  if (version < raft::kFirstVersion || version > raft::kNewestVersion) {
    return absl::FailedPreconditionError(
        absl::StrCat("the snapshot's state has version ", head.version(),
                     "; this build reads ", raft::kNewestVersion.value()));
  }
  state_.version_ = version;
  state_.applied_ = raft::Index(head.index());
  digest_ = {.high = head.digest_high(), .low = head.digest_low()};
  return absl::OkStatus();
}

absl::Status SnapshotLoader::On(wire::SnapshotRegistry* registry) {
  const Revision created(registry->created());
  RegistryKind kind;
  if (created == Revision(0) || created > state_.applied_ ||
      registry->name().size() > kRegistryNameBytesMax ||
      !FromWire(registry->kind(), &kind)) {
    return Wrong("no such registry can be");
  }
  std::string& name = *registry->mutable_name();
  if (!state_.registry_of_name_.emplace(name, created).second ||
      !state_.registries_.try_emplace(created, std::move(name), kind, created)
           .second) {
    return Wrong("a registry twice");
  }
  return absl::OkStatus();
}

absl::Status SnapshotLoader::On(wire::SnapshotAccount* in) {
  const AccountId id(in->created());
  Account account{.name = std::move(*in->mutable_name()),
                  .certificates = FromWire(in->mutable_certificates())};
  bool fits = id <= state_.applied_ && IsAccountName(account.name) &&
              in->secrets_since_size() == in->secrets_sha256_size() &&
              FromWire(in->mutable_grants(), &account.grants);
  for (int i = 0; fits && i < in->secrets_since_size(); ++i) {
    const Revision since(in->secrets_since(i));
    fits = since >= id && since <= state_.applied_;
    account.secrets.push_back({since, in->secrets_sha256(i)});
  }
  if (!fits) return Wrong("no such account can be");
  if (id == AccountId()) {
    state_.accounts_.Allow(id, std::move(account.grants));
    return absl::OkStatus();
  }
  if (state_.accounts_.Has(id) ||
      state_.accounts_.FindNamed(account.name).has_value()) {
    return Wrong("an account twice");
  }
  state_.accounts_.Add(id, std::move(account));
  return absl::OkStatus();
}

absl::Status SnapshotLoader::On(wire::SnapshotRegistration* in) {
  Loose loose{.registry = Revision(in->registry())};
  if (!FromWire(in->mutable_registration(), &loose.registration)) {
    return Wrong("no registration");
  }
  loose.key = std::move(*in->mutable_key());
  loose.queued = in->queued();
  const Registration& registration = loose.registration;
  if (loose.key.size() > kKeyBytesMax || !ValueFits(registration.value) ||
      registration.revision <= loose.registry ||
      registration.modified < registration.revision ||
      registration.modified > state_.applied_) {
    return Wrong("no such registration can be");
  }
  const SessionId owner = registration.pid.session;
  if (!state_.registries_.contains(loose.registry) || loose.queued ||
      (owner != SessionId() && !state_.sessions_.contains(owner))) {
    loose_.push_back(std::move(loose));
    return absl::OkStatus();
  }
  return Place(std::move(loose));
}

// All that there is to do with it, while it is at hand. What its session holds
// is not written: it follows.
absl::Status SnapshotLoader::Place(Loose loose) {
  const auto found = state_.registries_.find(loose.registry);
  if (found == state_.registries_.end()) {
    return Wrong("a registration in no registry");
  }
  if (loose.registration.pid.session == SessionId()) {
    return PlaceMetadata(std::move(loose));
  }
  Registry& registry = found->second;
  const Registration& registration = loose.registration;
  const auto owner = state_.sessions_.find(registration.pid.session);
  if (owner == state_.sessions_.end()) {
    return Wrong("a registration of no session");
  }
  Record* const record = registry.Restore(loose.key, ViewOf(registration));
  if (record == nullptr) {
    return Wrong("a registration where another one stands");
  }
  const StateDigest share = DigestOf(*record);
  placed_ += share;
  owner->second.CountIn(loose.registry, share);
  owner->second.AddHolding(record);
  ++state_.registrations_;
  state_.registration_bytes_ += record->size();
  return absl::OkStatus();
}

// After all registrations: who waits, waits for somebody.
absl::Status SnapshotLoader::PlaceInQueue(Loose loose) {
  const auto found = state_.registries_.find(loose.registry);
  const Pid pid = loose.registration.pid;
  const auto waiting = state_.sessions_.find(pid.session);
  if (found == state_.registries_.end() || waiting == state_.sessions_.end() ||
      found->second.kind() != RegistryKind::kUnique ||
      found->second.FindFirst(loose.key) == nullptr) {
    return Wrong("a place in no queue");
  }
  Registry& registry = found->second;
  const Revision revision = loose.registration.revision;
  state_.text_bytes_ += MemoryOfPlace(loose.key, loose.registration.value);
  if (!waiting->second.mutable_places()
           ->insert({pid.local, loose.registry, loose.key, revision})
           .second ||
      !registry.RestorePlace(loose.key, std::move(loose.registration))) {
    return Wrong("a place twice");
  }
  ++state_.queued_;
  state_.NoteAwaited(registry, loose.key);
  return absl::OkStatus();
}

absl::Status SnapshotLoader::PlaceMetadata(Loose loose) {
  Registry& registry = state_.registries_.at(loose.registry);
  state_.text_bytes_ += MemoryOfMetadata(loose.key, loose.registration.value);
  if (!registry.mutable_metadata()
           ->try_emplace(std::move(loose.key), std::move(loose.registration))
           .second) {
    return Wrong("metadata twice");
  }
  return absl::OkStatus();
}

absl::Status SnapshotLoader::On(wire::SnapshotSession* in) {
  const SessionId id(in->id());
  if (id == SessionId(0) || id.value() > state_.applied_.value() ||
      in->nonce().size() > kNonceBytesMax || in->ttl_us() > INT64_MAX ||
      in->silent() > kSilentMax || in->host().size() > kHostBytesMax ||
      in->held() > state_.applied_.value()) {
    return Wrong("no such session can be");
  }
  std::string& nonce = *in->mutable_nonce();
  if (!state_.session_of_nonce_.emplace(nonce, id).second) {
    return Wrong("a session twice");
  }
  const auto [added, news] = state_.sessions_.try_emplace(
      id, std::move(nonce), raft::Duration(static_cast<int64_t>(in->ttl_us())));
  if (!news) return Wrong("a session twice");
  added->second.RaiseLowWater(Sequence(in->low_water()));
  added->second.set_silent(in->silent());
  added->second.set_held(Revision(in->held()));
  ReleasedProcesses& released = *added->second.mutable_released();
  released.floor = in->released_floor();
  released.above.assign(in->released().begin(), in->released().end());
  if (!released.IsValid()) return Wrong("impossible released processes");
  // A member of an older release would load this state without them.
  if (state_.version_ < ActFor::kGuardedSince && !released.above.empty()) {
    return Wrong("released processes before cluster version 4");
  }
  if (in->machine().size() > kIdentityFieldBytesMax ||
      in->program().size() > kIdentityFieldBytesMax) {
    return Wrong("a machine or program name that is too long");
  }
  state_.SetIdentity(&added->second, IdentityFromWire(*in));
  if (state_.version_ < ProgramIdentity::kSince && state_.has_identities()) {
    return Wrong("a machine or program name before cluster version 4");
  }
  const AccountId owner(in->account());
  if (!state_.accounts_.Has(owner)) return Wrong("a session of no account");
  added->second.set_account(owner);
  if (owner != AccountId()) state_.accounts_.AddSession(owner, id);
  if (!in->host().empty()) {
    added->second.set_host(std::move(*in->mutable_host()));
    ++state_.hosts_;
  }
  return absl::OkStatus();
}

absl::Status SnapshotLoader::On(wire::SnapshotReplyKept* in) {
  LooseReply loose{.session = SessionId(in->session()),
                   .sequence = Sequence(in->sequence())};
  if (!FromWire(in->mutable_reply(), &loose.reply)) return Wrong("no reply");
  if (!state_.sessions_.contains(loose.session)) {
    loose_replies_.push_back(std::move(loose));
    return absl::OkStatus();
  }
  return Place(std::move(loose));
}

absl::Status SnapshotLoader::Place(LooseReply loose) {
  const auto found = state_.sessions_.find(loose.session);
  if (found == state_.sessions_.end()) return Wrong("a reply to no session");
  Session& session = found->second;
  if (loose.sequence < session.low_water() ||
      loose.sequence - session.low_water() >= kReplyWindow ||
      session.FindReply(loose.sequence) != nullptr) {
    return Wrong("no such reply can be kept");
  }
  state_.text_bytes_ -= session.reply_memory();
  session.KeepReply(loose.sequence, loose.reply,
                    DigestOf(loose.session, loose.sequence, loose.reply));
  state_.text_bytes_ += session.reply_memory();
  return absl::OkStatus();
}

absl::Status SnapshotLoader::On(wire::SnapshotStoredRecord* in) {
  const Revision registry(in->registry());
  const Revision modified(in->modified());
  if (state_.version_ < SaveRecord::kSince || in->key().empty() ||
      in->key().size() > kKeyBytesMax || in->value().empty() ||
      in->value().size() > kValueBytesMax || modified <= registry ||
      modified > state_.applied_ ||
      (in->patched() && state_.version_ < kMessagesSince)) {
    return Wrong("an invalid stored record");
  }
  if (state_.records_.PutRecord(
          {registry, std::move(*in->mutable_key())},
          {std::move(*in->mutable_value()), modified, in->patched()},
          state_.Update())) {
    return Wrong("a duplicate stored record");
  }
  return absl::OkStatus();
}

absl::Status SnapshotLoader::On(wire::SnapshotReceipt* in) {
  wire::SavedCall& call = *in->mutable_call();
  const Revision modified(in->modified());
  if (state_.version_ < SaveRecord::kSince || in->registry().empty() ||
      in->registry().size() > kRegistryNameBytesMax ||
      call.slot() >= kCallSlots || call.response().size() > kValueBytesMax ||
      modified.value() <= call.session() || modified > state_.applied_) {
    return Wrong("an invalid receipt");
  }
  if (state_.records_.PutReceipt(
          {SessionId(call.session()), in->registry(), call.slot()},
          {Sequence(call.sequence()), call.failed(),
           std::move(*call.mutable_response()), modified},
          state_.Update())) {
    return Wrong("a duplicate receipt");
  }
  return absl::OkStatus();
}

absl::Status SnapshotLoader::On(wire::SnapshotMessage* in) {
  const Revision type(in->registry());
  const std::string& key = in->key();
  ActorMessage message;
  if (state_.version_ < kMessagesSince || type == Revision() || key.empty() ||
      key.size() > kKeyBytesMax || !FromWire(in->mutable_message(), &message) ||
      message.id == ActorMessageId() || message.modified > state_.applied_ ||
      message.request.size() > kValueBytesMax ||
      (message.taken() && message.parked()) ||
      (message.last_run && message.crashes() < kInterruptionsMax) ||
      (state_.version_ < kSchedulingSince &&
       (message.last_run || message.first_due != ClusterTime()))) {
    return Wrong("an invalid message");
  }
  if (!state_.mailboxes_.Load(type, key, std::move(message), state_.Update())) {
    return Wrong("a duplicate message");
  }
  return absl::OkStatus();
}

absl::Status SnapshotLoader::On(const wire::SnapshotInterruption& in) {
  if (state_.version_ < kMessagesSince) return Wrong("an invalid interruption");
  state_.mailboxes_.SetInterruption(
      Revision(in.registry()),
      Interruption{SessionId(in.session()), ToClusterTime(in.time()),
                   in.cautious()},
      state_.Update());
  return absl::OkStatus();
}

absl::Status SnapshotLoader::CheckSavedState() const {
  const auto& records = state_.records_.records();
  for (auto it = records.begin(); it != records.end();) {
    const auto found = state_.registries_.find(std::get<Revision>(it->first));
    if (found == state_.registries_.end() ||
        found->second.kind() != RegistryKind::kUnique) {
      return Wrong("a stored record without a unique registry");
    }
    it = records.lower_bound(RecordKey(found->first + 1, ""));
  }
  for (Revision type = state_.messages().TypeAfter(Revision());
       type != Revision(); type = state_.messages().TypeAfter(type)) {
    const auto found = state_.registries_.find(type);
    if (found == state_.registries_.end() ||
        found->second.kind() != RegistryKind::kUnique) {
      return Wrong("a message without a unique registry");
    }
  }
  for (const auto& [id, totals] : state_.records_.totals()) {
    const auto found = state_.sessions_.find(id);
    if (found == state_.sessions_.end() ||
        found->second.ttl() == raft::Duration(0)) {
      return Wrong("a receipt without a leased session");
    }
  }
  return absl::OkStatus();
}

absl::Status SnapshotLoader::On(const wire::SnapshotEnd& end) {
  ended_ = true;
  if (end.records() == records_) return absl::OkStatus();
  return Wrong("records are missing");
}

absl::StatusOr<StateMachine> SnapshotLoader::Finish() {
  if (failed_.ok() && !ended_) failed_ = Wrong("the end is missing");
  for (Loose& loose : loose_) {
    if (failed_.ok() && !loose.queued) failed_ = Place(std::move(loose));
  }
  for (Loose& loose : loose_) {
    if (failed_.ok() && loose.queued) failed_ = PlaceInQueue(std::move(loose));
  }
  for (LooseReply& loose : loose_replies_) {
    if (failed_.ok()) failed_ = Place(std::move(loose));
  }
  if (failed_.ok()) failed_ = CheckSavedState();
  if (!failed_.ok()) return failed_;
  // The digest already includes the records, receipts and messages.
  state_.digest_ += state_.DigestOfTheRest();
  state_.digest_ += placed_;
  if (state_.digest_ != digest_) {
    failed_ = absl::DataLossError("the state is not that of the snapshot");
    return failed_;
  }
  failed_ = absl::FailedPreconditionError("the state was taken already");
  return std::move(state_);
}

}  // namespace raregistry::registry

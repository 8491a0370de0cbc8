#include "registry/wire/wire_messages.h"

#include <algorithm>
#include <string>
#include <utility>

#include "registry/wire/command_codec.h"
#include "registry/wire/protocol_codec.h"
#include "registry/wire/wire_records.h"
#include "registry/wire/wire_values.h"

namespace raregistry::registry {
namespace {

void PlaceToWire(const MessagePlace& in, wire::MessagePlace* out) {
  out->set_key(in.key);
  out->set_id(in.id.value());
}

MessagePlace PlaceFromWire(wire::MessagePlace* in) {
  return {std::move(*in->mutable_key()), ActorMessageId(in->id())};
}

// A due time may lie one delay beyond the latest stamp.
bool IsStoredTime(int64_t us) {
  return us >= 0 && us <= (kClusterTimeMax + kDelayMax).micros();
}

}  // namespace

ClusterTime ToClusterTime(int64_t unix_us) {
  return ClusterTime(std::clamp<int64_t>(unix_us, 0, kClusterTimeMax.micros()));
}

// The last occurrence of a field counts, so a client cannot choose the stamp.
std::string StampedAt(ClusterTime stamp, std::string_view payload) {
  wire::Command suffix;
  suffix.set_stamp(stamp.micros());
  std::string stamped(payload);
  suffix.AppendToString(&stamped);
  return stamped;
}

void EncodeClockReading(ClusterTime reading, std::string* out) {
  wire::ClockReading message;
  message.set_unix_us(reading.micros());
  message.AppendToString(out);
}

bool DecodeClockReading(std::string_view bytes, ClusterTime* reading) {
  wire::ClockReading message;
  const bool valid =
      message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  *reading = ToClusterTime(message.unix_us());
  return valid;
}

void ToWire(const SaveRecord& in, wire::ExtendedSave* out) {
  ToWire(in, out->mutable_save());
  out->set_base(in.base.value());
  for (const OutgoingMessage& one : in.messages.outgoing) {
    wire::OutgoingMessage* const added = out->add_outgoing();
    added->set_kind(static_cast<uint32_t>(one.kind));
    added->set_registry(one.registry);
    added->set_key(one.key);
    added->set_timer(one.timer);
    added->set_method(one.method);
    added->set_request(one.request);
    added->set_delay(one.delay.value());
    added->set_cause(one.cause.value());
  }
  for (const ActorMessageId id : in.messages.done) out->add_done(id.value());
  for (const FailedMessage& one : in.messages.failed) {
    wire::FailedMessage* const added = out->add_failed();
    added->set_id(one.id.value());
    added->set_error(one.error);
  }
  out->set_finish(in.messages.finish);
}

bool FromWire(wire::ExtendedSave* in, SaveRecord* out) {
  using Kind = OutgoingMessage::Kind;
  *out = FromWire(in->mutable_save());
  out->base = Revision(in->base());
  MessageChanges& changes = out->messages;
  for (wire::OutgoingMessage& one : *in->mutable_outgoing()) {
    if (one.kind() > static_cast<uint32_t>(Kind::kCancelTimer)) return false;
    changes.outgoing.push_back({.kind = static_cast<Kind>(one.kind()),
                                .registry = std::move(*one.mutable_registry()),
                                .key = std::move(*one.mutable_key()),
                                .timer = std::move(*one.mutable_timer()),
                                .method = std::move(*one.mutable_method()),
                                .request = std::move(*one.mutable_request()),
                                .delay = raft::Duration(one.delay()),
                                .cause = ActorMessageId(one.cause())});
  }
  for (const uint64_t id : in->done()) changes.done.emplace_back(id);
  for (wire::FailedMessage& one : *in->mutable_failed()) {
    changes.failed.push_back(
        {ActorMessageId(one.id()), std::move(*one.mutable_error())});
  }
  changes.finish = in->finish();
  // Otherwise it would pass for a command of version 4, which older members
  // cannot decode in this form.
  return out->extended();
}

void ToWire(const SendToActor& in, wire::SendToActor* out) {
  out->set_registry(in.registry);
  out->set_key(in.key);
  out->set_method(in.method);
  out->set_request(in.request);
  out->set_delay(in.delay.value());
  out->set_unordered(in.unordered);
  out->set_session(in.session.value());
}

bool FromWire(wire::SendToActor* in, SendToActor* out) {
  *out = {.registry = std::move(*in->mutable_registry()),
          .key = std::move(*in->mutable_key()),
          .method = std::move(*in->mutable_method()),
          .request = std::move(*in->mutable_request()),
          .delay = raft::Duration(in->delay()),
          .unordered = in->unordered(),
          .session = SessionId(in->session())};
  return true;
}

void ToWire(const TakeMessages& in, wire::Command* out) {
  wire::TakeMessages* const take = out->mutable_take();
  take->set_registry(in.registry);
  for (const TakeMessages::Actor& actor : in.actors) {
    wire::TakeMessages::Actor* const added = take->add_actors();
    added->set_key(actor.key);
    added->set_process(actor.process);
    added->set_token(actor.token.value());
  }
}

bool FromWire(wire::TakeMessages* in, TakeMessages* out) {
  out->registry = std::move(*in->mutable_registry());
  for (wire::TakeMessages::Actor& actor : *in->mutable_actors()) {
    out->actors.push_back({std::move(*actor.mutable_key()), actor.process(),
                           Revision(actor.token())});
  }
  return true;
}

void ToWire(const ResolveMessages& in, wire::Command* out) {
  wire::ResolveMessages* const resolve = out->mutable_resolve();
  resolve->set_registry(in.registry);
  for (const MessagePlace& place : in.messages) {
    PlaceToWire(place, resolve->add_messages());
  }
  resolve->set_discard(in.discard);
}

bool FromWire(wire::ResolveMessages* in, ResolveMessages* out) {
  out->registry = std::move(*in->mutable_registry());
  for (wire::MessagePlace& place : *in->mutable_messages()) {
    out->messages.push_back(PlaceFromWire(&place));
  }
  out->discard = in->discard();
  return true;
}

void ToWire(const DueActors& in, wire::Read* out) {
  wire::DueActors* const due = out->mutable_due();
  due->set_registry(in.registry);
  due->set_session(in.session.value());
  due->set_wait(in.wait.value());
  due->set_limit(in.limit);
  due->set_own_only(in.own_only);
}

bool FromWire(wire::DueActors* in, DueActors* out) {
  *out = {.registry = std::move(*in->mutable_registry()),
          .session = SessionId(in->session()),
          .wait = raft::Duration(in->wait()),
          .limit = in->limit(),
          .own_only = in->own_only()};
  return in->wait() >= 0;
}

void ToWire(const ListMessages& in, wire::Read* out) {
  wire::ListMessages* const list = out->mutable_list_messages();
  list->set_registry(in.registry);
  ToWire(in.range, list->mutable_range());
  if (in.after) PlaceToWire(*in.after, list->mutable_after());
  list->set_limit(in.limit);
  list->set_failing(in.failing);
  list->set_token(in.token.value());
}

bool FromWire(wire::ListMessages* in, ListMessages* out) {
  *out = {.registry = std::move(*in->mutable_registry()),
          .range = FromWire(in->mutable_range()),
          .limit = in->limit(),
          .failing = in->failing(),
          .token = Revision(in->token())};
  if (in->has_after()) out->after = PlaceFromWire(in->mutable_after());
  return true;
}

void ToWire(const ActorMessage& in, wire::ActorMessage* out) {
  out->set_id(in.id.value());
  out->set_kind(static_cast<uint32_t>(in.kind));
  out->set_interruptions(in.interruptions);
  out->set_failures(in.failures);
  out->set_source(in.source);
  out->set_method(in.method);
  out->set_request(in.request);
  out->set_error(in.error);
  out->set_sent(in.sent.micros());
  out->set_due(in.due.micros());
  out->set_served(in.served.micros());
  out->set_origin(in.origin.value());
  out->set_token(in.token.value());
  out->set_taker(in.taker.value());
  out->set_modified(in.modified.value());
}

bool FromWire(wire::ActorMessage* in, ActorMessage* out) {
  using Kind = ActorMessage::Kind;
  *out = {.id = ActorMessageId(in->id()),
          .kind = static_cast<Kind>(in->kind()),
          .interruptions = static_cast<uint8_t>(in->interruptions()),
          .failures = in->failures(),
          .source = std::move(*in->mutable_source()),
          .method = std::move(*in->mutable_method()),
          .request = std::move(*in->mutable_request()),
          .error = std::move(*in->mutable_error()),
          .sent = ClusterTime(in->sent()),
          .due = ClusterTime(in->due()),
          .served = ClusterTime(in->served()),
          .origin = Revision(in->origin()),
          .token = Revision(in->token()),
          .taker = SessionId(in->taker()),
          .modified = Revision(in->modified())};
  return in->kind() <= static_cast<uint32_t>(Kind::kFromSession) &&
         in->interruptions() <= kInterruptionsMax && IsStoredTime(in->sent()) &&
         IsStoredTime(in->due()) && IsStoredTime(in->served());
}

void ToWire(const MessagePage& in, wire::MessagePage* out) {
  for (const DueActor& actor : in.due) {
    wire::MessagePage::DueActor* const added = out->add_due();
    added->set_key(actor.key);
    ToWire(actor.holder, added->mutable_holder());
    added->set_token(actor.token.value());
    added->set_interrupted(actor.interrupted);
  }
  for (const ActorMessage& one : in.messages) ToWire(one, out->add_messages());
  if (in.next) PlaceToWire(*in.next, out->mutable_next());
  out->set_pending(in.totals.pending);
  out->set_failing(in.totals.failing);
  out->set_parked(in.totals.parked);
  out->set_bytes(in.totals.bytes);
  out->set_longest_wait(in.totals.longest_wait.value());
  out->set_now(in.now.micros());
  out->set_cluster_full(in.cluster_full);
}

bool FromWire(wire::MessagePage* in, MessagePage* out) {
  for (wire::MessagePage::DueActor& actor : *in->mutable_due()) {
    out->due.push_back({std::move(*actor.mutable_key()),
                        FromWire(actor.holder()), Revision(actor.token()),
                        actor.interrupted()});
  }
  for (wire::ActorMessage& one : *in->mutable_messages()) {
    if (!FromWire(&one, &out->messages.emplace_back())) return false;
  }
  if (in->has_next()) out->next = PlaceFromWire(in->mutable_next());
  out->totals = {in->pending(), in->failing(), in->parked(), in->bytes(),
                 raft::Duration(in->longest_wait())};
  out->now = ToClusterTime(in->now());
  out->cluster_full = in->cluster_full();
  return true;
}

}  // namespace raregistry::registry

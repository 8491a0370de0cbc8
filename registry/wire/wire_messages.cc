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

bool SaveFromWire(wire::ExtendedSave* in, raft::Version since,
                  SaveRecord* out) {
  using Kind = OutgoingMessage::Kind;
  *out = registry::FromWire(in->mutable_save());
  out->base = Revision(in->base());
  MessageChanges& changes = out->messages;
  for (wire::OutgoingMessage& one : *in->mutable_outgoing()) {
    if (one.kind() > static_cast<uint32_t>(Kind::kCancelTimers)) return false;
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
  // Otherwise it would pass for a command of another version, which older
  // members decode differently.
  return out->extended() && changes.since() == since;
}

bool TakeFromWire(wire::TakeMessages* in, uint32_t allowance,
                  TakeMessages* out) {
  out->registry = std::move(*in->mutable_registry());
  out->allowance = allowance <= static_cast<uint32_t>(Allowance::kLastRun)
                       ? static_cast<Allowance>(allowance)
                       : Allowance::kNothing;
  for (wire::TakeMessages::Actor& actor : *in->mutable_actors()) {
    out->actors.push_back({std::move(*actor.mutable_key()), actor.process(),
                           Revision(actor.token())});
  }
  return true;
}

bool ResolveFromWire(wire::ResolveMessages* in, bool reschedule,
                     ResolveMessages* out) {
  out->registry = std::move(*in->mutable_registry());
  for (wire::MessagePlace& place : *in->mutable_messages()) {
    out->messages.push_back(PlaceFromWire(&place));
  }
  out->discard = in->discard();
  out->reschedule = reschedule;
  return true;
}

bool ImportFromWire(wire::ImportMessages* in, ImportMessages* out) {
  using Kind = ActorMessage::Kind;
  out->registry = std::move(*in->mutable_registry());
  out->progress = std::move(*in->mutable_progress());
  out->first = in->first();
  for (wire::ImportMessages::Message& one : *in->mutable_messages()) {
    if (one.kind() > static_cast<uint32_t>(Kind::kFromSession) ||
        !IsStoredTime(one.sent()) || !IsStoredTime(one.due())) {
      return false;
    }
    out->messages.push_back({.key = std::move(*one.mutable_key()),
                             .kind = static_cast<Kind>(one.kind()),
                             .source = std::move(*one.mutable_source()),
                             .method = std::move(*one.mutable_method()),
                             .request = std::move(*one.mutable_request()),
                             .sent = ClusterTime(one.sent()),
                             .due = ClusterTime(one.due()),
                             .parked = one.parked()});
  }
  return true;
}

}  // namespace

bool MessageOperationFromWire(wire::Command* in, Operation* out) {
  switch (in->operation_case()) {
    case wire::Command::kExtendedSave:
      return SaveFromWire(in->mutable_extended_save(), kMessagesSince,
                          &out->emplace<SaveRecord>());
    case wire::Command::kTimerSave:
      return SaveFromWire(in->mutable_timer_save(), kSchedulingSince,
                          &out->emplace<SaveRecord>());
    case wire::Command::kTake:
      return TakeFromWire(in->mutable_take(), in->allowance(),
                          &out->emplace<TakeMessages>());
    case wire::Command::kResolve:
      return ResolveFromWire(in->mutable_resolve(), /*reschedule=*/false,
                             &out->emplace<ResolveMessages>());
    case wire::Command::kReschedule:
      return ResolveFromWire(in->mutable_reschedule(), /*reschedule=*/true,
                             &out->emplace<ResolveMessages>());
    case wire::Command::kImportMessages:
      return ImportFromWire(in->mutable_import_messages(),
                            &out->emplace<ImportMessages>());
    default:
      return false;
  }
}

ClusterTime ToClusterTime(int64_t unix_us) {
  return ClusterTime(std::clamp<int64_t>(unix_us, 0, kClusterTimeMax.micros()));
}

// The last occurrence of a field counts, so a client cannot choose the stamp.
std::string StampedAt(ClusterTime stamp, std::string_view payload,
                      Allowance allowance) {
  wire::Command suffix;
  suffix.set_allowance(static_cast<uint32_t>(allowance));
  suffix.set_stamp(stamp.micros());
  std::string stamped;
  stamped.reserve(payload.size() + suffix.ByteSizeLong());
  stamped.append(payload);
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
  out->set_allowance(static_cast<uint32_t>(in.allowance));
  for (const TakeMessages::Actor& actor : in.actors) {
    wire::TakeMessages::Actor* const added = take->add_actors();
    added->set_key(actor.key);
    added->set_process(actor.process);
    added->set_token(actor.token.value());
  }
}

void ToWire(const ResolveMessages& in, wire::Command* out) {
  wire::ResolveMessages* const resolve =
      in.reschedule ? out->mutable_reschedule() : out->mutable_resolve();
  resolve->set_registry(in.registry);
  for (const MessagePlace& place : in.messages) {
    PlaceToWire(place, resolve->add_messages());
  }
  resolve->set_discard(in.discard);
}

void ToWire(const ImportMessages& in, wire::Command* out) {
  wire::ImportMessages* const all = out->mutable_import_messages();
  all->set_registry(in.registry);
  all->set_progress(in.progress);
  all->set_first(in.first);
  for (const ImportedMessage& one : in.messages) {
    wire::ImportMessages::Message* const added = all->add_messages();
    added->set_key(one.key);
    added->set_kind(static_cast<uint32_t>(one.kind));
    added->set_source(one.source);
    added->set_method(one.method);
    added->set_request(one.request);
    added->set_sent(one.sent.micros());
    added->set_due(one.due.micros());
    added->set_parked(one.parked);
  }
}

void ToWire(const DueActors& in, wire::Read* out) {
  wire::DueActors* const due = out->mutable_due();
  due->set_registry(in.registry);
  due->set_session(in.session.value());
  due->set_wait(in.wait.value());
  due->set_limit(in.limit);
  due->set_own_only(in.own_only);
  due->set_patience(in.host.patience.value());
  due->set_without_node(in.host.without_node);
  due->set_threads(static_cast<uint32_t>(in.host.threads));
  due->set_explain(in.explain);
}

bool FromWire(wire::DueActors* in, DueActors* out) {
  using Threads = DueActors::Threads;
  // A value of a later release counts as no free thread.
  const Threads threads = in->threads() <= static_cast<uint32_t>(Threads::kNone)
                              ? static_cast<Threads>(in->threads())
                              : Threads::kBusy;
  *out = {.registry = std::move(*in->mutable_registry()),
          .session = SessionId(in->session()),
          .wait = raft::Duration(in->wait()),
          .limit = in->limit(),
          .own_only = in->own_only(),
          .host = {raft::Duration(in->patience()), in->without_node(), threads},
          .explain = in->explain()};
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
  out->set_last_run(in.last_run);
  out->set_first_due(in.first_due.micros());
}

bool FromWire(wire::ActorMessage* in, ActorMessage* out) {
  using Kind = ActorMessage::Kind;
  *out = {.id = ActorMessageId(in->id()),
          .kind = static_cast<Kind>(in->kind()),
          .interruptions = static_cast<uint8_t>(in->interruptions()),
          .last_run = in->last_run(),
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
          .modified = Revision(in->modified()),
          .first_due = ClusterTime(in->first_due())};
  return in->kind() <= static_cast<uint32_t>(Kind::kFromSession) &&
         in->interruptions() <= kInterruptionsMax && IsStoredTime(in->sent()) &&
         IsStoredTime(in->due()) && IsStoredTime(in->served()) &&
         IsStoredTime(in->first_due());
}

void ToWire(const MessagePage& in, wire::MessagePage* out) {
  for (const DueActor& actor : in.due) {
    wire::MessagePage::DueActor* const added = out->add_due();
    added->set_key(actor.key);
    ToWire(actor.holder, added->mutable_holder());
    added->set_token(actor.token.value());
    added->set_interrupted(actor.interrupted);
    added->set_advice(static_cast<uint32_t>(actor.advice));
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
  out->set_sent_in_future(in.totals.sent_in_future);
  out->set_version(in.version.value());
  out->set_one_host(in.one_host);
  out->set_waiting_because(in.waiting_because);
}

bool FromWire(wire::MessagePage* in, MessagePage* out) {
  for (wire::MessagePage::DueActor& actor : *in->mutable_due()) {
    const uint32_t advice = std::min(
        actor.advice(), static_cast<uint32_t>(DueActor::Advice::kMove));
    out->due.push_back({std::move(*actor.mutable_key()),
                        FromWire(actor.holder()), Revision(actor.token()),
                        actor.interrupted(),
                        static_cast<DueActor::Advice>(advice)});
  }
  for (wire::ActorMessage& one : *in->mutable_messages()) {
    if (!FromWire(&one, &out->messages.emplace_back())) return false;
  }
  if (in->has_next()) out->next = PlaceFromWire(in->mutable_next());
  out->totals = {in->pending(),
                 in->failing(),
                 in->parked(),
                 in->bytes(),
                 raft::Duration(in->longest_wait()),
                 in->sent_in_future()};
  out->now = ToClusterTime(in->now());
  out->cluster_full = in->cluster_full();
  out->version = raft::Version(in->version());
  out->one_host = in->one_host();
  out->waiting_because = std::move(*in->mutable_waiting_because());
  return true;
}

}  // namespace raregistry::registry

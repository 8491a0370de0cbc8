#include "registry/wire/wire_reads.h"

#include <utility>
#include <variant>

#include "registry/wire/wire_backup.h"
#include "registry/wire/wire_messages.h"
#include "registry/wire/wire_records.h"
#include "registry/wire/wire_values.h"

namespace raregistry::registry {
namespace {

void ToWire(const Lookup& in, wire::Read* out) {
  out->mutable_lookup()->set_registry(in.registry);
  out->mutable_lookup()->set_key(in.key);
}
void ToWire(const Count& in, wire::Read* out) {
  out->mutable_count()->set_registry(in.registry);
  if (in.key) out->mutable_count()->set_key(*in.key);
}
void ToWire(const Keys& in, wire::Read* out) {
  auto* keys = out->mutable_keys();
  keys->set_registry(in.registry);
  if (in.process) registry::ToWire(*in.process, keys->mutable_process());
  if (in.after) keys->set_after(*in.after);
  keys->set_limit(in.limit);
}
void ToWire(const ListRegistries&, wire::Read* out) {
  out->mutable_list_registries();
}
void ToWire(const List& in, wire::Read* out) {
  auto* list = out->mutable_list();
  list->set_registry(in.registry);
  ToWire(in.range, list->mutable_range());
  if (in.after) {
    list->mutable_after()->set_key(in.after->key);
    list->mutable_after()->set_revision(in.after->revision.value());
  }
  list->set_limit(in.limit);
}
void ToWire(const CountRange& in, wire::Read* out) {
  out->mutable_count_range()->set_registry(in.registry);
  ToWire(in.range, out->mutable_count_range()->mutable_range());
}
void ToWire(const CountHeld& in, wire::Read* out) {
  wire::CountHeld* const held = out->mutable_count_held();
  held->set_registry(in.registry);
  held->set_session(in.session.value());
  for (const auto& [key, token] : in.names) {
    wire::CountHeld::Name* const name = held->add_names();
    name->set_key(key);
    name->set_token(token.value());
  }
}
void ToWire(const Changes& in, wire::Read* out) {
  auto* changes = out->mutable_changes();
  changes->set_registry(in.registry);
  ToWire(in.range, changes->mutable_range());
  if (in.process) registry::ToWire(*in.process, changes->mutable_process());
  changes->set_after(in.after.value());
  changes->set_skip(in.skip);
  changes->set_newest(in.newest);
  changes->set_through(in.through.value());
  changes->set_wait_us(static_cast<uint64_t>(in.wait.value()));
}

void ToWire(const Queue& in, wire::Read* out) {
  auto* queue = out->mutable_queue();
  queue->set_registry(in.registry);
  queue->set_key(in.key);
  queue->set_after(in.after.value());
  queue->set_limit(in.limit);
}
void ToWire(const Metadata& in, wire::Read* out) {
  out->mutable_metadata()->set_registry(in.registry);
}

void ToWire(const Sessions& in, wire::Read* out) {
  out->mutable_sessions()->set_after(in.after.value());
  out->mutable_sessions()->set_limit(in.limit);
}

void ToWire(const ListAccounts& in, wire::Read* out) {
  out->set_list_accounts(in.after);
}

Keys FromWire(wire::Keys* in) {
  Keys keys{.registry = std::move(*in->mutable_registry()),
            .limit = in->limit()};
  if (in->has_process()) keys.process = registry::FromWire(in->process());
  if (in->has_after()) keys.after = in->after();
  return keys;
}

CountHeld FromWire(wire::CountHeld* in) {
  CountHeld held{std::move(*in->mutable_registry()), SessionId(in->session())};
  for (wire::CountHeld::Name& name : *in->mutable_names()) {
    if (held.names.size() > CountHeld::kNamesMax) break;  // enough to refuse it
    held.names.push_back(
        {std::move(*name.mutable_key()), Revision(name.token())});
  }
  return held;
}

List FromWire(wire::List* in) {
  List list{.registry = std::move(*in->mutable_registry()),
            .range = registry::FromWire(in->mutable_range()),
            .limit = in->limit()};
  if (in->has_after()) {
    list.after = Place{std::move(*in->mutable_after()->mutable_key()),
                       Revision(in->after().revision())};
  }
  return list;
}

bool FromWire(wire::Changes* in, Changes* out) {
  out->registry = std::move(*in->mutable_registry());
  out->range = registry::FromWire(in->mutable_range());
  if (in->has_process()) out->process = registry::FromWire(in->process());
  out->after = Revision(in->after());
  out->skip = in->skip();
  out->newest = in->newest();
  out->through = Revision(in->through());
  out->wait = raft::Duration(static_cast<int64_t>(in->wait_us()));
  return in->wait_us() <= uint64_t{INT64_MAX};
}

}  // namespace

void ReadToWire(const ReadOperation& in, wire::Read* out) {
  std::visit([out](const auto& operation) { ToWire(operation, out); }, in);
}

bool ReadFromWire(wire::Read* in, ReadOperation* out) {
  switch (in->operation_case()) {
    case wire::Read::kLookup:
      *out = Lookup{
          .registry = std::move(*in->mutable_lookup()->mutable_registry()),
          .key = std::move(*in->mutable_lookup()->mutable_key())};
      return true;
    case wire::Read::kCount: {
      auto& count = out->emplace<Count>();
      count.registry = std::move(*in->mutable_count()->mutable_registry());
      if (in->count().has_key()) count.key = in->count().key();
      return true;
    }
    case wire::Read::kKeys:
      *out = FromWire(in->mutable_keys());
      return true;
    case wire::Read::kListRegistries:
      *out = ListRegistries();
      return true;
    case wire::Read::kList:
      *out = FromWire(in->mutable_list());
      return true;
    case wire::Read::kListRecords:
      *out = registry::FromWire(in->mutable_list_records());
      return true;
    case wire::Read::kCountRange:
      *out = CountRange{
          .registry = std::move(*in->mutable_count_range()->mutable_registry()),
          .range =
              registry::FromWire(in->mutable_count_range()->mutable_range())};
      return true;
    case wire::Read::kCountHeld:
      *out = FromWire(in->mutable_count_held());
      return true;
    case wire::Read::kChanges:
      return FromWire(in->mutable_changes(), &out->emplace<Changes>());
    case wire::Read::kQueue:
      *out =
          Queue{.registry = std::move(*in->mutable_queue()->mutable_registry()),
                .key = std::move(*in->mutable_queue()->mutable_key()),
                .after = Revision(in->queue().after()),
                .limit = in->queue().limit()};
      return true;
    case wire::Read::kMetadata:
      *out = Metadata{std::move(*in->mutable_metadata()->mutable_registry())};
      return true;
    case wire::Read::kBackup:
      *out = registry::FromWire(in->backup());
      return true;
    case wire::Read::kListAccounts:
      *out = ListAccounts{std::move(*in->mutable_list_accounts())};
      return true;
    case wire::Read::kSessions:
      *out = Sessions{.after = SessionId(in->sessions().after()),
                      .limit = in->sessions().limit()};
      return true;
    case wire::Read::kDue:
      return registry::FromWire(in->mutable_due(), &out->emplace<DueActors>());
    case wire::Read::kListMessages:
      return registry::FromWire(in->mutable_list_messages(),
                                &out->emplace<ListMessages>());
    case wire::Read::OPERATION_NOT_SET:
      return false;
  }
  return false;
}

}  // namespace raregistry::registry

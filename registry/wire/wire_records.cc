#include "registry/wire/wire_records.h"

#include <cstddef>
#include <cstdint>
#include <utility>

#include "registry/wire/wire_values.h"

namespace raregistry::registry {

void ToWire(const SaveRecord& in, wire::SaveRecord* out) {
  out->set_registry(in.registry);
  out->set_key(in.key);
  out->set_token(in.token.value());
  if (in.value) out->set_value(*in.value);
  for (const SavedCall& call : in.calls) {
    wire::SavedCall* const added = out->add_calls();
    added->set_session(call.session.value());
    added->set_slot(call.slot);
    added->set_sequence(call.sequence.value());
    added->set_failed(call.failed);
    added->set_response(call.response);
  }
}

void ToWire(const CallConflict& in, wire::CallConflict* out) {
  out->set_index(in.index);
  out->set_kind(static_cast<uint32_t>(in.kind));
  out->set_failed(in.failed);
  out->set_response(in.response);
}

void ToWire(const ListRecords& in, wire::Read* out) {
  wire::ListRecords* const list = out->mutable_list_records();
  list->set_registry(in.registry);
  ToWire(in.range, list->mutable_range());
  if (in.after) list->set_after(*in.after);
  list->set_limit(in.limit);
  list->set_keys_only(in.keys_only);
}

SaveRecord FromWire(wire::SaveRecord* in) {
  SaveRecord save{.registry = std::move(*in->mutable_registry()),
                  .key = std::move(*in->mutable_key()),
                  .token = Revision(in->token())};
  if (in->has_value()) save.value = std::move(*in->mutable_value());
  save.calls.reserve(static_cast<size_t>(in->calls_size()));
  for (wire::SavedCall& call : *in->mutable_calls()) {
    save.calls.push_back({.session = SessionId(call.session()),
                          .slot = call.slot(),
                          .sequence = Sequence(call.sequence()),
                          .failed = call.failed(),
                          .response = std::move(*call.mutable_response())});
  }
  return save;
}

ListRecords FromWire(wire::ListRecords* in) {
  ListRecords list{.registry = std::move(*in->mutable_registry()),
                   .range = FromWire(in->mutable_range()),
                   .limit = in->limit(),
                   .keys_only = in->keys_only()};
  if (in->has_after()) list.after = std::move(*in->mutable_after());
  return list;
}

bool FromWire(wire::CallConflict* in, CallConflict* out) {
  using Kind = CallConflict::Kind;
  if (in->kind() < static_cast<uint32_t>(Kind::kDuplicate) ||
      in->kind() > static_cast<uint32_t>(Kind::kNotTaken)) {
    return false;
  }
  *out = {.index = in->index(),
          .kind = static_cast<Kind>(in->kind()),
          .failed = in->failed(),
          .response = std::move(*in->mutable_response())};
  return true;
}

}  // namespace raregistry::registry

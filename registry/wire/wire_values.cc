#include "registry/wire/wire_values.h"

#include <utility>

#include "registry/wire/wire_records.h"

namespace raregistry::registry {

void ToWire(const Pid& pid, wire::Pid* out) {
  out->set_session(pid.session.value());
  out->set_local(pid.local);
}

void ToWire(const Value& value, wire::Value* out) {
  if (const auto* text = std::get_if<std::string>(&value)) {
    out->set_text(*text);
  } else {
    out->set_integer(std::get<int64_t>(value));
  }
}

void ToWire(const Registration& registration, wire::Registration* out) {
  ToWire(registration.pid, out->mutable_pid());
  ToWire(registration.value, out->mutable_value());
  out->set_revision(registration.revision.value());
  out->set_modified(registration.modified.value());
}

void ToWire(const KeyRange& in, wire::KeyRange* out) {
  out->set_from(in.from);
  if (in.to) out->set_to(*in.to);
}

void ToWire(const CommandReply& reply, wire::CommandReply* out) {
  out->set_error(static_cast<uint32_t>(reply.error));
  out->set_detail(reply.detail);
  out->set_revision(reply.revision.value());
  out->set_session(reply.session.value());
  if (reply.current) ToWire(*reply.current, out->mutable_current());
  if (reply.previous) ToWire(*reply.previous, out->mutable_previous());
  out->set_removed(reply.removed);
  if (reply.origin.has_value()) {
    out->mutable_origin()->set_kind(static_cast<uint32_t>(reply.origin->kind));
    out->mutable_origin()->set_created(reply.origin->created.value());
  }
  for (const CallConflict& conflict : reply.conflicts) {
    ToWire(conflict, out->add_conflicts());
  }
  if (!reply.identities.empty()) {
    ToWire(reply.identities, out->mutable_identities());
  }
}

void ToWire(const SessionIdentities& identities, WireIdentities* out) {
  for (const auto& [session, identity] : identities) {
    wire::SessionIdentity* const added = out->Add();
    added->set_session(session.value());
    IdentityToWire(identity, added);
  }
}

bool FromWire(const WireIdentities& in, SessionIdentities* identities) {
  for (const wire::SessionIdentity& one : in) {
    const SessionId session(one.session());
    if (!identities->empty() && identities->back().session >= session) {
      return false;
    }
    identities->push_back({session, IdentityFromWire(one)});
  }
  return true;
}

Pid FromWire(const wire::Pid& in) {
  return {.session = SessionId(in.session()), .local = in.local()};
}

KeyRange FromWire(wire::KeyRange* in) {
  KeyRange range{.from = std::move(*in->mutable_from())};
  if (in->has_to()) range.to = std::move(*in->mutable_to());
  return range;
}

bool FromWire(wire::Value* in, Value* value) {
  switch (in->kind_case()) {
    case wire::Value::kText:
      *value = std::move(*in->mutable_text());
      return true;
    case wire::Value::kInteger:
      *value = in->integer();
      return true;
    case wire::Value::KIND_NOT_SET:
      return false;
  }
  return false;
}

bool FromWire(wire::Registration* in, Registration* registration) {
  if (!in->has_pid() || !in->has_value()) return false;
  registration->pid = FromWire(in->pid());
  registration->revision = Revision(in->revision());
  registration->modified = Revision(in->modified());
  return FromWire(in->mutable_value(), &registration->value);
}

bool FromWire(wire::CommandReply* in, CommandReply* reply) {
  *reply = CommandReply();
  if (!FromWire(in->error(), &reply->error)) return false;
  reply->detail = std::move(*in->mutable_detail());
  reply->revision = Revision(in->revision());
  reply->session = SessionId(in->session());
  reply->removed = in->removed();
  // An unknown kind counts as an omitted origin.
  if (RegistryKind kind{}; FromWire(in->origin().kind(), &kind)) {
    reply->origin = RegistryOrigin{kind, Revision(in->origin().created())};
  }
  for (wire::CallConflict& conflict : *in->mutable_conflicts()) {
    if (!FromWire(&conflict, &reply->conflicts.emplace_back())) return false;
  }
  if (!in->identities().empty() &&
      !FromWire(in->identities(), &reply->identities)) {
    return false;
  }
  if (in->has_current() &&
      !FromWire(in->mutable_current(), &reply->current.emplace())) {
    return false;
  }
  return !in->has_previous() ||
         FromWire(in->mutable_previous(), &reply->previous.emplace());
}

bool FromWire(uint32_t in, Error* error) {
  if (in > static_cast<uint32_t>(Error::kConflict)) return false;
  *error = static_cast<Error>(in);
  return true;
}

bool FromWire(uint32_t in, RegistryKind* kind) {
  if (in != static_cast<uint32_t>(RegistryKind::kUnique) &&
      in != static_cast<uint32_t>(RegistryKind::kDuplicate)) {
    return false;
  }
  *kind = static_cast<RegistryKind>(in);
  return true;
}

void ToWire(const RecorderStatus& status, wire::RecorderStatus* out) {
  out->set_bytes(status.bytes);
  out->set_seconds(status.seconds);
  out->set_saved(status.saved);
  out->set_saving(status.saving);
  out->set_file(status.file);
  out->set_file_bytes(status.file_bytes);
  out->set_file_seconds(status.file_seconds);
  out->set_error(status.error);
}

RecorderStatus FromWire(const wire::RecorderStatus& in) {
  return {.bytes = in.bytes(),
          .seconds = in.seconds(),
          .saved = in.saved(),
          .saving = in.saving(),
          .file = in.file(),
          .file_bytes = in.file_bytes(),
          .file_seconds = in.file_seconds(),
          .error = in.error()};
}

void ToWire(const FetchRequest& request, wire::FetchRequest* out) {
  out->set_open(request.open);
  out->set_id(request.id);
  out->set_offset(request.offset);
}

bool FromWire(const wire::FetchRequest& in, FetchRequest* request) {
  *request = {.open = in.open(), .id = in.id(), .offset = in.offset()};
  return in.id().empty() || IsRecordingId(in.id());
}

void ToWire(const FetchReply& reply, wire::FetchReply* out) {
  out->set_pending(reply.pending);
  out->set_error(reply.error);
  for (const std::string& id : reply.ids) out->add_ids(id);
  out->set_file_bytes(reply.file_bytes);
  out->set_data(reply.data);
}

FetchReply FromWire(const wire::FetchReply& in) {
  return {.pending = in.pending(),
          .error = in.error(),
          .ids = {in.ids().begin(), in.ids().end()},
          .file_bytes = in.file_bytes(),
          .data = in.data()};
}

}  // namespace raregistry::registry

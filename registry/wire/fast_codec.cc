#include "registry/wire/fast_codec.h"

#include <cstdint>
#include <variant>

#include "registry/wire/proto_fields.h"
#include "registry/wire/wire_values.h"

namespace raregistry::registry {
namespace {

void PutValue(int field, const Value& value, ReverseFieldWriter* out) {
  const size_t end = out->size();
  if (const auto* text = std::get_if<std::string>(&value)) {
    out->ExplicitBytes(wire::Value::kTextFieldNumber, *text);
  } else {
    const auto bits = static_cast<uint64_t>(std::get<int64_t>(value));
    const uint64_t zigzag = (bits << 1) ^ -(bits >> 63);
    out->ExplicitNumber(wire::Value::kIntegerFieldNumber, zigzag);
  }
  out->Enclose(field, end);
}

bool GetValue(std::string_view bytes, Value* value) {
  ProtoReader in(bytes);
  if (std::string_view text; in.Next(wire::Value::kTextFieldNumber, &text)) {
    value->emplace<std::string>(text);
    return in.done();
  }
  uint64_t zigzag = 0;
  if (!in.Next(wire::Value::kIntegerFieldNumber, &zigzag)) return false;
  *value = static_cast<int64_t>((zigzag >> 1) ^ -(zigzag & 1));
  return in.done();
}

void PutRegistration(int field, const Registration& in,
                     ReverseFieldWriter* out) {
  using Wire = wire::Registration;
  const size_t end = out->size();
  out->Number(Wire::kModifiedFieldNumber, in.modified.value());
  out->Number(Wire::kRevisionFieldNumber, in.revision.value());
  PutValue(Wire::kValueFieldNumber, in.value, out);
  const size_t pid_end = out->size();
  out->Number(wire::Pid::kLocalFieldNumber, in.pid.local);
  out->Number(wire::Pid::kSessionFieldNumber, in.pid.session.value());
  out->Enclose(Wire::kPidFieldNumber, pid_end);
  out->Enclose(field, end);
}

bool GetRegistration(std::string_view bytes, Registration* out) {
  using Wire = wire::Registration;
  ProtoReader in(bytes);
  if (!in.Next(Wire::kPidFieldNumber, &bytes)) return false;
  ProtoReader pid(bytes);
  out->pid.session = SessionId(pid.Number(wire::Pid::kSessionFieldNumber));
  out->pid.local = pid.Number(wire::Pid::kLocalFieldNumber);
  if (!GetValue(in.Bytes(Wire::kValueFieldNumber), &out->value)) return false;
  out->revision = Revision(in.Number(Wire::kRevisionFieldNumber));
  out->modified = Revision(in.Number(Wire::kModifiedFieldNumber));
  return pid.done() && in.done();
}

// Both kinds of reply begin with these fields.
template <typename Wire, typename Reply>
void PutOutcome(const Reply& in, ReverseFieldWriter* out) {
  out->Number(Wire::kRevisionFieldNumber, in.revision.value());
  out->Bytes(Wire::kDetailFieldNumber, in.detail);
  out->Number(Wire::kErrorFieldNumber, static_cast<uint32_t>(in.error));
}

template <typename Wire, typename Reply>
bool GetOutcome(ProtoReader* in, Reply* out) {
  const uint64_t error = in->Number(Wire::kErrorFieldNumber);
  if (std::string_view detail; in->Next(Wire::kDetailFieldNumber, &detail)) {
    out->detail = detail;
  }
  out->revision = Revision(in->Number(Wire::kRevisionFieldNumber));
  return error <= UINT32_MAX &&
         registry::FromWire(static_cast<uint32_t>(error), &out->error);
}

bool PutReply(const CommandReply& in, ReverseFieldWriter* out) {
  using Wire = wire::CommandReply;
  if (!in.identities.empty() || !in.conflicts.empty()) return false;
  out->Number(Wire::kRemovedFieldNumber, in.removed);
  if (in.previous) PutValue(Wire::kPreviousFieldNumber, *in.previous, out);
  if (in.current) PutRegistration(Wire::kCurrentFieldNumber, *in.current, out);
  out->Number(Wire::kSessionFieldNumber, in.session.value());
  PutOutcome<Wire>(in, out);
  out->Enclose(wire::ClientResponse::kCommandFieldNumber);
  return true;
}

bool GetReply(std::string_view bytes, CommandReply* out) {
  using Wire = wire::CommandReply;
  ProtoReader in(bytes);
  if (!GetOutcome<Wire>(&in, out)) return false;
  out->session = SessionId(in.Number(Wire::kSessionFieldNumber));
  if (in.Next(Wire::kCurrentFieldNumber, &bytes) &&
      !GetRegistration(bytes, &out->current.emplace())) {
    return false;
  }
  if (in.Next(Wire::kPreviousFieldNumber, &bytes) &&
      !GetValue(bytes, &out->previous.emplace())) {
    return false;
  }
  out->removed = in.Number(Wire::kRemovedFieldNumber);
  return in.done();
}

bool PutReply(const ReadReply& in, ReverseFieldWriter* out) {
  using Wire = wire::ReadReply;
  // The binding stops compiling when ReadReply gets a field that is missing
  // here.
  const auto& [error, detail, revision, registrations, count, keys, more,
               registries, changes, sessions, hosts, age, backup, accounts,
               identities, history, messages, reload] = in;
  if (registrations.size() > 1 || !keys.empty() || more ||
      !registries.empty() || !changes.empty() || !sessions.empty() ||
      !hosts.empty() || age || backup || !accounts.empty() ||
      !identities.empty() || history || messages ||
      reload != ReloadCause::kUnknown) {
    return false;
  }
  out->Number(Wire::kCountFieldNumber, count);
  if (!registrations.empty()) {
    PutRegistration(Wire::kRegistrationsFieldNumber, registrations[0], out);
  }
  PutOutcome<Wire>(in, out);
  out->Enclose(wire::ClientResponse::kReadFieldNumber);
  return true;
}

bool GetReply(std::string_view bytes, ReadReply* out) {
  using Wire = wire::ReadReply;
  ProtoReader in(bytes);
  if (!GetOutcome<Wire>(&in, out)) return false;
  const bool found = in.Next(Wire::kRegistrationsFieldNumber, &bytes);
  out->count = in.Number(Wire::kCountFieldNumber);
  return in.done() &&
         (!found || GetRegistration(bytes, &out->registrations.emplace_back()));
}

bool AppendMessage(const ReverseFieldWriter& message, std::string* out) {
  if (message.overflowed()) return false;
  out->append(message.view());
  return true;
}

}  // namespace

bool FastEncode(const Command& command, std::string* out) {
  using Wire = wire::Command;
  const auto* operation = std::get_if<Register>(&command.operation);
  if (operation == nullptr || command.by != Revision() ||
      command.stamp != ClusterTime()) {
    return false;
  }
  ReverseFieldWriter message;
  message.Number(wire::Register::kProcessFieldNumber, operation->process);
  PutValue(wire::Register::kValueFieldNumber, operation->value, &message);
  message.Bytes(wire::Register::kKeyFieldNumber, operation->key);
  message.Bytes(wire::Register::kRegistryFieldNumber, operation->registry);
  message.Enclose(Wire::kRegisterFieldNumber);
  message.Number(Wire::kAcknowledgedFieldNumber, command.acknowledged.value());
  message.Number(Wire::kSequenceFieldNumber, command.sequence.value());
  message.Number(Wire::kSessionFieldNumber, command.session.value());
  return AppendMessage(message, out);
}

bool FastDecode(std::string_view bytes, Command* command) {
  using Wire = wire::Command;
  ProtoReader in(bytes);
  command->session = SessionId(in.Number(Wire::kSessionFieldNumber));
  command->sequence = Sequence(in.Number(Wire::kSequenceFieldNumber));
  command->acknowledged = Sequence(in.Number(Wire::kAcknowledgedFieldNumber));
  command->by = Revision();
  command->stamp = ClusterTime();
  if (!in.Next(Wire::kRegisterFieldNumber, &bytes) || !in.done()) return false;
  ProtoReader fields(bytes);
  auto& out = command->operation.emplace<Register>();
  out.registry = fields.Bytes(wire::Register::kRegistryFieldNumber);
  out.key = fields.Bytes(wire::Register::kKeyFieldNumber);
  const std::string_view value =
      fields.Bytes(wire::Register::kValueFieldNumber);
  out.process = fields.Number(wire::Register::kProcessFieldNumber);
  return fields.done() && GetValue(value, &out.value);
}

bool FastEncode(const ClientRequest& request, std::string* out) {
  if (request.forward_term != raft::Term()) return false;
  using Wire = wire::ClientRequest;
  ReverseFieldWriter message;
  if (const auto* command = std::get_if<CommandRequest>(&request.body)) {
    message.ExplicitBytes(Wire::kCommandFieldNumber, command->command.view());
  } else {
    const auto* read = std::get_if<ReadRequest>(&request.body);
    if (read == nullptr || !read->freshness.linearizable()) return false;
    const auto* lookup = std::get_if<Lookup>(&read->operation);
    if (lookup == nullptr) return false;
    message.Number(wire::Read::kIdentitiesFieldNumber,
                   read->identities ? 1 : 0);
    const size_t end = message.size();
    message.Bytes(wire::Lookup::kKeyFieldNumber, lookup->key);
    message.Bytes(wire::Lookup::kRegistryFieldNumber, lookup->registry);
    message.Enclose(wire::Read::kLookupFieldNumber, end);
    message.Enclose(Wire::kReadFieldNumber);
  }
  message.Number(Wire::kIdFieldNumber, request.id);
  return AppendMessage(message, out);
}

bool FastDecode(std::string_view bytes, ClientRequest* request) {
  using Wire = wire::ClientRequest;
  ProtoReader in(bytes);
  request->id = in.Number(Wire::kIdFieldNumber);
  request->forward_term = raft::Term();
  if (in.Next(Wire::kCommandFieldNumber, &bytes)) {
    request->body = CommandRequest{raft::Bytes::Copy(bytes)};
    return in.done();
  }
  ProtoReader read(in.Bytes(Wire::kReadFieldNumber));
  if (!read.Next(wire::Read::kLookupFieldNumber, &bytes)) return false;
  auto& out = request->body.emplace<ReadRequest>();
  out.identities = read.Number(wire::Read::kIdentitiesFieldNumber) != 0;
  ProtoReader fields(bytes);
  auto& lookup = std::get<Lookup>(out.operation);
  lookup.registry = fields.Bytes(wire::Lookup::kRegistryFieldNumber);
  lookup.key = fields.Bytes(wire::Lookup::kKeyFieldNumber);
  return fields.done() && read.done() && in.done();
}

bool FastEncode(const ClientResponse& response, std::string* out) {
  if (response.forward_term != raft::Term()) return false;
  ReverseFieldWriter message;
  const auto* command = std::get_if<CommandReply>(&response.body);
  const auto* read = std::get_if<ReadReply>(&response.body);
  const bool written = (command != nullptr && PutReply(*command, &message)) ||
                       (read != nullptr && PutReply(*read, &message));
  if (!written) return false;
  message.Number(wire::ClientResponse::kIdFieldNumber, response.id);
  return AppendMessage(message, out);
}

bool FastDecode(std::string_view bytes, ClientResponse* response) {
  using Wire = wire::ClientResponse;
  ProtoReader in(bytes);
  response->id = in.Number(Wire::kIdFieldNumber);
  response->forward_term = raft::Term();
  if (in.Next(Wire::kCommandFieldNumber, &bytes)) {
    return in.done() &&
           GetReply(bytes, &response->body.emplace<CommandReply>());
  }
  return in.Next(Wire::kReadFieldNumber, &bytes) && in.done() &&
         GetReply(bytes, &response->body.emplace<ReadReply>());
}

}  // namespace raregistry::registry

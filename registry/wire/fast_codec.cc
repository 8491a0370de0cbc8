// Each Map function describes one message of registry.proto; see
// proto_fields.h. Its structured binding stops compiling when the struct gets
// another field. Require leaves a message to the generated code.
#include "registry/wire/fast_codec.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>

#include "raregistry/registry/wire/registry.pb.h"
#include "registry/wire/proto_fields.h"

namespace raregistry::registry {
namespace proto_fields {

// ---- Values

template <typename Io>
void Map(Io& io, Ref<Io, Value> value) {
  using Wire = wire::Value;
  io.Require(io.Case(Wire::kTextFieldNumber, value, kAs<std::string>) ||
             io.Case(Wire::kIntegerFieldNumber, value, kAs<int64_t>));
}

template <typename Io>
void Map(Io& io, Ref<Io, Pid> pid) {
  auto& [session, local] = pid;
  FieldsFromOne(io, session, local);
}

template <typename Io>
void Map(Io& io, Ref<Io, Registration> registration) {
  auto& [pid, value, revision, modified] = registration;
  FieldsFromOne(io, pid, value, revision, modified);
}

template <typename Io>
void Map(Io& io, Ref<Io, KeyRange> range) {
  auto& [from, to] = range;
  FieldsFromOne(io, from, to);
}

template <typename Io>
void Map(Io& io, Ref<Io, MessagePlace> place) {
  auto& [key, id] = place;
  FieldsFromOne(io, key, id);
}

// ---- Commands

template <typename Io>
void Map(Io& io, Ref<Io, Register> operation) {
  auto& [registry, key, value, process] = operation;
  FieldsFromOne(io, registry, key, value, process);
}

template <typename Io>
void Map(Io& io, Ref<Io, Claim> operation) {
  auto& [registry, key, value, process] = operation;
  FieldsFromOne(io, registry, key, value, process);
}

template <typename Io>
void Map(Io& io, Ref<Io, EndProcess> operation) {
  auto& [process] = operation;
  FieldsFromOne(io, process);
}

template <typename Io>
void Map(Io& io, Ref<Io, SetValue> change) {
  Map(io, change.value);
}

template <typename Io>
void Map(Io& io, Ref<Io, UpdateValue> operation) {
  auto& [registry, key, change, expected_modified, process, any_owner] =
      operation;
  FieldsFromOne(io, registry, key);
  using Wire = wire::UpdateValue;
  io.Require(io.Case(Wire::kSetFieldNumber, change, kAs<SetValue>));
  io.Field(Wire::kExpectedModifiedFieldNumber, expected_modified);
  io.Field(Wire::kProcessFieldNumber, process);
  io.Field(Wire::kAnyOwnerFieldNumber, any_owner);
}

template <typename Io>
void Map(Io& io, Ref<Io, SendToActor> operation) {
  auto& [registry, key, method, request, delay, unordered, session] = operation;
  FieldsFromOne(io, registry, key, method, request, delay, unordered, session);
}

template <typename Io>
void Map(Io& io, Ref<Io, SavedCall> call) {
  auto& [session, slot, sequence, failed, response] = call;
  FieldsFromOne(io, session, slot, sequence, failed, response);
}

template <typename Io>
void Map(Io& io, Ref<Io, OutgoingMessage> message) {
  auto& [kind, registry, key, timer, method, request, delay, cause] = message;
  FieldsFromOne(io, kind, registry, key, timer, method, request, delay, cause);
  // The later kinds belong to another operation, `timer_save`.
  io.Require(kind <= OutgoingMessage::Kind::kCancelTimer);
}

template <typename Io>
void Map(Io& io, Ref<Io, FailedMessage> message) {
  auto& [id, error] = message;
  FieldsFromOne(io, id, error);
}

// MapSave visits `base` and `messages`.
template <typename Io>
void Map(Io& io, Ref<Io, SaveRecord> save) {
  auto& [registry, key, token, value, calls, base, messages] = save;
  FieldsFromOne(io, registry, key, token, value, calls);
}

template <typename Io>
bool MapSave(Io& io, Ref<Io, Operation> operation) {
  using Wire = wire::Command;
  const auto is_extended = [](const SaveRecord& save) {
    return save.extended();
  };
  const auto plain = [](Io& nested, Ref<Io, SaveRecord> save) {
    Map(nested, save);
  };
  const auto extended = [](Io& nested, Ref<Io, SaveRecord> save) {
    auto& [outgoing, done, failed, finish] = save.messages;
    FieldsFromOne(nested, save, save.base, outgoing, done, failed, finish);
  };
  return io.Case(Wire::kSaveRecordFieldNumber, operation, kAs<SaveRecord>,
                 std::not_fn(is_extended), plain) ||
         io.Case(Wire::kExtendedSaveFieldNumber, operation, kAs<SaveRecord>,
                 is_extended, extended);
}

template <typename Io>
void Map(Io& io, Ref<Io, Command> command) {
  auto& [session, sequence, acknowledged, operation, by, stamp] = command;
  FieldsFromOne(io, session, sequence, acknowledged);
  using Wire = wire::Command;
  const bool found =
      io.Case(Wire::kRegisterFieldNumber, operation, kAs<Register>) ||
      io.Case(Wire::kUpdateValueFieldNumber, operation, kAs<UpdateValue>) ||
      io.Case(Wire::kEndProcessFieldNumber, operation, kAs<EndProcess>) ||
      io.Case(Wire::kClaimFieldNumber, operation, kAs<Claim>);
  io.Field(Wire::kByFieldNumber, by);
  io.Require(found || MapSave(io, operation) ||
             io.Case(Wire::kSendFieldNumber, operation, kAs<SendToActor>));
  io.Field(Wire::kStampFieldNumber, stamp);
  if constexpr (Io::kReads) {
    // SignedBy and StampedAt append these to the client's bytes.
    io.Field(Wire::kByFieldNumber, by);
    io.Field(Wire::kStampFieldNumber, stamp);
  }
}

// ---- Requests

template <typename Io>
void Map(Io& io, Ref<Io, Lookup> read) {
  auto& [registry, key] = read;
  FieldsFromOne(io, registry, key);
}

template <typename Io>
void Map(Io& io, Ref<Io, Changes> read) {
  auto& [registry, range, process, after, skip, wait, newest, through] = read;
  FieldsFromOne(io, registry, range, process, after, skip, wait, newest,
                through);
}

template <typename Io>
void Map(Io& io, Ref<Io, ListRecords> read) {
  auto& [registry, range, after, limit, keys_only] = read;
  FieldsFromOne(io, registry, range, after, limit, keys_only);
}

template <typename Io>
void Map(Io& io, Ref<Io, ListMessages> read) {
  auto& [registry, range, after, limit, failing, token] = read;
  FieldsFromOne(io, registry, range, after, limit, failing, token);
}

template <typename Io>
void Map(Io& io, Ref<Io, CountHeld::Name> name) {
  auto& [key, token] = name;
  FieldsFromOne(io, key, token);
}

template <typename Io>
void Map(Io& io, Ref<Io, CountHeld> read) {
  auto& [registry, session, names] = read;
  FieldsFromOne(io, registry, session, names);
  // The generated codec shortens a longer list.
  static_assert(kElementsMax <= CountHeld::kNamesMax);
}

template <typename Io>
void Map(Io& io, Ref<Io, ReadRequest> request) {
  auto& [operation, freshness, identities] = request;
  auto& [at_least, max_age] = freshness;
  using Wire = wire::Read;
  const bool found =
      io.Case(Wire::kLookupFieldNumber, operation, kAs<Lookup>) ||
      io.Case(Wire::kChangesFieldNumber, operation, kAs<Changes>);
  io.Field(Wire::kAtLeastFieldNumber, at_least);
  io.Field(Wire::kMaxAgeUsFieldNumber, max_age);
  io.Field(Wire::kIdentitiesFieldNumber, identities);
  io.Require(
      found ||
      io.Case(Wire::kListRecordsFieldNumber, operation, kAs<ListRecords>) ||
      io.Case(Wire::kListMessagesFieldNumber, operation, kAs<ListMessages>) ||
      io.Case(Wire::kCountHeldFieldNumber, operation, kAs<CountHeld>));
}

template <typename Io>
void Map(Io& io, Ref<Io, KeepAliveRequest> request) {
  auto& [session, acknowledged, grace, removed_after] = request;
  FieldsFromOne(io, session, acknowledged, grace, removed_after);
}

template <typename Io>
void Map(Io& io, Ref<Io, ClientRequest> request) {
  auto& [id, body, forward_term] = request;
  using Wire = wire::ClientRequest;
  io.Field(Wire::kIdFieldNumber, id);
  io.Require(io.Case(Wire::kCommandFieldNumber, body, kAs<CommandRequest>) ||
             io.Case(Wire::kReadFieldNumber, body, kAs<ReadRequest>) ||
             io.Case(Wire::kKeepAliveFieldNumber, body, kAs<KeepAliveRequest>));
  io.Field(Wire::kForwardTermFieldNumber, forward_term);
}

// ---- Responses

inline bool IsKnown(Error error) { return error <= Error::kConflict; }

inline bool Ascend(const SessionIdentities& all) {
  return std::ranges::adjacent_find(all, std::greater_equal(),
                                    &SessionIdentity::session) == all.end();
}

template <typename Io>
void Map(Io& io, Ref<Io, SessionIdentity> one) {
  auto& [session, identity] = one;
  auto& [machine, program] = identity;
  FieldsFromOne(io, session, machine, program);
}

template <typename Io>
void Map(Io& io, Ref<Io, Host> host) {
  auto& [session, address] = host;
  FieldsFromOne(io, session, address);
}

template <typename Io>
void Map(Io& io, Ref<Io, RegistrationChange> change) {
  auto& [revision, key, registration, before, gone] = change;
  FieldsFromOne(io, revision, key, registration, before, gone);
  io.Require(gone <= Reason::kConnectionClosed);
}

template <typename Io>
void Map(Io& io, Ref<Io, ActorMessage> message) {
  auto& [id, kind, interruptions, last_run, failures, source, method, request,
         error, sent, due, served, origin, token, taker, modified, first_due] =
      message;
  FieldsFromOne(io, id, kind, interruptions, failures, source, method, request,
                error, sent, due, served, origin, token, taker, modified,
                last_run, first_due);
  io.Require(kind <= ActorMessage::Kind::kFromSession &&
             interruptions <= kInterruptionsMax);
}

template <typename Io>
void Map(Io& io, Ref<Io, DueActor> actor) {
  auto& [key, holder, token, interrupted, advice] = actor;
  FieldsFromOne(io, key, holder, token, interrupted, advice);
  io.Require(advice <= DueActor::Advice::kMove);
}

template <typename Io>
void Map(Io& io, Ref<Io, MessagePage> page) {
  auto& [due, messages, next, totals, now, cluster_full, version, one_host,
         waiting_because] = page;
  auto& [pending, failing, parked, bytes, longest_wait, sent_in_future] =
      totals;
  FieldsFromOne(io, due, messages, next, pending, failing, parked, bytes,
                longest_wait, now, cluster_full, sent_in_future, version,
                one_host, waiting_because);
}

template <typename Io>
void Map(Io& io, Ref<Io, RegistryOrigin> origin) {
  auto& [kind, created] = origin;
  if constexpr (Io::kReads) kind = {};  // The struct's default is not 0.
  FieldsFromOne(io, kind, created);
  io.Require(kind == RegistryKind::kUnique || kind == RegistryKind::kDuplicate);
}

template <typename Io>
void Map(Io& io, Ref<Io, CommandReply> reply) {
  auto& [error, detail, revision, session, current, previous, removed,
         identities, conflicts, origin] = reply;
  FieldsFromOne(io, error, detail, revision, session, current, previous,
                removed, identities);
  io.Field(wire::CommandReply::kOriginFieldNumber, origin);
  io.Require(IsKnown(error) && Ascend(identities) && conflicts.empty());
}

template <typename Io>
void Map(Io& io, Ref<Io, ReadReply> reply) {
  auto& [error, detail, revision, registrations, count, keys, more, registries,
         changes, sessions, hosts, age, backup, accounts, identities, history,
         messages, reload, call_denied] = reply;
  io.Require(registries.empty() && sessions.empty() && !backup &&
             accounts.empty() && !history && reload == ReloadCause::kUnknown);
  FieldsFromOne(io, error, detail, revision, registrations, count, keys, more);
  using Wire = wire::ReadReply;
  io.Field(Wire::kChangesFieldNumber, changes);
  io.Field(Wire::kAgeUsFieldNumber, age);
  io.Field(Wire::kHostsFieldNumber, hosts);
  io.Field(Wire::kIdentitiesFieldNumber, identities);
  io.Field(Wire::kMessagesFieldNumber, messages);
  io.Field(Wire::kCallDeniedFieldNumber, call_denied);
  io.Require(IsKnown(error) && Ascend(identities) &&
             (!messages || messages->messages.size() == keys.size()));
}

template <typename Io>
void Map(Io& io, Ref<Io, Removals> removals) {
  auto& [through, processes, incomplete] = removals;
  FieldsFromOne(io, through, processes, incomplete);
}

template <typename Io>
void Map(Io& io, Ref<Io, KeepAliveReply> reply) {
  auto& [error, removals, lease_only] = reply;
  FieldsFromOne(io, error, removals, lease_only);
  io.Require(IsKnown(error));
}

template <typename Io>
void Map(Io& io, Ref<Io, ClientResponse> response) {
  auto& [id, body, forward_term] = response;
  using Wire = wire::ClientResponse;
  io.Field(Wire::kIdFieldNumber, id);
  io.Require(io.Case(Wire::kCommandFieldNumber, body, kAs<CommandReply>) ||
             io.Case(Wire::kReadFieldNumber, body, kAs<ReadReply>) ||
             io.Case(Wire::kKeepAliveFieldNumber, body, kAs<KeepAliveReply>));
  io.Field(Wire::kForwardTermFieldNumber, forward_term);
}

template <typename Message>
bool Encode(const Message& message, std::string* out) {
  Writer writer;
  Map(writer, message);
  if (writer.ok()) out->append(writer.view());
  return writer.ok();
}

// The caller resets the numbers of `message`, which may have been used before.
template <typename Message>
bool Decode(std::string_view bytes, Message* message) {
  Reader reader(bytes);
  Map(reader, *message);
  return reader.done();
}

}  // namespace proto_fields

bool FastEncode(const Command& command, std::string* out) {
  return proto_fields::Encode(command, out);
}

bool FastDecode(std::string_view bytes, Command* command) {
  command->session = {};
  command->sequence = {};
  command->acknowledged = {};
  command->by = {};
  command->stamp = {};
  return proto_fields::Decode(bytes, command);
}

bool FastEncode(const ClientRequest& request, std::string* out) {
  return proto_fields::Encode(request, out);
}

bool FastDecode(std::string_view bytes, ClientRequest* request) {
  request->id = {};
  request->forward_term = {};
  return proto_fields::Decode(bytes, request);
}

bool FastEncode(const ClientResponse& response, std::string* out) {
  return proto_fields::Encode(response, out);
}

bool FastDecode(std::string_view bytes, ClientResponse* response) {
  response->id = {};
  response->forward_term = {};
  return proto_fields::Decode(bytes, response);
}

}  // namespace raregistry::registry

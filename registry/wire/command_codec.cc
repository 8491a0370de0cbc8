#include "registry/wire/command_codec.h"

#include <google/protobuf/arena.h>

#include <type_traits>
#include <utility>
#include <variant>

#include "raft/base/limits.h"
#include "registry/wire/generated_codec.h"
#include "registry/wire/wire_accounts.h"
#include "registry/wire/wire_messages.h"
#include "registry/wire/wire_records.h"
#include "registry/wire/wire_values.h"

namespace raregistry::registry {
namespace {

// ---------------------------------------------------------------- encoding

void ToWire(const OpenSession& in, wire::Command* out) {
  auto* operation = out->mutable_open_session();
  operation->set_nonce(in.nonce);
  operation->set_ttl_us(static_cast<uint64_t>(in.ttl.value()));
  IdentityToWire(in.identity, operation);
}
template <typename Wire>
void ToWire(const EndSession& in, Wire* out) {
  out->mutable_end_session()->set_target(in.target.value());
}
void ToWire(const ExpireSessions& in, wire::Command* out) {
  auto* operation = out->mutable_expire_sessions();
  for (const SessionId id : in.sessions) operation->add_sessions(id.value());
}
void ToWire(const CreateRegistry& in, wire::Command* out) {
  auto* operation = out->mutable_create_registry();
  operation->set_registry(in.registry);
  operation->set_kind(static_cast<uint32_t>(in.kind));
}
// As a command of its own, or in an ActFor.
template <typename Wire>
void ToWire(const Register& in, Wire* out) {
  auto* operation = out->mutable_register_();
  operation->set_registry(in.registry);
  operation->set_key(in.key);
  registry::ToWire(in.value, operation->mutable_value());
  operation->set_process(in.process);
}
template <typename Wire>
void ToWire(const Unregister& in, Wire* out) {
  auto* operation = out->mutable_unregister();
  operation->set_registry(in.registry);
  operation->set_key(in.key);
  operation->set_process(in.process);
  operation->set_any_owner(in.any_owner);
}
template <typename Wire>
void ToWire(const UpdateValue& in, Wire* out) {
  auto* operation = out->mutable_update_value();
  operation->set_registry(in.registry);
  operation->set_key(in.key);
  if (const auto* set = std::get_if<SetValue>(&in.change)) {
    registry::ToWire(set->value, operation->mutable_set());
  } else {
    operation->set_add(std::get<AddValue>(in.change).amount);
  }
  if (in.expected_modified) {
    operation->set_expected_modified(in.expected_modified->value());
  }
  operation->set_process(in.process);
  operation->set_any_owner(in.any_owner);
}
template <typename Wire>
void ToWire(const EndProcess& in, Wire* out) {
  out->mutable_end_process()->set_process(in.process);
}
void ToWire(const MarkSessions& in, wire::Command* out) {
  auto* operation = out->mutable_mark_sessions();
  operation->set_eighths(in.eighths);
  for (const SessionId id : in.sessions) operation->add_sessions(id.value());
}
void ToWire(const ForgetReplies& in, wire::Command* out) {
  auto* operation = out->mutable_forget_replies();
  for (const Acknowledgement& one : in.acknowledged) {
    operation->add_sessions(one.session.value());
    operation->add_below(one.below.value());
  }
}
void ToWire(const CloseSessions& in, wire::Command* out) {
  auto* operation = out->mutable_close_sessions();
  for (const SessionId id : in.sessions) operation->add_sessions(id.value());
}
template <typename Wire>
void ToWire(const Claim& in, Wire* out) {
  auto* operation = out->mutable_claim();
  operation->set_registry(in.registry);
  operation->set_key(in.key);
  registry::ToWire(in.value, operation->mutable_value());
  operation->set_process(in.process);
}
void ToWire(const SetMetadata& in, wire::Command* out) {
  auto* operation = out->mutable_set_metadata();
  operation->set_registry(in.registry);
  operation->set_key(in.key);
  if (in.value) registry::ToWire(*in.value, operation->mutable_value());
}
void ToWire(const DropRegistry& in, wire::Command* out) {
  out->mutable_drop_registry()->set_registry(in.registry);
}
void ToWire(const SetHost& in, wire::Command* out) {
  out->mutable_set_host()->set_address(in.address);
}
void ToWire(const SaveRecord& in, wire::Command* out) {
  if (!in.extended()) return registry::ToWire(in, out->mutable_save_record());
  registry::ToWire(in, in.messages.since() == kMessagesSince
                           ? out->mutable_extended_save()
                           : out->mutable_timer_save());
}
void ToWire(const SendToActor& in, wire::Command* out) {
  registry::ToWire(in, out->mutable_send());
}
void ToWire(const ForceRelease& in, wire::Command* out) {
  auto* operation = out->mutable_force_release();
  operation->set_registry(in.registry);
  operation->set_key(in.key);
  operation->set_token(in.token.value());
  if (in.record) operation->set_record(*in.record);
}
void ToWire(const StayOpen&, wire::ActFor* out) { out->set_stay_open(true); }
void ToWire(const ActFor& in, wire::Command* out) {
  // ValidateEntry refuses an EndProcess that is not fenced.
  wire::GuardedActFor* const guarded =
      in.guarded() || std::holds_alternative<EndProcess>(in.what)
          ? out->mutable_guarded_act_for()
          : nullptr;
  if (guarded != nullptr) {
    if (in.kind) guarded->set_kind(static_cast<uint32_t>(*in.kind));
    guarded->set_fenced(in.fenced);
  }
  auto* operation =
      guarded != nullptr ? guarded->mutable_act() : out->mutable_act_for();
  operation->set_nonce(in.nonce);
  if (in.ttl) operation->set_ttl_us(static_cast<uint64_t>(in.ttl->value()));
  IdentityToWire(in.identity, operation);
  operation->set_holds(in.holds);
  operation->set_held(in.held.value());
  operation->set_sequence(in.sequence.value());
  std::visit(
      [&]<typename What>(const What& what) {
        if constexpr (std::is_same_v<What, EndProcess>) {
          ToWire(what, guarded);
        } else if constexpr (std::is_same_v<What, SaveRecord>) {
          registry::ToWire(what, guarded->mutable_save_record());
        } else if constexpr (std::is_same_v<What, SendToActor>) {
          registry::ToWire(what, guarded->mutable_send());
        } else {
          ToWire(what, operation);
        }
      },
      in.what);
}

// ---------------------------------------------------------------- decoding

bool FromWire(wire::OpenSession* in, OpenSession* out) {
  if (in->ttl_us() > INT64_MAX) return false;
  out->nonce = std::move(*in->mutable_nonce());
  out->identity = IdentityFromWire(*in);
  out->ttl = raft::Micros(static_cast<int64_t>(in->ttl_us()));
  return true;
}
bool FromWire(wire::EndSession* in, EndSession* out) {
  out->target = SessionId(in->target());
  return true;
}
bool FromWire(wire::ExpireSessions* in, ExpireSessions* out) {
  out->sessions.reserve(static_cast<size_t>(in->sessions_size()));
  for (const uint64_t id : in->sessions()) out->sessions.emplace_back(id);
  return true;
}
bool FromWire(wire::CreateRegistry* in, CreateRegistry* out) {
  out->registry = std::move(*in->mutable_registry());
  return registry::FromWire(in->kind(), &out->kind);
}
bool FromWire(wire::Register* in, Register* out) {
  out->registry = std::move(*in->mutable_registry());
  out->key = std::move(*in->mutable_key());
  out->process = in->process();
  return registry::FromWire(in->mutable_value(), &out->value);
}
bool FromWire(wire::Unregister* in, Unregister* out) {
  out->registry = std::move(*in->mutable_registry());
  out->key = std::move(*in->mutable_key());
  out->process = in->process();
  out->any_owner = in->any_owner();
  return true;
}
bool FromWire(wire::ForceRelease* in, ForceRelease* out) {
  out->registry = std::move(*in->mutable_registry());
  out->key = std::move(*in->mutable_key());
  out->token = Revision(in->token());
  if (in->has_record()) out->record = std::move(*in->mutable_record());
  return true;
}
bool FromWire(wire::UpdateValue* in, UpdateValue* out) {
  out->registry = std::move(*in->mutable_registry());
  out->key = std::move(*in->mutable_key());
  out->process = in->process();
  out->any_owner = in->any_owner();
  if (in->has_expected_modified()) {
    out->expected_modified = Revision(in->expected_modified());
  }
  switch (in->change_case()) {
    case wire::UpdateValue::kSet:
      return registry::FromWire(in->mutable_set(),
                                &out->change.emplace<SetValue>().value);
    case wire::UpdateValue::kAdd:
      out->change = AddValue{.amount = in->add()};
      return true;
    case wire::UpdateValue::CHANGE_NOT_SET:
      return false;
  }
  return false;
}
bool FromWire(wire::EndProcess* in, EndProcess* out) {
  out->process = in->process();
  return true;
}
bool FromWire(wire::MarkSessions* in, MarkSessions* out) {
  out->eighths = in->eighths();
  out->sessions.reserve(static_cast<size_t>(in->sessions_size()));
  for (const uint64_t id : in->sessions()) out->sessions.emplace_back(id);
  return true;
}
bool FromWire(wire::ForgetReplies* in, ForgetReplies* out) {
  if (in->sessions_size() != in->below_size()) return false;
  out->acknowledged.reserve(static_cast<size_t>(in->sessions_size()));
  for (int i = 0; i < in->sessions_size(); ++i) {
    out->acknowledged.push_back(
        {SessionId(in->sessions(i)), Sequence(in->below(i))});
  }
  return true;
}

bool FromWire(wire::CloseSessions* in, CloseSessions* out) {
  out->sessions.reserve(static_cast<size_t>(in->sessions_size()));
  for (const uint64_t id : in->sessions()) out->sessions.emplace_back(id);
  return true;
}
bool FromWire(wire::Register* in, Claim* out) {
  out->registry = std::move(*in->mutable_registry());
  out->key = std::move(*in->mutable_key());
  out->process = in->process();
  return registry::FromWire(in->mutable_value(), &out->value);
}
bool FromWire(wire::SetMetadata* in, SetMetadata* out) {
  out->registry = std::move(*in->mutable_registry());
  out->key = std::move(*in->mutable_key());
  return !in->has_value() ||
         registry::FromWire(in->mutable_value(), &out->value.emplace());
}
bool FromWire(wire::DropRegistry* in, DropRegistry* out) {
  out->registry = std::move(*in->mutable_registry());
  return true;
}

bool FromWire(wire::SetHost* in, SetHost* out) {
  out->address = std::move(*in->mutable_address());
  return true;
}

bool FromWire(std::string* in, TakeAdminSecret* out) {
  out->secret_sha256 = std::move(*in);
  return true;
}

bool FromWire(wire::ActFor* in, ActFor* out);
bool FromWire(wire::GuardedActFor* in, ActFor* out);

template <typename T, typename Wire, typename Operations>
bool OperationFromWire(Wire* in, Operations* out) {
  return FromWire(in, &out->template emplace<T>());
}

bool SessionFromWire(wire::ActFor* in, ActFor* out) {
  if (in->ttl_us() > INT64_MAX) return false;
  out->nonce = std::move(*in->mutable_nonce());
  if (in->has_ttl_us()) {
    out->ttl = raft::Micros(static_cast<int64_t>(in->ttl_us()));
  }
  out->identity = IdentityFromWire(*in);
  out->holds = in->holds();
  out->held = Revision(in->held());
  out->sequence = Sequence(in->sequence());
  return true;
}

bool FromWire(wire::GuardedActFor* in, ActFor* out) {
  out->fenced = in->fenced();
  if (in->kind() != 0 &&
      !registry::FromWire(in->kind(), &out->kind.emplace())) {
    return false;
  }
  if (in->has_save_record()) {
    out->what = registry::FromWire(in->mutable_save_record());
  } else if (in->has_send()) {
    registry::FromWire(in->mutable_send(), &out->what.emplace<SendToActor>());
  } else if (in->has_end_process()) {
    out->what = EndProcess{in->end_process().process()};
  }
  // Without a guard it would pass for a command of version 3, which older
  // members cannot decode in this form.
  if (!out->guarded()) return false;
  if (in->what_case() == wire::GuardedActFor::WHAT_NOT_SET) {
    return FromWire(in->mutable_act(), out);
  }
  return in->act().what_case() == wire::ActFor::WHAT_NOT_SET &&
         SessionFromWire(in->mutable_act(), out);
}

bool FromWire(wire::ActFor* in, ActFor* out) {
  if (!SessionFromWire(in, out)) return false;
  switch (in->what_case()) {
    case wire::ActFor::kStayOpen:
      return true;
    case wire::ActFor::kRegister:
      return OperationFromWire<Register>(in->mutable_register_(), &out->what);
    case wire::ActFor::kClaim:
      return OperationFromWire<Claim>(in->mutable_claim(), &out->what);
    case wire::ActFor::kUnregister:
      return OperationFromWire<Unregister>(in->mutable_unregister(),
                                           &out->what);
    case wire::ActFor::kUpdateValue:
      return OperationFromWire<UpdateValue>(in->mutable_update_value(),
                                            &out->what);
    case wire::ActFor::kEndSession:
      return OperationFromWire<EndSession>(in->mutable_end_session(),
                                           &out->what);
    case wire::ActFor::WHAT_NOT_SET:
      return false;  // as of a command
  }
  return false;
}

bool OperationFromWire(wire::Command* in, Operation* out) {
  switch (in->operation_case()) {
    case wire::Command::kOpenSession:
      return OperationFromWire<OpenSession>(in->mutable_open_session(), out);
    case wire::Command::kEndSession:
      return OperationFromWire<EndSession>(in->mutable_end_session(), out);
    case wire::Command::kExpireSessions:
      return OperationFromWire<ExpireSessions>(in->mutable_expire_sessions(),
                                               out);
    case wire::Command::kCreateRegistry:
      return OperationFromWire<CreateRegistry>(in->mutable_create_registry(),
                                               out);
    case wire::Command::kRegister:
      return OperationFromWire<Register>(in->mutable_register_(), out);
    case wire::Command::kUnregister:
      return OperationFromWire<Unregister>(in->mutable_unregister(), out);
    case wire::Command::kUpdateValue:
      return OperationFromWire<UpdateValue>(in->mutable_update_value(), out);
    case wire::Command::kEndProcess:
      return OperationFromWire<EndProcess>(in->mutable_end_process(), out);
    case wire::Command::kMarkSessions:
      return OperationFromWire<MarkSessions>(in->mutable_mark_sessions(), out);
    case wire::Command::kForgetReplies:
      return OperationFromWire<ForgetReplies>(in->mutable_forget_replies(),
                                              out);
    case wire::Command::kCloseSessions:
      return OperationFromWire<CloseSessions>(in->mutable_close_sessions(),
                                              out);
    case wire::Command::kClaim:
      return OperationFromWire<Claim>(in->mutable_claim(), out);
    case wire::Command::kSetMetadata:
      return OperationFromWire<SetMetadata>(in->mutable_set_metadata(), out);
    case wire::Command::kDropRegistry:
      return OperationFromWire<DropRegistry>(in->mutable_drop_registry(), out);
    case wire::Command::kSetHost:
      return OperationFromWire<SetHost>(in->mutable_set_host(), out);
    case wire::Command::kActFor:
      return OperationFromWire<ActFor>(in->mutable_act_for(), out);
    case wire::Command::kGuardedActFor:
      return OperationFromWire<ActFor>(in->mutable_guarded_act_for(), out);
    case wire::Command::kChangeAccount:
      return OperationFromWire<ChangeAccount>(in->mutable_change_account(),
                                              out);
    case wire::Command::kTakeAdminSecret:
      return OperationFromWire<TakeAdminSecret>(in->mutable_take_admin_secret(),
                                                out);
    case wire::Command::kSaveRecord:
      *out = registry::FromWire(in->mutable_save_record());
      return true;
    case wire::Command::kForceRelease:
      return OperationFromWire<ForceRelease>(in->mutable_force_release(), out);
    case wire::Command::kSend:
      return OperationFromWire<SendToActor>(in->mutable_send(), out);
    case wire::Command::kExtendedSave:
    case wire::Command::kTimerSave:
    case wire::Command::kTake:
    case wire::Command::kResolve:
    case wire::Command::kReschedule:
    case wire::Command::kImportMessages:
      return MessageOperationFromWire(in, out);
    case wire::Command::OPERATION_NOT_SET:
      return false;  // nothing, or an operation of a later version
  }
  return false;
}

}  // namespace

void GeneratedEncode(const Command& command, std::string* bytes) {
  wire::Command out;
  out.set_session(command.session.value());
  out.set_sequence(command.sequence.value());
  out.set_acknowledged(command.acknowledged.value());
  std::visit([&](const auto& operation) { ToWire(operation, &out); },
             command.operation);
  if (command.by != Revision()) out.set_by(command.by.value());
  out.set_stamp(command.stamp.micros());
  out.AppendToString(bytes);
}

// Fields may follow each other in any order, so nothing is encoded again.
std::string SignedBy(Revision by, std::string_view payload) {
  wire::Command signature;
  signature.set_by(by.value());
  std::string signed_payload;
  signed_payload.reserve(payload.size() + signature.ByteSizeLong());
  signed_payload.append(payload);
  signature.AppendToString(&signed_payload);
  return signed_payload;
}

bool GeneratedDecode(std::string_view payload, Command* command) {
  // Small commands decode without an allocation for their messages.
  alignas(8) char block[1024];
  google::protobuf::ArenaOptions options;
  options.initial_block = block;
  options.initial_block_size = sizeof(block);
  google::protobuf::Arena arena(options);
  auto* in = wire::Command::default_instance().New(&arena);
  if (payload.size() > INT32_MAX ||
      !in->ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
    return false;
  }
  command->session = SessionId(in->session());
  command->sequence = Sequence(in->sequence());
  command->acknowledged = Sequence(in->acknowledged());
  command->by = Revision(in->by());
  command->stamp = ToClusterTime(in->stamp());
  return OperationFromWire(in, &command->operation);
}

Error ParseClientCommand(std::string_view payload, Command* command,
                         std::string* detail) {
  if (payload.size() > raft::kEntryBytesMax) {
    *detail = "command";
    return Error::kTooLarge;
  }
  std::optional<Command> decoded = DecodeCommand(payload);
  if (!decoded) {
    *detail = "command";
    return Error::kInvalid;
  }
  const Error error = ValidateCommand(*decoded, detail);
  if (error == Error::kOk) *command = *std::move(decoded);
  return error;
}

}  // namespace raregistry::registry

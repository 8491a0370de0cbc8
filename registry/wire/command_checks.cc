// Validates commands for the Raft log, and read requests.
#include <algorithm>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

// The verdict of one check after another: the first that fails stays.
class Checks {
 public:
  void Require(bool holds, Error error, std::string_view detail) {
    if (holds || error_ != Error::kOk) return;
    error_ = error;
    detail_ = detail;
  }
  void Registry(const std::string& name) {
    Require(!name.empty(), Error::kInvalid, "registry");
    Require(name.size() <= kRegistryNameBytesMax, Error::kTooLarge, "registry");
  }
  void Kind(RegistryKind kind) {
    Require(kind == RegistryKind::kUnique || kind == RegistryKind::kDuplicate,
            Error::kInvalid, "kind");
  }
  void Key(const std::string& key) {
    Require(!key.empty(), Error::kInvalid, "key");
    Require(key.size() <= kKeyBytesMax, Error::kTooLarge, "key");
  }
  void Value(const registry::Value& value) {
    const auto* text = std::get_if<std::string>(&value);
    Require(text == nullptr || text->size() <= kValueBytesMax, Error::kTooLarge,
            "value");
  }
  void Identity(const ProgramIdentity& identity) {
    Require(identity.machine.size() <= kIdentityFieldBytesMax, Error::kTooLarge,
            "machine");
    Require(identity.program.size() <= kIdentityFieldBytesMax, Error::kTooLarge,
            "program");
  }
  void Secret(const std::string& sha256) {
    Require(sha256.size() == kSecretHashBytes, Error::kInvalid, "secret");
  }
  void Grants(const std::vector<Grant>& grants) {
    Require(grants.size() <= kGrantsMax, Error::kTooLarge, "allow");
    size_t bytes = 0;
    for (const Grant& grant : grants) {
      bytes += grant.registry.size() + grant.prefix.size();
      Require(grant.right != Right::kNone &&
                  (!grant.registry.empty() || grant.prefix.empty()),
              Error::kInvalid, "allow");
      Require(grant.registry.size() <= kRegistryNameBytesMax &&
                  grant.prefix.size() <= kKeyBytesMax,
              Error::kTooLarge, "allow");
    }
    Require(bytes <= kGrantsBytesMax, Error::kTooLarge, "allow");
  }
  Error Result(std::string* detail) const {
    if (error_ != Error::kOk) *detail = detail_;
    return error_;
  }

 private:
  Error error_ = Error::kOk;
  std::string_view detail_;
};

void CheckSession(const std::string& nonce, raft::Duration ttl,
                  Checks* checks) {
  checks->Require(
      nonce.size() >= kNonceBytesMin && nonce.size() <= kNonceBytesMax,
      Error::kInvalid, "nonce");
  checks->Require(
      ttl == raft::Duration(0) || (ttl >= kTtlMin && ttl <= kTtlMax),
      Error::kInvalid, "ttl");
}
void Check(const OpenSession& operation, Checks* checks) {
  CheckSession(operation.nonce, operation.ttl, checks);
  checks->Identity(operation.identity);
}
void Check(const EndSession&, Checks*) {}
void Check(const ExpireSessions&, Checks*) {}
void Check(const CreateRegistry& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Kind(operation.kind);
}
void Check(const Register& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Key(operation.key);
  checks->Value(operation.value);
}
void Check(const Unregister& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Key(operation.key);
}
void Check(const UpdateValue& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Key(operation.key);
  if (const auto* set = std::get_if<SetValue>(&operation.change)) {
    checks->Value(set->value);
  }
}
void Check(const EndProcess&, Checks*) {}
void Check(const MarkSessions& operation, Checks* checks) {
  checks->Require(operation.eighths <= kSilentMax, Error::kInvalid, "eighths");
}
void Check(const ForgetReplies&, Checks*) {}
void Check(const CloseSessions&, Checks*) {}
void Check(const Claim& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Key(operation.key);
  checks->Value(operation.value);
}
void Check(const SetMetadata& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Key(operation.key);
}
void Check(const DropRegistry& operation, Checks* checks) {
  checks->Registry(operation.registry);
}
void Check(const SetHost& operation, Checks* checks) {
  checks->Require(!operation.address.empty(), Error::kInvalid, "address");
  checks->Require(operation.address.size() <= kHostBytesMax, Error::kTooLarge,
                  "address");
}
void Check(const ForceRelease& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Key(operation.key);
  checks->Require(
      !operation.record || operation.record->size() <= kValueBytesMax,
      Error::kTooLarge, "value");
}
void CheckMessage(const std::string& method, const std::string& request,
                  raft::Duration delay, Checks* checks) {
  checks->Require(!method.empty(), Error::kInvalid, "method");
  checks->Require(method.size() <= kMethodBytesMax, Error::kTooLarge, "method");
  checks->Require(request.size() <= kValueBytesMax, Error::kTooLarge,
                  "request");
  checks->Require(delay >= raft::Duration(0), Error::kInvalid, "delay");
  checks->Require(delay <= kDelayMax, Error::kTooLarge, "delay");
}
void CheckTimerName(const std::string& name, Checks* checks) {
  checks->Require(!name.empty(), Error::kInvalid, "timer");
  checks->Require(name.size() <= kTimerNameBytesMax, Error::kTooLarge, "timer");
}
void Check(const OutgoingMessage& outgoing, Checks* checks) {
  using Kind = OutgoingMessage::Kind;
  if (outgoing.kind == Kind::kSend) {
    checks->Registry(outgoing.registry);
    checks->Key(outgoing.key);
  } else if (outgoing.kind != Kind::kCancelTimers) {
    CheckTimerName(outgoing.timer, checks);
  }
  if (outgoing.cancels()) return;
  // The state machine limits a time, because that depends on the stamp.
  CheckMessage(outgoing.method, outgoing.request,
               outgoing.kind == Kind::kSetTimerAt
                   ? std::min(outgoing.delay, kDelayMax)
                   : outgoing.delay,
               checks);
}
void CheckExtension(const SaveRecord& save, Checks* checks) {
  const MessageChanges& changes = save.messages;
  checks->Require(save.base == Revision() || (save.value && !save.deletes()),
                  Error::kInvalid, "base");
  checks->Require(changes.empty() || save.token != Revision(), Error::kInvalid,
                  "token");
  checks->Require(
      changes.outgoing.size() <= kOutgoingMax &&
          changes.done.size() + changes.failed.size() <= kDeliveryMessagesMax,
      Error::kTooLarge, "messages");
  for (const OutgoingMessage& one : changes.outgoing) Check(one, checks);
  for (const FailedMessage& one : changes.failed) {
    checks->Require(one.error.size() <= kMessageErrorBytesMax, Error::kTooLarge,
                    "error");
  }
}
void Check(const SendToActor& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Key(operation.key);
  CheckMessage(operation.method, operation.request, operation.delay, checks);
}
void Check(const TakeMessages& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Require(operation.actors.size() <= kTakenActorsMax, Error::kTooLarge,
                  "actors");
  for (const auto& actor : operation.actors) checks->Key(actor.key);
}
void Check(const ResolveMessages& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Require(operation.messages.size() <= kResolvedMessagesMax,
                  Error::kTooLarge, "messages");
  for (const MessagePlace& place : operation.messages) checks->Key(place.key);
  checks->Require(!operation.discard || !operation.reschedule, Error::kInvalid,
                  "discard");
}
void Check(const ImportMessages& operation, Checks* checks) {
  using Kind = ActorMessage::Kind;
  checks->Registry(operation.registry);
  checks->Key(operation.progress);
  checks->Require(operation.messages.size() <= kImportedMessagesMax,
                  Error::kTooLarge, "messages");
  for (const ImportedMessage& one : operation.messages) {
    checks->Key(one.key);
    if (one.kind == Kind::kTimer) CheckTimerName(one.source, checks);
    checks->Require(
        one.source.empty() == (one.kind == Kind::kSingle) &&
            one.source.size() <= kRegistryNameBytesMax + 1 + kKeyBytesMax,
        Error::kInvalid, "source");
    CheckMessage(one.method, one.request, raft::Duration(0), checks);
  }
}
void Check(const SaveRecord& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Key(operation.key);
  checks->Require(!operation.value || operation.value->size() <= kValueBytesMax,
                  Error::kTooLarge, "value");
  const std::vector<SavedCall>& calls = operation.calls;
  checks->Require(calls.size() <= kSavedCallsMax, Error::kTooLarge, "calls");
  if (calls.size() > kSavedCallsMax) return;  // the loop below is quadratic
  size_t bytes = 0;
  for (auto call = calls.begin(); call != calls.end(); ++call) {
    const auto same_slot = [call](const SavedCall& other) {
      return other.slot == call->slot && other.session == call->session;
    };
    checks->Require(std::none_of(calls.begin(), call, same_slot),
                    Error::kInvalid, "slot");
    checks->Require(call->slot < kCallSlots, Error::kTooLarge, "slot");
    checks->Require(call->response.size() <= kValueBytesMax, Error::kTooLarge,
                    "response");
    bytes += call->response.size();
  }
  checks->Require(bytes <= kSavedResponsesBytesMax, Error::kTooLarge,
                  "responses");
  if (operation.extended()) CheckExtension(operation, checks);
}
void Check(const StayOpen&, Checks*) {}
void Check(const ActFor& operation, Checks* checks) {
  CheckSession(operation.nonce, operation.ttl.value_or(raft::Duration(0)),
               checks);
  checks->Identity(operation.identity);
  const auto* save = std::get_if<SaveRecord>(&operation.what);
  checks->Require(save == nullptr || (save->calls.empty() && !save->extended()),
                  Error::kInvalid, "calls");
  checks->Require(operation.sequence == Sequence(0) || save != nullptr ||
                      std::holds_alternative<UpdateValue>(operation.what) ||
                      std::holds_alternative<SendToActor>(operation.what),
                  Error::kInvalid, "sequence");
  const auto* end = std::get_if<EndSession>(&operation.what);
  checks->Require(end == nullptr || end->target == SessionId(0),
                  Error::kInvalid, "target");
  if (operation.kind.has_value()) {
    checks->Kind(*operation.kind);
    checks->Require(std::holds_alternative<Register>(operation.what) ||
                        std::holds_alternative<Claim>(operation.what),
                    Error::kInvalid, "kind");
  }
  // Process 0 is the session's own, and is never released.
  checks->Require(operation.fenced
                      ? ProcessOf(operation) != 0
                      : !std::holds_alternative<EndProcess>(operation.what),
                  Error::kInvalid, "fenced");
  std::visit([&](const auto& what) { Check(what, checks); }, operation.what);
}

void Check(const CreateAccount& operation, Checks* checks) {
  checks->Grants(operation.grants);
  const std::vector<std::string>& certificates = operation.certificates;
  if (certificates.empty()) checks->Secret(operation.secret_sha256);
  checks->Require(certificates.empty() || operation.secret_sha256.empty(),
                  Error::kInvalid, "secret");
  checks->Require(certificates.size() <= kCertificatesMax, Error::kTooLarge,
                  "certificate");
  for (const std::string& name : certificates) {
    checks->Require(!name.empty(), Error::kInvalid, "certificate");
    checks->Require(name.size() <= kCertificateBytesMax, Error::kTooLarge,
                    "certificate");
  }
}
void Check(const AllowAccount& operation, Checks* checks) {
  checks->Grants(operation.grants);
}
void Check(const RenewSecret& operation, Checks* checks) {
  checks->Secret(operation.secret_sha256);
}
void Check(const RemoveAccount&, Checks*) {}
void Check(const ChangeAccount& operation, Checks* checks) {
  checks->Require(IsAccountName(operation.account), Error::kInvalid, "account");
  std::visit([&](const auto& what) { Check(what, checks); }, operation.what);
}
void Check(const TakeAdminSecret& operation, Checks* checks) {
  checks->Secret(operation.secret_sha256);
}

void Check(const Lookup& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Key(operation.key);
}
void Check(const Count& operation, Checks* checks) {
  checks->Registry(operation.registry);
  if (operation.key) checks->Key(*operation.key);
}
void Check(const Keys& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Require(!operation.after || operation.after->size() <= kKeyBytesMax,
                  Error::kTooLarge, "after");
}
void Check(const ListRegistries&, Checks*) {}
void Check(const KeyRange& range, Checks* checks) {
  // One byte more than a key has: so ends the range of a single one.
  const bool fits = range.from.size() <= kKeyBytesMax &&
                    (!range.to || range.to->size() <= kKeyBytesMax + 1);
  checks->Require(fits, Error::kTooLarge, "range");
}
void Check(const List& operation, Checks* checks) {
  checks->Registry(operation.registry);
  Check(operation.range, checks);
  checks->Require(
      !operation.after || operation.after->key.size() <= kKeyBytesMax,
      Error::kTooLarge, "after");
}
void Check(const ListRecords& operation, Checks* checks) {
  checks->Registry(operation.registry);
  Check(operation.range, checks);
  checks->Require(!operation.after || operation.after->size() <= kKeyBytesMax,
                  Error::kTooLarge, "after");
}
void Check(const DueActors& operation, Checks* checks) {
  checks->Registry(operation.registry);
}
void Check(const ListMessages& operation, Checks* checks) {
  checks->Registry(operation.registry);
  Check(operation.range, checks);
  checks->Require(
      !operation.after || operation.after->key.size() <= kKeyBytesMax,
      Error::kTooLarge, "after");
  checks->Require(operation.token == Revision() || operation.range.one(),
                  Error::kInvalid, "range");
}
void Check(const CountRange& operation, Checks* checks) {
  checks->Registry(operation.registry);
  Check(operation.range, checks);
}
void Check(const CountHeld& operation, Checks* checks) {
  checks->Registry(operation.registry);
  size_t bytes = 0;
  for (const CountHeld::Name& name : operation.names) bytes += name.key.size();
  checks->Require(operation.names.size() <= CountHeld::kNamesMax &&
                      bytes <= CountHeld::kAllKeysBytesMax,
                  Error::kTooLarge, "names");
}
void Check(const Changes& operation, Checks* checks) {
  checks->Registry(operation.registry);
  Check(operation.range, checks);
}
void Check(const Queue& operation, Checks* checks) {
  checks->Registry(operation.registry);
  checks->Key(operation.key);
}
void Check(const Metadata& operation, Checks* checks) {
  checks->Registry(operation.registry);
}
void Check(const Sessions&, Checks*) {}
void Check(const Backup&, Checks*) {}
void Check(const ListAccounts&, Checks*) {}

}  // namespace

Error ValidateEntry(const Command& command, std::string* detail) {
  // Sessionless commands are deduplicated by what they say, not by a number.
  const bool sessionless = IsSessionless(command.operation);
  Checks checks;
  checks.Require((command.session == SessionId(0)) == sessionless,
                 Error::kInvalid, "session");
  checks.Require((command.sequence == Sequence(0)) == sessionless,
                 Error::kInvalid, "sequence");
  // A client cannot acknowledge the response to a command that it still sends.
  checks.Require(command.acknowledged <= command.sequence, Error::kInvalid,
                 "acknowledged");
  std::visit([&](const auto& operation) { Check(operation, &checks); },
             command.operation);
  return checks.Result(detail);
}

Error ValidateCommand(const Command& command, std::string* detail) {
  if (IsOfLeader(command.operation)) {
    *detail = "operation";
    return Error::kInvalid;
  }
  if (command.by != Revision()) {
    *detail = "by";
    return Error::kInvalid;
  }
  return ValidateEntry(command, detail);
}

Error ValidateOutgoing(const OutgoingMessage& outgoing, std::string* detail) {
  Checks checks;
  Check(outgoing, &checks);
  return checks.Result(detail);
}

Error ValidateRead(const ReadOperation& operation, std::string* detail) {
  Checks checks;
  std::visit([&](const auto& read) { Check(read, &checks); }, operation);
  return checks.Result(detail);
}

}  // namespace raregistry::registry

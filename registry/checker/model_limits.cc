// The limits of docs/internals/operations.md, written down a second time on
// purpose.
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "registry/checker/model.h"
#include "registry/checker/model_rules.h"

namespace raregistry::registry::checker {
namespace {

constexpr int64_t kDayUs = 24LL * 3600 * 1000 * 1000;

struct Refusal {
  Error error;
  std::string detail;
};
using MaybeRefusal = std::optional<Refusal>;

MaybeRefusal CheckText(const std::string& text, size_t max,
                       const std::string& what) {
  if (text.empty()) return Refusal{Error::kInvalid, what};
  if (text.size() > max) return Refusal{Error::kTooLarge, what};
  return std::nullopt;
}
MaybeRefusal CheckPlace(const std::string& registry, const std::string& key) {
  const MaybeRefusal refusal = CheckText(registry, 255, "registry");
  return refusal.has_value() ? refusal : CheckText(key, 1024, "key");
}
MaybeRefusal CheckValue(const Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  if (text == nullptr || text->size() <= size_t{64} * 1024) return std::nullopt;
  return Refusal{Error::kTooLarge, "value"};
}

MaybeRefusal CheckSession(const std::string& nonce, int64_t ttl) {
  if (nonce.size() < 8 || nonce.size() > 64) {
    return Refusal{Error::kInvalid, "nonce"};
  }
  if (ttl != 0 && (ttl < 100'000 || ttl > kDayUs)) {
    return Refusal{Error::kInvalid, "ttl"};
  }
  return std::nullopt;
}
MaybeRefusal CheckIdentity(const ProgramIdentity& identity) {
  if (identity.machine.size() > 128) {
    return Refusal{Error::kTooLarge, "machine"};
  }
  if (identity.program.size() > 128) {
    return Refusal{Error::kTooLarge, "program"};
  }
  return std::nullopt;
}
MaybeRefusal CheckArguments(const OpenSession& op) {
  if (auto refusal = CheckSession(op.nonce, op.ttl.value())) return refusal;
  return CheckIdentity(op.identity);
}
MaybeRefusal CheckArguments(const EndSession&) { return std::nullopt; }
MaybeRefusal CheckArguments(const ExpireSessions&) { return std::nullopt; }
MaybeRefusal CheckArguments(const CreateRegistry& op) {
  if (auto refusal = CheckText(op.registry, 255, "registry")) return refusal;
  if (op.kind == RegistryKind::kUnique || op.kind == RegistryKind::kDuplicate) {
    return std::nullopt;
  }
  return Refusal{Error::kInvalid, "kind"};
}
MaybeRefusal CheckArguments(const Register& op) {
  if (auto refusal = CheckPlace(op.registry, op.key)) return refusal;
  return CheckValue(op.value);
}
MaybeRefusal CheckArguments(const Unregister& op) {
  return CheckPlace(op.registry, op.key);
}
MaybeRefusal CheckArguments(const UpdateValue& op) {
  if (auto refusal = CheckPlace(op.registry, op.key)) return refusal;
  const auto* set = std::get_if<SetValue>(&op.change);
  return set != nullptr ? CheckValue(set->value) : std::nullopt;
}
MaybeRefusal CheckArguments(const EndProcess&) { return std::nullopt; }
MaybeRefusal CheckArguments(const MarkSessions& op) {
  if (op.eighths > 6) return Refusal{Error::kInvalid, "eighths"};
  return std::nullopt;
}
MaybeRefusal CheckArguments(const ForgetReplies&) { return std::nullopt; }

MaybeRefusal CheckArguments(const CloseSessions&) { return std::nullopt; }
MaybeRefusal CheckArguments(const Claim& op) {
  if (auto refusal = CheckPlace(op.registry, op.key)) return refusal;
  return CheckValue(op.value);
}
MaybeRefusal CheckArguments(const SetMetadata& op) {
  return CheckPlace(op.registry, op.key);
}
MaybeRefusal CheckArguments(const DropRegistry& op) {
  return CheckText(op.registry, 255, "registry");
}
MaybeRefusal CheckArguments(const SetHost& op) {
  return CheckText(op.address, 255, "address");
}
MaybeRefusal CheckArguments(const ForceRelease& op) {
  if (auto refusal = CheckPlace(op.registry, op.key)) return refusal;
  return CheckValue(op.record.value_or(""));
}
template <typename T>
MaybeRefusal CheckMessage(const T& message) {
  if (auto refusal = CheckText(message.method, 64, "method")) return refusal;
  if (CheckValue(message.request)) return Refusal{Error::kTooLarge, "request"};
  if (message.delay.value() < 0) return Refusal{Error::kInvalid, "delay"};
  if (message.delay.value() <= 3653 * kDayUs) return std::nullopt;
  return Refusal{Error::kTooLarge, "delay"};
}
MaybeRefusal CheckArguments(const SendToActor& op) {
  if (auto refusal = CheckPlace(op.registry, op.key)) return refusal;
  return CheckMessage(op);
}
template <typename T>
MaybeRefusal CheckKeys(const std::string& registry, const std::vector<T>& all,
                       size_t max, const std::string& what) {
  if (auto refusal = CheckText(registry, 255, "registry")) return refusal;
  if (all.size() > max) return Refusal{Error::kTooLarge, what};
  for (const T& one : all) {
    if (auto refusal = CheckPlace(registry, one.key)) return refusal;
  }
  return std::nullopt;
}
MaybeRefusal CheckArguments(const TakeMessages& op) {
  return CheckKeys(op.registry, op.actors, 64, "actors");
}
MaybeRefusal CheckArguments(const ResolveMessages& op) {
  if (auto refusal = CheckKeys(op.registry, op.messages, 128, "messages")) {
    return refusal;
  }
  if (op.discard && op.reschedule) return Refusal{Error::kInvalid, "discard"};
  return std::nullopt;
}
MaybeRefusal CheckArguments(const ImportMessages& op) {
  using Kind = ActorMessage::Kind;
  if (auto refusal = CheckPlace(op.registry, op.progress)) return refusal;
  if (op.messages.size() > 128) return Refusal{Error::kTooLarge, "messages"};
  for (const ImportedMessage& one : op.messages) {
    MaybeRefusal refusal = CheckPlace(op.registry, one.key);
    if (!refusal && one.kind == Kind::kTimer) {
      refusal = CheckText(one.source, 64, "timer");
    }
    if (refusal) return refusal;
    if (one.kind == Kind::kSingle
            ? !one.source.empty()
            : CheckText(one.source, 1280, "").has_value()) {
      return Refusal{Error::kInvalid, "source"};
    }
    refusal = CheckMessage(SendToActor{"", "", one.method, one.request});
    if (refusal) return refusal;
  }
  return std::nullopt;
}
MaybeRefusal CheckPatchAndMessages(const SaveRecord& op) {
  using Kind = OutgoingMessage::Kind;
  const MessageChanges& changes = op.messages;
  if (op.base != Revision() && op.value.value_or("").empty()) {
    return Refusal{Error::kInvalid, "base"};
  }
  if (changes != MessageChanges() && op.token == Revision()) {
    return Refusal{Error::kInvalid, "token"};
  }
  if (changes.outgoing.size() > 1024 ||
      changes.done.size() + changes.failed.size() > 64) {
    return Refusal{Error::kTooLarge, "messages"};
  }
  for (OutgoingMessage out : changes.outgoing) {
    if (out.kind == Kind::kCancelTimers) continue;
    if (out.kind == Kind::kSetTimerAt && out.delay.value() > 0) out.delay = {};
    MaybeRefusal refusal = out.kind == Kind::kSend
                               ? CheckPlace(out.registry, out.key)
                               : CheckText(out.timer, 64, "timer");
    if (!refusal && out.kind != Kind::kCancelTimer) refusal = CheckMessage(out);
    if (refusal) return refusal;
  }
  for (const FailedMessage& failed : changes.failed) {
    if (failed.error.size() > 256) return Refusal{Error::kTooLarge, "error"};
  }
  return std::nullopt;
}
MaybeRefusal CheckArguments(const SaveRecord& op) {
  if (auto refusal = CheckPlace(op.registry, op.key)) return refusal;
  if (auto refusal = CheckValue(op.value.value_or(""))) return refusal;
  if (op.calls.size() > 64) return Refusal{Error::kTooLarge, "calls"};
  std::set<std::pair<SessionId, uint32_t>> slots;
  size_t bytes = 0;
  for (const SavedCall& call : op.calls) {
    if (!slots.emplace(call.session, call.slot).second) {
      return Refusal{Error::kInvalid, "slot"};
    }
    if (call.slot > 1023) return Refusal{Error::kTooLarge, "slot"};
    if (CheckValue(call.response)) return Refusal{Error::kTooLarge, "response"};
    bytes += call.response.size();
  }
  if (bytes > kResponsesBytes) return Refusal{Error::kTooLarge, "responses"};
  return CheckPatchAndMessages(op);
}
MaybeRefusal CheckArguments(const StayOpen&) { return std::nullopt; }
MaybeRefusal CheckArguments(const ActFor& op) {
  if (auto refusal =
          CheckSession(op.nonce, op.ttl.has_value() ? op.ttl->value() : 0)) {
    return refusal;
  }
  if (auto refusal = CheckIdentity(op.identity)) return refusal;
  const auto* save = std::get_if<SaveRecord>(&op.what);
  if (save != nullptr && (!save->calls.empty() || save->extended())) {
    return Refusal{Error::kInvalid, "calls"};
  }
  const bool updates = save != nullptr ||
                       std::holds_alternative<UpdateValue>(op.what) ||
                       std::holds_alternative<SendToActor>(op.what);
  if (op.sequence.value() != 0 && !updates) {
    return Refusal{Error::kInvalid, "sequence"};
  }
  const auto* end = std::get_if<EndSession>(&op.what);
  if (end != nullptr && end->target.value() != 0) {
    return Refusal{Error::kInvalid, "target"};
  }
  const bool registers = std::holds_alternative<Register>(op.what) ||
                         std::holds_alternative<Claim>(op.what);
  const bool known_kind =
      op.kind == RegistryKind::kUnique || op.kind == RegistryKind::kDuplicate;
  if (op.kind.has_value() && !(registers && known_kind)) {
    return Refusal{Error::kInvalid, "kind"};
  }
  if ((op.fenced && ProcessOf(op) == 0) ||
      (!op.fenced && std::holds_alternative<EndProcess>(op.what))) {
    return Refusal{Error::kInvalid, "fenced"};
  }
  return std::visit([](const auto& what) { return CheckArguments(what); },
                    op.what);
}

MaybeRefusal CheckGrants(const std::vector<Grant>& grants) {
  if (grants.size() > 32) return Refusal{Error::kTooLarge, "allow"};
  size_t bytes = 0;
  for (const Grant& grant : grants) {
    bytes += grant.registry.size() + grant.prefix.size();
    if (grant.right == Right::kNone ||
        (grant.registry.empty() && !grant.prefix.empty())) {
      return Refusal{Error::kInvalid, "allow"};
    }
    if (grant.registry.size() > 255 || grant.prefix.size() > 1024) {
      return Refusal{Error::kTooLarge, "allow"};
    }
  }
  if (bytes > 4096) return Refusal{Error::kTooLarge, "allow"};
  return std::nullopt;
}
MaybeRefusal CheckSecret(const std::string& sha256) {
  if (sha256.size() != 32) return Refusal{Error::kInvalid, "secret"};
  return std::nullopt;
}
MaybeRefusal CheckArguments(const CreateAccount& op) {
  if (auto refusal = CheckGrants(op.grants)) return refusal;
  if (op.certificates.empty()) return CheckSecret(op.secret_sha256);
  if (!op.secret_sha256.empty()) return Refusal{Error::kInvalid, "secret"};
  if (op.certificates.size() > 8) {
    return Refusal{Error::kTooLarge, "certificate"};
  }
  for (const std::string& name : op.certificates) {
    if (auto refusal = CheckText(name, 255, "certificate")) return refusal;
  }
  return std::nullopt;
}
MaybeRefusal CheckArguments(const AllowAccount& op) {
  return CheckGrants(op.grants);
}
MaybeRefusal CheckArguments(const RenewSecret& op) {
  return CheckSecret(op.secret_sha256);
}
MaybeRefusal CheckArguments(const RemoveAccount&) { return std::nullopt; }
MaybeRefusal CheckArguments(const ChangeAccount& op) {
  constexpr std::string_view kLetters =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@";
  if (op.account.empty() || op.account.size() > 64 ||
      op.account.find_first_not_of(kLetters) != std::string::npos) {
    return Refusal{Error::kInvalid, "account"};
  }
  return std::visit([](const auto& what) { return CheckArguments(what); },
                    op.what);
}
MaybeRefusal CheckArguments(const TakeAdminSecret& op) {
  return CheckSecret(op.secret_sha256);
}

MaybeRefusal CheckArguments(const Lookup& op) {
  return CheckPlace(op.registry, op.key);
}
MaybeRefusal CheckArguments(const Count& op) {
  if (op.key.has_value()) return CheckPlace(op.registry, *op.key);
  return CheckText(op.registry, 255, "registry");
}
MaybeRefusal CheckArguments(const Keys& op) {
  if (auto refusal = CheckText(op.registry, 255, "registry")) return refusal;
  if (op.after.has_value() && op.after->size() > 1024) {
    return Refusal{Error::kTooLarge, "after"};
  }
  return std::nullopt;
}
MaybeRefusal CheckArguments(const ListRegistries&) { return std::nullopt; }
MaybeRefusal CheckRange(const std::string& registry, const KeyRange& range) {
  if (auto refusal = CheckText(registry, 255, "registry")) return refusal;
  if (range.from.size() > 1024 ||
      (range.to.has_value() && range.to->size() > 1025)) {
    return Refusal{Error::kTooLarge, "range"};
  }
  return std::nullopt;
}
MaybeRefusal CheckArguments(const List& op) {
  if (auto refusal = CheckRange(op.registry, op.range)) return refusal;
  if (op.after.has_value() && op.after->key.size() > 1024) {
    return Refusal{Error::kTooLarge, "after"};
  }
  return std::nullopt;
}
MaybeRefusal CheckArguments(const ListRecords& op) {
  if (auto refusal = CheckRange(op.registry, op.range)) return refusal;
  return CheckArguments(Keys{.registry = op.registry, .after = op.after});
}
MaybeRefusal CheckArguments(const DueActors& op) {
  return CheckText(op.registry, 255, "registry");
}
MaybeRefusal CheckArguments(const ListMessages& op) {
  if (auto refusal = CheckRange(op.registry, op.range)) return refusal;
  if (op.after.has_value() && op.after->key.size() > 1024) {
    return Refusal{Error::kTooLarge, "after"};
  }
  if (op.token != Revision() && op.range != KeyRange::OfKey(op.range.from)) {
    return Refusal{Error::kInvalid, "range"};
  }
  return std::nullopt;
}
MaybeRefusal CheckArguments(const CountRange& op) {
  return CheckRange(op.registry, op.range);
}
MaybeRefusal CheckArguments(const CountHeld& op) {
  if (auto refusal = CheckText(op.registry, 255, "registry")) return refusal;
  std::string keys;
  for (const CountHeld::Name& name : op.names) keys += name.key;
  if (op.names.size() <= 64 && keys.size() <= 4096) return std::nullopt;
  return Refusal{Error::kTooLarge, "names"};
}
MaybeRefusal CheckArguments(const Changes& op) {
  return CheckRange(op.registry, op.range);
}
MaybeRefusal CheckArguments(const Queue& op) {
  return CheckPlace(op.registry, op.key);
}
MaybeRefusal CheckArguments(const Sessions&) { return std::nullopt; }
MaybeRefusal CheckArguments(const Backup&) { return std::nullopt; }
MaybeRefusal CheckArguments(const ListAccounts&) { return std::nullopt; }
MaybeRefusal CheckArguments(const Metadata& op) {
  return CheckText(op.registry, 255, "registry");
}

MaybeRefusal CheckCommand(const Command& command) {
  const bool outside =
      std::holds_alternative<OpenSession>(command.operation) ||
      std::holds_alternative<ExpireSessions>(command.operation) ||
      std::holds_alternative<MarkSessions>(command.operation) ||
      std::holds_alternative<CloseSessions>(command.operation) ||
      std::holds_alternative<TakeAdminSecret>(command.operation) ||
      std::holds_alternative<ForgetReplies>(command.operation);
  if ((command.session == SessionId(0)) != outside) {
    return Refusal{Error::kInvalid, "session"};
  }
  if ((command.sequence == Sequence(0)) != outside) {
    return Refusal{Error::kInvalid, "sequence"};
  }
  if (command.acknowledged > command.sequence) {
    return Refusal{Error::kInvalid, "acknowledged"};
  }
  return std::visit([](const auto& op) { return CheckArguments(op); },
                    command.operation);
}

}  // namespace

std::optional<CommandReply> RefusedByLimits(const Command& command) {
  const MaybeRefusal refusal = CheckCommand(command);
  if (!refusal.has_value()) return std::nullopt;
  CommandReply reply;
  reply.error = refusal->error;
  reply.detail = refusal->detail;
  return reply;
}

std::optional<ReadReply> RefusedByLimits(const ReadOperation& operation) {
  const MaybeRefusal refusal =
      std::visit([](const auto& op) { return CheckArguments(op); }, operation);
  if (!refusal.has_value()) return std::nullopt;
  ReadReply reply;
  reply.error = refusal->error;
  reply.detail = refusal->detail;
  return reply;
}

}  // namespace raregistry::registry::checker

#include "registry/protocol/rules.h"

namespace raregistry::registry {

Rules RulesOf(const ActFor& op) {
  Rules rules =
      std::visit([](const auto& what) { return RulesOf(what); }, op.what);
  if (rules.permission.kind() == Permission::Kind::kSession &&
      op.ttl.has_value()) {
    rules.permission = Permission::Any();
  }
  return rules;
}

Rules RulesOf(const ResolveMessages& op) {
  AuditRule audit{.action = op.discard      ? "message-discard"
                            : op.reschedule ? "message-reschedule"
                                            : "message-retry",
                  .registry = op.registry};
  if (op.messages.size() == 1) {
    audit.key = op.messages[0].key;
    audit.subject = std::to_string(op.messages[0].id.value());
  } else {
    audit.detail = std::to_string(op.messages.size()) + " messages";
  }
  return {Permission::ForRegistry(Right::kAdmin, op.registry),
          OnFullDisk::kAccept, std::move(audit), Parts{op.messages.size()}};
}

Rules RulesOf(const ImportMessages& op) {
  return {Permission::ForRegistry(Right::kAdmin, op.registry),
          OnFullDisk::kRefuse,
          AuditRule{.action = "message-import",
                    .registry = op.registry,
                    .detail = std::to_string(op.messages.size()) + " messages"},
          Parts{op.messages.size()}};
}

Rules RulesOf(const ChangeAccount& op) {
  AuditRule audit =
      std::visit([](const auto& what) { return AuditOf(what); }, op.what);
  audit.subject = op.account;
  return {Permission::Manager(), OnFullDisk::kAccept, std::move(audit),
          NoParts()};
}

Rules RulesOf(const Operation& operation) {
  return std::visit([](const auto& op) { return RulesOf(op); }, operation);
}

Rules RulesOf(const ReadOperation& operation) {
  return std::visit([](const auto& op) { return RulesOf(op); }, operation);
}

}  // namespace raregistry::registry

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

Rules RulesOf(const ChangeAccount& op) {
  AuditRule audit =
      std::visit([](const auto& what) { return AuditOf(what); }, op.what);
  audit.subject = op.account;
  return {Permission::Manager(), OnFullDisk::kAccept, std::move(audit)};
}

Rules RulesOf(const Operation& operation) {
  return std::visit([](const auto& op) { return RulesOf(op); }, operation);
}

Rules RulesOf(const ReadOperation& operation) {
  return std::visit([](const auto& op) { return RulesOf(op); }, operation);
}

}  // namespace raregistry::registry

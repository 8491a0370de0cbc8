#include "sim/cluster/history_scope.h"

#include <optional>
#include <type_traits>
#include <variant>

namespace raregistry::sim {
namespace {

using RegistryAndKey = std::pair<std::string, std::string>;

// Each part is empty if the operation does not name it.
template <typename... Ts>
RegistryAndKey SubjectOf(const std::variant<Ts...>& operation) {
  const auto subject = []<typename T>(const T& kind) -> RegistryAndKey {
    if constexpr (std::is_same_v<T, registry::ActFor>) {
      return SubjectOf(kind.what);
    } else if constexpr (std::is_same_v<T, registry::Count>) {
      return {kind.registry, kind.key.value_or("")};
    } else if constexpr (requires { kind.registry + kind.key; }) {
      return {kind.registry, kind.key};
    } else if constexpr (requires { kind.registry; }) {
      return {kind.registry, ""};
    } else {
      return {};
    }
  };
  return std::visit(subject, operation);
}

}  // namespace

HistoryScope::HistoryScope(const std::vector<TimedOperation>& operations) {
  for (const TimedOperation& timed : operations) {
    const auto* command = std::get_if<registry::Operation>(&timed.body);
    if (command == nullptr ||
        !registry::checker::OperationName(*command).empty()) {
      continue;
    }
    const RegistryAndKey subject = SubjectOf(*command);
    if (!subject.first.empty()) omitted_.insert(subject);
  }
}

bool HistoryScope::Includes(
    const registry::checker::HistoryOperation& operation) const {
  if (registry::checker::OperationName(operation).empty()) return false;
  RegistryAndKey subject;
  if (const auto* command = std::get_if<registry::Operation>(&operation)) {
    subject = SubjectOf(*command);
  } else if (const auto* read =
                 std::get_if<registry::ReadOperation>(&operation)) {
    subject = SubjectOf(*read);
  }
  return !omitted_.contains(subject) && !omitted_.contains({subject.first, ""});
}

}  // namespace raregistry::sim

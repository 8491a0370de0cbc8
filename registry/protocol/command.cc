#include "registry/protocol/command.h"

namespace raregistry::registry {

uint64_t ProcessOf(const ActFor& act) {
  return std::visit(
      [](const auto& what) -> uint64_t {
        if constexpr (requires { what.process; }) return what.process;
        return 0;
      },
      act.what);
}

raft::Version VersionOf(const Operation& operation) {
  const auto* act = std::get_if<ActFor>(&operation);
  if (act != nullptr && act->guarded()) return ActFor::kGuardedSince;
  return std::visit(
      [](const auto& kind) {
        if constexpr (requires { kind.kSince; }) return kind.kSince;
        return raft::kFirstVersion;
      },
      operation);
}

raft::Version VersionOf(const ReadOperation& operation) {
  return std::visit(
      [](const auto& kind) {
        if constexpr (requires { kind.kSince; }) return kind.kSince;
        return raft::kFirstVersion;
      },
      operation);
}

RAREGISTRY_DEFINE_VARIANT(Operation);
RAREGISTRY_DEFINE_VARIANT(ReadOperation);

}  // namespace raregistry::registry

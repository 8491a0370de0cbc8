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

const SendToActor* SendIn(const Operation& operation) {
  const auto* act = std::get_if<ActFor>(&operation);
  return act != nullptr ? std::get_if<SendToActor>(&act->what)
                        : std::get_if<SendToActor>(&operation);
}

bool ChangesMessages(const Operation& operation) {
  if (const auto* save = std::get_if<SaveRecord>(&operation)) {
    return !save->messages.empty();
  }
  return SendIn(operation) != nullptr ||
         std::holds_alternative<TakeMessages>(operation) ||
         std::holds_alternative<ResolveMessages>(operation) ||
         std::holds_alternative<ImportMessages>(operation);
}

raft::Version VersionOf(const Operation& operation) {
  const auto* act = std::get_if<ActFor>(&operation);
  if (act != nullptr && act->guarded()) {
    return SendIn(operation) != nullptr ? kMessagesSince
                                        : ActFor::kGuardedSince;
  }
  const auto* save = std::get_if<SaveRecord>(&operation);
  if (save != nullptr && save->extended()) return save->messages.since();
  const auto* resolve = std::get_if<ResolveMessages>(&operation);
  if (resolve != nullptr && resolve->reschedule) return kSchedulingSince;
  return std::visit(
      [](const auto& kind) {
        if constexpr (requires { kind.kSince; }) return kind.kSince;
        return raft::kFirstVersion;
      },
      operation);
}

raft::Version VersionOf(const ReadOperation& operation) {
  const auto* changes = std::get_if<Changes>(&operation);
  if (changes != nullptr && changes->newest != 0) return raft::Version(4);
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

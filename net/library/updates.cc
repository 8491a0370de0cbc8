// The exported functions for updates that the caller waits for.
// registry::AtomicUpdate and registry::Names make the decisions.
#include <raregistry/client.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <variant>

#include "net/library/core.h"
#include "net/library/handles.h"
#include "net/library/result.h"
#include "net/library/server_threads.h"
#include "net/runtime/event_loop.h"
#include "registry/names/atomic_update.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

struct Updating {
  std::shared_ptr<Core> core;
  NameText name;
  Answer refusal;  // if there is no machine
  std::optional<registry::AtomicUpdate> machine;
};

namespace {

std::string NotUpdated(const NameText& name) {
  return QuotedName(name) + " was not updated";
}

Answer OfAtomicUpdate(const NameText& name,
                      const registry::CallResult& result) {
  const registry::Error error = registry::ErrorOf(result);
  if (error == registry::Error::kNotFound) return NobodyHolds(name);
  if (error != registry::Error::kOk) {
    return WhyFailed(name, NotUpdated(name), result);
  }
  const auto& reply = std::get<registry::CommandReply>(result);
  return {.number = 1, .entries = {{name.key, reply.current->value}}};
}

// Performs requests until the machine needs the function, or has a result.
Answer RunUpdate(Updating* updating, registry::AtomicUpdate::Next next) {
  using registry::AtomicUpdate;
  while (auto* request = std::get_if<AtomicUpdate::Request>(&next)) {
    if (const raft::Duration pause = request->not_before - net::Now();
        pause > raft::Duration(0)) {
      const LibraryWait waiting;
      std::this_thread::sleep_for(std::chrono::microseconds(pause.value()));
    }
    registry::CallResult result =
        updating->core->Exchange(std::move(request->ask));
    next = updating->machine->OnResult(std::move(result), net::Now());
  }
  if (auto* compute = std::get_if<AtomicUpdate::Compute>(&next)) {
    return {.entries = {{updating->name.key, std::move(compute->current)}}};
  }
  return OfAtomicUpdate(updating->name,
                        std::get<AtomicUpdate::Done>(next).result);
}

Answer OfConfirmation(const HeldState& state,
                      const registry::CallResult& result) {
  const registry::Error error = registry::ErrorOf(result);
  if (error == registry::Error::kOk) return {};
  const auto& failure = std::get<registry::Failure>(result);
  if (failure.detail != registry::kNameIsGone) {
    return WhyFailed(state.name(), NotUpdated(state.name()), result);
  }
  // The name's own error is the cause. A Standby that was refused may not have
  // it yet.
  Answer lost = state.Error("");
  if (lost.code == Code::kOk || lost.code == Code::kWaiting) {
    return WhyFailed(state.name(), NotUpdated(state.name()), result);
  }
  if (error == registry::Error::kOutcomeUnknown) {
    lost.code = Code::kOutcomeUnknown;
    lost.message +=
        " The value may have been written before the name was lost.";
    lost.entries.clear();
  }
  return lost;
}

}  // namespace

Updating* BeginUpdate(Registry* registry, std::string_view key,
                      int64_t timeout) noexcept {
  auto updating = std::make_unique<Updating>();
  updating->refusal = CheckKey(registry, key);
  if (updating->refusal.code != Code::kOk) return updating.release();
  updating->core = registry->core;
  updating->name = NameOf(registry, key);
  // Competing updates need different pauses, not unpredictable ones.
  const auto seed = static_cast<uint64_t>(
      std::chrono::steady_clock::now().time_since_epoch().count());
  updating->machine.emplace(registry->name, std::string(key),
                            registry->core->DeadlineAfter(timeout), seed);
  return updating.release();
}

const Answer* ContinueUpdate(Updating* updating,
                             const Data* computed) noexcept {
  if (!updating->machine.has_value()) return Give(updating->refusal);
  if (updating->core->InForkedChild()) return Give(InAForkedChild());
  if (computed == nullptr) {
    return Give(RunUpdate(updating, updating->machine->Begin(net::Now())));
  }
  registry::Value value = ToValue(*computed);
  Answer wrong = CheckValue(updating->name, value);
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  return Give(RunUpdate(
      updating, updating->machine->OnComputed(std::move(value), net::Now())));
}

void EndUpdate(Updating* updating) noexcept { delete updating; }

const Answer* UpdateAndWait(Held* held, Data value, int64_t timeout) noexcept {
  if (held == nullptr || held->core == nullptr || held->core->InForkedChild() ||
      held->id == registry::HeldId()) {
    return ErrorOf(held);
  }
  registry::ConfirmUpdate update{
      .held = held->id,
      .value = ToValue(value),
      .deadline = held->core->DeadlineAfter(timeout)};
  Answer wrong = CheckValue(held->state->name(), update.value);
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  if (auto lost = held->state->WhyLockIsLost()) return Give(std::move(*lost));
  return Give(
      OfConfirmation(*held->state, held->core->Await({std::move(update)})));
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

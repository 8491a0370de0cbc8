#include "sim/contracts/message_waits.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kIgnoredAdviceUs = 10 * kSecond;

}  // namespace

void MessageWaits::Examine(const registry::StateMachine& state,
                           registry::ClusterTime time) {
  const Waits earlier = std::exchange(waits_, {});
  if (state.messages().empty() ||
      state.version() < registry::kSchedulingSince ||
      !calm_->Covers(calm_->now(), Calm::kClientsSettleUs)) {
    return;
  }
  std::set<std::string> types;
  for (const auto& [id, host] : hosts_->hosts()) {
    types.insert(host.settings.type);
  }
  for (const std::string& type : types) {
    const registry::Revision created = state.TypeOf(type);
    if (state.mailboxes().CautionOf(created, time, state.version())) {
      continue;
    }
    std::set<std::tuple<std::string, registry::ActorMessage::Kind, std::string>>
        queues;
    state.messages().ForEachAfter(
        created, {},
        [&](const std::string& key, const registry::ActorMessage& message) {
          const bool first =
              !message.ordered() ||
              queues.emplace(key, message.kind, message.source).second;
          if (first && !message.parked() && message.due <= time) {
            Judge(type, key, message, earlier);
          }
          return true;
        });
  }
}

const HostTable::Host* MessageWaits::IdleHostFor(
    const std::string& type, const std::string& method) const {
  for (const auto& [id, host] : hosts_->hosts()) {
    if (host.Serves(type, method) &&
        host.batches.size() <
            std::min(host.settings.delivery_threads, host.settings.threads)) {
      return &host;
    }
  }
  return nullptr;
}

void MessageWaits::Judge(const std::string& type, const std::string& key,
                         const registry::ActorMessage& message,
                         const Waits& earlier) {
  const HostTable::Host* const idle = IdleHostFor(type, message.method);
  if (idle == nullptr) {
    return;
  }
  violations_->Judged("messages_do_not_wait");
  const Instant now = calm_->now();
  const auto known = earlier.find(message.id);
  const Instant since = waits_[message.id] = std::max(
      known == earlier.end() ? now : known->second, hosts_->BusyAt(type, key));
  // A host that takes no messages keeps an actor that all hosts have refused.
  // The leader takes the actor away only after its advice was ignored.
  const Instant refused_at = hosts_->RefusedAt(key);
  const bool kept =
      hosts_->IsOnLastResort(type, key) ||
      (refused_at != Instant() && now - refused_at < 3 * kIgnoredAdviceUs);
  const int64_t backoff_us = kept ? kIgnoredAdviceUs : 0;
  if (now - since > calm_->longest_wait_us() + backoff_us) {
    violations_->Add(
        Violation::Kind::kLiveness, "messages_do_not_wait",
        absl::StrCat("message ", message.id.value(), " (", message.method,
                     ") for ", type, "/", key, " has been due for ",
                     (now - since) / kMillisecond, " ms, although client ",
                     idle->process, " is idle and could run it"));
  }
}

}  // namespace raregistry::sim

// The handlers of docs/reference/actor-patterns.md.
#ifndef RAREGISTRY_EXAMPLES_MESSAGES_PATTERNS_H_
#define RAREGISTRY_EXAMPLES_MESSAGES_PATTERNS_H_

#include <raregistry/actors.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "messages.pb.h"

namespace examples {

inline constexpr raregistry::Method<Empty, Empty> kWork{"work"};
inline constexpr raregistry::Method<Room, Empty> kStorePage{"store"};

// `step` processes a shard from a position on, and returns the next position.
inline raregistry::ActorHost HostShards(
    raregistry::Client& cluster, int count,
    std::function<int64_t(std::string_view, int64_t)> step) {
  raregistry::DurableActor<int64_t> type;
  type.Write(kWork,
             [step = std::move(step)](int64_t& position, const Empty&,
                                      raregistry::WriteContext& context) {
               position = step(context.key, position);
               context.SetTimer("work", kWork, {}, std::chrono::seconds(1));
             });
  const raregistry::Actors shards(cluster, "shards");
  raregistry::ActorHost host = shards.Host(type);
  for (int shard = 0; shard < count; ++shard) {
    shards.SendThen(std::to_string(shard), kWork, {}, nullptr);
  }
  return host;
}

inline void AppendToLog(Room& log, Line line,
                        raregistry::WriteContext& context) {
  *log.add_lines() = std::move(line);
  if (log.ByteSizeLong() > 30'000) {
    log.set_last(log.last() + 1);  // the number of full pages
    const std::string page =
        std::string(context.key) + "/" + std::to_string(log.last());
    context.Send("pages", page, kStorePage, log);
    log.clear_lines();
  }
}

inline void DepositOnce(Wallet& wallet, const Deposit& deposit) {
  if (std::ranges::count(wallet.recent_ids(), deposit.id()) > 0) {
    return;
  }
  wallet.set_balance(wallet.balance() + deposit.amount());
  wallet.add_recent_ids(deposit.id());
  if (wallet.recent_ids_size() > 500) {
    wallet.mutable_recent_ids()->DeleteSubrange(0, 1);
  }
}

}  // namespace examples

#endif  // RAREGISTRY_EXAMPLES_MESSAGES_PATTERNS_H_

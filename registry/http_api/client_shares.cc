#include "registry/http_api/client_shares.h"

namespace raregistry::registry {
namespace {

// A greedy client's small holdings are spared while more than this part of the
// limit is free. They may belong to a modest program at the same address.
constexpr uint64_t kPartForOtherClients = 32;

bool IsAboutAsLarge(uint64_t size, uint64_t largest) {
  return size >= largest - largest / 4;
}

}  // namespace

void ClientShares::Set(uint64_t id, const Holding& holding) {
  if (holding.size == 0) return Remove(id);
  Holding& known = holdings_[id];
  if (ranked_ && known.size > 0) Rank(id, known, /*add=*/false);
  total_ = total_ - known.size + holding.size;
  known = holding;
  if (ranked_) Rank(id, holding, /*add=*/true);
}

void ClientShares::Remove(uint64_t id) {
  const auto found = holdings_.find(id);
  if (found == holdings_.end()) return;
  if (ranked_) Rank(id, found->second, /*add=*/false);
  total_ -= found->second.size;
  holdings_.erase(found);
  if (ranked_ && total_ < limit_ / 2) {
    ranked_ = false;
    clients_.clear();
    candidates_.clear();
  }
}

void ClientShares::Rank(uint64_t id, const Holding& holding, bool add) {
  Client& client = clients_[holding.client];
  candidates_.erase({client.size, holding.client});
  Ranking& ranking = holding.revocable ? client.revocable : client.fixed;
  if (add) {
    ranking.emplace(holding.size, id);
    client.size += holding.size;
  } else {
    ranking.erase({holding.size, id});
    client.size -= holding.size;
  }
  if (!client.revocable.empty()) {
    candidates_.emplace(client.size, holding.client);
  }
  if (client.size == 0) clients_.erase(holding.client);
}

// Only a larger holding that cannot be revoked makes this question arise.
bool ClientShares::IsSpared(uint64_t size, const Client& client) const {
  return room() > limit_ / kPartForOtherClients && !client.fixed.empty() &&
         !IsAboutAsLarge(size, client.fixed.rbegin()->first);
}

bool ClientShares::IsToBlame(const Holding& newcomer) const {
  const Client& client = clients_.at(newcomer.client);
  return newcomer.revocable && IsTooMuch(client.size) &&
         IsAboutAsLarge(client.size, candidates_.rbegin()->first) &&
         IsAboutAsLarge(newcomer.size, client.revocable.rbegin()->first) &&
         !IsSpared(newcomer.size, client);
}

std::optional<uint64_t> ClientShares::ChooseVictim(uint64_t newcomer) {
  if (!IsTooMuch(total_)) return std::nullopt;
  if (!std::exchange(ranked_, true)) {
    for (const auto& [id, holding] : holdings_) Rank(id, holding, /*add=*/true);
  }
  const auto found = holdings_.find(newcomer);
  if (found != holdings_.end() && IsToBlame(found->second)) return newcomer;
  for (auto next = candidates_.rbegin();
       next != candidates_.rend() && IsTooMuch(next->first); ++next) {
    const Client& client = clients_.at(next->second);
    const auto [size, id] = *client.revocable.rbegin();
    if (!IsSpared(size, client)) return id;
  }
  return std::nullopt;
}

}  // namespace raregistry::registry

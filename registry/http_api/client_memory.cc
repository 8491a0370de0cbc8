#include "registry/http_api/client_memory.h"

#include <algorithm>

namespace raregistry::registry {
namespace {

// Requests leave this part of the limit to renewals and idle connections. Idle
// connections always get half of it, or no renewal could arrive.
constexpr uint64_t kReservedPart = 16;
// A renewal's own response is smaller.
constexpr size_t kRenewalOutputBytesMax = 64 << 10;
constexpr uint64_t kOrphanBit = uint64_t{1} << 63;

uint64_t BytesOfRequest(const ConnectionUse& use) {
  return kOpenRequestBytes + use.claim.copies() * use.request_bytes;
}

}  // namespace

void ClientMemory::SetLimit(uint64_t limit) {
  limit_ = limit;
  requests_.SetLimit(limit - limit / kReservedPart);
}

// Holds cannot be revoked. If the caches could grow after a client has filled
// its share with holds, they would take the room of all other clients.
uint64_t ClientMemory::CacheLimit(uint64_t all) const {
  const uint64_t needed = requests_.total() + all / 8;
  const uint64_t spare = all - std::min(all, needed);
  const uint64_t so_far = all - std::min(all, limit_);
  return std::min(all / 4, std::max({spare, so_far, all / 64}));
}

bool ClientMemory::Set(uint64_t connection, const ConnectionUse& use) {
  using Phase = ConnectionUse::Phase;
  const uint64_t client = use.claim.client;
  const bool exempt = use.claim.kind == MemoryClaim::Kind::kExempt;
  const bool open = use.phase != Phase::kIdle;
  const bool large_input =
      use.input_bytes > kSmallInputBytes && !(exempt && use.claimed_early);
  const uint64_t basic =
      kIdleConnectionBytes + (use.encrypted ? kOpenTlsBytes : 0) +
      (large_input ? 0 : use.input_bytes) + (open ? BytesOfRequest(use) : 0);
  uint64_t extra = large_input ? use.claim.copies() * use.input_bytes : 0;
  if (!exempt) {
    extra += use.result_bytes + use.output_bytes;
  } else if (use.output_bytes > kRenewalOutputBytesMax) {
    extra += use.output_bytes;  // an earlier response
  }

  const bool renews = open && exempt;
  const bool idle = !open && extra == 0;
  const bool revocable =
      use.phase != Phase::kHolding &&
      (large_input ||
       (!renews && (!use.may_have_effect || use.output_bytes > 0)));
  RemoveIdle(connection);
  if (idle) AddIdle(connection, client, basic);
  renewals_.Set(connection, {client, renews ? basic : 0});
  requests_.Set(connection,
                {client, extra + (renews || idle ? 0 : basic), revocable});
  return revocable;
}

void ClientMemory::Remove(uint64_t connection) {
  RemoveIdle(connection);
  renewals_.Remove(connection);
  requests_.Remove(connection);
}

void ClientMemory::AddOrphan(uint64_t request, const ConnectionUse& use) {
  const bool exempt = use.claim.kind == MemoryClaim::Kind::kExempt;
  (exempt ? renewals_ : requests_)
      .Set(kOrphanBit | request, {use.claim.client, BytesOfRequest(use)});
}

void ClientMemory::EndOrphan(uint64_t request) { Remove(kOrphanBit | request); }

std::optional<uint64_t> ClientMemory::ChooseIdle() const {
  if (total() <= limit_ || idle_bytes_ <= limit_ / kReservedPart / 2) {
    return std::nullopt;
  }
  // Among many small clients, the largest one may have only two connections,
  // which have just opened.
  const auto [size, client] = *idle_ranking_.rbegin();
  if (size < idle_bytes_ / 4) return idle_by_age_.begin()->second;
  return idle_by_age_.at(idle_ages_.lower_bound({client, 0})->second);
}

void ClientMemory::AddIdle(uint64_t connection, uint64_t client,
                           uint64_t size) {
  const uint64_t since = ++last_since_;
  idle_[connection] = {client, size, since};
  idle_by_age_[since] = connection;
  idle_ages_.emplace(client, since);
  ResizeIdleClient(client, size, 0);
}

void ClientMemory::RemoveIdle(uint64_t connection) {
  const auto found = idle_.find(connection);
  if (found == idle_.end()) return;
  const Idle idle = found->second;
  idle_.erase(found);
  idle_by_age_.erase(idle.since);
  idle_ages_.erase({idle.client, idle.since});
  ResizeIdleClient(idle.client, 0, idle.size);
}

void ClientMemory::ResizeIdleClient(uint64_t client, uint64_t added,
                                    uint64_t removed) {
  idle_bytes_ = idle_bytes_ + added - removed;
  uint64_t& size = idle_sizes_[client];
  idle_ranking_.erase({size, client});
  size = size + added - removed;
  if (size == 0) {
    idle_sizes_.erase(client);
  } else {
    idle_ranking_.emplace(size, client);
  }
}

}  // namespace raregistry::registry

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
  holds_.SetLimit(limit - limit / 4);
}

// Holds cannot be revoked. If the caches could grow after a client has filled
// its share with holds, they would take the room of all other clients.
uint64_t ClientMemory::CacheLimit(uint64_t all) const {
  const uint64_t needed =
      std::max(requests_.total() + all / 8, holds_.total() / 3 * 4 + all / 16);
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
  const bool holds = open && use.claim.kind == MemoryClaim::Kind::kHold;
  idle_.Remove(connection);
  arriving_.Remove(connection);
  if (idle) (use.arriving ? arriving_ : idle_).Add(connection, client, basic);
  holds_.Set(connection, {client, holds ? basic : 0, revocable});
  renewals_.Set(connection, {client, renews ? basic : 0});
  requests_.Set(connection,
                {client, extra + (renews || idle ? 0 : basic), revocable});
  return revocable;
}

void ClientMemory::Remove(uint64_t connection) {
  idle_.Remove(connection);
  arriving_.Remove(connection);
  holds_.Remove(connection);
  renewals_.Remove(connection);
  requests_.Remove(connection);
}

void ClientMemory::AddOrphan(uint64_t request, const ConnectionUse& use) {
  const bool exempt = use.claim.kind == MemoryClaim::Kind::kExempt;
  (exempt ? renewals_ : requests_)
      .Set(kOrphanBit | request, {use.claim.client, BytesOfRequest(use)});
}

void ClientMemory::EndOrphan(uint64_t request) { Remove(kOrphanBit | request); }

std::optional<uint64_t> ClientMemory::ChooseVictim(uint64_t newcomer) {
  const std::optional<uint64_t> hold = holds_.ChooseVictim(newcomer);
  return hold.has_value() ? hold : requests_.ChooseVictim(newcomer);
}

std::optional<uint64_t> ClientMemory::ChooseIdle() const {
  if (total() <= limit_) return std::nullopt;
  if (arriving_.bytes() > limit_ / 2) return arriving_.Choose();
  if (total() - arriving_.bytes() > limit_ &&
      idle_.bytes() > limit_ / kReservedPart / 2) {
    return idle_.Choose();
  }
  return std::nullopt;
}

uint64_t ClientMemory::IdleGroup::Choose() const {
  // Among many small clients, the largest one may have only two connections,
  // which have just opened.
  const auto [size, client] = *ranking_.rbegin();
  if (size < bytes_ / 4) return by_age_.begin()->second;
  return by_age_.at(ages_.lower_bound({client, 0})->second);
}

void ClientMemory::IdleGroup::Add(uint64_t connection, uint64_t client,
                                  uint64_t size) {
  const uint64_t since = ++last_since_;
  idle_[connection] = {client, size, since};
  by_age_[since] = connection;
  ages_.emplace(client, since);
  Resize(client, size, 0);
}

void ClientMemory::IdleGroup::Remove(uint64_t connection) {
  const auto found = idle_.find(connection);
  if (found == idle_.end()) return;
  const Idle idle = found->second;
  idle_.erase(found);
  by_age_.erase(idle.since);
  ages_.erase({idle.client, idle.since});
  Resize(idle.client, 0, idle.size);
}

void ClientMemory::IdleGroup::Resize(uint64_t client, uint64_t added,
                                     uint64_t removed) {
  bytes_ = bytes_ + added - removed;
  uint64_t& size = sizes_[client];
  ranking_.erase({size, client});
  size = size + added - removed;
  if (size == 0) {
    sizes_.erase(client);
  } else {
    ranking_.emplace(size, client);
  }
}

}  // namespace raregistry::registry

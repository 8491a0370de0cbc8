// ClientShares divides a limited resource, such as the memory of the HTTP front
// end, among clients. It performs no I/O.
//
// A client may hold 16 times as much as is still free. One client can thus use
// nearly everything, equally greedy clients end up with equal shares, and some
// room always remains for a client that holds little. That room matters because
// not every holding can be revoked: a write that has begun must run to its end.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_CLIENT_SHARES_H_
#define RAREGISTRY_REGISTRY_HTTP_API_CLIENT_SHARES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/container/btree_map.h"

namespace raregistry::registry {

class ClientShares {
 public:
  struct Holding {
    uint64_t client = 0;
    uint64_t size = 0;
    bool revocable = false;
  };

  explicit ClientShares(uint64_t limit) : limit_(limit) {}
  // The limit at which a lone client may hold exactly `size`.
  static constexpr uint64_t LimitForLoneClient(uint64_t size) {
    return size + size / kHeldPerFree;
  }

  void SetLimit(uint64_t limit) { limit_ = limit; }
  // Adds or replaces a holding. Newer holdings have higher IDs, and none has 0.
  void Set(uint64_t id, const Holding& holding);
  void Remove(uint64_t id);

  // Returns the next holding to revoke, until no client holds too much that can
  // be revoked. `newcomer` has just asked for more. It is preferred to holdings
  // of about its size, or refused requests would keep displacing each other.
  std::optional<uint64_t> ChooseVictim(uint64_t newcomer = 0);

  uint64_t total() const { return total_; }
  uint64_t limit() const { return limit_; }

 private:
  static constexpr uint64_t kHeldPerFree = 16;

  using Ranking = std::set<std::pair<uint64_t, uint64_t>>;  // size, ID
  struct Client {
    uint64_t size = 0;
    Ranking revocable;
    Ranking fixed;
  };

  uint64_t room() const { return limit_ > total_ ? limit_ - total_ : 0; }
  bool IsTooMuch(uint64_t size) const {
    return (size + kHeldPerFree - 1) / kHeldPerFree > room();
  }
  bool IsSpared(uint64_t size, const Client& client) const;
  bool IsToBlame(const Holding& newcomer) const;
  void Rank(uint64_t id, const Holding& holding, bool add);

  uint64_t limit_;
  uint64_t total_ = 0;
  absl::btree_map<uint64_t, Holding> holdings_;
  // The rankings exist only near the limit, so other nodes do not pay for them.
  bool ranked_ = false;
  std::map<uint64_t, Client> clients_;
  Ranking candidates_;  // the clients with a revocable holding
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_CLIENT_SHARES_H_

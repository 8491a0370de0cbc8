// ClientMemory accounts for what the HTTP front end holds for its clients, and
// decides who is refused when that memory is short. It performs no I/O.
//
// Each connection is in one of three groups:
//   requests  Clients share most of the memory for them (ClientShares). A new
//             request can be refused, but a `hold` or a write that has begun
//             runs to its end.
//   renewals  They are never refused. A part of the memory is reserved for them
//             and for the idle connections on which they arrive.
//   idle      They may use all memory that is free, and are closed to make
//   room.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_CLIENT_MEMORY_H_
#define RAREGISTRY_REGISTRY_HTTP_API_CLIENT_MEMORY_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "registry/http_api/client_shares.h"
#include "registry/http_api/memory_claim.h"

namespace raregistry::registry {

// The measured memory of an idle connection, what TLS adds to it, and what a
// small request adds while it is open.
inline constexpr size_t kIdleConnectionBytes = 3'584;
inline constexpr size_t kOpenTlsBytes = 16 << 10;
inline constexpr size_t kOpenRequestBytes = 3'584;
// So much input may be a renewal.
inline constexpr size_t kSmallInputBytes = 8 << 10;

// What a connection holds.
struct ConnectionUse {
  enum class Phase : uint8_t {
    kIdle,  // before a request is complete, or after its response
    kServing,
    kHolding,  // sends the response to `hold`
  };
  // Of the current request or, between requests, of the previous one.
  MemoryClaim claim;
  Phase phase = Phase::kIdle;
  bool encrypted = false;
  bool claimed_early = false;    // `claim` is of the unfinished request
  bool may_have_effect = false;  // a 503 would be wrong
  size_t input_bytes = 0;        // of requests that are not served yet
  size_t request_bytes = 0;      // the target and the body
  size_t result_bytes = 0;
  size_t output_bytes = 0;
};

class ClientMemory {
 public:
  explicit ClientMemory(uint64_t limit) { SetLimit(limit); }
  void SetLimit(uint64_t limit);
  // How much of `all` the caches that all clients share may take. The rest
  // becomes the new limit.
  uint64_t CacheLimit(uint64_t all) const;

  // Adds or replaces a connection. Newer ones have higher IDs, and none has 0.
  // Returns whether the connection may be revoked.
  bool Set(uint64_t connection, const ConnectionUse& use);
  void Remove(uint64_t connection);
  // A request is over, but its call to the cluster is not. The call stays
  // charged until EndOrphan.
  void AddOrphan(uint64_t request, const ConnectionUse& use);
  void EndOrphan(uint64_t request);

  // The next connection whose request or response must end; see ClientShares.
  std::optional<uint64_t> ChooseVictim(uint64_t newcomer = 0) {
    return requests_.ChooseVictim(newcomer);
  }
  // The next idle connection to close. Ask when there is no victim.
  std::optional<uint64_t> ChooseIdle() const;

  uint64_t total() const {
    return requests_.total() + renewals_.total() + idle_bytes_;
  }
  uint64_t limit() const { return limit_; }

 private:
  struct Idle {
    uint64_t client = 0;
    uint64_t size = 0;
    uint64_t since = 0;  // counts the calls of AddIdle
  };

  void AddIdle(uint64_t connection, uint64_t client, uint64_t size);
  void RemoveIdle(uint64_t connection);
  void ResizeIdleClient(uint64_t client, uint64_t added, uint64_t removed);

  uint64_t limit_ = 0;
  ClientShares requests_{0};
  ClientShares renewals_{UINT64_MAX};  // only adds them up

  uint64_t idle_bytes_ = 0;
  uint64_t last_since_ = 0;
  absl::btree_map<uint64_t, Idle> idle_;             // by connection
  absl::btree_map<uint64_t, uint64_t> idle_by_age_;  // since, connection
  absl::btree_set<std::pair<uint64_t, uint64_t>> idle_ages_;  // client, since
  absl::btree_map<uint64_t, uint64_t> idle_sizes_;            // by client
  absl::btree_set<std::pair<uint64_t, uint64_t>> idle_ranking_;  // size, client
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_CLIENT_MEMORY_H_

// ClientMemory accounts for what the HTTP front end holds for its clients, and
// decides who is refused when that memory is short. It performs no I/O.
//
// Each connection is in one of four groups:
//   requests  Clients share most of the memory for them (ClientShares). A new
//             request can be refused, but a `hold` or a write that has begun
//             runs to its end. Holds therefore get only a part of it.
//   renewals  They are never refused. A part of the memory is reserved for them
//             and for the idle connections on which they arrive.
//   idle      They may use all free memory, and are closed to make room.
//   arriving  Their next request may be a renewal, so they are closed only if
//             they exceed the limit and also take half as much as the limit.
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
  bool arriving = false;         // it is new, or has sent a part of a request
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
  std::optional<uint64_t> ChooseVictim(uint64_t newcomer = 0);
  // The next idle connection to close. Ask when there is no victim.
  std::optional<uint64_t> ChooseIdle() const;

  uint64_t total() const {
    return requests_.total() + renewals_.total() + idle_.bytes() +
           arriving_.bytes();
  }
  uint64_t limit() const { return limit_; }

 private:
  // Connections without a request, in the order in which they are closed.
  class IdleGroup {
   public:
    void Add(uint64_t connection, uint64_t client, uint64_t size);
    void Remove(uint64_t connection);
    uint64_t Choose() const;  // The group must not be empty.
    uint64_t bytes() const { return bytes_; }

   private:
    struct Idle {
      uint64_t client = 0;
      uint64_t size = 0;
      uint64_t since = 0;  // counts the calls of Add
    };
    void Resize(uint64_t client, uint64_t added, uint64_t removed);

    uint64_t bytes_ = 0;
    uint64_t last_since_ = 0;
    absl::btree_map<uint64_t, Idle> idle_;                 // by connection
    absl::btree_map<uint64_t, uint64_t> by_age_;           // since, connection
    absl::btree_set<std::pair<uint64_t, uint64_t>> ages_;  // client, since
    absl::btree_map<uint64_t, uint64_t> sizes_;            // by client
    absl::btree_set<std::pair<uint64_t, uint64_t>> ranking_;  // size, client
  };

  uint64_t limit_ = 0;
  ClientShares requests_{0};
  ClientShares holds_{0};              // They are also in `requests_`.
  ClientShares renewals_{UINT64_MAX};  // only adds them up
  IdleGroup idle_;
  IdleGroup arriving_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_CLIENT_MEMORY_H_

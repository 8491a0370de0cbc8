// The entries of RecordStore and Mailboxes. A record is called StoredRecord
// here, because the class Record stores a registration.
#ifndef RAREGISTRY_REGISTRY_STATE_SAVED_STATE_H_
#define RAREGISTRY_REGISTRY_STATE_SAVED_STATE_H_

#include <cstdint>
#include <string>
#include <tuple>

#include "registry/protocol/messages.h"
#include "registry/protocol/values.h"
#include "registry/state/state_digest.h"

namespace raregistry::registry {

// The revision that created the registry, and the key.
using RecordKey = std::tuple<Revision, std::string>;
struct StoredRecord {
  std::string value;  // never empty
  Revision modified;
  bool patched = false;  // by its last write, which selects the hash function
  // Cached, so that each value is hashed only once.
  uint64_t word_sum = 0;  // only if patched
  StateDigest digest = {};
};

// The caller's session, the name of the registry, and the slot. With the name,
// a retry still finds its receipt after the registry is dropped and recreated.
using ReceiptKey = std::tuple<SessionId, std::string, uint32_t>;
struct Receipt {
  Sequence sequence;
  bool failed = false;
  std::string response;
  Revision modified;
  StateDigest digest = {};
};

// The latest interrupted delivery of a type.
struct Interruption {
  SessionId session;
  ClusterTime time;
  bool cautious = false;  // any message of the type may crash its host

  bool IsWithin(raft::Duration limit, ClusterTime now) const {
    return now < time + limit && time < now + limit;
  }
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_SAVED_STATE_H_

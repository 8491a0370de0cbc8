// The operations on records and receipts. A record is a value that outlives the
// holder of its name. A receipt is the stored response to an actor call.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_RECORDS_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_RECORDS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/fields.h"
#include "raft/base/version.h"
#include "registry/protocol/key_range.h"
#include "registry/protocol/messages.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

// FORMAT: the limits of a SaveRecord. Its value and each response are limited
// to kValueBytesMax.
inline constexpr uint32_t kCallSlots = 1024;  // per session and registry
inline constexpr size_t kSavedCallsMax = 64;
inline constexpr size_t kSavedResponsesBytesMax = 128 << 10;

// FORMAT: an active actor is a unique name with this value. The hosts of the
// type T are registered under kActorHostsKey in the duplicate registry T.hosts.
inline constexpr std::string_view kActorValue = "actor";
inline constexpr std::string_view kActorHostsSuffix = ".hosts";
inline constexpr std::string_view kActorHostsKey = "host";
// FORMAT: the value of a name while its record is being restored. Callers wait
// for such a name, and the leader audits its holder's saves.
inline constexpr std::string_view kUndoHolderValue = "registryctl past apply";

// A call whose receipt is stored in the caller's session.
struct SavedCall {
  SessionId session;
  uint32_t slot = 0;
  Sequence sequence;
  bool failed = false;
  std::string response;
  bool operator==(const SavedCall&) const = default;
  RAREGISTRY_FIELDS(session, slot, sequence, failed, response)
};

// Stores a record and receipts atomically. The command's session must hold the
// name with `token`. Token 0 requires that the name is free.
struct SaveRecord {
  static constexpr std::string_view kName = "Save";
  static constexpr raft::Version kSince{4};
  std::string registry;
  std::string key;
  Revision token;
  std::optional<std::string> value;  // absent: unchanged; empty: deleted
  std::vector<SavedCall> calls;
  // If not 0, `value` is a patch (record_patch.h) for the record that was last
  // written at this revision.
  Revision base = {};
  MessageChanges messages = {};

  bool deletes() const { return value.has_value() && value->empty(); }
  // Then it is another operation on the wire, which needs kMessagesSince.
  bool extended() const { return base != Revision() || !messages.empty(); }
  bool operator==(const SaveRecord&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("registry", registry), f("key", key), f("token", token),
        f("value", value), f("calls", calls);
    // Unknown to release 1.3: traces hold digests of this.
    if (extended()) f("base", base), f("messages", messages);
  }
};

// A call that made a SaveRecord fail with kConflict. The response lists all
// such calls in order, except duplicates whose receipts would take it past
// kSavedResponsesBytesMax.
struct CallConflict {
  // FORMAT.
  enum class Kind : uint8_t {
    kDuplicate = 1,  // `failed` and `response` are those of the receipt
    kObsolete = 2,   // the slot has a higher sequence
    kNoSession = 3,  // the session has ended or is permanent
    kNotTaken = 4,   // `index` is in TakeMessages::actors
  };
  uint32_t index = 0;  // in SaveRecord::calls
  Kind kind = Kind::kDuplicate;
  bool failed = false;
  std::string response;
  bool operator==(const CallConflict&) const = default;
  RAREGISTRY_FIELDS(index, kind, failed, response)
};

// Reads the next `limit` (0: kKeysPageMax) records after the key `after`. The
// ReadReply has their keys in `keys`, and for each key an element of
// `registrations` with only `value` and `modified`. An empty page is kOk.
struct ListRecords {
  static constexpr std::string_view kName = "Records";
  static constexpr raft::Version kSince{4};
  std::string registry;
  KeyRange range;
  std::optional<std::string> after;
  uint32_t limit = 0;
  bool keys_only = false;  // the values in the response are empty
  bool operator==(const ListRecords&) const = default;
  RAREGISTRY_FIELDS(registry, range, after, limit, keys_only)
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_RECORDS_H_

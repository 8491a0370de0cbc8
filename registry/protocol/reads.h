// Reads, which never enter the log, and their replies, as plain values.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_READS_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_READS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/fields.h"
#include "raft/base/variant.h"
#include "raft/base/version.h"
#include "registry/protocol/accounts.h"
#include "registry/protocol/backup.h"
#include "registry/protocol/error.h"
#include "registry/protocol/history_page.h"
#include "registry/protocol/identity.h"
#include "registry/protocol/key_range.h"
#include "registry/protocol/messages.h"
#include "registry/protocol/records.h"
#include "registry/protocol/reply_parts.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

struct Lookup {
  static constexpr std::string_view kName = "Lookup";
  std::string registry;
  std::string key;
  bool operator==(const Lookup&) const = default;
  RAREGISTRY_FIELDS(registry, key)
};
// Number of registrations under `key`, or in the whole registry.
struct Count {
  static constexpr std::string_view kName = "Count";
  std::string registry;
  std::optional<std::string> key;
  bool operator==(const Count&) const = default;
  RAREGISTRY_FIELDS(registry, key)
};
// Keys of one process (with repeats for duplicates), or of the whole registry,
// in byte order, after `after`, at most `limit` (0: kKeysPageMax).
struct Keys {
  static constexpr std::string_view kName = "Keys";
  std::string registry;
  std::optional<Pid> process;
  std::optional<std::string> after;
  uint32_t limit = 0;
  bool operator==(const Keys&) const = default;
  RAREGISTRY_FIELDS(registry, process, after, limit)
};
struct ListRegistries {
  static constexpr std::string_view kName = "ListRegistries";
  bool operator==(const ListRegistries&) const = default;
  RAREGISTRY_FIELDS()
};

// A registration's place in its registry; they are in order of both.
struct Place {
  std::string key;
  Revision revision;
  auto operator<=>(const Place&) const = default;
  RAREGISTRY_FIELDS(key, revision)
};
// Registrations with their keys and values: the next `limit` (0: kKeysPageMax)
// after `after`, but at most kListPageMax.
struct List {
  static constexpr std::string_view kName = "List";
  static constexpr raft::Version kSince{2};
  std::string registry;
  KeyRange range;
  std::optional<Place> after;
  uint32_t limit = 0;
  size_t page() const {
    return limit == 0 ? kKeysPageMax : std::min(limit, kListPageMax);
  }
  bool operator==(const List&) const = default;
  RAREGISTRY_FIELDS(registry, range, after, limit)
};
struct CountRange {
  static constexpr std::string_view kName = "CountRange";
  static constexpr raft::Version kSince{2};
  std::string registry;
  KeyRange range;
  bool operator==(const CountRange&) const = default;
  RAREGISTRY_FIELDS(registry, range)
};
// How many of these unique names the session holds with these fencing tokens.
// The limits keep a waiting request about as small as the other reads.
struct CountHeld {
  static constexpr std::string_view kName = "CountHeld";
  static constexpr raft::Version kSince{5};
  static constexpr size_t kNamesMax = 64;
  static constexpr size_t kAllKeysBytesMax = 4096;
  struct Name {
    std::string key;
    Revision token;
    bool operator==(const Name&) const = default;
    RAREGISTRY_FIELDS(key, token)
  };
  std::string registry;
  SessionId session;
  std::vector<Name> names;
  bool operator==(const CountHeld&) const = default;
  RAREGISTRY_FIELDS(registry, session, names)
};
// Requests the changes since the revision `after`, only for `process` if that
// is set. The first `skip` changes are already known. If there is no change,
// the member waits for up to `wait`.
struct Changes {
  static constexpr std::string_view kName = "Changes";
  static constexpr raft::Version kSince{2};
  std::string registry;
  KeyRange range;
  std::optional<Pid> process;
  Revision after;
  uint64_t skip = 0;
  raft::Duration wait;
  // If not 0, the member responds at once with so many of its changes up to
  // `through` (0: the newest), newest first. `skip` then counts from `through`.
  uint32_t newest = 0;
  Revision through = {};
  bool operator==(const Changes&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("registry", registry), f("range", range), f("process", process),
        f("after", after), f("skip", skip), f("wait", wait);
    if (newest != 0) f("newest", newest), f("through", through);
  }
};

// Lists the processes that wait for a name, in order. It returns the next
// `limit` positions (0 means kKeysPageMax) after the position with the revision
// `after`.
struct Queue {
  static constexpr std::string_view kName = "Queue";
  static constexpr raft::Version kSince{2};
  std::string registry;
  std::string key;
  Revision after;
  uint32_t limit = 0;
  // The empty page after this position has the registry in
  // ReadReply::registries. Releases before 1.6 return only the empty page.
  static constexpr Revision kEnd{UINT64_MAX};
  bool asks_for_kind() const { return after == kEnd; }
  bool operator==(const Queue&) const = default;
  RAREGISTRY_FIELDS(registry, key, after, limit)
};
struct Metadata {
  static constexpr std::string_view kName = "Metadata";
  static constexpr raft::Version kSince{2};
  std::string registry;
  bool operator==(const Metadata&) const = default;
  RAREGISTRY_FIELDS(registry)
};

// The open sessions after `after`, by number: at most `limit` (0:
// kKeysPageMax).
struct Sessions {
  static constexpr std::string_view kName = "Sessions";
  static constexpr raft::Version kSince{2};
  SessionId after;
  uint32_t limit = 0;
  bool operator==(const Sessions&) const = default;
  RAREGISTRY_FIELDS(after, limit)
};

struct ReadOperation
    : std::variant<Lookup, Count, Keys, ListRegistries, List, CountRange,
                   Changes, Queue, Metadata, Sessions, Backup, ListAccounts,
                   ListRecords, DueActors, ListMessages, CountHeld> {
  RAREGISTRY_DECLARE_VARIANT(ReadOperation);
};

// The release of a member that can answer it: see VersionOf(Operation). A read
// is in no log, so it does not matter what the other members know.
raft::Version VersionOf(const ReadOperation& operation);

// How new the state must be that a read is answered from. Without a demand the
// read is linearizable. With one, any member answers at once whose state meets
// all that is asked for; otherwise the read is linearizable as well.
inline constexpr raft::Duration kAgeUnknown{INT64_MAX};
struct Freshness {
  static constexpr std::string_view kName = "Freshness";
  std::optional<Revision> at_least;
  std::optional<raft::Duration> max_age;
  bool linearizable() const { return !at_least && !max_age; }
  bool operator==(const Freshness&) const = default;
  RAREGISTRY_FIELDS(at_least, max_age)
};

// `revision` is the applied index that the response reflects. A key without a
// holder yields kNotFound with that revision, and so does a missing registry.
// `detail` is then "key" or "registry".
struct ReadReply {
  static constexpr std::string_view kName = "ReadReply";
  Error error = Error::kOk;
  std::string detail;
  Revision revision;
  // Lookup, in order of revision; List and Metadata, each with its key in
  // `keys`; Queue, as they will be, and `revision` is that of the place.
  std::vector<Registration> registrations;
  uint64_t count = 0;                       // the three counts, and Queue
  std::vector<std::string> keys;            // Keys, List, Metadata
  bool more = false;                        // another page follows
  std::vector<RegistryInfo> registries;     // ListRegistries
  std::vector<RegistrationChange> changes;  // Changes
  std::vector<SessionInfo> sessions;        // Sessions
  // The hosts of the sessions in `registrations` that have a host, ordered by
  // session, and limited to kHostsBytesMax.
  std::vector<Host> hosts;
  // A stale response includes everything that was committed at least this long
  // ago. The field is unset if the response is linearizable.
  std::optional<raft::Duration> age;
  std::optional<BackupPiece> backup;  // Backup
  std::vector<AccountInfo> accounts;  // ListAccounts
  // The identities of the sessions in `registrations`, `changes` and
  // `sessions`, if the request asks for them.
  SessionIdentities identities = {};
  std::optional<HistoryPage> history = {};   // Changes with `newest`
  std::optional<MessagePage> messages = {};  // DueActors, ListMessages
  ReloadCause reload = {};                   // Changes that fail: kCompacted
  // The read has found holders of one name, and the account may not call them.
  // `hosts` is then empty, whether or not the holders are servers.
  bool call_denied = false;
  bool operator==(const ReadReply&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("error", error), f("detail", detail), f("revision", revision),
        f("registrations", registrations), f("count", count), f("keys", keys),
        f("more", more), f("registries", registries);
    // Unknown to release 1.0: traces hold digests of this.
    if (!changes.empty()) f("changes", changes);
    if (!sessions.empty()) f("sessions", sessions);
    if (!hosts.empty()) f("hosts", hosts);
    if (age.has_value()) f("age", age);
    if (backup.has_value()) f("backup", backup);
    if (!accounts.empty()) f("accounts", accounts);
    if (history.has_value()) f("history", history);
    if (messages.has_value()) f("messages", messages);
    if (reload != ReloadCause::kUnknown) f("reload", reload);
    if (!identities.empty()) f("identities", identities);
    if (call_denied) f("call_denied", call_denied);
  }
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_READS_H_

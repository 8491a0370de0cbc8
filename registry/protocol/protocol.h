// What a client and a member say to each other, as plain values. The wire form
// is registry.proto.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_PROTOCOL_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_PROTOCOL_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "raft/base/bytes.h"
#include "raft/base/digest.h"
#include "raft/base/fields.h"
#include "raft/base/variant.h"
#include "raft/base/version.h"
#include "raft/io/raft_io.h"
#include "registry/protocol/command.h"
#include "registry/protocol/shortage.h"

namespace raregistry::registry {

// A command as the client encoded it (command_codec.h): these very bytes
// become the log entry.
struct CommandRequest {
  static constexpr std::string_view kName = "CommandRequest";
  raft::Bytes command;
  bool operator==(const CommandRequest&) const = default;
  RAREGISTRY_FIELDS(command)
};
// Any member answers; a linearizable one by ReadIndex.
struct ReadRequest {
  static constexpr std::string_view kName = "ReadRequest";
  ReadOperation operation;
  Freshness freshness;
  bool identities = false;  // asks for ReadReply::identities
  bool operator==(const ReadRequest&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("operation", operation);
    // Unknown to release 1.0: traces hold digests of this.
    if (!freshness.linearizable()) f("freshness", freshness);
    if (identities) f("identities", identities);
  }
};
// Answered kOk only after a leadership confirmation begun after its arrival,
// and only if the session is open at that point of the log. Every sequence
// below `acknowledged` has been answered to the client, as in Command: what is
// kept for it may be forgotten, though no further command comes.
//
// `grace`: so long the session outlives this connection if the client's side
// closes it (Links). Not a part of the replicated state: only the leader that
// hears the client over this connection can see its end, and it hears this
// first.
struct KeepAliveRequest {
  static constexpr std::string_view kName = "KeepAliveRequest";
  SessionId session;
  Sequence acknowledged;
  std::optional<raft::Duration> grace;
  Revision removed_after = {};  // if not 0, asks for KeepAliveReply::removals
  bool operator==(const KeepAliveRequest&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("session", session);
    // Absent from clients of release 1.0: traces hold digests of this.
    if (acknowledged != Sequence()) f("acknowledged", acknowledged);
    if (grace.has_value()) f("grace", grace);
    if (removed_after != Revision()) f("removed_after", removed_after);
  }
};
// A saved recording has an ID such as 20260131-120300-killed. An ID cannot
// leave a directory, and is safe to print.
inline bool IsRecordingId(std::string_view id) {
  constexpr size_t kBytesMax = 64;
  return !id.empty() && id.size() <= kBytesMax &&
         std::ranges::all_of(id, [](char c) {
           return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || c == '-';
         });
}
// One step of a download of saved recordings. A connection can read only what
// it has opened, so no download escapes the audit log.
struct FetchRequest {
  static constexpr std::string_view kName = "FetchRequest";
  bool open = false;
  std::string id;  // what to open; empty: the list of recordings
  uint64_t offset = 0;
  bool operator==(const FetchRequest&) const = default;
  RAREGISTRY_FIELDS(open, id, offset)
};
// The member's own view, answered at once; not linearizable.
// `save_recording`: the member saves a recording of its last turns, beside
// answering.
struct StatusRequest {
  static constexpr std::string_view kName = "StatusRequest";
  bool save_recording = false;
  std::optional<FetchRequest> fetch = std::nullopt;  // not with save_recording
  // See registry/meters/top.proto. The node's core ignores these two, so
  // digests and checkpoints omit them, and traces of releases without them
  // replay.
  bool top = false;
  std::string host_report = {};
  std::string caller_report = {};  // ignored likewise
  // Asks the replica to relay the request to another member. The core ignores
  // this too. It excludes `save_recording` and `fetch`.
  raft::NodeId member = {};
  bool operator==(const StatusRequest&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    // Unknown to release 1.0: traces hold digests of this.
    if (save_recording) f("save_recording", save_recording);
    if (fetch.has_value()) f("fetch", fetch);
  }
  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(save_recording, fetch);
  }
};

// Hands leadership over to `to`, or, kNobody, to whom the leader thinks best.
// Answered by TransferReply once another member is known to lead; at once when
// `to` leads already. Else:
//   kNotLeader, kUnavailable  nothing was begun
//   kNotFound                 `to` is not another voter, or there is none
//   kOutcomeUnknown           begun, but nobody has taken over in time; one who
//                             was asked to may still do so
// No command is lost by it: those that the leader cannot take meanwhile are
// refused (kUnavailable) for an election timeout at most.
struct TransferRequest {
  static constexpr std::string_view kName = "TransferRequest";
  raft::NodeId to;
  bool operator==(const TransferRequest&) const = default;
  RAREGISTRY_FIELDS(to)
};

// Changes who belongs to the cluster (raft/io/membership.h); the contacts are
// as registry/protocol/members.h writes them. Answered by ChangeMembersReply
// once the change is whole: committed, and no joint phase left. A learner that
// is to vote does so later, when it has caught up; the status shows it. Else:
//   kNotLeader, kInvalid  nothing was done
//   kUnavailable          nothing was done; it may be possible later
//   kOutcomeUnknown       begun, but another leads now, or it takes too long
// To ask for what is so already is no error: a request may be repeated.
struct ChangeMembersRequest {
  static constexpr std::string_view kName = "ChangeMembersRequest";
  std::vector<raft::MemberChange> changes;
  bool operator==(const ChangeMembersRequest&) const = default;
  RAREGISTRY_FIELDS(changes)
};

struct RequestBody
    : std::variant<CommandRequest, ReadRequest, KeepAliveRequest, StatusRequest,
                   TransferRequest, ChangeMembersRequest> {
  RAREGISTRY_DECLARE_VARIANT(RequestBody);
};

struct ClientRequest {
  static constexpr std::string_view kName = "ClientRequest";
  uint64_t id = 0;  // echoed; chosen by the client, unique on its connection
  RequestBody body;
  // Accepts the offer of ClientResponse::forward_term. The client's ids must
  // then increase across its connections (registry/node/links.h).
  raft::Term forward_term = {};
  bool operator==(const ClientRequest&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("id", id), f("body", body);
    if (forward_term != raft::Term()) f("forward_term", forward_term);
  }
};

// The detail of a kUnavailable that a request gets when too many wait.
inline constexpr std::string_view kOverloaded = "overloaded";
// How that detail begins for a watch, if the node has no room for another one.
inline constexpr std::string_view kTooManyWatches = "too many watches: ";
// ... and that of a write while nobody knows which member's state is right; see
// state_comparison.h.
inline constexpr std::string_view kStatesDisputed =
    "members have different states";
// How the detail of a kUnavailable begins when the operation is newer than the
// cluster version.
inline constexpr std::string_view kNeedsVersion = "needs cluster version ";
// How the details of a kUnavailable and of a kNoSpace begin when an account has
// used up a quota. The limit follows.
inline constexpr std::string_view kTooManyRequests =
    "too many requests of this account: requests_per_second = ";
inline constexpr std::string_view kTooManySessions =
    "too many sessions of this account: sessions_per_account = ";

// The detail of a kNoSpace that a command gets before it enters the log.
inline constexpr std::string_view kDiskFull = "disk";

// What room a member's disk has for its log.
enum class Room : uint8_t {
  kEnough = 0,
  kShort = 1,  // no spare segment: what grows is refused
  kNone = 2,   // the log itself waits: nothing is accepted or acknowledged
};
std::string_view ToString(Room room);

// The detail of a read that no majority confirms.
inline constexpr std::string_view kNoReadIndex = "no read index";

// The detail of a kNotLeader from a node that does not belong to the cluster,
// or not yet, and knows nobody who leads it: there is no use in asking it
// again.
inline constexpr std::string_view kNotMember = "not a member";

// kNotLeader, kUnavailable and other failures of the request itself (the
// errors of an operation are inside its own reply).
struct Failure {
  static constexpr std::string_view kName = "Failure";
  Error error = Error::kUnavailable;
  std::string detail;
  std::string leader_address;  // kNotLeader: a client address, or empty
  Shortage short_of = {};      // kNoSpace with kDiskFull
  bool operator==(const Failure&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("error", error), f("detail", detail), f("leader_address", leader_address);
    // Unknown before release 1.7: traces hold digests of this.
    if (short_of != Shortage::kUnknown) f("short_of", short_of);
  }
};
// The processes of a session that have lost a name to an operator or to another
// process, from the requested revision up to `through`.
struct Removals {
  Revision through;
  std::vector<uint64_t> processes;
  bool incomplete = false;  // any other process may have lost a name too
  bool operator==(const Removals&) const = default;
  RAREGISTRY_FIELDS(through, processes, incomplete)
};
struct KeepAliveReply {
  static constexpr std::string_view kName = "KeepAliveReply";
  Error error = Error::kOk;               // or kSessionExpired
  std::optional<Removals> removals = {};  // never from a release before 1.5
  bool lease_only = false;  // of the leader; see NodeConfig::lease_only
  bool operator==(const KeepAliveReply&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("error", error);
    if (removals.has_value()) f("removals", removals);
    if (lease_only) f("lease_only", lease_only);
  }
};
struct MemberStatus {
  raft::NodeId node;
  std::string peer_address;
  std::string client_address;
  // See raft::Member.
  raft::Standing before = raft::Standing::kVoter;
  raft::Standing after = raft::Standing::kVoter;
  bool promote = false;
  bool operator==(const MemberStatus&) const = default;
  RAREGISTRY_FIELDS(node, peer_address, client_address, before, after, promote)
};
// The flight recorder of a member: what it keeps in memory, and what it has
// saved.
struct RecorderStatus {
  static constexpr std::string_view kName = "RecorderStatus";
  uint64_t bytes = 0;
  uint64_t seconds = 0;
  uint64_t saved = 0;   // recordings in the data directory
  bool saving = false;  // one more is being written
  // The last one since the start: a file, or why there is none.
  std::string file;
  uint64_t file_bytes = 0;
  uint64_t file_seconds = 0;
  std::string error;
  bool operator==(const RecorderStatus&) const = default;
  RAREGISTRY_FIELDS(bytes, seconds, saved, saving, file, file_bytes,
                    file_seconds, error)
};
// The host's response to a FetchRequest.
struct FetchReply {
  static constexpr std::string_view kName = "FetchReply";
  bool pending = false;  // the disk is being read; request this offset again
  std::string error;
  std::vector<std::string> ids;  // the list, oldest first
  uint64_t file_bytes = 0;
  std::string data;  // begins at the requested offset
  bool operator==(const FetchReply&) const = default;
  RAREGISTRY_FIELDS(pending, error, ids, file_bytes, data)
};
// The release that a peer has named in its latest hello. Releases before 2.0
// name none.
struct PeerRelease {
  raft::NodeId node;
  std::string release;
  bool operator==(const PeerRelease&) const = default;
  RAREGISTRY_FIELDS(node, release)
};

struct StatusReply {
  static constexpr std::string_view kName = "StatusReply";
  raft::ClusterId cluster;
  raft::NodeId node;
  raft::Role role = raft::Role::kFollower;
  raft::NodeId leader;
  raft::Term term;
  raft::Index commit;
  raft::Index applied;
  raft::Index last_index;
  uint64_t state_digest_high = 0;  // of the state at `applied`
  uint64_t state_digest_low = 0;
  uint64_t sessions = 0;
  uint64_t registrations = 0;
  Room room = Room::kEnough;
  // Why, if there is not enough: a voter's memory, and not (only) this disk.
  bool short_of_memory = false;
  std::vector<MemberStatus> members;
  // The cluster version at `applied` (raft/base/version.h), and, told by the
  // leader, who keeps it from rising.
  raft::Version version = raft::kFirstVersion;
  std::vector<raft::VersionHeld> version_held;
  // Named counters since boot, sorted by name: "frames_refused.checksum",
  // "read_rounds", "syncs", "wal_records", ...
  std::vector<std::pair<std::string, uint64_t>> counters;
  std::optional<RecorderStatus> recorder;  // absent: it has none
  std::optional<FetchReply> fetched = std::nullopt;
  std::string top = {};      // an encoded top::NodeReport; empty: no data
  std::string release = {};  // such as "2.0.0"; empty before that release
  std::vector<PeerRelease> peer_releases = {};
  bool operator==(const StatusReply&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("cluster", cluster), f("node", node), f("role", role),
        f("leader", leader), f("term", term), f("commit", commit),
        f("applied", applied), f("last_index", last_index),
        f("state_digest_high", state_digest_high),
        f("state_digest_low", state_digest_low), f("sessions", sessions),
        f("registrations", registrations), f("room", room),
        f("members", members), f("counters", counters);
    // Absent where the first version rules: traces hold digests of this.
    if (version != raft::kFirstVersion) f("version", version);
    if (!version_held.empty()) f("version_held", version_held);
    if (short_of_memory) f("short_of_memory", short_of_memory);
    if (recorder.has_value()) f("recorder", recorder);
    if (fetched.has_value()) f("fetched", fetched);
  }
};

struct TransferReply {
  static constexpr std::string_view kName = "TransferReply";
  raft::NodeId leader;
  bool operator==(const TransferReply&) const = default;
  RAREGISTRY_FIELDS(leader)
};

struct ChangeMembersReply {
  static constexpr std::string_view kName = "ChangeMembersReply";
  Revision revision;  // since when these are the members
  std::vector<MemberStatus> members;
  bool operator==(const ChangeMembersReply&) const = default;
  RAREGISTRY_FIELDS(revision, members)
};

struct ResponseBody
    : std::variant<Failure, CommandReply, ReadReply, KeepAliveReply,
                   StatusReply, TransferReply, ChangeMembersReply> {
  RAREGISTRY_DECLARE_VARIANT(ResponseBody);
};

struct ClientResponse {
  static constexpr std::string_view kName = "ClientResponse";
  uint64_t id = 0;
  ResponseBody body;
  // With kNotLeader: the node offers to forward to the leader of this term.
  raft::Term forward_term = {};
  bool operator==(const ClientResponse&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("id", id), f("body", body);
    if (forward_term != raft::Term()) f("forward_term", forward_term);
  }
};

}  // namespace raregistry::registry

// Compiled once, because raft::Describe needs them in dozens of units. Such a
// unit depends on //registry/protocol:printing.
namespace raregistry::raft::digest_internal {
extern template void Print(std::string*, const registry::Operation&);
extern template void Print(std::string*, const registry::ReadOperation&);
extern template void Print(std::string*, const registry::CommandReply&);
extern template void Print(std::string*, const registry::ReadReply&);
extern template void Print(std::string*, const registry::StatusReply&);
extern template void Print(std::string*, const registry::ClientRequest&);
extern template void Print(std::string*, const registry::ClientResponse&);
}  // namespace raregistry::raft::digest_internal

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_PROTOCOL_H_

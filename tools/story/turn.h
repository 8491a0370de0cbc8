// Turn: what one member did between two looks at its sockets, told for people.
// Recorded members (replay) and simulated ones (simulate) are told alike.
#ifndef RAREGISTRY_TOOLS_STORY_TURN_H_
#define RAREGISTRY_TOOLS_STORY_TURN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/types.h"
#include "raft/io/raft_io.h"
#include "registry/node/node_io.h"
#include "registry/protocol/command.h"

namespace raregistry::tools {

// The turn of a member that begins with its step `step`; "n2:1597".
struct Place {
  raft::NodeId member;
  uint64_t step = 0;  // from 1; 0: nowhere
  bool valid() const { return step > 0; }
  auto operator<=>(const Place&) const = default;
};
std::string ToString(const Place& place);

enum class ItemKind : uint8_t {
  kMessage,     // between members
  kDisk,        // of the log or a snapshot
  kRequest,     // of a client, or the answer to it
  kConnection,  // it opened or closed
  kTimer,
  kOther,
};
std::string_view ToString(ItemKind kind);

// What Course goes by; texts are for people, and users write parts of them.
enum class Mark : uint8_t {
  kNone,
  kConnected,        // with another member
  kOrderToCampaign,  // from the leader
  kAskedToHandOver,  // the leader, by an operator or its host
  kHalts,
};

// Something that reached a member in a turn, or that it did.
struct Item {
  ItemKind kind = ItemKind::kOther;
  raft::NodeId peer;  // a member that it came from, or goes to
  std::string text;
  bool routine = false;  // heartbeats and the like
  Mark mark = Mark::kNone;
  // Of a message: the turn that sent it, or that it arrived in, if known.
  Place other;
  bool lost = false;  // it was sent, and arrived nowhere
};

// A member, seen from outside.
struct MemberView {
  raft::Role role = raft::Role::kFollower;
  raft::Term term;
  raft::NodeId vote;
  raft::NodeId leader;
  raft::Index commit;
  raft::Index last;
  raft::Index applied;
  uint64_t sessions = 0;
  uint64_t names = 0;
  bool outside = false;  // its log does not name it as a member
  // What its disk is at: the newest write that was handed to it.
  uint64_t disk_job = 0;  // 0: nothing
  raft::Time disk_since;
  bool operator==(const MemberView&) const = default;
};

struct NameChange {
  std::string registry;
  registry::RegistrationChange change;
  bool gone() const { return change.gone != registry::Reason::kNone; }
};

// The leader logs the end of a session.
struct SessionEnd {
  registry::SessionId session;
  raft::Index entry;
  registry::Reason reason = registry::Reason::kNone;
};

// With more names than that in one turn, no further ones are asked for.
inline constexpr size_t kNamesOfTurnMax = 1000;

// Something that ends in a turn.
struct Span {
  raft::Time begin;
  std::string text;
  registry::Error error = registry::Error::kOk;  // that a client was told
  // It does not know whether its call was done, or it was not for lack of a
  // majority or a leader.
  bool unanswered() const {
    return error == registry::Error::kUnavailable ||
           error == registry::Error::kOutcomeUnknown;
  }
};

struct Turn {
  Place place;
  raft::Time at;  // by the clock that all members of the run share
  uint64_t steps = 0;
  std::vector<Item> in;
  std::vector<Item> out;
  MemberView before;
  MemberView after;
  raft::Campaign campaign = raft::Campaign::kNone;  // if it stands
  std::vector<NameChange> names;
  std::string members;  // in words, by the log of a leader; else empty

  // What clients asked for or were told about, as REGISTRY/KEY, and sessions.
  std::vector<std::string> keys;
  std::vector<registry::SessionId> sessions;

  std::vector<Span> writes;  // of the log
  std::vector<Span> calls;   // of clients
  // If they are wanted (TellerOptions).
  std::vector<registry::ClientReceived> requests;
  std::vector<SessionEnd> ends;
  std::vector<raft::ProbeId> probes;
  // Longer than it should have: without a turn, and for one write.
  raft::Duration paused;
  raft::Duration disk_took;
  bool disk_failed = false;
  std::string differs;  // from what was recorded
};

// "7.440s", never more than it is: so a printed time is a place to begin at.
std::string Seconds(raft::Duration since);
// "1,500 ms".
std::string Milliseconds(raft::Duration duration);
// 12345 as "12,345".
std::string Grouped(uint64_t number);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_STORY_TURN_H_

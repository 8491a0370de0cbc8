// A Turn describes one event-loop iteration of one member, in a form for
// display. Recordings (`replay`) and simulations (`simulate`) both use it.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_TURN_H_
#define RAREGISTRY_TOOLS_DEBUGGER_TURN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/disk.h"
#include "raft/base/types.h"
#include "raft/io/raft_io.h"
#include "registry/conditions/step_facts.h"
#include "registry/node/node_io.h"
#include "registry/protocol/command.h"
#include "tools/debugger/node_pause.h"

namespace raregistry::tools {

// Identifies a turn by its member and its first step, written as "n2:1597".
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
  kRequest,     // a client's request, or the response to it
  kConnection,  // it opened or closed
  kTimer,
  kOther,
};
std::string_view ToString(ItemKind kind);

// Timeline uses these marks instead of parsing the texts, which contain user
// data.
enum class Mark : uint8_t {
  kNone,
  kConnected,        // with another member
  kOrderToCampaign,  // from the leader
  kAskedToHandOver,  // the leader, by an operator or its host
  kHalts,
  kVote,  // a request for a vote, or its response
};

// One input or output of a member in a turn.
struct Item {
  ItemKind kind = ItemKind::kOther;
  raft::NodeId peer;  // a member that it came from, or goes to
  std::string text;
  bool routine = false;  // heartbeats and the like
  Mark mark = Mark::kNone;
  // For a message: the turn at its other end, if known.
  Place other;
  bool lost = false;  // it was sent, and arrived nowhere
};

// A summary of a member's state.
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
  // The newest write that was submitted to its disk.
  uint64_t disk_job = 0;  // 0: nothing
  raft::Time disk_since;
  bool replayed = true;  // If false, its vote, leader and disk are unknown.
  bool operator==(const MemberView&) const = default;
};

struct NameChange {
  std::string registry;
  registry::RegistrationChange change;
  registry::ProgramIdentity holder = {};
  bool gone() const { return change.gone != registry::Reason::kNone; }
};

// The leader logs the end of a session.
struct SessionEnd {
  registry::SessionId session;
  raft::Index entry;
  registry::Reason reason = registry::Reason::kNone;
};

// An operation that the audit log reports, such as the deletion of a record.
struct Action {
  raft::Index entry;  // 0 if it is not in the Raft log
  std::string group;  // equal for actions that may be summarized together
  std::string text;
  bool evicts = false;  // It ends the session of another client.
};

// The most names that are collected for one turn, unless all are requested.
inline constexpr size_t kNamesOfTurnMax = 1000;

// A log write or client call that finishes in this turn.
struct Span {
  raft::Time begin;
  std::string text;
  registry::Error error = registry::Error::kOk;  // that a client was told
  std::vector<std::string> keys = {};            // of a call, as REGISTRY/KEY
  std::optional<registry::SessionId> session = {};  // A read has none.
  // Whether the outcome is unknown, or the call failed for lack of a majority
  // or a leader.
  bool unanswered() const {
    return error == registry::Error::kUnavailable ||
           error == registry::Error::kOutcomeUnknown;
  }
};

// How long a victim stays away if no recording shows its return.
inline constexpr raft::Duration kAssumedAbsence = raft::Millis(3'000);

// How long a member was down before a restart that it has not recorded.
struct Absence {
  raft::Duration length;
  bool guessed = false;  // No other member has recorded its return either.
};

// A member was down, but no recording shows how its process ended.
struct UnrecordedOutage {
  raft::Time begin;
  raft::Time end;
};

struct Turn {
  Place place;
  raft::Time at;  // by the clock that all members of the run share
  uint64_t steps = 0;
  raft::FoundingId founding;  // of the member's cluster; 0 if unknown
  std::vector<Item> in;
  std::vector<Item> out;
  MemberView before;
  MemberView after;
  raft::Campaign campaign = raft::Campaign::kNone;  // set if it campaigns
  std::vector<NameChange> names;
  std::vector<Action> actions;
  // In the first turn of a flight recording: the peers that seem connected.
  std::vector<raft::NodeId> connected;
  // Also in that turn: the process had been running before, and its restart.
  bool mid_process = false;
  std::optional<Absence> absence;
  std::optional<UnrecordedOutage> outage;
  std::vector<raft::NodeId> voters;  // by the member's log
  std::string members;  // in words, by the log of a leader; else empty

  // What clients asked for or were told about, as REGISTRY/KEY, and sessions.
  std::vector<std::string> keys;
  std::vector<registry::SessionId> sessions;

  std::vector<Span> writes;                // of the log
  std::vector<Span> calls;                 // of clients
  std::vector<Span> new_calls;             // whose requests arrive
  std::vector<std::string> refused_saves;  // of actors, in words
  // Filled only if TurnBuilderOptions requests them.
  std::vector<registry::ClientReceived> requests;
  std::vector<SessionEnd> ends;
  registry::StepFacts facts;
  NodePause paused;          // before this turn
  raft::Duration disk_took;  // for one write
  std::string unknown;       // what is missing from its Raft log and state
  std::string differs;       // how it differs from the recording
};

// Formats as "7.440s", rounding down, so that a printed time can be used as a
// starting position.
std::string Seconds(raft::Duration since);
// "1,500 ms".
std::string Milliseconds(raft::Duration duration);
// 12345 as "12,345".
std::string Grouped(uint64_t number);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_TURN_H_

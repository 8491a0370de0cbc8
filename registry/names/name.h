// Name is the state that registry::Names keeps for one name: what the program
// wants, what the cluster has, and the one request in flight. Every combination
// of the first two is legal, and determines the next request:
//
//   Program    Cluster: Free  Unsure       Queued        Registered
//   Asked or   Register or    Register or  wait for      see below
//   Told       Claim          Claim        Changes
//   Finishing  forget         nothing      nothing       nothing
//   Leaving    forget         EndProcess   EndProcess    EndProcess
//
// For a name that is wanted and Registered, the next request is Unregister if
// the name was found missing, and otherwise a lookup that checks a doubted
// name, or the write of a newer value.
//
// Ending a process that an update has replaced takes priority over all of
// these. When the session ends, the cluster's state becomes Free.
#ifndef RAREGISTRY_REGISTRY_NAMES_NAME_H_
#define RAREGISTRY_REGISTRY_NAMES_NAME_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "raft/base/types.h"
#include "registry/names/names_io.h"

namespace raregistry::registry::names_internal {

using Key = std::pair<std::string, std::string>;  // registry, key
// Waits until each of these names has a response to the numbered operation (see
// Wishes), or is gone.
using Barrier = std::vector<std::pair<HeldId, uint64_t>>;

// The purpose of a request.
enum class Aim : uint8_t {
  kCreate,  // of the registry
  kRegister,
  kClaim,  // registers, or takes a place in the queue
  kUpdate,
  kEndOther,  // ends the process that an update has replaced
  kRelease,
  kLook,      // to see whether the name is still there
  kAskAgain,  // it is missing: did the session end, or was it removed?
  kGrant,     // it waits in the queue
};

struct Name {
  // ---- What the program wants, and what it has been told.
  struct Asked {
    raft::Time deadline;
  };
  struct Told {};       // told that it holds the name
  struct Finishing {};  // released, but its server has not stopped
  struct Leaving {};    // released or lost

  // ---- What the cluster has in the current session.
  struct Free {};
  struct Unsure {};  // it may be registered or queued; unconfirmed
  struct Queued {
    Registration behind;
    Revision known;  // its queue changes are known up to here
    SessionIdentities identities = {};  // of `behind`
  };
  struct Registered {
    Revision token;
    bool kind_seen = false;  // the registry is confirmed to have its kind
    bool missing = false;    // a lookup did not find it
  };

  struct Request {
    Aim aim;
    CallId call;
    SessionId session;      // when it was started
    uint64_t wishes = 0;    // likewise
    bool stale = false;     // a session has ended since
    bool needless = false;  // its registry has turned out to exist

    bool registers() const {
      return aim == Aim::kRegister || aim == Aim::kClaim;
    }
  };

  // The options from HoldName. They never change.
  struct Use {
    bool lock = false;
    bool waits = false;
    bool serves = false;
  };
  // Numbers the program's operations on this name (Hold, updates and release)
  // from 1, so that a request can wait for the earlier ones.
  struct OperationNumbers {
    uint64_t last = 1;
    uint64_t of_value = 1;  // the one that gave the value
    uint64_t written = 0;   // the newest one whose value the cluster has
    uint64_t answered = 0;  // the newest one that a member has answered
  };
  // An update whose caller waits until it is committed.
  struct Confirmation {
    QuestionId question;
    raft::Time deadline;
    Value value;
    uint64_t wish = 0;
    bool maybe_written = false;  // by a request that confirmed nothing
  };
  // Which of the holder's two process numbers are in use (see kSecondProcess).
  struct Processes {
    bool second = false;  // the second number is in use
    bool other = false;   // the one not in use may be registered as well
  };
  // What must finish before the name is registered or written.
  struct Delays {
    Barrier before;     // earlier holders in this program
    raft::Time until;   // a pause after a refusal
    SessionId suspect;  // the holder, while the host checks its process
  };

  template <typename State>
  bool program_is() const {
    return std::holds_alternative<State>(program);
  }
  template <typename State>
  bool cluster_is() const {
    return std::holds_alternative<State>(cluster);
  }
  bool released() const {
    return program_is<Finishing>() || program_is<Leaving>();
  }
  // Whether the name belongs to the session for locks and servers.
  bool of_locks() const { return use.lock || use.serves; }
  // The value of the next write, and the newest operation that the write
  // covers.
  const Value& next_value() const {
    return confirmations.empty() ? value : confirmations.front().value;
  }
  uint64_t next_wish() const {
    return confirmations.empty() ? wishes.last : confirmations.front().wish;
  }
  // Whether the request was started for the first of the confirmations.
  bool Carries(const Request& request) const {
    return !confirmations.empty() &&
           request.wishes == confirmations.front().wish;
  }

  Key key;
  RegistryKind kind = RegistryKind::kUnique;
  Use use;
  Value value;  // the newest that the program gave

  std::variant<Asked, Told, Finishing, Leaving> program;
  std::variant<Free, Unsure, Queued, Registered> cluster;
  std::optional<Request> open;  // until its final answer

  OperationNumbers wishes;
  std::vector<Confirmation> confirmations;  // oldest first
  Processes processes;
  Delays delays;
  bool doubted = false;  // an operator may have removed it
};

}  // namespace raregistry::registry::names_internal

#endif  // RAREGISTRY_REGISTRY_NAMES_NAME_H_

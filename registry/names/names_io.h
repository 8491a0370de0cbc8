// The events that registry::Names receives, and the effects that it produces.
#ifndef RAREGISTRY_REGISTRY_NAMES_NAMES_IO_H_
#define RAREGISTRY_REGISTRY_NAMES_NAMES_IO_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "raft/base/variant.h"
#include "raft/io/raft_io.h"
#include "registry/client/client.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

// Identifies a holder. It is also the holder's process number, so a client
// never reuses it. It starts at 1 and stays below kSecondProcess.
using HeldId = raft::StrongNumber<struct HeldIdTag>;
// Identifies a request. The caller chooses it, and it must be unique among the
// unanswered requests.
using QuestionId = raft::StrongNumber<struct QuestionIdTag>;

// A registration in a duplicate registry cannot change its value. So an update
// registers again under the holder's other process number, and then ends the
// old process. Readers that use this package see only the newer registration
// (WithoutReplaced), which makes the update look atomic.
inline constexpr uint64_t kSecondProcess = uint64_t{1} << 40;
std::vector<Registration> WithoutReplaced(std::vector<Registration> found);
inline bool IsSameHolder(const Pid& a, const Pid& b) {
  return a.session == b.session &&
         a.local % kSecondProcess == b.local % kSecondProcess;
}

// ---------------------------------------------------------------- events

// Reports a change in one of the program's two sessions, or in its lease.
// Session 0 means that none is open. Ordinary names are released when the
// program's connection closes and locks are not, so locks have their own
// session.
struct SessionSeen {
  static constexpr std::string_view kName = "SessionSeen";
  SessionId session;
  raft::Time valid_until;
  bool of_locks = false;
  bool has_host = false;            // the cluster knows its address
  bool learns_of_removals = false;  // through NamesRemoved
  bool operator==(const SessionSeen&) const = default;
  RAREGISTRY_FIELDS(session, valid_until, of_locks, has_host,
                    learns_of_removals)
};
// The result of a StartCall that Names has produced.
struct CallAnswered {
  static constexpr std::string_view kName = "CallAnswered";
  CallId call;
  CallResult result;
  bool operator==(const CallAnswered&) const = default;
  RAREGISTRY_FIELDS(call, result)
};
// Requests a name. NameHeld or NameLost follows by `deadline`.
struct HoldName {
  static constexpr std::string_view kName = "HoldName";
  HeldId held;
  std::string registry;
  RegistryKind kind = RegistryKind::kUnique;
  std::string key;
  Value value;
  raft::Time deadline;
  // `lock` needs a unique registry. With `waits`, the first attempt waits until
  // the deadline if another program holds the name, or no session can be had.
  bool lock = false;
  bool waits = false;
  // A server receives messages under this name, in a registry of either kind.
  // It uses the session for locks, but unlike a lock it registers or queues
  // again in the next session.
  bool serves = false;
  bool operator==(const HoldName&) const = default;
  RAREGISTRY_FIELDS(held, registry, kind, key, value, deadline, lock, waits,
                    serves)
};
// Changes the value of a name. Like ReleaseName, it is ignored if the name is
// lost.
struct UpdateName {
  static constexpr std::string_view kName = "UpdateName";
  HeldId held;
  Value value;
  bool operator==(const UpdateName&) const = default;
  RAREGISTRY_FIELDS(held, value)
};
// An UpdateName whose value no later one replaces before it is written. It is
// answered by RequestCompleted, at `deadline` at the latest:
//   kOk              the value was committed
//   kOutcomeUnknown  it may have been, or may still be
//   any other        it was not, and never will be
struct ConfirmUpdate {
  static constexpr std::string_view kName = "ConfirmUpdate";
  HeldId held;
  Value value;
  QuestionId question;
  raft::Time deadline;
  bool operator==(const ConfirmUpdate&) const = default;
  RAREGISTRY_FIELDS(held, value, question, deadline)
};
// Releases a name. No further effect about the name follows. With `later`, the
// name stays registered until a second ReleaseName, because its server has not
// stopped yet. This client's other operations on the name wait until then.
struct ReleaseName {
  static constexpr std::string_view kName = "ReleaseName";
  HeldId held;
  bool later = false;
  bool operator==(const ReleaseName&) const = default;
  RAREGISTRY_FIELDS(held, later)
};
// A request about one key of a registry of the given kind. Without a key it is
// about the whole registry, and without a registry it is about the cluster.
// RequestCompleted carries the result. ListRegistries with a registry only
// checks its kind, which may need no request, and yields an empty ReadReply.
struct AskAboutName {
  static constexpr std::string_view kName = "AskAboutName";
  QuestionId question;
  std::string registry;
  RegistryKind kind = RegistryKind::kUnique;
  std::string key;
  CallBody body;
  raft::Time deadline;
  // A server that is stopping asks. It does not wait for the names of stopping
  // servers to become free, because it would wait for itself.
  bool from_stop = false;
  // For a Lookup: the result has all holders and all their addresses, read in
  // pages if necessary. Each page has as much time as the first.
  bool all_holders = false;
  bool operator==(const AskAboutName&) const = default;
  RAREGISTRY_FIELDS(question, registry, kind, key, body, deadline, from_stop,
                    all_holders)
};
// Gives up the names that are waiting in a queue. With `all`, this covers every
// lock and server. Otherwise it covers only the servers whose callers are
// blocked.
struct GiveUpWaiting {
  static constexpr std::string_view kName = "GiveUpWaiting";
  bool all = false;
  std::string why;      // the detail of their NameLost
  bool denied = false;  // likewise
  bool operator==(const GiveUpWaiting&) const = default;
  RAREGISTRY_FIELDS(all, why, denied)
};
// Nobody needs the response to this read any more. It completes with
// kUnavailable, unless its response has already arrived.
struct WithdrawQuestion {
  static constexpr std::string_view kName = "WithdrawQuestion";
  QuestionId question;
  bool operator==(const WithdrawQuestion&) const = default;
  RAREGISTRY_FIELDS(question)
};
// The response to JudgeProgram.
struct ProgramJudged {
  static constexpr std::string_view kName = "ProgramJudged";
  SessionId session;
  bool gone = false;  // provably
  bool operator==(const ProgramJudged&) const = default;
  RAREGISTRY_FIELDS(session, gone)
};
struct NameEvent
    : std::variant<raft::Tick, SessionSeen, CallAnswered, HoldName, UpdateName,
                   ReleaseName, AskAboutName, GiveUpWaiting, ProgramJudged,
                   ConfirmUpdate, NamesRemoved, WithdrawQuestion> {
  RAREGISTRY_DECLARE_VARIANT(NameEvent);
};

// --------------------------------------------------------------- effects
// (StartCall is in registry/client/client.h. Commands of names have no
// deadline.)

// The name is registered, and is held for as long as the lease of `session` is
// valid. This is sent again after each new registration: in a new session, or
// for an update in a duplicate registry.
struct NameHeld {
  static constexpr std::string_view kName = "NameHeld";
  HeldId held;
  SessionId session;
  Revision token;
  bool operator==(const NameHeld&) const = default;
  RAREGISTRY_FIELDS(held, session, token)
};
// The final result for a name: it was never held, or is lost permanently. If a
// command in flight still registers the name, the name is released again. At
// the deadline, `error` is kUnavailable and `open` is the command that has no
// response yet.
struct NameLost {
  static constexpr std::string_view kName = "NameLost";
  HeldId held;
  Error error = Error::kUnavailable;
  std::string detail;
  std::optional<Registration> holder;
  CallId open;
  bool was_held = false;
  // A missing permission is the cause, although `error` is kUnavailable.
  bool denied = false;
  ProgramIdentity identity = {};  // of `holder`
  bool operator==(const NameLost&) const = default;
  RAREGISTRY_FIELDS(held, error, detail, holder, open, was_held, denied,
                    identity)
};
// Another program holds the name, and this program waits in the queue.
struct NameQueued {
  static constexpr std::string_view kName = "NameQueued";
  HeldId held;
  Registration holder;
  bool operator==(const NameQueued&) const = default;
  RAREGISTRY_FIELDS(held, holder)
};
struct RequestCompleted {
  static constexpr std::string_view kName = "QuestionAnswered";
  QuestionId question;
  CallResult result;
  bool operator==(const RequestCompleted&) const = default;
  RAREGISTRY_FIELDS(question, result)
};
// Asks the host whether the process that opened this session has exited. `life`
// identifies that process (registry/protocol/life.h).
struct JudgeProgram {
  static constexpr std::string_view kName = "JudgeProgram";
  SessionId session;
  std::string life;
  bool operator==(const JudgeProgram&) const = default;
  RAREGISTRY_FIELDS(session, life)
};
struct NameEffect : std::variant<StartCall, NameHeld, NameLost, NameQueued,
                                 RequestCompleted, JudgeProgram, CancelRead> {
  RAREGISTRY_DECLARE_VARIANT(NameEffect);
};
using NameEffects = std::vector<NameEffect>;

// The detail of a kUnavailable that Names produces itself.
inline constexpr std::string_view kNameIsBusy =
    "an earlier command for this name has no answer yet";
// The same, if the program has released the name but its server still runs.
inline constexpr std::string_view kNameIsAtWork =
    "the server that this program had under this name still runs";
// The details of a ConfirmUpdate that failed.
inline constexpr std::string_view kNameIsGone = "the name is no longer held";
inline constexpr std::string_view kNotConfirmed =
    "the cluster did not confirm the value in time";

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NAMES_NAMES_IO_H_

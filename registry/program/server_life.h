// ServerLife: what the thread of one server does next. The library and the
// simulator keep one for each Start or Standby, and perform its steps:
//
//   (start message* stop)* dispose
//
// An instance is the server object between a start and its stop. Guarantees:
//   - Steps never overlap, and every instance gets exactly one stop.
//   - An instance starts, and a message begins, only while the lease lasts.
//   - An instance never outlives its registration: the next one gets a new
//     instance.
//   - A stop warns of a successor unless the name is still held when it begins.
// After the last step the host tells its Program ServerStopped. Only then is
// the name released (servers.h).
#ifndef RAREGISTRY_REGISTRY_PROGRAM_SERVER_LIFE_H_
#define RAREGISTRY_REGISTRY_PROGRAM_SERVER_LIFE_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "raft/base/types.h"
#include "registry/calls/mailbox.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

enum class StopCause : uint8_t {
  kReleased,
  kProgramEnds,
  kLeaseExpired,
  kSessionEnded,
  kTakenAway,
  kStartFailed,
};

// How often a host must call ServerLife::Inspect while a step hangs.
inline constexpr raft::Duration kHungServerPoll = raft::Millis(100);

struct ServerLifeOptions {
  // An eager server starts when the name is won, and stops when the lease ends
  // by the local clock. Any other starts with its first message, and only
  // pauses without a lease, because the session may turn out to have survived.
  bool eager = false;
  // In a duplicate registry, an update changes the token of a name that stays.
  bool unique = true;
  // A message without a deadline gets 60 times as long, unless others wait.
  raft::Duration hung_after = raft::Millis(5'000);
};

// Uses no clock, thread or socket. A copy is independent of the original.
class ServerLife {
 public:
  enum class Action : uint8_t { kStart, kMessage, kStop, kDispose };
  struct Step {
    Action action = Action::kStart;
    // For a message, the current token. For a stop, the token at the start.
    Revision token;
    bool replaces = false;  // of a start: an earlier instance was stopped
    StopCause cause = StopCause::kReleased;
    bool successor_may_run = false;
    Mailbox::Item message;
  };

  explicit ServerLife(ServerLifeOptions options = {}) : options_(options) {}

  // The name is registered in `session`.
  void OnHeld(SessionId session, Revision token, raft::Time valid_until);
  // The session of the program's servers, or its lease, has changed.
  void OnSession(SessionId session, raft::Time valid_until, raft::Time now);
  // Another program has the name, and this one waits for it.
  void OnQueued() { Lose(StopCause::kTakenAway); }
  // The server never starts again. Only the first cause counts.
  void End(StopCause cause);
  Mailbox& mailbox() { return mailbox_; }

  // The action that Begin would return. A stop that was due once stays due.
  std::optional<Action> Next(raft::Time now);
  // The host performs the step, and then calls Finish.
  std::optional<Step> Begin(raft::Time now);
  void Finish();
  // Before Finish: the host could not create the object, so no stop follows.
  void Abandon() { instance_.reset(); }

  struct Running {
    raft::Time since;
    bool hangs = false;
    std::vector<CallTicket> refused = {};
  };
  // Describes the current step. If that hangs, this takes out the messages that
  // are about to expire, so that their callers learn the cause in time.
  std::optional<Running> Inspect(raft::Time now);

  // When a step becomes due although nothing else happens.
  raft::Time NextDeadline() const;
  bool disposed() const { return disposed_; }

 private:
  struct Instance {
    Revision token;
    std::optional<StopCause> lost;  // why it no longer has its name
  };

  void Lose(StopCause cause);
  void DescribeStop(raft::Time now, Step* step) const;

  ServerLifeOptions options_;
  Mailbox mailbox_;
  SessionId session_;  // 0: the name is not registered
  Revision token_;
  raft::Time valid_until_;
  std::optional<Instance> instance_;
  std::optional<StopCause> end_;
  std::optional<Action> running_;
  raft::Time running_since_;
  bool runs_job_ = false;  // a message for which no caller waits
  bool replaces_ = false;
  bool disposed_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROGRAM_SERVER_LIFE_H_

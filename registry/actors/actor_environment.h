// ActorEnvironment holds what all machines of an ActorRuntime know, and
// collects their effects.
#ifndef RAREGISTRY_REGISTRY_ACTORS_ACTOR_ENVIRONMENT_H_
#define RAREGISTRY_REGISTRY_ACTORS_ACTOR_ENVIRONMENT_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "registry/actors/actor_runtime.h"

namespace raregistry::registry {

struct ActorEnvironment {
  using Purpose = RequestTag::Purpose;
  // Bounds a request whose machine retries it or can do without it.
  static constexpr raft::Duration kRequestTimeout = raft::Millis(3'000);

  // The tickets of the reads that ParkedPolls queues have this connection.
  static constexpr ConnectionId kOwnConnection{UINT64_MAX};

  bool HasLease(uint32_t session) const {
    return sessions.ids[session] != SessionId() &&
           now < sessions.valid_until[session];
  }
  size_t Batch(size_t usual) const {
    return std::min(usual, options.batch_items);
  }
  // A limit on commands grows with the distance to the cluster. One below a
  // quarter of kReplyWindow never fills the client's window.
  size_t InFlight(size_t nearby) const {
    return std::min(Batch(nearby) * sessions.pipeline, 4 * nearby);
  }
  void Emit(ActorEffect&& effect);
  void Read(RequestTag tag, ReadOperation read,
            raft::Duration timeout = kRequestTimeout);
  void Write(RequestTag tag, uint32_t session, Operation&& command,
             raft::Time deadline = raft::Time::Never());
  void Answer(const CallTicket& ticket, CallOutcome outcome,
              std::string text = {});

  ActorsOptions options;
  CallsOptions calls;
  std::string identity;
  raft::Time now;
  ActorSessions sessions;
  OwnAddress own;
  raft::Duration clock_offset;  // as in ActorRequest
  uint64_t last_process = kFirstActorProcess;
  ActorEffects effects;                    // empty between steps
  std::vector<AnswerMessage> own_answers;  // to kOwnConnection
};

// Returns the response if it says who holds the name, or that nobody does.
const ReadReply* LookupReplyIn(const CallResult& result);

// FORMAT: callers recognize this text of a kFull response, and these prefixes.
inline constexpr std::string_view kActorOverloaded =
    "the actor or its host is overloaded";
inline constexpr std::string_view kNoRoom =
    "no host has room for another actor";
inline constexpr std::string_view kDeniedAtCommit =
    "the caller lacks a permission: ";

// After an overloaded actor has refused a call, the next oldest calls would
// each end another round, just before their deadlines. Refusing the older half
// of the backlog instead lets the actor work undisturbed on the rest.
struct Shedding {
  raft::Duration waited;  // by the refused call
  raft::Duration left;    // until its deadline
  bool Covers(raft::Time started, raft::Time deadline, raft::Time now) const {
    const int64_t half = waited.value() / 2;
    return (now - started).value() > half &&
           (deadline - now).value() < left.value() + half;
  }
};

// The error of a failed request, with its cause in plain words.
Failure CauseOf(const CallResult& result);
// That cause without any key. The cluster writes for the host's account, so a
// host must use this text for callers, and for the error of a stored message.
std::string PublicCauseOf(const CallResult& result);

inline constexpr std::string_view kCallerCongested =
    "the responses are too large for the connection to the caller";
inline constexpr std::string_view kNotWatchable =
    "only a Read method of the type can be watched";

// FORMAT: the text of the kFailed that tells a caller to check its session.
inline constexpr std::string_view kCallerSessionEnded =
    "the caller's session has ended";

// Returns why the text cannot be an actor's type, key or method, if it cannot.
std::optional<Failure> CheckActorName(const char* what, const std::string& name,
                                      size_t limit);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_ACTOR_ENVIRONMENT_H_

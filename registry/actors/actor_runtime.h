// ActorRuntime is the part of Program that hosts and calls actors. It routes
// events between the machines of this directory (see README.md).
#ifndef RAREGISTRY_REGISTRY_ACTORS_ACTOR_RUNTIME_H_
#define RAREGISTRY_REGISTRY_ACTORS_ACTOR_RUNTIME_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/variant.h"
#include "registry/actors/actors_io.h"
#include "registry/client/client.h"

namespace raregistry::registry {

class ActorHosting;

// The numbers of a Program's sessions.
inline constexpr uint32_t kCallerSession = 0;  // holds the caller's receipts
inline constexpr uint32_t kVolatileSession =
    1;  // shared with locks and servers
inline constexpr uint32_t kHostSession =
    2;  // host entries, durable activations

// Activations and host entries have process numbers above those of Names.
inline constexpr uint64_t kFirstActorProcess =
    (uint64_t{1} << 41) + (uint64_t{1} << 39);

// The name under which other programs know the program with this nonce.
std::string HostIdentityOf(std::string_view nonce);

// Says which machine gets the response to a ClusterRequest.
struct RequestTag {
  enum class Purpose : uint8_t {
    kLocate,
    kRenewRoute,
    kListHosts,
    kCheckLink,
    kCheckSession,  // ActorCalls
    kSetUpHost,     // HostEntry
    kWatchHosts,    // Placement
    kEvict,         // Eviction
    kRegister,
    kLoad,
    kSave,
    kConfirm,
    kConfirmGroup,
    kVerify,
    kRelease,  // ActorHosting
    kDue,
    kTake,
    kReadDelivery,
    kEndDelivery,    // Deliveries
    kGuardMajority,  // MajorityGuard
  };
  Purpose purpose = Purpose::kLocate;
  uint64_t id = 0;
};
struct ClusterRequest {
  RequestTag tag;
  CallBody body;
  raft::Time deadline;
  uint32_t session = 0;
};
struct ActorEffect
    : std::variant<ClusterRequest, MessageDone, AnswerMessage, ActorHostChanged,
                   RunBatch, RunStop, SetActorLink, SendActorRequest,
                   RecallBatch, InspectHandlers, ActorReport,
                   SubscriptionChanged> {
  RAREGISTRY_DECLARE_VARIANT(ActorEffect);
};
using ActorEffects = std::vector<ActorEffect>;

struct ClusterResponse {
  RequestTag tag;
  CallResult result;
};
struct ActorSessions {
  std::array<SessionId, 3> ids = {};  // 0: not open
  std::array<raft::Time, 3> valid_until = {};
  raft::FoundingId founding;
  uint32_t pipeline = 1;  // see Client::pipeline
  bool may_evict = true;  // see Client::releases_early
  bool operator==(const ActorSessions&) const = default;
};
// Where this program accepts calls or, if `address` is empty, why it cannot.
struct OwnAddress {
  std::string address;
  std::string why;
};
// Also ends all subscriptions.
struct DrainAllActors {};
// Ends the promised calls, which FlushMessages has left open.
struct AbandonActorCalls {};
struct ActorEvent
    : std::variant<raft::Tick, ActorSessions, OwnAddress, ClusterResponse,
                   StartMessage, FlushMessages, HostActors, DrainActors,
                   DrainAllActors, BatchRun, StopRun, ActorRequestReceived,
                   ActorLinkEvent, HandlersSeen, CallerCongested,
                   AbandonActorCalls, Subscribe, Unsubscribe> {
  RAREGISTRY_DECLARE_VARIANT(ActorEvent);
};

// Uses no clock, randomness, thread or socket. A copy is independent of the
// original.
class ActorRuntime {
 public:
  ActorRuntime(const ActorsOptions& options, const CallsOptions& calls,
               std::string identity, raft::Time now);
  ActorRuntime(const ActorRuntime& other);
  ActorRuntime& operator=(const ActorRuntime& other);
  ~ActorRuntime();

  // Applies one event, and replaces *effects with what must happen next.
  void Step(ActorEvent&& event, ActorEffects* effects);
  raft::Time NextDeadline() const;
  // Returns the hosts' reports that are due, to be sent on this open link.
  std::vector<std::string> TakeReports(LinkId link);

  const ActorSessions& sessions() const;
  const ActorHosting& hosted_actors() const;  // for checkers
  // Whether a host has not drained yet, and still has its lease.
  bool hosting() const;
  bool calling() const;
  bool subscribed() const;
  const CallMeter& call_meter() const;
  // Is empty once the host has drained.
  std::vector<MethodCounts> CountsOf(ActorHostId host) const;
  // The session of the activation with this token, if it is in this program.
  std::optional<uint32_t> SessionHolding(const std::string& type,
                                         const std::string& key,
                                         Revision token) const;
  // The number of ActorObjects whose names belong to this session.
  size_t objects(uint32_t session) const;
  // The total size of the containers: a few entries for each call, cached
  // location, activation and host.
  size_t entries() const;

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_ACTOR_RUNTIME_H_

// HostCondition decides whether one host is fit to run actors, and which keys
// it leaves to other hosts. It also tells the operator what the handlers do.
#ifndef RAREGISTRY_REGISTRY_ACTORS_HOST_CONDITION_H_
#define RAREGISTRY_REGISTRY_ACTORS_HOST_CONDITION_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "registry/actors/actor_environment.h"
#include "registry/actors/host_list.h"

namespace raregistry::registry {

inline constexpr raft::Duration kSlowHandler = raft::Millis(1'000);
inline constexpr std::string_view kHostStuck =
    "the handlers on all threads of the host are slow or hang";
// FORMAT: each of these, followed by a method's name, tells the caller to
// activate the actor on a host that has the method. The first comes with
// kNoProcess, and the second with kFull. Older libraries ignore the name.
inline constexpr std::string_view kMovesForMethod = "moves for ";
inline constexpr std::string_view kDeclinedForMethod =
    "no host that has the method accepts the actor: ";

class HostCondition {
 public:
  using Env = ActorEnvironment;
  // A running handler or hook, and what is known about its actor.
  struct Handler {
    RunningHandler running;
    std::string key;
    bool started = false;  // a batch of the actor has run
    bool stopping = false;
    bool job = false;  // it runs a message, and no call waits for the actor
  };

  explicit HostCondition(const HostActors& settings)
      : host_(settings.host), durable_(settings.durable) {}

  void OnHostList(HostList list, const Pid& own);
  // Whether another host takes actors.
  bool has_peers() const { return !peers_.empty(); }
  size_t peers() const { return peers_.size(); }
  bool PeerOffers(std::string_view method) const;
  // Whether another host takes messages, and lists the method if one is given.
  bool PeerDelivers(std::optional<std::string_view> method = {}) const;
  // Whether the host is volatile, and another host of its type is durable.
  bool outranked() const { return outranked_; }
  // A volatile host must know that it is not outranked.
  bool MayServe() const { return durable_ || (knows_peers_ && !outranked_); }
  bool stuck() const { return stuck_; }
  HostHealth health() const;
  const std::vector<Handler>& hung() const { return hung_; }

  // Returns an empty string if the host may activate the actor.
  std::string WhyRefused(const ActorHeader& header, bool has_method,
                         raft::Time now) const;
  bool HasDeclined(const std::string& key) const {
    return declined_.contains(key);
  }
  // Whether a healthy host is passing the key on to a more suitable one.
  bool HandsOver(const std::string& key) const;
  // Leaves a key to a host that has `method`.
  void DeclineForMethod(const std::string& key, const std::string& method,
                        raft::Time now);
  // The text for the callers of an actor that stops; see kMovesForMethod. The
  // host keeps declining the key, because the stop may take long.
  std::string WhereTo(const std::string& key, raft::Time now);
  // Leaves a key to a host that can run its messages. If this host is only
  // `busy`, it may take them itself later.
  void DeclineForMessages(const std::string& key, bool busy, raft::Time now);
  bool DeclinesMessagesOf(const std::string& key, raft::Time now) const;
  size_t declined_keys() const { return declined_.size(); }
  // Leaves a key whose start has failed after `took` to the other hosts.
  void DeclineBroken(const std::string& key, const std::string& why,
                     raft::Duration took, raft::Time now);

  void NoteProgress() { stuck_ = false; }
  void NoteGoodStart() { failed_starts_.clear(); }
  void NoteFailedStart(const std::string& key, const Env& env);
  // Application code has begun to run.
  void InspectSoon(const Env& env);
  // `busy` says whether application code may be running.
  void OnTick(bool busy, Env* env);
  void OnHandlersSeen(const std::vector<Handler>& handlers,
                      bool has_free_thread, Env* env);
  raft::Time NextDeadline() const;

  // Returns whether the rate limit allowed the report.
  bool Report(ActorReport::Kind kind, const std::string& key,
              const std::string& method, std::string text, Env* env);
  // Reports a handler that has failed or was slow. If it `may_refuse`, as in a
  // call, a refusal with a code is no failure.
  void ReportResult(const std::string& key, const std::string& method,
                    const ActorResult& result, Env* env,
                    bool may_refuse = false);
  // Returns PublicCauseOf a refused save. If that omits anything, the host
  // reports the whole cause.
  std::string ExplainRefusal(const std::string& key, const CallResult& result,
                             Env* env);

 private:
  // Why the host leaves a key to other hosts for a while.
  struct Declined {
    enum class Cause : uint8_t { kBroken, kMethod, kMessages, kBusy };
    raft::Time until;
    std::string why;
    Cause cause = Cause::kBroken;
    std::string method = {};  // of kMethod
  };
  struct ReportLimit {
    raft::Time resets;
    uint32_t sent = 0;
    uint64_t omitted = 0;
  };

  void Decline(const std::string& key, Declined declined);

  ActorHostId host_;
  bool durable_;
  HostList peers_;
  bool knows_peers_ = false;
  bool peer_delivers_ = false;
  bool outranked_ = false;
  bool stuck_ = false;
  raft::Time inspect_at_ = raft::Time::Never();
  std::vector<Handler> hung_;  // at the last inspection
  // When each hung handler began, if it has been reported.
  std::map<ActivationId, raft::Time> reported_hung_;
  std::set<std::string> failed_starts_;  // keys, since the last good start
  raft::Time forgive_at_ = raft::Time::Never();  // clears failed_starts_
  std::map<std::string, Declined> declined_;
  raft::Time prune_at_ = raft::Time::Never();  // prunes declined_
  std::map<ActorReport::Kind, ReportLimit> reports_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_HOST_CONDITION_H_

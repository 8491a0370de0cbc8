// ActorCalls is the calling side of actors. It locates or activates an actor,
// and retries each call until its deadline.
//
// Guarantees:
//   - A call keeps its session, slot and sequence in every attempt that may
//     have an effect, so that the cluster can recognize a duplicate.
//   - After an attempt with an unknown result, no refusal is reported as such.
//   - After a refusal or a lost connection, nothing is sent for the key until
//     all attempts have ended. The calls are then resent in order. Otherwise:
//       A is fenced while it runs W1, and refuses W2. W2 commits on B. The
//       retry of W1 overwrites it.
//
// Subscriptions has a second instance for its polls. These have no effect and
// no order, so they ignore the window, and are abandoned when their route
// moves.
#ifndef RAREGISTRY_REGISTRY_ACTORS_ACTOR_CALLS_H_
#define RAREGISTRY_REGISTRY_ACTORS_ACTOR_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "registry/actors/actor_environment.h"
#include "registry/actors/call_slots.h"
#include "registry/actors/host_links.h"
#include "registry/actors/host_list_reader.h"
#include "registry/actors/refusal.h"
#include "registry/actors/spare_nodes.h"

namespace raregistry::registry {

class ActorCalls {
 public:
  using Env = ActorEnvironment;
  using SharedText = std::shared_ptr<const std::string>;

  // The instance for polls numbers its requests from here.
  static constexpr uint64_t kFirstOfPolls = uint64_t{1} << 62;
  // The hosts that have died during the attempts of a call, or during the
  // consecutive polls of a topic.
  struct Crashes {
    uint32_t count = 0;
    SessionId suspect;  // a host whose connection has closed, and may be alive
    bool parked = false;   // the suspect held a poll that `renews`
    uint32_t excused = 0;  // deaths of such hosts, which `count` omits
    // The activation that has responded last, unless it has said that it stops,
    // and a revision at which it held the name.
    ProcessAt responder;
    Revision held_at;
    // The limit is 1, and the responder may have crashed. Until its next
    // response, the poll is handed back before it goes to another activation
    // than `responder` or `approved`.
    bool guarded = false;
    Pid approved;
  };
  struct PollResult {
    MessageDone done;
    bool unchanged = false;
    Crashes crashes;
    std::optional<ProcessAt> handed_back;  // the actor that needs an approval
  };

  explicit ActorCalls(ActorChannel channel = ActorChannel::kCalls)
      : last_number_(channel == ActorChannel::kPolls ? kFirstOfPolls : 0),
        links_(channel) {}

  // A call that `delays_exit` does not wait for a host to appear.
  void Start(StartMessage&& start, Env* env, bool delays_exit = false);
  // `start` is relayed, and `request` replaces its text. The time for which a
  // host holds the poll extends its deadline. `renews` says that the previous
  // poll got a response. Returns the number for AbandonPoll.
  uint64_t StartPoll(StartMessage&& start, SharedText request, uint64_t digest,
                     bool renews, Crashes crashes, Env* env);
  // Whether the death of the poll's host would count as a crash.
  bool IsRetrying(uint64_t poll) const {
    return calls_.contains(poll) && !calls_.at(poll).renews;
  }
  // Whether an unfinished poll has lost its host to a known or suspected crash.
  bool HasLostHost(uint64_t poll) const;
  // Ignores a poll that has finished.
  void AbandonPoll(uint64_t number, Env* env);
  std::vector<PollResult> TakePollResults() {
    return std::exchange(poll_results_, {});
  }
  // Fails the calls, because the program exits.
  void FailAll(bool promised_too, Env* env);
  void OnTick(Env* env);
  // The caller's session, which was `before`, or its lease has changed.
  void OnSession(SessionId before, Env* env);
  // Another cluster has replaced this one, and reuses its process numbers.
  void ForgetLocations(Env* env);
  void OnResponse(const ClusterResponse& response, Env* env);
  void OnLink(const HostOpened& event, Env* env);
  void OnLink(const HostClosed& event, Env* env);
  void OnLink(MessageAnswered&& event, Env* env);
  // Starts the work that waited for a limit. It ends every step.
  void Settle(Env* env);

  raft::Time NextDeadline() const;
  size_t size() const { return calls_.size(); }
  size_t entries() const;
  const CallMeter& meter() const { return meter_; }  // ignores polls

 private:
  // Calls are numbered in the order of their starts.
  struct Call {
    MessageId message;
    RouteId route;
    std::string method;
    std::string text;
    raft::Time started;
    raft::Time deadline;
    bool nested = false;  // a handler of this program waits for it
    bool promised = false;
    bool delays_exit = false;
    raft::FoundingId founding;
    Sequence sequence;  // 0: the call has no slot yet
    uint32_t slot = 0;
    uint64_t attempt = 0;   // 0: none is outstanding
    bool in_doubt = false;  // an attempt has ended with an unknown result
    bool threw = false;     // its outcome is unknown, but its host has replied
    SessionId relayed_for;  // if set, that session owns the slot and sequence
    Crashes crashes;
    uint64_t crashes_max = 0;
    uint64_t digest = 0;               // of a poll, until an attempt ends
    bool renews = false;               // likewise
    SharedText shared_text = nullptr;  // of a poll, instead of `text`

    const std::string& request() const {
      return shared_text == nullptr ? text : *shared_text;
    }
  };
  enum class Phase : uint8_t {
    kLookingUp,   // or pausing before the lookup
    kListing,     // the name is free, and the host list is being read
    kActivating,  // `at` is the entry of the chosen host
    kLocated,     // `at` is the activation
    kDraining,    // `at` has refused a call, and other attempts are outstanding
  };
  // The calls to one actor. A route without calls is a cached location.
  struct Route {
    std::string type;
    std::string key;
    Phase phase = Phase::kLookingUp;
    bool blocked = false;   // it is in Type::blocked
    uint32_t failures = 0;  // since the last completed call
    ProcessAt at;
    raft::Time located;
    Revision looked_up;                // of the latest lookup
    std::optional<Shedding> shedding;  // when its attempts have ended
    bool cut_off = false;              // one of its calls has a suspect
    uint8_t without_address = 0;       // consecutive lookups
    bool all_hosts_refused = false;    // to activate the actor
    std::set<Pid> full;  // hosts that may make room, which beats a broken one
    bool renewing = false;
    uint64_t round = 0;
    uint64_t activation = 0;            // the outstanding attempt to activate
    std::vector<Pid> tried;             // hosts that did not activate the actor
    Error error = Error::kUnavailable;  // for a call that expires now
    std::string trouble;
    std::string moves_for;  // see kMovesForMethod
    std::set<uint64_t> waiting;
    std::set<uint64_t> sent;
    size_t nested = 0;  // of its calls
    size_t sent_bytes = 0;
  };
  struct Type {
    std::map<std::string, RouteId> routes;
    CallSlots slots;
    std::list<RouteId> blocked;  // routes that wait for a slot or the session
    HostListReader list;
    raft::Time listed;
    raft::Time list_expires;
    raft::Time reread_at;          // the earliest time, if one host fails
    std::vector<RouteId> listing;  // not empty while the list is being read
  };
  struct Attempt {
    RouteId route;
    uint64_t call = 0;  // 0: an activation
  };
  // A lookup that shows whether a silent host has left.
  struct LinkCheck {
    ProcessAt at;
    std::string type;
    bool of_host = false;  // the actor is gone, so this reads the host list
  };

  bool polls() const { return links_.channel() == ActorChannel::kPolls; }
  static CallMeter::Target TargetOf(const Route& route, const Call& call) {
    return {route.type, route.key, call.method, route.at.address};
  }
  void Meter(const CallMeter::Target& target, Error error,
             std::string_view text, bool threw, const Env& env) {
    if (polls()) return;
    if (error != Error::kOk && ParseRefusal(text).has_value())
      error = Error::kOk;
    meter_.Note(target, {error, text, threw || error == Error::kInvalid},
                env.now);
  }

  // actor_calls.cc: calls and their attempts.
  // Returns the call's number, or 0 if the call has failed.
  uint64_t Add(StartMessage&& start, SharedText shared_text, Env* env);
  void Send(uint64_t number, Route* route, Env* env);
  void SetDeadline(uint64_t number, raft::Time deadline);
  void OnPollOutcome(Attempt attempt, CallOutcome outcome, std::string text,
                     Env* env);
  void Report(MessageDone done, Crashes crashes, Env* env);
  void Pump(RouteId id, Env* env);
  void SendWaiting(RouteId id, Route* route, bool has_turn, Env* env);
  void OnOutcome(Attempt attempt, CallOutcome outcome, std::string text,
                 Env* env);
  void EndAttempt(uint64_t number, bool in_doubt, const Env& env);
  void Finish(uint64_t number, Error error, std::string text, Env* env,
              bool from_handler = false);
  // Reports `error` only if no attempt can have an effect.
  void Fail(uint64_t number, Error error, std::string text, Env* env);
  void FailWaiting(RouteId id, const Failure& why, Env* env);
  void ShedWaiting(Route* route, Env* env);
  bool HasRoomFor(const StartMessage& start, size_t bytes,
                  const Env& env) const;
  void Expire(uint64_t number, Env* env);
  void CheckSession(Env* env);
  void OnSessionChecked(const CallResult& result, Env* env);
  static bool HasSlotFor(const Route& route, const Type& type, const Env& env);
  void Block(RouteId id, Route* route, Type* type);
  void Unblock(Type* type, Env* env);

  // actor_routes.cc: where the calls go.
  RouteId RouteOf(const StartMessage& start, Env* env);
  Route* FindRoute(RouteId id);
  void EraseRoute(RouteId id);
  void LeaveHost(RouteId id, Route* route);
  void Relocate(RouteId id, Route* route, Env* env);
  void Locate(RouteId id, Route* route, ProcessAt at, Env* env);
  // Handles a failed read, and returns nullptr after it.
  const ReadReply* ReplyOrRetry(RouteId id, const CallResult& result, Env* env);
  void OnLookup(RouteId id, const CallResult& result, Env* env);
  void OnHostList(uint64_t request, const CallResult& result, Env* env);
  void ReadHostList(const std::string& name, Type* type, Env* env);
  static void NoteStop(Route* route, std::string_view text);
  void ChooseHost(RouteId id, Route* route, Env* env);
  static raft::Time ExpiryOf(RouteId id, const Route& route, const Env& env);
  // Returns whether the route may still send.
  bool RenewIfOld(RouteId id, Route* route, Env* env);
  void OnRenewed(RouteId id, const CallResult& result, Env* env);
  const ListedHost* NextHost(const Route& route, const HostList& hosts,
                             Env* env);
  // Whether the next attempt overrides the host's earlier refusal. A call
  // prefers a full host to one that has declined, unless only the latter has
  // the method.
  bool Insists(const Route& route) const;
  void OnNoHost(RouteId id, Route* route, const HostList& hosts, Env* env);
  void OnNoAddress(RouteId id, Route* route, Env* env);
  // Returns whether a poll has become guarded.
  bool CountCrashes(Route* route, SessionId holder, Env* env);
  // Ends the guarded polls that lack an approval. Returns whether there were
  // any.
  bool HandBack(const Route& route, Env* env);
  void NoteResponse(Attempt poll, CallOutcome outcome);
  void OnActivation(RouteId id, const MessageAnswered& response, Env* env);
  void OnLinkLost(const std::string& address, bool in_doubt, Env* env);
  void CheckLink(const std::string& address, Env* env);
  void SendLinkCheck(LinkCheck check, const Lookup& lookup, Env* env);
  void OnLinkChecked(uint64_t request, const CallResult& result, Env* env);

  uint64_t last_number_;  // of calls, routes, rounds, attempts and requests
  raft::Time last_tick_;
  Sequence last_sequence_;
  size_t bytes_ = 0;
  std::map<uint64_t, Call> calls_;
  SpareNodes<Call> spare_calls_;
  absl::btree_set<std::pair<raft::Time, uint64_t>> deadlines_;
  absl::btree_map<uint64_t, Attempt> attempts_;
  std::map<RouteId, Route> routes_;
  RouteId eviction_cursor_;
  std::map<std::string, Type> types_;
  std::set<std::string> blocked_types_;
  std::set<std::pair<raft::Time, uint64_t>> pauses_;  // with route numbers
  std::list<RouteId> to_look_up_;
  size_t lookups_ = 0;                        // outstanding
  std::map<uint64_t, std::string> listings_;  // the type of each request
  std::map<uint64_t, LinkCheck> link_checks_;
  bool checks_session_ = false;
  HostLinks links_;
  CallMeter meter_;
  std::vector<PollResult> poll_results_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_ACTOR_CALLS_H_

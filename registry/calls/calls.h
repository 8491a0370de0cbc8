// Calls: messages to processes, which are found by their names, as a pure
// machine like registry::Client. It knows which process holds a name, what was
// sent there and what waits; HostConnections has
// its connections, and registry::Program looks up the names.
//
// What it promises:
//   - Exactly one MessageDone for each StartMessage, at its deadline at the
//     latest (the first Tick at or after it).
//   - No message is executed twice: it is sent again only after the process
//     has said that it takes no more, never after a lost connection.
//       kNotFound        the name has no holder, or none that takes messages
//       kUnavailable     not begun, and never will be
//       kOutcomeUnknown  done, partly done, not done, or still to be done
//       kInvalid         a process calls itself
//   - Messages to one name begin in the order of their starts, whoever holds
//     the name at that time. One that gets no answer in time may be left out.
//       A and B are sent to p, which has ended; A's refusal comes, and A is to
//       be sent to the next holder; C, which is new, must not come before B
//     So after a refusal nothing is sent for this name until all that was sent
//     after the refused message is refused as well. What was sent before it has
//     begun, and may run for long: nobody waits for that.
//   - A name that does not answer delays no other.
//   - A holder is remembered, and believed only by its process: one that has
//     ended says so. The members tell when the name has changed, so that the
//     next call does not go to a machine that has lost its power.
#ifndef RAREGISTRY_REGISTRY_CALLS_CALLS_H_
#define RAREGISTRY_REGISTRY_CALLS_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "raft/io/raft_io.h"
#include "registry/calls/calls_codec.h"
#include "registry/client/client.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

// A turn so long after a deadline: the program did not run meanwhile.
inline constexpr raft::Duration kOverslept = raft::Millis(100);

// Names a message; chosen by the caller, unique among those without an answer.
using MessageId = raft::StrongNumber<struct MessageIdTag>;
// One name, or one process, to which messages are sent.
using RouteId = raft::StrongNumber<struct RouteIdTag>;

// A process and where its program takes messages.
struct ProcessAt {
  Pid process;
  std::string address;
  bool operator==(const ProcessAt&) const = default;
  RAREGISTRY_FIELDS(process, address)
};

// ---------------------------------------------------------------- events

// To whoever holds the name, or, if `only` is set, to this holder alone.
struct StartMessage {
  static constexpr std::string_view kName = "StartMessage";
  MessageId message;
  std::string registry;
  std::string key;
  std::optional<ProcessAt> only;
  std::string text;
  raft::Time deadline;
  Pid from;               // the process whose function sends it; 0: none
  bool promised = false;  // it is sent even if its program ends: see BringOut
  bool operator==(const StartMessage&) const = default;
  RAREGISTRY_FIELDS(message, registry, key, only, text, deadline, from,
                    promised)
};
// The answer to a FindHolder.
struct HolderFound {
  static constexpr std::string_view kName = "HolderFound";
  RouteId route;
  CallResult result;
  bool operator==(const HolderFound&) const = default;
  RAREGISTRY_FIELDS(route, result)
};
// The answer to a FollowHolder.
struct HolderFollowed {
  static constexpr std::string_view kName = "HolderFollowed";
  RouteId route;
  bool changed = false;  // or nobody knows
  Revision revision;     // until which nothing has
  bool operator==(const HolderFollowed&) const = default;
  RAREGISTRY_FIELDS(route, changed, revision)
};
// The connection for OpenHost is there, or is gone: at once or later. All that
// was sent over it and has no answer will get none. `nothing_begun`: the
// program said so before it ended.
struct HostOpened {
  static constexpr std::string_view kName = "HostOpened";
  std::string address;
  bool operator==(const HostOpened&) const = default;
  RAREGISTRY_FIELDS(address)
};
struct HostClosed {
  static constexpr std::string_view kName = "HostClosed";
  std::string address;
  bool nothing_begun = false;
  bool operator==(const HostClosed&) const = default;
  RAREGISTRY_FIELDS(address, nothing_begun)
};
// `message` 0: the answer to a question whether somebody is there.
struct MessageAnswered {
  static constexpr std::string_view kName = "MessageAnswered";
  std::string address;
  MessageId message;
  CallOutcome outcome = CallOutcome::kReplied;
  std::string text;
  bool operator==(const MessageAnswered&) const = default;
  RAREGISTRY_FIELDS(address, message, outcome, text)
};
// The program ends. Of a message that was promised, MessageDone comes as soon
// as its server's program has it; all others have theirs at once.
struct BringOut {
  static constexpr std::string_view kName = "BringOut";
  bool operator==(const BringOut&) const = default;
  RAREGISTRY_FIELDS()
};
using CallsEvent =
    std::variant<raft::Tick, StartMessage, HolderFound, HolderFollowed,
                 HostOpened, HostClosed, MessageAnswered, BringOut>;

// --------------------------------------------------------------- effects

// Look up the name, linearizably; with `wait`, not before it has changed since
// `after`, or so long has passed.
struct FindHolder {
  static constexpr std::string_view kName = "FindHolder";
  RouteId route;
  std::string registry;
  std::string key;
  Revision after;
  raft::Duration wait;
  bool operator==(const FindHolder&) const = default;
  RAREGISTRY_FIELDS(route, registry, key, after, wait)
};
// Say when the name has changed since `after`, or after a while that it has
// not.
struct FollowHolder {
  static constexpr std::string_view kName = "FollowHolder";
  RouteId route;
  std::string registry;
  std::string key;
  Revision after;
  bool operator==(const FollowHolder&) const = default;
  RAREGISTRY_FIELDS(route, registry, key, after)
};
struct OpenHost {
  static constexpr std::string_view kName = "OpenHost";
  std::string address;
  bool operator==(const OpenHost&) const = default;
  RAREGISTRY_FIELDS(address)
};
// Answered by no HostClosed.
struct CloseHost {
  static constexpr std::string_view kName = "CloseHost";
  std::string address;
  bool operator==(const CloseHost&) const = default;
  RAREGISTRY_FIELDS(address)
};
// `message` 0, without a process: whether somebody is there.
struct SendMessage {
  static constexpr std::string_view kName = "SendMessage";
  std::string address;
  MessageId message;
  Pid process;
  std::string text;
  bool operator==(const SendMessage&) const = default;
  RAREGISTRY_FIELDS(address, message, process, text)
};
// `text`: the reply, or what went wrong.
struct MessageDone {
  static constexpr std::string_view kName = "MessageDone";
  MessageId message;
  Error error = Error::kOk;
  std::string text;
  bool operator==(const MessageDone&) const = default;
  RAREGISTRY_FIELDS(message, error, text)
};
using CallsEffect = std::variant<FindHolder, FollowHolder, OpenHost, CloseHost,
                                 SendMessage, MessageDone>;
using CallsEffects = std::vector<CallsEffect>;

// --------------------------------------------------------------- machine

struct CallsOptions {
  // Sent to one holder and not answered; more wait here.
  size_t window_messages = 256;
  size_t window_bytes = 1 << 20;
  // All that has no answer yet; more is refused.
  size_t messages_max = 100'000;
  size_t bytes_max = 64 << 20;
  size_t routes_max = 10'000;  // names whose holder is remembered
  // Of them, those that a member is asked to follow. Each costs it a question
  // that waits.
  size_t followed_max = 1'000;
  // A program that was silent for so long is asked whether it is there, and
  // given up if it is silent for twice as long again.
  raft::Duration silence = raft::Millis(1000);
  raft::Duration idle = raft::Millis(60'000);  // then a connection is closed
};

// The texts of MessageDone, beside those of members.
inline constexpr std::string_view kNoServer = "its holder takes no messages";
inline constexpr std::string_view kServerIsFull =
    "too many messages wait for its server";
// Before what the server said.
inline constexpr std::string_view kServerRefused = "its server refused it: ";
inline constexpr std::string_view kNoTime = "its time limit was over at once";
inline constexpr std::string_view kServerUnreachable =  // its address follows
    "its server cannot be reached at ";
inline constexpr std::string_view kConnectionLost =
    "the connection to its server was lost";
inline constexpr std::string_view kNoReplyInTime =
    "its server has not replied in time";
// The detail of whatever fails because this program ends.
inline constexpr std::string_view kProgramEnds = "the program ends";
// Before what the server said of its failure.
inline constexpr std::string_view kServerFailed = "its server failed: ";

// Pure: no clock, entropy, thread or socket. Copyable, deeply.
class Calls {
 public:
  explicit Calls(raft::Time now, const CallsOptions& options = {})
      : options_(options), now_(now) {}

  // Applies one event and appends what must happen next, in order. The only
  // mutator.
  void Step(CallsEvent event, CallsEffects* effects);
  // When the host must Step(Tick) next at the latest.
  raft::Time NextDeadline() const;

  size_t size() const { return messages_.size(); }
  // Messages that have no MessageDone yet.
  size_t unanswered() const { return deadlines_.size(); }
  // Of all that this machine keeps: no more than a few for each message, each
  // name that was called and each program where messages went.
  size_t entries() const;
  // How many FollowHolder have no answer yet.
  size_t followed() const { return followed_; }

 private:
  struct Message {
    RouteId route;
    uint64_t order = 0;  // of all messages, by their starts
    std::string text;
    raft::Time deadline;
    Pid from;
    bool promised = false;
    bool told = false;  // it has its MessageDone, and may still be answered
  };
  struct Route {
    std::string registry;
    std::string key;
    bool only = false;  // to this process alone
    std::optional<ProcessAt> at;
    // `at` takes no more, from this message on; nothing is sent until all later
    // ones are refused too. 0: it may take more.
    uint64_t refused = 0;
    bool asking = false;
    bool patient = false;  // ... and the answer waits for a change of the name
    bool followed = false;
    raft::Time used;     // last
    uint64_t asked = 0;  // the newest message when it was asked
    // This holder did not take a message, or could not be reached, so often one
    // after another. As long as it has the name, it is tried now and then.
    Pid doubted;
    uint32_t doubts = 0;
    std::string trouble;
    absl::btree_map<uint64_t, MessageId> waiting;  // by order
    absl::btree_map<uint64_t, MessageId> sent;
    size_t sent_bytes = 0;
  };
  enum class PeerState : uint8_t { kOpening, kOpen };
  struct Peer {
    PeerState state = PeerState::kOpening;
    raft::Time heard;                 // or since it is dialled
    std::optional<raft::Time> asked;  // whether it is there
    uint32_t questions = 0;           // whether it is there, without an answer
    absl::btree_set<RouteId> routes;  // with messages for it
    // They run there still, while their routes lead elsewhere.
    absl::btree_set<MessageId> behind;
  };

  void OnEvent(const raft::Tick& event, CallsEffects* effects);
  void OnEvent(StartMessage&& event, CallsEffects* effects);
  void OnEvent(const HolderFound& event, CallsEffects* effects);
  void OnEvent(const HolderFollowed& event, CallsEffects* effects);
  void OnEvent(const HostOpened& event, CallsEffects* effects);
  void OnEvent(const HostClosed& event, CallsEffects* effects);
  void OnEvent(MessageAnswered&& event, CallsEffects* effects);
  void OnEvent(const BringOut& event, CallsEffects* effects);

  // calls.cc: messages and their routes.
  RouteId RouteOf(const StartMessage& start);
  void ForgetIdleRoute();
  void Pump(RouteId id, CallsEffects* effects);
  void SendWaiting(RouteId id, Route* route, CallsEffects* effects);
  void Done(MessageId id, Error error, std::string text, CallsEffects* effects);
  void Erase(MessageId id);
  void Leave(Route* route);
  void Finish(MessageAnswered&& event, CallsEffects* effects);

  // calls_routes.cc: where messages go.
  void Find(RouteId id, Route* route, CallsEffects* effects);
  void Doubt(Route* route);
  void Follow(RouteId id, Route* route, Revision after, CallsEffects* effects);
  // Ends what waits for the route, of the messages up to `newest`.
  void EndWaiting(Route* route, uint64_t newest, Error error,
                  std::string_view text, CallsEffects* effects);
  bool IsThere(const std::string& address, CallsEffects* effects);
  void AskPeer(const std::string& address, Peer* peer, CallsEffects* effects);
  // calls_end.cc: what is still brought out when the program ends.
  // `why`: empty: its route knows.
  void Expire(MessageId id, std::string_view why, CallsEffects* effects);
  void AskWhatArrived(const std::string& address, CallsEffects* effects);
  void HaveArrived(const std::string& address, CallsEffects* effects);
  void LosePeer(const std::string& address, bool nothing_begun,
                CallsEffects* effects);
  // Whether the route has messages for that program.
  bool Needs(RouteId id, const std::string& address) const;
  void LookAtPeers(CallsEffects* effects);

  CallsOptions options_;
  raft::Time now_;
  raft::Time look_at_ = raft::Time::Never();
  uint64_t last_order_ = 0;
  uint64_t last_route_ = 0;
  size_t bytes_ = 0;
  size_t followed_ = 0;
  bool ends_ = false;  // since BringOut
  absl::btree_map<MessageId, Message> messages_;
  absl::btree_set<std::pair<raft::Time, MessageId>> deadlines_;
  absl::btree_map<RouteId, Route> routes_;
  absl::btree_map<std::pair<std::string, std::string>, RouteId> by_name_;
  absl::btree_map<std::string, Peer> peers_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CALLS_CALLS_H_

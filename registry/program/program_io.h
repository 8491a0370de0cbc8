// The events that a Program receives, and the effects that it produces. Those
// about members, names and messages are in the headers of its parts.
#ifndef RAREGISTRY_REGISTRY_PROGRAM_PROGRAM_IO_H_
#define RAREGISTRY_REGISTRY_PROGRAM_PROGRAM_IO_H_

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
#include "registry/actors/actors_io.h"
#include "registry/calls/calls.h"
#include "registry/calls/calls_receiver.h"
#include "registry/client/client.h"
#include "registry/client/view.h"
#include "registry/names/names.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

// Identifies a view. The host chooses it, and never reuses it.
using ViewId = raft::StrongNumber<struct ViewIdTag>;

// ---------------------------------------------------------------- events

// Another program has a message for a server of this one.
struct MessageReceived {
  static constexpr std::string_view kName = "MessageReceived";
  CallTicket ticket;
  Pid process;
  std::string text;
  raft::Duration timeout = {};  // as in CallRequest
  bool operator==(const MessageReceived&) const = default;
  RAREGISTRY_FIELDS(ticket, process, text)
};
// The result of RunMessage. kFull means that the message never began.
struct MessageRun {
  static constexpr std::string_view kName = "MessageRun";
  HeldId held;
  CallTicket ticket;
  CallOutcome outcome = CallOutcome::kReplied;
  std::string text;
  bool operator==(const MessageRun&) const = default;
  RAREGISTRY_FIELDS(held, ticket, outcome, text)
};
// The response to TakeBack, which must come before any other event. It lists,
// in order, the messages that have not begun and never will.
struct TakenBack {
  static constexpr std::string_view kName = "TakenBack";
  HeldId held;
  std::vector<CallTicket> messages;
  bool operator==(const TakenBack&) const = default;
  RAREGISTRY_FIELDS(held, messages)
};
// The last event of a server whose name was released or lost, or whose program
// is exiting. Its objects have been destroyed (ServerLife).
struct ServerStopped {
  static constexpr std::string_view kName = "ServerStopped";
  HeldId held;
  bool operator==(const ServerStopped&) const = default;
  RAREGISTRY_FIELDS(held)
};
// A server that is performing a step (ServerLife::Inspect).
struct RunningServer {
  HeldId held;
  raft::Time since;
  bool hangs = false;
  // The messages that would have expired behind that step. They never begin.
  std::vector<CallTicket> refused;
  bool operator==(const RunningServer&) const = default;
  RAREGISTRY_FIELDS(held, since, hangs, refused)
};
// The response to InspectServers, which must come before any other event.
struct ServersSeen {
  static constexpr std::string_view kName = "ServersSeen";
  std::vector<RunningServer> running;
  bool operator==(const ServersSeen&) const = default;
  RAREGISTRY_FIELDS(running)
};
// The response to Listen. If `address` is empty, `why` gives the cause.
struct Listening {
  static constexpr std::string_view kName = "Listening";
  std::string address;
  std::string why;
  bool operator==(const Listening&) const = default;
  RAREGISTRY_FIELDS(address, why)
};

// Keeps a copy of the names in `range` until EndView. With `once`, polling
// stops when the listing is complete. With `paced`, polling pauses after each
// update that has changes, until TakeMore.
struct WatchNames {
  static constexpr std::string_view kName = "WatchNames";
  ViewId view;
  std::string registry;
  std::optional<RegistryKind> kind;  // absent: either
  KeyRange range;
  bool once = false;
  bool paced = false;
  // If set, the view reports only the end of the registration with this
  // revision.
  std::optional<Revision> until_gone;
  // With `until_gone`: a registration that its holder's update replaces does
  // not count as ended (kSecondProcess).
  bool follows_updates = false;
  bool from_stop = false;    // see AskAboutName
  bool until_found = false;  // polling stops once the copy is not empty
  bool operator==(const WatchNames&) const = default;
  RAREGISTRY_FIELDS(view, registry, kind, range, once, paced, until_gone,
                    follows_updates, from_stop, until_found)
};
struct TakeMore {
  static constexpr std::string_view kName = "TakeMore";
  ViewId view;
  bool operator==(const TakeMore&) const = default;
  RAREGISTRY_FIELDS(view)
};
struct EndView {
  static constexpr std::string_view kName = "EndView";
  ViewId view;
  bool operator==(const EndView&) const = default;
  RAREGISTRY_FIELDS(view)
};

// Writes a record in whichever session of this program holds the name with
// `token`. RequestCompleted carries the result. It is kNotOwner if the program
// does not hold the name so, and kInvalid for the token of a durable actor.
struct SaveOwnRecord {
  static constexpr std::string_view kName = "SaveOwnRecord";
  QuestionId question;
  std::string registry;
  std::string key;
  Revision token;
  std::string value;
  raft::Time deadline;
  bool operator==(const SaveOwnRecord&) const = default;
  RAREGISTRY_FIELDS(question, registry, key, token, value, deadline)
};

// Stores a durable message, and waits until shortly before the deadline for its
// type to be hosted. RequestCompleted carries the result.
struct StoreMessage {
  static constexpr std::string_view kName = "StoreMessage";
  QuestionId question;
  SendToActor send;
  raft::Time deadline;
  bool operator==(const StoreMessage&) const = default;
  RAREGISTRY_FIELDS(question, send, deadline)
};

// The program is about to exit. Every wait without a timeout returns, and no
// new one begins. Servers begin no further messages.
struct EndWaits {
  static constexpr std::string_view kName = "EndWaits";
  bool operator==(const EndWaits&) const = default;
  RAREGISTRY_FIELDS()
};
// Follows EndWaits. Delivers the messages that are marked `promised`, and
// releases all names by ending the sessions. ProgramEnded follows.
struct EndProgram {
  static constexpr std::string_view kName = "EndProgram";
  raft::Time deadline;
  bool operator==(const EndProgram&) const = default;
  RAREGISTRY_FIELDS(deadline)
};

// The host has appended what only it knows, such as a TLS failure, to the text
// of a MessageDone. Reports of failing calls then use this longer text.
struct FailureExplained {
  static constexpr std::string_view kName = "FailureExplained";
  std::string text;
  bool operator==(const FailureExplained&) const = default;
  RAREGISTRY_FIELDS(text)
};

struct ProgramEvent
    : std::variant<raft::Tick, LinkOpened, LinkClosed, ResponseReceived,
                   HostOpened, HostClosed, MessageAnswered, MessageReceived,
                   HoldName, UpdateName, ReleaseName, AskAboutName, WatchNames,
                   TakeMore, EndView, StartMessage, MessageRun, TakenBack,
                   ServerStopped, Listening, ProgramJudged, EndWaits,
                   EndProgram, ConfirmUpdate, HostActors, DrainActors, BatchRun,
                   StopRun, ActorRequestReceived, ActorLinkEvent, SaveOwnRecord,
                   HandlersSeen, CallerCongested, StoreMessage, Subscribe,
                   Unsubscribe, BytesArrived, SlowCallAdvanced,
                   FailureExplained, ServersSeen> {
  RAREGISTRY_DECLARE_VARIANT(ProgramEvent);
};

// --------------------------------------------------------------- effects

// Passes a message to the server's thread. That thread runs messages one at a
// time, in order, and begins none after the lease has expired, or while
// CallerCongested applies to its connection (Mailbox).
struct RunMessage {
  static constexpr std::string_view kName = "RunMessage";
  HeldId held;
  CallTicket ticket;
  std::string text;
  raft::Time arrived = {};
  raft::Time deadline = raft::Time::Never();  // the caller's
  bool operator==(const RunMessage&) const = default;
  RAREGISTRY_FIELDS(held, ticket, text)
};
struct TakeBack {
  static constexpr std::string_view kName = "TakeBack";
  HeldId held;
  bool operator==(const TakeBack&) const = default;
  RAREGISTRY_FIELDS(held)
};
// Polling costs less than an event for every step.
struct InspectServers {
  static constexpr std::string_view kName = "InspectServers";
  std::vector<HeldId> servers;
  RAREGISTRY_FIELDS(servers)
};
// A message for the operator, once for each step that hangs.
struct ServerHangs {
  static constexpr std::string_view kName = "ServerHangs";
  HeldId held;
  raft::Duration time;
  RAREGISTRY_FIELDS(held, time)
};
// Asks the host for the address at which other programs can reach this one.
// `link` is a working connection to a member.
struct Listen {
  static constexpr std::string_view kName = "Listen";
  LinkId link;
  bool operator==(const Listen&) const = default;
  RAREGISTRY_FIELDS(link)
};

// A member has responded to a view's request. `news` is absent if nothing has
// changed. `gap` means that the changes since the previous revision are
// unknown.
struct ViewResponse {
  static constexpr std::string_view kName = "NewsOfView";
  ViewId view;
  std::optional<ViewUpdate> news;
  bool gap = false;
  bool listing = false;   // see View::listing
  bool advanced = false;  // see View::advanced
};
// The last effect of a view with `until_gone`. `change` is absent if the
// registration had already ended.
struct RegistrationGone {
  static constexpr std::string_view kName = "RegistrationGone";
  ViewId view;
  std::optional<RegistrationChange> change;
  SessionIdentities identities = {};  // of the change
};
// No member has responded in time, the registry does not exist, or changes have
// overtaken a listing, which starts over (kCompacted). The view continues
// unless the host ends it.
struct ViewHindered {
  static constexpr std::string_view kName = "ViewHindered";
  ViewId view;
  Failure why;
};
// The view has ended, because the cluster refuses it or the program is exiting.
struct ViewOver {
  static constexpr std::string_view kName = "ViewOver";
  ViewId view;
  CallResult why;
};

// The sessions are ending. No name is held from now on, whatever later effects
// say.
struct ProgramLeaves {
  static constexpr std::string_view kName = "ProgramLeaves";
};
struct ProgramEnded {
  static constexpr std::string_view kName = "ProgramEnded";
};

// A SessionSeen precedes the effects that result from it.
struct ProgramEffect
    : std::variant<OpenLink, CloseLink, SendRequest, OpenHost, CloseHost,
                   SendMessage, AnswerMessage, SessionSeen, NameHeld, NameLost,
                   RequestCompleted, MessageDone, NameQueued, RunMessage,
                   TakeBack, Listen, JudgeProgram, ViewResponse,
                   RegistrationGone, ViewHindered, ViewOver, ProgramLeaves,
                   ProgramEnded, ActorHostChanged, RunBatch, RunStop,
                   SetActorLink, SendActorRequest, RecallBatch, InspectHandlers,
                   ActorReport, SubscriptionChanged, CallerCongested,
                   InspectServers, ServerHangs, EndpointsDisagree> {
  RAREGISTRY_DECLARE_VARIANT(ProgramEffect);
};
using ProgramEffects = std::vector<ProgramEffect>;

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROGRAM_PROGRAM_IO_H_

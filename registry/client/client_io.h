// The events and effects of a Client.
#ifndef RAREGISTRY_REGISTRY_CLIENT_CLIENT_IO_H_
#define RAREGISTRY_REGISTRY_CLIENT_CLIENT_IO_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/disk.h"
#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "raft/base/variant.h"
#include "raft/io/raft_io.h"
#include "registry/client/client_route.h"
#include "registry/protocol/command.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {

// Names a call; chosen by the caller, unique among its unfinished calls. Calls
// that wait are sent in the order of their ids.
using CallId = raft::StrongNumber<struct CallIdTag>;

// OpenSession and the operations of a leader (IsSessionless) are refused as
// `invalid`: the client opens its own session. EndSession{0} ends it.
// A ReadOperation is linearizable; a ReadRequest says what it demands.
//
// Changes, and the reads that release 1.0 did not have, go over links of their
// own, to any member that understands them.
// A KeepAliveRequest renews a session that the caller answers for: one that it
// opened by ActFor. The client's own are renewed by themselves.
struct CallBody
    : std::variant<Operation, ReadOperation, StatusRequest, TransferRequest,
                   ChangeMembersRequest, ReadRequest, KeepAliveRequest> {
  RAREGISTRY_DECLARE_VARIANT(CallBody);
};

// Operation -> CommandReply, ReadOperation -> ReadReply, StatusRequest ->
// StatusReply, TransferRequest -> TransferReply, ChangeMembersRequest ->
// ChangeMembersReply, KeepAliveRequest -> KeepAliveReply; any of them may be a
// Failure instead (never `not_leader`).
using CallResult = ResponseBody;
// kOk, the error of the reply, or the error of the failure.
Error ErrorOf(const CallResult& result);

// ---------------------------------------------------------------- events

// `version`: what the member's release understands (raft/base/version.h).
// `founding`: of its cluster; 0: it has just joined, or is of release 1.0.
struct LinkOpened {
  static constexpr std::string_view kName = "LinkOpened";
  LinkId link;
  raft::Version version = raft::kNewestVersion;
  raft::FoundingId founding = {};
  raft::ClusterId cluster = {};
  bool leaderless = false;  // only with ClientOptions::compares_endpoints
  bool operator==(const LinkOpened&) const = default;
  RAREGISTRY_FIELDS(link, version)  // all members of a run say one founding
};
// Why an address is no use to a client, as far as its answer tells.
enum class WrongAddress : uint8_t {
  kNone,
  kForMembers,    // members talk with each other there
  kOtherCluster,  // than the first that answered
  kNoMember,      // something else answers
  kOverheard,     // the secret would go there in clear text
  kFull,          // the member has reached its limit on connections
  kNotNamed,      // it does not state the ID in ClientOptions::cluster
};
// What Client::trouble says after the address of such a member.
inline constexpr std::string_view kNodeIsFull =
    " accepts no more connections: ";
// The other side closed the link, it failed, or it was never opened.
struct LinkClosed {
  static constexpr std::string_view kName = "LinkClosed";
  LinkId link;
  WrongAddress wrong = WrongAddress::kNone;
  std::string limit = {};       // with kFull
  raft::ClusterId stated = {};  // with kNotNamed
  bool operator==(const LinkClosed&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("link", link);
    if (wrong != WrongAddress::kNone) f("wrong", wrong);
    if (!limit.empty()) f("limit", limit);
  }
};
struct ResponseReceived {
  static constexpr std::string_view kName = "ResponseReceived";
  LinkId link;
  ClientResponse response;
  bool operator==(const ResponseReceived&) const = default;
  RAREGISTRY_FIELDS(link, response)
};
// Part of a large response has arrived.
struct BytesArrived {
  static constexpr std::string_view kName = "BytesArrived";
  LinkId link;
  bool operator==(const BytesArrived&) const = default;
  RAREGISTRY_FIELDS(link)
};
// A transfer to or from another program has advanced, but slowly.
struct SlowCallAdvanced {
  static constexpr std::string_view kName = "SlowCallAdvanced";
  bool operator==(const SlowCallAdvanced&) const = default;
  RAREGISTRY_FIELDS()
};
// `deadline`: absolute; without one, ClientOptions::deadline from now.
// `session`: with which of the client's sessions a command goes.
struct StartCall {
  static constexpr std::string_view kName = "StartCall";
  CallId call;
  CallBody body;
  std::optional<raft::Time> deadline;
  uint32_t session = 0;
  // The deadline only detects a stall. It is postponed while the call's link
  // keeps carrying large transfers.
  bool extendable = false;
  bool operator==(const StartCall&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("call", call);
    f("body", body);
    f("deadline", deadline);
    if (session != 0) f("session", session);
  }
};
// Ends a read at once, as `unavailable`. If it waits for changes, its member
// forgets it too. A call that has finished is ignored. A command ends likewise,
// but only if it has never been sent.
struct CancelRead {
  static constexpr std::string_view kName = "CancelRead";
  CallId call;
  bool operator==(const CancelRead&) const = default;
  RAREGISTRY_FIELDS(call)
};
// Of a program, or of a client that has opened none so far: opens a session,
// and another one whenever it is lost. Its commands wait until it is open. Once
// for each number, from 0.
struct WantSession {
  static constexpr std::string_view kName = "WantSession";
  uint32_t which = 0;
  std::string nonce;                       // as ClientOptions::nonce
  std::optional<raft::Duration> grace;     // likewise
  std::optional<raft::Duration> ttl = {};  // replaces session_ttl; positive
  bool operator==(const WantSession&) const = default;
  RAREGISTRY_FIELDS(which, nonce, grace)
};
// Stops at once: every unfinished call is answered (as at its deadline), links
// close, later calls are `unavailable`. The session is left as it is: a leased
// one runs out, a permanent one stays. To end it, first call EndSession{}.
struct CloseClient {
  static constexpr std::string_view kName = "CloseClient";
  bool operator==(const CloseClient&) const = default;
  RAREGISTRY_FIELDS()
};
struct ClientEvent
    : std::variant<raft::Tick, LinkOpened, LinkClosed, ResponseReceived,
                   StartCall, CloseClient, WantSession, CancelRead,
                   BytesArrived, SlowCallAdvanced> {
  RAREGISTRY_DECLARE_VARIANT(ClientEvent);
};

// --------------------------------------------------------------- effects
// (OpenLink and CloseLink are in client_route.h.)

// Only on an open link. May be lost with the link.
struct SendRequest {
  static constexpr std::string_view kName = "SendRequest";
  LinkId link;
  ClientRequest request;
  bool operator==(const SendRequest&) const = default;
  RAREGISTRY_FIELDS(link, request)
};
struct CallDone {
  static constexpr std::string_view kName = "CallDone";
  CallId call;
  CallResult result;
  bool operator==(const CallDone&) const = default;
  RAREGISTRY_FIELDS(call, result)
};
struct SessionOpened {
  static constexpr std::string_view kName = "SessionOpened";
  SessionId session;
  bool operator==(const SessionOpened&) const = default;
  RAREGISTRY_FIELDS(session)
};
// The cluster has ended the session, and with it every registration of it. Not
// told after an EndSession of this client's own.
struct SessionLost {
  static constexpr std::string_view kName = "SessionLost";
  SessionId session;
  bool operator==(const SessionLost&) const = default;
  RAREGISTRY_FIELDS(session)
};
// The endpoints now lead to another cluster, whose revisions start over. The
// client emits this after all SessionLost effects that the change causes.
struct ClusterReplaced {
  static constexpr std::string_view kName = "ClusterReplaced";
  bool operator==(const ClusterReplaced&) const = default;
  RAREGISTRY_FIELDS()
};
// A session of a program has lost names, or may have.
struct NamesRemoved {
  static constexpr std::string_view kName = "NamesRemoved";
  SessionId session;
  Removals removals;
  bool operator==(const NamesRemoved&) const = default;
  RAREGISTRY_FIELDS(session, removals)
};
// A warning for the user; see ClientOptions::compares_endpoints.
struct EndpointsDisagree {
  static constexpr std::string_view kName = "EndpointsDisagree";
  std::string text;
  bool operator==(const EndpointsDisagree&) const = default;
  RAREGISTRY_FIELDS(text)
};
struct ClientEffect : std::variant<OpenLink, CloseLink, SendRequest, CallDone,
                                   SessionOpened, SessionLost, ClusterReplaced,
                                   NamesRemoved, EndpointsDisagree> {
  RAREGISTRY_DECLARE_VARIANT(ClientEffect);
};
using ClientEffects = std::vector<ClientEffect>;

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_CLIENT_IO_H_

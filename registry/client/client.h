// Client: session, retry, redirect and deadline logic of a client, as the same
// kind of pure machine as Node. Driven by the simulator's workload and by the
// TCP client library, through ClientLink (client_link.h), which turns its
// effects into frames on a Transport.
//
// What it promises, call by call:
//   - Exactly one CallDone for each StartCall, at its deadline at the latest
//     (the first Tick at or after it), unless the call is `extendable`.
//   - A command is applied at most once, however often it was sent: it gets one
//     (session, sequence) and keeps it through every retry.
//   - Three different answers for three kinds of failure:
//       unavailable       definitely not done
//       outcome_unknown   may or may not have been done (commands and transfers
//                         only)
//       session_expired   definitely not done, and never will be; in answer to
//                         an EndSession of the client's own: done
//                         (docs/internals/operations.md)
//   - A read is retried until it is answered or its deadline; then it is
//     `unavailable`, never "not found" and never empty.
//   - A transfer of leadership is not asked for again once it may have begun: a
//     second one would depose the leader that the first one chose.
#ifndef RAREGISTRY_REGISTRY_CLIENT_CLIENT_H_
#define RAREGISTRY_REGISTRY_CLIENT_CLIENT_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "raft/base/types.h"
#include "raft/io/raft_io.h"
#include "registry/client/byte_window.h"
#include "registry/client/client_io.h"
#include "registry/client/client_options.h"
#include "registry/client/client_route.h"
#include "registry/client/cluster_vote.h"
#include "registry/client/leader_check.h"
#include "registry/client/node_survey.h"
#include "registry/client/round_trip.h"
#include "registry/protocol/command.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {

// Pure: no clock, entropy, thread or socket. Copyable, deeply. Time is what the
// last Tick said.
class Client {
 public:
  // Nothing is dialled before the first event. CHECKs that the options make
  // sense (at least one endpoint, a nonce if a session is opened, ...).
  Client(ClientOptions options, raft::Time now);

  // Applies one event and appends what must happen next, in order.
  void Step(ClientEvent&& event, ClientEffects* effects);
  void Step(const ClientEvent& event, ClientEffects* effects);  // copies it
  // The two frequent events need not be moved into a variant first.
  void Step(StartCall&& event, ClientEffects* effects);
  void Step(ResponseReceived&& event, ClientEffects* effects);
  // Sends a host's report and forgets it, so neither its response nor its loss
  // affects anything. Requires a report_link().
  void SendReport(std::string report, ClientEffects* effects);

  // When the host must Step(Tick) next at the latest.
  raft::Time NextDeadline() const;

  // 0 before it is opened and after it is lost or ended.
  SessionId session(size_t which = 0) const {
    return which < sessions_.size() ? sessions_[which].id : SessionId();
  }
  // Until when this client may believe that its session is alive: the TTL
  // counted from *sending* the last keep-alive that was answered, so that the
  // client stops believing before the cluster does. Never() for a permanent
  // session, Time() without one.
  // Requires that the session was wanted.
  raft::Time session_valid_until(size_t which = 0) const;
  // Whether the last keep-alive's leader would have reported removed names.
  bool learns_of_removals(size_t which) const {
    return sessions_[which].learns_of_removals;
  }
  // Whether the leader that last renewed a session takes a closed connection
  // for a sign of death. False until a leader has renewed a session.
  bool releases_early() const { return releases_early_; }
  // By this factor, a program at a distance keeps more requests in flight.
  uint32_t pipeline() const {
    return options_.is_program ? round_trip_.pipeline() : 1;
  }
  // Every sequence below has been answered to the caller.
  Sequence low_water() const { return LowWater(sessions_[0]); }
  size_t unfinished_calls() const { return calls_.size(); }
  // Of all that this machine keeps: no more than a few for each open call.
  size_t entries() const;
  // Of an unfinished call: an attempt of it is outstanding or was cut off, so
  // that it may have been done, or may still be.
  bool MaybeDone(CallId call) const;
  // A link to a member is open.
  bool IsConnected() const {
    return std::ranges::any_of(lanes_, [this](const LaneState& lane) {
      return lane.route.Ready(now_);
    });
  }
  // The link of the sessions; 0 while none is open.
  LinkId session_link() const {
    const ClientRoute& route = command_lane().route;
    return route.Ready(now_) ? route.link() : LinkId();
  }
  // The link of a program's lists and views.
  LinkId list_link() const { return LaneAs(Lane::kWatch).route.link(); }
  // The link that SendReport would use; 0 while there is none.
  LinkId report_link() const;
  // The last failure that was met, in the words of the failures' details; may
  // be empty.
  std::string trouble() const;
  // How long the member itself may wait before it answers.
  static raft::Duration PatienceOf(const ReadRequest* read);
  raft::FoundingId founding() const { return founding_; }
  const ClusterVote& vote() const { return vote_; }
  const NodeSurvey& survey() const { return survey_; }
  const ClientOptions& options() const { return options_; }

 private:
  // Which link a request takes. A program's sessions have the first one for
  // themselves: if the program is killed while answers that it has not read are
  // there, the kernel resets the connection, and a reset is no death
  //   (registry/node/links.h)
  // Its questions share the second, and lists, whose pages would stand before
  // the turn of a lock, go over the third. A program has a fourth lane, which
  // no call takes: see client_grace.cc.
  enum class Lane : uint8_t { kCommand, kRead, kWatch, kGrace };

  using Body =
      std::variant<Command, ReadRequest, StatusRequest, TransferRequest,
                   ChangeMembersRequest, KeepAliveRequest>;
  // A request about the cluster has no session, so that a repeat could be done
  // twice: it is sent again only while no member can have done it. A request
  // without changes only lists the members.
  static bool IsAboutCluster(const Body& body) {
    const auto* members = std::get_if<ChangeMembersRequest>(&body);
    return std::holds_alternative<TransferRequest>(body) ||
           (members != nullptr && !members->changes.empty());
  }

  struct Call {
    // A command's (session, sequence) is 0 until it is first sent; from then on
    // it stays the same through all retries.
    Body body;
    raft::Time deadline;
    Lane lane = Lane::kCommand;
    uint32_t session = 0;  // of a command
    uint64_t request = 0;  // the outstanding attempt; 0: waits to be sent
    // An earlier attempt may have entered a log: it was cut off without an
    // answer, or was answered `outcome_unknown`.
    bool maybe_done = false;
    bool extendable = false;
    uint8_t breaks = 0;  // links that ended within a response to its lane
    raft::Time parked_until = raft::Time::Never();  // Never: it is not
    std::string fails_with = {};  // at `parked_until`, unless it is empty
  };

  // Where a request came from: a call, or this machine for its session.
  struct OpenAttempt {
    size_t which = 0;
  };
  struct KeepAliveAttempt {
    SessionId session;
  };
  struct MembersAttempt {};
  using Asker =
      std::variant<CallId, OpenAttempt, KeepAliveAttempt, MembersAttempt>;
  // Kept after its call has given up, to notice a silent link.
  struct Outstanding {
    Asker asker;
    raft::Time sent;
    raft::Duration waits;  // so long the member may wait for a change
    bool probes = false;   // its response time is a sample for RoundTrip
    ByteWindow::Mark mark = {};
  };

  // The client leaves this link for another member once every outstanding
  // request on it is answered: often the member refuses all of them in one
  // turn, and a refusal says "not done", while a closed link leaves the outcome
  // unknown.
  struct Leave {
    raft::Time until;
    std::string hint;  // empty: the next endpoint
  };

  // One link at a time, what is outstanding on it, and what waits for it.
  // Request ids rise, so the first outstanding one is the oldest.
  struct LaneState {
    Lane role;
    ClientRoute route;
    absl::btree_map<uint64_t, Outstanding> outstanding;
    // Of a program: when each of them should have its answer. One that the
    // member may keep for a minute hides no other that is late.
    absl::btree_set<std::pair<raft::Time, uint64_t>> awaited;
    size_t patient = 0;              // of them, those that the member may keep
    absl::btree_set<CallId> others;  // but commands
    ByteWindow bytes;
    raft::Time last_answer;                     // or part of one
    std::optional<raft::Time> receiving_since;  // an incomplete response
    // A large transfer has advanced, and counts as stalled only from then on.
    raft::Time advancing_until;
    bool answered = false;  // a call was answered over this link
    // How many may be outstanding: in_flight_max, or half of what was so when
    // the link broke before `answered`; one more with every answer.
    uint32_t window = 0;
    uint32_t silences = 0;  // links given up for silence since a call's answer
    raft::Version version = raft::kFirstVersion;  // of the link's member
    ClusterIds ids;                               // likewise
    bool blank = false;  // its member named no cluster, and this client has one
    bool known = false;  // its member has taken the secret of this link
    bool stale = false;  // ... and does not any more, or never did
    bool failed = false;     // since a link last opened
    bool displaced = false;  // by a failure, to a member that may be distant
    raft::Time once_until;   // no other link because of that before this time
    std::optional<Leave> leave;
    std::optional<Detour> detour;
    std::pair<raft::Term, uint32_t> probes;  // in the detours of that term
  };

  enum class SessionPhase : uint8_t {
    kNone,     // none wanted, or refused, ended or lost
    kWanted,   // an OpenSession is to be sent
    kOpening,  // ... is outstanding
    kOpen,
  };
  struct SessionState {
    std::string nonce;
    std::optional<raft::Duration> grace;
    raft::Duration ttl;
    bool reopen = false;
    SessionPhase phase = SessionPhase::kNone;
    SessionId id;             // 0 unless kOpen
    uint64_t generation = 0;  // sessions of this client before this one
    // The first OpenSession of this nonce was sent: the lease began no earlier.
    std::optional<raft::Time> first_open_sent;
    raft::Time lease_start;  // sending of the last answered sign of life
    raft::Time keep_alive_due;
    bool keep_alive_outstanding = false;
    raft::Time keep_alive_sent;
    Revision removals_known;  // up to here
    bool learns_of_removals = true;
    Sequence next_sequence{1};
    absl::btree_set<Sequence> unanswered;
    // Commands that wait to be sent: retries first, in the order of their
    // sequences.
    absl::btree_set<std::pair<Sequence, CallId>> commands;
    // Why commands are answered without being sent (kNone only).
    Failure refusal;
  };

  // client.cc: events and calls; client_lanes.cc: links; client_members.cc: the
  // cluster and its members.
  void OnEvent(const raft::Tick& event, ClientEffects* effects);
  void OnEvent(const LinkOpened& event, ClientEffects* effects);
  void OnEvent(const LinkClosed& event, ClientEffects* effects);
  void OnEvent(ResponseReceived&& event, ClientEffects* effects);
  void OnEvent(const BytesArrived& event, ClientEffects* effects);
  void OnEvent(const SlowCallAdvanced& event, ClientEffects* effects);
  void OnEvent(StartCall&& event, ClientEffects* effects);
  void OnEvent(const CloseClient& event, ClientEffects* effects);
  void OnEvent(const WantSession& event, ClientEffects* effects);
  void OnEvent(const CancelRead& event, ClientEffects* effects);
  // A reply of the kind that the call asks for, or a failure.
  static bool Fits(const Body& body, const CallResult& result);
  // Why the call cannot even wait; kOk if it can.
  Failure RefusalOf(Call* call) const;
  Failure CommandRefusalOf(Command* command, const SessionState& session) const;
  void OnCallResponse(LaneState* lane, CallId id, ClientResponse&& response,
                      ClientEffects* effects);
  void OnRefusal(LaneState* lane, const Failure& failure, raft::Term offer);
  void OnResponse(LaneState* lane, const Outstanding& attempt,
                  ClientResponse&& response, ClientEffects* effects);
  // Whether a member that knew the secret of this link does not any more.
  static bool ForgotSecret(LaneState* lane, const ClientResponse& response);
  // Whether there is something to send over it now.
  bool HasToSend(const LaneState& lane) const;
  void ExpireCalls(ClientEffects* effects);
  void ExpireLinks(ClientEffects* effects);
  // Closes the link and goes to `hint`, or, when empty, to the next endpoint.
  void DropLink(LaneState* lane, const std::string& hint,
                ClientEffects* effects);
  // Whether the member is of this client's cluster, which may be another one
  // from now on.
  bool BelongsToCluster(LaneState* lane, raft::FoundingId founding,
                        ClientEffects* effects);
  bool WantsAnyLink() const;
  void AdvanceVote(bool wanted, ClientEffects* effects);
  // The lane's member is of another cluster. Whether all are known to be.
  bool AllAreForeign(LaneState* lane);
  void CutOffAttempts(LaneState* lane, ClientEffects* effects);
  void NarrowWindow(LaneState* lane) const;
  uint32_t WindowMax(const LaneState& lane) const;
  void MeasureLink(LaneState* lane, const Outstanding& attempt,
                   const ClientResponse& response);
  void MeasureRoundTrip(const Outstanding& attempt);
  void Dial(LaneState* lane, ClientEffects* effects);
  // Whether the cluster version is too low for the call, or the account has
  // used up its requests for now.
  bool IsTooEarly(const Outstanding& attempt,
                  const ClientResponse& response) const;
  void Park(const LaneState& lane, CallId id, const Failure& failure);
  void UnparkDue(ClientEffects* effects);
  // Waits to be sent again, unless no later attempt could succeed.
  void Requeue(CallId id, ClientEffects* effects);
  void Enqueue(CallId id, const Call& call);
  void Dequeue(CallId id, const Call& call);
  void Finish(CallId id, CallResult&& result, ClientEffects* effects);
  // Finishes without an answer: `outcome_unknown` or `error`.
  void GiveUp(CallId id, Error error, std::string detail,
              ClientEffects* effects);
  void Pump(ClientEffects* effects);
  // client_members.cc
  void AskForMembers(ClientEffects* effects);
  void OnMembers(const ClientResponse& response);
  raft::Time MembersDue() const;
  void SurveyAfterOpening(LaneState* lane);
  void ContinueSurvey(ClientEffects* effects);
  LeaderCheck::Leader LeaderLink() const;
  void OnLeaderNamed(const ResponseReceived& event, ClientEffects* effects);
  void PumpCalls(LaneState* lane, ClientEffects* effects);
  // nullptr: none. The pointer is valid until a queue changes.
  const CallId* NextToSend(const LaneState& lane) const;
  Lane LaneFor(const Body& body) const;
  bool IsTooOldFor(const LaneState& lane, CallId id) const;
  void MoveToWatchLane(CallId id);
  void Send(LaneState* lane, CallId id, ClientEffects* effects);
  void Emit(LaneState* lane, Asker asker, decltype(ClientRequest::body) body,
            ClientEffects* effects);
  // Appends a request to *effects. The caller fills in its body.
  ClientRequest& BeginRequest(LaneState* lane, Asker asker,
                              raft::Duration waits, int64_t command_bytes,
                              ClientEffects* effects);
  bool Wanted(const LaneState& lane) const;
  static raft::Time FirstDue(const LaneState& lane);
  raft::Time SilenceLimit(const LaneState& lane) const;
  raft::Time IdleUntil(const LaneState& lane) const;
  LaneState* LaneOf(LinkId link);
  // Only a program has Lane::kGrace.
  LaneState& LaneAs(Lane role) { return lanes_[static_cast<size_t>(role)]; }
  const LaneState& LaneAs(Lane role) const {
    return lanes_[static_cast<size_t>(role)];
  }
  LaneState& command_lane() { return LaneAs(Lane::kCommand); }
  const LaneState& command_lane() const { return LaneAs(Lane::kCommand); }
  size_t waiting() const;

  // client_detour.cc: requests through a follower.
  bool ChangeDetour(LaneState* lane, const std::string& leader,
                    raft::Term offer);
  static void EndDetour(LaneState* lane, ClientEffects* effects);
  void ProbeIfDue(LaneState* lane, ClientEffects* effects);
  void LeaveDetour(LaneState* lane, const std::string& address) const;
  LaneState* TakeProbe(LinkId link);
  void OnProbeOpened(const LinkOpened& event, ClientEffects* effects);

  // client_session.cc: the session's life.
  static bool Leased(const SessionState& session) {
    return session.ttl > raft::Duration(0);
  }
  void KeepAliveSoon();
  void PumpSessions(ClientEffects* effects);
  static std::string NonceOf(const SessionState& session);
  void OnOpenResponse(const OpenAttempt& attempt,
                      const ClientResponse& response, ClientEffects* effects);
  void OnKeepAliveResponse(const KeepAliveAttempt& attempt, raft::Time sent,
                           const ClientResponse& response,
                           ClientEffects* effects);
  void OnSessionExpired(SessionId id, ClientEffects* effects);
  void OnSessionEnded(SessionId id, ClientEffects* effects);
  // No command of this session can be done any more.
  void LeaveSession(SessionState* session, Failure refusal, bool open_another,
                    ClientEffects* effects);
  // The one that is open under this number, or nullptr.
  SessionState* SessionOf(SessionId id);
  raft::Duration KeepAliveInterval(const SessionState& session) const;
  // Of all sessions. Without a lease, it is the default lease.
  raft::Duration ShortestLease() const;
  raft::Time KeepAliveDue(const SessionState& session) const;
  // Every sequence below has been answered to the caller.
  static Sequence LowWater(const SessionState& session);
  // Sequences go far enough ahead of the oldest unanswered one, no further.
  static bool WindowOpen(const SessionState& session);
  bool IsEndOfOwnSession(const Call& call) const;

  // client_grace.cc: the link whose end tells the leader of a program's death.
  static bool IsGraceLane(const LaneState& lane) {
    return lane.role == Lane::kGrace;
  }
  static bool HasGrace(const SessionState& session);
  bool NeedsGraceLink() const;
  void OnCommandNumbered(Sequence sequence, ClientEffects* effects);
  // The leader has confirmed the keep-alive that the client sent at `sent`.
  void TendGraceLink(const SessionState& renewed, raft::Time sent,
                     ClientEffects* effects);
  void DialGraceLink(const std::string& address, ClientEffects* effects);
  void TellGrace(const SessionState& session, ClientEffects* effects);
  void BypassResponses(ClientEffects* effects);
  void OnGraceResponse(const Outstanding& attempt,
                       const ClientResponse& response, ClientEffects* effects);
  void OnGraceLinkClosed();

  ClientOptions options_;
  raft::Time now_;
  bool closed_ = false;
  uint64_t last_request_ = 0;
  LinkId last_link_;
  std::vector<LaneState> lanes_;  // by Lane
  LeaderCheck check_;
  NodeSurvey survey_;
  ClusterVote vote_;
  RoundTrip round_trip_;
  bool releases_early_ = false;
  raft::Time bypass_at_;          // the earliest time for BypassResponses
  raft::Time congested_until_;    // a response has been arriving slowly
  raft::Time slow_calls_until_;   // likewise, a call between programs
  std::map<CallId, Call> calls_;  // a B-tree would keep moving the large values
  absl::btree_set<std::pair<raft::Time, CallId>> deadlines_;
  // Calls that are asked again then, and hold up no other until then.
  absl::btree_set<std::pair<raft::Time, CallId>> parked_;
  std::vector<SessionState> sessions_;  // at least one
  raft::Time members_due_;              // to ask for their addresses
  bool members_asked_ = false;
  raft::FoundingId founding_;  // 0: of no cluster yet
  raft::Time cluster_heard_;   // of that cluster, last
  // Addresses at which another cluster answered, and since when.
  std::vector<std::pair<std::string, raft::Time>> foreign_;
  std::vector<SessionId> sessions_had_;  // the last few that are over
  std::string trouble_;  // the last failure met, for the details of failures
  std::string refusal_;  // a member's last refusal, until a call is answered
  std::string full_;     // likewise, of a connection
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_CLIENT_H_

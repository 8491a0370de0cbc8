// The links of a client: what goes over which, and when a link is given up.
#include <algorithm>
#include <type_traits>
#include <utility>

#include "raft/base/check.h"
#include "registry/client/client.h"
#include "registry/client/holder_pages.h"
#include "registry/client/in_place.h"
#include "registry/client/link_silence.h"
#include "registry/client/trouble_text.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kIdle = raft::Millis(10'000);
// The leader may take three election timeouts to respond to a TransferRequest,
// which cannot be repeated on another link.
constexpr raft::Duration kTransferWait = raft::Millis(3'000);

}  // namespace

// ----------------------------------------------------------------- links

Client::LaneState* Client::LaneOf(LinkId link) {
  for (LaneState& lane : lanes_) {
    if (link != LinkId() && lane.route.link() == link) return &lane;
  }
  return nullptr;
}

void Client::OnRefusal(LaneState* lane, const Failure& failure,
                       raft::Term offer) {
  trouble_ = lane->route.address() + WordsFor(failure);
  if (lane->route.IsUnreachable(failure.leader_address)) {
    trouble_ +=
        ", and the leader at " + failure.leader_address + " is unreachable";
  }
  refusal_ = trouble_;
  if (lane->leave.has_value()) return;
  if (failure.error == Error::kNotLeader &&
      ChangeDetour(lane, failure.leader_address, offer)) {
    return;
  }
  const raft::Time until = now_ + options_.backoff_min;
  if (failure.error == Error::kNotLeader && !lane->detour.has_value() &&
      lane->route.HintUsable(now_, failure.leader_address)) {
    lane->leave = Leave{until, failure.leader_address};
  } else if (failure.detail == kNotMember || lane->blank ||
             lane->route.OnRefused(now_)) {
    // A blank member may found another cluster, which only a new hello tells.
    lane->leave = Leave{until, {}};
  }
  lane->failed |= lane->leave.has_value();
}

// A link sends its secret only once, when it opens. Without this check:
//   1. A program holds a name, and reads its secret from a file.
//   2. The secret is replaced, and later the new secret is replaced too.
//   3. The link still uses the first secret, which is no longer valid. Each
//      keep-alive is refused, and the name is lost although the file is
//      correct.
bool Client::ForgotSecret(LaneState* lane, const ClientResponse& response) {
  std::string_view why;
  std::visit(
      [&why](const auto& reply) {
        if constexpr (requires { reply.detail; }) {
          if (reply.error == Error::kPermissionDenied) why = reply.detail;
        }
      },
      response.body);
  if (why == kWrongSecret) {
    lane->stale = true;
    return lane->known;
  }
  if (!std::holds_alternative<Failure>(response.body)) lane->known = true;
  return false;
}

void Client::OnEvent(const SlowCallAdvanced&, ClientEffects*) {
  slow_calls_until_ = now_ + StallLimit(options_);
}

void Client::OnEvent(const BytesArrived& event, ClientEffects* effects) {
  LaneState* lane = LaneOf(event.link);
  if (lane == nullptr) return;
  lane->receiving_since = lane->receiving_since.value_or(now_);
  if (now_ - *lane->receiving_since >= kQueueTime) {
    congested_until_ = now_ + StallLimit(options_);
  }
  lane->last_answer = now_;
  lane->advancing_until = now_ + StallLimit(options_);
  if (lane->role == Lane::kCommand) BypassResponses(effects);
}

// A keep-alive waits for the window and for one more command. If that command
// takes a third of the lease, an eighth is left for the window.
void Client::MeasureLink(LaneState* lane, const Outstanding& attempt,
                         const ClientResponse& response) {
  const bool measures = attempt.waits == raft::Duration(0) &&
                        !std::holds_alternative<Failure>(response.body);
  if (measures) {
    const int64_t lease = ShortestLease().value();
    const int64_t trip = std::min(round_trip_.estimate().value(), lease / 6);
    const int64_t queue = std::min(trip + kQueueTime.value(), lease / 8);
    lane->bytes.Adapt(attempt.mark, attempt.sent, now_,
                      raft::Duration(trip + queue));
  }
  const bool advanced = lane->bytes.OnResponse(
      attempt.mark, std::get_if<CommandReply>(&response.body));
  if (measures && advanced && attempt.mark.in_flight >= ByteWindow::kBytesMin) {
    lane->advancing_until = now_ + StallLimit(options_);
  }
}

void Client::MeasureRoundTrip(const Outstanding& attempt) {
  // The leader may delay the renewal of an idle session, to share a round.
  constexpr raft::Duration kRenewalDelayMax = raft::Millis(50);
  const raft::Duration sample = now_ - attempt.sent;
  const auto* alive = std::get_if<KeepAliveAttempt>(&attempt.asker);
  const SessionState* session =
      alive != nullptr ? SessionOf(alive->session) : nullptr;
  if (attempt.mark.in_flight > ByteWindow::kSmallBytes) {
    round_trip_.AddDelayed(sample, sample);
  } else if (session != nullptr && session->unanswered.empty()) {
    round_trip_.AddDelayed(sample, kRenewalDelayMax);
  } else {
    round_trip_.Add(sample);
  }
}

// The earliest time at which the member owes a response.
raft::Time Client::FirstDue(const LaneState& lane) {
  if (!lane.awaited.empty()) return lane.awaited.begin()->first;
  const Outstanding& oldest = lane.outstanding.begin()->second;
  return oldest.sent + oldest.waits;
}

raft::Time Client::SilenceLimit(const LaneState& lane) const {
  if (lane.outstanding.empty() || IsGraceLane(lane)) return raft::Time::Never();
  const Outstanding& oldest = lane.outstanding.begin()->second;
  const raft::Time since =
      lane.awaited.empty()
          ? std::max(oldest.sent, lane.last_answer) + oldest.waits
          : std::max(lane.awaited.begin()->first, lane.last_answer);
  LinkSilence silence(options_, since, lane.silences);
  silence.AllowRoundTrip(round_trip_.estimate());
  if (const raft::Duration upload = lane.bytes.UploadTime();
      upload > options_.attempt_timeout) {
    silence.AllowUpload(upload, ShortestLease());
  }
  // A slow call may be the other program's fault, so it excuses only the link
  // on which the leader check detects a frozen node.
  const bool has_sessions = lane.role == Lane::kCommand;
  silence.AllowCongestion(has_sessions
                              ? std::max(congested_until_, slow_calls_until_)
                              : congested_until_);
  if (lane.detour.has_value()) silence.LimitDetour(FirstDue(lane));
  if (!has_sessions) return silence.deadline();
  if (!lane.detour.has_value() && check_.IsUnanswered(LeaderLink()) &&
      std::ranges::any_of(sessions_, &SessionState::keep_alive_outstanding)) {
    silence.AllowAllSilent();
  }
  for (const SessionState& session : sessions_) {
    if (!session.keep_alive_outstanding) continue;
    silence.LimitForKeepAlive(
        std::max(session.keep_alive_sent, lane.last_answer) +
        KeepAliveInterval(session));
  }
  return silence.deadline();
}

// A program lists seldom: that link closes when it is not used.
raft::Time Client::IdleUntil(const LaneState& lane) const {
  if (!options_.is_program || lane.role != Lane::kWatch ||
      !lane.route.Ready(now_) || Wanted(lane)) {
    return raft::Time::Never();
  }
  return lane.last_answer + kIdle;
}

void Client::ExpireLinks(ClientEffects* effects) {
  for (LaneState& lane : lanes_) {
    if (lane.detour.has_value()) ProbeIfDue(&lane, effects);
    if (lane.route.DialTimedOut(now_)) {
      trouble_ = "no connection to " + lane.route.address();
      lane.route.OnDialTimeout();
      DropLink(&lane, {}, effects);
    } else if (SilenceLimit(lane) <= now_) {
      trouble_ = lane.route.address() + " does not answer";
      ++lane.silences;
      lane.route.OnDialTimeout();
      DropLink(&lane, {}, effects);
    } else if (IdleUntil(lane) <= now_) {
      lane.leave = Leave{now_, {}};
    }
  }
}

void Client::DropLink(LaneState* lane, const std::string& hint,
                      ClientEffects* effects) {
  CHECK_NE(lane->route.link(), LinkId());
  effects->push_back(CloseLink{lane->route.link()});
  // `leave` is set if the member refused. Otherwise the link has failed.
  const bool dead = !lane->leave.has_value();
  lane->failed |= dead;
  lane->leave.reset();
  if (hint.empty()) {
    if (dead) lane->route.NoteUnreachable(lane->route.address());
    lane->route.OnLost(now_, dead);
  } else {
    lane->route.OnHint(now_, hint);
  }
  CutOffAttempts(lane, effects);
}

void Client::CutOffAttempts(LaneState* lane, ClientEffects* effects) {
  EndDetour(lane, effects);
  lane->known = lane->stale = false;
  const bool broke = std::exchange(lane->receiving_since, {}).has_value();
  lane->bytes.OnLinkClosed();
  const auto cut = std::move(lane->outstanding);
  lane->outstanding.clear();
  lane->awaited.clear();
  lane->patient = 0;
  for (const auto& [request, attempt] : cut) {
    if (const auto* id = std::get_if<CallId>(&attempt.asker)) {
      const auto it = calls_.find(*id);
      if (it == calls_.end() || it->second.request != request) continue;
      it->second.request = 0;
      it->second.maybe_done = true;
      if (broke && it->second.breaks < kBreaksMax) ++it->second.breaks;
      Requeue(*id, effects);
    } else if (const auto* alive =
                   std::get_if<KeepAliveAttempt>(&attempt.asker)) {
      if (SessionState* session = SessionOf(alive->session)) {
        session->keep_alive_outstanding = false;
      }
    } else if (std::holds_alternative<MembersAttempt>(attempt.asker)) {
      members_asked_ = false;
    } else {
      SessionState& session =
          sessions_[std::get<OpenAttempt>(attempt.asker).which];
      CHECK(session.phase == SessionPhase::kOpening);
      session.phase = SessionPhase::kWanted;
    }
  }
}

// ------------------------------------------------------------------ pump

bool Client::Wanted(const LaneState& lane) const {
  if (!lane.others.empty() || !lane.outstanding.empty()) return true;
  if (lane.role != Lane::kCommand) return false;
  return std::ranges::any_of(sessions_, [](const SessionState& session) {
    return !session.commands.empty() ||
           session.phase == SessionPhase::kWanted ||
           (session.phase == SessionPhase::kOpen && Leased(session));
  });
}

bool Client::WantsAnyLink() const {
  return std::ranges::any_of(
      lanes_, [this](const LaneState& lane) { return Wanted(lane); });
}

bool Client::HasToSend(const LaneState& lane) const {
  if (!lane.others.empty()) return true;
  if (lane.role != Lane::kCommand) return false;
  return std::ranges::any_of(sessions_, [this](const SessionState& session) {
    return !session.commands.empty() ||
           session.phase == SessionPhase::kWanted ||
           KeepAliveDue(session) <= now_;
  });
}

void Client::Pump(ClientEffects* effects) {
  if (closed_) return;
  if (vote_.active()) AdvanceVote(/*wanted=*/false, effects);
  for (LaneState& lane : lanes_) {
    // Reconnect only occasionally if the secret was wrong from the start.
    // Otherwise each keep-alive on a new link would be denied immediately, and
    // the next command would wait for another link each time.
    if (lane.stale &&
        (lane.role == Lane::kCommand ? lane.outstanding.size() == lane.patient
                                     : lane.outstanding.empty()) &&
        !lane.leave.has_value() && (lane.known || now_ >= lane.once_until) &&
        HasToSend(lane)) {
      lane.once_until = now_ + KeepAliveInterval(sessions_[0]);
      DropLink(&lane, lane.route.address(), effects);
    }
    if (lane.leave.has_value() &&
        (lane.outstanding.empty() || lane.leave->until <= now_)) {
      const std::string hint = lane.leave->hint;
      DropLink(&lane, hint, effects);
    }
    const bool dials = !lane.route.Ready(now_) && Wanted(lane);
    if (dials || lane.route.has_spares()) Dial(&lane, effects);
    if (!lane.route.Ready(now_) || lane.leave.has_value()) continue;
    if (lane.role == Lane::kCommand && !vote_.open()) PumpSessions(effects);
    if (!vote_.holds_requests()) PumpCalls(&lane, effects);
  }
  // A round begins after the lanes' dials, which a node that is nearly full
  // should admit first.
  if (vote_.open()) AdvanceVote(WantsAnyLink(), effects);
  AskForMembers(effects);
}

void Client::Dial(LaneState* lane, ClientEffects* effects) {
  for (const LinkId spare : lane->route.TakeUselessSpares()) {
    effects->push_back(CloseLink{spare});
  }
  if (!Wanted(*lane)) return;
  // The leader serves lookups without forwarding a request to another member.
  if (options_.is_program && lane->role == Lane::kRead &&
      command_lane().route.Ready(now_)) {
    lane->route.Prefer(command_lane().route.address());
  }
  if (auto dial = lane->route.Dial(now_, last_link_ + 1)) {
    ++last_link_;
    effects->push_back(*std::move(dial));
  }
}

// A member closes a link to which it owes more than its bound. So the answers
// themselves may break the link, and the same requests would break the next one
// (simulate --seed=705319 at 7fa86fe):
//   eleven commands were done, the leader died, all eleven go to the next one
//   it knows the answers, which together exceed the bound of 500 bytes: closed
//   and so on with every link, until the deadlines pass
// The client narrows even if a keep-alive was answered: the member may do so
// a turn before it closes the link. With one request out, nothing is to narrow.
void Client::NarrowWindow(LaneState* lane) const {
  if (lane->answered || lane->outstanding.size() < 2 ||
      lane->window == UINT32_MAX) {
    return;
  }
  const auto outstanding =
      static_cast<uint32_t>(lane->outstanding.size() - lane->patient);
  lane->window = std::max<uint32_t>(outstanding / 2, 1);
}

// More commands in flight share a sync. Only commands have a ByteWindow, which
// keeps so many from filling a slow link. On a detour, a keep-alive could not
// bypass their responses.
uint32_t Client::WindowMax(const LaneState& lane) const {
  const bool commands = options_.is_program && lane.role == Lane::kCommand &&
                        !lane.detour.has_value();
  const uint32_t factor = std::max(pipeline(), commands ? 8U : 1U);
  return std::min<uint32_t>(options_.in_flight_max * factor, kReplyWindow - 1);
}

// Each link has its own limit, so that the requests on a dead link do not block
// another link until the silence is noticed. With a shared limit of 1:
//   1. Read 56 goes to n5, which loses power, and stays outstanding.
//   2. n4, which was just deposed, refuses command 55. n2 leads 20 ms later.
//   3. Read 56 keeps the command from being sent again before its deadline.
void Client::PumpCalls(LaneState* lane, ClientEffects* effects) {
  while (lane->outstanding.size() - lane->patient < lane->window) {
    const CallId* const next = NextToSend(*lane);
    if (next == nullptr) {
      if (!lane->bytes.open() && HasToSend(*lane) && lane->bytes.BeginProbe()) {
        Emit(lane, KeepAliveAttempt{}, KeepAliveRequest{}, effects);
      }
      return;
    }
    if (!IsTooOldFor(*lane, *next)) {
      Send(lane, *next, effects);
    } else if (lane->role == Lane::kCommand) {
      // A read on this lane must not drive the commands away.
      GiveUp(*next, Error::kUnavailable,
             lane->route.address() + " runs a release that is too old for this",
             effects);
    } else if (options_.is_program && lane->role == Lane::kRead) {
      MoveToWatchLane(*next);
    } else {
      trouble_ =
          lane->route.address() + " runs a release that is too old for this";
      lane->leave = Leave{now_, {}};
      return;
    }
  }
}

Client::Lane Client::LaneFor(const Body& body) const {
  const auto* read = std::get_if<ReadRequest>(&body);
  // It waits at the leader, whose silence only keep-alives reveal.
  if (read != nullptr && std::holds_alternative<DueActors>(read->operation)) {
    return Lane::kCommand;
  }
  if (options_.is_program) {
    if (std::holds_alternative<Command>(body)) return Lane::kCommand;
    if (read == nullptr) return Lane::kRead;
    // It accompanies OpenSession, and is not worth a connection.
    const auto* queue = std::get_if<Queue>(&read->operation);
    if (queue != nullptr && queue->asks_for_kind()) return Lane::kCommand;
    const auto* changes = std::get_if<Changes>(&read->operation);
    const auto* list = std::get_if<List>(&read->operation);
    const bool many = (list != nullptr && !HolderPages::IsShort(*list)) ||
                      (changes != nullptr && !changes->range.one());
    return many ? Lane::kWatch : Lane::kRead;
  }
  if (read == nullptr) return Lane::kCommand;
  if (std::holds_alternative<Changes>(read->operation)) return Lane::kWatch;
  const bool of_any = VersionOf(read->operation) > raft::kFirstVersion ||
                      !read->freshness.linearizable() || options_.read_any;
  return of_any ? Lane::kRead : Lane::kCommand;
}

// A member that does not know the request would close the link. While members
// are upgraded one by one, another one may know it.
bool Client::IsTooOldFor(const LaneState& lane, CallId id) const {
  if (lane.version >= raft::kNewestVersion) return false;
  const auto* read = std::get_if<ReadRequest>(&calls_.at(id).body);
  return read != nullptr && VersionOf(read->operation) > lane.version;
}

// On the watch lane, a request can move from member to member without taking
// other requests along. Otherwise:
//   1. All members run release 1.0, and a program waits for a registration to
//      end.
//   2. The client abandons the link of that request immediately, again and
//      again.
//   3. The program's lookups share that link, and never get a response.
// (simulate --world=names --seed=9435439 --profile=process, at 85a4dc7)
void Client::MoveToWatchLane(CallId id) {
  Call& call = calls_.at(id);
  Dequeue(id, call);
  call.lane = Lane::kWatch;
  Enqueue(id, call);
}

// Commands and the rest take turns by age; a command that may not be sent yet
// holds up no read.
const CallId* Client::NextToSend(const LaneState& lane) const {
  const CallId* next = nullptr;
  if (!lane.others.empty()) next = &*lane.others.begin();
  if (lane.role != Lane::kCommand || !lane.bytes.open()) return next;
  for (const SessionState& session : sessions_) {
    if (session.commands.empty()) continue;
    const auto& [sequence, id] = *session.commands.begin();
    const bool fresh = sequence == Sequence(UINT64_MAX);
    if ((!fresh || WindowOpen(session)) && (next == nullptr || id < *next)) {
      next = &id;
    }
  }
  return next;
}

void Client::Send(LaneState* lane, CallId id, ClientEffects* effects) {
  Call& call = calls_.at(id);
  Dequeue(id, call);
  std::string encoded;
  if (auto* command = std::get_if<Command>(&call.body)) {
    SessionState& session = sessions_[call.session];
    if (command->sequence == Sequence()) {
      command->session = session.id;
      command->sequence = session.next_sequence;
      ++session.next_sequence;
      session.unanswered.insert(command->sequence);
      OnCommandNumbered(command->sequence, effects);
    }
    CHECK_EQ(command->session, session.id);
    command->acknowledged = LowWater(session);
    CHECK_LE(command->acknowledged, command->sequence);
    CHECK_LT(command->sequence - command->acknowledged, kReplyWindow);
    encoded = EncodeCommand(*command);
  }
  const raft::Duration waits =
      std::holds_alternative<TransferRequest>(call.body)
          ? kTransferWait
          : PatienceOf(std::get_if<ReadRequest>(&call.body));
  ClientRequest& request =
      BeginRequest(lane, id, waits, std::ssize(encoded), effects);
  call.request = request.id;
  std::visit(
      [&]<typename Kind>(const Kind& body) {
        if constexpr (std::is_same_v<Kind, Command>) {
          request.body = CommandRequest{raft::Bytes(std::move(encoded))};
        } else {
          request.body.emplace<Kind>(body);
        }
      },
      call.body);
}

// The member replaces a waiting request by one with the same ID.
void Client::OnEvent(const CancelRead& event, ClientEffects* effects) {
  const auto found = calls_.find(event.call);
  if (found == calls_.end()) return;
  const Call& call = found->second;
  if (const auto* command = std::get_if<Command>(&call.body)) {
    if (command->sequence != Sequence()) return;
    return GiveUp(event.call, Error::kUnavailable, "", effects);
  }
  const LaneState& lane = LaneAs(call.lane);
  ReadRequest read = std::get<ReadRequest>(call.body);
  auto* changes = std::get_if<Changes>(&read.operation);
  if (changes != nullptr && changes->wait > raft::Duration(0) &&
      call.request != 0) {
    changes->wait = raft::Duration(0);
    effects->push_back(SendRequest{
        lane.route.link(),
        {call.request, std::move(read),
         lane.detour.has_value() ? lane.detour->term : raft::Term()}});
  }
  GiveUp(event.call, Error::kUnavailable, "", effects);
}

void Client::Emit(LaneState* lane, Asker asker,
                  decltype(ClientRequest::body) body, ClientEffects* effects) {
  BeginRequest(lane, asker, raft::Duration(0), /*command_bytes=*/0, effects)
      .body = std::move(body);
}

ClientRequest& Client::BeginRequest(LaneState* lane, Asker asker,
                                    raft::Duration waits, int64_t command_bytes,
                                    ClientEffects* effects) {
  const uint64_t request = ++last_request_;
  const ByteWindow::Mark mark = lane->bytes.OnRequest(command_bytes, now_);
  // A keep-alive bypasses the member's queues, so it also counts under load.
  const bool probes = waits == raft::Duration(0) &&
                      (lane->outstanding.size() == lane->patient ||
                       std::holds_alternative<KeepAliveAttempt>(asker));
  lane->outstanding.try_emplace(lane->outstanding.end(), request,
                                Outstanding{asker, now_, waits, probes, mark});
  if (options_.is_program) {
    lane->awaited.emplace(now_ + waits, request);
    if (waits > raft::Duration(0)) ++lane->patient;
  }
  auto& send = std::get<SendRequest>(effects->emplace_back(
      std::in_place_type<SendRequest>, DefaultInPlace<SendRequest>()));
  send.link = lane->route.link();
  send.request.id = request;
  if (lane->detour.has_value()) send.request.forward_term = lane->detour->term;
  return send.request;
}

raft::Duration Client::PatienceOf(const ReadRequest* read) {
  if (read == nullptr) return raft::Duration(0);
  const ReadOperation& operation = read->operation;
  // It writes the whole state first.
  if (std::holds_alternative<Backup>(operation)) return kBackupWaitMax;
  if (const auto* due = std::get_if<DueActors>(&operation)) {
    return std::min(due->wait, kChangesWaitMax);
  }
  const auto* changes = std::get_if<Changes>(&operation);
  return changes != nullptr ? std::min(changes->wait, kChangesWaitMax)
                            : raft::Duration(0);
}

bool Client::MaybeDone(CallId call) const {
  const auto found = calls_.find(call);
  return found != calls_.end() &&
         (found->second.maybe_done || found->second.request != 0);
}

}  // namespace raregistry::registry

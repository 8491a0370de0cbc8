#include "registry/client/client.h"

#include <algorithm>
#include <type_traits>

#include "raft/base/check.h"
#include "raft/base/digest.h"
#include "registry/client/in_place.h"
#include "registry/client/trouble_text.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

// "Not now" or "not here": worth another attempt before the deadline.
bool Retryable(Error error) {
  return error == Error::kNotLeader || error == Error::kUnavailable ||
         error == Error::kOutcomeUnknown;
}

// A member that is paused takes the connection and says nothing. With a short
// lease there must be time left for another one: a third of it passes before a
// keep-alive is due, and a third until a silent link is given up.
raft::Duration DialTimeout(const ClientOptions& options) {
  const bool has_session = options.open_session || options.is_program;
  if (!has_session || options.session_ttl == raft::Duration(0)) {
    return options.dial_timeout;
  }
  const int64_t share = std::max<int64_t>(options.session_ttl.value() / 6, 1);
  return std::min(options.dial_timeout, raft::Duration(share));
}

ClientRoute MakeRoute(const ClientOptions& options, uint64_t lane) {
  const raft::Duration check = options.leader_check.value_or(raft::Duration(0));
  return ClientRoute({.endpoints = options.endpoints,
                      .seed = raft::Mix(options.seed, lane),
                      .backoff_min = options.backoff_min,
                      .backoff_max = options.backoff_max,
                      .dial_timeout = DialTimeout(options),
                      .spare_after = raft::Duration(check.value() / 2)});
}

}  // namespace

Client::Client(ClientOptions options, raft::Time now)
    : options_(std::move(options)),
      now_(now),
      check_(options_),
      vote_(options_) {
  CHECK_GT(options_.in_flight_max, 0u);
  CHECK_LT(options_.in_flight_max, kReplyWindow);
  CHECK_GT(options_.attempt_timeout.value(), 0);
  CHECK_GT(options_.dial_timeout.value(), 0);
  CHECK_GE(options_.session_ttl.value(), 0);
  CHECK_GT(options_.keep_alives, 0u);
  const auto add_lane = [this](Lane role, uint32_t window) {
    lanes_.push_back({.role = role,
                      .route = MakeRoute(options_, static_cast<uint64_t>(role)),
                      .window = window});
  };
  add_lane(Lane::kCommand, options_.in_flight_max);
  add_lane(Lane::kRead, options_.in_flight_max);
  // What waits for changes costs the member nothing, and the link neither.
  add_lane(Lane::kWatch,
           options_.is_program ? options_.in_flight_max : UINT32_MAX);
  if (options_.is_program) add_lane(Lane::kGrace, 0);
  SessionState session{.nonce = options_.nonce,
                       .grace = options_.grace,
                       .ttl = options_.session_ttl,
                       .reopen = options_.reopen};
  if (options_.open_session) {
    CHECK(!options_.is_program);
    CHECK_GE(options_.nonce.size(), kNonceBytesMin);
    CHECK_LE(options_.nonce.size(), kNonceBytesMax - 8);
    session.phase = SessionPhase::kWanted;
  } else {
    session.refusal = {Error::kInvalid, "this client has no session"};
  }
  sessions_.push_back(std::move(session));
}

void Client::Step(const ClientEvent& event, ClientEffects* effects) {
  Step(ClientEvent(event), effects);
}

void Client::Step(ClientEvent&& event, ClientEffects* effects) {
  std::visit([&](auto& e) { OnEvent(std::move(e), effects); }, event);
  Pump(effects);
}

void Client::Step(StartCall&& event, ClientEffects* effects) {
  OnEvent(std::move(event), effects);
  Pump(effects);
}

void Client::Step(ResponseReceived&& event, ClientEffects* effects) {
  OnEvent(std::move(event), effects);
  Pump(effects);
}

// ---------------------------------------------------------------- events

void Client::OnEvent(const raft::Tick& event, ClientEffects* effects) {
  now_ = std::max(now_, event.now);
  UnparkDue(effects);
  ExpireCalls(effects);
  ExpireLinks(effects);
  if (closed_) return;
  check_.OnTick(LeaderLink(), &last_link_, &last_request_, effects);
  if (survey_.NextDeadline() <= now_) ContinueSurvey(effects);
}

void Client::OnEvent(const LinkOpened& event, ClientEffects* effects) {
  vote_.OnOpened(now_, event, effects);
  for (LaneState& one : lanes_) one.route.PreferSpare(event.link);
  LaneState* lane = LaneOf(event.link);
  if (lane == nullptr) return OnProbeOpened(event, effects);
  lane->route.OnOpened(now_);
  if (!BelongsToCluster(lane, event.founding, effects)) {
    trouble_ = TroubleWith(lane->route.address(),
                           {.wrong = WrongAddress::kOtherCluster});
    return DropLink(lane, {}, effects);
  }
  lane->last_answer = now_;
  lane->answered = false;
  lane->version = event.version;
  lane->ids = {event.cluster, event.founding};
  if (lane->role == Lane::kCommand) KeepAliveSoon();
  if (IsGraceLane(*lane)) {
    for (const SessionState& session : sessions_) TellGrace(session, effects);
  }
  SurveyAfterOpening(lane);
}

void Client::OnEvent(const LinkClosed& event, ClientEffects* effects) {
  TakeProbe(event.link);
  check_.OnClosed(LeaderLink(), event.link, effects);
  survey_.OnClosed(event);
  vote_.OnClosed(now_, event);
  for (LaneState& one : lanes_) one.route.OnSpareClosed(event.link);
  LaneState* lane = LaneOf(event.link);
  if (lane == nullptr) return;
  trouble_ = TroubleWith(lane->route.address(), event);
  if (event.wrong == WrongAddress::kFull) full_ = trouble_;
  const std::string hint = lane->leave.has_value() ? lane->leave->hint : "";
  lane->leave.reset();
  if (hint.empty()) {
    // A link that worked until it was closed says nothing about the path.
    if (!lane->known) lane->route.NoteUnreachable(lane->route.address());
    lane->route.OnLost(now_, /*dead=*/true);
  } else {
    lane->route.OnHint(now_, hint);
  }
  lane->failed = true;
  NarrowWindow(lane);
  if (IsGraceLane(*lane)) OnGraceLinkClosed();
  CutOffAttempts(lane, effects);
}

void Client::OnEvent(ResponseReceived&& event, ClientEffects* effects) {
  LaneState* lane = LaneOf(event.link);
  if (lane == nullptr) {
    if (check_.Owns(event.link)) OnLeaderNamed(event, effects);
    return survey_.OnResponse(now_, event, effects);
  }
  if (auto* failure = std::get_if<Failure>(&event.response.body);
      failure != nullptr &&
      (options_.is_program || options_.appends_shortage)) {
    AppendShortage(failure->short_of, &failure->detail);
  }
  const bool download = std::exchange(lane->receiving_since, {}).has_value();
  const auto it = lane->outstanding.find(event.response.id);
  if (it == lane->outstanding.end()) return;
  Outstanding attempt = it->second;
  if (download) attempt.probes = false;  // Its time is no distance.
  lane->outstanding.erase(it);
  if (options_.is_program) {
    lane->awaited.erase({attempt.sent + attempt.waits, event.response.id});
    if (attempt.waits > raft::Duration(0)) --lane->patient;
  }
  lane->last_answer = now_;
  if (IsGraceLane(*lane)) {
    return OnGraceResponse(attempt, event.response, effects);
  }
  if (attempt.mark.in_flight > 0) MeasureLink(lane, attempt, event.response);
  if (ForgotSecret(lane, event.response)) {
    // Asked again over a link that says the secret anew.
    const Failure again{.error = Error::kUnavailable,
                        .detail = std::string(kWrongSecret)};
    return OnResponse(lane, attempt, {event.response.id, again}, effects);
  }
  OnResponse(lane, attempt, std::move(event.response), effects);
}

void Client::OnResponse(LaneState* lane, const Outstanding& attempt,
                        ClientResponse&& response, ClientEffects* effects) {
  const auto* failure = std::get_if<Failure>(&response.body);
  if (IsTooEarly(attempt, response)) {
    lane->route.OnAnswered();
    lane->answered = true;
    return Park(*lane, std::get<CallId>(attempt.asker), *failure);
  }
  if (failure != nullptr && Retryable(failure->error)) {
    OnRefusal(lane, *failure, response.forward_term);
  } else if (!std::holds_alternative<StatusReply>(response.body)) {
    // A follower that serves a read does not end the search for the leader.
    if (!options_.is_program || lane->role != Lane::kCommand ||
        !lane->leave.has_value() ||
        !std::holds_alternative<ReadReply>(response.body)) {
      lane->route.OnAnswered();
    }
    // The client sends these two by itself on any link: see NarrowWindow.
    lane->answered |=
        !std::holds_alternative<KeepAliveAttempt>(attempt.asker) &&
        !std::holds_alternative<MembersAttempt>(attempt.asker);
    if (attempt.probes) MeasureRoundTrip(attempt);
    if (lane->window != UINT32_MAX) {
      lane->window = std::min(lane->window + 1, WindowMax(*lane));
    }
  }
  if (failure == nullptr) cluster_heard_ = now_;
  if (const auto* call = std::get_if<CallId>(&attempt.asker)) {
    OnCallResponse(lane, *call, std::move(response), effects);
  } else if (const auto* alive =
                 std::get_if<KeepAliveAttempt>(&attempt.asker)) {
    OnKeepAliveResponse(*alive, attempt.sent, response, effects);
  } else if (std::holds_alternative<MembersAttempt>(attempt.asker)) {
    OnMembers(response);
  } else {
    OnOpenResponse(std::get<OpenAttempt>(attempt.asker), response, effects);
  }
}

bool Client::IsTooEarly(const Outstanding& attempt,
                        const ClientResponse& response) const {
  const auto* failure = std::get_if<Failure>(&response.body);
  const auto* id = std::get_if<CallId>(&attempt.asker);
  if (failure == nullptr || id == nullptr) return false;
  const bool limited = failure->detail.starts_with(kTooManyRequests) ||
                       failure->detail.starts_with(kTooManyWatches);
  const bool told = failure->error == Error::kUnavailable &&
                    (limited || failure->detail.starts_with(kNeedsVersion));
  if (!told) return false;
  const auto call = calls_.find(*id);
  if (call == calls_.end() || call->second.request != response.id) return false;
  return limited || std::holds_alternative<Command>(call->second.body);
}

// It is asked again later, and until then nothing waits for it. Else
// (simulate --seed=8001335 --profile=storm at c2af12d):
//   members are upgraded; a client asks for a lock, which the cluster does not
//   know yet; the refusals end its link, and the next one takes a call at a
//   time that is the lock, again and again; nothing else of the client is ever
//   asked
void Client::Park(const LaneState& lane, CallId id, const Failure& failure) {
  Call& call = calls_.at(id);
  call.request = 0;
  call.parked_until = now_ + options_.backoff_max;
  parked_.emplace(call.parked_until, id);
  // Retries would only make the program's watches take turns, unnoticed.
  const std::string& why = failure.detail;
  if (why.starts_with(kTooManyWatches)) call.fails_with = why;
  refusal_ = trouble_ =
      lane.route.address() + " answered unavailable (" + why + ")";
}

void Client::UnparkDue(ClientEffects* effects) {
  while (!parked_.empty() && parked_.begin()->first <= now_) {
    const CallId id = parked_.begin()->second;
    parked_.erase(parked_.begin());
    calls_.at(id).parked_until = raft::Time::Never();
    const std::string why = calls_.at(id).fails_with;
    why.empty() ? Requeue(id, effects)
                : GiveUp(id, Error::kUnavailable, why, effects);
  }
}

void Client::OnEvent(StartCall&& event, ClientEffects* effects) {
  const auto to_body = []<typename Kind>(Kind& body) -> Body {
    if constexpr (std::is_same_v<Kind, Operation>) {
      return Body(std::in_place_type<Command>, InPlace{[&] {
                    return Command{.operation = std::move(body)};
                  }});
    } else if constexpr (std::is_same_v<Kind, ReadOperation>) {
      return Body(std::in_place_type<ReadRequest>,
                  InPlace{[&] { return ReadRequest{std::move(body)}; }});
    } else {
      return std::move(body);
    }
  };
  const size_t unfinished = calls_.size();
  const auto added = calls_.try_emplace(
      calls_.end(), event.call,
      InPlace{[&] { return Call{std::visit(to_body, event.body)}; }});
  CHECK_EQ(calls_.size(), unfinished + 1);
  Call& call = added->second;
  if (options_.read_identities) {
    if (auto* read = std::get_if<ReadRequest>(&call.body)) {
      read->identities = true;
    }
  }
  call.lane = LaneFor(call.body);
  call.session = event.session;
  call.extendable = event.extendable;
  CHECK_LT(event.session, sessions_.size());
  call.deadline =
      event.deadline.value_or(now_ + options_.deadline +
                              PatienceOf(std::get_if<ReadRequest>(&call.body)));
  // Its account may have got the right since, or room for another session.
  SessionState& session = sessions_[call.session];
  if (session.phase == SessionPhase::kNone &&
      (session.refusal.error == Error::kPermissionDenied ||
       session.refusal.detail.find(kTooManySessions) != std::string::npos)) {
    session.phase = SessionPhase::kWanted;
  }
  if (Failure refusal = RefusalOf(&call); refusal.error != Error::kOk) {
    calls_.erase(added);
    effects->push_back(CallDone{event.call, std::move(refusal)});
    return;
  }
  deadlines_.insert(deadlines_.end(), {call.deadline, event.call});
  Enqueue(event.call, call);
}

void Client::OnEvent(const CloseClient&, ClientEffects* effects) {
  closed_ = true;
  check_.Close(effects);
  survey_.EndRound(effects);
  vote_.Close(effects);
  while (!calls_.empty()) {
    GiveUp(calls_.begin()->first, Error::kUnavailable, "the client was closed",
           effects);
  }
  for (LaneState& lane : lanes_) {
    if (lane.route.link() == LinkId()) continue;
    effects->push_back(CloseLink{lane.route.link()});
    lane.route.OnLost(now_, /*dead=*/false);
    for (const LinkId spare : lane.route.TakeUselessSpares()) {
      effects->push_back(CloseLink{spare});
    }
    lane.outstanding.clear();
    lane.awaited.clear();
    lane.patient = 0;
    lane.leave.reset();
    EndDetour(&lane, effects);
  }
}

// ----------------------------------------------------------------- calls

Failure Client::RefusalOf(Call* call) const {
  if (closed_) return {Error::kUnavailable, "the client was closed"};
  if (call->deadline <= now_) {
    return {Error::kUnavailable, "the deadline had passed at the start"};
  }
  if (auto* command = std::get_if<Command>(&call->body)) {
    if (Failure refusal = CommandRefusalOf(command, sessions_[call->session]);
        refusal.error != Error::kOk) {
      return refusal;
    }
  } else if (const auto* read = std::get_if<ReadRequest>(&call->body)) {
    std::string detail;
    const Error error = ValidateRead(read->operation, &detail);
    if (error != Error::kOk) return {error, detail};
  }
  if (waiting() >= options_.waiting_max) {
    return {Error::kUnavailable, "too many calls wait in this client"};
  }
  return {Error::kOk};
}

Failure Client::CommandRefusalOf(Command* command,
                                 const SessionState& session) const {
  if (IsSessionless(command->operation)) {
    return {Error::kInvalid, "not a client's operation"};
  }
  if (session.phase == SessionPhase::kNone) return session.refusal;
  // Placeholders stand for the numbers that the command gets when it is sent.
  command->session = SessionId(1);
  command->sequence = Sequence(1);
  std::string detail;
  const Error error = ValidateCommand(*command, &detail);
  command->session = SessionId();
  command->sequence = Sequence();
  return {error, detail};
}

template <typename Request, typename Reply>
static bool Match(const auto& body, const CallResult& result) {
  return std::holds_alternative<Request>(body) &&
         std::holds_alternative<Reply>(result);
}

bool Client::Fits(const Body& body, const CallResult& result) {
  return std::holds_alternative<Failure>(result) ||
         Match<Command, CommandReply>(body, result) ||
         Match<ReadRequest, ReadReply>(body, result) ||
         Match<TransferRequest, TransferReply>(body, result) ||
         Match<ChangeMembersRequest, ChangeMembersReply>(body, result) ||
         Match<KeepAliveRequest, KeepAliveReply>(body, result) ||
         Match<StatusRequest, StatusReply>(body, result);
}

void Client::OnCallResponse(LaneState* lane, CallId id,
                            ClientResponse&& response, ClientEffects* effects) {
  const auto it = calls_.find(id);
  // A call that gave up, and perhaps another one under its id.
  if (it == calls_.end() || it->second.request != response.id) return;
  Call& call = it->second;
  call.request = 0;
  const Error error = ErrorOf(response.body);
  const auto* command = std::get_if<Command>(&call.body);

  if (!Fits(call.body, response.body)) {
    // The reply type does not match the request; the outcome is unknown.
    trouble_ = lane->route.address() + " gave an answer to another question";
    call.maybe_done = true;
    Requeue(id, effects);
    DropLink(lane, {}, effects);
    return;
  }
  if (std::holds_alternative<Failure>(response.body) && Retryable(error)) {
    if (error == Error::kOutcomeUnknown) call.maybe_done = true;
    Requeue(id, effects);
    return;
  }
  lane->silences = 0;
  if (command == nullptr) {
    Finish(id, std::move(response.body), effects);
    return;
  }
  const SessionId session = command->session;
  if (error == Error::kCompacted) {
    // Its answer is forgotten, so it had one.
    call.maybe_done = true;
    GiveUp(id, error, "the answer is forgotten", effects);
  } else if (IsEndOfOwnSession(call) &&
             (error == Error::kOk || error == Error::kSessionExpired)) {
    // Expired: what it was for has happened, by an earlier attempt or without.
    Finish(id, std::move(response.body), effects);
    OnSessionEnded(session, effects);
  } else if (const auto* failure = std::get_if<Failure>(&response.body);
             failure != nullptr && call.maybe_done) {
    // Refused before the log; an earlier attempt may be in it.
    GiveUp(id, error, DetailOfRepeat(*failure), effects);
  } else if (error != Error::kSessionExpired) {
    Finish(id, std::move(response.body), effects);
  } else {
    // An earlier attempt may have been applied while the session lived.
    GiveUp(id, error, "the session is no more", effects);
    OnSessionExpired(session, effects);
  }
}

void Client::Requeue(CallId id, ClientEffects* effects) {
  Call& call = calls_.at(id);
  const auto* command = std::get_if<Command>(&call.body);
  if (command != nullptr && command->session != sessions_[call.session].id) {
    GiveUp(id, Error::kSessionExpired, "the session is no more", effects);
    return;
  }
  if (IsAboutCluster(call.body) && call.maybe_done) {
    GiveUp(id, Error::kOutcomeUnknown, trouble_, effects);
    return;
  }
  Enqueue(id, call);
}

void Client::Enqueue(CallId id, const Call& call) {
  if (const auto* command = std::get_if<Command>(&call.body)) {
    const bool fresh = command->sequence == Sequence();
    sessions_[call.session].commands.emplace(
        fresh ? Sequence(UINT64_MAX) : command->sequence, id);
  } else {
    LaneAs(call.lane).others.insert(id);
  }
}

void Client::Dequeue(CallId id, const Call& call) {
  if (const auto* command = std::get_if<Command>(&call.body)) {
    const bool fresh = command->sequence == Sequence();
    sessions_[call.session].commands.erase(
        {fresh ? Sequence(UINT64_MAX) : command->sequence, id});
  } else {
    LaneAs(call.lane).others.erase(id);
  }
}

void Client::Finish(CallId id, CallResult&& result, ClientEffects* effects) {
  const auto it = calls_.find(id);
  CHECK(it != calls_.end());
  if (!std::holds_alternative<Failure>(result)) {
    refusal_.clear();
    full_.clear();
  }
  const Call& call = it->second;
  Dequeue(id, call);
  if (const auto* command = std::get_if<Command>(&call.body)) {
    // Answered to the caller, if only by "unknown": the low-water mark may
    // pass it. A copy that arrives after the mark did is refused as compacted,
    // so that nothing happens long after the caller was told.
    SessionState& session = sessions_[call.session];
    if (command->sequence != Sequence() && command->session == session.id) {
      session.unanswered.erase(command->sequence);
    }
  }
  deadlines_.erase({call.deadline, id});
  parked_.erase({call.parked_until, id});
  calls_.erase(it);
  const auto done = [&] { return CallDone{id, std::move(result)}; };
  effects->emplace_back(std::in_place_type<CallDone>, InPlace{done});
}

void Client::GiveUp(CallId id, Error error, std::string detail,
                    ClientEffects* effects) {
  const Call& call = calls_.at(id);
  const bool changes =
      std::holds_alternative<Command>(call.body) || IsAboutCluster(call.body);
  if (changes && (call.maybe_done || call.request != 0)) {
    error = Error::kOutcomeUnknown;
  }
  Finish(id, Failure{error, std::move(detail)}, effects);
}

void Client::ExpireCalls(ClientEffects* effects) {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now_) {
    const CallId id = deadlines_.begin()->second;
    Call& call = calls_.at(id);
    const LaneState& lane = LaneAs(call.lane);
    const bool breaks = call.extendable && call.breaks == kBreaksMax;
    if (call.extendable && !breaks && now_ < lane.advancing_until &&
        call.parked_until == raft::Time::Never()) {
      deadlines_.erase(deadlines_.begin());
      call.deadline = lane.advancing_until;
      deadlines_.emplace(call.deadline, id);
      continue;
    }
    std::string detail = "no answer before the deadline";
    if (breaks) detail += kResponseBreaks;
    if (const std::string more = trouble(); !more.empty()) {
      detail += "; " + more;
    }
    GiveUp(id, Error::kUnavailable, std::move(detail), effects);
  }
}

std::string Client::trouble() const {
  std::string text = trouble_.empty() ? "" : "last seen: " + trouble_;
  // A member that answers knows more than a dead one that does not.
  if (!refusal_.empty() && refusal_ != trouble_) {
    text += "; before that: " + refusal_;
  }
  if (!full_.empty() && full_ != trouble_) text += "; " + full_;
  if (!vote_.trouble().empty() &&
      (refusal_.empty() || vote_.holds_requests())) {
    text += (text.empty() ? "last seen: " : "; ") + vote_.trouble();
  }
  return text;
}

size_t Client::waiting() const {
  size_t sum = parked_.size();
  for (const SessionState& session : sessions_) sum += session.commands.size();
  for (const LaneState& lane : lanes_) sum += lane.others.size();
  return sum;
}

size_t Client::entries() const {
  size_t entries = calls_.size() + deadlines_.size() + parked_.size();
  for (const SessionState& session : sessions_) {
    entries += session.unanswered.size() + session.commands.size();
  }
  for (const LaneState& lane : lanes_) {
    entries +=
        lane.outstanding.size() + lane.awaited.size() + lane.others.size();
  }
  return entries;
}

raft::Time Client::NextDeadline() const {
  if (closed_) return raft::Time::Never();
  raft::Time next = std::min({MembersDue(), check_.NextDeadline(LeaderLink()),
                              survey_.NextDeadline()});
  if (vote_.active()) next = std::min(next, vote_.NextDeadline(WantsAnyLink()));
  for (const SessionState& session : sessions_) {
    next = std::min(next, KeepAliveDue(session));
  }
  if (!deadlines_.empty()) next = std::min(next, deadlines_.begin()->first);
  if (!parked_.empty()) next = std::min(next, parked_.begin()->first);
  for (const LaneState& lane : lanes_) {
    next = std::min(next, lane.route.NextDeadline(now_, Wanted(lane)));
    next = std::min(next, SilenceLimit(lane));
    if (lane.leave.has_value()) next = std::min(next, lane.leave->until);
    if (lane.detour.has_value()) next = std::min(next, lane.detour->probe_at);
    next = std::min(next, IdleUntil(lane));
  }
  return next;
}

}  // namespace raregistry::registry

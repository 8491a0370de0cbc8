#include "net/http/connections.h"

#include <algorithm>
#include <ctime>
#include <optional>

#include "net/runtime/event_loop.h"

namespace raregistry::net {
namespace {

using registry::ConnectionId;
using registry::HttpResponse;

// From the first byte of a request to the end of its header, and from there to
// the end of its body.
constexpr raft::Duration kHeaderTimeout = raft::Millis(10'000);
constexpr raft::Duration kBodyTimeout = raft::Millis(30'000);
// Longer than load balancers keep an idle connection.
constexpr raft::Duration kIdleTimeout = raft::Millis(75'000);
// How many times per request unread input may postpone a deadline by a second.
constexpr uint8_t kPostponementsMax = 60;
constexpr int kSparedMax = 16;  // for each new connection, to bound its cost
// How long a closing connection waits for the client to close its side.
constexpr raft::Duration kLinger = raft::Millis(2'000);
// A client with this much unread output gets no more until it has read it.
constexpr size_t kUnreadMax = 64 << 10;
constexpr raft::Duration kUnreadPause = raft::Millis(20);
// Unfinished requests with a body that is longer than a value. Any client can
// begin one.
constexpr size_t kLongBodiesMax = 128;
constexpr char kTooManyLongBodies[] = "too many long messages are under way";
// So much output is not worth tracking.
constexpr size_t kSmallOutputBytes = 4 << 10;
constexpr raft::Duration kRefreshOutputsEvery = raft::Millis(1);

}  // namespace

HttpConnections::HttpConnections(TcpTransport* transport, Handler* handler,
                                 HttpMeter* meter, std::string node,
                                 const FrontIds* ids, size_t connections_max)
    : transport_(transport),
      handler_(handler),
      meter_(meter),
      node_(std::move(node)),
      ids_(ids),
      places_(connections_max),
      long_bodies_(registry::ClientShares::LimitForLoneClient(kLongBodiesMax)) {
}

HttpConnections::Connection* HttpConnections::Find(ConnectionId id) {
  const auto found = connections_.find(id);
  return found == connections_.end() ? nullptr : &found->second;
}

HttpConnections::Connection* HttpConnections::Find(RequestId id) {
  const auto found = unfinished_.find(id);
  return found == unfinished_.end() ? nullptr : Find(found->second);
}

// ------------------------------------------------------------------- time

void HttpConnections::SetDeadline(Connection* connection, raft::Time at) {
  deadlines_.erase({connection->deadline, connection->id});
  connection->deadline = at;
  if (at != raft::Time::Never()) deadlines_.emplace(at, connection->id);
}

raft::Time HttpConnections::NextDeadline() const {
  if (!resumed_.empty()) return raft::Time();
  return deadlines_.empty() ? raft::Time::Never() : deadlines_.begin()->first;
}

void HttpConnections::OnTime(raft::Time now) {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    Connection* connection = Find(deadlines_.begin()->second);
    SetDeadline(connection, raft::Time::Never());
    OnDeadline(connection, now);
  }
}

// A client is not late if its input waits behind that of other clients.
bool HttpConnections::PostponeIfUnread(Connection* connection, raft::Time now) {
  if (connection->postponements == kPostponementsMax ||
      !transport_->HasInput(connection->id)) {
    return false;
  }
  ++connection->postponements;
  SetDeadline(connection, now + raft::Millis(1'000));
  return true;
}

void HttpConnections::OnDeadline(Connection* connection, raft::Time now) {
  // A long response takes as long as its reader needs. The kernel ends the
  // connection if the reader stops (TcpOptions::unacknowledged_ms_max).
  const bool sending = transport_->Unsent(connection->id) > 0;
  if (connection->state == State::kClosing) {
    if (sending) return SetDeadline(connection, Now() + kLinger);
    if (!PostponeIfUnread(connection, now)) Remove(connection);
    return;
  }
  if (!std::exchange(connection->waits_for_reader, false)) {
    if (PostponeIfUnread(connection, now)) return;
    return sending && !connection->reader.in_request()
               ? SetDeadline(connection, Now() + kIdleTimeout)
               : Abort(connection);
  }
  if (WaitsForReader(connection)) return;
  if (connection->state == State::kEvents) {
    handler_->OnReaderCaughtUp(connection->request);
    return Shed();
  }
  SetDeadline(connection, Now() + kHeaderTimeout);
  ReadRequests(connection->id);
}

// Without this, a client that never reads would fill the node's memory. The
// kernel ends its connection after TcpOptions::unacknowledged_ms_max.
// Only OnDeadline ends the wait, because it also replaces the deadline.
bool HttpConnections::WaitsForReader(Connection* connection) {
  if (!connection->waits_for_reader &&
      transport_->Unsent(connection->id) > kUnreadMax) {
    connection->waits_for_reader = true;
    SetDeadline(connection, Now() + kUnreadPause);
  }
  return connection->waits_for_reader;
}

// ---------------------------------------------------------------- reading

void HttpConnections::OnAccepted(ConnectionId id) {
  Connection& connection = connections_[id];
  connection.id = id;
  connection.who = transport_->WhoIs(id);
  connection.claim.client = PayerOf("", connection.who.host);
  SetDeadline(&connection, Now() + kHeaderTimeout);
  Charge(&connection);
  places_.Take(id, connection.who.host);
  // Connections with unread input have just been active, so they close last.
  for (int i = 0; i < kSparedMax && places_.full(); ++i) {
    const auto oldest = places_.ChooseConnectionToClose();
    if (!oldest.has_value() || !transport_->HasInput(*oldest)) break;
    places_.Idle(*oldest, Now());
  }
  places_.Idle(id, Now());
  if (!places_.full()) return;
  const std::optional<ConnectionId> leaves = places_.ChooseConnectionToClose();
  if (leaves.has_value() && *leaves != id) Abort(Find(*leaves));
}

void HttpConnections::OnBytes(ConnectionId id, std::string_view bytes) {
  Connection* connection = Find(id);
  // A stream is the last response of its connection.
  if (connection == nullptr || (connection->state != State::kReading &&
                                connection->state != State::kServing)) {
    return;
  }
  const bool was_in_request = connection->reader.in_request();
  connection->reader.Feed(bytes);
  if (!connection->reader.in_request()) return;  // only empty lines
  places_.Busy(id);
  if (connection->state == State::kReading && !connection->waits_for_reader) {
    if (!was_in_request) SetDeadline(connection, Now() + kHeaderTimeout);
    return ReadRequests(id);
  }
  // Only a limited number of requests may queue behind the current one.
  if (connection->reader.buffered() > kHttpHeaderBytesMax + kHttpBodyBytesMax) {
    return Abort(connection);
  }
  Charge(connection);
}

// The client may still read (RFC 9112, section 9.6), or it may be dead. Only a
// write can tell, so its place goes to another client if one needs it.
void HttpConnections::OnEnded(ConnectionId id) {
  Connection* connection = Find(id);
  if (connection == nullptr) return;
  connection->input_ended = true;
  places_.Idle(id, Now());
  if (connection->state == State::kReading) return ReadRequests(id);
  if (connection->state != State::kClosing) {
    handler_->OnHalfClose(connection->request);
  }
}

void HttpConnections::OnTurnEnd() {
  for (const ConnectionId id : std::exchange(resumed_, {})) ReadRequests(id);
  Shed();
}

void HttpConnections::ReadRequests(ConnectionId id) {
  while (true) {
    Connection* connection = Find(id);
    if (connection == nullptr || connection->state != State::kReading) return;
    RequestReader& reader = connection->reader;
    if (reader.buffered() > 0 && WaitsForReader(connection)) return;
    const bool was_in_body = reader.in_body();
    ReceivedRequest received;
    switch (reader.Next(&received)) {
      case RequestReader::Result::kNeedMore:
        return AwaitRestOfRequest(connection, was_in_body);
      case RequestReader::Result::kRefused:
        meter_->OnUnread(connection->who.host, reader.refusal());
        return RefuseAndClose(connection, reader.refusal());
      case RequestReader::Result::kRequest:
        received.CompareSource([&] { return transport_->SourceOf(id); });
        Serve(connection, received);
    }
  }
}

void HttpConnections::AwaitRestOfRequest(Connection* connection,
                                         bool was_in_body) {
  if (connection->input_ended) return CloseGracefully(connection);
  RequestReader& reader = connection->reader;
  if (!was_in_body && reader.in_body()) {
    SetDeadline(connection, Now() + kBodyTimeout);
  }
  if (!reader.in_request()) return;
  if (reader.in_body() && reader.input_bytes() > registry::kSmallInputBytes &&
      !std::exchange(connection->claimed_early, true)) {
    connection->claim = handler_->ClaimOf(
        reader.header(), reader.expected_body_bytes(), connection->who);
  }
  connection->long_body |= reader.body_bytes() > kHttpBodyBytesMax;
  const ConnectionId id = connection->id;
  Charge(connection);
  Shed(id);
  connection = Find(id);
  if (connection != nullptr && connection->reader.TakeContinue()) {
    transport_->Send(id, "HTTP/1.1 100 Continue\r\n\r\n");
  }
}

void HttpConnections::Serve(Connection* connection,
                            const ReceivedRequest& received) {
  const RequestId request(++requests_);
  const bool input_ended = connection->input_ended;
  connection->state = State::kServing;
  connection->request = request;
  connection->metered.counted_as.reset();
  connection->keep_alive = received.request.keep_alive;
  connection->head = received.request.method == "HEAD";
  connection->http_1_0 = received.http_1_0;
  connection->claim.kind = MemoryClaim::Kind::kExempt;
  connection->claimed_early = false;
  connection->postponements = 0;
  unfinished_.emplace(request, connection->id);
  SetDeadline(connection, raft::Time::Never());
  if (!input_ended) places_.Busy(connection->id);
  // The handler may destroy the connection.
  handler_->OnRequest(request, received, OtherSide(connection->who));
  if (input_ended && unfinished_.contains(request)) {
    handler_->OnHalfClose(request);
  }
}

// ---------------------------------------------------------------- writing

ResponseSender HttpConnections::Sender() const {
  return {.node = node_, .date = std::time(nullptr), .ids = *ids_};
}

void HttpConnections::Respond(RequestId id, const HttpResponse& response) {
  Connection* connection = Find(id);
  if (connection == nullptr) return;
  if (std::exchange(connection->hold_refused, false) &&
      registry::IsOutcomeOfRenewal(response)) {
    return RefuseAndClose(
        connection, connection->claim.Refusal(registry::kClientHoldsTooMuch));
  }
  if (response.body.size() > kSmallOutputBytes && !connection->head &&
      !connection->may_have_effect) {
    // A refusal is better than a response that breaks off.
    ChargeResults(id, response.body.size());
    if (ChooseVictim(connection->id) == connection->id.value()) {
      CountRefusal(connection, registry::kClientHoldsTooMuch);
      return RefuseAndClose(
          connection, RefusalFor(*connection, registry::kClientHoldsTooMuch));
    }
  }
  meter_->OnResponse(connection->metered, response);
  Send(connection, EncodeResponse(response, Sender(), connection->keep_alive,
                                  connection->head));
  if (!connection->keep_alive) return CloseGracefully(connection);
  FinishRequest(connection);
  connection->state = State::kReading;
  Charge(connection);
  const bool has_next = connection->reader.in_request();
  SetDeadline(connection, Now() + (has_next ? kHeaderTimeout : kIdleTimeout));
  if (has_next || connection->input_ended) resumed_.push_back(connection->id);
}

void HttpConnections::RespondAndClose(RequestId id,
                                      const HttpResponse& response) {
  if (Connection* connection = Find(id)) connection->keep_alive = false;
  Respond(id, response);
}

bool HttpConnections::HasUnsentResponse() const {
  return std::ranges::any_of(connections_, [this](const auto& entry) {
    const State state = entry.second.state;
    return state != State::kEvents && state != State::kHolding &&
           transport_->Unsent(entry.first) > 0;
  });
}

void HttpConnections::RefuseAndClose(Connection* connection,
                                     const HttpResponse& refusal) {
  Send(connection, EncodeResponse(refusal, Sender(), /*keep_alive=*/false,
                                  connection->reader.is_head()));
  CloseGracefully(connection);
}

// No client may take the end of a `hold` for success. So its last chunk never
// comes; and HTTP/1.0, which has no chunks, gets a reset.
void HttpConnections::BeginStream(const registry::BeginStream& stream) {
  Connection* connection = Find(stream.request);
  if (connection == nullptr) return;
  const HttpResponse& first = stream.first;
  const bool holds = stream.kind == registry::StreamKind::kHold;
  connection->state = holds ? State::kHolding : State::kEvents;
  if (stream.silence_max.has_value()) {
    transport_->GiveUpAfter(
        connection->id,
        static_cast<unsigned>(stream.silence_max->value() / 1'000));
  }
  if (holds && connection->http_1_0) transport_->ResetOnClose(connection->id);
  std::string bytes = EncodeStreamHead(first, Sender(), connection->chunked());
  if (!first.body.empty()) {
    bytes += connection->chunked() ? EncodeChunk(first.body) : first.body;
  }
  Send(connection, std::move(bytes));
  if (connection->reader.in_request()) connection->reader = RequestReader();
  Charge(connection);
}

bool HttpConnections::SendStreamPart(RequestId id, std::string bytes) {
  Connection* connection = Find(id);
  if (connection == nullptr) return true;
  Send(connection,
       connection->chunked() ? EncodeChunk(bytes) : std::move(bytes));
  Charge(connection);
  return connection->state != State::kEvents || !WaitsForReader(connection);
}

void HttpConnections::Send(Connection* connection, std::string bytes) {
  NoteSentOutput(connection);
  const size_t unsent = transport_->Send(connection->id, std::move(bytes));
  if (unsent <= kSmallOutputBytes) return;
  connection->output_bytes = std::max(connection->output_bytes, unsent);
  with_output_.insert(connection->id);
}

// ----------------------------------------------------------------- memory

void HttpConnections::NoteSentOutput(Connection* connection) {
  if (connection->output_bytes > 0 && transport_->Unsent(connection->id) == 0) {
    connection->output_bytes = 0;
    with_output_.erase(connection->id);
  }
}

// The transport does not report when it has sent everything.
void HttpConnections::RefreshOutputs() {
  for (auto next = with_output_.begin(); next != with_output_.end();) {
    const ConnectionId id = *next++;
    if (transport_->Unsent(id) == 0) Charge(Find(id));
  }
  refresh_outputs_at_ = Now() + kRefreshOutputsEvery;
}

registry::ConnectionUse HttpConnections::UseOf(
    const Connection& connection) const {
  using Phase = registry::ConnectionUse::Phase;
  const State state = connection.state;
  Phase phase = Phase::kServing;
  const bool reading = state == State::kReading;
  if (reading || state == State::kClosing) phase = Phase::kIdle;
  if (state == State::kHolding) phase = Phase::kHolding;
  return {.claim = connection.claim,
          .phase = phase,
          .encrypted = connection.who.encrypted,
          .arriving = reading && (connection.request == RequestId() ||
                                  connection.reader.in_request()),
          .claimed_early = connection.claimed_early,
          .may_have_effect = connection.may_have_effect,
          .input_bytes = connection.reader.input_bytes(),
          .request_bytes = connection.request_bytes,
          .result_bytes = connection.result_bytes,
          .output_bytes = connection.output_bytes};
}

void HttpConnections::Charge(Connection* connection) {
  NoteSentOutput(connection);
  const uint64_t id = connection->id.value();
  const bool revocable = memory_.Set(id, UseOf(*connection));
  if (connection->long_body) {
    long_bodies_.Set(id, {connection->claim.client, 1, revocable});
  }
}

bool HttpConnections::Admit(RequestId id, const MemoryClaim& claim,
                            const registry::HttpRequest& request) {
  Connection* connection = Find(id);
  if (connection == nullptr) return false;
  connection->claim = claim;
  connection->request_bytes = request.target.size() + request.body.size();
  Charge(connection);
  Shed(connection->id);
  return unfinished_.contains(id);
}

bool HttpConnections::HasRoomForHold(RequestId id, const MemoryClaim& claim,
                                     const registry::HttpRequest& request) {
  Connection* connection = Find(id);
  connection->claim = claim;
  connection->request_bytes = request.target.size() + request.body.size();
  Charge(connection);
  if (ChooseVictim(connection->id) != connection->id.value()) return true;
  CountRefusal(connection, registry::kClientHoldsTooMuch);
  connection->hold_refused = true;
  return false;
}

bool HttpConnections::AdmitWait(RequestId id) {
  Connection* connection = Find(id);
  if (connection == nullptr ||
      connection->claim.kind != MemoryClaim::Kind::kExempt) {
    return true;
  }
  registry::ConnectionUse waiting = UseOf(*connection);
  waiting.claim.kind = MemoryClaim::Kind::kOther;
  waiting.may_have_effect = false;
  memory_.Set(connection->id.value(), waiting);
  const bool admitted = ChooseVictim(connection->id) != connection->id.value();
  if (admitted) connection->claim = waiting.claim;
  if (!admitted) CountRefusal(connection, registry::kClientHoldsTooMuch);
  Charge(connection);
  return admitted;
}

void HttpConnections::ChargeResults(RequestId id, size_t bytes) {
  Connection* connection = Find(id);
  if (connection == nullptr || connection->result_bytes == bytes) return;
  connection->result_bytes = bytes;
  Charge(connection);
}

void HttpConnections::BeginCall(RequestId id, bool may_have_effect) {
  Connection* connection = Find(id);
  if (connection == nullptr) return;
  connection->in_call = true;
  if (may_have_effect && !std::exchange(connection->may_have_effect, true)) {
    Charge(connection);
  }
}

void HttpConnections::EndCall(RequestId id) {
  if (Connection* connection = Find(id)) {
    connection->in_call = false;
  } else {
    memory_.EndOrphan(id.value());
  }
}

bool HttpConnections::IsBehind(RequestId id) {
  const Connection* connection = Find(id);
  return connection != nullptr && connection->waits_for_reader;
}

HttpConnections::MemoryFigures HttpConnections::MeasureMemory() {
  RefreshOutputs();
  return {memory_.total(), memory_.limit(), refusals_};
}

std::optional<uint64_t> HttpConnections::ChooseVictim(ConnectionId newcomer) {
  const std::optional<uint64_t> victim = memory_.ChooseVictim(newcomer.value());
  if (!victim.has_value()) return victim;
  // The kernel may take this turn's output at once, such as one event for a
  // thousand subscribers.
  transport_->Flush();
  if (Now() < refresh_outputs_at_) return victim;
  RefreshOutputs();
  return memory_.ChooseVictim(newcomer.value());
}

void HttpConnections::Shed(ConnectionId newcomer) {
  if (std::exchange(shedding_, true)) return;
  while (const auto victim = long_bodies_.ChooseVictim(newcomer.value())) {
    Revoke(Find(ConnectionId(*victim)), kTooManyLongBodies);
  }
  while (const auto victim = ChooseVictim(newcomer)) {
    Revoke(Find(ConnectionId(*victim)), registry::kClientHoldsTooMuch);
  }
  if (memory_.ChooseIdle().has_value()) transport_->Flush();
  while (const auto idle = memory_.ChooseIdle()) {
    ++refusals_;
    Abort(Find(ConnectionId(*idle)));
  }
  shedding_ = false;
}

void HttpConnections::Revoke(Connection* connection, std::string_view why) {
  if (connection->output_bytes > 0 && transport_->Unsent(connection->id) == 0) {
    return Charge(connection);  // Its client has just read the output.
  }
  CountRefusal(connection, why);
  transport_->Wake();  // Deadlines change, possibly outside a turn.
  if (connection->output_bytes > 0 || connection->may_have_effect) {
    return Abort(connection);
  }
  if (connection->state == State::kReading) {
    return RefuseAndClose(connection, RefusalFor(*connection, why));
  }
  const RequestId request = connection->request;
  if (connection->state == State::kServing) {
    RespondAndClose(request, RefusalFor(*connection, why));
  } else {
    handler_->OnStreamRefused(request, std::string(why));
    EndStream(request);
  }
  handler_->OnConnectionLost(request);
}

// ---------------------------------------------------------------- closing

void HttpConnections::EndStream(RequestId id) {
  Connection* connection = Find(id);
  if (connection == nullptr) return;
  if (connection->state == State::kHolding) return Remove(connection);
  CloseGracefully(connection);
}

void HttpConnections::Drop(RequestId id) {
  if (Connection* connection = Find(id)) Remove(connection);
}

void HttpConnections::AbortRequests(
    const std::function<bool(const OtherSide&)>& refuses) {
  std::vector<RequestId> refused;
  for (const auto& [request, id] : unfinished_) {
    if (refuses(Find(id)->who)) refused.push_back(request);
  }
  for (const RequestId request : refused) {
    if (Connection* connection = Find(request)) Abort(connection);
  }
}

void HttpConnections::OnClosed(ConnectionId id) {
  if (Connection* connection = Find(id)) Abort(connection);
}

void HttpConnections::FinishRequest(Connection* connection) {
  unfinished_.erase(connection->request);
  if (std::exchange(connection->long_body, false)) {
    long_bodies_.Remove(connection->id.value());
  }
  if (connection->in_call) {
    memory_.AddOrphan(connection->request.value(), UseOf(*connection));
  }
  connection->may_have_effect = connection->in_call = false;
  connection->request_bytes = connection->result_bytes = 0;
  places_.Idle(connection->id, Now());
}

// In stages, as RFC 9112, section 9.6 describes: the client sees the end
// immediately, and input that it is still sending causes no reset.
void HttpConnections::CloseGracefully(Connection* connection) {
  FinishRequest(connection);
  connection->state = State::kClosing;
  connection->reader = RequestReader();
  Charge(connection);
  transport_->FinishSending(connection->id);
  SetDeadline(connection, Now() + kLinger);
}

void HttpConnections::Abort(Connection* connection) {
  const RequestId request = connection->request;
  const bool unfinished = unfinished_.contains(request);
  Remove(connection);
  if (unfinished) handler_->OnConnectionLost(request);
}

void HttpConnections::Remove(Connection* connection) {
  const ConnectionId id = connection->id;
  transport_->Close(id);
  SetDeadline(connection, raft::Time::Never());
  unfinished_.erase(connection->request);
  long_bodies_.Remove(id.value());
  with_output_.erase(id);
  if (connection->in_call) {
    memory_.AddOrphan(connection->request.value(), UseOf(*connection));
  }
  memory_.Remove(id.value());
  places_.Leave(id);
  connections_.erase(id);
}

}  // namespace raregistry::net

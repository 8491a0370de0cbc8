// Bytes in, bytes out.
#include <algorithm>
#include <initializer_list>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "raft/base/check.h"
#include "registry/replica/replica_connections.h"
#include "registry/wire/protocol_codec.h"

namespace raregistry::registry {
namespace {

// Of the protocol; see raft/wire/codec.h.
constexpr uint32_t kStateMarksVersion = 2;
constexpr uint32_t kFounderVersion = 3;
// A node that stands in for an older release refuses a long hello, as that did.
constexpr raft::Version kLongHelloVersion{4};
// Traces of older releases keep a connection whose hello is outdated.
constexpr raft::Version kFreshHelloVersion{4};

// SecretHider limits what a client sends, but then adds the names of its
// certificate. It passes the result on in one piece, so nothing is buffered.
bool IsLongHelloWithNames(std::string_view bytes) {
  if (bytes.size() <= raft::kHelloFrameBytesMax) return false;
  raft::FrameDecoder decoder;
  decoder.Feed(bytes);
  raft::Frame frame;
  raft::Hello hello;
  return decoder.Next(&frame) == raft::FrameDecoder::Result::kFrame &&
         frame.type == raft::FrameType::kHello &&
         raft::DecodeHello(frame.payload, &hello) == raft::FrameError::kNone &&
         !hello.certificates.empty();
}

}  // namespace

void ReplicaConnections::OnBytes(ConnectionId id, std::string_view bytes) {
  trace_->Bytes(id, bytes);
  auto found = connections_.find(id);
  if (found == connections_.end()) return;  // closed by us meanwhile
  raft::FrameDecoder* decoder = &found->second.decoder;
  if (!found->second.greeted && found->second.kind == Kind::kClient &&
      options_->versions.understands >= kLongHelloVersion &&
      IsLongHelloWithNames(bytes)) {
    decoder->set_frame_bytes_max(raft::kFrameBytesMax);
  }
  const size_t buffered = decoder->buffered_bytes();
  decoder->Feed(bytes);
  raft::Frame frame;
  bool ended = false;  // a frame; what is left over is another one
  while (true) {
    const raft::FrameDecoder::Result result = decoder->Next(&frame);
    if (result == raft::FrameDecoder::Result::kNeedMore) {
      const uint64_t step = options_->limits.frame_progress_bytes;
      const auto passed = [&](uint64_t unit) {
        return options_->behavior.credits_frame_progress() &&
               decoder->buffered_bytes() / unit > buffered / unit;
      };
      WaitForRest(id, &found->second, ended || passed(step));
      if (passed(std::max<uint64_t>(step / 4, 1)))
        OnFrameAdvanced(id, found->second.peer);
      return;
    }
    if (result == raft::FrameDecoder::Result::kBad) {
      if (!TellBrowser(id, &found->second, bytes)) Refuse(id, decoder->error());
      return;
    }
    ended = true;
    ++counters_.frames_in;
    OnFrame(id, &found->second, frame);
    // A frame may have been the end of its connection.
    found = connections_.find(id);
    if (found == connections_.end() || found->second.overrun) return;
    decoder = &found->second.decoder;
  }
}

// Somebody asks in HTTP. The answer says where that is understood; then the
// client hangs up, or the deadline of its hello passes.
bool ReplicaConnections::TellBrowser(ConnectionId id, Connection* connection,
                                     std::string_view bytes) {
  constexpr std::string_view kAnswer =
      "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\n"
      "Connection: close\r\nContent-Length: 85\r\n\r\n"
      "this port speaks the registry's own protocol; HTTP is where http_listen "
      "of a node is\n";
  if (connection->refused) return true;
  const bool asks = std::ranges::any_of(
      std::initializer_list<std::string_view>{"GET /", "HEAD /", "PUT /",
                                              "POST /", "DELETE /"},
      [bytes](std::string_view method) { return bytes.starts_with(method); });
  if (!asks || connection->greeted || connection->kind == Kind::kDialled) {
    return false;
  }
  CountInvalidFrame(raft::FrameError::kBadHello);
  connection->refused = true;
  connection->out += kAnswer;
  FrameQueued(id, connection);
  return true;
}

// All whole frames are taken out; the rest, if any, has a time to arrive.
void ReplicaConnections::WaitForRest(ConnectionId id, Connection* connection,
                                     bool anew) {
  if (!connection->greeted) return;  // the hello's own deadline stands
  // Thousands of clients may each have sent one large command.
  if (connection->kind == Kind::kClient) connection->decoder.Shrink();
  if (connection->decoder.buffered_bytes() == 0) {
    SetDeadline(id, connection, raft::Time::Never());
  } else if (anew || connection->deadline == raft::Time::Never()) {
    const raft::Duration patience =
        connection->kind == Kind::kClient
            ? options_->frame_timeout
            : std::min(options_->frame_timeout, PeerPatience());
    SetDeadline(id, connection, replica_->now() + patience);
  }
}

void ReplicaConnections::OnFrame(ConnectionId id, Connection* connection,
                                 const raft::Frame& frame) {
  if (connection->refused) return;
  const bool is_hello = frame.type == raft::FrameType::kHello;
  if (connection->kind == Kind::kAcceptedPeer && connection->greeted) {
    PeerSpeaks(connection->peer);
  }
  if (is_hello && connection->kind == Kind::kAcceptedPeer &&
      connection->greeted) {
    OnFarewell(id, frame.payload);
  } else if (is_hello != !connection->greeted) {
    Refuse(id, raft::FrameError::kBadHello);
  } else if (is_hello) {
    OnHello(id, connection, frame.payload);
  } else if (connection->kind == Kind::kAcceptedPeer &&
             frame.type == raft::FrameType::kPeer) {
    OnPeerMessage(id, connection, frame.payload);
  } else if (connection->kind == Kind::kAcceptedPeer &&
             frame.type == raft::FrameType::kFounder) {
    OnFounder(id, connection, frame.payload);
  } else if (connection->kind == Kind::kAcceptedPeer &&
             frame.type == raft::FrameType::kStateMarks) {
    StateMarksReceived received{.from = connection->peer->node};
    if (DecodeStateMarks(frame.payload, &received.marks)) {
      replica_->Step(std::move(received));
    } else {
      Refuse(id, raft::FrameError::kUndecodable);
    }
  } else if (connection->kind == Kind::kAcceptedPeer &&
             frame.type == raft::FrameType::kClock) {
    ClockReading reading{.node = connection->peer->node};
    if (DecodeClockReading(frame.payload, &reading.time)) {
      replica_->Step(reading);
    } else {
      Refuse(id, raft::FrameError::kUndecodable);
    }
  } else if (connection->kind == Kind::kAcceptedPeer &&
             frame.type == raft::FrameType::kForwarded) {
    // Many frames of moderate size delay a heartbeat as one large frame does.
    const uint64_t moderate = options_->limits.frame_progress_bytes / 32;
    if (options_->behavior.credits_frame_progress() &&
        frame.payload.size() >= moderate) {
      OnFrameAdvanced(id, connection->peer);
    }
    if (!connections_.contains(id)) return;
    OnForwarded(id, *connection->peer, frame.payload);
  } else if (connection->kind == Kind::kClient &&
             frame.type == raft::FrameType::kClientRequest) {
    Event event(std::in_place_type<ClientReceived>);
    auto& received = std::get<ClientReceived>(event);
    received.connection = id;
    if (!DecodeClientRequest(frame.payload, &received.request)) {
      return Refuse(id, raft::FrameError::kUndecodable);
    }
    if (meter_) meter_->OnRequest(&received);
    if (RelayStatus(id, received.request)) return;
    if (received.request.forward_term == raft::Term() ||
        !Forward(id, received.request, frame.payload)) {
      holders_.OnRequest(received,
                         replica_->consensus().role() == raft::Role::kLeader);
      replica_->Step(event);
    }
  } else {
    Refuse(id, raft::FrameError::kUnexpected);
  }
}

void ReplicaConnections::OnPeerMessage(ConnectionId id, Connection* connection,
                                       std::string_view payload) {
  const Peer& peer = *connection->peer;
  raft::Receive receive{.from = peer.node, .versions = connection->versions};
  if (!raft::DecodeMessage(payload, &receive.message) ||
      !Understands(receive.message)) {
    return Refuse(id, raft::FrameError::kUndecodable);
  }
  if (connection->copy) {
    connection->peer->refused_boot = connection->peer->copy_boot;
    return Refuse(id, raft::FrameError::kStranger);
  }
  // Earlier releases skip this field.
  if (auto* reply = std::get_if<raft::HeartbeatReply>(&receive.message);
      reply != nullptr && !options_->behavior.reads_log_back()) {
    reply->pressure = 0;
  }
  if (founding_->MayTalk(peer.node, peer.introduction)) {
    if (options_->behavior.credits_frame_progress()) {
      const bool stands =
          std::holds_alternative<raft::VoteRequest>(receive.message);
      raft_heard_at_[peer.node] =
          stands ? raft::Time::Never() : replica_->now();
    }
    const auto* vote = std::get_if<raft::VoteRequest>(&receive.message);
    if (vote != nullptr && meter_) meter_->OnVoteRequest(*vote);
    replica_->Step(std::move(receive));
  } else if (peer.introduction.stage == raft::Stage::kFounder &&
             founding_->introduction().stage == raft::Stage::kMember &&
             options_->versions.understands >= kFreshHelloVersion) {
    // The sender votes, so its introduction is outdated, and only a new
    // connection renews it. Otherwise:
    //   n1, blank, responds to n2's dial; that hello arrives after the founding
    //   n2 ignores n1 for ever, and the two cannot elect a leader without n3
    Drop(id);
  } else {
    founding_->HeldBack(peer.node, peer.introduction, receive.message);
  }
}

void ReplicaConnections::OnFounder(ConnectionId id, Connection* connection,
                                   std::string_view payload) {
  raft::FounderSays says;
  if (!raft::DecodeFounderSays(payload, &says)) {
    return Refuse(id, raft::FrameError::kUndecodable);
  }
  // A clone must not replace what the real node has said about itself. Traces
  // of earlier releases accept its message.
  if (connection->copy && options_->versions.understands >= raft::Version(5)) {
    return;  // The connection stays, because a Raft message stops the clone.
  }
  Peer* peer = connection->peer;
  peer->introduction.disk = says.disk;
  peer->introduction.cluster = IdOf(says.founders);
  // The cluster stands now, without it. When it dials again it hears why.
  if (founding_->Judge(peer->node, peer->introduction, replica_->members()) !=
      raft::Refusal::kNone) {
    return Refuse(id, raft::FrameError::kStranger);
  }
  founding_->Hear(peer->node, says);
}

// False for what a release of that version could not decode. (A member is sent
// no such message; a simulated old one must refuse it, as release 1.0 does.)
bool ReplicaConnections::Understands(const raft::Message& message) const {
  if (options_->versions.understands == raft::kNewestVersion) return true;
  const auto* append = std::get_if<raft::AppendRequest>(&message);
  return append == nullptr ||
         std::ranges::all_of(append->entries, [this](const raft::Entry& entry) {
           return entry.kind != raft::EntryKind::kVersion ||
                  raft::DecodeVersion(entry.payload.view()) <=
                      options_->versions.understands;
         });
}

void ReplicaConnections::CountInvalidFrame(raft::FrameError error) {
  ++counters_.frames_refused[static_cast<size_t>(error)];
  if (meter_) meter_->OnInvalidFrame(error);
}

void ReplicaConnections::Refuse(ConnectionId id, raft::FrameError error) {
  CHECK(error != raft::FrameError::kNone);
  CountInvalidFrame(error);
  Drop(id);
}

// A message that finds no way is dropped: to Raft a lost message is nothing
// special, and holding it would only make it old.
ReplicaConnections::Connection* ReplicaConnections::WayTo(const Peer* peer) {
  // It may have left since the message was made.
  if (peer == nullptr || !peer->ready) {
    ++counters_.peer_messages_dropped;
    return nullptr;
  }
  Connection* connection = &connections_.find(peer->dialled)->second;
  if (connection->queued > options_->peer_queue_bytes_max) {
    // Has the network taken any of it since?
    connection->queued = Send(peer->dialled, "");
  }
  if (BytesWaitingFor(*peer) > options_->peer_queue_bytes_max) {
    ++counters_.peer_messages_dropped;
    ++counters_.peer_queues_full;
    return nullptr;
  }
  return connection;
}

void ReplicaConnections::QueueToPeer(const raft::Send& send) {
  const Peer* peer = FindPeer(send.to);
  Connection* connection = WayTo(peer);
  if (connection == nullptr) return;
  // It was connected when the cluster version rose, and no member: it greets
  // again, and hears that its release is too old.
  if (peer->versions.understands < replica_->version()) {
    return SetDeadline(peer->dialled, connection, replica_->now());
  }
  if (replica_->Withheld(send.message, peer->versions) ||
      !founding_->MayTalk(peer->node, peer->introduction)) {
    ++counters_.peer_messages_withheld;
    return;
  }
  const size_t begin = raft::BeginFrame(&connection->out);
  raft::EncodeMessage(send.message, &connection->out);
  raft::EndFrame(begin, raft::FrameType::kPeer, &connection->out);
  if (std::holds_alternative<raft::AppendRequest>(send.message)) {
    return QueueOrHold(peer->dialled, connection, PeerOutput::kAppends, begin);
  }
  FrameQueued(peer->dialled, connection);
}

void ReplicaConnections::QueueToPeer(const SendStateMarks& send) {
  const Peer* peer = FindPeer(send.to);
  Connection* connection = WayTo(peer);
  if (connection == nullptr || peer->version < kStateMarksVersion ||
      !founding_->MayTalk(peer->node, peer->introduction)) {
    return;
  }
  const size_t begin = raft::BeginFrame(&connection->out);
  EncodeStateMarks(send.marks, &connection->out);
  raft::EndFrame(begin, raft::FrameType::kStateMarks, &connection->out);
  FrameQueued(peer->dialled, connection);
}

void ReplicaConnections::QueueToPeer(const SendClockReading& send) {
  const Peer* peer = FindPeer(send.to);
  Connection* connection = WayTo(peer);
  if (connection == nullptr || peer->versions.understands < kMessagesSince ||
      !founding_->MayTalk(peer->node, peer->introduction)) {
    return;
  }
  const size_t begin = raft::BeginFrame(&connection->out);
  EncodeClockReading(send.time, &connection->out);
  raft::EndFrame(begin, raft::FrameType::kClock, &connection->out);
  FrameQueued(peer->dialled, connection);
}

void ReplicaConnections::QueueToFounders(const raft::FounderSays& says) {
  for (const auto& [node, peer] : peers_) {
    if (!peer.ready || peer.version < kFounderVersion) continue;
    Connection* connection = WayTo(&peer);
    if (connection == nullptr) continue;
    const size_t begin = raft::BeginFrame(&connection->out);
    raft::EncodeFounderSays(says, &connection->out);
    raft::EndFrame(begin, raft::FrameType::kFounder, &connection->out);
    FrameQueued(peer.dialled, connection);
  }
}

void ReplicaConnections::QueueToClient(Reply* reply, size_t host_bytes) {
  if (meter_) meter_->OnResponse(*reply);
  AddDirections(&reply->response);
  if (IsForwarded(reply->connection)) {
    return QueueToRemoteClient(reply, host_bytes);
  }
  const auto found = connections_.find(reply->connection);
  if (found == connections_.end() || found->second.overrun) return;
  Connection* connection = &found->second;
  std::string* out = &connection->out;
  const size_t begin = raft::BeginFrame(out);
  const size_t payload_begin = out->size();
  AppendClientResponse(reply->response, out);
  if (out->size() - payload_begin > raft::kFramePayloadBytesMax) {
    reply->response.body = Failure{.error = Error::kTooLarge,
                                   .detail = "the answer exceeds a frame"};
    out->resize(payload_begin);
    host_bytes = 0;
    AppendClientResponse(reply->response, out);
  }
  raft::EndFrame(begin, raft::FrameType::kClientResponse, out);
  FrameQueued(reply->connection, connection);
  // Many small requests can ask for large answers within one turn.
  connection->host_bytes += host_bytes;
  connection->overrun =
      connection->own_bytes() > options_->client_queue_bytes_max;
}

void ReplicaConnections::QueueToClient(Reply* reply,
                                       const std::function<void()>& extend) {
  const size_t before = EncodeClientResponse(reply->response).size();
  extend();
  const size_t after = EncodeClientResponse(reply->response).size();
  QueueToClient(reply, std::max(after, before) - before);
}

void ReplicaConnections::FrameQueued(ConnectionId id, Connection* connection) {
  ++counters_.frames_out;
  const uint64_t step = options_->limits.frame_progress_bytes;
  if (connection->kind == Kind::kDialled && options_->behavior.paces_peers() &&
      connection->queued + connection->own_bytes() >= step) {
    peer_outputs_.try_emplace(id, 2 * step, connection->queued);
  }
  if (connection->has_output) return;
  connection->has_output = true;
  with_output_.push_back(id);
}

size_t ReplicaConnections::Send(ConnectionId id, std::string bytes,
                                size_t host_bytes) {
  const size_t added = bytes.size() - host_bytes;
  const size_t queued = transport_->Send(id, std::move(bytes));
  trace_->Queued(queued);
  if (PeerOutput* output = OutputOf(id)) {
    output->OnSent(added, queued, replica_->now());
  }
  return queued;
}

// Adding up the queues visits every connection, so it is done only when they
// can have grown by a quarter of the limit. The replies of this turn do not
// count, because no client could read them yet.
void ReplicaConnections::LimitClientQueues() {
  const size_t limit = options_->all_client_queues_bytes_max;
  if (limit == 0 || sent_to_clients_ <= limit / 4) return;
  sent_to_clients_ = 0;
  size_t total = 0;
  std::vector<std::pair<size_t, ConnectionId>> queues;
  for (auto& [id, connection] : connections_) {
    if (connection.kind != Kind::kClient || connection.queued == 0) continue;
    connection.queued = Send(id, "");
    total += connection.queued;
    queues.emplace_back(connection.queued, id);
  }
  if (total <= limit) return;
  std::ranges::sort(queues);
  for (; total > limit; queues.pop_back()) {
    total -= queues.back().first;
    ++counters_.clients_overrun;
    Drop(queues.back().second);
  }
}

void ReplicaConnections::PollClientQueues() {
  if (replica_->halted()) return;
  const raft::Time now = replica_->now();
  for (const ConnectionId id : output_.TakeToPoll(now)) {
    Connection& connection = connections_.at(id);
    connection.queued = Send(id, "");
    output_.OnQueued(id, connection.queued, now);
  }
  for (const ConnectionId id : output_.FindStuck(now)) {
    ++counters_.clients_overrun;
    Drop(id);
  }
  for (const OutputFull& change : output_.TakeChanges(now)) {
    replica_->Step(change);
  }
  if (const auto change = output_.TakeReserveChange()) replica_->Step(*change);
}

void ReplicaConnections::SendQueued() {
  CloseBrokenTunnels();
  LimitClientQueues();
  ReleaseHeldFrames();
  sending_.swap(with_output_);
  for (const ConnectionId id : sending_) {
    const auto found = connections_.find(id);
    if (found == connections_.end()) continue;
    Connection* connection = &found->second;
    connection->has_output = false;
    if (!connection->overrun) {
      if (connection->kind == Kind::kClient) {
        sent_to_clients_ += connection->own_bytes();
      }
      connection->queued =
          Send(id, std::exchange(connection->out, std::string()),
               std::exchange(connection->host_bytes, 0));
      if (connection->kind == Kind::kClient) {
        output_.OnQueued(id, connection->queued, replica_->now());
      }
    }
    if (connection->kind == Kind::kClient &&
        (connection->overrun ||
         connection->queued > options_->client_queue_bytes_max)) {
      ++counters_.clients_overrun;
      Drop(id);
    }
  }
  sending_.clear();
  CloseHoldersAtRisk();
  // Closing a forwarded client has queued a message for the leader.
  if (!with_output_.empty()) SendQueued();
}

ConnectionsSizes ReplicaConnections::sizes() const {
  ConnectionsSizes sizes{.connections = connections_.size(),
                         .deadlines = deadlines_.size(),
                         .of_turn = with_output_.size(),
                         .peers = peers_.size()};
  for (const auto& [id, connection] : connections_) {
    size_t& most = connection.kind == Kind::kClient ? sizes.queued_to_client
                                                    : sizes.queued_to_peer;
    most = std::max(most, connection.queued);
  }
  return sizes;
}

}  // namespace raregistry::registry

// Who is connected: dialling and back-off, hello, peer identity.
#include "registry/replica/replica_connections.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"
#include "raft/base/digest.h"
#include "registry/protocol/counters.h"

namespace raregistry::registry {
namespace {

constexpr ConnectionId kNoConnection{};

}  // namespace

ReplicaConnections::ReplicaConnections(const ReplicaOptions* options,
                                       raft::ClusterId cluster,
                                       raft::NodeId self, Transport* transport,
                                       TraceWriter* trace,
                                       ReplicaFounding* founding,
                                       ReplicaCore* replica)
    : options_(options),
      cluster_(cluster),
      self_(self),
      transport_(transport),
      trace_(trace),
      founding_(founding),
      replica_(replica) {
  CHECK(transport_ != nullptr);
}

void ReplicaConnections::OnTime() {
  ExpireConnections();
  PollClientQueues();
  DialDue();
}

raft::Time ReplicaConnections::NextDeadline() const {
  raft::Time deadline =
      deadlines_.empty() ? raft::Time::Never() : deadlines_.begin()->first;
  deadline = std::min(deadline, output_.NextDeadline());
  for (const auto& [node, peer] : peers_) {
    if (peer.dialled == kNoConnection) {
      deadline = std::min(deadline, peer.dial_at);
    }
  }
  return deadline;
}

void ReplicaConnections::CloseClients() {
  std::vector<ConnectionId> clients;
  for (const auto& [id, connection] : connections_) {
    if (connection.kind == Kind::kClient && connection.greeted) {
      clients.push_back(id);
    }
  }
  for (const ConnectionId id : clients) Drop(id);
}

void ReplicaConnections::CloseHoldersAtRisk() {
  if (holders_.empty() || !options_->behavior.waits_for_holders() ||
      replica_->halted()) {
    return;
  }
  HolderConnections::View view{
      .leads = replica_->consensus().role() == raft::Role::kLeader,
      .embedded = !options_->life.empty()};
  for (const raft::Member& member : replica_->members().members) {
    const bool votes = member.after == raft::Standing::kVoter;
    view.voters += votes ? 1 : 0;
    const Peer* peer = FindPeer(member.node);
    if (peer == nullptr || peer->ready) continue;
    view.lost_voters += votes ? 1 : 0;
    view.lost_embedded_peer |= peer->process.embedded();
  }
  for (const ConnectionId id : holders_.TakeToClose(view)) Drop(id);
}

void ReplicaConnections::Halt() {
  connections_.clear();
  peer_outputs_.clear();
  snapshot_reads_.clear();
  tunnels_.clear();
  remote_clients_.clear();
  with_output_.clear();
  deadlines_.clear();
}

void ReplicaConnections::AddCounters(StatusReply* status) const {
  for (MemberStatus& member : status->members) member = Locate(member);
  for (int i = 1; i < raft::kFrameErrors; ++i) {
    AddCounter(status, counters::kFramesRefused, counters_.frames_refused[i],
               ToString(static_cast<raft::FrameError>(i)));
  }
  AddCounter(status, counters::kClientsAccepted, counters_.clients_accepted);
  AddCounter(status, counters::kClientsOverrun, counters_.clients_overrun);
  AddCounter(status, counters::kFramesIn, counters_.frames_in);
  AddCounter(status, counters::kFramesOut, counters_.frames_out);
  AddCounter(status, counters::kHandshakesTimedOut,
             counters_.handshakes_timed_out);
  AddCounter(status, counters::kPeerConnects, counters_.peer_connects);
  AddCounter(status, counters::kPeerDials, counters_.peer_dials);
  AddCounter(status, counters::kPeerMessagesDropped,
             counters_.peer_messages_dropped);
  AddCounter(status, counters::kPeerMessagesWithheld,
             counters_.peer_messages_withheld);
  AddCounter(status, counters::kPeerQueuesFull, counters_.peer_queues_full);
  AddCounter(status, counters::kClientsRefused, counters_.clients_refused);
  AddCounter(status, counters::kRequestsForwarded,
             counters_.requests_forwarded);
  for (const auto& [node, peer] : peers_) {
    if (peer.guest) continue;
    AddCounter(status, counters::kPeerReached, peer.ready, ToString(node));
  }
}

// ---------------------------------------------------------------- dialling

// A network that loses what it carries loses dials and hellos too. When it is
// whole again, the members must reach each other within the time in which they
// ought to elect a leader:
//   n2 -> n3: dial, lost    the network heals    n2 waits 2 s for n3's hello
//   n3 waits as long for n2; both are alone, and n1 was the only other
raft::Duration ReplicaConnections::PeerPatience() const {
  return raft::Duration(2 * options_->election.value());
}

raft::Duration ReplicaConnections::DialBackoffMax() const {
  return std::max(std::min(options_->dial_backoff_max, PeerPatience()),
                  options_->dial_backoff_min);
}

void ReplicaConnections::Dial(Peer* peer) {
  ++counters_.peer_dials;
  const ConnectionId id = transport_->Connect(peer->address);
  trace_->Connected(id);
  peer->dialled = id;
  peer->dialled_knowing = peer->accepted_boot;
  AddConnection(id, Kind::kDialled)->peer = peer;
}

// At once after a connection; then with doubling pauses, each shortened by up
// to a half, by hash, so that two nodes that lost each other do not stay in
// step. Dials to nobody and connections that did not last are counted apart: a
// peer that was long away and is back must not be kept waiting for its absence,
// when its first connection breaks after half a second (a leader would be
// lost).
void ReplicaConnections::ScheduleDial(Peer* peer) {
  const uint32_t failures = peer->failures++;
  if (failures == 0) {
    peer->dial_at = replica_->now();
    return;
  }
  const int64_t longest = std::min(options_->dial_backoff_min.value()
                                       << std::min(failures - 1, 20u),
                                   DialBackoffMax().value());
  const uint64_t hash = raft::Mix(options_->seed, options_->boot, self_.slot,
                                  peer->node.slot, failures);
  const int64_t less =
      static_cast<int64_t>(hash % (static_cast<uint64_t>(longest) / 2 + 1));
  peer->dial_at = replica_->now() + raft::Duration(longest - less);
}

ReplicaConnections::Connection* ReplicaConnections::AddConnection(
    ConnectionId id, Kind door) {
  CHECK_NE(id, kNoConnection);
  const auto [position, added] = connections_.try_emplace(id);
  CHECK(added);
  Connection* connection = &position->second;
  connection->kind = door;
  const raft::Duration patience =
      door == Kind::kDialled ? std::min(options_->handshake, PeerPatience())
                             : options_->handshake;
  SetDeadline(id, connection, replica_->now() + patience);
  return connection;
}

void ReplicaConnections::SetDeadline(ConnectionId id, Connection* connection,
                                     raft::Time deadline) {
  if (connection->deadline == deadline) return;
  deadlines_.erase({connection->deadline, id});
  connection->deadline = deadline;
  if (deadline != raft::Time::Never()) deadlines_.emplace(deadline, id);
}

void ReplicaConnections::ExpireConnections() {
  while (!deadlines_.empty() && deadlines_.begin()->first <= replica_->now()) {
    const ConnectionId id = deadlines_.begin()->second;
    if (connections_.at(id).greeted) {
      Refuse(id, raft::FrameError::kStalled);
    } else {
      ++counters_.handshakes_timed_out;
      Drop(id);
    }
  }
}

// ----------------------------------------------------- the transport's calls

void ReplicaConnections::OnAccepted(ConnectionId connection,
                                    Listener listener) {
  trace_->Accepted(connection, listener);
  if (listener == Listener::kClient) ++counters_.clients_accepted;
  AddConnection(connection, listener == Listener::kPeer ? Kind::kAcceptedPeer
                                                        : Kind::kClient);
}

void ReplicaConnections::OnOpened(ConnectionId connection) {
  trace_->Opened(connection);
  const auto found = connections_.find(connection);
  if (found != connections_.end()) QueueHello(connection, &found->second);
}

void ReplicaConnections::OnClosed(ConnectionId connection) {
  trace_->Closed(connection);
  Lost(connection);
}

void ReplicaConnections::OnEnded(ConnectionId connection) {
  if (indirect_.contains(connection)) return OnClosed(connection);
  trace_->Ended(connection);
  Lost(connection, /*ended=*/true);
}

void ReplicaConnections::OnRefused(ConnectionId connection) {
  trace_->Refused(connection);
  const auto found = connections_.find(connection);
  Peer* const peer = found == connections_.end() ? nullptr : found->second.peer;
  if (peer != nullptr) {
    if (auto life = peer->process.OnRefused(replica_->now())) {
      replica_->Step(PeerLife{*std::move(life), /*ended=*/true});
    }
  }
  Lost(connection);
}

// Closes a connection ourselves.
void ReplicaConnections::Drop(ConnectionId id) {
  transport_->Close(id);
  Lost(id);
}

// A connection is gone, from whichever side. The node is told of a peer's only
// if it was the newest of its direction: an old half-open one that dies late
// says nothing about the peer that has long been back.
void ReplicaConnections::Lost(ConnectionId id, bool ended) {
  const auto found = connections_.find(id);
  if (found == connections_.end()) return;
  const Kind door = found->second.kind;
  const bool greeted = found->second.greeted;
  Peer* peer = found->second.peer;
  SetDeadline(id, &found->second, raft::Time::Never());
  connections_.erase(found);
  peer_outputs_.erase(id);
  indirect_.erase(id);
  if (door == Kind::kClient) {
    clients_ -= greeted ? 1 : 0;
    output_.OnClosed(id);
    holders_.OnClosed(id);
    if (meter_) meter_->OnClosed(id);
    StopForwarding(id);
    if (greeted) replica_->Step(ClientClosed{id, ended});
  } else if (peer == nullptr) {
    return;  // it said no hello, or has left
  } else if (door == Kind::kDialled) {
    CHECK_EQ(peer->dialled, id);
    if (!greeted) founding_->Missed(peer->node);
    peer->dialled = kNoConnection;
    peer->ready = false;
    OnDialEnded(peer);
    if (greeted) {
      const bool lasted =
          replica_->now() - peer->ready_since >= DialBackoffMax();
      peer->failures = lasted ? 0 : peer->short_lives;
      peer->short_lives = lasted ? 0 : peer->short_lives + 1;
    }
    const raft::NodeId node = peer->node;
    ScheduleDial(peer);
    if (peer->guest && peer->accepted == kNoConnection) Forget(node);
    if (greeted) replica_->Step(raft::PeerClosed{node});
  } else if (peer->accepted == id) {
    peer->accepted = kNoConnection;
    if (ended && peer->process.OnEnded(replica_->now())) {
      peer->failures = peer->short_lives = 0;
      peer->dial_at = replica_->now();
    }
    const raft::NodeId node = peer->node;
    founding_->Lost(node);
    // A guest is here as long as it comes.
    if (peer->guest) Forget(node);
    replica_->Step(raft::PeerClosed{node});
  }
}

// ------------------------------------------------------------------- hello

void ReplicaConnections::QueueHello(
    ConnectionId id, Connection* connection, raft::Refusal refusal,
    const raft::EnrollmentResponse& enrollment, bool asked_for_leader) {
  // A simulated member of release 1.0 says no more than that did.
  raft::Introduction introduction;
  if (options_->versions.understands > raft::kFirstVersion) {
    introduction = founding_->introduction();
    introduction.refusal = refusal;
  }
  // The cluster that an unenrolled node has seen may have been recovered since.
  if (IsUnenrolled(self_)) introduction.cluster = raft::FoundingId(0);
  raft::Hello hello{.cluster = cluster_,
                    .node = self_,
                    .boot = options_->boot,
                    .address = options_->peer_address,
                    .versions = options_->versions,
                    .introduction = introduction,
                    .for_members = connection->kind != Kind::kClient &&
                                   connection->refused &&
                                   refusal == raft::Refusal::kNone,
                    .memory = options_->memory,
                    .enrollment_response = enrollment};
  if (connection->kind != Kind::kClient) {
    if (!connection->refused) hello.life = options_->life;
    if (options_->behavior.states_release()) hello.release = options_->release;
  } else if (connection->refused) {
    hello.full = options_->clients_max_text;
  }
  std::string payload;
  raft::EncodeHello(hello, &payload);
  // A replay cannot know the source, and earlier releases state neither field.
  if (connection->kind == Kind::kDialled && !hello.life.empty()) {
    hello.source = transport_->SourceOf(id);
  }
  hello.leaderless =
      asked_for_leader && !replica_->consensus().leader().valid();
  if (!hello.source.empty() || hello.leaderless) {
    const size_t own = std::exchange(payload, {}).size();
    raft::EncodeHello(hello, &payload);
    connection->host_bytes += payload.size() - own;
  }
  raft::AppendFrame(raft::FrameType::kHello, payload, &connection->out);
  FrameQueued(id, connection);
}

void ReplicaConnections::OnHello(ConnectionId id, Connection* connection,
                                 std::string_view payload) {
  raft::Hello hello;
  raft::FrameError error = raft::DecodeHello(payload, &hello);
  if (error == raft::FrameError::kNone &&
      HandleEnrollment(id, connection, hello)) {
    return;
  }
  if (error == raft::FrameError::kNone) error = CheckHello(*connection, hello);
  const bool from_client = !hello.node.valid();
  if (error != raft::FrameError::kNone &&
      error != raft::FrameError::kBadHello &&
      error != raft::FrameError::kVersion &&
      from_client != (connection->kind == Kind::kClient)) {
    return RefuseAtDoor(id, connection, hello, error);
  }
  if (error != raft::FrameError::kNone) {
    if (connection->kind != Kind::kClient)
      Misdirected(*connection, hello, error);
    return Refuse(id, error);
  }
  if (!hello.source.empty() &&
      IsIndirect(hello.source, transport_->SourceOf(id))) {
    indirect_.insert(id);
  }
  if (connection->kind != Kind::kClient) {
    const raft::Refusal refusal = Judge(hello);
    if (refusal != raft::Refusal::kNone) {
      return RefusePeer(id, connection, hello, refusal);
    }
  } else if (!AdmitClient(id, connection, hello)) {
    if (meter_) meter_->OnTurnedAway(hello.client_name);
    return;
  }
  SetDeadline(id, connection, raft::Time::Never());
  connection->greeted = true;
  connection->versions = hello.versions;
  connection->decoder.set_frame_bytes_max(raft::kFrameBytesMax);
  if (meter_ && from_client) meter_->OnConnected(id, hello.client_name);
  if (!hello.secret_sha256.empty() || !hello.certificates.empty()) {
    connection->caller = {std::move(hello.secret_sha256),
                          std::move(hello.certificates)};
    replica_->Step(ClientKnown{id, connection->caller});
  }
  if (connection->kind != Kind::kDialled) {
    QueueHello(id, connection, {}, {}, hello.asks_for_leader);
  }
  if (connection->kind != Kind::kClient) PeerGreeted(id, connection, hello);
}

raft::FrameError ReplicaConnections::CheckHello(const Connection& connection,
                                                const raft::Hello& hello) {
  const bool from_client = connection.kind == Kind::kClient;
  const bool any_cluster = from_client && hello.cluster == raft::ClusterId(0);
  if (!any_cluster && hello.cluster != cluster_) {
    return raft::FrameError::kCluster;
  }
  bool right = false;
  switch (connection.kind) {
    case Kind::kDialled:
      right = hello.node == connection.peer->node;
      break;
    case Kind::kAcceptedPeer:
      right = hello.node.valid() && Welcome(hello);
      break;
    case Kind::kClient:
      right = !hello.node.valid();
      break;
  }
  return right ? raft::FrameError::kNone : raft::FrameError::kWrongNode;
}

// Members are, and so is a node that this one has not heard of: the members
// that it knows may be old, and the one who speaks may lead the new ones:
//   {n1 n2 n3}: n3 is away; n4 and n5 take the places of n1 and n2, who go
//   n3 is back, and only n4 and n5 can tell it so
// But not an earlier incarnation of a node that is known in a later one: its
// disk was given up.
bool ReplicaConnections::Welcome(const raft::Hello& hello) {
  if (FindPeer(hello.node) != nullptr) return true;
  if (hello.address.empty() || hello.node == self_) return false;
  size_t guests = 0;
  for (const auto& [node, peer] : peers_) {
    guests += peer.guest;
    if (node.slot == hello.node.slot &&
        node.incarnation > hello.node.incarnation) {
      return false;
    }
  }
  return guests < kGuestsMax;
}

// Its connections end without a word to the node, which does not count it any
// more.
void ReplicaConnections::Forget(raft::NodeId node) {
  const auto found = peers_.find(node);
  CHECK(found != peers_.end());
  std::vector<ConnectionId> own;
  for (auto& [id, connection] : connections_) {
    if (connection.peer != &found->second) continue;
    connection.peer = nullptr;
    own.push_back(id);
  }
  peers_.erase(found);
  for (const ConnectionId id : own) Drop(id);
}

void ReplicaConnections::PeerGreeted(ConnectionId id, Connection* connection,
                                     const raft::Hello& hello) {
  refused_why_[hello.node.slot] = raft::Refusal::kNone;
  founding_->Greeted(hello.node, hello.introduction);
  if (meter_) meter_->OnPeerHello(hello.node, hello.boot, hello.release);
  if (std::exchange(memory_[hello.node.slot], hello.memory) != hello.memory) {
    replica_->Step(MemberMemory{hello.node, hello.memory});
  }
  if (!hello.life.empty()) replica_->Step(PeerLife{hello.life});
  if (connection->kind == Kind::kDialled) {
    ++counters_.peer_connects;
    connection->peer->process.OnReached();
    OnPeerFound(connection->peer);
    // The listed address may be an alias of the recorded address.
    if (connection->peer->moved &&
        hello.address == connection->peer->recorded) {
      connection->peer->moved = false;
      moved_.erase(hello.node);
    }
    connection->peer->introduction = hello.introduction;
    connection->peer->ready = true;
    connection->peer->ready_since = replica_->now();
    connection->peer->boot = hello.boot;
    connection->peer->version =
        std::min(hello.version_max, raft::kProtocolVersionMax);
    connection->peer->versions = hello.versions;
    NoteCopy(connection->peer);
    return PeerReached(*connection->peer);
  }
  auto [at, guest] = peers_.try_emplace(hello.node);
  Peer* peer = &at->second;
  if (guest) {
    *peer = {.node = hello.node,
             .address = hello.address,
             .recorded = hello.address,
             .guest = true};
  }
  if (peer->address.empty()) peer->address = peer->recorded = hello.address;
  connection->peer = peer;
  // It takes no connection from the member, and has time to say something.
  connection->copy = peer->copy_boot != 0 && peer->copy_boot == hello.boot;
  if (connection->copy) return;
  peer->introduction = hello.introduction;
  peer->process.OnHello(hello.life);
  peer->spoke_at = replica_->now();
  const ConnectionId older = std::exchange(peer->accepted, id);
  if (older != kNoConnection) Drop(older);
  // The peer lives, so it is worth dialling now. And if it is another life than
  // the one we are connected to, that connection leads nowhere: after a power
  // cut nobody is there to refuse our bytes, and TCP may retry for minutes. A
  // dial that was not answered yet may lead to the old life as well:
  //   n1 -> n3: hello    n3 loses power before it answers    n3 boots, dials n1
  // It is given up when the peer's new life first speaks, and only then: two
  // nodes that greet each other while both dial must not hang up on each other
  // for ever.
  const bool new_life =
      std::exchange(peer->accepted_boot, hello.boot) != hello.boot;
  if (peer->dialled == kNoConnection) {
    peer->dial_at = replica_->now();
  } else if (peer->ready ? peer->boot != hello.boot : new_life) {
    Drop(peer->dialled);
    peer->dial_at = replica_->now();
  }
  if (peer->dialled == kNoConnection && hello.address == peer->recorded) {
    peer->address = peer->recorded;
  }
  PeerReached(*peer);
}

// Another life than the one that spoke before has answered at the member's own
// address.
void ReplicaConnections::NoteCopy(Peer* peer) {
  // An outdated configuration may lead to the copy itself.
  if (peer->moved) return;
  const uint64_t known = peer->dialled_knowing;
  if (known != 0 && known != peer->boot) peer->copy_boot = known;
  if (peer->copy_boot == peer->boot) peer->copy_boot = 0;
}

// Whatever arrives from a peer shows that it lives, and that the network brings
// something. So a long pause after dials that failed does not count any more:
//   the link to n2 breaks for a while each second; a dial of the leader fails
//   in one break, and its pause ends in the next; n2 speaks all the time, and
//   hears nothing
// The shortest pause stays, because a peer that refuses dials may speak often.
// Traces of release 1.0 have the dials of that release.
void ReplicaConnections::PeerSpeaks(Peer* peer) {
  peer->spoke_at = replica_->now();
  if (peer->dialled != kNoConnection ||
      options_->versions.understands == raft::kFirstVersion) {
    return;
  }
  peer->dial_at =
      std::min(peer->dial_at, replica_->now() + options_->dial_backoff_min);
}

// Traces of release 1.0, which had no such event, are replayed without it.
void ReplicaConnections::PeerReached(const Peer& peer) {
  if (options_->versions.understands == raft::kFirstVersion) return;
  if (!peer.ready || peer.accepted == kNoConnection) return;
  replica_->Step(raft::PeerOpened{peer.node});
}

ReplicaConnections::Peer* ReplicaConnections::FindPeer(raft::NodeId node) {
  const auto found = peers_.find(node);
  return found == peers_.end() ? nullptr : &found->second;
}

std::vector<RefusedPeer> ReplicaConnections::TakeRefused() {
  return std::exchange(refused_, {});
}

MovedMembers ReplicaConnections::TakeMoved() {
  return std::exchange(moved_, {});
}

}  // namespace raregistry::registry

// Slow links between nodes: what waits for a PeerOutput, and what an unfinished
// frame says about its sender.
#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "registry/replica/replica_connections.h"

namespace raregistry::registry {
namespace {

// The size of the entries after `after`. Raft's estimate is too coarse for the
// newest entries.
uint64_t BytesAfter(const raft::Raft& raft, raft::Index after) {
  constexpr int kCountedMax = 32;
  const raft::Index cached = std::max(after, raft.evicted());
  raft::Index index = raft.last_index();
  uint64_t bytes = 0;
  for (int i = 0; i < kCountedMax && index > cached; ++i, index = index - 1) {
    bytes += raft::EntryBytes(raft.entry(index));
  }
  return bytes + raft.BytesBetween(after, index);
}

// Whether the queue must be polled, because entries may be waiting for room.
bool IsBusy(const PeerOutput& output, raft::Behavior behavior) {
  return output.IsBusy() || (behavior.paces_large_commands() &&
                             output.RoomForLargeEntries(UINT64_MAX) == 0);
}

}  // namespace

// Heartbeats and their replies cannot overtake a frame, so the node counts the
// frame's arriving bytes as a heartbeat or a reply. Without this rule:
//   1. An append needs longer than an election timeout, and n1 steps down.
//   2. The next leader sends the same append, and steps down too.
// These messages have no commit index and no round, so they commit nothing and
// confirm no read or keep-alive.
void ReplicaConnections::OnFrameAdvanced(ConnectionId id, Peer* peer) {
  const raft::Duration silence(options_->election.value() / 4);
  if (peer == nullptr || peer->accepted != id ||
      replica_->now() - raft_heard_at_[peer->node] < silence ||
      !founding_->MayTalk(peer->node, peer->introduction)) {
    return;
  }
  const raft::Raft& raft = replica_->consensus();
  const auto known =
      std::ranges::find(raft.peers(), peer->node, &raft::Peer::id);
  raft::Receive receive{.from = peer->node,
                        .versions = connections_.at(id).versions};
  if (raft.leader() == peer->node) {
    receive.message = raft::Heartbeat{.term = raft.term(),
                                      .leader_commit = raft.committable(),
                                      .stalled = raft.StalledMembers()};
  } else if (raft.role() == raft::Role::kLeader &&
             known != raft.peers().end() && known->follower.answered) {
    receive.message =
        raft::HeartbeatReply{.term = raft.term(),
                             .low_on_space = !known->follower.has_space,
                             .stalled = known->follower.stalled,
                             .pressure = known->follower.pressure};
  } else {
    return;
  }
  PeerSpeaks(peer);
  raft_heard_at_[peer->node] = replica_->now();
  replica_->Step(std::move(receive));
}

PeerOutput* ReplicaConnections::OutputOf(ConnectionId id) {
  const auto found = peer_outputs_.find(id);
  return found == peer_outputs_.end() ? nullptr : &found->second;
}

size_t ReplicaConnections::BytesWaitingFor(const Peer& peer) {
  const Connection& connection = connections_.at(peer.dialled);
  const PeerOutput* output = OutputOf(peer.dialled);
  return connection.queued + connection.own_bytes() +
         (output == nullptr ? 0 : output->held_bytes());
}

// The frame is the end of the connection's `out`, from `begin` on.
void ReplicaConnections::QueueOrHold(ConnectionId id, Connection* connection,
                                     ConnectionId flow, size_t begin,
                                     size_t host_bytes) {
  PeerOutput* output = OutputOf(id);
  if (output == nullptr ||
      (!output->holds() && output->HasRoom(begin - connection->host_bytes))) {
    connection->host_bytes += host_bytes;
    return FrameQueued(id, connection);
  }
  output->Hold(flow, {connection->out.substr(begin), host_bytes});
  connection->out.resize(begin);
}

bool ReplicaConnections::HasRoomForPiece(raft::NodeId to) {
  const Peer* peer = FindPeer(to);
  const PeerOutput* output =
      peer == nullptr ? nullptr : OutputOf(peer->dialled);
  return output == nullptr ||
         output->HasRoom(connections_.at(peer->dialled).own_bytes());
}

// The read waits instead of its piece, because Raft takes a piece for lost when
// a heartbeat has overtaken it.
bool ReplicaConnections::Postpone(const raft::ReadSnapshot& read) {
  snapshot_reads_.erase(read.to);
  if (HasRoomForPiece(read.to)) return false;
  snapshot_reads_.emplace(read.to, read);
  return true;
}

std::vector<raft::ReadSnapshot> ReplicaConnections::PollPeers() {
  for (const auto& [id, output] : peer_outputs_) {
    if (IsBusy(output, options_->behavior)) {
      connections_.at(id).queued = Send(id, "");
    }
  }
  std::vector<raft::ReadSnapshot> reads;
  for (const auto& [to, read] : snapshot_reads_) {
    if (HasRoomForPiece(to)) reads.push_back(read);
  }
  for (const raft::ReadSnapshot& read : reads) snapshot_reads_.erase(read.to);
  return reads;
}

void ReplicaConnections::ReleaseHeldFrames() {
  for (auto& [id, output] : peer_outputs_) {
    if (!output.holds()) continue;
    // Outdated appends would delay the next election and its first entry.
    if (replica_->consensus().role() != raft::Role::kLeader) {
      output.Drop(PeerOutput::kAppends);
    }
    Connection* connection = &connections_.at(id);
    while (const auto frame = output.Take(connection->own_bytes())) {
      connection->out += frame->bytes;
      connection->host_bytes += frame->host_bytes;
      FrameQueued(id, connection);
    }
  }
}

raft::Time ReplicaConnections::NextPoll(bool commands_wait) const {
  raft::Time next = raft::Time::Never();
  const bool others_wait = commands_wait || !snapshot_reads_.empty();
  for (const auto& [id, output] : peer_outputs_) {
    if (output.holds() || (others_wait && IsBusy(output, options_->behavior))) {
      next = std::min(next, output.NextPoll());
    }
  }
  return next;
}

LinkRoom ReplicaConnections::RoomForCommands() {
  return {.any = RoomForAnyCommand(), .large = RoomForLargeCommands()};
}

// Usually the links to the fastest majority set the pace. If one of those links
// is narrow, the leader's own link probably is, and the other followers share
// it. They then count too. Otherwise:
//   1. n2 gets more of the link than n3, and the leader admits at n2's pace.
//   2. n3 falls behind, and keeps the link saturated for all clients.
uint64_t ReplicaConnections::RoomForLargeCommands() {
  const raft::Raft& raft = replica_->consensus();
  if (raft.role() != raft::Role::kLeader ||
      !options_->behavior.paces_large_commands()) {
    return UINT64_MAX;
  }
  struct Link {
    uint64_t room = 0;
    bool narrow = false;
    bool keeps_up = false;
  };
  const raft::Time now = replica_->now();
  std::array<Link, raft::kVotersMax> links;
  size_t count = 0;
  for (const raft::Peer& voter : raft.peers()) {
    const Peer* peer = FindPeer(voter.id);
    if (voter.after != raft::Standing::kVoter || peer == nullptr ||
        !peer->ready) {
      continue;
    }
    // A first burst of this size starts the measurement.
    Link& link = links.at(count++) = {options_->limits.frame_progress_bytes};
    if (const PeerOutput* output = OutputOf(peer->dialled)) {
      // A frozen follower's kernel takes all that Raft still sends to it.
      const raft::Duration silence_max(3 * raft.config().election.value());
      const bool responds = now < voter.follower.heard_at + silence_max;
      const uint64_t unacknowledged =
          BytesAfter(raft, voter.follower.progress.match());
      link = {.room = output->RoomForLargeEntries(unacknowledged),
              .narrow = output->IsNarrow(now),
              .keeps_up = responds && output->KeepsUp() &&
                          !voter.follower.stalled &&
                          !voter.follower.needs_snapshot()};
    }
    // A link looks idle while Raft probes the follower, or has a full window.
    const raft::Index sent = voter.follower.progress.next() - 1;
    link.room -= std::min(link.room, BytesAfter(raft, sent));
  }
  const size_t needed =
      raft.members().Count(raft::Half::kAfter, raft::Standing::kVoter) / 2;
  if (needed == 0 || count < needed) return UINT64_MAX;
  const std::span<Link> ready(links.data(), count);
  std::ranges::sort(ready, std::greater(), &Link::room);
  uint64_t room = ready[needed - 1].room;
  const size_t wide = std::ranges::count(ready, false, &Link::narrow);
  for (const Link& link : ready) {
    if (wide < needed && link.keeps_up) room = std::min(room, link.room);
  }
  return room;
}

// A minority of slow or frozen followers does not delay commands.
uint64_t ReplicaConnections::RoomForAnyCommand() {
  const raft::Raft& raft = replica_->consensus();
  const raft::Time now = replica_->now();
  const auto is_fast = [now](const auto& entry) {
    return entry.second.RoomForEntries(now) == UINT64_MAX;
  };
  if (raft.role() != raft::Role::kLeader ||
      std::ranges::all_of(peer_outputs_, is_fast)) {
    return UINT64_MAX;
  }
  std::array<uint64_t, raft::kVotersMax> rooms = {};
  size_t voters = 0;
  for (const raft::Member& member : raft.members().members) {
    if (member.after != raft::Standing::kVoter) continue;
    uint64_t& room = rooms.at(voters++);
    const Peer* peer = FindPeer(member.node);
    if (member.node == self_) {
      room = UINT64_MAX;
    } else if (peer != nullptr && peer->ready) {
      const PeerOutput* output = OutputOf(peer->dialled);
      room = output == nullptr ? UINT64_MAX : output->RoomForEntries(now);
    }
  }
  std::ranges::sort(rooms, std::greater());
  return rooms[voters / 2];
}

}  // namespace raregistry::registry

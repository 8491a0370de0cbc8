#include "registry/recovery/rival_check.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace raregistry::registry {
namespace {

// The inverse of raft::RecoveredId, which puts the time into the upper half.
uint64_t UnixSecondsOf(raft::FoundingId cluster) {
  return cluster.value() >> 32;
}

}  // namespace

RivalCheck::RivalCheck(Options options, Transport* transport)
    : options_(std::move(options)), transport_(transport) {
  for (const MemberStatus& member : options_.members) {
    if (member.node.slot == options_.self.slot) {
      own_address_ = member.peer_address;
    } else {
      targets_.push_back({.member = member});
    }
  }
}

// ------------------------------------------------------------ the decision

RivalCheck::Standing RivalCheck::StandingOf(const raft::Hello& hello) const {
  const raft::Introduction& other = hello.introduction;
  if (hello.cluster != options_.token || !raft::IsRecovered(other.cluster)) {
    return Standing::kUnrelated;
  }
  if (other.stage == raft::Stage::kFounder) {
    // Another node's address may lead back to this node.
    return other.disk == options_.record.disk ? Standing::kUnrelated
                                              : Standing::kChecking;
  }
  // A cluster that is older than the recovered state is the one that was lost.
  // Its members stop when they dial this node (raft::IsSupersededBy).
  const bool replaced =
      UnixSecondsOf(other.cluster) <= options_.record.replaces_until;
  return replaced ? Standing::kUnrelated : Standing::kServed;
}

// The disk decides between two machines that were given the same number.
bool RivalCheck::Precedes(raft::NodeId node, const raft::Hello& hello) const {
  return std::pair(node.slot, hello.introduction.disk) <
         std::pair(options_.self.slot, options_.record.disk);
}

void RivalCheck::OnResponse(Target* target, const raft::Hello& hello) {
  const Standing standing = StandingOf(hello);
  if (standing == Standing::kChecking && !Precedes(hello.node, hello)) {
    // The other node has not recognized this one, and may still begin to serve.
    // Its own wait is bounded, so this node waits for the outcome.
    retry_until_ = now_ + kRetryFor;
    return Retry(target);
  }
  target->settled = true;
  if (standing == Standing::kUnrelated) {
    if (hello.cluster == options_.token &&
        hello.introduction.stage == raft::Stage::kMember) {
      replaced_.push_back(target->member);
    }
    return;
  }
  Yield({.node = hello.node,
         .address = target->member.peer_address,
         .has_served = standing == Standing::kServed});
}

// An incoming request counts like a response, because it may be the only
// contact: n2 asks for the last time while n1 is down, and then n1 starts and
// asks n2.
void RivalCheck::OnCaller(ConnectionId connection, const raft::Hello& hello) {
  const Standing standing = options_.is_node(connection, hello.address)
                                ? StandingOf(hello)
                                : Standing::kUnrelated;
  if (hello.node.valid()) {
    // A member of some cluster dials. It gets no response: a refusal could stop
    // it, and this node may yet yield to it.
    if (standing == Standing::kServed) {
      Yield({.node = hello.node, .address = hello.address, .has_served = true});
    }
    return Drop(connection);
  }
  const auto caller = std::ranges::find(options_.members, hello.address,
                                        &MemberStatus::peer_address);
  if (standing == Standing::kChecking && caller != options_.members.end() &&
      Precedes(caller->node, hello)) {
    Yield({.node = caller->node, .address = hello.address});
  }
  SendHello(connection, /*is_response=*/true);
}

void RivalCheck::Yield(Rival rival) {
  if (!rival_.has_value()) rival_ = std::move(rival);
}

// ------------------------------------------------------------------- turns

void RivalCheck::OnTime(raft::Time now) {
  now_ = now;
  if (retry_until_.has_value()) return;
  retry_until_ = now + kRetryFor;
  for (Target& target : targets_) target.attempt_at = now;
}

// Timeouts are judged here, after the bytes of the turn.
void RivalCheck::OnTurnEnd() {
  std::vector<ConnectionId> expired;
  for (const auto& [id, connection] : connections_) {
    if (connection.deadline <= now_) expired.push_back(id);
  }
  for (const ConnectionId id : expired) Drop(id);
  decided_ =
      rival_.has_value() || std::ranges::all_of(targets_, &Target::settled);
  if (rival_.has_value()) return;  // Closing would discard queued responses.
  while (decided_ && !connections_.empty()) Drop(connections_.begin()->first);
  for (size_t i = 0; i < targets_.size(); ++i) {
    Target& target = targets_[i];
    if (target.settled || target.connection != ConnectionId() ||
        now_ < target.attempt_at) {
      continue;
    }
    target.attempt_at = now_;
    target.connection = transport_->Connect(target.member.peer_address);
    connections_[target.connection] = {.target = i,
                                       .deadline = now_ + kResponseTimeout};
  }
}

raft::Time RivalCheck::NextDeadline() const {
  if (!retry_until_.has_value()) return now_;
  raft::Time next = raft::Time::Never();
  for (const auto& [id, connection] : connections_) {
    next = std::min(next, connection.deadline);
  }
  for (const Target& target : targets_) {
    if (!target.settled && target.connection == ConnectionId()) {
      next = std::min(next, target.attempt_at);
    }
  }
  return next;
}

// ------------------------------------------------------------- connections

void RivalCheck::OnAccepted(ConnectionId connection, Listener listener) {
  if (listener == Listener::kClient) return transport_->Close(connection);
  connections_[connection].deadline = now_ + kResponseTimeout;
}

void RivalCheck::OnOpened(ConnectionId connection) {
  if (connections_.contains(connection)) {
    SendHello(connection, /*is_response=*/false);
  }
}

void RivalCheck::OnBytes(ConnectionId connection, std::string_view bytes) {
  const auto found = connections_.find(connection);
  if (found == connections_.end() || found->second.responded) return;
  Connection& open = found->second;
  open.decoder.Feed(bytes);
  raft::Frame frame;
  const raft::FrameDecoder::Result result = open.decoder.Next(&frame);
  if (result == raft::FrameDecoder::Result::kNeedMore) return;
  raft::Hello hello;
  if (result == raft::FrameDecoder::Result::kBad ||
      frame.type != raft::FrameType::kHello ||
      raft::DecodeHello(frame.payload, &hello) != raft::FrameError::kNone) {
    return Drop(connection);
  }
  if (!open.target.has_value()) {
    open.responded = true;
    return OnCaller(connection, hello);
  }
  Target* const target = &targets_[*open.target];
  connections_.erase(found);
  transport_->Close(connection);
  OnResponse(target, hello);
}

void RivalCheck::OnClosed(ConnectionId connection) {
  const auto found = connections_.find(connection);
  if (found == connections_.end()) return;
  const std::optional<size_t> index = found->second.target;
  connections_.erase(found);
  if (!index.has_value()) return;
  Target* const target = &targets_[*index];
  if (target->attempt_at < retry_until_) return Retry(target);
  target->settled = true;
  unreachable_.push_back(target->member);
}

void RivalCheck::SendHello(ConnectionId connection, bool is_response) {
  const raft::Hello hello{
      .cluster = options_.token,
      .node = is_response ? options_.self : raft::kNobody,
      .address = own_address_,
      .introduction = {.stage = raft::Stage::kFounder,
                       .disk = options_.record.disk,
                       .cluster = rival_.has_value() ? raft::kGivenUp
                                                     : options_.record.cluster},
      .for_members = is_response};
  std::string payload;
  raft::EncodeHello(hello, &payload);
  std::string frame;
  raft::AppendFrame(raft::FrameType::kHello, payload, &frame);
  transport_->Send(connection, std::move(frame));
}

void RivalCheck::Retry(Target* target) {
  target->connection = ConnectionId();
  target->attempt_at = now_ + kRetryPause;
}

void RivalCheck::Drop(ConnectionId connection) {
  transport_->Close(connection);
  OnClosed(connection);
}

}  // namespace raregistry::registry

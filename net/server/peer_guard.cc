#include "net/server/peer_guard.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "net/runtime/address.h"
#include "net/runtime/event_loop.h"
#include "raft/wire/codec.h"
#include "registry/protocol/members.h"

namespace raregistry::net {
namespace {

std::string HostOfAddress(const std::string& address) {
  const absl::StatusOr<Address> parsed = ParseAddress(address);
  return parsed.ok() ? parsed->host : address;
}

}  // namespace

void PeerGuard::Configure(const TcpTransport* transport,
                          const TlsSettings& settings, const Log& log) {
  log_ = log;
  transport_ = transport;
  enabled_ = !settings.peers.empty();
  view_.peer_name = settings.peer_name;
  view_.configured_hosts = settings.cluster_hosts;
  view_.listed_hosts = settings.listed_hosts;
  view_changed_ = true;
}

void PeerGuard::Watch(registry::ConnectionId connection) {
  if (!transport_->WhoIs(connection).encrypted) return;
  ForgetClosed();
  awaiting_hello_.try_emplace(connection, raft::kHelloFrameBytesMax);
}

void PeerGuard::Forget(registry::ConnectionId connection) {
  awaiting_hello_.erase(connection);
  admitted_.erase(connection);
}

// The transport does not report a connection that the replica has closed.
void PeerGuard::ForgetClosed() {
  const auto is_closed = [this](const auto& entry) {
    return !transport_->WhoIs(entry.first).encrypted;
  };
  std::erase_if(awaiting_hello_, is_closed);
  std::erase_if(admitted_, is_closed);
}

void PeerGuard::UpdateView(const raft::Raft& raft) {
  view_.leader = raft.leader();
  members_index_ = raft.members_index();
  view_.member_hosts.clear();
  for (const raft::Peer& peer : raft.peers()) {
    view_.member_hosts[peer.id] =
        HostOfAddress(registry::MemberOf(peer.id, peer.contact).peer_address);
  }
  view_changed_ = true;
}

bool PeerGuard::Allows(registry::ConnectionId connection,
                       std::string_view bytes, const raft::Raft& raft,
                       raft::FoundingId founding) {
  const auto found = awaiting_hello_.find(connection);
  if (found == awaiting_hello_.end()) return true;
  found->second.Feed(bytes);
  raft::Frame frame;
  const auto result = found->second.Next(&frame);
  if (result == raft::FrameDecoder::Result::kNeedMore) return true;
  raft::Hello hello;
  const bool is_hello =
      result == raft::FrameDecoder::Result::kFrame &&
      raft::DecodeHello(frame.payload, &hello) == raft::FrameError::kNone;
  awaiting_hello_.erase(found);
  if (!is_hello) return true;  // the replica refuses it, and counts it
  UpdateView(raft);
  view_.founding = founding;
  PeerClaim claim{.node = hello.node,
                  .host = HostOfAddress(hello.address),
                  .introduction = hello.introduction,
                  .certifies = [this, connection](const std::string& name) {
                    return !name.empty() &&
                           transport_->Certifies(connection, name);
                  }};
  const PeerVerdict verdict = JudgeNewPeer(view_, claim);
  if (verdict == PeerVerdict::kRefuseUnknownNode &&
      IsOfReplacedCluster(view_, claim)) {
    return true;
  }
  Admitted peer{.claim = std::move(claim), .verdict = verdict};
  Report(peer);
  if (Admits(verdict)) admitted_.emplace(connection, std::move(peer));
  return Admits(verdict);
}

std::vector<registry::ConnectionId> PeerGuard::TakeRefused(
    const raft::Raft& raft) {
  if (!enabled_ || (!view_changed_ && view_.leader == raft.leader() &&
                    members_index_ == raft.members_index())) {
    return {};
  }
  UpdateView(raft);
  view_changed_ = false;
  ForgetClosed();
  std::vector<registry::ConnectionId> refused;
  for (auto& [connection, peer] : admitted_) {
    peer.verdict = JudgeOpenPeer(view_, peer.claim, peer.verdict);
    if (Admits(peer.verdict)) continue;
    Report(peer);
    refused.push_back(connection);
  }
  for (const registry::ConnectionId connection : refused) Forget(connection);
  return refused;
}

void PeerGuard::Report(const Admitted& peer) {
  const std::string host = EscapeForLog(HostOfPeer(view_, peer.claim));
  const std::string who = absl::StrCat(
      peer.claim.node.valid() ? ToString(peer.claim.node) : "a node", " at ",
      host);
  std::string text;
  switch (peer.verdict) {
    case PeerVerdict::kAdmit:
      return;
    case PeerVerdict::kAdmitWithoutLeader:
      text = absl::StrCat("accepted a connection from ", who,
                          " although it is not a known member: this node has "
                          "no leader, so its member list may be outdated");
      break;
    case PeerVerdict::kRefuseName:
      text = absl::StrCat("refused a connection from ", who,
                          ": its certificate does not contain the name ",
                          view_.peer_name);
      break;
    case PeerVerdict::kRefuseHost:
      text = absl::StrCat("refused a connection from ", who,
                          ": its certificate does not contain the name ", host);
      break;
    case PeerVerdict::kRefuseUnknownNode:
      text = absl::StrCat("refused a connection from ", who,
                          ": it is not a known member, and its certificate "
                          "does not match any host in the cluster");
      break;
  }
  if (const auto line = limiter_.Filter(text, Now())) {
    log_.Warn("TLS: ", *line);
  }
}

}  // namespace raregistry::net

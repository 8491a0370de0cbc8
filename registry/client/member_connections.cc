#include "registry/client/member_connections.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"
#include "raft/wire/codec.h"
#include "raft/wire/secret.h"
#include "registry/client/in_place.h"
#include "registry/wire/protocol_codec.h"

namespace raregistry::registry {
namespace {

// A smaller response fits into one packet.
constexpr size_t kLargeResponseBytes = 1 << 10;

}  // namespace

struct MemberConnections::Connection {
  ConnectionId id;
  LinkId link;
  bool only_identifies = false;
  bool hello_received = false;
  WrongAddress wrong = WrongAddress::kNone;
  std::string limit;    // see LinkClosed
  std::string address;  // of the member, as it says
  ClusterIds ids;       // of its hello
  raft::FrameDecoder decoder{raft::kHelloFrameBytesMax};
  std::string out;  // frames of this turn
  size_t last_batch_bytes = 0;
};

MemberConnections::MemberConnections(const ClientOptions& options,
                                     Transport* transport, Happened happened)
    : boot_(options.seed),
      is_operator_(options.is_operator),
      compares_(options.compares_endpoints),
      name_(TruncatedAtCharacter(options.name, kIdentityFieldBytesMax)),
      bound_to_(options.bound_to),
      named_(options.cluster.value_or(raft::ClusterId())),
      transport_(transport),
      happened_(std::move(happened)) {}

MemberConnections::~MemberConnections() {
  for (const auto& [id, connection] : connections_) transport_->Close(id);
}

void MemberConnections::Perform(const OpenLink& open) {
  auto connection = std::make_unique<Connection>();
  connection->id = transport_->Connect(open.address);
  connection->link = open.link;
  connection->only_identifies = open.only_identifies;
  links_.emplace(open.link, connection->id);
  const ConnectionId id = connection->id;
  connections_.emplace(id, std::move(connection));
}

void MemberConnections::Perform(const CloseLink& close) {
  const auto it = links_.find(close.link);
  CHECK(it != links_.end());
  transport_->Close(it->second);
  connections_.erase(it->second);
  links_.erase(it);
}

void MemberConnections::Perform(const SendRequest& send) {
  const auto it = links_.find(send.link);
  CHECK(it != links_.end());
  Connection& connection = *connections_.at(it->second);
  std::string* out = &connection.out;
  if (out->empty()) {
    out->reserve(std::max<size_t>(connection.last_batch_bytes, 128));
  }
  const size_t begin = raft::BeginFrame(out);
  AppendClientRequest(send.request, out);
  raft::EndFrame(begin, raft::FrameType::kClientRequest, out);
}

// Hello goes first, and requests wait for the member's: see `cluster_`.
void MemberConnections::OnOpened(ConnectionId id) {
  const auto it = connections_.find(id);
  if (it == connections_.end()) return;
  const bool only_identifies = it->second->only_identifies;
  std::optional<std::string> secret =
      only_identifies ? "" : transport_->SecretFor(id);
  if (!secret.has_value()) {
    it->second->wrong = WrongAddress::kOverheard;
    return Refuse(id);
  }
  raft::Hello hello;
  // A node hangs up on the ID of another cluster, without stating its own.
  if (!only_identifies && named_ == raft::ClusterId()) hello.cluster = cluster_;
  hello.boot = boot_;
  hello.source = transport_->SourceOf(id);
  hello.asks_for_leader = compares_;
  hello.role =
      is_operator_ ? raft::ClientRole::kOperator : raft::ClientRole::kProgram;
  if (*secret == raft::kStayAnonymous) {
    hello.certificates.emplace_back(raft::kNoCertificateName);
  } else {
    hello.secret = *std::move(secret);
  }
  // A very long secret needs all of the frame.
  if (hello.secret.size() <= raft::kHelloFrameBytesMax / 2) {
    hello.client_name = name_;
  }
  std::string payload;
  raft::EncodeHello(hello, &payload);
  raft::AppendFrame(raft::FrameType::kHello, payload, &it->second->out);
}

void MemberConnections::OnBytes(ConnectionId id, std::string_view bytes) {
  const auto it = connections_.find(id);
  if (it == connections_.end()) return;
  Connection* connection = it->second.get();
  connection->decoder.Feed(bytes);
  while (true) {
    raft::Frame frame;
    const auto result = connection->decoder.Next(&frame);
    if (result == raft::FrameDecoder::Result::kNeedMore) {
      if (connection->hello_received &&
          connection->decoder.buffered_bytes() >= kLargeResponseBytes) {
        happened_(BytesArrived{connection->link});
      }
      return;
    }
    if (result == raft::FrameDecoder::Result::kBad ||
        !OnFrame(connection, frame)) {
      if (!connection->hello_received &&
          connection->wrong == WrongAddress::kNone) {
        connection->wrong = WrongAddress::kNoMember;
      }
      return Refuse(id);
    }
    if (!connections_.contains(id)) return;  // the client left this member
  }
}

bool MemberConnections::OnFrame(Connection* connection,
                                const raft::Frame& frame) {
  if (!connection->hello_received) {
    return frame.type == raft::FrameType::kHello &&
           OnHello(connection, frame.payload);
  }
  if (frame.type != raft::FrameType::kClientResponse) return false;
  if (!MayUse(connection)) return false;  // The owner has changed the IDs.
  ClientEvent event(std::in_place_type<ResponseReceived>,
                    DefaultInPlace<ResponseReceived>());
  auto& received = std::get<ResponseReceived>(event);
  received.link = connection->link;
  if (!DecodeClientResponse(frame.payload, &received.response)) return false;
  happened_(std::move(event));
  return true;
}

bool MemberConnections::OnHello(Connection* connection,
                                std::string_view payload) {
  raft::Hello hello;
  if (raft::DecodeHello(payload, &hello) != raft::FrameError::kNone) {
    return false;
  }
  if (hello.for_members) {
    connection->wrong = WrongAddress::kForMembers;
    return false;
  }
  connection->ids = {hello.cluster, hello.introduction.cluster};
  if (named_ != raft::ClusterId() && hello.cluster != named_) {
    connection->wrong = WrongAddress::kNotNamed;
    return false;
  }
  const LinkOpened opened{.link = connection->link,
                          .version = hello.versions.understands,
                          .founding = hello.introduction.cluster,
                          .cluster = hello.cluster,
                          .leaderless = hello.leaderless};
  if (connection->only_identifies) {
    happened_(opened);  // The client closes the link.
    return true;
  }
  if (!MayUse(connection)) return false;
  if (cluster_ == raft::ClusterId()) cluster_ = hello.cluster;
  if (hello.cluster != cluster_) {
    connection->wrong = WrongAddress::kOtherCluster;
    return false;
  }
  if (!hello.full.empty()) {
    connection->wrong = WrongAddress::kFull;
    connection->limit = std::move(hello.full);
    std::erase_if(connection->limit, [](char c) { return c < ' ' || c > '~'; });
    return false;
  }
  connection->hello_received = true;
  connection->address = std::move(hello.address);
  connection->decoder.set_frame_bytes_max(raft::kFrameBytesMax);
  happened_(opened);
  return true;
}

bool MemberConnections::MayUse(Connection* connection) {
  if (bound_to_ == nullptr || bound_to_->Adopt(connection->ids)) return true;
  connection->wrong = WrongAddress::kOtherCluster;
  return false;
}

std::string MemberConnections::AddressOf(LinkId link) const {
  const auto found = links_.find(link);
  return found == links_.end() ? "" : connections_.at(found->second)->address;
}

void MemberConnections::Refuse(ConnectionId id) {
  transport_->Close(id);
  OnClosed(id);
}

void MemberConnections::OnClosed(ConnectionId id) {
  const auto it = connections_.find(id);
  if (it == connections_.end()) return;
  const LinkClosed closed{
      it->second->link, it->second->wrong, it->second->limit,
      it->second->wrong == WrongAddress::kNotNamed ? it->second->ids.cluster
                                                   : raft::ClusterId()};
  links_.erase(closed.link);
  connections_.erase(it);
  happened_(closed);
}

void MemberConnections::OnTurnEnd() {
  for (const auto& [id, connection] : connections_) {
    if (connection->out.empty()) continue;
    connection->last_batch_bytes = connection->out.size();
    transport_->Send(id, std::exchange(connection->out, {}));
  }
}

bool MemberConnections::Owns(ConnectionId id) const {
  return connections_.contains(id);
}

std::optional<ConnectionId> MemberConnections::ConnectionOf(LinkId link) const {
  const auto found = links_.find(link);
  if (found == links_.end()) return std::nullopt;
  return found->second;
}

}  // namespace raregistry::registry

#include "registry/calls/host_connections.h"

#include <utility>

#include "registry/calls/calls_codec.h"

namespace raregistry::registry {

HostConnections::HostConnections(std::string program, Transport* transport,
                                 Happened happened)
    : program_(std::move(program)),
      transport_(transport),
      happened_(std::move(happened)) {}

HostConnections::~HostConnections() {
  for (const auto& [id, connection] : connections_) transport_->Close(id);
}

void HostConnections::Perform(const OpenHost& open) {
  const ConnectionId id = transport_->ConnectToProgram(open.address);
  auto connection = std::make_unique<Connection>();
  connection->address = open.address;
  connections_.emplace(id, std::move(connection));
  by_address_[open.address] = id;
}

void HostConnections::Perform(const CloseHost& close) {
  const auto found = by_address_.find(close.address);
  transport_->Close(found->second);
  connections_.erase(found->second);
  by_address_.erase(found);
}

void HostConnections::Perform(SendMessage send) {
  Send(send.address, {.id = send.message.value(),
                      .process = send.process,
                      .text = std::move(send.text),
                      .timeout = send.timeout});
}

void HostConnections::Send(const std::string& address, CallRequest request) {
  const ConnectionId id = by_address_.at(address);
  std::string& payload = connections_.at(id)->payload;
  payload = EncodeCallRequest(std::move(request), std::move(payload));
  OutputOf(id).Add(raft::FrameType::kClientRequest, payload);
}

PacedStream& HostConnections::OutputOf(ConnectionId id) {
  Connection& connection = *connections_.at(id);
  if (!std::exchange(connection.has_output, true)) with_output_.push_back(id);
  return connection.stream;
}

void HostConnections::StopPacing() {
  paces_ = false;
  for (const auto& [id, connection] : connections_) OutputOf(id).StopPacing();
}

void HostConnections::OnOpened(ConnectionId id) {
  const auto found = connections_.find(id);
  if (found == connections_.end()) return;
  OutputOf(id).AddUrgent(raft::FrameType::kHello,
                         EncodeCallsHello({.version_max = kEchoingCallsVersion,
                                           .cluster = cluster_,
                                           .program = program_,
                                           .connection = ++dialled_}));
}

void HostConnections::OnBytes(ConnectionId id, std::string_view bytes) {
  const auto found = connections_.find(id);
  if (found == connections_.end()) return;
  found->second->stream.OnBytes(now_);
  found->second->decoder.Feed(bytes);
  while (connections_.contains(id)) {
    raft::Frame frame;
    const auto result = connections_.at(id)->decoder.Next(&frame);
    if (result == raft::FrameDecoder::Result::kNeedMore) {
      Connection& connection = *connections_.at(id);
      if (connection.hello_received &&
          connection.decoder.buffered_bytes() >= kLargeMessageBytes) {
        slow_transfer_ |= connection.stream.OnPartOfFrame(now_);
        happened_(MessageAnswered{.address = connection.address,
                                  .message = MessageId(kProgressId),
                                  .outcome = CallOutcome::kNoProcess});
      }
      return;
    }
    if (result == raft::FrameDecoder::Result::kBad || !OnFrame(id, frame)) {
      transport_->Close(id);
      return OnClosed(id);
    }
  }
}

bool HostConnections::OnFrame(ConnectionId id, const raft::Frame& frame) {
  Connection& connection = *connections_.at(id);
  std::string address = connection.address;
  if (!connection.hello_received) {
    CallsHello hello;
    if (frame.type != raft::FrameType::kHello ||
        !DecodeCallsHello(frame.payload, &hello) ||
        (hello.cluster != cluster_ && hello.cluster != raft::ClusterId())) {
      return false;
    }
    connection.hello_received = true;
    if (paces_ && hello.version_max >= kEchoingCallsVersion) {
      connection.stream.SetProbe(raft::FrameType::kClientRequest,
                                 EncodeCallRequest({.id = kCallerProbeId}));
    }
    connection.decoder.set_frame_bytes_max(raft::kFrameBytesMax);
    const bool indirect = !hello.source.empty() &&
                          IsIndirect(hello.source, transport_->SourceOf(id));
    happened_(HostOpened{address, std::move(hello.program), indirect});
    return true;
  }
  CallResponse response;
  if (frame.type != raft::FrameType::kClientResponse ||
      !DecodeCallResponse(frame.payload, &response)) {
    return false;
  }
  // After a report of progress, the host has more to send or receive. Behind a
  // shared queue, frames can arrive quickly, but with long pauses.
  slow_transfer_ |= connection.stream.OnPartOfFrame(now_);
  if (response.id != kProgressId) connection.stream.OnEndOfFrame();
  if (response.id == kHostProbeId) {
    OutputOf(id).AddUrgent(raft::FrameType::kClientRequest,
                           EncodeCallRequest({.id = kHostProbeId}));
    return true;
  }
  if (response.id == kCallerProbeId) {
    slow_transfer_ |= OutputOf(id).OnEcho(now_);
  }
  if (response.outcome == CallOutcome::kClosing) {
    Perform(CloseHost{address});
    happened_(HostClosed{.address = address, .nothing_begun = true});
    return true;
  }
  happened_(MessageAnswered{.address = std::move(address),
                            .message = MessageId(response.id),
                            .outcome = response.outcome,
                            .text = std::move(response.text)});
  return true;
}

void HostConnections::OnClosed(ConnectionId id, bool refused) {
  const auto found = connections_.find(id);
  if (found == connections_.end()) return;
  const std::string address = found->second->address;
  by_address_.erase(address);
  connections_.erase(found);
  happened_(HostClosed{.address = address, .refused = refused});
}

void HostConnections::OnTurnEnd() {
  for (const ConnectionId id : with_output_) {
    const auto found = connections_.find(id);
    if (found == connections_.end()) continue;
    found->second->has_output = false;
    std::string().swap(found->second->payload);
    std::string batch = found->second->stream.Take(now_);
    if (!batch.empty()) transport_->Send(id, std::move(batch));
  }
  with_output_.clear();
}

}  // namespace raregistry::registry

// Fuzzes the protocol of calls between programs. The first byte selects the
// receiving side, and whether the rest is framed. That side must either accept
// the input or close the connection.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "raft/base/check.h"
#include "raft/io/raft_io.h"
#include "raft/wire/frame.h"
#include "registry/calls/calls.h"
#include "registry/calls/calls_receiver.h"
#include "registry/calls/host_connections.h"

namespace {

using raregistry::raft::AppendFrame;
using raregistry::raft::FrameType;
using raregistry::raft::Millis;
using raregistry::raft::Time;
using raregistry::registry::CallOutcome;
using raregistry::registry::CallRequest;
using raregistry::registry::Calls;
using raregistry::registry::CallsEffects;
using raregistry::registry::CallsEvent;
using raregistry::registry::CallsReceiver;
using raregistry::registry::CallTicket;
using raregistry::registry::ConnectionId;
using raregistry::registry::HostConnections;

constexpr ConnectionId kConnection(1);

class OneConnection : public raregistry::registry::Transport {
 public:
  ConnectionId Connect(const std::string&) override {
    closed = false;
    return kConnection;
  }
  size_t Send(ConnectionId, std::string) override {
    CHECK(!closed);
    return 0;
  }
  void Close(ConnectionId) override { closed = true; }
  bool closed = false;
};

// Pieces of 1 to 100 bytes, each in a frame of `type` or bare.
template <typename Side>
void Feed(std::string_view bytes, bool framed, FrameType type, Side* side,
          const OneConnection& transport) {
  while (!bytes.empty() && !transport.closed) {
    const size_t size = static_cast<uint8_t>(bytes[0]) % 100 + size_t{1};
    const std::string_view piece = bytes.substr(1, size);
    bytes.remove_prefix(1 + piece.size());
    std::string sent(piece);
    if (framed) {
      sent.clear();
      AppendFrame(type, piece, &sent);
    }
    side->OnBytes(kConnection, sent);
    side->OnTurnEnd();
  }
}

void FeedReceiver(std::string_view bytes, bool framed) {
  OneConnection transport;
  CallsReceiver* answering = nullptr;
  CallsReceiver receiver(&transport, Time(1),
                         [&](const CallTicket& ticket, CallRequest request) {
                           answering->Answer(ticket, CallOutcome::kReplied,
                                             std::move(request.text));
                         });
  answering = &receiver;
  receiver.OnAccepted(kConnection, raregistry::registry::Listener::kClient);
  if (framed) {
    std::string hello;
    AppendFrame(FrameType::kHello,
                raregistry::registry::EncodeCallsHello(
                    {.program = "fuzz", .connection = 1}),
                &hello);
    receiver.OnBytes(kConnection, hello);
  }
  Feed(bytes, framed, FrameType::kClientRequest, &receiver, transport);
}

// The machine of a caller with its connections.
class Caller {
 public:
  explicit Caller(OneConnection* transport)
      : hosts_("fuzz", transport,
               [this](CallsEvent event) { Do(std::move(event)); }) {}
  void Do(CallsEvent event) {
    CallsEffects effects;
    calls_.Step(std::move(event), &effects);
    for (auto& effect : effects) {
      std::visit(
          [this](auto& e) {
            if constexpr (requires { hosts_.Perform(std::move(e)); }) {
              hosts_.Perform(std::move(e));
            } else {
              ++told_;
            }
          },
          effect);
    }
  }
  void OnOpened(ConnectionId id) { hosts_.OnOpened(id); }
  void OnBytes(ConnectionId id, std::string_view bytes) {
    hosts_.OnBytes(id, bytes);
  }
  void OnTurnEnd() { hosts_.OnTurnEnd(); }
  uint64_t told() const { return told_; }

 private:
  Calls calls_{Time(1)};
  HostConnections hosts_;
  uint64_t told_ = 0;
};

// The caller is told once of each of its messages, whatever the server says.
void FeedLink(std::string_view bytes, bool framed) {
  constexpr uint64_t kMessages = 3;
  OneConnection transport;
  Caller link(&transport);
  for (uint64_t i = 1; i <= kMessages; ++i) {
    link.Do(raregistry::registry::StartMessage{
        .message = raregistry::registry::MessageId(i),
        .registry = "r",
        .key = "k",
        .only = {{{raregistry::registry::SessionId(7), 1}, "there:1"}},
        .deadline = Time(1) + Millis(1'000)});
  }
  link.OnOpened(kConnection);
  if (framed) {
    std::string hello;
    AppendFrame(FrameType::kHello, raregistry::registry::EncodeCallsHello({}),
                &hello);
    link.OnBytes(kConnection, hello);
  }
  Feed(bytes, framed, FrameType::kClientResponse, &link, transport);
  link.Do(raregistry::raft::Tick{Time(1) + Millis(1'000)});
  CHECK_EQ(link.told(), kMessages);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1,
                               size - 1);
  const bool framed = (data[0] & 2) != 0;
  (data[0] & 1) != 0 ? FeedLink(bytes, framed) : FeedReceiver(bytes, framed);
  return 0;
}

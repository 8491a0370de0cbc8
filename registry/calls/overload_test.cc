// A server with too many calls, a caller that reads too slowly, and a slow
// link.
#include <string>
#include <variant>

#include "gtest/gtest.h"
#include "registry/calls/calls_receiver.h"
#include "registry/calls/host_connections.h"
#include "registry/calls/mailbox.h"

namespace raregistry::registry {
namespace {

TEST(MailboxOverloadTest, CallsKeepSucceedingAndSentMessagesNeverExpire) {
  for (const auto& [handler_ms, gap_ms] :
       {std::pair(100, 80), {100, 10}, {3'000, 500}}) {
    Mailbox mailbox;
    raft::Time free_at;
    int in_time = 0;
    for (int ms = 0; ms < 60'000; ++ms) {
      const raft::Time now = raft::Time() + raft::Millis(ms);
      if (ms % gap_ms == 0) {
        mailbox.Put({.arrived = now, .deadline = now + raft::Millis(5'000)});
      }
      if (ms == 40'000) mailbox.Put({.text = "sent"});
      while (free_at <= now) {
        if (mailbox.running()) mailbox.End();
        const auto next = mailbox.Begin(now, raft::Time::Never());
        if (!next.has_value()) break;
        EXPECT_FALSE(next->late && next->text == "sent");
        if (next->late) continue;
        free_at = now + raft::Millis(handler_ms);
        in_time += free_at < next->deadline ? 1 : 0;
      }
    }
    EXPECT_GE(in_time * handler_ms, 0.8 * 60'000) << gap_ms;
  }
}

struct SlowTransport : Transport {
  ConnectionId Connect(const std::string& /*address*/) override { return {}; }
  size_t Send(ConnectionId /*id*/, std::string bytes) override {
    return unsent += bytes.size();
  }
  void Close(ConnectionId /*id*/) override { closed = true; }
  size_t unsent = 0;
  bool closed = false;
};

TEST(ReceiverOverloadTest, ClosesOnlyAConnectionThatIsNotRead) {
  SlowTransport transport;
  raft::Time now;
  const ConnectionId id(1);
  CallsReceiver receiver(&transport, now, nullptr);
  std::string hello;
  raft::AppendFrame(raft::FrameType::kHello,
                    EncodeCallsHello({.program = "p", .connection = 1}),
                    &hello);
  receiver.OnAccepted(id, Listener::kClient);
  receiver.OnBytes(id, hello);
  transport.unsent = 300 << 20;
  for (const bool reads : {true, false}) {
    for (int second = 0; second < 60; ++second) {
      receiver.OnTime(now = now + raft::Millis(1'000));
      receiver.OnTurnEnd();
      if (reads) transport.unsent -= 1'000;
    }
    EXPECT_EQ(transport.closed, !reads);
    EXPECT_EQ(receiver.TakeCongestion(),
              std::vector({CallerCongested{id, reads}}));
  }
}

struct PacketTransport : Transport {
  ConnectionId Connect(const std::string& /*address*/) override {
    return ConnectionId(1);
  }
  size_t Send(ConnectionId /*id*/, std::string bytes) override {
    return unsent.append(bytes).size();
  }
  void Close(ConnectionId /*id*/) override {}
  std::string TakePacket() {
    std::string packet = unsent.substr(0, 1'400);
    unsent.erase(0, packet.size());
    return packet;
  }
  std::string unsent;
};

TEST(SlowCallTest, TheHostIsNeverSilentWhileBytesMoveInEitherDirection) {
  PacketTransport up;
  PacketTransport down;
  const ConnectionId id(1);
  raft::Time now;
  raft::Time heard;
  std::string reply;
  HostConnections caller("p", &up, [&](const CallsEvent& event) {
    heard = now;
    if (const auto* got = std::get_if<MessageAnswered>(&event)) {
      reply += got->text;
    }
  });
  CallsReceiver host(&down, now, [&](const auto& ticket, const auto& request) {
    host.Answer(ticket, CallOutcome::kReplied, request.text);
  });
  caller.Perform(OpenHost{"a"});
  caller.OnOpened(id);
  host.OnAccepted(id, Listener::kClient);
  const std::string text(100'000, 'x');
  caller.Send("a", {.id = 1, .process = {SessionId(1), 1}, .text = text});
  caller.OnTurnEnd();
  while (!up.unsent.empty() || !down.unsent.empty()) {
    host.OnTime(now = now + raft::Millis(100));
    if (!up.unsent.empty()) host.OnBytes(id, up.TakePacket());
    host.OnTurnEnd();
    if (!down.unsent.empty()) caller.OnBytes(id, down.TakePacket());
    ASSERT_LT(now - heard, CallsOptions().silence);
  }
  EXPECT_EQ(reply, text);

  // The caller has not echoed the host's probes yet.
  host.Finish();
  EXPECT_LT(host.AwaitsEchoUntil(), now) << "a silent caller delays the exit";
  caller.OnTurnEnd();
  host.OnBytes(id, up.TakePacket());
  EXPECT_EQ(host.AwaitsEchoUntil(), raft::Time::Never());

  for (uint64_t i = 2; i <= 4; ++i) caller.Send("a", {.id = i, .text = text});
  caller.OnTurnEnd();
  EXPECT_LT(up.unsent.size(), 2 * text.size());
  caller.StopPacing();
  caller.OnTurnEnd();
  EXPECT_GT(up.unsent.size(), 3 * text.size());
}

TEST(MailboxOverloadTest, ACongestedCallerDelaysOnlyItsOwnMessages) {
  Mailbox mailbox;
  for (const char* text : {"1a", "2a", "3a", "1b", "2b", "3b", "1c"}) {
    mailbox.Put({{ConnectionId(text[0] - '0')}, text});
  }
  const auto run = [&](const std::string& congested, int count) {
    std::string ran;
    for (; count > 0; --count) {
      mailbox.HoldBack([&](ConnectionId id) {
        return congested.find(std::to_string(id.value())) != std::string::npos;
      });
      if (const auto next = mailbox.Begin({}, raft::Time::Never())) {
        ran += next->text;
        mailbox.End();
      }
    }
    return ran;
  };
  EXPECT_EQ(run("12", 3), "3a3b");
  EXPECT_TRUE(mailbox.empty());
  mailbox.Put({{ConnectionId(4)}, "4a"});
  EXPECT_EQ(run("", 2), "1a2a");
  EXPECT_EQ(run("1", 1), "2b");
  std::string left;
  for (const Mailbox::Item& item : mailbox.TakeAll()) left += item.text;
  EXPECT_EQ(left, "1b1c4a");
}

}  // namespace
}  // namespace raregistry::registry

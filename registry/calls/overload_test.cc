// A server with too many calls, and a caller that reads too slowly.
#include <string>

#include "gtest/gtest.h"
#include "registry/calls/calls_receiver.h"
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

}  // namespace
}  // namespace raregistry::registry

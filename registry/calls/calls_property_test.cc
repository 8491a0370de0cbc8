// Checks what the caller of Calls relies on, for any responses of the cluster
// and the servers, in any order.
#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "rapidcheck.h"
#include "rapidcheck/gtest.h"
#include "registry/calls/calls.h"
#include "registry/protocol/draws.h"

namespace raregistry::registry {
namespace {

using raft::Millis;
using raft::Time;

// Draws what happens next from a list of numbers, and keeps account.
class World {
 public:
  explicit World(std::vector<uint16_t> draws) : draws_(std::move(draws)) {}

  void Run() {
    while (!draws_.empty()) {
      const uint64_t what = Draw(16);
      if (what < 5) {
        Start();
      } else if (what < 7) {
        AnswerQuestion();
      } else if (what < 12) {
        AnswerMessage();
      } else if (what < 14) {
        Connect();
      } else {
        Pass(Millis(static_cast<int64_t>(Draw(3'000))));
      }
    }
    Pass(Millis(60'000));
    RC_ASSERT(open_.empty());
  }

 private:
  uint64_t Draw(uint64_t below) {
    if (draws_.empty()) return 0;
    const uint64_t drawn = draws_.back() % below;
    draws_.pop_back();
    return drawn;
  }
  static std::string Name(const char* kind, uint64_t number) {
    return kind + std::to_string(number);
  }

  void Pass(raft::Duration length) {
    now_ = now_ + length;
    // After a pause, replies get the first turn.
    if (length >= kOverslept) Step(raft::Tick{now_}, /*overslept=*/true);
    Step(raft::Tick{now_});
    for (const auto& [message, deadline] : open_) RC_ASSERT(deadline > now_);
  }

  void Start() {
    const MessageId message(++last_message_);
    const Time deadline = now_ + Millis(static_cast<int64_t>(Draw(4'000)) + 1);
    std::optional<ProcessAt> only;
    if (Draw(4) == 0) {
      only = ProcessAt{{SessionId(9), 1}, Name("host", Draw(3))};
    }
    open_[message] = deadline;
    Step(StartMessage{.message = message,
                      .registry = "r",
                      .key = Name("key", Draw(3)),
                      .only = only,
                      .text = std::string(Draw(2) * 400'000, 'x'),
                      .deadline = deadline});
  }

  void AnswerQuestion() {
    if (!follows_.empty() && Draw(2) == 0) {
      const RouteId route = *follows_.begin();
      follows_.erase(follows_.begin());
      return Step(HolderFollowed{route, Draw(2) == 0, Revision(5)});
    }
    if (finds_.empty()) return;
    const RouteId route = *finds_.begin();
    finds_.erase(finds_.begin());
    const uint64_t what = Draw(8);
    if (what == 0) {
      return Step(HolderFound{route, Failure{Error::kUnavailable, "nobody"}});
    }
    if (what == 1) {
      return Step(HolderFound{route, Failure{Error::kKindMismatch, "unique"}});
    }
    ReadReply reply{.revision = Revision(5)};
    if (what == 2) {
      reply.error = Error::kNotFound;
      return Step(HolderFound{route, std::move(reply)});
    }
    const SessionId session(Draw(3) + 1);
    reply.registrations.push_back({.pid = {session, 1}});
    if (what > 3) {
      reply.hosts.push_back({session, Name("host", session.value())});
    }
    Step(HolderFound{route, std::move(reply)});
  }

  void AnswerMessage() {
    if (sent_.empty() || connected_.empty()) return;
    auto one = sent_.begin();
    std::advance(one, Draw(sent_.size()));
    const auto [message, address] = *one;
    const auto outcome =
        static_cast<CallOutcome>(std::min<uint64_t>(Draw(6) + 1, 4));
    sent_.erase(one);
    if (outcome == CallOutcome::kNoProcess) may_go_again_.insert(message);
    if (outcome == CallOutcome::kNoProcess || outcome == CallOutcome::kFull) {
      may_have_begun_.erase(message);
    }
    Step(MessageAnswered{
        .address = address, .message = message, .outcome = outcome});
  }

  // A dial ends well or badly, or a connection breaks.
  void Connect() {
    if (!dialled_.empty()) {
      const std::string address = *dialled_.begin();
      dialled_.erase(dialled_.begin());
      if (Draw(4) == 0) return Step(HostClosed{.address = address});
      connected_.insert(address);
      return Step(HostOpened{address});
    }
    if (connected_.empty()) return;
    const std::string address = *connected_.begin();
    const bool nothing_begun = Draw(2) == 0;
    Forget(address, nothing_begun);
    Step(HostClosed{.address = address, .nothing_begun = nothing_begun});
  }

  void Forget(const std::string& address, bool nothing_begun) {
    connected_.erase(address);
    dialled_.erase(address);
    std::erase_if(sent_, [&](const auto& one) {
      if (one.second != address) return false;
      if (nothing_begun) {
        may_go_again_.insert(one.first);
        may_have_begun_.erase(one.first);
      }
      return true;
    });
  }

  void Step(CallsEvent event, bool overslept = false) {
    CallsEffects effects;
    calls_.Step(std::move(event), &effects);
    for (const CallsEffect& effect : effects) {
      std::visit([this](const auto& one) { On(one); }, effect);
    }
    if (!overslept) RC_ASSERT(calls_.NextDeadline() > now_);
  }

  void On(const FindHolder& find) {
    RC_ASSERT(finds_.insert(find.route).second);
  }
  void On(const FollowHolder& follow) {
    RC_ASSERT(follows_.insert(follow.route).second);
  }
  void On(const OpenHost& open) {
    RC_ASSERT(!connected_.contains(open.address));
    RC_ASSERT(dialled_.insert(open.address).second);
  }
  void On(const CloseHost& close) {
    RC_ASSERT(connected_.contains(close.address) ||
              dialled_.contains(close.address));
    Forget(close.address, /*nothing_begun=*/false);
  }
  // A message must be sent only over an open connection, never twice, and never
  // after its response.
  void On(const SendMessage& send) {
    RC_ASSERT(connected_.contains(send.address));
    if (send.message == MessageId()) {
      sent_.emplace(send.message, send.address);
      return;
    }
    RC_ASSERT(open_.contains(send.message));
    RC_ASSERT(ever_sent_.insert(send.message).second ||
              may_go_again_.erase(send.message) > 0);
    may_have_begun_.insert(send.message);
    sent_.emplace(send.message, send.address);
  }
  // A message ends once. Any other error says that it has certainly not begun.
  void On(const MessageDone& done) {
    RC_ASSERT(open_.erase(done.message) == 1);
    if (done.error == Error::kOk || done.error == Error::kOutcomeUnknown) {
      RC_ASSERT(ever_sent_.contains(done.message));
    } else {
      RC_ASSERT(!may_have_begun_.contains(done.message));
    }
  }

  std::vector<uint16_t> draws_;
  Time now_{1};
  Calls calls_{now_, {.window_messages = 4, .routes_max = 4}};
  uint64_t last_message_ = 0;
  std::map<MessageId, Time> open_;  // not ended, with deadlines
  std::set<RouteId> finds_;
  std::set<RouteId> follows_;
  std::set<std::string> dialled_;
  std::set<std::string> connected_;
  std::multimap<MessageId, std::string> sent_;  // awaiting a response
  std::set<MessageId> ever_sent_;
  std::set<MessageId> may_have_begun_;
  std::set<MessageId> may_go_again_;
};

RC_GTEST_PROP(CallsPropertyTest, EachMessageEndsOnceAndBeginsAtMostOnce, ()) {
  const auto draws =
      rc::gen::container<std::vector<uint16_t>>(testing::AnyBits<uint16_t>());
  World(*rc::gen::resize(600, draws)).Run();
}

}  // namespace
}  // namespace raregistry::registry

#include "tools/ctl/message_sweep.h"

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::ActorMessage;
using registry::Error;
using registry::MessagePlace;
using Kind = ActorMessage::Kind;

// The messages of the type "t". Handlers run only in `after_list_`.
class MessageSweepTest : public testing::Test, public MessageAccess {
 protected:
  registry::ReadReply List(const registry::ListMessages& list) override {
    registry::ReadReply reply{.revision = revision_};
    registry::MessagePage& page = reply.messages.emplace();
    page.totals.pending = stored_.size();
    auto next = stored_.upper_bound(
        list.after.value_or(MessagePlace{list.range.from, {}}));
    const auto has_next = [&] {
      return next != stored_.end() && list.range.Has(next->first.key);
    };
    for (; has_next() && reply.keys.size() < page_size_; ++next) {
      reply.keys.push_back(next->first.key);
      page.messages.push_back(next->second);
    }
    if (has_next()) {
      page.next = std::prev(next)->first;
    }
    ++lists_;
    listed_last_page_ = !has_next();
    after_list_();
    return reply;
  }

  std::vector<registry::CommandReply> Resolve(
      std::vector<registry::ResolveMessages> commands) override {
    std::vector<registry::CommandReply> replies(commands.size());
    for (size_t i = 0; i < commands.size(); ++i) {
      EXPECT_LE(commands[i].messages.size(), registry::kResolvedMessagesMax);
      EXPECT_EQ(commands[i].reschedule, reschedules_);
      if (i < errors_.size() && errors_[i] != Error::kOk) {
        replies[i].error = errors_[i];
        continue;
      }
      for (const MessagePlace& place : commands[i].messages) {
        replies[i].removed += stored_.erase(place);
      }
    }
    return replies;
  }

  registry::ActorMessageId Store(const std::string& key, ActorMessage message) {
    revision_ = revision_ + 1;
    message.id = registry::MessageIdAt(revision_, 0);
    stored_[{key, message.id}] = message;
    return message.id;
  }
  void StoreTimers(int count) {
    for (int i = 0; i < count; ++i) {
      Store("k" + std::to_string(i),
            {.kind = Kind::kTimer, .source = "beat", .method = "tick"});
    }
  }
  // The first `count` messages run, and each sends itself again.
  void Fire(size_t count) {
    for (const auto& [place, message] : std::exchange(stored_, {})) {
      if (count == 0) {
        stored_[place] = message;
      } else {
        --count;
        Store(place.key, message);
      }
    }
  }
  // Stores two pages of other messages, and a message that two actors pass to
  // each other so that it is never on the page that is read.
  void StoreElusiveMessage(int hops) {
    page_size_ = 1;
    Store("m", {.method = "other"});
    Store("n", {.method = "other"});
    const ActorMessage ball{
        .kind = Kind::kFromActor, .source = "t/a", .method = "ball"};
    after_list_ = [=, this,
                   place = MessagePlace{"z", Store("z", ball)}]() mutable {
      if (lists_ <= hops && stored_.erase(place) > 0) {
        const std::string key = listed_last_page_ ? "z" : "a";
        place = {key, Store(key, ball)};
      }
    };
  }
  SweepResult Discard(const MessageSelection& selection = {"t"}) {
    return DiscardMessages(this, selection);
  }

  std::map<MessagePlace, ActorMessage> stored_;
  registry::Revision revision_{1};
  size_t page_size_ = 1000;
  int lists_ = 0;
  bool listed_last_page_ = false;
  bool reschedules_ = false;
  std::function<void()> after_list_ = [] {};
  std::vector<Error> errors_;  // of the commands of each page
};

TEST_F(MessageSweepTest, RoundsContinueWhileTheyMakeProgress) {
  StoreTimers(3 * kFruitlessRoundsMax);
  after_list_ = [this] { Fire(stored_.size() - 1); };
  const SweepResult result = Discard();
  EXPECT_EQ(result.changed, 3u * kFruitlessRoundsMax);
  EXPECT_EQ(result.remaining, 0u);
  EXPECT_TRUE(stored_.empty());
}

TEST_F(MessageSweepTest, TimersThatAlwaysEscapeAreReported) {
  StoreTimers(5);
  after_list_ = [this] { Fire(2); };
  const SweepResult result = Discard();
  EXPECT_EQ(result.changed, 3u);
  EXPECT_EQ(result.remaining, 2u);
  EXPECT_EQ(result.remaining_key, "k0");
  EXPECT_EQ(result.remaining_method, "tick");
  EXPECT_EQ(lists_, kFruitlessRoundsMax + 3);
}

TEST_F(MessageSweepTest, LaterMessagesOfOtherSendersStay) {
  const registry::ClusterTime later(1);
  Store("a", {.kind = Kind::kFromActor, .source = "t/a"});
  Store("a", {.due = later});
  after_list_ = [this] {
    Fire(lists_ == 1 ? 2 : 0);
    Store("b", {.kind = Kind::kFromSession, .source = "7"});
    Store("b", {.kind = Kind::kFromActor, .source = "t2/a"});
    Store("b", {});
  };
  EXPECT_EQ(Discard().changed, 2u);
  EXPECT_EQ(lists_, 2);
  EXPECT_EQ(stored_.size(), 6u);
  EXPECT_EQ(stored_.begin()->first.key, "b");
}

TEST_F(MessageSweepTest, AMessageThatMovesToAnEarlierPageIsFound) {
  page_size_ = 1;
  Store("b", {});
  const auto id = Store("z", {});
  after_list_ = [this, id] {
    if (stored_.erase({"z", id}) > 0) {
      Store("a", {.kind = Kind::kFromActor, .source = "t/z"});
    }
  };
  EXPECT_EQ(Discard().changed, 2u);
  EXPECT_TRUE(stored_.empty());
}

TEST_F(MessageSweepTest, AMessageThatEvadesSeveralRoundsIsFound) {
  StoreElusiveMessage(/*hops=*/10);
  const SweepResult result = Discard({.type = "t", .method = "ball"});
  EXPECT_EQ(result.changed, 1u);
  EXPECT_FALSE(result.unconfirmed);
  EXPECT_EQ(stored_.size(), 2u);
}

TEST_F(MessageSweepTest, AMessageThatNoPageShowsPreventsSuccess) {
  StoreElusiveMessage(/*hops=*/1000);
  const SweepResult result = Discard({.type = "t", .method = "ball"});
  EXPECT_EQ(result.changed + result.remaining, 0u);
  EXPECT_TRUE(result.unconfirmed);
}

TEST_F(MessageSweepTest, OtherTrafficDoesNotHideATimerOrTheMessagesOfAKey) {
  StoreElusiveMessage(/*hops=*/1000);
  EXPECT_FALSE(Discard({.type = "t", .timer = "beat"}).unconfirmed);
  Store("m", {.method = "other"});
  EXPECT_FALSE(Discard({.type = "t",
                        .range = registry::KeyRange::OfKey("m"),
                        .method = "ball"})
                   .unconfirmed);
}

TEST_F(MessageSweepTest, APrefixWithPagesOfSparedMessagesIsConfirmed) {
  page_size_ = 1;
  StoreTimers(3);
  Store("z", {});
  const SweepResult result =
      Discard({.type = "t",
               .range = registry::KeyRange::OfPrefix("k"),
               .spared_keys = {"k0", "k1"}});
  EXPECT_EQ(result.changed, 1u);
  EXPECT_FALSE(result.unconfirmed);
  EXPECT_EQ(stored_.size(), 3u);
}

TEST_F(MessageSweepTest, ADelayedSuccessorThatHasFailedIsDiscarded) {
  const registry::ClusterTime sent(1);
  const registry::ClusterTime due(2);
  Store("a", {.sent = sent, .due = due});
  after_list_ = [=, this] {
    if (lists_ == 1) {
      stored_.clear();
      Store("a", {.failures = 1, .sent = sent, .due = due, .first_due = due});
      Store("b", {.failures = 1, .sent = sent, .due = due, .first_due = sent});
    }
  };
  EXPECT_EQ(Discard().changed, 1u);
  EXPECT_EQ(stored_.begin()->first.key, "b");
}

TEST_F(MessageSweepTest, IdleMessagesAreReadOnce) {
  StoreTimers(2500);
  EXPECT_EQ(Discard().changed, 2500u);
  EXPECT_EQ(lists_, 4);
}

TEST_F(MessageSweepTest, AllConditionsMustHold) {
  StoreTimers(3);
  Store("k0", {.kind = Kind::kTimer, .source = "7", .method = "tick"});
  Store("k0", {.kind = Kind::kFromSession, .source = "7", .method = "add"});
  EXPECT_EQ(Discard({.type = "t", .method = "add", .timer = "7"}).changed, 0u);
  EXPECT_EQ(Discard({.type = "t", .timer = "7"}).changed, 1u);
  EXPECT_EQ(
      Discard({.type = "t", .spared_keys = {"k1"}, .method = "tick"}).changed,
      2u);
  EXPECT_EQ(stored_.size(), 2u);
}

TEST_F(MessageSweepTest, AnIdThatRunsFirstIsNotFound) {
  const auto id = Store("k", {.kind = Kind::kTimer});
  after_list_ = [this] { Fire(1); };
  EXPECT_EQ(Discard({.type = "t", .id = id}).error, Error::kNotFound);
  EXPECT_EQ(stored_.size(), 1u);
}

TEST_F(MessageSweepTest, FailingKeepsMessagesThatOnlyLostTheirHost) {
  Store("a", {.interruptions = 1});
  Store("b", {.interruptions = registry::kInterruptionsMax});
  Store("c", {.failures = 1});
  const SweepResult result = Discard({.type = "t", .failing = true});
  EXPECT_EQ(result.changed, 2u);
  EXPECT_EQ(result.kept, 1u);
  EXPECT_EQ(result.remaining, 0u);
}

TEST_F(MessageSweepTest, OnlyTimersFromTheFutureAreRescheduled) {
  const registry::ClusterTime hour(3'600'000'000);
  Store("a", {.sent = hour, .due = hour});
  Store("b", {.due = hour});
  Store("c", {.sent = hour});
  Store("d", {.failures = 1, .sent = hour, .due = hour});
  reschedules_ = true;
  EXPECT_EQ(RescheduleMessages(this, {"t"}).changed, 1u);
  EXPECT_EQ(stored_.begin()->first.key, "b");
}

TEST(SentInFutureTextTest, NamesTheCauseAndTheRemedy) {
  EXPECT_EQ(SentInFutureText(0, "t"), "");
  const std::string text = SentInFutureText(2, "t");
  EXPECT_NE(text.find("clock"), std::string::npos);
  EXPECT_NE(text.find("messages reschedule t`"), std::string::npos);
}

TEST_F(MessageSweepTest, AnUnknownOutcomeEndsTheSweep) {
  StoreTimers(1500);
  errors_ = {Error::kOk, Error::kOutcomeUnknown, Error::kSessionExpired};
  const SweepResult result = Discard();
  EXPECT_EQ(result.error, Error::kOutcomeUnknown);
  EXPECT_EQ(result.changed, 1500 - stored_.size());
  EXPECT_EQ(lists_, 1);
}

}  // namespace
}  // namespace raregistry::tools::registryctl

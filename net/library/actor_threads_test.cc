// The thread pool of an ActorHost, and nested calls.
#include <raregistry/actors.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <iterator>
#include <string>
#include <thread>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"

namespace raregistry {
namespace {

class ActorThreadsTest : public testing::Test {
 protected:
  void CallEach(int count, const std::string& method) {
    for (int i = 0; i < count; ++i) {
      actors_.CallThen(std::to_string(i), method, "", responses_.Sink());
    }
  }
  void ExpectResponses(int count) {
    for (int i = 0; i < count; ++i) ASSERT_EQ(TextOf(responses_.Take()), "");
  }

  Responses responses_;
  Client cluster_{InMemory()};
  Actors actors_{cluster_, "notes"};
};

TEST_F(ActorThreadsTest, TheBoundIsReachedAndNeverExceeded) {
  std::atomic<int> running = 0;
  std::atomic<int> begun = 0;
  const auto work = [&](auto&, auto&) {
    EXPECT_LE(++running, 3);
    ++begun;
    PollUntil([&] { return begun >= 3; });
    std::this_thread::sleep_for(std::chrono::milliseconds(3));
    --running;
  };
  const ActorHost host =
      actors_.Host(Notes().Write("work", work), {.threads = 3});
  CallEach(50, "work");
  ExpectResponses(50);
}

TEST_F(ActorThreadsTest, MessagesKeepToTheirShareWhenTheyBecomeSlow) {
  constexpr int kQuick = 150;
  constexpr int kAll = 250;
  std::atomic<int> begun = 0;
  std::atomic<bool> blocked = true;
  const auto work = [&](auto&, auto&) {
    if (++begun > kQuick) PollUntil([&] { return !blocked; });
  };
  const auto start = [](auto&, auto&, WriteContext& context) {
    for (int i = 0; i < kAll; ++i) {
      context.Send("notes", std::to_string(i), "work", "");
    }
  };
  const ActorHost host = actors_.Host(
      Notes().Write("work", work).Write("start", start), {.threads = 4});
  EXPECT_EQ(TextOf(actors_.Call("sender", "start")), "");
  PollUntil([&] { return begun >= kQuick + 2; });
  CallEach(kAll, "get");
  ExpectResponses(kAll - 2);
  EXPECT_EQ(begun, kQuick + 2);
  blocked = false;
  ExpectResponses(2);
  PollUntil([&] { return begun >= kAll; });
}

TEST_F(ActorThreadsTest, AQuickKeyPassesTheCallsThatWaitForAThread) {
  constexpr int kCalls = 40;
  std::atomic<int> begun = 0;
  std::atomic<int> begun_before_quick = 0;
  std::atomic<bool> blocked = true;
  const auto work = [&](auto&, auto&) {
    ++begun;
    PollUntil([&] { return !blocked; });
  };
  const auto quick = [&](auto&, auto&) { begun_before_quick = begun.load(); };
  const ActorHost host = actors_.Host(
      Notes().Read("work", work).Read("quick", quick), {.threads = 1});
  const Actors others(cluster_, "others");
  const ActorHost other_host = others.Host(Notes());
  CallEach(kCalls, "get");
  ExpectResponses(kCalls);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(TextOf(actors_.Call("q", "quick")), "");
  CallEach(kCalls, "work");
  actors_.CallThen("q", "quick", "", responses_.Sink());
  // This call follows the others on their connection, and has its own threads.
  EXPECT_EQ(TextOf(others.Call("k", "get")), "");
  blocked = false;
  ExpectResponses(kCalls + 1);
  EXPECT_LT(begun_before_quick, kCalls / 2);
}

TEST_F(ActorThreadsTest, IdleActorsHaveNoThreads) {
  const ActorHost host = actors_.Host(Notes());
  CallEach(2000, "get");
  ExpectResponses(2000);
  EXPECT_EQ(host.active(), 2000U);
  EXPECT_LT(
      std::distance(std::filesystem::directory_iterator("/proc/self/task"), {}),
      500);
}

TEST_F(ActorThreadsTest, AChainOfCallsNeedsOneThreadAndEndsAt256Waits) {
  const auto down = [this](auto&, auto&, const ActorContext& actor) {
    const int depth = std::stoi(std::string(actor.key));
    return depth == 0 ? "bottom"
                      : TextOf(actors_.Call(std::to_string(depth - 1), "down"));
  };
  const ActorHost host =
      actors_.Host(Notes().Read("down", down), {.threads = 1});
  EXPECT_EQ(TextOf(actors_.Call("256", "down")), "bottom");
  EXPECT_NE(actors_.Call("257", "down")->find("too many handlers"),
            std::string::npos);
  EXPECT_EQ(TextOf(actors_.Call("256", "down")), "bottom");
}

TEST_F(ActorThreadsTest, EveryKindOfWaitIsRefusedAtTheLimit) {
  const UniqueRegistry names = cluster_.Unique("names");
  const auto probe = [&](auto&, auto&) {
    const Held lock = names.Lock("k");
    const Held server = names.Start("k", [](const Message&) { return ""; });
    for (const Error& error :
         {lock.error(), server.error(), names.Lookup("k").error(),
          names.List().error(), names.Wait("k").error(),
          names.Call("k", "").error(),
          cluster_.Duplicate("d").CallAll("k", "").error(),
          Records(cluster_, "names").Save("k", 1, "v")}) {
      EXPECT_TRUE(Has(error, Code::kUnavailable, "too many handlers"));
    }
    return "probed";
  };
  // A chain of 256 waiting handlers reaches the probe through a server.
  const auto down = [&](auto&, auto&, const ActorContext& actor) {
    const int depth = std::stoi(std::string(actor.key));
    return TextOf(depth == 1 ? names.Call("relay", "")
                             : actors_.Call(std::to_string(depth - 1), "down"));
  };
  const Held relay = names.Start("relay", [this](const Message&) {
    return TextOf(actors_.Call("last", "probe"));
  });
  const ActorHost host = actors_.Host(
      Notes().Read("down", down).Read("probe", probe), {.threads = 1});
  EXPECT_EQ(TextOf(actors_.Call("256", "down")), "probed");
}

TEST_F(ActorThreadsTest, ABurstOfHandlersWithNestedCallsWaitsInsteadOfFailing) {
  const auto outer = [this](auto&, auto&, const ActorContext& actor) {
    EXPECT_EQ(TextOf(actors_.Call(actor.call_id, "add", "paid")), "paid");
  };
  const ActorHost host = actors_.Host(Notes().Write("outer", outer));
  CallEach(1000, "outer");
  ExpectResponses(1000);
}

TEST_F(ActorThreadsTest, NestedCallsPassABacklogOfOuterCalls) {
  const auto outer = [this](auto&, auto&) {
    return TextOf(actors_.Call("inner", "get"));
  };
  const ActorHost host = actors_.Host(Notes().Write("outer", outer));
  for (int i = 0; i < 50; ++i) CallEach(30, "outer");
  ExpectResponses(1500);
}

TEST_F(ActorThreadsTest, AnActorCanCallItselfOnlyWithoutWaiting) {
  const auto self = [this](auto& notes, auto&) {
    EXPECT_TRUE(
        Has(actors_.Call("k", "get").error(), Code::kInvalid, "itself"));
    actors_.CallThen("k", "add", "b", responses_.Sink());
    return notes = "a";
  };
  for (const bool durable : {true, false}) {
    const ActorHost host =
        durable ? actors_.Host(Notes().Write("self", self))
                : actors_.Host(Notes<false>().Write("self", self));
    EXPECT_EQ(TextOf(actors_.Call("k", "self")), "a");
    EXPECT_EQ(TextOf(responses_.Take()), "ab");
  }
}

}  // namespace
}  // namespace raregistry

// Durable messages and timers, through the public API.
#include <raregistry/actors.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"
#include "net/library/server_for_tests.h"

namespace raregistry {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using Time = WriteContext::Time;

void AwaitNotes(const Actors& notes, const char* key, const std::string& text) {
  PollUntil(
      [&] { return TextOf(notes.Call(key, "get")).size() >= text.size(); });
  EXPECT_EQ(TextOf(notes.Call(key, "get")), text);
}

TEST(Messages, ArriveInOrderAndOnlyAfterACommit) {
  Client cluster(InMemory());
  const Actors notes(cluster, "notes");
  auto host = notes.Host(
      Notes().Write("tell", [](auto&, auto& text, WriteContext& context) {
        for (const char letter : text) {
          context.Send("notes", "bob", "add", std::string(1, letter));
        }
        if (text == "no") {
          throw std::runtime_error("refused");
        }
      }));
  // The host need not have registered yet.
  ASSERT_TRUE(Has(notes.Send("ann", "tell", "ab"), Code::kOk));
  AwaitNotes(notes, "bob", "ab");
  EXPECT_EQ(notes.Call("ann", "tell", "no").error().refusal, "refused");
  ASSERT_TRUE(notes.Call("ann", "tell", "cd"));
  AwaitNotes(notes, "bob", "abcd");
}

TEST(Messages, TimersAreReplacedAndCancelled) {
  Client cluster(InMemory());
  const Actors notes(cluster, "notes");
  auto host =
      notes.Host(Notes().Write("set", [](auto&, auto&, WriteContext& context) {
        context.SetTimer("replaced", "add", "old", milliseconds(1));
        context.SetTimer("cancelled", "add", "never", milliseconds(-5));
        context.SetTimer("distant", "add", "later", hours(24));
        context.SetTimer("replaced", "add", "new", milliseconds(30));
        context.CancelTimer("cancelled");
      }));
  ASSERT_TRUE(notes.Call("ann", "set"));
  AwaitNotes(notes, "ann", "new");
}

TEST(Messages, CancelTimersSparesOnlyLaterTimers) {
  Client cluster(InMemory());
  const Actors notes(cluster, "notes");
  const auto type =
      Notes().Write("set", [](auto&, auto& name, WriteContext& context) {
        if (name == "later") {
          context.SetTimer("earlier", "add", "earlier", milliseconds(0));
          context.CancelTimers();
        }
        context.SetTimer(name, "add", name, milliseconds(1));
      });
  {
    auto idle = notes.Host(type, {.take_messages = false});
    ASSERT_TRUE(Has(notes.Call("ann", "set", "stored").error(), Code::kOk));
    ASSERT_TRUE(Has(notes.Call("ann", "set", "later").error(), Code::kOk));
  }
  auto host = notes.Host(type);
  AwaitNotes(notes, "ann", "later");
}

TEST(Messages, APeriodicTimerDoesNotDrift) {
  constexpr milliseconds kPeriod(7);
  Channel<std::pair<Time, Time>> runs;  // `due` and `now`
  Client cluster(InMemory());
  const Actors notes(cluster, "notes");
  auto host = notes.Host(
      Notes().Write("tick", [&](auto&, auto&, WriteContext& context) {
        runs.Put({context.due, context.now});
        context.SetTimerAt("tick", "tick", "", context.NextPeriod(kPeriod));
      }));
  ASSERT_TRUE(Has(notes.Call("ann", "tick").error(), Code::kOk));
  const auto [start, called] = runs.Take();
  EXPECT_EQ(start, called);
  EXPECT_GT(start, Time());
  Time previous = start;
  for (int i = 0; i < 5; ++i) {
    const auto [due, now] = runs.Take();
    EXPECT_EQ((due - start) % kPeriod, Time::duration(0));
    EXPECT_GT(due, previous);
    EXPECT_GE(now, due);
    previous = now;
  }
}

TEST(Messages, ATimerBeforeTheEpochFires) {
  Client cluster(InMemory());
  const Actors notes(cluster, "notes");
  auto host = notes.Host(
      Notes()
          .Write("set",
                 [](auto&, auto&, WriteContext& context) {
                   context.SetTimerAt("past", "ring", "", Time::min());
                 })
          .Write("ring", [](auto& state, auto&, WriteContext& context) {
            state = std::to_string(context.due.time_since_epoch() /
                                   std::chrono::microseconds(1));
          }));
  ASSERT_TRUE(Has(notes.Call("ann", "set").error(), Code::kOk));
  AwaitNotes(notes, "ann", "1");
}

TEST(Messages, AUnitTestSetsTheTimesAndSeesTheTimers) {
  const auto at = [](int ms) { return Time(milliseconds(ms)); };
  WriteContext context;
  context.due = at(100);
  for (const auto& [now, next] :
       {std::pair(50, 110), {100, 110}, {109, 110}, {110, 120}, {135, 140}}) {
    context.now = at(now);
    EXPECT_EQ(context.NextPeriod(milliseconds(10)), at(next)) << now;
  }
  EXPECT_EQ(context.NextPeriod(milliseconds(0)), context.now);
  EXPECT_EQ(context.NextPeriod(milliseconds::min()), context.now);
  EXPECT_EQ(context.NextPeriod(milliseconds::max()), Time::max());
  context.due = Time::min();
  context.now = Time::max();
  EXPECT_EQ(context.NextPeriod(hours(1)), Time::max());

  context.CancelTimers();
  context.SetTimerAt("t", Method<int, int>{"m"}, 5, at(7));
  ASSERT_EQ(context.outgoing().size(), 2U);
  EXPECT_EQ(context.outgoing()[0].kind, Outgoing::Kind::kCancelTimers);
  EXPECT_EQ(context.outgoing()[1].kind, Outgoing::Kind::kSetTimerAt);
  EXPECT_EQ(context.outgoing()[1].at, at(7));
}

TEST(Messages, AreCancelledByTheirId) {
  Client cluster(InMemory());
  Actors notes(cluster, "notes");
  auto host = notes.Host(Notes(), {.take_messages = false});
  const auto first =
      notes.SendWithId("ann", Method<std::string, std::string>{"add"}, "1");
  const auto second = notes.SendWithId("ann", "add", "2");
  ASSERT_TRUE(first && second);
  EXPECT_TRUE(Has(notes.SendWithId("ann", "").error(), Code::kInvalid));
  EXPECT_TRUE(Has(notes.Cancel("bob", *first), Code::kNotFound));
  EXPECT_TRUE(Has(notes.Cancel("", *first), Code::kInvalid));
  EXPECT_TRUE(Has(Actors(cluster, "ntoes").Cancel("ann", *first),
                  Code::kNotFound, "no such actor type"));
  EXPECT_TRUE(Has(notes.Cancel("ann", *first), Code::kOk));
  host = {};
  host = notes.Host(Notes());
  AwaitNotes(notes, "ann", "2");
  EXPECT_TRUE(
      Has(notes.Cancel("ann", *second), Code::kNotFound, "taken effect"));
  const Actors moved = std::move(notes);
  // NOLINTNEXTLINE(bugprone-use-after-move)
  EXPECT_TRUE(Has(notes.Cancel("ann", *second), Code::kInvalid, "moved"));
}

TEST(Messages, AnOverflowIsListedAndOnlyAnAdminCancelsIt) {
  ServerForTests server;
  Options options = InMemory();
  options.endpoints = server.endpoint();
  options.report = [](const Error&) {};
  Client cluster(options);
  const Actors notes(cluster, "notes");
  uint64_t id = 0;
  {
    auto host = notes.Host(Notes().Write(
        "grow", [](auto& state, auto&) { state.resize((64 << 10) + 1); }));
    id = *notes.SendWithId("ann", "grow");
    PollUntil([&] { return !server.MessageErrors("notes").empty(); });
    EXPECT_EQ(server.MessageErrors("notes"),
              "the state has 65537 bytes, and the limit is 65536");
  }
  server.AllowOnly("write:notes");
  Client writer(options);
  const Error denied = Actors(writer, "notes").Cancel("ann", id);
  EXPECT_TRUE(Has(denied, Code::kInvalid, "admin"));
  EXPECT_TRUE(denied.permission_denied);
}

TEST(Messages, AFailedMessageIsReportedAndRetriedWithTheSameIdAndDueTime) {
  Channel<std::pair<std::string, Time>> ids;
  Channel<Error> reports;
  Options options = InMemory();
  options.report = reports.Sink();
  Client cluster(options);
  const Actors notes(cluster, "notes");
  auto host = notes.Host(
      Notes().Write("flaky", [&](auto& state, auto&, WriteContext& context) {
        state += std::to_string(context.failures);
        ids.Put({std::string(context.call_id), context.due});
        if (context.failures == 0) {
          throw std::runtime_error("not yet");
        }
      }));
  ASSERT_TRUE(Has(notes.Send("ann", "flaky"), Code::kOk));
  ASSERT_TRUE(Has(notes.Send("ann", "add", "!"), Code::kOk));
  EXPECT_EQ(ids.Take(), ids.Take());
  AwaitNotes(notes, "ann", "1!");
  EXPECT_NE(reports.Take().message.find("not yet"), std::string::npos);
}

TEST(Messages, AMessageToAReadFails) {
  Channel<Error> reports;
  Options options = InMemory();
  options.report = reports.Sink();
  Client cluster(options);
  const Actors notes(cluster, "notes");
  auto host = notes.Host(Notes());
  ASSERT_TRUE(Has(notes.Send("ann", "get"), Code::kOk));
  EXPECT_NE(reports.Take().message.find("needs a Write"), std::string::npos);
}

TEST(Messages, AnInvalidSendFailsItsHandlerWithTheCause) {
  Client cluster(InMemory());
  const Actors notes(cluster, "notes");
  auto host = notes.Host(
      Notes().Write("do", [&](auto& state, auto& what, WriteContext& context) {
        state = "changed";
        if (what == "direct") {
          throw std::runtime_error(notes.Send("bob", "add").message);
        }
        if (what == "cancel") {
          throw std::runtime_error(notes.Cancel("bob", 1).message);
        }
        if (what == "never") context.SetTimerAt("t", "add", "", Time::max());
        for (int i = 0; i < (what == "many" ? 257 : 1); ++i) {
          context.Send(what == "typo" ? "ntoes" : "notes", "bob", "add", "x",
                       what == "late" ? milliseconds::max() : milliseconds(0));
        }
      }));
  const auto error = [&](const char* what) {
    return notes.Call("ann", "do", what).error();
  };
  EXPECT_TRUE(Has(error("direct"), Code::kInvalid, "WriteContext::Send"));
  EXPECT_TRUE(Has(error("cancel"), Code::kInvalid, "CancelTimer"));
  EXPECT_TRUE(Has(error("never"), Code::kInvalid, "10 years"));
  EXPECT_TRUE(Has(error("many"), Code::kInvalid, "257 messages"));
  EXPECT_TRUE(Has(error("late"), Code::kInvalid, "delay"));
  EXPECT_TRUE(Has(error("typo"), Code::kUnavailable, "ntoes"));
  EXPECT_EQ(TextOf(notes.Call("ann", "get")), "");
  EXPECT_EQ(TextOf(notes.Call("bob", "get")), "");
}

TEST(Messages, SendNamesTheCauseOfARefusal) {
  Options options = InMemory();
  Client cluster(options);
  const Actors notes(cluster, "notes");
  auto host = notes.Host(Notes(), {.take_messages = false});
  const std::string large(64 << 10, 'x');
  EXPECT_TRUE(Has(notes.Send("ann", ""), Code::kInvalid, "method"));
  EXPECT_TRUE(Has(notes.Send("ann", "add", large + "x"), Code::kInvalid,
                  "65537 bytes"));
  EXPECT_TRUE(Has(notes.Send("ann", "add", "", milliseconds::max()),
                  Code::kInvalid, "10 years"));
  Error full;
  while (full.code == Code::kOk) {
    full = notes.Send("ann", "add", large);
  }
  EXPECT_TRUE(Has(full, Code::kUnavailable, "too many messages"));
}

TEST(Messages, WaitForAHostThatTakesThem) {
  Client cluster(InMemory());
  const Actors notes(cluster, "notes");
  {
    setenv("RAREGISTRY_TAKE_MESSAGES", "perhaps", 1);
    EXPECT_TRUE(Has(notes.Host(Notes()).error(), Code::kInvalid, "0 or 1"));
    setenv("RAREGISTRY_TAKE_MESSAGES", " Off", 1);
    auto host = notes.Host(Notes());
    unsetenv("RAREGISTRY_TAKE_MESSAGES");
    ASSERT_TRUE(Has(notes.Send("ann", "add", "message"), Code::kOk));
    EXPECT_EQ(TextOf(notes.Call("ann", "add", "call ")), "call ");
    EXPECT_EQ(TextOf(notes.Call("ann", "get")), "call ");
  }
  auto host = notes.Host(Notes());
  AwaitNotes(notes, "ann", "call message");
}

}  // namespace
}  // namespace raregistry

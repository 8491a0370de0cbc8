// Durable messages and timers, through the public API.
#include <raregistry/actors.h>

#include <chrono>
#include <cstdlib>
#include <stdexcept>
#include <string>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"

namespace raregistry {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;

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

TEST(Messages, AFailedMessageIsReportedAndRetriedWithTheSameId) {
  Channel<std::string> ids;
  Channel<Error> reports;
  Options options = InMemory();
  options.report = reports.Sink();
  Client cluster(options);
  const Actors notes(cluster, "notes");
  auto host = notes.Host(
      Notes().Write("flaky", [&](auto& state, auto&, WriteContext& context) {
        state += std::to_string(context.failures);
        ids.Put(std::string(context.call_id));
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
        for (int i = 0; i < (what == "many" ? 257 : 1); ++i) {
          context.Send(what == "typo" ? "ntoes" : "notes", "bob", "add", "x",
                       what == "late" ? milliseconds::max() : milliseconds(0));
        }
      }));
  const auto error = [&](const char* what) {
    return notes.Call("ann", "do", what).error();
  };
  EXPECT_TRUE(Has(error("direct"), Code::kInvalid, "WriteContext::Send"));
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

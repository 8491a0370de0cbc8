// Atomic and confirmed updates, against a member in this process.
#include <raregistry/client.h>

#include <chrono>
#include <cstdint>
#include <future>
#include <memory>
#include <mutex>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/library/server_for_tests.h"

namespace {

using raregistry::Client;
using raregistry::Code;
using raregistry::Held;
using raregistry::Value;

Value PlusOne(const Value& value) { return value.number() + 1; }

class UpdatesTest : public testing::Test {
 protected:
  raregistry::Options ToServer() {
    return {.endpoints = server_.endpoint(),
            .timeout = std::chrono::seconds(20),
            .report = [](const raregistry::Error&) {}};
  }

  raregistry::ServerForTests server_;
  Client cluster_{ToServer()};
  raregistry::UniqueRegistry names_ = cluster_.Unique("names");
};

TEST_F(UpdatesTest, ALookupFindsTheLastValueOfABurst) {
  Held held = names_.Hold("n", 0);
  for (int value = 1; value <= 60'000; ++value) {
    held.Update(value);
    if (value % 20'000 != 0) continue;
    EXPECT_EQ(names_.Lookup("n")->value, Value(value));
  }
}

TEST_F(UpdatesTest, ThreadsLoseNoUpdateAndGetDifferentResults) {
  const Held held = names_.Hold("n", 0);
  Client other(ToServer());
  std::mutex mutex;
  std::set<int64_t> results;
  std::vector<std::thread> threads;
  for (int i = 0; i < 8; ++i) {
    threads.emplace_back([&, names = i < 4 ? names_ : other.Unique("names")] {
      for (int n = 0; n < 25; ++n) {
        const auto sum = names.Update("n", PlusOne);
        ASSERT_TRUE(sum) << sum.error();
        const std::lock_guard<std::mutex> lock(mutex);
        results.insert(sum->number());
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(results.size(), 200u);
  EXPECT_EQ(names_.Lookup("n")->value, Value(200));
}

TEST_F(UpdatesTest, ALaterRegistrationGetsNoStaleValue) {
  Held held = names_.Hold("n", 7);
  std::vector<int64_t> seen;
  const auto sum = names_.Update("n", [&](const Value& value) {
    seen.push_back(value.number());
    if (seen.size() < 3) {
      held = {};
      held = names_.Hold("n", seen.size() == 1 ? 7 : 100);
    }
    return PlusOne(value);
  });
  EXPECT_EQ(*sum, Value(101));
  EXPECT_THAT(seen, testing::ElementsAre(7, 7, 100));
}

TEST_F(UpdatesTest, AFailedUpdateChangesNothing) {
  EXPECT_EQ(names_.Update("n", PlusOne).error().code, Code::kNotFound);
  const Held held = names_.Hold("n", 1);
  const auto throws = [](const Value&) -> Value {
    throw std::range_error("x");
  };
  EXPECT_THROW(static_cast<void>(names_.Update("n", throws)), std::range_error);
  const auto grows = [](const Value&) { return std::string(70'000, 'x'); };
  EXPECT_EQ(names_.Update("n", grows).error().code, Code::kInvalid);
  EXPECT_EQ(names_.Update("n", nullptr).error().code, Code::kInvalid);
  EXPECT_EQ(names_.Update("", PlusOne).error().code, Code::kInvalid);
  EXPECT_EQ(names_.Update("n", PlusOne, std::chrono::seconds(0)).error().code,
            Code::kUnavailable);
  EXPECT_EQ(*names_.Update("n", PlusOne), Value(2));
}

TEST_F(UpdatesTest, AnUpdateThatAlwaysLosesEndsAtItsTimeout) {
  const Held held = names_.Hold("n", 0);
  const auto result = names_.Update(
      "n",
      [&](const Value&) {
        EXPECT_TRUE(names_.Add("n", 1));
        return "never";
      },
      std::chrono::milliseconds(200));
  EXPECT_THAT(result.error().code,
              testing::AnyOf(Code::kUnavailable, Code::kOutcomeUnknown));
  EXPECT_NE(names_.Lookup("n")->value, Value("never"));
}

TEST_F(UpdatesTest, EveryConfirmedValueIsCommitted) {
  Held held = names_.Hold("n", 0);
  std::set<int64_t> committed;
  std::promise<void> last;
  Client reader(ToServer());
  auto view =
      reader.Unique("names").Watch("", [&](const raregistry::Change& change) {
        if (change.registration.value == Value("last")) return last.set_value();
        committed.insert(change.registration.value.number());
      });
  ASSERT_TRUE(view.Next());
  const auto confirm = [&](int first) {
    for (int n = first; n < first + 20; ++n) {
      held.Update(-n);
      EXPECT_EQ(held.UpdateAndWait(n).code, Code::kOk);
    }
  };
  std::thread other(confirm, 21);
  confirm(1);
  other.join();
  held.Update("last");
  last.get_future().wait();
  for (int n = 1; n <= 40; ++n) EXPECT_TRUE(committed.contains(n)) << n;
}

TEST_F(UpdatesTest, ADuplicateHolderRegistersAgainWithItsConfirmedValue) {
  const auto workers = cluster_.Duplicate("workers");
  Held held = workers.Hold("w", "old");
  ASSERT_EQ(held.UpdateAndWait("new").code, Code::kOk);
  Client reader(ToServer());
  const auto seen = reader.Duplicate("workers");
  EXPECT_EQ(seen.Lookup("w")->at(0).token, held.token());
  EXPECT_EQ(seen.Lookup("w")->at(0).value, Value("new"));
  EXPECT_EQ(held.UpdateAndWait(std::string(70'000, 'x')).code, Code::kInvalid);
  const auto session = cluster_.Unique("names").Hold("marker");
  server_.EndHolders("names", "marker");
  // Its write tells the client that the session has ended.
  static_cast<void>(names_.Add("marker", 0));
  EXPECT_EQ(seen.Wait("w")->at(0).value, Value("new"));
}

TEST_F(UpdatesTest, AConfirmedUpdateReportsALostName) {
  EXPECT_EQ(Held().UpdateAndWait(1).code, Code::kNotFound);
  Held held = names_.Hold("n", 0);
  EXPECT_EQ(names_.Hold("n").UpdateAndWait(1).code, Code::kAlreadyRegistered);
  server_.TakeAway("names", "n");
  const raregistry::Error error = held.UpdateAndWait(1);
  EXPECT_EQ(error.code, Code::kNotFound);
  EXPECT_THAT(error.message, testing::HasSubstr("an operator removed it"));
}

TEST_F(UpdatesTest, AValueIsStillWrittenAfterItsTimeout) {
  Held held = names_.Hold("n", 0);
  server_.Stop();
  EXPECT_EQ(held.UpdateAndWait(1, std::chrono::milliseconds(200)).code,
            Code::kOutcomeUnknown);
  server_.Start();
  EXPECT_EQ(names_.Lookup("n")->value, Value(1));
}

}  // namespace

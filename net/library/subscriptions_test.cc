// Subscriptions, the functions that do not wait, and <raregistry/async.h>.
#define RAREGISTRY_ASIO
#include <raregistry/async.h>

#include <asio/awaitable.hpp>
#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/co_spawn.hpp>
#include <asio/detached.hpp>
#include <asio/io_context.hpp>
#include <asio/system_executor.hpp>
#include <asio/use_awaitable.hpp>
#include <chrono>
#include <coroutine>
#include <exception>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"
#include "net/library/server_for_tests.h"

namespace raregistry {

struct Note {
  std::string text;
};
template <>
struct Codec<Note> {
  static bool Encode(const Note& note, std::string* bytes) {
    *bytes = note.text;
    return true;
  }
  static bool Decode(std::string_view bytes, Note* note) {
    note->text = bytes;
    return true;
  }
};

namespace {

class SubscriptionsTest : public testing::Test {
 protected:
  Result<std::string> Next(Subscription<std::string>& subscription) {
    subscription.NextThen(responses_.Sink());
    return responses_.Take();
  }

  Responses responses_;
  Channel<Error> errors_;
  Client cluster_{InMemory()};
  Actors actors_{cluster_, "notes"};
};

TEST_F(SubscriptionsTest, FollowsCallsAndMessagesToTheNextHost) {
  std::optional<Client> other(InMemory());
  ActorHost first = Actors(*other, "notes").Host(Notes());
  const auto watch = actors_.Watch("k", "get", "", responses_.Sink());
  EXPECT_EQ(TextOf(responses_.Take()), "");
  ASSERT_TRUE(actors_.Call("k", "add", "a"));
  EXPECT_EQ(TextOf(responses_.Take()), "a");
  PollUntil([&] { return first.Stats().back().subscriptions == 1; });
  const ActorHost second = actors_.Host(Notes());
  other.reset();
  actors_.SendThen("k", "add", "b", errors_.Sink());
  EXPECT_TRUE(Has(errors_.Take(), Code::kOk));
  EXPECT_EQ(TextOf(responses_.Take()), "ab");
}

TEST_F(SubscriptionsTest, AChangedRequestSkipsAndRepeatsNothing) {
  constexpr Method<uint64_t, std::string> kSince{"since"};
  const ActorHost host = actors_.Host(Notes().Read(
      kSince, [](auto& notes, uint64_t seen) { return notes.substr(seen); }));
  const auto watch = actors_.Watch(
      "k", kSince, 0, [this](const Result<std::string>& news, uint64_t& seen) {
        seen += news->size();
        responses_.Put(news);
      });
  std::string sent;
  for (char c = 'a'; c <= 'z'; ++c) {
    ASSERT_TRUE(actors_.Call("k", "add", std::string(1, c)));
    sent += c;
  }
  std::string received;
  while (!received.ends_with('z')) received += *responses_.Take();
  EXPECT_EQ(received, sent);
}

TEST_F(SubscriptionsTest, AnExceptionIsAResultAndAMistakeIsTheEnd) {
  const ActorHost host =
      actors_.Host(Notes().Read("some", [](auto& notes, auto&) {
        if (notes.empty()) throw std::runtime_error("nothing yet");
        return notes;
      }));
  auto watch = actors_.Watch("k", "some");
  EXPECT_EQ(Next(watch).error().refusal, "nothing yet");
  ASSERT_TRUE(actors_.Call("k", "add", "a"));
  EXPECT_EQ(TextOf(Next(watch)), "a");
  for (const auto& [key, method, cause] :
       {std::tuple("k", "add", "only a Read"),
        {"k", "got", "no method"},
        {"", "get", "empty"}}) {
    watch = actors_.Watch(key, method, "b");
    EXPECT_TRUE(Has(Next(watch).error(), Code::kInvalid, cause));
    EXPECT_TRUE(Has(Next(watch).error(), Code::kInvalid, cause));
  }
  EXPECT_EQ(TextOf(actors_.Call("k", "get")), "a");
  Channel<Result<int>> numbers;
  const auto mistyped =
      actors_.Watch("k", Method<std::string, int>{"get"}, "", numbers.Sink());
  EXPECT_TRUE(Has(numbers.Take().error(), Code::kInvalid, "cannot be decoded"));
}

TEST_F(SubscriptionsTest, EveryThenIsCalled) {
  std::optional<Client> client(
      Options{.endpoints = ServerForTests().endpoint()});
  const Actors actors(*client, "notes");
  auto watch = actors.Watch("k", "get");
  watch.NextThen(responses_.Sink());
  EXPECT_TRUE(Has(Next(watch).error(), Code::kInvalid, "still waiting"));
  watch = actors.Watch("k", "get");
  EXPECT_TRUE(Has(responses_.Take().error(), Code::kUnavailable, "canceled"));
  Held held = client->Unique("u").BeginHold("k");
  EXPECT_TRUE(Has(held.error(), Code::kWaiting));
  held.WaitThen(errors_.Sink());
  held = client->Unique("u").BeginLock("k");
  EXPECT_TRUE(Has(errors_.Take(), Code::kUnavailable, "destroyed"));

  watch.NextThen(responses_.Sink());
  held.WaitThen(errors_.Sink());
  client->Unique("u").LookupThen(
      "k", [this](const auto& found) { errors_.Put(found.error()); });
  client.reset();
  held.WaitThen(errors_.Sink());
  actors.SendThen("k", "add", "", errors_.Sink());
  for (int i = 0; i < 4; ++i) {
    EXPECT_TRUE(Has(errors_.Take(), Code::kUnavailable));
  }
  EXPECT_TRUE(Has(responses_.Take().error(), Code::kUnavailable));
  EXPECT_TRUE(Has(Next(watch).error(), Code::kUnavailable));
}

TEST_F(SubscriptionsTest, NamesThatBeginInAnOutageAreHeldAfterIt) {
  ServerForTests server;
  server.Stop();
  Client client({.endpoints = server.endpoint(),
                 .timeout = std::chrono::milliseconds(1)});
  const auto echo = [](const Message& message) { return message.text; };
  const Held name = client.Unique("u").BeginHold("name");
  const Held worker = client.Duplicate("d").BeginHold("worker");
  const Held standby = client.Duplicate("d").Standby("server", echo);
  const Held lock = client.Unique("u").BeginLock("lock");
  for (const Held* held : {&name, &worker, &standby, &lock}) {
    held->WaitThen(errors_.Sink());
  }
  EXPECT_FALSE(client.Unique("u").Lookup("name")) << "after the timeout";
  server.Start();
  for (int i = 0; i < 4; ++i) EXPECT_TRUE(Has(errors_.Take(), Code::kOk));
  const Held taken = client.Unique("u").BeginHold("name");
  taken.WaitThen(errors_.Sink());
  EXPECT_TRUE(Has(errors_.Take(), Code::kAlreadyRegistered));
}

TEST_F(SubscriptionsTest, TheExitStoresAPendingMessage) {
  const ActorHost host = actors_.Host(Notes());
  const auto watch = actors_.Watch("k", "get", "", responses_.Sink());
  EXPECT_TRUE(responses_.Take());
  std::optional<Client> other(InMemory());
  Actors(*other, "notes").SendThen("k", "add", "a", nullptr);
  other.reset();
  EXPECT_EQ(TextOf(responses_.Take()), "a");
}

// The smallest type of coroutine.
struct Detached {
  // NOLINTBEGIN(readability-identifier-naming): the language fixes these names
  struct promise_type {
    Detached get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
  // NOLINTEND(readability-identifier-naming)
};

Detached AddAndWatch(Actors actors, Responses* responses) {
  responses->Put(co_await AsyncCall(actors, "k", "add", "a"));
  auto watch = actors.Watch("k", "get");
  responses->Put(co_await AsyncNext(watch));
  Subscription<std::string> empty;
  responses->Put(co_await AsyncNext(empty));  // completes inline
}

TEST_F(SubscriptionsTest, AnyCoroutineCanAwait) {
  const ActorHost host = actors_.Host(Notes());
  AddAndWatch(actors_, &responses_);
  EXPECT_EQ(TextOf(responses_.Take()), "a");
  EXPECT_EQ(TextOf(responses_.Take()), "a");
  EXPECT_TRUE(Has(responses_.Take().error(), Code::kNotFound));
}

asio::awaitable<void> UseEachOperation(Client* cluster, Responses* responses) {
  using asio::use_awaitable;
  const std::thread::id loop = std::this_thread::get_id();
  const Actors actors(*cluster, "notes");
  const UniqueRegistry servers = cluster->Unique("servers");
  const Held echo = servers.Standby(
      "echo", [](const Message& message) { return message.text; });
  EXPECT_TRUE(Has(co_await AsyncWait(echo, use_awaitable), Code::kOk));
  EXPECT_TRUE(co_await AsyncLookup(servers, "echo", use_awaitable));
  responses->Put(co_await AsyncCall(servers, "echo", "a", use_awaitable));
  EXPECT_TRUE(
      Has(co_await AsyncSend(actors, "other", "add", "a", use_awaitable),
          Code::kOk));
  responses->Put(co_await AsyncCall(actors, "k", "add", "a", use_awaitable));
  auto watch = actors.Watch("k", "get");
  responses->Put(co_await AsyncNext(watch, use_awaitable));
  EXPECT_EQ(std::this_thread::get_id(), loop);
}

TEST_F(SubscriptionsTest, ACanceledWaitLosesNoResult) {
  const ActorHost host = actors_.Host(Notes());
  auto watch = actors_.Watch("k", "get");
  EXPECT_TRUE(Next(watch));
  asio::cancellation_signal cancel;
  asio::io_context loop;
  AsyncNext(watch,
            asio::bind_cancellation_slot(
                cancel.slot(), asio::bind_executor(loop, responses_.Sink())));
  cancel.emit(asio::cancellation_type::terminal);
  loop.run();
  EXPECT_TRUE(Has(responses_.Take().error(), Code::kWaiting, "canceled"));
  EXPECT_TRUE(actors_.Call("k", "add", "x"));
  EXPECT_EQ(*Next(watch), *actors_.Call("k", "get"));
}

TEST_F(SubscriptionsTest, AsioRunsTheHandlersAndCancelsWaits) {
  const ActorHost host = actors_.Host(Notes());
  asio::io_context loop;
  asio::co_spawn(loop, UseEachOperation(&cluster_, &responses_),
                 asio::detached);
  loop.run();
  for (int i = 0; i < 3; ++i) EXPECT_EQ(TextOf(responses_.Take()), "a");

  asio::cancellation_signal cancel;
  AsyncCall(Actors(cluster_, "unhosted"), "k", "add", "",
            asio::bind_cancellation_slot(
                cancel.slot(), asio::bind_executor(loop, responses_.Sink())));
  cancel.emit(asio::cancellation_type::terminal);
  loop.restart();
  loop.run();
  EXPECT_TRUE(
      Has(responses_.Take().error(), Code::kOutcomeUnknown, "canceled"));
}

Detached Retry(Actors actors, Channel<Error>* errors) {
  Error error{.code = Code::kUnavailable};
  while (error.code == Code::kUnavailable) {
    error = (co_await AsyncCall(actors, "k", "get", "")).error();
  }
  errors->Put(error);
}

asio::awaitable<void> RetryOnLoop(Actors actors, Channel<Error>* errors) {
  Error error{.code = Code::kUnavailable};
  while (error.code == Code::kUnavailable) {
    error = co_await AsyncSend(actors, "k", "add", "", asio::use_awaitable);
  }
  errors->Put(error);
}

TEST_F(SubscriptionsTest, RetryingCoroutinesEndWithTheirClient) {
  asio::io_context loop;
  std::optional<Client> client(
      Options{.endpoints = ServerForTests().endpoint()});
  const Actors actors(*client, "notes");
  Retry(actors, &errors_);
  client.reset();
  Retry(actors, &errors_);
  asio::co_spawn(loop, RetryOnLoop(actors, &errors_), asio::detached);
  loop.run();
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(Has(errors_.Take(), Code::kInvalid, "100 times"));
  }
}

TEST_F(SubscriptionsTest, ALateCancellationPutsBackOnlyTheNewestResult) {
  const ActorHost host = actors_.Host(Notes());
  auto watch = actors_.Watch("k", "get");
  EXPECT_TRUE(Next(watch));
  for (const bool overtaken : {false, true}) {
    asio::cancellation_signal cancel;
    asio::io_context loop;
    AsyncNext(watch,
              asio::bind_cancellation_slot(
                  cancel.slot(), asio::bind_executor(loop, responses_.Sink())));
    ASSERT_TRUE(actors_.Call("k", "add", "a"));
    // Another wait is refused until the first one has taken the result.
    const auto try_next = [&] {
      AsyncNextWithin(
          std::chrono::milliseconds(0), watch,
          asio::bind_executor(asio::system_executor(), responses_.Sink()));
      return responses_.Take();
    };
    PollUntil([&] { return try_next().error().code == Code::kWaiting; });
    if (overtaken) {
      ASSERT_TRUE(actors_.Call("k", "add", "b"));
      EXPECT_EQ(TextOf(Next(watch)), "aab");
    }
    cancel.emit(asio::cancellation_type::terminal);
    loop.run();
    EXPECT_TRUE(Has(responses_.Take().error(), Code::kWaiting, "canceled"));
    EXPECT_EQ(TextOf(try_next()),
              overtaken ? "error: The wait timed out." : "a");
  }
}

TEST_F(SubscriptionsTest, ACanceledWaitForALockRetainsNothing) {
  // Even a moved-from handler keeps its reference.
  struct Handler {
    void operator()(const Error& error) const { errors->Put(error); }
    const std::shared_ptr<Channel<Error>> errors;
  };
  const auto errors = std::make_shared<Channel<Error>>();
  Held first = cluster_.Unique("locks").Lock("k");
  const Held second = cluster_.Unique("locks").BeginLock("k");
  second.WaitThen(errors_.Sink());
  asio::cancellation_signal cancel;
  AsyncWait(second,
            asio::bind_cancellation_slot(
                cancel.slot(),
                asio::bind_executor(asio::system_executor(), Handler{errors})));
  cancel.emit(asio::cancellation_type::terminal);
  EXPECT_TRUE(Has(errors->Take(), Code::kWaiting, "canceled"));
  EXPECT_TRUE(cancel.slot().has_handler()) << "another thread changed the slot";
  PollUntil([&] { return errors.use_count() == 1; });
  first = {};
  EXPECT_TRUE(Has(errors_.Take(), Code::kOk));
}

template <typename Handler>
using WithSlot =
    asio::cancellation_slot_binder<Handler, asio::cancellation_slot>;
static_assert(internal::kLacksExecutor<internal::ErrorThen>);
static_assert(internal::kLacksExecutor<WithSlot<internal::ErrorThen>>);
static_assert(
    !internal::kLacksExecutor<WithSlot<asio::detail::detached_handler>>);
static_assert(
    !internal::kLacksExecutor<WithSlot<
        asio::executor_binder<internal::ErrorThen, asio::system_executor>>>);

Detached TimeOutEachOperation(Client* client, Channel<Error>* errors) {
  const std::chrono::milliseconds limit(5);
  const Actors actors(*client, "notes");
  const UniqueRegistry names = client->Unique("names");
  auto watch = actors.Watch("k", "get");
  const Held held = names.BeginLock("lock");
  errors->Put(
      (co_await AsyncCallWithin(limit, actors, "k", "get", "")).error());
  errors->Put((co_await AsyncCallWithin(limit, names, "k", "")).error());
  errors->Put((co_await AsyncLookupWithin(limit, names, "k")).error());
  errors->Put(co_await AsyncSendWithin(limit, actors, "k", "add", ""));
  errors->Put((co_await AsyncNextWithin(limit, watch)).error());
  errors->Put(co_await AsyncWaitWithin(limit, held));
}

TEST_F(SubscriptionsTest, EachOperationHasATimeout) {
  Client client({.endpoints = ServerForTests().endpoint(),
                 .timeout = std::chrono::hours(1)});
  TimeOutEachOperation(&client, &errors_);
  for (int i = 0; i < 6; ++i) {
    EXPECT_TRUE(
        Has(errors_.Take(), i < 4 ? Code::kUnavailable : Code::kWaiting));
  }
}

Detached AddNote(Actors actors, std::string text, Responses* responses) {
  constexpr Method<Note, std::string> kAdd{"add"};
  responses->Put(co_await AsyncCall(actors, "k", kAdd, {.text = text}));
}

TEST_F(SubscriptionsTest, ACoroutineCanPassAStructInBraces) {
  const ActorHost host = actors_.Host(Notes());
  const std::string text(100, 'x');
  AddNote(actors_, text, &responses_);
  EXPECT_EQ(TextOf(responses_.Take()), text);
}

}  // namespace
}  // namespace raregistry

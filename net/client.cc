#include "net/client.h"

#include <sys/random.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <thread>
#include <utility>
#include <variant>

#include "net/tls/secrets.h"
#include "net/tls/tls_gate.h"
#include "raft/base/check.h"

namespace raregistry::net {
namespace {

uint64_t RandomNumber() {
  uint64_t number = 0;
  CHECK_EQ(getrandom(&number, sizeof(number), 0),
           static_cast<ssize_t>(sizeof(number)));
  return number;
}

std::string RandomNonce() {
  constexpr char kHex[] = "0123456789abcdef";
  std::string nonce;
  for (int word = 0; word < 2; ++word) {
    uint64_t bits = RandomNumber();
    for (int digit = 0; digit < 16; ++digit, bits >>= 4) {
      nonce.push_back(kHex[bits & 15]);
    }
  }
  return nonce;
}

// Reply, or the failure that came in its place, in Reply's own fields.
template <typename Reply>
Reply Folded(registry::CallResult result) {
  if (auto* reply = std::get_if<Reply>(&result)) return std::move(*reply);
  auto* failure = std::get_if<registry::Failure>(&result);
  CHECK(failure != nullptr);  // the machine answers in kind
  Reply reply;
  reply.error = failure->error;
  reply.detail = std::move(failure->detail);
  return reply;
}

// Passes a completion to `start`, and waits until it is called.
template <typename Start>
registry::CallResult AwaitResult(Start start) {
  std::mutex mutex;
  std::condition_variable answered;
  std::optional<registry::CallResult> result;
  start([&](const registry::CallResult& answer) {
    // Notified under the lock: once the waiter has it, all this is gone.
    const std::lock_guard<std::mutex> lock(mutex);
    result = answer;
    answered.notify_one();
  });
  std::unique_lock<std::mutex> lock(mutex);
  answered.wait(lock, [&] { return result.has_value(); });
  return *std::move(result);
}

}  // namespace

absl::StatusOr<raft::ClusterId> ClusterIdOfEnvironment() {
  // `docker run --env-file` keeps quotation marks.
  constexpr std::string_view kPadding = " \t\r\n\"'";
  const char* const variable = std::getenv("RAREGISTRY_CLUSTER_ID");
  std::string_view text = variable == nullptr ? "" : variable;
  text.remove_prefix(std::min(text.find_first_not_of(kPadding), text.size()));
  text = text.substr(0, text.find_last_not_of(kPadding) + 1);
  if (text.empty()) return raft::ClusterId();
  if (text.starts_with("0x") || text.starts_with("0X")) text.remove_prefix(2);
  uint64_t id = 0;
  const char* const end = text.data() + text.size();
  if (text.size() == 16 &&
      std::from_chars(text.data(), end, id, 16).ptr == end && id != 0) {
    return raft::ClusterId(id);
  }
  return absl::InvalidArgumentError(
      "RAREGISTRY_CLUSTER_ID must be the 16 hexadecimal digits that "
      "`registryctl status --output=json` prints as `cluster`");
}

registry::ClientOptions WithEntropy(registry::ClientOptions options) {
  if (!options.cluster.has_value() && options.bound_to == nullptr) {
    // A mistyped ID must match no cluster, instead of any.
    options.cluster =
        ClusterIdOfEnvironment().value_or(raft::ClusterId(UINT64_MAX));
  }
  if (options.nonce.empty()) options.nonce = RandomNonce();
  if (options.seed == 0) options.seed = RandomNumber();
  if (options.name.empty()) options.name = DisplayName(options.identity);
  return registry::WithLeaderCheck(std::move(options));
}

registry::ClientOptions OneMember(const std::string& endpoint) {
  registry::ClientOptions options;
  options.endpoints = {endpoint};
  options.open_session = false;
  options.learn_members = false;
  options.is_operator = true;
  return options;
}

// ------------------------------------------------------------ AsyncClient

AsyncClient::AsyncClient(EventLoop* loop, registry::ClientOptions options)
    : AsyncClient(loop, std::move(options), TlsOfEnvironment(),
                  SecretOfEnvironment) {}

AsyncClient::AsyncClient(EventLoop* loop, registry::ClientOptions options,
                         std::shared_ptr<Gate> gate,
                         std::function<std::string()> secret)
    : loop_(loop),
      transport_(loop, {.gates = {.dialled = std::move(gate)},
                        .secret = std::move(secret)}),
      link_(WithEntropy(std::move(options)), &transport_, Now()),
      turns_(this) {
  link_.SetCompletion(
      [this](registry::CallId call, const registry::CallResult& result) {
        const auto node = calls_.extract(call.value());
        CHECK(!node.empty());
        if (node.mapped()) node.mapped()(result);
      });
  link_.SetWarned([](const std::string& text) {
    // One command of registryctl may use several clients.
    static std::atomic<size_t> printed = 0;
    const size_t hash = std::hash<std::string>()(text);
    if (printed.exchange(hash) == hash) return;
    std::fprintf(stderr, "raregistry: warning: %s\n", text.c_str());
  });
  const absl::Status started = transport_.Start(&turns_);
  CHECK(started.ok());  // it listens nowhere
}

AsyncClient::~AsyncClient() { *alive_ = false; }

registry::CallId AsyncClient::AddCall(Done done) {
  // Between turns its clock stands at the last one: a call after a pause would
  // be sent in the past, and its link given up as one that does not answer.
  if (!in_turn_) link_.OnTime(Now());
  const registry::CallId call(++last_call_);
  calls_.emplace(call.value(), std::move(done));
  return call;
}

void AsyncClient::Start(registry::CallBody body, Done done,
                        std::optional<raft::Duration> timeout) {
  const registry::CallId call = AddCall(std::move(done));
  std::optional<raft::Time> deadline;
  if (!timeout.has_value()) timeout = link_.client().options().deadline;
  deadline = Now() + *timeout;
  link_.Call(call, std::move(body), deadline);
  WakeOutsideOfTurns();
}

void AsyncClient::StartTransfer(registry::CallBody body, Done done) {
  link_.Call({.call = AddCall(std::move(done)),
              .body = std::move(body),
              .deadline = Now() + client().options().deadline,
              .extendable = true});
  WakeOutsideOfTurns();
}

void AsyncClient::Close() {
  link_.Close();
  WakeOutsideOfTurns();
}

void AsyncClient::WakeOutsideOfTurns() {
  if (in_turn_ || wake_posted_) return;
  wake_posted_ = true;
  loop_->Post([this, alive = alive_] {
    if (*alive) wake_posted_ = false;
  });
}

void AsyncClient::Turns::OnTime(raft::Time now) {
  client_->in_turn_ = true;
  TurnAdapter::OnTime(now);
}

void AsyncClient::Turns::OnTurnEnd() {
  TurnAdapter::OnTurnEnd();
  client_->in_turn_ = false;
}

// --------------------------------------------------------- BlockingClient

struct BlockingClient::Impl {
  explicit Impl(BlockingClientOptions options)
      : callbacks(std::move(options)), client(&loop, callbacks.client) {}

  BlockingClientOptions callbacks;
  EventLoop loop;
  AsyncClient client;
  // Written by the loop's thread after every step of the machine.
  std::atomic<uint64_t> session = 0;
  std::atomic<int64_t> valid_until_us = 0;
  std::atomic<uint64_t> founding = 0;
  bool closing = false;  // loop's thread
  std::thread thread;

  void Publish() {
    session.store(client.client().session().value());
    valid_until_us.store(client.client().session_valid_until().micros());
    founding.store(client.client().founding().value());
  }
};

BlockingClient::BlockingClient(BlockingClientOptions options)
    : impl_(std::make_unique<Impl>(std::move(options))) {
  Impl* impl = impl_.get();
  registry::ClientLink& link = impl->client.link();
  link.SetObserver([impl](const registry::ClientEvent&,
                          const registry::ClientEffects&) { impl->Publish(); });
  link.SetSessionOpened(impl->callbacks.on_session_opened);
  link.SetSessionLost(impl->callbacks.on_session_lost);
  impl->thread = std::thread([impl] {
    impl->loop.RunUntil(
        [impl] { return impl->closing && impl->client.unfinished() == 0; });
  });
}

BlockingClient::~BlockingClient() {
  impl_->loop.Post([impl = impl_.get()] {
    impl->closing = true;
    impl->client.Close();
  });
  impl_->thread.join();
}

void BlockingClient::Start(registry::CallBody body, AsyncClient::Done done,
                           std::optional<raft::Duration> timeout) {
  impl_->loop.Post([impl = impl_.get(), body = std::move(body),
                    done = std::move(done), timeout]() mutable {
    impl->client.Start(std::move(body), std::move(done), timeout);
  });
}

registry::CallResult BlockingClient::Call(
    registry::CallBody body, std::optional<raft::Duration> timeout) {
  return AwaitResult([&](AsyncClient::Done done) {
    Start(std::move(body), std::move(done), timeout);
  });
}

void BlockingClient::StartTransfer(registry::CallBody body,
                                   AsyncClient::Done done) {
  impl_->loop.Post([impl = impl_.get(), body = std::move(body),
                    done = std::move(done)]() mutable {
    impl->client.StartTransfer(std::move(body), std::move(done));
  });
}

registry::ReadReply BlockingClient::ReadTransfer(
    registry::ReadOperation operation) {
  return Folded<registry::ReadReply>(AwaitResult([&](AsyncClient::Done done) {
    StartTransfer(std::move(operation), std::move(done));
  }));
}

registry::CommandReply BlockingClient::Do(
    registry::Operation operation, std::optional<raft::Duration> timeout) {
  return Folded<registry::CommandReply>(Call(std::move(operation), timeout));
}

registry::ReadReply BlockingClient::Read(
    registry::ReadOperation operation, std::optional<raft::Duration> timeout) {
  return Folded<registry::ReadReply>(Call(std::move(operation), timeout));
}

registry::SessionId BlockingClient::session() const {
  return registry::SessionId(impl_->session.load());
}

raft::FoundingId BlockingClient::founding() const {
  return raft::FoundingId(impl_->founding.load());
}

bool BlockingClient::SessionAlive() const {
  return Now() < raft::Time(impl_->valid_until_us.load());
}

}  // namespace raregistry::net

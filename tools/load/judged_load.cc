#include "tools/load/judged_load.h"

#include <time.h>

#include <algorithm>
#include <fstream>
#include <optional>
#include <variant>

#include "absl/strings/str_cat.h"
#include "raft/base/check.h"
#include "raft/base/digest.h"
#include "registry/checker/linearizability/linearizability.h"
#include "registry/wire/command_codec.h"
#include "tools/common/local_cluster.h"

namespace raregistry::tools {
namespace {

using raft::Millis;
using raft::Time;
using registry::CallResult;
using registry::Command;
using registry::CommandReply;
using registry::Error;
using registry::Operation;
using registry::ReadOperation;
using registry::ReadReply;
using registry::checker::HistoryOperation;

constexpr size_t kContested = 12;  // names that clients take from each other
constexpr size_t kCounters = 4;    // and values that they add to
constexpr raft::Duration kRest = Millis(10);
constexpr raft::Duration kPausesKept = Millis(1000);
// So that a call that finds the cluster in an election is not given up.
constexpr raft::Duration kCallDeadline = Millis(10'000);

int64_t NowNs() {
  timespec now;
  CHECK_EQ(clock_gettime(CLOCK_BOOTTIME, &now), 0);
  return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

HistoryOperation Asked(const registry::CallBody& body) {
  if (const auto* operation = std::get_if<Operation>(&body)) return *operation;
  return std::get<ReadOperation>(body);
}

registry::checker::HistoryResult Answered(const CallResult& result) {
  if (const auto* reply = std::get_if<CommandReply>(&result)) return *reply;
  if (const auto* reply = std::get_if<ReadReply>(&result)) return *reply;
  return std::get<registry::Failure>(result);
}

}  // namespace

JudgedLoad::JudgedLoad(net::EventLoop* loop, JudgedLoadOptions options)
    : loop_(loop), options_(std::move(options)) {}

uint64_t JudgedLoad::Draw(uint64_t below) {
  return raft::Mix(options_.seed, ++draws_) % below;
}

std::string JudgedLoad::CounterName(size_t counter) const {
  return absl::StrCat("counter-", counter_sets_, "-", counter);
}

void JudgedLoad::Start() {
  last_ack_ = net::Now();
  for (size_t i = 0; i < options_.clients; ++i) AddClient(i);
  NewCounters();
}

raft::Duration JudgedLoad::TakeSilence() {
  return std::exchange(silence_, raft::Duration(0));
}

raft::Duration JudgedLoad::LongestPause() {
  DropOldPauses();
  raft::Duration longest;
  for (const auto& [end, pause] : pauses_) longest = std::max(longest, pause);
  return longest;
}

void JudgedLoad::ForgetPausesSince(Time time) {
  while (!pauses_.empty() && pauses_.back().first >= time) pauses_.pop_back();
}

void JudgedLoad::DropOldPauses() {
  const Time now = net::Now();
  while (!pauses_.empty() && pauses_.front().first + kPausesKept < now) {
    pauses_.pop_front();
  }
}

void JudgedLoad::PlantLoss() { names_["own-planted"] = registry::Revision(1); }

void JudgedLoad::AddClient(size_t number) {
  registry::ClientOptions options;
  options.endpoints = options_.endpoints;
  options.session_ttl = raft::Duration(0);
  options.deadline = kCallDeadline;
  options.reopen = true;               // in a cluster that was recovered
  options.read_any = number % 2 == 1;  // some read from followers
  clients_.push_back(std::make_unique<Client>());
  Client* client = clients_.back().get();
  client->client = std::make_unique<net::AsyncClient>(loop_, options);
  client->client->link().SetObserver(
      [this, client](const registry::ClientEvent&,
                     const registry::ClientEffects& effects) {
        for (const registry::ClientEffect& effect : effects) {
          const auto* send = std::get_if<registry::SendRequest>(&effect);
          if (send != nullptr) OnSent(client, *send);
        }
      });
  // First of all, so that the rest finds it.
  const CallResult created =
      Await(loop_, client->client.get(),
            Operation(registry::CreateRegistry{.registry = kRegistry}));
  CHECK(registry::ErrorOf(created) == Error::kOk);
  for (size_t i = 0; i < options_.in_flight; ++i) AskNext(number);
}

registry::CallBody JudgedLoad::DrawCall(size_t number) {
  const std::string contested = absl::StrCat("contested-", Draw(kContested));
  const std::string counter = CounterName(Draw(kCounters));
  switch (Draw(9)) {
    case 0:
    case 1:
    case 2:
      return Operation(registry::Register{
          .registry = kRegistry,
          .key = absl::StrCat("own-", number, "-", clients_[number]->names++),
          .value = static_cast<int64_t>(Draw(1000))});
    case 3:
      return Operation(
          registry::Register{.registry = kRegistry,
                             .key = contested,
                             .value = static_cast<int64_t>(number)});
    case 4:
      return Operation(
          registry::Unregister{.registry = kRegistry, .key = contested});
    case 5:
      return ReadOperation(registry::Lookup{kRegistry, contested});
    case 6:
      return ReadOperation(registry::Lookup{kRegistry, counter});
    default:
      return Operation(registry::UpdateValue{.registry = kRegistry,
                                             .key = counter,
                                             .change = registry::AddValue{1},
                                             .any_owner = true});
  }
}

void JudgedLoad::AskNext(size_t number) {
  if (!stopping_) Ask(number, DrawCall(number), /*go_on=*/true);
}

void JudgedLoad::Ask(size_t number, registry::CallBody body, bool go_on) {
  Client& client = *clients_[number];
  const uint64_t asked = ++client.asked;
  Pending& pending = client.pending[asked];
  pending.number = history_.Called(number, Asked(body), NowNs());
  pending.asked_at = net::Now();
  pending.body = body;
  pending.go_on = go_on;
  // May send at once, and then looks for it among the pending ones.
  client.client->Start(std::move(body),
                       [this, number, asked](const CallResult& result) {
                         OnDone(number, asked, result);
                       });
}

// A command's name, (session, sequence), is given when it is first sent; calls
// that ask the same are first sent in the order of asking.
void JudgedLoad::OnSent(Client* client, const registry::SendRequest& send) {
  const auto* request =
      std::get_if<registry::CommandRequest>(&send.request.body);
  if (request == nullptr) return;
  const std::optional<Command> command =
      registry::DecodeCommand(request->command.view());
  CHECK(command.has_value());
  if (command->session == registry::SessionId(0)) return;
  if (!client->sent.insert({command->session, command->sequence}).second) {
    return;  // a retry
  }
  for (auto& [asked, pending] : client->pending) {
    const auto* operation = std::get_if<Operation>(&pending.body);
    if (operation == nullptr || pending.sent ||
        *operation != command->operation) {
      continue;
    }
    pending.sent = true;
    history_.SentAs(pending.number, command->session, command->sequence);
    return;
  }
}

void JudgedLoad::OnDone(size_t number, uint64_t asked,
                        const CallResult& result) {
  ++calls_;
  Client& client = *clients_[number];
  const auto found = client.pending.find(asked);
  CHECK(found != client.pending.end());
  history_.Returned(found->second.number, Answered(result), NowNs());
  longest_call_ = std::max(longest_call_, net::Now() - found->second.asked_at);
  Remember(found->second, result);
  const bool go_on = found->second.go_on;
  client.pending.erase(found);
  if (!go_on) return;
  if (registry::ErrorOf(result) == Error::kNoSpace) {
    ++client.resting;  // it would be refused again at once
  } else {
    AskNext(number);
  }
}

void JudgedLoad::WakeResting() {
  if (net::Now() < wake_at_) return;
  wake_at_ = net::Now() + kRest;
  for (size_t i = 0; i < clients_.size(); ++i) {
    for (uint64_t n = std::exchange(clients_[i]->resting, 0); n > 0; --n) {
      AskNext(i);
    }
  }
}

// Once each: a holder that registers its name again sets the value anew.
void JudgedLoad::NewCounters() {
  ++counter_sets_;
  for (size_t counter = 0; counter < kCounters; ++counter) {
    Ask(0,
        Operation(registry::Register{.registry = kRegistry,
                                     .key = CounterName(counter),
                                     .value = int64_t{0}}),
        /*go_on=*/false);
  }
}

void JudgedLoad::Remember(const Pending& pending, const CallResult& result) {
  const Error error = registry::ErrorOf(result);
  if (error == Error::kOutcomeUnknown) ++open_;
  if (error == Error::kNoSpace) ++without_room_;
  const auto* operation = std::get_if<Operation>(&pending.body);
  if (operation == nullptr) return;
  if (error == Error::kOk) {
    ++acknowledged_;
    const Time now = net::Now();
    silence_ = std::max(silence_, now - last_ack_);
    pauses_.emplace_back(now, now - last_ack_);
    DropOldPauses();
    last_ack_ = now;
  }
  if (const auto* add = std::get_if<registry::UpdateValue>(operation)) {
    Counter& counter = counters_[add->key];
    if (error == Error::kOk) ++counter.certain;
    if (error == Error::kOutcomeUnknown) ++counter.possible;
  }
  if (const auto* taken = std::get_if<registry::Register>(operation)) {
    if (error != Error::kOk || !taken->key.starts_with("own-")) return;
    names_[taken->key] = std::get<CommandReply>(result).revision;
  }
}

absl::Status JudgedLoad::WaitUntil(const char* what,
                                   const std::function<bool()>& done) {
  const Time give_up = net::Now() + kPatience;
  while (!done()) {
    if (net::Now() >= give_up) return absl::DeadlineExceededError(what);
    loop_->Turn(net::Now() + kRest);
    WakeResting();
  }
  return absl::OkStatus();
}

absl::Status JudgedLoad::WaitForAcks(uint64_t more) {
  const uint64_t wanted = acknowledged_ + more;
  return WaitUntil("the cluster acknowledges nothing any more",
                   [&] { return acknowledged_ >= wanted; });
}

absl::Status JudgedLoad::Finish() {
  stopping_ = true;
  return WaitUntil("calls are left without an answer", [this] {
    return std::ranges::all_of(
        clients_, [](const auto& client) { return client->pending.empty(); });
  });
}

absl::Status JudgedLoad::CheckNames() {
  registry::ClientOptions options;
  options.endpoints = options_.endpoints;
  options.open_session = false;
  options.waiting_max = static_cast<uint32_t>(names_.size() + 1);
  options.deadline = kPatience;
  net::AsyncClient reader(loop_, options);
  std::string lost;
  for (const auto& [name, revision] : names_) {
    reader.Start(
        ReadOperation(registry::Lookup{kRegistry, name}),
        [&lost, &name = name, revision = revision](const auto& result) {
          const auto* reply = std::get_if<ReadReply>(&result);
          if (reply == nullptr || reply->registrations.size() != 1 ||
              reply->registrations[0].revision != revision) {
            absl::StrAppend(&lost, " ", name);
          }
        });
  }
  loop_->RunUntil([&reader] { return reader.unfinished() == 0; });
  if (lost.empty()) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("acknowledged and lost:", lost));
}

absl::Status JudgedLoad::CheckCounters() {
  registry::ClientOptions options;
  options.endpoints = options_.endpoints;
  options.open_session = false;
  options.deadline = kPatience;
  net::AsyncClient reader(loop_, options);
  for (const auto& [name, counter] : counters_) {
    const CallResult result =
        Await(loop_, &reader, ReadOperation(registry::Lookup{kRegistry, name}));
    const auto* reply = std::get_if<ReadReply>(&result);
    int64_t value = 0;
    if (reply != nullptr && reply->registrations.size() == 1) {
      value = std::get<int64_t>(reply->registrations[0].value);
    }
    if (value >= counter.certain &&
        value <= counter.certain + counter.possible) {
      continue;
    }
    return absl::DataLossError(absl::StrCat(
        name, " is ", value, "; ", counter.certain, " additions of 1 were ",
        "acknowledged, and of ", counter.possible, " nobody knows"));
  }
  return absl::OkStatus();
}

absl::Status JudgedLoad::CheckHistory(const std::string& history_out) {
  if (!history_out.empty()) {
    std::ofstream out(history_out, std::ios::binary);
    std::string line;
    for (const registry::checker::HistoryEntry& entry : history_.entries()) {
      line.clear();
      registry::checker::AppendHistoryLine(entry, &line);
      out << line;
    }
    if (!out.flush()) {
      return absl::UnknownError("cannot write " + history_out);
    }
  }
  const registry::checker::LinearizabilityResult judged =
      registry::checker::CheckLinearizable(history_.entries());
  if (judged.verdict == registry::checker::Linearizable::kOk) {
    return absl::OkStatus();
  }
  return absl::DataLossError(absl::StrCat("the history is ",
                                          std::string(ToString(judged.verdict)),
                                          ":\n", judged.explanation));
}

absl::Status JudgedLoad::Check(const std::string& history_out) {
  absl::Status done = CheckNames();
  if (done.ok()) done = CheckCounters();
  return done.ok() ? CheckHistory(history_out) : done;
}

}  // namespace raregistry::tools

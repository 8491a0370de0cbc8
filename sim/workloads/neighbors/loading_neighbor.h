// LoadingNeighbor is the modest program, or a process of the greedy one. It
// takes a name and a lock, and then sends calls, writes and reads at fixed
// rates. Unless it `waits`, it does so whatever the responses are.
#ifndef RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_LOADING_NEIGHBOR_H_
#define RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_LOADING_NEIGHBOR_H_

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "registry/actors/actor_environment.h"
#include "sim/workloads/neighbors/neighbor.h"
#include "sim/world/durations.h"

namespace raregistry::sim {

inline constexpr char kModestAccount[] = "modest";

// One kind of request of a program, with its results.
struct NeighborTraffic {
  const char* name = "";
  uint64_t per_second = 0;
  uint64_t sent = 0;
  uint64_t succeeded = 0;
  uint64_t failed = 0;
  uint64_t denied = 0;                // of those that failed
  uint64_t succeeded_under_load = 0;  // before the programs rested
  std::string first_failure = {};
};

struct NeighborLoad {
  std::string account;
  // So many processes share the rates, and each has keys of its own.
  uint32_t processes = 1;
  uint32_t calls = 0;  // per second, like the next two
  uint32_t writes = 0;
  uint32_t reads = 0;
  uint32_t keys = 1;        // of each process
  bool waits = false;       // It has at most one call in flight for each key.
  std::string actors = {};  // the prefix of their keys, if not its own
  const char* method = "work";
  int64_t handler_us = 0;  // on average
  size_t bytes = 0;
  uint32_t subscriptions = 0;
  raft::Duration timeout = {};
  raft::Duration delay = {};  // from getting its names to its first request
};

class LoadingNeighbor : public Neighbor {
 public:
  enum Kind : uint8_t { kCalls, kWrites, kReads, kKinds };

  LoadingNeighbor(ClientContext* context, Process process, const bool* ready,
                  NeighborLoad load)
      : Neighbor(context, process, load.account, ready),
        load_(std::move(load)),
        traffic_{{{"calls", load_.calls},
                  {"writes", load_.writes},
                  {"reads", load_.reads}}} {}

  const std::array<NeighborTraffic, kKinds>& traffic() const {
    return traffic_;
  }
  // For how long it has sent its load.
  uint64_t elapsed_us() const { return elapsed_us_; }
  bool has_names() const { return since_.has_value(); }
  bool waits() const {
    return std::ranges::any_of(traffic_, [](const NeighborTraffic& one) {
      return one.succeeded + one.failed < one.sent;
    });
  }
  void Count(Counters* counters) const override {
    for (const NeighborTraffic& one : traffic_) {
      const std::string prefix = absl::StrCat(account_, "_", one.name);
      AddCounter(prefix + "_succeeded", one.succeeded, counters);
      if (is_modest()) continue;
      AddCounter(prefix + "_failed", one.failed, counters);
      AddCounter("greedy_denied", one.denied, counters);
    }
    if (!is_modest()) AddCounter("greedy_updates", updates_, counters);
  }

 private:
  static constexpr uint64_t kNames = 2;  // Each is in a session of its own.

  bool is_modest() const { return account_ == kModestAccount; }
  std::string Key(uint64_t number) const {
    return absl::StrCat(account_, "/", process_, "/", number % load_.keys);
  }
  std::string ActorKey(uint64_t number) const {
    return load_.actors.empty()
               ? Key(number)
               : absl::StrCat(load_.actors, number % load_.keys);
  }
  std::string Name(uint64_t held) const {
    return absl::StrCat(Key(0), "/name", held);
  }
  std::string Padded(std::string text) const {
    text.resize(std::max(text.size(), load_.bytes), ' ');
    return text;
  }

  void Begin() override {
    for (uint64_t held = 1; held <= kNames; ++held) {
      self_->Do(registry::HoldName{.held = registry::HeldId(held),
                                   .registry = kSharedNames,
                                   .key = Name(held),
                                   .deadline = raft::Time::Never(),
                                   .lock = held == kNames});
    }
  }

  raft::Time Work(raft::Time now) override {
    if (!has_names() || rests_) return raft::Time::Never();
    if (is_modest()) CheckLeases(now);
    if (now < *since_) return raft::Time::Never();
    while (subscribed_ < load_.subscriptions) {
      ++subscribed_;
      self_->Do(registry::Subscribe{registry::SubscriptionId(subscribed_),
                                    kSharedType, Key(subscribed_), "get",
                                    Padded(absl::StrCat("100 ", subscribed_))});
    }
    elapsed_us_ = static_cast<uint64_t>((now - *since_).value());
    for (const Kind kind : {kCalls, kWrites, kReads}) {
      NeighborTraffic& one = traffic_[kind];
      uint64_t due = elapsed_us_ * one.per_second / load_.processes / kSecond;
      if (load_.waits) {
        due = std::min(due, one.succeeded + one.failed + load_.keys);
      }
      while (one.sent < due) {
        Send(kind, ++one.sent, now + load_.timeout);
      }
    }
    return raft::Time::Never();
  }

  void Send(Kind kind, uint64_t number, raft::Time deadline) {
    if (kind == kCalls) {
      const int64_t us =
          draws_.Between(load_.handler_us / 2, load_.handler_us * 3 / 2);
      return self_->Do(
          registry::StartMessage{.message = registry::MessageId(number),
                                 .registry = kSharedType,
                                 .key = ActorKey(number),
                                 .text = Padded(std::to_string(us)),
                                 .deadline = deadline,
                                 .method = load_.method});
    }
    registry::AskAboutName ask{
        .question = registry::QuestionId(number * kKinds + kind),
        .registry = kSharedNames,
        .key = kind == kWrites ? Key(number) : Name(1),
        .body =
            registry::ReadOperation(registry::Lookup{kSharedNames, Name(1)}),
        .deadline = deadline};
    if (kind == kWrites) {
      ask.body = registry::Operation(
          registry::SaveRecord{.registry = kSharedNames,
                               .key = Key(number),
                               .value = Padded(std::to_string(number))});
    }
    self_->Do(std::move(ask));
  }

  void OnEffect(registry::ProgramEffect effect) override {
    if (const auto* call = std::get_if<registry::MessageDone>(&effect)) {
      OnResult(kCalls, call->error, call->text);
    } else if (const auto* done =
                   std::get_if<registry::RequestCompleted>(&effect)) {
      OnResult(done->question.value() % kKinds, registry::ErrorOf(done->result),
               registry::CauseOf(done->result).detail);
    } else if (std::holds_alternative<registry::NameHeld>(effect)) {
      if (++held_ == kNames) since_ = self_.now() + load_.delay;
    } else if (const auto* lost = std::get_if<registry::NameLost>(&effect)) {
      if (is_modest()) ReportLoss("has lost a name: " + lost->detail);
    } else if (std::holds_alternative<registry::SubscriptionChanged>(effect)) {
      ++updates_;
    }
  }

  void OnResult(size_t kind, registry::Error error, const std::string& why) {
    NeighborTraffic& one = traffic_[kind];
    one.denied += error == registry::Error::kPermissionDenied ? 1 : 0;
    if (error == registry::Error::kOk) {
      ++one.succeeded;
      one.succeeded_under_load += rests_ ? 0 : 1;
    } else if (++one.failed == 1) {
      one.first_failure =
          absl::StrCat("at ", context_->scheduler->now().value() / kMillisecond,
                       " ms with ", std::string(ToString(error)), ": ", why);
    }
  }

  void CheckLeases(raft::Time now) {
    context_->violations->Judged("neighbor_keeps_names");
    for (size_t session = 0; session < kNames; ++session) {
      if (self_->program().client().session_valid_until(session) <= now) {
        ReportLoss("could not renew a lease in time");
      }
    }
  }

  void ReportLoss(const std::string& text) {
    context_->violations->Add(Violation::Kind::kLiveness,
                              "neighbor_keeps_names",
                              "the modest program " + text);
  }

  const NeighborLoad load_;
  std::array<NeighborTraffic, kKinds> traffic_;
  std::optional<raft::Time> since_;  // the start of its load
  uint64_t elapsed_us_ = 0;
  uint64_t held_ = 0;
  uint64_t subscribed_ = 0;
  uint64_t updates_ = 0;  // of its subscriptions
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_LOADING_NEIGHBOR_H_

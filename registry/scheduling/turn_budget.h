// TurnBudget limits the work that a node does in one turn, so that heartbeats
// and keep-alives never wait long. Work is counted in items and bytes, never in
// time, so a replay makes the same decisions. A unit is roughly a nanosecond.
//
// Each job has its own share, so no job can starve another. A job may begin an
// item while any of its share is left, and therefore always makes progress.
#ifndef RAREGISTRY_REGISTRY_SCHEDULING_TURN_BUDGET_H_
#define RAREGISTRY_REGISTRY_SCHEDULING_TURN_BUDGET_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <variant>

#include "registry/protocol/transport.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

inline constexpr uint64_t kWorkPerTurn = 8'000'000;
// To add or remove a name or a watch, or to handle a small request.
inline constexpr uint64_t kItemWork = 512;
// To pass over an item, in a scan.
inline constexpr uint64_t kStepWork = 32;
// To copy a byte, together with hashing or encoding it.
inline constexpr uint64_t kByteWork = 1;

constexpr uint64_t WorkOf(uint64_t items, uint64_t bytes) {
  return kItemWork * items + kByteWork * bytes;
}

enum class Job : uint8_t {
  // Clients wait for these.
  kCommands,  // checking requests before they enter the Raft log
  kApply,
  kReads,  // with small responses
  kScans,  // the other reads
  // These run in the background.
  kFreeing,  // what ended sessions and processes held
  kWakeups,  // ordering changes, and matching them with watches
  kWatches,  // responding to watches
  kSnapshot,
};
inline constexpr size_t kJobs = 8;

// The request or log entry that caused some work. Any part may be unknown.
struct WorkCause {
  ConnectionId connection = {};
  SessionId session = {};
  std::string_view operation = {};  // its kName
};

// The kName of an operation.
template <typename Variant>
std::string_view OperationName(const Variant& operation) {
  return std::visit([](const auto& kind) { return kind.kName; }, operation);
}

struct TurnWork {
  std::array<uint64_t, kJobs> spent = {};
  // Of most of the work, if one client caused that much.
  WorkCause cause;
};

class TurnBudget {
 public:
  explicit TurnBudget(uint64_t work_per_turn = kWorkPerTurn)
      : share_(std::max<uint64_t>(work_per_turn / kJobs, 1)) {}
  static TurnBudget Unlimited() {
    TurnBudget budget;
    budget.share_ = UINT64_MAX;
    return budget;
  }

  // The most that one job gets.
  uint64_t share() const { return share_; }
  uint64_t spent(Job job) const {
    return turn_.spent[static_cast<size_t>(job)];
  }

  // A background job gets its whole share only in a turn that is long anyway,
  // because a lone write would wait for it in each of its turns.
  uint64_t Left(Job job) const {
    uint64_t most = share_;
    if (job >= Job::kFreeing && share_ != UINT64_MAX) {
      most = std::clamp(spent(Job::kCommands) + spent(Job::kApply) +
                            spent(Job::kReads) + spent(Job::kScans),
                        (share_ + kQuietPart - 1) / kQuietPart, share_);
    }
    return most - std::min(most, spent(job));
  }
  bool Has(Job job) const { return Left(job) > 0; }

  void Spend(Job job, uint64_t work) {
    turn_.spent[static_cast<size_t>(job)] += work;
  }
  // Finds the main cause with a weighted Boyer-Moore majority vote.
  void Spend(Job job, uint64_t work, const WorkCause& cause) {
    Spend(job, work);
    if (cause.connection == turn_.cause.connection &&
        (cause.connection != ConnectionId() ||
         cause.session == turn_.cause.session)) {
      if (work >= lead_) turn_.cause = cause;
      lead_ += work;
    } else if (work > lead_) {
      lead_ = work - lead_;
      turn_.cause = cause;
    } else {
      lead_ -= work;
    }
  }

  void EndTurn() {
    last_turn_ = turn_;
    turn_ = {};
    lead_ = 0;
  }
  const TurnWork& last_turn() const { return last_turn_; }

 private:
  static constexpr uint64_t kQuietPart = 4;

  uint64_t share_;
  TurnWork turn_;
  uint64_t lead_ = 0;  // of turn_.cause over all other causes
  TurnWork last_turn_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_SCHEDULING_TURN_BUDGET_H_

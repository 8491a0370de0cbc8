// ServerSlots: which servers may use a thread when their number is bounded. A
// job is one server's turn, and consists of one or more steps (ServerLife).
//
//   - A job begins, in order of arrival, while fewer than `bound` are active.
//   - A job that waits inside a library call is not active, or servers that
//     call each other would deadlock.
//   - When its call returns, a job continues at once, even above the bound:
//       A holds a mutex and calls the library; B gets A's slot and blocks on
//       that mutex; if A had to wait for a slot, neither would continue
//   - One reserve slot takes only stops, so that blocked servers cannot keep
//     another server from stopping and releasing its name.
//   - A job ends after its current step if another one waits, so none starves.
#ifndef RAREGISTRY_REGISTRY_PROGRAM_SERVER_SLOTS_H_
#define RAREGISTRY_REGISTRY_PROGRAM_SERVER_SLOTS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

namespace raregistry::registry {

// Uses no clock or thread. A copy is independent of the original.
class ServerSlots {
 public:
  using Job = uint64_t;  // from 1

  explicit ServerSlots(size_t bound) : bound_(bound) {}

  Job Add() {
    queued_.insert(++last_job_);
    return last_job_;
  }
  // The job's first step is a stop. Ignored if the job has begun.
  void MarkStop(Job job) {
    if (queued_.contains(job)) stops_.insert(job);
  }

  // The job begins before the unmarked ones. Ignored if it has begun.
  void MarkUrgent(Job job) {
    if (queued_.contains(job)) urgent_.insert(job);
  }

  // A job that begins now. The host asks after every change, until none does.
  std::optional<Job> Next() {
    const bool reserve = active_ >= bound_;
    const std::set<Job>& from = reserve           ? stops_
                                : urgent_.empty() ? queued_
                                                  : urgent_;
    if (from.empty() || (reserve && active_in_reserve_ > 0)) {
      return std::nullopt;
    }
    const Job job = *from.begin();
    queued_.erase(job);
    stops_.erase(job);
    urgent_.erase(job);
    in_reserve_.emplace(job, reserve);
    ++CountOf(job);
    return job;
  }

  // These are about a job that has begun. Wait and Resume come in pairs.
  void Wait(Job job) { --CountOf(job); }
  void Resume(Job job) { ++CountOf(job); }
  bool MustYield(Job job) const {
    return in_reserve_.at(job) || active_ > bound_ || !queued_.empty();
  }
  void Finish(Job job) {
    --CountOf(job);
    in_reserve_.erase(job);
  }

  size_t bound() const { return bound_; }
  // The jobs that have not finished.
  size_t size() const { return queued_.size() + in_reserve_.size(); }

 private:
  size_t& CountOf(Job job) {
    return in_reserve_.at(job) ? active_in_reserve_ : active_;
  }

  size_t bound_;
  Job last_job_ = 0;
  std::set<Job> queued_;
  std::set<Job> stops_;             // of those queued
  std::set<Job> urgent_;            // likewise
  std::map<Job, bool> in_reserve_;  // of each job that has begun
  size_t active_ = 0;
  size_t active_in_reserve_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROGRAM_SERVER_SLOTS_H_

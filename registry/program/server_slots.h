// ServerSlots: which servers may use a thread when their number is bounded. A
// job is one server's turn, and consists of one or more steps (ServerLife).
//
//   - A job begins while fewer than `bound` are active. Jobs with a tag begin
//     in order of their tags, and others in order of arrival. Of the first jobs
//     of both kinds, the older begins first.
//   - A job that waits inside a library call is not active, or servers that
//     call each other would deadlock.
//   - When its call returns, a job continues at once, even above the bound:
//       A holds a mutex and calls the library; B gets A's slot and blocks on
//       that mutex; if A had to wait for a slot, neither would continue
//   - While that keeps the active jobs above the bound, one nested job at a
//     time begins anyway. Otherwise each nested call of a quick handler would
//     wait until nearly all resumed handlers have ended. Only a few for each
//     begun job pass in a row, or handlers that call in a loop would keep all
//     others waiting.
//   - One reserve slot takes only stops, so that blocked servers cannot keep
//     another server from stopping and releasing its name.
//   - A job ends after its current step if another one waits, so none starves.
//   - Urgent jobs begin first, but only `urgent_max` of them run or wait at
//     once, so that they leave threads for the others. Those threads may be
//     blocked or absent, so an ordinary job has its turn after each urgent one.
#ifndef RAREGISTRY_REGISTRY_PROGRAM_SERVER_SLOTS_H_
#define RAREGISTRY_REGISTRY_PROGRAM_SERVER_SLOTS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"

namespace raregistry::registry {

// Uses no clock or thread. A copy is independent of the original.
class ServerSlots {
 public:
  using Job = uint64_t;  // from 1
  static constexpr size_t kPassesPerJob = 4;

  explicit ServerSlots(size_t bound) : bound_(bound) {}

  void set_urgent_max(size_t jobs) { urgent_max_ = jobs; }

  // The tag 0 means none. Urgent jobs and stops have no tag. A job with a tag
  // is `nested` if another job may be waiting for it.
  Job Add(bool urgent = false, uint64_t tag = 0, bool nested = false) {
    ++last_job_;
    if (urgent || tag == 0) {
      (urgent ? urgent_ : queued_).insert(last_job_);
    } else {
      Heap& heap = nested ? nested_ : tagged_;
      heap.emplace_back(tag, last_job_);
      std::ranges::push_heap(heap, std::greater<>());
    }
    return last_job_;
  }
  // The job's first step is a stop. Ignored if the job has begun.
  void MarkStop(Job job) {
    if (queued_.contains(job)) stops_.insert(job);
  }

  // A job that begins now. The host asks after every change, until none does.
  std::optional<Job> Next() {
    if (active_ > bound_ && passing_ == 0 && !nested_.empty() &&
        passes_left_ > 0) {
      --passes_left_;
      passing_ = Pop(&nested_);
      begun_.emplace(passing_, Begun{});
      ++active_;
      return passing_;
    }
    const bool reserve = active_ >= bound_;
    const bool urgent = !reserve && !urgent_.empty() &&
                        urgent_begun_ < urgent_max_ &&
                        (!ordinary_next_ || !HasOrdinary());
    const Jobs& from = reserve ? stops_ : urgent ? urgent_ : queued_;
    Job job = 0;
    Heap& heap = LowestHeap();
    if (!reserve && !urgent && !heap.empty() &&
        (queued_.empty() || heap.front().second < *queued_.begin())) {
      job = Pop(&heap);
    } else if (from.empty() || (reserve && active_in_reserve_ > 0)) {
      return std::nullopt;
    } else {
      job = *from.begin();
      queued_.erase(job);
      stops_.erase(job);
      urgent_.erase(job);
    }
    begun_.emplace(job, Begun{reserve, urgent});
    if (urgent) ++urgent_begun_;
    if (!reserve) passes_left_ = kPassesPerJob * begun_.size();
    ordinary_next_ = false;
    ++CountOf(job);
    return job;
  }

  // These are about a job that has begun. Wait and Resume come in pairs.
  void Wait(Job job) {
    --CountOf(job);
    if (job == passing_) passing_ = 0;
  }
  void Resume(Job job) { ++CountOf(job); }
  bool MustYield(Job job) const {
    return begun_.at(job).in_reserve || active_ > bound_ ||
           size() > begun_.size();
  }
  void Finish(Job job) {
    Wait(job);
    if (!begun_.extract(job).mapped().urgent) return;
    --urgent_begun_;
    ordinary_next_ = HasOrdinary();
  }

  size_t bound() const { return bound_; }
  // The jobs that have not finished.
  size_t size() const {
    return tagged_.size() + nested_.size() + queued_.size() + urgent_.size() +
           begun_.size();
  }

 private:
  using Jobs = absl::btree_set<Job>;
  using Heap = std::vector<std::pair<uint64_t, Job>>;  // by tag
  struct Begun {
    bool in_reserve = false;
    bool urgent = false;
  };

  static Job Pop(Heap* heap) {
    std::ranges::pop_heap(*heap, std::greater<>());
    const Job job = heap->back().second;
    heap->pop_back();
    return job;
  }
  Heap& LowestHeap() {
    const bool nested = !nested_.empty() &&
                        (tagged_.empty() || nested_.front() < tagged_.front());
    return nested ? nested_ : tagged_;
  }
  bool HasOrdinary() const {
    return !tagged_.empty() || !nested_.empty() || !queued_.empty();
  }
  size_t& CountOf(Job job) {
    return begun_.at(job).in_reserve ? active_in_reserve_ : active_;
  }

  size_t bound_;
  Job last_job_ = 0;
  Heap tagged_;
  Heap nested_;
  Job passing_ =
      0;  // the nested job that began above the bound, until it waits
  size_t passes_left_ = 0;  // until a job next begins within the bound
  Jobs queued_;
  Jobs stops_;   // of those queued
  Jobs urgent_;  // a separate queue
  absl::flat_hash_map<Job, Begun> begun_;
  size_t urgent_max_ = SIZE_MAX;
  size_t urgent_begun_ = 0;
  bool ordinary_next_ = false;
  size_t active_ = 0;
  size_t active_in_reserve_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROGRAM_SERVER_SLOTS_H_

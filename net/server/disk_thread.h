// DiskThread: raregistry::registry::DiskQueue on two threads, one a lane.
#ifndef RAREGISTRY_NET_SERVER_DISK_THREAD_H_
#define RAREGISTRY_NET_SERVER_DISK_THREAD_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "net/http/duration_histogram.h"
#include "net/runtime/event_loop.h"
#include "registry/ports/ports.h"

namespace raregistry::net {

// Jobs of a lane run in the order of Submit, on the lane's own thread;
// completions come back in turns of the loop. Completions that gather while the
// loop is busy cost it one wake-up together.
class DiskThread : public registry::DiskQueue {
 public:
  // Called inside a turn, on the loop's thread.
  using OnDone = std::function<void(uint64_t job, absl::Status status)>;

  // `check` runs on the thread of kWal, after each job and twice a second, so a
  // disk that hangs does not block the loop. Its first error goes to
  // `on_failed` inside a turn, and no completion is delivered from then on.
  struct Guard {
    std::function<absl::Status()> check;
    std::function<void(absl::Status)> on_failed;
  };

  // `loop` outlives this; `on_done` is called for every job whose turn comes
  // before the destructor.
  // Null, or counts how long the jobs of kWal take.
  DiskThread(EventLoop* loop, OnDone on_done,
             DurationHistogram* syncs = nullptr, Guard guard = {});
  // Runs what was submitted to its end, then joins; completions not yet
  // delivered are dropped.
  ~DiskThread() override;

  void Submit(registry::DiskLane lane, uint64_t job,
              std::function<absl::Status()> work) override;

  // Runs `work` on the thread of kWal, and waits for it without turning the
  // loop. Returns DeadlineExceeded if it is still outstanding after `patience`.
  absl::Status RunAndWait(std::function<absl::Status()> work,
                          std::chrono::milliseconds patience);

  // Jobs submitted whose completion was not yet delivered. Loop's thread.
  size_t outstanding() const;

 private:
  class Lane;
  struct Shared;
  std::shared_ptr<Shared> shared_;
  std::unique_ptr<Lane> lanes_[2];
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_DISK_THREAD_H_

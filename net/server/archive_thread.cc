#include "net/server/archive_thread.h"

#include <pthread.h>
#include <sys/resource.h>
#include <sys/statvfs.h>

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/runtime/event_loop.h"
#include "raregistry/registry/meters/top.pb.h"

namespace raregistry::net {
namespace {

// Limits packing to 50 MiB per second, about twice what one client can pad.
constexpr std::chrono::milliseconds kPackingPause{10};
constexpr std::chrono::milliseconds kLastMarkWait{500};
constexpr raft::Duration kArchiveWarningInterval = raft::Millis(600'000);
constexpr size_t kObservationsMax = 600;
constexpr int kArchiveNice = 10;

// Some file systems report no size.
uint64_t FreeBytesAt(const std::string& path) {
  struct statvfs disk {};
  const bool known = statvfs(path.c_str(), &disk) == 0 && disk.f_blocks > 0;
  return known ? uint64_t{disk.f_bavail} * disk.f_frsize : UINT64_MAX;
}

}  // namespace

ArchiveThread::ArchiveThread(PosixVfs* vfs, const ServerOptions& options)
    : log_(options.log),
      age_(options.past_age),
      archive_(vfs, options.replica.data_dir,
               {.age = options.past_age,
                .bytes = options.past_bytes,
                .snapshots = options.past_snapshots},
               [dir = options.replica.data_dir] { return FreeBytesAt(dir); }) {
  const auto under = [](std::mutex* mutex) {
    return [mutex](const std::function<void()>& work) {
      const std::lock_guard<std::mutex> lock(*mutex);
      work();
    };
  };
  archive_.SetLocks(under(&counter_mutex_), under(&step_mutex_));
}

ArchiveThread::~ArchiveThread() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stop_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

void ArchiveThread::OnTurnEnd(const registry::Node& node, bool up_to_date,
                              raft::Time now) {
  if (!thread_.joinable()) {
    const registry::StateMachine& state = node.state();
    if (!was_active_ && state.records().record_count() == 0 &&
        state.messages().empty()) {
      return;
    }
    archive_.Activate();
    thread_ = std::thread([this] { Run(); });
  }
  up_to_date_ &= up_to_date;
  if (now < next_) return;
  next_ = now + raft::storage::kMarkInterval;
  Observe(node);
  up_to_date_ = up_to_date;
}

raft::Time ArchiveThread::NextDeadline() const {
  return thread_.joinable() ? next_ : raft::Time::Never();
}

void ArchiveThread::Observe(const registry::Node& node) {
  const raft::Index applied = node.state().applied();
  // The term is unknown while a snapshot is being installed.
  if (!node.raft().KnowsTermAt(applied)) return;
  const raft::storage::Observation observation{
      .now = Now(),
      .unix_ms = std::chrono::system_clock::now().time_since_epoch() /
                 std::chrono::milliseconds(1),
      .applied = {applied, node.raft().TermAt(applied)},
      .caught_up = up_to_date_};
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (observations_.size() == kObservationsMax) observations_.pop_back();
    observations_.push_back(observation);
  }
  changed_.notify_all();
}

void ArchiveThread::Stop(const registry::Node& node, bool wait) {
  if (!thread_.joinable()) return;
  Observe(node);
  std::unique_lock<std::mutex> lock(mutex_);
  stop_ = true;
  changed_.notify_all();
  if (wait) changed_.wait_for(lock, kLastMarkWait, [this] { return ended_; });
}

bool ArchiveThread::busy() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return thread_.joinable() && !ended_;
}

void ArchiveThread::Describe(top::Upkeep* out) const {
  using enum raft::storage::CoverageLimit;
  const raft::storage::CoverageLimit why = cut_;
  if (why == kNone) return;
  top::PastCut* cut = out->mutable_past_cut();
  cut->set_for_free_space(why == kFreeSpace);
  cut->set_reach_micros(coverage_us_);
  cut->set_wanted_micros(age_.value());
}

void ArchiveThread::WarnOfCut() const {
  const int64_t seconds = archive_.coverage().value() / 1'000'000;
  log_.Warn("past states reach back only ",
            seconds < 120 ? absl::StrCat(seconds, " s")
                          : absl::StrCat(seconds / 60, " min"),
            " although past_hours is ", age_.value() / 3'600'000'000,
            ", because the node has deleted older ones ",
            archive_.cut() == raft::storage::CoverageLimit::kFreeSpace
                ? "when its disk was short of space; free disk space"
                : absl::StrCat("to stay within ", archive_.bytes_max() >> 20,
                               " MiB; set a higher past_mib"),
            " to keep more");
}

void ArchiveThread::Run() {
  pthread_setname_np(pthread_self(), "rareg-disk");
  setpriority(PRIO_PROCESS, 0, kArchiveNice);
  raft::Time next_warning;
  std::unique_lock<std::mutex> lock(mutex_);
  for (bool more = false;;) {
    if (more) {
      changed_.wait_for(lock, kPackingPause, [this] { return stop_; });
    } else {
      changed_.wait(lock, [this] { return stop_ || !observations_.empty(); });
    }
    if (stop_ && observations_.empty()) break;
    const auto observations = std::exchange(observations_, {});
    lock.unlock();
    for (const auto& observation : observations) archive_.Observe(observation);
    std::unique_lock<std::mutex> stepping(step_mutex_);
    const absl::StatusOr<bool> result = archive_.Step();
    stepping.unlock();
    bytes_ = archive_.bytes();
    coverage_us_ = archive_.coverage().value();
    cut_ = archive_.cut();
    if (archive_.TakeNewCut()) WarnOfCut();
    more = result.value_or(false);
    if (!result.ok() && Now() >= next_warning) {
      next_warning = Now() + kArchiveWarningInterval;
      log_.Warn("cannot update the archive, so past states may be missing: ",
                result.status().message());
    }
    lock.lock();
  }
  ended_ = true;
  changed_.notify_all();
}

}  // namespace raregistry::net

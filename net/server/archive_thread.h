// ArchiveThread runs a node's archive. Its thread starts only once the archive
// is active. The event loop calls the methods, and only Stop waits for the
// disk.
#ifndef RAREGISTRY_NET_SERVER_ARCHIVE_THREAD_H_
#define RAREGISTRY_NET_SERVER_ARCHIVE_THREAD_H_

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "net/server/log.h"
#include "net/server/server.h"
#include "raft/storage/archive/archive.h"
#include "registry/node/node.h"

namespace raregistry::top {
class Upkeep;
}  // namespace raregistry::top

namespace raregistry::net {

class ArchiveThread {
 public:
  // `vfs` must outlive this object.
  ArchiveThread(PosixVfs* vfs, const ServerOptions& options);
  ~ArchiveThread();

  raft::storage::Vfs* vfs() { return archive_.vfs(); }
  uint64_t bytes() const { return bytes_; }
  raft::Duration coverage() const { return raft::Micros(coverage_us_); }
  // Adds the loss of past states, if there is any.
  void Describe(top::Upkeep* out) const;

  void OnTurnEnd(const registry::Node& node, bool up_to_date, raft::Time now);
  raft::Time NextDeadline() const;
  // Writes the last mark. With `wait`, gives the disk a moment for that.
  void Stop(const registry::Node& node, bool wait);
  // After Stop: the destructor would wait for the disk.
  bool busy();

 private:
  void Observe(const registry::Node& node);
  void Run();
  void WarnOfCut() const;

  const Log log_;
  const raft::Duration age_;
  raft::storage::Archive archive_;
  const bool was_active_ = archive_.active();
  std::atomic<uint64_t> bytes_ = 0;
  std::atomic<int64_t> coverage_us_ = 0;
  std::atomic<raft::storage::CoverageLimit> cut_ =
      raft::storage::CoverageLimit::kNone;
  raft::Time next_;
  bool up_to_date_ = true;  // in every turn since the last observation
  std::mutex counter_mutex_;
  std::mutex step_mutex_;
  std::mutex mutex_;  // guards the next three fields; never held for the disk
  std::vector<raft::storage::Observation> observations_;
  bool stop_ = false;
  bool ended_ = false;
  std::condition_variable changed_;
  std::thread thread_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_ARCHIVE_THREAD_H_

// HostVfs is the locked data directory of a Server. It adds the rules that hold
// once the node has recovered its log.
#ifndef RAREGISTRY_NET_SERVER_HOST_VFS_H_
#define RAREGISTRY_NET_SERVER_HOST_VFS_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "net/server/log.h"
#include "net/server/posix_vfs.h"

namespace raregistry::net {

// All methods except Adopt are thread-safe.
class HostVfs : public PosixVfs {
 public:
  explicit HostVfs(Log log) : log_(std::move(log)) {}

  // From now on, failures in the directory are logged.
  void Adopt(const PosixVfs& locked);

  // Call this once, after the recovery. From now on, no segment is replaced,
  // and a call that finds no free descriptor waits for one. To the node, that
  // looks like a slow disk.
  void BeginServing();
  // Makes calls fail instead of waiting, so that their threads can end.
  void StopWaiting() { patient_ = false; }
  bool waiting() const { return waiters_ > 0; }

  // Like CheckPath, but also fails if the directory was emptied. It is OK
  // before BeginServing.
  absl::Status CheckLog() const;

  absl::Status Rename(const std::string& from, const std::string& to) override;

 protected:
  int OpenPatiently(const std::function<int()>& open) override;

 private:
  const Log log_;
  std::string wal_path_;
  FileId wal_;
  std::atomic<bool> serving_ = false;  // publishes the two fields above
  std::atomic<bool> patient_ = false;
  std::atomic<int> waiters_ = 0;
  std::atomic<int64_t> next_warning_ = 0;  // in seconds of the steady clock
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_HOST_VFS_H_

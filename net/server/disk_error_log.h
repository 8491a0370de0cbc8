// DiskErrorLog writes failed file operations to the diagnostic log, including
// those that the node survives and retries.
#ifndef RAREGISTRY_NET_SERVER_DISK_ERROR_LOG_H_
#define RAREGISTRY_NET_SERVER_DISK_ERROR_LOG_H_

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "net/server/log.h"
#include "raft/base/types.h"

namespace raregistry::net {

// Thread-safe.
class DiskErrorLog {
 public:
  explicit DiskErrorLog(Log log) : log_(std::move(log)) {}

  // Logs at most one line a minute for each pair of `call` and error code.
  void Add(const std::string& call, const absl::Status& error, raft::Time now);

 private:
  struct Repeats {
    raft::Time quiet_until;
    uint64_t omitted = 0;
  };

  const Log log_;
  std::mutex mutex_;
  std::map<std::pair<std::string, absl::StatusCode>, Repeats> repeats_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_DISK_ERROR_LOG_H_

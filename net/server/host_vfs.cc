#include "net/server/host_vfs.h"

#include <cerrno>
#include <chrono>
#include <memory>
#include <thread>

#include "net/runtime/descriptors.h"
#include "net/runtime/event_loop.h"
#include "net/server/disk_error_log.h"

namespace raregistry::net {
namespace {

constexpr std::chrono::milliseconds kDescriptorPoll{5};
constexpr int64_t kShortageWarningSeconds = 60;

}  // namespace

void HostVfs::Adopt(const PosixVfs& locked) {
  PosixVfs::operator=(locked);
  const auto errors = std::make_shared<DiskErrorLog>(log_);
  ObserveErrors([errors](const char* call, const absl::Status& error) {
    errors->Add(call, error, Now());
  });
}

// The open segment keeps the inode of its directory from being reused.
void HostVfs::BeginServing() {
  wal_path_ = root() + "/wal";
  wal_ = Identify(wal_path_).value_or(FileId());
  serving_ = true;
  patient_ = true;
}

absl::Status HostVfs::CheckLog() const {
  return serving_ ? CheckLeadsTo(wal_path_, wal_) : absl::OkStatus();
}

absl::Status HostVfs::Rename(const std::string& from, const std::string& to) {
  if (serving_ && to.ends_with(".wal")) {
    absl::Status found = Identify(to).status();
    if (found.ok()) {
      return absl::AlreadyExistsError(
          to +
          " was not written by this node, so the node will not replace it. "
          "Check what else writes to the data directory");
    }
    if (!absl::IsNotFound(found)) {
      return found;
    }
  }
  return PosixVfs::Rename(from, to);
}

int HostVfs::OpenPatiently(const std::function<int()>& open) {
  int opened = open();
  const auto must_wait = [&] {
    return opened < 0 && IsDescriptorShortage(errno) && patient_;
  };
  if (!must_wait()) {
    return opened;
  }
  ++waiters_;
  do {
    const int64_t now = std::chrono::steady_clock::now().time_since_epoch() /
                        std::chrono::seconds(1);
    if (now >= next_warning_) {
      next_warning_ = now + kShortageWarningSeconds;
      log_.Warn("waiting for a free file descriptor to open a file in ", root(),
                "; raise the limit with `ulimit -n` or systemd's LimitNOFILE=");
    }
    std::this_thread::sleep_for(kDescriptorPoll);
    opened = open();
  } while (must_wait());
  --waiters_;
  return opened;
}

}  // namespace raregistry::net

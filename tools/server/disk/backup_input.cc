#include "tools/server/disk/backup_input.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <system_error>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "raft/base/check.h"

namespace raregistry::tools {
namespace {

absl::Status InputError(int error) {
  return absl::Status(error == ENOENT || error == ENOTDIR
                          ? absl::StatusCode::kNotFound
                          : absl::StatusCode::kUnavailable,
                      std::generic_category().message(error));
}

class ForwardFile : public raft::storage::File {
 public:
  explicit ForwardFile(int fd) : fd_(fd) {}
  ForwardFile(const ForwardFile&) = delete;
  ForwardFile& operator=(const ForwardFile&) = delete;
  ~ForwardFile() override { close(fd_); }

  absl::Status Read(uint64_t offset, size_t size, std::string* out) override {
    CHECK_GE(offset, start_);
    const uint64_t skipped = offset - start_;
    while (!ended_ && kept_.size() < skipped + size) {
      absl::Status status = ReadMore();
      if (!status.ok()) return status;
    }
    kept_.erase(0, skipped);
    start_ = offset;
    out->assign(kept_, 0, size);
    return absl::OkStatus();
  }

  absl::Status Write(uint64_t /*offset*/, std::string_view /*data*/) override {
    return Unsupported();
  }
  absl::Status Sync() override { return Unsupported(); }
  absl::Status Preallocate(uint64_t /*size*/) override { return Unsupported(); }
  absl::Status Truncate(uint64_t /*size*/) override { return Unsupported(); }
  absl::StatusOr<uint64_t> Size() override { return Unsupported(); }

 private:
  static absl::Status Unsupported() {
    return absl::UnimplementedError("a backup can only be read sequentially");
  }

  absl::Status ReadMore() {
    char bytes[1 << 16];
    const ssize_t got = read(fd_, bytes, sizeof(bytes));
    if (got >= 0) {
      kept_.append(bytes, static_cast<size_t>(got));
      ended_ = got == 0;
    } else if (errno == EAGAIN) {  // An inherited pipe may be non-blocking.
      pollfd input = {.fd = fd_, .events = POLLIN, .revents = 0};
      poll(&input, 1, -1);
    } else if (errno != EINTR) {
      return InputError(errno);
    }
    return absl::OkStatus();
  }

  const int fd_;
  uint64_t start_ = 0;  // the offset of `kept_`
  std::string kept_;
  bool ended_ = false;
};

// Such a descriptor is used as it is. Opening it by name fails for a socket,
// and for a pipe of another user, as in `zcat b.gz | sudo -u raregistry ...`.
std::optional<int> InheritedDescriptor(const std::string& path) {
  if (path == "-" || path == "/dev/stdin") return STDIN_FILENO;
  for (const std::string_view directory : {"/dev/fd/", "/proc/self/fd/"}) {
    int fd = 0;
    if (path.starts_with(directory) &&
        absl::SimpleAtoi(path.substr(directory.size()), &fd)) {
      return fd;
    }
  }
  return std::nullopt;
}

}  // namespace

absl::StatusOr<std::unique_ptr<raft::storage::File>> OpenBackupInput(
    const std::string& path) {
  const std::optional<int> inherited = InheritedDescriptor(path);
  const int fd = inherited.has_value()
                     ? fcntl(*inherited, F_DUPFD_CLOEXEC, 0)
                     : open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return InputError(errno);
  return std::make_unique<ForwardFile>(fd);
}

}  // namespace raregistry::tools

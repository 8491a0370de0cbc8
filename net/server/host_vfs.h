// HostVfs is the disk of a node whose host may already hold the lock of the
// data directory.
#ifndef RAREGISTRY_NET_SERVER_HOST_VFS_H_
#define RAREGISTRY_NET_SERVER_HOST_VFS_H_

#include <memory>
#include <string>

#include "net/server/posix_vfs.h"

namespace raregistry::net {

class HostVfs : public PosixVfs {
 public:
  explicit HostVfs(bool locked) : locked_(locked) {}

  absl::StatusOr<std::unique_ptr<Lock>> LockDir(
      const std::string& path) override {
    if (locked_) return std::make_unique<Lock>();
    return PosixVfs::LockDir(path);
  }

 private:
  const bool locked_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_HOST_VFS_H_

// DirectoryLock is the exclusive lock on a data directory, the same lock that
// registryd takes. A forked child does not inherit it.
//
// The owner also holds record locks on the directory, which waiting processes
// can see: on byte 0 until its node has started, and on the other bytes while
// the node is not ready. All locks end with the process, so they cannot become
// stale. registryd takes no record lock, and therefore counts as ready.
#ifndef RAREGISTRY_NET_MEMBER_DIRECTORY_LOCK_H_
#define RAREGISTRY_NET_MEMBER_DIRECTORY_LOCK_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"

namespace raregistry::net {

class DirectoryLock {
 public:
  struct Attempt {
    std::unique_ptr<DirectoryLock> lock;  // null: another process holds it
    // Whether that process's node is ready. It can be false by mistake while a
    // third process makes its attempt.
    bool holder_ready = false;
    // Likewise, whether that node has started and has updated its notes.
    bool holder_started = false;
  };
  // Does not wait. NotFound: there is no such directory.
  static absl::StatusOr<Attempt> Try(const std::string& path);

  ~DirectoryLock();
  DirectoryLock(const DirectoryLock&) = delete;
  DirectoryLock& operator=(const DirectoryLock&) = delete;

  int descriptor() const { return descriptor_; }
  void SetStarted() const;
  void SetReady(bool ready) const;

 private:
  explicit DirectoryLock(int descriptor) : descriptor_(descriptor) {}

  const int descriptor_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_MEMBER_DIRECTORY_LOCK_H_

// Keeps the library's descriptors above 2. Otherwise:
//   1. The application closes its standard output.
//   2. The next segment of the Raft log gets descriptor 1.
//   3. The application prints a line, which overwrites the segment's header.
#ifndef RAREGISTRY_NET_RUNTIME_DESCRIPTORS_H_
#define RAREGISTRY_NET_RUNTIME_DESCRIPTORS_H_

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>

namespace raregistry::net {

inline bool IsDescriptorShortage(int error) {
  return error == EMFILE || error == ENFILE;
}

// The process's limit on descriptors, after raising it to the hard limit if
// `raise` is set.
inline size_t DescriptorLimit(bool raise = false) {
  rlimit limit{RLIM_INFINITY, RLIM_INFINITY};
  getrlimit(RLIMIT_NOFILE, &limit);
  const rlimit highest{limit.rlim_max, limit.rlim_max};
  return raise && setrlimit(RLIMIT_NOFILE, &highest) == 0 ? limit.rlim_max
                                                          : limit.rlim_cur;
}

// Puts a placeholder on each closed standard descriptor. Reads and writes still
// fail with EBADF, and executed programs do not inherit it. Call this before
// code that opens descriptors internally, such as Asio.
inline void ReserveStandardDescriptors() {
  for (int standard = 0; standard <= STDERR_FILENO; ++standard) {
    if (fcntl(standard, F_GETFD) < 0) {
      const int placeholder = ::open("/dev/null", O_PATH | O_CLOEXEC);
      if (placeholder > STDERR_FILENO) {
        ::close(placeholder);
      }
    }
  }
}

// Returns the descriptor that `create` opens, or -1 with errno. Only moving it
// afterwards would leave a moment in which another thread can print into it.
template <typename Create>
int NewDescriptor(const Create& create) {
  ReserveStandardDescriptors();
  const int created = create();
  if (created < 0 || created > STDERR_FILENO) {
    return created;
  }
  const int moved = fcntl(created, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  const int error = errno;
  ::close(created);
  errno = error;
  return moved;
}

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_DESCRIPTORS_H_

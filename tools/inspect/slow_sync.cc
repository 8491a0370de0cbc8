// Simulates a hung disk through LD_PRELOAD. fdatasync does not return while the
// file that SLOW_SYNC names exists, and fails while that of FAILING_SYNC does.
// It takes 150 ms longer while that of DELAYED_SYNC does.
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

extern "C" int fdatasync(int file) {
  const char* path = std::getenv("SLOW_SYNC");
  while (path != nullptr && access(path, F_OK) == 0) usleep(1000);
  path = std::getenv("DELAYED_SYNC");
  if (path != nullptr && access(path, F_OK) == 0) usleep(150'000);
  path = std::getenv("FAILING_SYNC");
  if (path != nullptr && access(path, F_OK) == 0) {
    errno = EIO;
    return -1;
  }
  return static_cast<int>(syscall(SYS_fdatasync, file));
}

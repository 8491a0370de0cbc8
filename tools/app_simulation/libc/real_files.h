// The helpers for calls to real files.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_LIBC_REAL_FILES_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_LIBC_REAL_FILES_H_

#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <cstdio>

namespace raregistry::tools::app {

// Surrounds a call that changes a file. The disk first saves what the call
// overwrites, and a fault may strike afterward, unless another program has
// opened the file: that is the work of a fake. It does nothing for the standard
// descriptors, and outside a simulation.
class FileChange {
 public:
  static constexpr int64_t kCurrent = -1;  // the descriptor's own offset

  // A `size` of SIZE_MAX is a truncation.
  FileChange(int descriptor, int64_t offset, size_t size);
  // For writing the stream's buffer.
  explicit FileChange(FILE* stream);
  FileChange(const FileChange&) = delete;
  FileChange& operator=(const FileChange&) = delete;
  ~FileChange();

 private:
  bool is_point_ = false;
};

size_t SizeOfParts(const iovec* parts, int count);
// Fills the buffer from the seed if the descriptor is a random device.
bool ReadRandomDevice(int descriptor, void* buffer, size_t size);

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_LIBC_REAL_FILES_H_

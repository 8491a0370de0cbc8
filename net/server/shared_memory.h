// SharedMemory is a file in /dev/shm that belongs to one data directory. It
// survives a killed process, so the flight recorder's contents can be saved
// afterwards. Only the node's user can read it.
#ifndef RAREGISTRY_NET_SERVER_SHARED_MEMORY_H_
#define RAREGISTRY_NET_SERVER_SHARED_MEMORY_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/base/types.h"

namespace raregistry::net {

class SharedMemory {
 public:
  // Takes over what a killed process has left. Returns AlreadyExists if that
  // process still runs, and NotFound if there is nothing and `create` is false.
  static absl::StatusOr<SharedMemory> Open(const std::string& data_dir,
                                           bool create);
  // Likewise for a second memory, which unsaved_recording.h uses.
  static absl::StatusOr<SharedMemory> OpenAside(const std::string& data_dir,
                                                bool create);
  static bool HasAside(const std::string& data_dir);
  static uint64_t FreeBytes();  // 0 if that is unknown
  // Deletes the memory of data directories that no longer exist.
  static void RemoveForgotten();

  SharedMemory(SharedMemory&& other) noexcept;
  SharedMemory& operator=(SharedMemory&&) = delete;
  ~SharedMemory();

  // Sets the size. It reserves all of `bytes` now, so that a full /dev/shm
  // cannot crash the node later.
  absl::Status Reserve(size_t bytes);
  char* data() const;
  std::string_view contents() const;
  // When a process last tried to save what its predecessor had left, or 0. Both
  // require that the contents are not empty.
  raft::Time save_attempt() const;
  void set_save_attempt(raft::Time time);
  // Notes that a process has found a killed process's contents at `now`.
  // Returns the last few such times. Requires that the contents are not empty.
  std::vector<raft::Time> NoteCrash(raft::Time now);
  // Extends the file. Only a later Open includes the bytes in its contents.
  absl::Status Append(std::string_view bytes);
  // Deletes the file, so that nothing is left for the next process.
  void Remove() const;

 private:
  SharedMemory(std::string owner, std::string path, int file)
      : owner_(std::move(owner)), path_(std::move(path)), file_(file) {}
  static absl::StatusOr<SharedMemory> OpenFile(const std::string& owner,
                                               const std::string& path,
                                               int flags);
  absl::Status Map(size_t bytes);
  void Unmap();

  std::string owner_;      // the canonical path of the data directory
  std::string path_;       // in /dev/shm
  int file_;               // its lock shows that this process is alive
  char* pages_ = nullptr;  // the first page identifies the owner
  size_t bytes_ = 0;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_SHARED_MEMORY_H_

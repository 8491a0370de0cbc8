// Disk knows what a power failure may take from the real files of a run: the
// data that has changed since the file's last sync. Changes of directories are
// durable at once. It also keeps the files' times of modification.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_DISK_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_DISK_H_

#include <sys/stat.h>

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "tools/app_simulation/kernel/scheduler.h"

namespace raregistry::tools::app {

// "/proc/self/fd/3"
std::string PathOfDescriptor(int descriptor);
// Opens the descriptor's file again, with an offset and locks of its own.
int Reopen(int descriptor, int flags);
// Like fstat, with the real values. Returns false unless it is a regular file.
bool StatRegularFile(int descriptor, struct stat* about);

class Disk {
 public:
  static constexpr int64_t kToEnd = INT64_MAX;

  // Only files below `directory` can lose data.
  Disk(const Scheduler* scheduler, std::string directory);

  bool loses_data = false;

  // Call this before a write or a truncation of the bytes from `begin` to
  // `end`, and with an empty range after an open for writing. Writes that
  // bypass it, as those of a full stdio buffer do, are lost only if they extend
  // the file. Returns whether the descriptor is a regular file.
  bool Change(int descriptor, int64_t begin, int64_t end);
  void Touch(int descriptor);
  void Sync(int descriptor);
  void SyncAllOf(const Machine* machine);
  // For a file with O_SYNC or O_DSYNC.
  void NeverLose(int descriptor);
  void LosePower(const Machine* machine, sim::Draws* draws);
  // Replaces the real times of a file that the run has changed.
  void HideRealTimes(struct stat* about) const;

 private:
  struct Unsynced {
    int descriptor;          // keeps the file and its number alive
    const Machine* machine;  // of the last writer
    int64_t size = 0;        // at the last sync
    std::map<int64_t, std::string> pages;  // their contents at the last sync
    bool truncated = false;
    bool never_lost = false;
  };

  Unsynced* Find(int descriptor);
  Unsynced* Track(int descriptor, const struct stat& about);
  static void MakeDurable(Unsynced* file);

  const Scheduler* const scheduler_;
  const std::string directory_;
  const time_t real_start_;
  std::deque<Unsynced> files_;
  std::map<FileId, Unsynced*> by_id_;
  std::map<FileId, int64_t> modified_;  // by the writer's clock
};

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_DISK_H_

#include "net/setup/new_directory.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <system_error>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "net/server/posix_vfs.h"
#include "net/setup/data_directory.h"

namespace raregistry::net {
namespace {

// What `format` and `restore` write before the identity file.
constexpr std::array kRemains = {"wal",         "snapshots",    "disk",
                                 "disk.tmp",    "identity.tmp", "recovery",
                                 "recovery.tmp"};

const char* MarkerName(Creator creator) {
  return creator == Creator::kFormat ? "format.unfinished"
                                     : "restore.unfinished";
}

std::string MarkerPath(const std::string& path, Creator creator) {
  return absl::StrCat(path, "/", MarkerName(creator));
}

bool HasMarker(const std::string& path, Creator creator) {
  std::error_code ignored;
  return std::filesystem::exists(MarkerPath(path, creator), ignored) &&
         !std::filesystem::exists(path + "/identity", ignored);
}

// The disk, for a writer in a directory that is locked and marked.
class MarkedVfs : public PosixVfs {
 public:
  MarkedVfs(const PosixVfs& locked, Creator creator)
      : PosixVfs(locked),
        path_(locked.root()),
        identity_(path_ + "/identity"),
        marker_(MarkerPath(path_, creator)) {}

  // The identity passes through the marker's name, so that one rename both
  // removes the marker and completes the directory.
  absl::Status Rename(const std::string& from, const std::string& to) override {
    if (to != identity_) return PosixVfs::Rename(from, to);
    absl::Status status = PosixVfs::Rename(from, marker_);
    if (status.ok()) status = SyncDir(path_);
    return status.ok() ? PosixVfs::Rename(marker_, identity_) : status;
  }

  // Removes the remains of an earlier command, and leaves this one's marker.
  absl::Status Mark() {
    for (const Creator earlier : {Creator::kFormat, Creator::kRestore}) {
      if (!HasMarker(path_, earlier)) continue;
      absl::Status status = Rename(MarkerPath(path_, earlier), marker_);
      return status.ok() ? RemoveRemains() : status;
    }
    absl::Status status =
        Open(marker_, raft::storage::OpenMode::kCreate).status();
    return status.ok() ? SyncDir(path_) : status;
  }

  // If a step fails, the marker stays for the next command.
  void Undo() {
    // The identity exists if only the last sync has failed.
    const absl::Status unmade = Rename(identity_, marker_);
    if (!unmade.ok() && !absl::IsNotFound(unmade)) return;
    if (RemoveRemains().ok()) Remove(marker_).IgnoreError();
  }

 private:
  absl::Status RemoveRemains() {
    for (const char* name : kRemains) {
      absl::Status removed = RemoveTree(absl::StrCat(path_, "/", name));
      if (!removed.ok()) return removed;
    }
    return SyncDir(path_);
  }

  const std::string path_;
  const std::string identity_;
  const std::string marker_;
};

bool HasOnlyRemains(const std::string& path, Creator of) {
  if (!HasMarker(path, of)) return false;
  const auto names = PosixVfs().List(path);
  return names.ok() &&
         std::ranges::all_of(*names, [of](const std::string& name) {
           return name == "lost+found" || name == MarkerName(of) ||
                  std::ranges::contains(kRemains, name);
         });
}

}  // namespace

bool IsVacant(const std::string& path, Creator creator) {
  return IsEmptyDirectory(path) || HasOnlyRemains(path, Creator::kFormat) ||
         (creator == Creator::kRestore && HasOnlyRemains(path, creator));
}

bool HasUnfinishedRestore(const std::string& path) {
  return HasMarker(path, Creator::kRestore);
}

absl::Status FillDirectory(
    const PosixVfs& locked, Creator creator,
    const std::function<absl::Status(raft::storage::Vfs*)>& write) {
  // IsVacant must have seen the locked directory.
  absl::Status status = locked.CheckPath();
  if (!status.ok()) return status;
  MarkedVfs vfs(locked, creator);
  status = vfs.Mark();
  if (status.ok()) status = write(&vfs);
  if (!status.ok()) vfs.Undo();
  return status;
}

}  // namespace raregistry::net

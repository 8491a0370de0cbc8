#include "tools/ctl/target_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <optional>
#include <system_error>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tools/common/output.h"

namespace raregistry::tools::registryctl {
namespace {

// The name does not depend on the target, so that a backup with a date in its
// name also removes what yesterday's run left behind.
constexpr std::string_view kTemporaryPrefix = ".registryctl-";
constexpr std::string_view kTemporaryRandom = "XXXXXX";
constexpr std::string_view kTemporarySuffix = ".part";

constexpr std::array<int, 3> kInterruptSignals = {SIGINT, SIGTERM, SIGHUP};

// The handler can run on any thread. Whichever of the handler and Finish first
// leaves the phases kWriting and kDeferring decides the result.
enum class FilePhase { kWriting, kDeferring, kInterrupted, kComplete };
std::atomic<FilePhase> file_phase = FilePhase::kWriting;
std::array<char, PATH_MAX> temporary_to_remove = {};

void OnInterrupt(int number) {
  FilePhase phase = file_phase.load();
  FilePhase next = phase;
  do {
    if (phase == FilePhase::kComplete || phase == FilePhase::kInterrupted) {
      return;
    }
    next = phase == FilePhase::kDeferring ? FilePhase::kWriting
                                          : FilePhase::kInterrupted;
  } while (!file_phase.compare_exchange_weak(phase, next));
  if (next != FilePhase::kInterrupted) return;
  if (temporary_to_remove[0] != '\0') unlink(temporary_to_remove.data());
  _exit(128 + number);
}

sigset_t InterruptSet() {
  sigset_t set;
  sigemptyset(&set);
  for (const int number : kInterruptSignals) sigaddset(&set, number);
  return set;
}

void HandleInterrupts() {
  for (const int number : kInterruptSignals) {
    struct sigaction action = {};
    sigaction(number, nullptr, &action);
    if (action.sa_handler == SIG_IGN) continue;  // As under nohup.
    action.sa_handler = OnInterrupt;
    action.sa_mask = InterruptSet();
    action.sa_flags = SA_RESTART;
    sigaction(number, &action, nullptr);
  }
  // A write beyond `ulimit -f` then fails like a write to a full disk.
  signal(SIGXFSZ, SIG_IGN);
}

void IgnoreInterrupts() {
  if (file_phase.exchange(FilePhase::kComplete) != FilePhase::kInterrupted) {
    return;
  }
  while (true) pause();  // Another thread is ending the process.
}

bool IsOpenAs(const struct stat& file, int descriptor) {
  struct stat open_file {};
  return fstat(descriptor, &open_file) == 0 &&
         open_file.st_dev == file.st_dev && open_file.st_ino == file.st_ino;
}

std::string DirectoryOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "./" : path.substr(0, slash + 1);
}

// Follows symbolic links to the name of a file. Returns nothing if
// one of them stands for an open descriptor, as /dev/fd/3 does.
std::optional<std::string> ReplaceableName(std::string path) {
  constexpr int kLinksMax = 40;  // The limit of Linux.
  for (int links = 0; links < kLinksMax; ++links) {
    std::error_code no_link;
    const std::string next = std::filesystem::read_symlink(path, no_link);
    if (no_link) break;
    const std::string directory = DirectoryOf(path);
    struct statfs system {};
    if (statfs(directory.c_str(), &system) == 0 &&
        system.f_type == PROC_SUPER_MAGIC) {
      return std::nullopt;
    }
    path = next.starts_with('/') ? next : directory + next;
  }
  return path;
}

bool IsTemporaryName(std::string_view name) {
  return name.starts_with(kTemporaryPrefix) &&
         name.ends_with(kTemporarySuffix) &&
         name.size() == kTemporaryPrefix.size() + kTemporaryRandom.size() +
                            kTemporarySuffix.size();
}

// A writer locks its temporary file, so one without a lock was left by SIGKILL
// or a power failure.
void RemoveAbandonedFiles(const std::string& directory) {
  DIR* entries = opendir(directory.c_str());
  if (entries == nullptr) return;
  while (const dirent* entry = readdir(entries)) {
    if (!IsTemporaryName(entry->d_name)) continue;
    const int file = openat(dirfd(entries), entry->d_name,
                            O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0) continue;
    if (flock(file, LOCK_SH | LOCK_NB) == 0) {
      unlinkat(dirfd(entries), entry->d_name, 0);
    }
    close(file);
  }
  closedir(entries);
}

// Returns false if another process took the new file for abandoned before it
// was locked. On a file system without locks, no process removes any file.
bool LockNewFile(int file) {
  if (flock(file, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) return false;
  struct stat status {};
  return fstat(file, &status) != 0 || status.st_nlink > 0;
}

// Pipes, most devices and the directories of some file systems cannot be
// synced. For a regular file, EROFS means that its file system has failed.
bool SyncIfSupported(int file) {
  if (fsync(file) == 0 || errno == EINVAL) return true;
  struct stat status {};
  return errno == EROFS && fstat(file, &status) == 0 &&
         !S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode);
}

}  // namespace

TargetFile::TargetFile(const std::string& path, bool handles_signals)
    : handles_signals_(handles_signals), path_(path) {
  if (handles_signals) HandleInterrupts();
  if (path == "-") {
    standard_output_ = true;
    OpenInPlace();
    return;
  }
  struct stat target {};
  if (stat(path.c_str(), &target) == 0) {
    // Two streams to /dev/null do not mix.
    standard_output_ = IsOpenAs(target, STDOUT_FILENO) &&
                       (!S_ISCHR(target.st_mode) || isatty(STDOUT_FILENO) != 0);
    const std::optional<std::string> name = ReplaceableName(path);
    if (standard_output_ || !S_ISREG(target.st_mode) || !name.has_value()) {
      OpenInPlace();
      return;
    }
    path_ = *name;  // A link stays, and the file behind it is replaced.
  } else if (errno == ENOENT) {
    path_ = ReplaceableName(path).value_or(path);  // A link may dangle.
  } else {
    trouble_ = WriteError();
    return;
  }
  RemoveAbandonedFiles(DirectoryOf(path_));
  CreateTemporary();
}

TargetFile::~TargetFile() {
  if (!temporary_.empty()) unlink(temporary_.c_str());
  if (file_ >= 0 && !standard_output_) close(file_);
}

void TargetFile::OpenInPlace() {
  file_ = standard_output_
              ? STDOUT_FILENO
              : open(path_.c_str(), O_WRONLY | O_NOCTTY | O_CLOEXEC);
  struct stat status {};
  if (file_ < 0 || fstat(file_, &status) != 0) {
    trouble_ = WriteError();
    return;
  }
  if (!S_ISREG(status.st_mode)) return;
  earlier_content_ = status.st_size > 0 || lseek(file_, 0, SEEK_CUR) > 0;
  make_private_ = path_ != "-" && !earlier_content_;
  if (!standard_output_) lseek(file_, 0, SEEK_END);
}

void TargetFile::CreateTemporary() {
  // No signal may arrive between the creation and the record of the name.
  const sigset_t interrupts = InterruptSet();
  sigset_t before;
  pthread_sigmask(SIG_BLOCK, &interrupts, &before);
  while (true) {
    std::string name = DirectoryOf(path_);
    name.append(kTemporaryPrefix)
        .append(kTemporaryRandom)
        .append(kTemporarySuffix);
    file_ = mkostemps(name.data(), static_cast<int>(kTemporarySuffix.size()),
                      O_CLOEXEC);
    if (file_ < 0) break;
    if (LockNewFile(file_)) {
      name.copy(temporary_to_remove.data(), temporary_to_remove.size() - 1);
      temporary_ = std::move(name);
      break;
    }
    close(file_);
  }
  if (file_ < 0 || fchmod(file_, 0600) != 0) trouble_ = WriteError();
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void TargetFile::KeepAccess() {
  make_private_ = false;
  struct stat old {};
  if (temporary_.empty() || !trouble_.ok() || stat(path_.c_str(), &old) != 0) {
    return;
  }
  if (fchown(file_, old.st_uid, old.st_gid) != 0 ||
      fchmod(file_, old.st_mode & 0777) != 0) {
    trouble_ = absl::UnknownError(
        absl::StrCat("cannot preserve the owner, group and mode of ", path_,
                     ": ", std::strerror(errno)));
  }
}

void TargetFile::DeferSignal() {
  FilePhase writing = FilePhase::kWriting;
  file_phase.compare_exchange_strong(writing, FilePhase::kDeferring);
}

absl::Status TargetFile::Write(std::string_view bytes) {
  // This fails for another user's file, whose owner has chosen its mode.
  if (std::exchange(make_private_, false)) fchmod(file_, 0600);
  bytes_written_ += bytes.size();
  if (standard_output_) {
    std::fwrite(bytes.data(), 1, bytes.size(), stdout);
    if (!OutputStillWorks()) trouble_ = absl::UnknownError("standard output");
    return trouble_;
  }
  while (trouble_.ok() && !bytes.empty()) {
    const ssize_t written = write(file_, bytes.data(), bytes.size());
    if (written >= 0) {
      bytes.remove_prefix(static_cast<size_t>(written));
    } else if (errno != EINTR) {
      trouble_ = WriteError();
    }
  }
  // One large sync at the end would delay the log of a node on this machine.
  // Finish reports the errors of this call.
  if (!temporary_.empty()) sync_file_range(file_, 0, 0, SYNC_FILE_RANGE_WRITE);
  return trouble_;
}

absl::Status TargetFile::Finish() {
  if (!trouble_.ok()) return trouble_;
  // A target that is written in place already has all its content.
  if (temporary_.empty()) IgnoreInterrupts();
  if (!SyncIfSupported(file_)) return WriteError();
  if (temporary_.empty()) return absl::OkStatus();
  if (handles_signals_) IgnoreInterrupts();
  // The file stays open, and so locked, until it has its final name.
  if (rename(temporary_.c_str(), path_.c_str()) != 0) return WriteError();
  temporary_.clear();
  return SyncDirectory();
}

absl::Status TargetFile::SyncDirectory() const {
  const int directory =
      open(DirectoryOf(path_).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  // A directory that the user may write but not read cannot be opened.
  const bool synced =
      directory >= 0 ? SyncIfSupported(directory) : syncfs(file_) == 0;
  const int error = errno;
  if (directory >= 0) close(directory);
  if (synced) return absl::OkStatus();
  return absl::UnknownError(
      absl::StrCat(path_, " was written, but may not survive a power failure: ",
                   "cannot sync its directory: ", std::strerror(error)));
}

absl::Status ReplaceFile(const std::string& path, std::string_view bytes) {
  // Reading the umask changes it for a moment, so it is read before the first
  // command can start.
  static const mode_t kMask = [] {
    const mode_t mask = umask(0);
    umask(mask);
    return mask;
  }();
  struct stat old {};
  const bool exists = stat(path.c_str(), &old) == 0;
  if (path == "-" || (exists && !S_ISREG(old.st_mode))) {
    return absl::UnknownError(
        absl::StrCat("cannot replace ", path, ": it is not a regular file"));
  }
  TargetFile file(path, /*handles_signals=*/false);
  if (!file.trouble_.ok()) return file.trouble_;
  if (file.temporary_.empty()) {
    return absl::UnknownError(
        absl::StrCat("cannot replace ", path, ": it is an open descriptor"));
  }
  if (exists) std::ignore = fchown(file.file_, old.st_uid, old.st_gid);
  if (fchmod(file.file_, exists ? old.st_mode & 0777 : 0666 & ~kMask) != 0) {
    return file.WriteError();
  }
  const absl::Status written = file.Write(bytes);
  return written.ok() ? file.Finish() : written;
}

bool TargetFile::is_terminal() const { return isatty(file_) != 0; }

std::FILE* TargetFile::SummaryStream() const {
  if (!standard_output_) return stdout;
  struct stat target {};
  const bool shared = fstat(file_, &target) == 0 &&
                      IsOpenAs(target, STDERR_FILENO) && !is_terminal();
  return shared ? nullptr : stderr;
}

absl::Status TargetFile::WriteError() const {
  return absl::UnknownError(
      absl::StrCat("cannot write ", path_, ": ", std::strerror(errno)));
}

}  // namespace raregistry::tools::registryctl

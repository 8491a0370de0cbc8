#include "tools/app_simulation/kernel/disk.h"

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <tuple>

#include "tools/app_simulation/kernel/real.h"

namespace raregistry::tools::app {
namespace {

constexpr int64_t kDiskPageBytes = 4'096;

int64_t SizeOfFile(int descriptor) {
  struct stat about;
  return StatRegularFile(descriptor, &about) ? about.st_size : 0;
}

}  // namespace

std::string PathOfDescriptor(int descriptor) {
  return "/proc/self/fd/" + std::to_string(descriptor);
}

int Reopen(int descriptor, int flags) {
  return REAL(open)(PathOfDescriptor(descriptor).c_str(), flags | O_CLOEXEC);
}

bool StatRegularFile(int descriptor, struct stat* about) {
  return REAL(syscall)(SYS_fstat, descriptor, about) == 0 &&
         S_ISREG(about->st_mode);
}

Disk::Disk(const Scheduler* scheduler, std::string directory)
    : scheduler_(scheduler),
      directory_(std::move(directory)),
      real_start_(time(nullptr) - 1) {}

Disk::Unsynced* Disk::Find(int descriptor) {
  struct stat about;
  if (!loses_data || !StatRegularFile(descriptor, &about)) {
    return nullptr;
  }
  const auto known = by_id_.find({about.st_dev, about.st_ino});
  return known == by_id_.end() ? nullptr : known->second;
}

Disk::Unsynced* Disk::Track(int descriptor, const struct stat& about) {
  const FileId id(about.st_dev, about.st_ino);
  if (const auto known = by_id_.find(id); known != by_id_.end()) {
    return known->second;
  }
  std::error_code error;
  const std::string path =
      std::filesystem::read_symlink(PathOfDescriptor(descriptor), error);
  const int own = path.starts_with(directory_ + "/machines/") ||
                          path.starts_with(directory_ + "/work/")
                      ? Reopen(descriptor, O_RDWR)
                      : -1;
  return own < 0 ? nullptr
                 : by_id_[id] = &files_.emplace_back(
                       Unsynced{own, self->process->machine, about.st_size});
}

bool Disk::Change(int descriptor, int64_t begin, int64_t end) {
  struct stat about;
  if (!StatRegularFile(descriptor, &about)) {
    return false;
  }
  const Machine* machine = self->process->machine;
  if (begin < end || about.st_size == 0) {
    modified_[{about.st_dev, about.st_ino}] =
        machine->clock.ReadAt(scheduler_->now());
  }
  Unsynced* file = loses_data ? Track(descriptor, about) : nullptr;
  if (file == nullptr) {
    return true;
  }
  // A failure of one machine must not take what another has written.
  if (std::exchange(file->machine, machine) != machine) {
    MakeDurable(file);
  }
  file->truncated |= end == kToEnd && begin < about.st_size;
  for (int64_t at = begin - begin % kDiskPageBytes;
       begin < end && at < std::min(end, file->size); at += kDiskPageBytes) {
    if (const auto [page, added] = file->pages.try_emplace(at); added) {
      page->second.resize(std::min(kDiskPageBytes, file->size - at));
      std::ignore =
          pread(file->descriptor, page->second.data(), page->second.size(), at);
    }
  }
  return true;
}

void Disk::Touch(int descriptor) {
  if (struct stat about; StatRegularFile(descriptor, &about)) {
    modified_[{about.st_dev, about.st_ino}] =
        self->process->machine->clock.ReadAt(scheduler_->now());
  }
}

void Disk::MakeDurable(Unsynced* file) {
  file->size = SizeOfFile(file->descriptor);
  file->pages.clear();
  file->truncated = false;
}

void Disk::Sync(int descriptor) {
  if (Unsynced* file = Find(descriptor)) {
    MakeDurable(file);
  }
}

void Disk::SyncAllOf(const Machine* machine) {
  for (Unsynced& file : files_) {
    if (file.machine == machine) {
      MakeDurable(&file);
    }
  }
}

void Disk::NeverLose(int descriptor) {
  if (Unsynced* file = Find(descriptor)) {
    file->never_lost = true;
  }
}

// A file loses everything, or some pages and a part of its growth.
void Disk::LosePower(const Machine* machine, sim::Draws* draws) {
  for (Unsynced& file : files_) {
    if (file.machine != machine || file.never_lost) {
      continue;
    }
    const int64_t size = SizeOfFile(file.descriptor);
    const bool partly = draws->Chance(330'000);
    if (!partly || (!file.truncated && size >= file.size)) {
      for (const auto& [at, bytes] : file.pages) {
        if (!partly || draws->Chance(500'000)) {
          std::ignore =
              REAL(pwrite)(file.descriptor, bytes.data(), bytes.size(), at);
        }
      }
      std::ignore =
          REAL(ftruncate)(file.descriptor,
                          partly ? draws->Between(file.size, size) : file.size);
    }
    MakeDurable(&file);
  }
}

void Disk::HideRealTimes(struct stat* about) const {
  const auto known = modified_.find({about->st_dev, about->st_ino});
  if (known == modified_.end() || !S_ISREG(about->st_mode)) {
    return;
  }
  const int64_t time = known->second;
  for (timespec* real : {&about->st_atim, &about->st_mtim, &about->st_ctim}) {
    if (real->tv_sec >= real_start_) {
      *real = {time / kSecond, time % kSecond * 1'000};
    }
  }
}

}  // namespace raregistry::tools::app

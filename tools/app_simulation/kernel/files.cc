#include "tools/app_simulation/kernel/files.h"

#include <fcntl.h>
#include <sys/select.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

namespace raregistry::tools::app {
namespace {

ssize_t PutCount(uint64_t count, std::span<char> buffer) {
  std::memcpy(buffer.data(), &count, sizeof count);
  return sizeof count;
}

}  // namespace

void File::Close() {
  closed_ = true;
  while (!watchers_.empty()) {
    watchers_.back()->Forget(this);
  }
  Notify();
}

// poll waits on the scheduler, because it can wait for several files.
void File::Notify() {
  scheduler_->Wake(this);
  scheduler_->Wake(scheduler_);
  for (EpollFile* watcher : watchers_) {
    for (EpollFile::Interest& interest : watcher->interests_) {
      interest.changed = interest.changed || interest.file == this;
    }
    watcher->Notify();
  }
}

uint32_t EventFile::Ready() const {
  return count_ > 0 ? EPOLLIN | EPOLLOUT : EPOLLOUT;
}

ssize_t EventFile::Read(std::span<char> buffer) {
  if (buffer.size() < sizeof count_ || count_ == 0) {
    return buffer.size() < sizeof count_ ? -EINVAL : -EAGAIN;
  }
  const uint64_t taken = semaphore_ ? 1 : count_;
  count_ -= taken;
  return PutCount(taken, buffer);
}

ssize_t EventFile::Write(std::string_view bytes) {
  uint64_t added = 0;
  if (bytes.size() < sizeof added) {
    return -EINVAL;
  }
  std::memcpy(&added, bytes.data(), sizeof added);
  count_ += added;
  Notify();
  return sizeof added;
}

uint32_t TimerFile::Ready() const {
  return due_ <= scheduler_->now() ? uint32_t{EPOLLIN} : 0;
}

ssize_t TimerFile::Read(std::span<char> buffer) {
  if (buffer.size() < sizeof(uint64_t) || Ready() == 0) {
    return buffer.size() < sizeof(uint64_t) ? -EINVAL : -EAGAIN;
  }
  const int64_t expired =
      period_ == 0 ? 1 : 1 + (scheduler_->now() - due_) / period_;
  Set(period_ == 0 ? kNever : due_ + expired * period_, period_);
  return PutCount(expired, buffer);
}

void TimerFile::Set(int64_t due, int64_t period) {
  period_ = period;
  if (std::exchange(due_, due) != due && due != kNever) {
    scheduler_->At(due, [this, due] {
      if (due_ == due && !closed()) {
        Notify();
      }
    });
  } else if (Ready() != 0) {
    Notify();
  }
}

uint32_t EpollFile::Interest::Ready() const {
  if (!armed || ((event.events & EPOLLET) != 0 && !changed)) {
    return 0;
  }
  return file->Ready() & (event.events | EPOLLERR | EPOLLHUP);
}

uint32_t EpollFile::Ready() const {
  return std::ranges::any_of(interests_, &Interest::Ready) ? uint32_t{EPOLLIN}
                                                           : 0;
}

void EpollFile::Watch(File* file, const epoll_event& event) {
  Forget(file);
  file->watchers_.push_back(this);
  if (interests_.emplace_back(Interest{file, event}).Ready() != 0) {
    Notify();
  }
}

bool EpollFile::Forget(File* file) {
  std::erase_if(interests_,
                [file](const Interest& one) { return one.file == file; });
  return std::erase(file->watchers_, this) > 0;
}

int EpollFile::Collect(std::span<epoll_event> events) {
  size_t count = 0;
  auto next = interests_.begin();
  for (; next != interests_.end() && count < events.size(); ++next) {
    if (const uint32_t ready = next->Ready(); ready != 0) {
      events[count++] = {ready, next->event.data};
      next->armed = (next->event.events & EPOLLONESHOT) == 0;
    }
    next->changed = false;
  }
  // The files that did not fit come first next time.
  std::rotate(interests_.begin(), next, interests_.end());
  return static_cast<int>(count);
}

FileTable::FileTable() {
  const int unusable = open("/dev/null", O_PATH | O_CLOEXEC);
  for (int number = kFirstLow - 1; number >= 0 && number < FD_SETSIZE - 1;) {
    number = fcntl(unusable, F_DUPFD_CLOEXEC, number + 1);
    if (number >= 0 && number < FD_SETSIZE) {
      low_[number] = nullptr;
    }
  }
  close(unusable);
  next_low_ = low_.begin();
}

// Low numbers are reused as late as possible.
int FileTable::Add(std::unique_ptr<File> file) {
  File* added = files_.emplace_back(std::move(file)).get();
  for (size_t tried = 0; !self->of_library && tried < low_.size(); ++tried) {
    auto& [number, present] = *next_low_;
    if (++next_low_ == low_.end()) {
      next_low_ = low_.begin();
    }
    if (present == nullptr || present->closed()) {
      present = added;
      return number;
    }
  }
  return kFirstHigh + static_cast<int>(files_.size()) - 1;
}

bool FileTable::IsSimulated(int descriptor) const {
  return descriptor >= kFirstHigh || low_.contains(descriptor);
}

File* FileTable::Find(int descriptor) const {
  File* file = nullptr;
  if (descriptor >= kFirstHigh) {
    const size_t index = descriptor - kFirstHigh;
    file = index < files_.size() ? files_[index].get() : nullptr;
  } else if (const auto low = low_.find(descriptor); low != low_.end()) {
    file = low->second;
  }
  return file == nullptr || file->closed() ? nullptr : file;
}

std::vector<File*> FileTable::OpenFilesOf(const Process* process) const {
  std::vector<File*> files;
  for (const std::unique_ptr<File>& file : files_) {
    if (file->owner() == process && !file->closed()) {
      files.push_back(file.get());
    }
  }
  return files;
}

}  // namespace raregistry::tools::app

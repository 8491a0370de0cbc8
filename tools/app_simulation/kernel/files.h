// The simulated descriptors other than sockets: eventfd, timerfd and epoll.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_FILES_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_FILES_H_

#include <sys/epoll.h>
#include <sys/types.h>

#include <cerrno>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/app_simulation/kernel/scheduler.h"

namespace raregistry::tools::app {

class EpollFile;

// Functions that can fail return the negated error number. None of them waits.
class File {
 public:
  File(Scheduler* scheduler, Process* owner)
      : scheduler_(scheduler), owner_(owner) {}
  virtual ~File() = default;

  // The EPOLL* conditions that hold now.
  virtual uint32_t Ready() const = 0;
  virtual ssize_t Read(std::span<char>) { return -EINVAL; }
  virtual ssize_t Write(std::string_view) { return -EINVAL; }
  virtual void Close();
  // Wakes the threads that wait for this file, directly or through epoll.
  void Notify();

  Process* owner() const { return owner_; }
  bool closed() const { return closed_; }

  bool blocks = true;

 protected:
  Scheduler* const scheduler_;

 private:
  friend class EpollFile;
  Process* const owner_;
  bool closed_ = false;
  std::vector<EpollFile*> watchers_;
};

class EventFile : public File {
 public:
  EventFile(Scheduler* scheduler, Process* owner, uint64_t count,
            bool semaphore)
      : File(scheduler, owner), count_(count), semaphore_(semaphore) {}
  uint32_t Ready() const override;
  ssize_t Read(std::span<char> buffer) override;
  ssize_t Write(std::string_view bytes) override;

 private:
  uint64_t count_;
  const bool semaphore_;
};

class TimerFile : public File {
 public:
  using File::File;
  uint32_t Ready() const override;
  ssize_t Read(std::span<char> buffer) override;
  // kNever disarms the timer. With `period` 0, it expires once.
  void Set(int64_t due, int64_t period);

 private:
  int64_t due_ = kNever;
  int64_t period_ = 0;
};

class EpollFile : public File {
 public:
  using File::File;
  uint32_t Ready() const override;
  // Replaces an earlier interest in the file.
  void Watch(File* file, const epoll_event& event);
  // Returns false if the file was not watched.
  bool Forget(File* file);
  // Returns the number of events.
  int Collect(std::span<epoll_event> events);

 private:
  friend class File;
  struct Interest {
    File* file;
    epoll_event event;
    bool changed = true;  // since it was last reported
    bool armed = true;
    uint32_t Ready() const;
  };
  std::vector<Interest> interests_;
};

// An application's descriptors fit into an fd_set; real placeholders reserve
// their numbers. All others have numbers above the real ones.
class FileTable {
 public:
  FileTable();

  int Add(std::unique_ptr<File> file);
  // Whether the number is one of this table's, even if it is not open.
  bool IsSimulated(int descriptor) const;
  // Returns nullptr unless the descriptor is simulated and open.
  File* Find(int descriptor) const;
  std::vector<File*> OpenFilesOf(const Process* process) const;

 private:
  static constexpr int kFirstLow = 640;
  static constexpr int kFirstHigh = 1 << 30;

  std::vector<std::unique_ptr<File>> files_;  // by number, from kFirstHigh
  std::map<int, File*> low_;
  std::map<int, File*>::iterator next_low_;
};

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_FILES_H_

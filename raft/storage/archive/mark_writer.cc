#include "raft/storage/archive/mark_writer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/format/wal_format.h"

namespace raregistry::raft::storage {
namespace {

constexpr int64_t kFilesPerAge = 24;
constexpr size_t kMarkFilesMax = 1024;
constexpr uint64_t kMarkFileBytesMax = 128 << 10;
constexpr size_t kPendingMarksMax = 600;
constexpr int64_t kMarkLengthMaxMs = 600'000;

int64_t CoveredMs(const Mark& mark) { return mark.until_ms - mark.unix_ms + 1; }

// Even the shortest mark stands for one observation.
int64_t RunningMs(const Mark& mark) {
  return std::max(CoveredMs(mark), kMarkInterval.value() / 1000);
}

}  // namespace

int64_t MarkWriter::FileMs() const {
  return limits_.age.value() / 1000 / kFilesPerAge;
}

void MarkWriter::Observe(const Observation& observation) {
  AddObservation(std::exchange(latest_, observation), observation, &pending_);
  // A quiet node needs new marks too, so that its files expire.
  Mark last = pending_.back();
  if (last.until_ms - last.unix_ms > std::min(FileMs(), kMarkLengthMaxMs)) {
    last.unix_ms = pending_.back().until_ms--;
    pending_.push_back(last);
  }
  if (pending_.size() > kPendingMarksMax) pending_.erase(pending_.begin());
}

absl::Status MarkWriter::Load() {
  const auto identity = ReadIdentity(vfs_, dir_);
  if (!identity.ok()) return identity.status();
  const auto numbers = ListMarkFiles(vfs_, dir_);
  if (!numbers.ok()) return numbers.status();
  for (const uint64_t number : *numbers) {
    const std::string path = MarkFilePath(dir_, number);
    MarkFile& found = files_.emplace_back(MarkFile{.number = number});
    const auto marks = ReadMarkFile(vfs_, path, identity->cluster);
    const auto file = vfs_->Open(path, OpenMode::kRead);
    const auto size = file.ok() ? (*file)->Size() : file.status();
    if (!size.ok() || !marks.ok() || marks->empty()) continue;
    found = {number, RoundUp(*size, kMarkBytes), marks->front().unix_ms,
             marks->back()};
    for (const Mark& mark : *marks) {
      found.covered_ms += CoveredMs(mark);
      Remember(mark, /*grown=*/false);
    }
  }
  cluster_ = identity->cluster;
  return absl::OkStatus();
}

absl::Status MarkWriter::Flush() {
  absl::Status status = cluster_.has_value() ? absl::OkStatus() : Load();
  while (status.ok() && !pending_.empty()) {
    status = Write(pending_.front());
    if (!status.ok() || pending_.size() == 1) break;
    pending_.erase(pending_.begin());
  }
  return status;
}

absl::Status MarkWriter::Write(const Mark& mark) {
  MarkFile to = files_.empty() ? MarkFile() : files_.back();
  if (to.last == mark) return absl::OkStatus();
  to.last.until_ms = std::max(to.last.until_ms, mark.until_ms);
  const bool grows = to.bytes > 0 && to.last == mark;
  const bool full = mark.unix_ms < to.begin_ms ||
                    mark.unix_ms - to.begin_ms > FileMs() ||
                    to.bytes >= std::min(limits_.bytes / 16, kMarkFileBytesMax);
  const bool begins = files_.empty() || (full && !grows);
  if (begins) to = {.number = to.number + 1, .begin_ms = mark.unix_ms};
  if (!grows) to.bytes += kMarkBytes;
  to.covered_ms +=
      CoveredMs(mark) - (grows ? CoveredMs(files_.back().last) : 0);
  to.last = mark;
  const std::string path = MarkFilePath(dir_, to.number);
  auto file = vfs_->Open(path, OpenMode::kReadWrite);
  if (absl::IsNotFound(file.status())) {
    vfs_->MakeDir(absl::StrCat(dir_, "/", kPastFolder)).IgnoreError();
    file = vfs_->Open(path, OpenMode::kCreate);
  }
  if (!file.ok()) return file.status();
  absl::Status status =
      (*file)->Write(to.bytes - kMarkBytes, EncodeMark(mark, *cluster_));
  if (status.ok()) {
    (begins ? files_.emplace_back() : files_.back()) = to;
    Remember(mark, grows);
  } else if (begins) {
    // On a full disk, only the newest file is spared, so it must have marks.
    vfs_->Remove(path).IgnoreError();
  }
  return status;
}

void MarkWriter::Remember(const Mark& mark, bool grown) {
  if (grown && !recent_.empty()) {
    recent_ms_ -= RunningMs(recent_.back());
    recent_.pop_back();
  }
  recent_.push_back(mark);
  recent_ms_ += RunningMs(mark);
  const int64_t patience_ms = limits_.clock_patience.value() / 1000;
  while (!recent_.empty() &&
         recent_ms_ - RunningMs(recent_.front()) >= patience_ms) {
    recent_ms_ -= RunningMs(recent_.front());
    recent_.pop_front();
  }
}

// Each recent mark and the running time after it tell what time it is now. The
// earliest result counts. The marks are on the disk, so a node that restarts
// with a wrong clock still doubts it, and short lives add up to trust in it.
int64_t MarkWriter::TrustedMs() const {
  int64_t now_ms = latest_.unix_ms;
  int64_t later_ms = recent_ms_;
  for (const Mark& mark : recent_) {
    later_ms -= RunningMs(mark);
    now_ms = std::min(now_ms, mark.until_ms + later_ms);
  }
  return now_ms;
}

// A file from a clock that was ahead expires once later files span the limit.
// The newest expired file stays, because it has the result.
Index MarkWriter::Expire() {
  const int64_t limit_ms = limits_.age.value() / 1000;
  const int64_t now_ms = TrustedMs();
  // Steps of the clock within a file move its ends apart.
  const auto span = [this](const MarkFile& file) {
    return limits_.clock_patience > Duration()
               ? file.covered_ms
               : file.last.until_ms - file.begin_ms + 1;
  };
  int64_t later_ms = 0;
  for (const MarkFile& file : files_) later_ms += span(file);
  size_t expired = 0;
  Index horizon;
  for (const MarkFile& file : files_) {
    later_ms -= span(file);
    const int64_t clock_ms = now_ms - file.last.until_ms;
    if (std::max(later_ms, clock_ms) < limit_ms) break;
    horizon = std::max(horizon, file.last.applied.index);
    ++expired;
  }
  for (size_t removed = 0; files_.size() > 1; ++removed) {
    const bool due = removed + 1 < expired || files_.size() > kMarkFilesMax ||
                     bytes() > limits_.bytes / 4;
    const std::string path = MarkFilePath(dir_, files_.front().number);
    if (!due || !RemoveIfThere(vfs_, path).ok()) break;
    files_.erase(files_.begin());
  }
  return horizon;
}

uint64_t MarkWriter::PeriodOf(Index index) const {
  uint64_t period = 0;
  for (size_t i = 0; i + 1 < files_.size(); ++i) {
    if (files_[i].last.applied.index >= index) break;
    period = 1 + files_[i].number / (kFilesPerAge / 4);
  }
  return period;
}

Duration MarkWriter::AgeOf(Index index) {
  for (const MarkFile& file : files_) {
    if (file.last.applied.index < index) continue;
    const std::string path = MarkFilePath(dir_, file.number);
    // A full disk may have taken the file.
    if (!cluster_ || !vfs_->Open(path, OpenMode::kRead).ok()) continue;
    if (aged_ != std::pair(file.number, index)) {
      const auto marks = ReadMarkFile(vfs_, path, *cluster_);
      if (!marks.ok()) continue;
      const auto first = std::ranges::find_if(*marks, [&](const Mark& mark) {
        return mark.applied.index >= index;
      });
      if (first == marks->end()) continue;
      aged_ = {file.number, index};
      aged_ms_ = first->unix_ms;
    }
    return Millis(std::max<int64_t>(0, latest_.unix_ms - aged_ms_));
  }
  return {};
}

uint64_t MarkWriter::bytes() const {
  uint64_t sum = 0;
  for (const MarkFile& file : files_) sum += file.bytes;
  return sum;
}

}  // namespace raregistry::raft::storage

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
  } else if (begins) {
    // On a full disk, only the newest file is spared, so it must have marks.
    vfs_->Remove(path).IgnoreError();
  }
  return status;
}

// A file from a clock that was ahead expires once later files span the limit.
// The newest expired file stays, because it has the result.
Index MarkWriter::Expire() {
  const int64_t limit_ms = limits_.age.value() / 1000;
  const auto span = [](const MarkFile& file) {
    return file.last.until_ms - file.begin_ms + 1;
  };
  int64_t later_ms = 0;
  for (const MarkFile& file : files_) later_ms += span(file);
  size_t expired = 0;
  Index horizon;
  for (const MarkFile& file : files_) {
    later_ms -= span(file);
    const int64_t clock_ms = latest_.unix_ms - file.last.until_ms;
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

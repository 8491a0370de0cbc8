#include "registry/past/past_copier.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/storage/format/disk_record.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/format/snapshot_format.h"
#include "raft/storage/format/wal_format.h"
#include "registry/past/unpinned_view.h"

namespace raregistry::registry {
namespace {

namespace storage = raft::storage;
using storage::File;
using storage::Mark;
using storage::OpenMode;

// A round lists the node's files, and copies them until one has expired.
constexpr int kCopyRoundsMax = 8;
constexpr int kFreshStartsMax = 3;
constexpr std::array kCopiedFolders = {"/wal", "/snapshots", "/past"};
constexpr std::string_view kCopyNoteText =
    "`registryctl past copy` wrote this directory. Read it with\n"
    "`registryctl past range --from=DIR` and the other `past` commands.\n"
    "It is not a data directory: no node can start from it. To start a new\n"
    "cluster, restore the output of `registryctl past backup`.\n"
    "If there is no file named `identity`, the copy did not finish.\n";

std::string SegmentFile(uint64_t number) {
  return "/wal/" + storage::SegmentName(number);
}
std::string SnapshotFile(uint64_t index) {
  return "/snapshots/" + storage::SnapshotFileName(Revision(index));
}

// Returns the offset after the last intact record.
size_t EndOfRecords(std::string_view segment) {
  const auto header = storage::DecodeSegmentHeader(segment);
  if (!header.ok()) return segment.size();
  uint64_t at = header->block_bytes;
  while (at < segment.size()) {
    const auto record =
        storage::ReadRecordHeader(segment, at, header->owner, header->sequence);
    if (!record || !storage::BodyIsIntact(segment, at, *record)) return at;
    at += record->size;
    if (record->records_left == 0) {
      at = storage::RoundUp(at, header->block_bytes);
    }
  }
  return segment.size();
}

// Reads the segment that the node may be writing. A half-written record would
// look corrupt forever, so it is cut off. A record that stays broken is kept.
absl::Status ReadNewestSegment(File* file, std::string* bytes) {
  absl::Status status = storage::ReadWhole(file, bytes);
  if (!status.ok()) return status;
  const size_t end = EndOfRecords(*bytes);
  if (bytes->find_first_not_of('\0', end) != std::string::npos) {
    status = storage::ReadWhole(file, bytes);
    if (!status.ok() || EndOfRecords(*bytes) <= end) return status;
  }
  bytes->resize(end);
  return status;
}

class PastCopier {
 public:
  PastCopier(storage::Vfs* vfs, const PastCopyOptions& options,
             storage::Identity identity)
      : vfs_(vfs), options_(options), identity_(std::move(identity)) {}

  // `note` is the new, empty file kPastCopyNote.
  absl::StatusOr<PastCopy> Run(File* note) {
    absl::Status status = note->Write(0, kCopyNoteText);
    if (status.ok()) status = note->Sync();
    for (const char* folder : kCopiedFolders) {
      if (status.ok()) status = vfs_->MakeDir(to_ + folder);
    }
    // The log is read last, so that it reaches the marks and the snapshots.
    if (status.ok()) status = ReadNodeMarks(&marks_);
    if (status.ok()) status = CopyInRounds();
    if (status.ok()) status = WriteSmallFiles();
    if (!status.ok()) return status;
    auto reader = PastReader::OpenDirectoryOf(identity_, vfs_, to_);
    if (!reader.ok()) return reader.status();
    if (reader->ranges().empty()) {
      if (!unreadable_.empty()) return absl::DataLossError(unreadable_.front());
      return absl::DataLossError(
          loss_ == PastCopy::Loss::kNone
              ? from_ + " has no usable snapshot; copy another member"
              : "the node deleted its past before any state could be copied");
    }
    status = AlignMarks(&*reader);
    if (status.ok()) status = options_.progress(bytes_);
    // The identity makes the copy readable, so it comes last.
    if (status.ok()) status = storage::WriteIdentity(vfs_, to_, identity_);
    if (!status.ok()) return status;
    return PastCopy{*std::move(reader), loss_, bytes_, std::move(unreadable_)};
  }

  // The identity goes first, so that a partial removal leaves no readable copy.
  absl::Status Discard() {
    absl::Status status = storage::RemoveIfThere(vfs_, to_ + "/identity");
    if (status.ok()) status = vfs_->SyncDir(to_);
    for (const char* folder : kCopiedFolders) status.Update(Empty(folder));
    for (const char* name : {"/identity.tmp", "/disk", "/disk.tmp"}) {
      status.Update(storage::RemoveIfThere(vfs_, to_ + name));
    }
    if (!status.ok()) return status;
    return vfs_->Remove(absl::StrCat(to_, "/", kPastCopyNote));
  }

 private:
  using Numbers = std::vector<uint64_t>;  // ascending
  using MarkFiles = std::map<uint64_t, std::vector<Mark>>;

  absl::Status ListNumbers(const char* folder, Numbers* numbers) {
    numbers->clear();
    const auto names = view_.List(from_ + folder);
    if (absl::IsNotFound(names.status())) return absl::OkStatus();
    if (!names.ok()) return names.status();
    const bool of_log = folder == std::string_view("/wal");
    for (const std::string& name : *names) {
      const auto segment = storage::ParseSegmentName(name);
      const auto index = storage::ParseSnapshotFileName(name);
      if (of_log && segment) numbers->push_back(*segment);
      if (!of_log && index) numbers->push_back(index->value());
    }
    return absl::OkStatus();
  }

  // A listing can miss a new segment and yet show its successor, so the first
  // listing only chooses the last segment. The others are then complete.
  absl::Status ListFiles() {
    absl::Status status = ListNumbers("/snapshots", &snapshots_);
    if (status.ok()) status = ListNumbers("/wal", &segments_);
    if (!status.ok() || segments_.empty()) return status;
    const uint64_t last = segments_.back();
    status = ListNumbers("/wal", &segments_);
    std::erase_if(segments_, [last](uint64_t one) { return one >= last; });
    segments_.push_back(last);
    return status;
  }

  absl::Status CopyInRounds() {
    for (int round = 1; round <= kCopyRoundsMax; ++round) {
      absl::Status status = ListFiles();
      if (!status.ok()) return status;
      const absl::StatusOr<bool> whole = CopyListedFiles();
      if (!whole.ok() || *whole) return whole.status();
      if (round > kFreshStartsMax || HasUsablePart() ||
          !OnlyTheOldestPartExpired()) {
        loss_ = PastCopy::Loss::kGap;
      }
      if (loss_ == PastCopy::Loss::kGap) continue;
      loss_ = PastCopy::Loss::kOldest;
      saved_.clear();
      unreadable_.clear();
      bytes_ = 0;
      status = Empty("/wal");
      status.Update(Empty("/snapshots"));
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // Whether a state is saved. It may be the last trace of the
  // state before an accident, because the node has just deleted its own.
  bool HasUsablePart() const {
    const auto is_segment = [](const std::string& name) {
      return name.ends_with(".wal");
    };
    // A snapshot is not the oldest state while the first segment exists.
    return saved_.contains(SegmentFile(1)) ||
           (segments_.front() != 1 && !std::ranges::all_of(saved_, is_segment));
  }

  // A busy node does that every few seconds. The empty state takes the place of
  // the oldest snapshot while the first segment exists.
  bool OnlyTheOldestPartExpired() {
    if (snapshots_.empty()) return false;
    const size_t next =
        segments_.front() == 1 || snapshots_.size() == 1 ? 0 : 1;
    return view_.Open(from_ + SnapshotFile(snapshots_[next]), OpenMode::kRead)
        .ok();
  }

  // The log is then useless without a snapshot that is newer than the listing.
  bool EveryListedStateExpired() const {
    return segments_.front() != 1 && !snapshots_.empty() &&
           std::ranges::none_of(snapshots_, [this](uint64_t index) {
             return saved_.contains(SnapshotFile(index));
           });
  }

  // Copies in the order of expiry. Returns false if another round is needed. A
  // missing snapshot is a loss only if the past begins with it, because the
  // node also deletes those that the log replaces.
  absl::StatusOr<bool> CopyListedFiles() {
    size_t next = 0;
    const auto copy_snapshots = [&](uint64_t through) {
      absl::Status status;
      for (; status.ok() && next < snapshots_.size(); ++next) {
        if (next > 0 && snapshots_[next] > through) break;
        const absl::StatusOr<bool> copied =
            CopyFile(SnapshotFile(snapshots_[next]));
        status = copied.status();
        if (next == 0 && !copied.value_or(true) &&
            (segments_.empty() || segments_.front() != 1)) {
          loss_ = std::max(loss_, PastCopy::Loss::kOldest);
        }
      }
      return status;
    };
    for (const uint64_t number : segments_) {
      const bool newest = number == segments_.back();
      absl::Status status =
          copy_snapshots(newest ? UINT64_MAX : IndexBefore(number));
      if (!status.ok()) return status;
      if (newest && EveryListedStateExpired()) return false;
      absl::StatusOr<bool> copied = CopyFile(SegmentFile(number), newest);
      if (!copied.ok() || !*copied) return copied;
    }
    absl::Status status = copy_snapshots(UINT64_MAX);
    if (!status.ok()) return status;
    return true;
  }

  // This only orders the files. CopyFile reports the errors of the segment.
  uint64_t IndexBefore(uint64_t segment) {
    const auto file = view_.Open(from_ + SegmentFile(segment), OpenMode::kRead);
    std::string bytes;
    if (!file.ok() ||
        !(*file)->Read(0, storage::kSegmentHeaderBytes, &bytes).ok()) {
      return 0;
    }
    const auto header = storage::DecodeSegmentHeader(bytes);
    return header.ok() ? header->state.last_index.value() : 0;
  }

  // Returns false if the node has deleted the file. Of an unreadable file, the
  // copy keeps the beginning, as a reader would use it.
  absl::StatusOr<bool> CopyFile(const std::string& name, bool newest = false) {
    if (saved_.contains(name)) return true;
    const auto file = view_.Open(from_ + name, OpenMode::kRead);
    absl::Status read = file.status();
    std::string whole;
    if (read.ok() && newest) read = ReadNewestSegment(file->get(), &whole);
    const bool in_memory = newest && read.ok();
    // The pieces before a read error may still be readable.
    absl::Status first_error;
    if (file.ok() && absl::IsDataLoss(read)) std::swap(first_error, read);
    uint64_t copied = 0;
    const auto next_piece = [&](uint64_t offset) {
      copied = offset;
      std::string piece;
      if (in_memory) return whole.substr(offset, options_.piece_bytes);
      if (read.ok()) read = (*file)->Read(offset, options_.piece_bytes, &piece);
      return read.ok() ? piece : std::string();
    };
    const std::string path = to_ + name + std::string(storage::kArchivedSuffix);
    const auto size = Save(path, name.ends_with(".wal"), next_piece);
    if (!size.ok()) return size.status();
    if (absl::IsNotFound(read)) {
      bytes_ -= *size;
      absl::Status removed = vfs_->Remove(path);
      if (!removed.ok()) return removed;
      return false;
    }
    if (!read.ok() && !absl::IsDataLoss(read)) return read;
    read.Update(first_error);
    if (!read.ok()) {
      unreadable_.push_back(absl::StrCat(
          read.message(), "; copied ",
          copied == 0 ? "nothing"
                      : absl::StrCat("the first ", copied, " bytes"),
          " of this file"));
    }
    saved_.insert(name);
    return true;
  }

  // Writes the pieces up to the first empty piece, and returns the file's size.
  absl::StatusOr<uint64_t> Save(
      const std::string& path, bool pack,
      const std::function<std::string(uint64_t offset)>& next_piece) {
    const auto file = vfs_->Open(path, OpenMode::kCreate);
    if (!file.ok()) return file.status();
    uint64_t read = 0;
    uint64_t written = pack ? storage::PackedHeader(0).size() : 0;
    bytes_ += written;
    for (std::string piece; !(piece = next_piece(read)).empty();) {
      read += piece.size();
      if (pack) piece = storage::PackZeros(piece);
      absl::Status status = options_.progress(bytes_);
      if (status.ok()) status = options_.room.Check(piece.size());
      if (status.ok()) status = (*file)->Write(written, piece);
      if (!status.ok()) return status;
      // One large sync at the end would delay the log of a node on this disk.
      (*file)->StartSync();
      written += piece.size();
      bytes_ += piece.size();
    }
    absl::Status status;
    if (pack) status = (*file)->Write(0, storage::PackedHeader(read));
    if (status.ok()) status = (*file)->Sync();
    if (!status.ok()) return status;
    return written;
  }

  absl::Status WriteSmallFiles() {
    const auto disk = storage::ReadDiskRecord(vfs_, from_);
    absl::Status status = disk.status();
    if (status.ok() && disk->disk != raft::DiskId(0)) {
      status = storage::WriteDiskRecord(vfs_, to_, *disk);
    }
    for (const auto& [number, marks] : marks_) {
      if (status.ok()) status = WriteMarks(number, marks);
    }
    if (status.ok()) {
      status = storage::WriteCoverageLimit(
          vfs_, to_, storage::ReadCoverageLimit(vfs_, from_));
    }
    for (const char* folder : kCopiedFolders) {
      if (status.ok()) status = vfs_->SyncDir(to_ + folder);
    }
    return status.ok() ? vfs_->SyncDir(to_) : status;
  }

  // Keeps the files that have expired since an earlier call.
  absl::Status ReadNodeMarks(MarkFiles* files) {
    const auto numbers = storage::ListMarkFiles(vfs_, from_);
    if (!numbers.ok()) return numbers.status();
    const uint64_t complete_before =
        files->empty() ? 0 : files->rbegin()->first;
    for (const uint64_t number : *numbers) {
      if (number < complete_before) continue;
      auto marks = storage::ReadMarkFile(
          vfs_, storage::MarkFilePath(from_, number), identity_.cluster);
      if (!marks.ok()) return marks.status();
      if (!marks->empty()) (*files)[number] = *std::move(marks);
    }
    return absl::OkStatus();
  }

  absl::Status WriteMarks(uint64_t number, const std::vector<Mark>& marks) {
    std::string bytes;
    for (const Mark& mark : marks) {
      bytes += storage::EncodeMark(mark, identity_.cluster);
    }
    absl::Status status = options_.room.Check(bytes.size());
    if (!status.ok()) return status;
    const std::string path = storage::MarkFilePath(to_, number);
    const size_t slash = path.rfind('/');
    return storage::ReplaceFile(vfs_, path.substr(0, slash),
                                path.substr(slash + 1), bytes);
  }

  // Ends the marks where the copied log ends. With fewer marks, the newest
  // entries would count as uncommitted. With more, they would seem to be lost.
  absl::Status AlignMarks(PastReader* reader) {
    const PastRange& range = reader->ranges().back();
    const auto is_beyond = [&range](const Mark& mark) {
      return mark.applied.index > range.last;
    };
    // These marks are older than the log, so they do show that its end is lost.
    // A node can apply an entry just before it writes it.
    const PastContents& contents = reader->contents();
    const int tolerated = contents.problems.empty() ? 1 : 0;
    if (std::ranges::count_if(contents.marks, is_beyond) > tolerated) {
      return absl::OkStatus();
    }
    MarkFiles files = marks_;
    do {
      absl::Status status = ReadNodeMarks(&files);
      if (!status.ok()) return status;
    } while (range.committed < range.last &&
             (files.empty() ||
              files.rbegin()->second.back().applied.index < range.last) &&
             options_.pause());
    std::vector<Mark> all;
    bool proven = range.committed == range.last;
    for (auto& [number, marks] : files) {
      for (Mark& mark : marks) {
        if (proven || !is_beyond(mark)) continue;
        // One leader wrote both entries; see PastReader::UpdateMarks. The new
        // mark offers no time, because the node was further by then.
        proven = mark.applied.term == range.last_term;
        if (!proven) continue;
        mark = {{range.last, range.last_term}, mark.unix_ms, mark.unix_ms};
      }
      std::erase_if(marks, is_beyond);
      all.insert(all.end(), marks.begin(), marks.end());
      if (marks == marks_[number]) continue;
      absl::Status status = WriteMarks(number, marks);
      if (!status.ok()) return status;
    }
    reader->UpdateMarks(std::move(all));
    return absl::OkStatus();
  }

  absl::Status Empty(const char* folder) {
    const auto names = vfs_->List(to_ + folder);
    if (absl::IsNotFound(names.status())) return absl::OkStatus();
    if (!names.ok()) return names.status();
    absl::Status status;
    for (const std::string& name : *names) {
      status.Update(vfs_->Remove(absl::StrCat(to_, folder, "/", name)));
    }
    return status;
  }

  storage::Vfs* const vfs_;
  const PastCopyOptions& options_;
  const std::string& from_ = options_.from;
  const std::string& to_ = options_.to;
  const storage::Identity identity_;
  UnpinnedView view_{vfs_};
  Numbers segments_;
  Numbers snapshots_;
  MarkFiles marks_;  // from before the log was read
  std::set<std::string> saved_;
  uint64_t bytes_ = 0;
  PastCopy::Loss loss_ = PastCopy::Loss::kNone;
  std::vector<std::string> unreadable_;
};

}  // namespace

absl::StatusOr<PastCopy> CopyPast(storage::Vfs* vfs,
                                  const PastCopyOptions& options) {
  const auto identity = storage::ReadIdentity(vfs, options.from);
  if (!identity.ok()) return identity.status();
  const auto names = vfs->List(options.to);
  if (!names.ok()) return names.status();
  if (std::ranges::any_of(*names, [](const std::string& name) {
        return name != "lost+found";
      })) {
    return absl::AlreadyExistsError(
        options.to + " is not empty; copy to a new or empty directory");
  }
  // Of two copies that start together, only one can create the note.
  const auto note = vfs->Open(absl::StrCat(options.to, "/", kPastCopyNote),
                              OpenMode::kCreate);
  if (!note.ok()) return note.status();
  PastCopier copier(vfs, options, *identity);
  absl::StatusOr<PastCopy> copy = copier.Run(note->get());
  if (copy.ok()) return copy;
  const absl::Status discarded = copier.Discard();
  return absl::Status(
      copy.status().code(),
      absl::StrCat(copy.status().message(),
                   discarded.ok()
                       ? "; nothing was saved"
                       : absl::StrCat("; delete the unfinished copy (",
                                      discarded.message(), ")")));
}

}  // namespace raregistry::registry

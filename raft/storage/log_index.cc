#include "raft/storage/log_index.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "raft/storage/record_scan.h"

namespace raregistry::raft::storage {

void LogIndex::Note(const SegmentHeader& segment, uint64_t offset, Index last,
                    const Persist& record) {
  constexpr uint64_t kPlacesPerSegment = 64;
  const bool truncates = record.truncate_from != Index(0);
  const bool begins = offset == segment.block_bytes || places_.empty();
  if (!truncates && !begins &&
      offset - places_.back().offset <
          segment.segment_bytes / kPlacesPerSegment) {
    return;
  }
  if (begins) segments_[segment.sequence] = segment;
  Place place{.first = truncates ? record.truncate_from : last + 1,
              .sequence = segment.sequence,
              .offset = offset,
              .jumps = truncates || begins};
  while (!places_.empty() && places_.back().first >= place.first) {
    places_.pop_back();
    place.jumps = true;
  }
  places_.push_back(place);
}

void LogIndex::ReleaseBefore(uint64_t sequence) {
  places_.erase(places_.begin(), std::ranges::lower_bound(places_, sequence, {},
                                                          &Place::sequence));
  segments_.erase(segments_.begin(), segments_.lower_bound(sequence));
}

absl::StatusOr<std::vector<Entry>> LogIndex::Read(Vfs* vfs,
                                                  const std::string& dir,
                                                  Index after, Index through,
                                                  uint64_t bytes) const {
  const auto later =
      std::ranges::upper_bound(places_, after + 1, {}, &Place::first);
  if (later == places_.begin()) {
    return absl::OutOfRangeError(
        absl::StrCat(dir, " no longer has index ", after.value() + 1));
  }
  const auto jump = std::ranges::find_if(later, places_.end(), &Place::jumps);
  if (jump != places_.end()) through = std::min(through, jump->first - 1);
  const Place& place = *std::prev(later);
  const std::string path = absl::StrCat(dir, "/", SegmentName(place.sequence));
  const auto file = vfs->Open(path, OpenMode::kRead);
  if (!file.ok()) return file.status();
  std::vector<Entry> entries;
  uint64_t taken = 0;
  const absl::StatusOr<uint64_t> end = ScanRecords(
      file->get(), segments_.at(place.sequence), place.offset, UINT64_MAX,
      [&](const RecordHeader& /*header*/, const Persist& record) {
        for (const Entry& entry : record.entries) {
          if (entry.index != after + 1 || after == through) continue;
          entries.push_back(entry);
          taken += EntryBytes(entry);
          ++after;
        }
        return after < through && taken < bytes;
      });
  if (!end.ok()) return end.status();
  // The next read reports a corrupt record that follows these entries.
  if (!entries.empty()) return entries;
  return absl::DataLossError(absl::StrCat(
      path, ": offset ", *end,
      ": a record that was already synced to disk is corrupt or missing"));
}

absl::Status ForEachEntry(
    const std::function<absl::StatusOr<std::vector<Entry>>(Index, Index,
                                                           uint64_t)>& read,
    Index after, Index through,
    const std::function<void(const Entry&)>& visit) {
  constexpr uint64_t kPieceBytes = 4 << 20;
  while (after < through) {
    const auto piece = read(after, through, kPieceBytes);
    if (!piece.ok()) return piece.status();
    for (const Entry& entry : *piece) visit(entry);
    after = piece->back().index;
  }
  return absl::OkStatus();
}

}  // namespace raregistry::raft::storage

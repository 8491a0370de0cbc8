#include "raft/storage/wal_reader.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "absl/strings/str_cat.h"

namespace raregistry::raft::storage {
namespace {

// Each open segment takes one of the node's file descriptors.
constexpr size_t kOpenSegmentsMax = 32;

}  // namespace

absl::Status WalReader::Open() {
  const absl::StatusOr<std::vector<std::string>> names = vfs_->List(dir_);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const std::optional<uint64_t> sequence = ParseSegmentName(name);
    if (!sequence.has_value()) continue;
    segments_.push_back({.sequence = *sequence});
    if (segments_.size() > kOpenSegmentsMax) continue;
    absl::StatusOr<std::shared_ptr<File>> file = FileOf(segments_.back());
    if (file.ok()) {
      segments_.back().file = *std::move(file);
    } else if (absl::IsNotFound(file.status())) {
      segments_.clear();  // The node has just released the log up to here.
    } else {
      return file.status();
    }
  }
  return segments_.empty()
             ? absl::DataLossError(dir_ + " has no segment of the Raft log")
             : absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<File>> WalReader::FileOf(
    const Segment& segment) {
  if (segment.file != nullptr) return segment.file;
  absl::StatusOr<std::unique_ptr<File>> file = vfs_->Open(
      absl::StrCat(dir_, "/", SegmentName(segment.sequence)), OpenMode::kRead);
  if (!file.ok()) return file.status();
  return std::shared_ptr<File>(*std::move(file));
}

absl::Status WalReader::ReadHeader(Segment* segment) {
  const absl::StatusOr<std::shared_ptr<File>> file = FileOf(*segment);
  if (!file.ok()) return file.status();
  std::string bytes;
  absl::Status status = (*file)->Read(0, kSegmentHeaderBytes, &bytes);
  if (!status.ok()) return status;
  const absl::StatusOr<SegmentHeader> header = DecodeSegmentHeader(bytes);
  const bool foreign = header.ok() && header->owner != owner_;
  if (!header.ok() || foreign || header->sequence != segment->sequence) {
    return absl::DataLossError(
        absl::StrCat(dir_, "/", SegmentName(segment->sequence),
                     foreign ? " belongs to another node or cluster"
                             : " has an invalid header"));
  }
  segment->header = *header;
  return status;
}

absl::Status WalReader::ReadHeaders() {
  uint64_t released = 0;  // the last segment that was deleted before its use
  for (size_t i = 0; i < segments_.size(); ++i) {
    Segment& segment = segments_[i];
    absl::Status status = ReadHeader(&segment);
    if (absl::IsNotFound(status) && i + 1 < segments_.size()) {
      released = segment.sequence;
      continue;
    }
    if (!status.ok()) return status;
    if (i > 0) segments_[i - 1].end = segment.header.previous_end;
  }
  std::erase_if(segments_, [released](const Segment& segment) {
    return segment.sequence <= released;
  });
  return absl::OkStatus();
}

absl::Status WalReader::ReadRecords(const Segment& segment,
                                    const RecordVisitor& visit, bool* clean) {
  const absl::StatusOr<std::shared_ptr<File>> file = FileOf(segment);
  if (!file.ok()) return file.status();
  const absl::StatusOr<uint64_t> at =
      ScanRecords(file->get(), segment.header, segment.header.block_bytes,
                  segment.end, visit);
  if (!at.ok() || clean == nullptr) return at.status();
  *clean = *at >= segment.end;
  if (segment.end != UINT64_MAX) return absl::OkStatus();
  std::string rest;
  absl::Status status = (*file)->Read(*at, kRecordHeaderBytes, &rest);
  *clean = rest.find_first_not_of('\0') == std::string::npos;
  return status;
}

bool WalReader::Follow(const RecordHeader& header, const Persist& persist) {
  if (header.number != state_.next_record ||
      header.previous != state_.checksum ||
      WhyNotNext(state_, persist) != nullptr) {
    return false;
  }
  Advance(persist, &state_);
  ++state_.next_record;
  state_.checksum = header.checksum;
  if (const Index from = persist.truncate_from; from != Index(0)) {
    before_ = std::min(before_, from - 1);
    while (!truncations_.empty() && truncations_.back().from >= from) {
      truncations_.pop_back();
    }
    truncations_.push_back({header.number, from});
  }
  return true;
}

absl::Status WalReader::Scan() {
  absl::Status status = ReadHeaders();
  if (!status.ok()) return status;
  base_ = segments_.back().header.base;
  std::erase_if(segments_, [this](const Segment& segment) {
    return segment.header.base != base_;
  });
  state_ = segments_.front().header.state;
  before_ = state_.last_index;
  for (Segment& segment : segments_) {
    if (segment.header.state != state_) {
      return absl::DataLossError(
          absl::StrCat(dir_, "/", SegmentName(segment.sequence),
                       " does not continue the segment before it"));
    }
    status = ReadRecords(segment, std::bind_front(&WalReader::Follow, this));
    if (!status.ok()) return status;
    segment.last_index = state_.last_index;
  }
  return status;
}

absl::Status WalReader::ListReadable(std::vector<std::string>* problems) {
  const absl::StatusOr<std::vector<std::string>> names = vfs_->List(dir_);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const std::optional<uint64_t> sequence = ParseSegmentName(name);
    if (!sequence.has_value()) continue;
    Segment segment{.sequence = *sequence};
    absl::Status status = ReadHeader(&segment);
    if (absl::IsPermissionDenied(status)) return status;
    if (!status.ok()) {
      if (!absl::IsNotFound(status)) problems->emplace_back(status.message());
      continue;
    }
    if (!segments_.empty() && segments_.back().sequence + 1 == sequence) {
      segments_.back().end = segment.header.previous_end;
    }
    segments_.push_back(std::move(segment));
  }
  return absl::OkStatus();
}

absl::Status WalReader::ScanNext(Segment segment, std::vector<EntryId>* terms) {
  const auto follow = [&](const RecordHeader& header, const Persist& persist) {
    if (!Follow(header, persist)) return false;
    while (persist.truncate_from != Index(0) && !terms->empty() &&
           terms->back().index >= persist.truncate_from) {
      terms->pop_back();
    }
    for (const Entry& entry : persist.entries) {
      if (terms->empty() || terms->back().term != entry.term) {
        terms->push_back({entry.index, entry.term});
      }
    }
    return true;
  };
  bool clean = false;
  absl::Status status = ReadRecords(segment, follow, &clean);
  segment.last_index = state_.last_index;
  segments_.push_back(segment);
  if (!status.ok() || clean) return status;
  return absl::DataLossError(
      absl::StrCat(dir_, "/", SegmentName(segment.sequence),
                   " has an incomplete or corrupt record after index ",
                   state_.last_index.value()));
}

absl::StatusOr<std::vector<WalPart>> WalReader::ScanParts(
    std::vector<std::string>* problems,
    const std::function<void(Index)>& progress) {
  if (absl::Status status = ListReadable(problems); !status.ok()) return status;
  std::vector<WalPart> parts;
  WalReader* log = nullptr;
  for (const Segment& segment : segments_) {
    const SegmentHeader& header = segment.header;
    if (log == nullptr || header.state != log->state_ ||
        header.base != log->base_) {
      parts.push_back({.log = WalReader(vfs_, dir_, owner_)});
      log = &parts.back().log;
      log->state_ = header.state;
      log->before_ = header.state.last_index;
      log->base_ = header.base;
    }
    const absl::Status status = log->ScanNext(segment, &parts.back().terms);
    if (!status.ok() && !absl::IsNotFound(status)) {
      problems->emplace_back(status.message());
    }
    if (progress) progress(log->state_.last_index);
  }
  return parts;
}

Term WalPart::TermAt(Index index) const {
  const auto next = std::ranges::upper_bound(terms, index, {}, &EntryId::index);
  if (next == terms.begin() || index > log.state().last_index) return Term(0);
  return std::prev(next)->term;
}

absl::Status WalReader::Read(Index after, Index through,
                             const std::function<void(const Entry&)>& visit) {
  auto later = truncations_.begin();
  const auto on_record = [&](const RecordHeader& header,
                             const Persist& persist) {
    if (header.number >= state_.next_record) return false;
    while (later != truncations_.end() && later->record <= header.number) {
      ++later;
    }
    for (const Entry& entry : persist.entries) {
      if (later != truncations_.end() && entry.index >= later->from) break;
      if (entry.index != after + 1 || after == through) continue;
      visit(entry);
      ++after;
    }
    return after < through;
  };
  for (const Segment& segment : segments_) {
    if (after >= through || segment.last_index <= after) continue;
    absl::Status status = ReadRecords(segment, on_record);
    if (!status.ok()) return status;
  }
  if (after >= through) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(
      dir_, " lacks the Raft log entry at index ", after.value() + 1));
}

}  // namespace raregistry::raft::storage

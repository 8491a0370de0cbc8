#include "registry/replica/replayed_disk.h"

#include <cstddef>
#include <memory>
#include <variant>

namespace raregistry::registry {

void ReplayedDisk::TakeLog(const raft::Raft& raft) {
  if (!raft.config().behavior.reads_log_back()) return;
  for (raft::Index i = raft.evicted() + 1; i <= raft.last_index(); ++i) {
    Put(raft.entry(i));
  }
}

void ReplayedDisk::OnStep(const raft::Raft& raft, const Effects& effects) {
  if (!raft.config().behavior.reads_log_back()) return;
  for (const Effect& effect : effects) {
    if (const auto* persist = std::get_if<raft::Persist>(&effect)) {
      for (const raft::Entry& entry : persist->entries) Put(entry);
    }
  }
  while (!entries_.empty() && entries_.front().index <= raft.base().index) {
    entries_.pop_front();
  }
}

// A truncated entry stays until another entry takes its index, because a read
// that is in flight may still return it.
void ReplayedDisk::Put(const raft::Entry& entry) {
  if (!entries_.empty() && (entry.index < entries_.front().index ||
                            entry.index > entries_.back().index + 1)) {
    entries_.clear();
  }
  if (entries_.empty() || entry.index > entries_.back().index) {
    entries_.push_back(entry);
  } else {
    entries_[entry.index - entries_.front().index] = entry;
  }
}

std::optional<std::vector<raft::LogPiece>> ReplayedDisk::PiecesOf(
    const wire::TraceReadDone& done, const raft::Raft& raft) const {
  // No piece has as many entries, so the trace would be corrupt.
  constexpr uint64_t kPieceEntriesMax = 1 << 20;
  std::vector<raft::LogPiece> pieces;
  for (const wire::TraceReadDone::Range& range : done.ranges()) {
    raft::LogPiece& piece = pieces.emplace_back();
    const raft::Index first(range.after().index() + 1);
    if (range.count() == 0) continue;
    if (range.count() > kPieceEntriesMax) return std::nullopt;
    if (first <= raft.base().index) {
      // Raft ignores this piece, so only its size matters.
      piece = std::make_shared<std::vector<raft::Entry>>(range.count());
      continue;
    }
    if (entries_.empty() || first < entries_.front().index ||
        first > entries_.back().index ||
        range.count() > entries_.back().index - first + 1) {
      return std::nullopt;
    }
    const auto begin =
        entries_.begin() + static_cast<ptrdiff_t>(first - entries_[0].index);
    piece = std::make_shared<std::vector<raft::Entry>>(
        begin, begin + static_cast<ptrdiff_t>(range.count()));
  }
  return pieces;
}

}  // namespace raregistry::registry

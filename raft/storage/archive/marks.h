// Marks record what a node had applied, and when. The log has neither times nor
// a commit index. A mark whose index and term match the log proves that all
// entries up to it are committed. See ../FORMAT.md.
#ifndef RAREGISTRY_RAFT_STORAGE_ARCHIVE_MARKS_H_
#define RAREGISTRY_RAFT_STORAGE_ARCHIVE_MARKS_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/base/types.h"
#include "raft/storage/format/vfs.h"

namespace raregistry::raft::storage {

inline constexpr char kPastFolder[] = "past";
inline constexpr size_t kMarkBytes = 32;
inline constexpr Duration kMarkInterval = Millis(1'000);

struct Mark {
  EntryId applied;  // at `unix_ms`
  int64_t unix_ms = 0;
  // Through this time, the node ran and observed no other `applied`.
  int64_t until_ms = 0;
  // If false, the mark proves commitment, but the cluster may have been ahead.
  bool caught_up = false;
  bool operator==(const Mark&) const = default;
};

struct Observation {
  Time now;  // monotonic
  int64_t unix_ms = 0;
  EntryId applied;
  // The node has been up to date, and in contact with a leader, ever since the
  // previous observation.
  bool caught_up = false;
};

// Extends the last of `marks`, which includes `previous`, or appends a mark, or
// both. A pause or a step of the clock leaves a gap.
void AddObservation(const Observation& previous, const Observation& next,
                    std::vector<Mark>* marks);

// Returns the only mark that covers `unix_ms`. The last mark covers one more
// kMarkInterval. Otherwise returns OutOfRange with a reason, such as "the node
// was not running at that time", to which the caller adds the nearest points.
absl::StatusOr<Mark> ChooseMark(std::span<const Mark> marks, int64_t unix_ms);

std::string EncodeMark(const Mark& mark, ClusterId cluster);
// Skips damaged marks and those of other clusters.
std::vector<Mark> DecodeMarks(std::string_view bytes, ClusterId cluster);

std::string MarkFilePath(const std::string& data_dir, uint64_t number);
// Returns the numbers in ascending order.
absl::StatusOr<std::vector<uint64_t>> ListMarkFiles(
    Vfs* vfs, const std::string& data_dir);
// A missing file has no marks.
absl::StatusOr<std::vector<Mark>> ReadMarkFile(Vfs* vfs,
                                               const std::string& path,
                                               ClusterId cluster);
// Returns all marks, if any, in the order of writing. Indexes can fall after a
// restart, and times after a step of the clock.
absl::StatusOr<std::vector<Mark>> ReadMarks(Vfs* vfs,
                                            const std::string& data_dir,
                                            ClusterId cluster);

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_ARCHIVE_MARKS_H_

#include "raft/storage/archive/marks.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "raft/base/crc32c.h"
#include "raft/storage/format/little_endian.h"
#include "raft/storage/format/wal_format.h"

namespace raregistry::raft::storage {
namespace {

constexpr int64_t kIntervalMs = kMarkInterval.value() / 1000;
constexpr size_t kMarkNameDigits = 12;
constexpr std::string_view kMarkSuffix = ".marks";
constexpr size_t kMarkFileReadMax = 1 << 20;
constexpr uint64_t kUnixMsMax = uint64_t{1} << 48;

uint32_t MarkChecksum(std::string_view mark, ClusterId cluster) {
  std::string seed = "RaRegMK1";
  Put<uint64_t>(cluster.value(), &seed);
  return Crc32c(mark.substr(0, kMarkBytes - 4), Crc32c(seed));
}

}  // namespace

void AddObservation(const Observation& previous, const Observation& next,
                    std::vector<Mark>* marks) {
  const int64_t elapsed = (next.now - previous.now).value() / 1000;
  const int64_t wall = next.unix_ms - previous.unix_ms;
  if (!marks->empty() && elapsed <= 2 * kIntervalMs && wall >= 0 &&
      std::max(wall - elapsed, elapsed - wall) <= kIntervalMs / 2) {
    Mark& last = marks->back();
    if (last.applied == next.applied && last.caught_up == next.caught_up) {
      last.until_ms = next.unix_ms;
      return;
    }
    if (next.caught_up || !last.caught_up) {
      last.until_ms = std::max(last.unix_ms, next.unix_ms - 1);
    }
  }
  marks->push_back({next.applied, next.unix_ms, next.unix_ms, next.caught_up});
}

absl::StatusOr<Mark> ChooseMark(std::span<const Mark> marks, int64_t unix_ms) {
  const Mark* found = nullptr;
  size_t earlier = 0;
  for (const Mark& mark : marks) {
    if (unix_ms < mark.unix_ms) continue;
    ++earlier;
    const int64_t grace = &mark == &marks.back() ? kIntervalMs : 0;
    if (unix_ms > mark.until_ms + grace) continue;
    if (found != nullptr) {
      return absl::OutOfRangeError("the node's clock passed that time twice");
    }
    found = &mark;
  }
  if (found != nullptr && found->caught_up) return *found;
  return absl::OutOfRangeError(
      found != nullptr ? "the node was cut off or catching up at that time"
      : marks.empty()  ? "the node has recorded no times"
      : earlier == 0   ? "that time is before the oldest recorded time"
      : earlier == marks.size()
          ? "that time is after the newest recorded time"
          : "the node was stopped, paused or cut off at that time, or its "
            "clock skipped that time");
}

std::string EncodeMark(const Mark& mark, ClusterId cluster) {
  std::string out;
  Put<uint64_t>(mark.applied.index.value(), &out);
  Put<uint64_t>(mark.applied.term.value(), &out);
  Put<int64_t>(mark.unix_ms, &out);
  Put<uint32_t>(2 * (mark.until_ms - mark.unix_ms) + mark.caught_up, &out);
  Put<uint32_t>(MarkChecksum(out, cluster), &out);
  return out;
}

std::vector<Mark> DecodeMarks(std::string_view bytes, ClusterId cluster) {
  std::vector<Mark> marks;
  for (; bytes.size() >= kMarkBytes; bytes.remove_prefix(kMarkBytes)) {
    if (Get<uint32_t>(bytes, 28) != MarkChecksum(bytes, cluster) ||
        Get<uint64_t>(bytes, 16) > kUnixMsMax) {
      continue;
    }
    const auto unix_ms = Get<int64_t>(bytes, 16);
    const auto length = Get<uint32_t>(bytes, 24);
    const EntryId applied{Index(Get<uint64_t>(bytes, 0)),
                          Term(Get<uint64_t>(bytes, 8))};
    marks.push_back({applied, unix_ms, unix_ms + length / 2, length % 2 == 1});
  }
  return marks;
}

std::string MarkFilePath(const std::string& data_dir, uint64_t number) {
  return absl::StrCat(data_dir, "/", kPastFolder, "/",
                      NumberInName(number, kMarkNameDigits))
      .append(kMarkSuffix);
}

absl::StatusOr<std::vector<uint64_t>> ListMarkFiles(
    Vfs* vfs, const std::string& data_dir) {
  std::vector<uint64_t> numbers;
  const auto names = vfs->List(absl::StrCat(data_dir, "/", kPastFolder));
  if (absl::IsNotFound(names.status())) return numbers;
  if (!names.ok()) return names.status();
  for (std::string_view name : *names) {
    if (!name.ends_with(kMarkSuffix)) continue;
    name.remove_suffix(kMarkSuffix.size());
    const auto number = ParseNumberInName(name, kMarkNameDigits);
    if (number.has_value()) numbers.push_back(*number);
  }
  return numbers;
}

absl::StatusOr<std::vector<Mark>> ReadMarkFile(Vfs* vfs,
                                               const std::string& path,
                                               ClusterId cluster) {
  std::string bytes;
  const auto file = vfs->Open(path, OpenMode::kRead);
  absl::Status status = file.status();
  if (status.ok()) status = (*file)->Read(0, kMarkFileReadMax, &bytes);
  if (!status.ok() && !absl::IsNotFound(status)) return status;
  return DecodeMarks(bytes, cluster);
}

absl::StatusOr<std::vector<Mark>> ReadMarks(Vfs* vfs,
                                            const std::string& data_dir,
                                            ClusterId cluster) {
  const auto numbers = ListMarkFiles(vfs, data_dir);
  if (!numbers.ok()) return numbers.status();
  std::vector<Mark> all;
  for (const uint64_t number : *numbers) {
    auto marks = ReadMarkFile(vfs, MarkFilePath(data_dir, number), cluster);
    if (!marks.ok()) return marks;
    all.insert(all.end(), marks->begin(), marks->end());
  }
  return all;
}

}  // namespace raregistry::raft::storage

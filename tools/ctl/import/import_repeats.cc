#include "tools/ctl/import/import_repeats.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/hash/hash.h"

namespace raregistry::tools::registryctl {
namespace {

constexpr size_t kReadAtOnce = 1024;

}  // namespace

absl::Status Repeats::Add(size_t entry, const NumberedLine& line,
                          size_t registry) {
  const ImportLine& one = line.entry;
  marks_.push_back({.key = absl::HashOf(one.registry, one.key, one.record),
                    .key_too = absl::HashOf(one.key, one.registry, 1),
                    .value = absl::HashOf(one.value),
                    .entry = entry,
                    .line = line.number,
                    .registry = registry});
  return marks_.size() < in_memory_ ? absl::OkStatus() : Spill();
}

absl::Status Repeats::Spill() {
  if (spilled_ == nullptr) {
    absl::StatusOr<File> file = MakeTemporaryFile();
    if (!file.ok()) return file.status();
    spilled_ = *std::move(file);
  }
  std::ranges::sort(marks_);
  const size_t from = runs_.empty() ? 0 : runs_.back().to;
  runs_.push_back({.from = from, .to = from + marks_.size()});
  const size_t written =
      std::fwrite(marks_.data(), sizeof(Mark), marks_.size(), spilled_.get());
  const bool all = written == marks_.size();
  marks_.clear();
  return all ? absl::OkStatus() : TemporaryFileFailed();
}

absl::StatusOr<bool> Repeats::Fill(Run* run) {
  if (run->next < run->marks.size()) return true;
  run->next = 0;
  run->marks.resize(std::min(kReadAtOnce, run->to - run->from));
  if (run->marks.empty()) return false;
  const bool there =
      fseeko(spilled_.get(), static_cast<off_t>(run->from * sizeof(Mark)),
             SEEK_SET) == 0 &&
      std::fread(run->marks.data(), sizeof(Mark), run->marks.size(),
                 spilled_.get()) == run->marks.size();
  if (!there) return TemporaryFileFailed();
  run->from += run->marks.size();
  return true;
}

absl::Status Repeats::ForEach(
    const std::function<void(const Mark& before, const Mark& again)>& f) {
  std::ranges::sort(marks_);
  runs_.push_back({.marks = std::move(marks_)});
  const auto later = [](const Run* a, const Run* b) {
    return a->marks[a->next] > b->marks[b->next];
  };
  std::vector<Run*> heap;
  for (Run& run : runs_) {
    const absl::StatusOr<bool> more = Fill(&run);
    if (!more.ok()) return more.status();
    if (*more) heap.push_back(&run);
  }
  std::ranges::make_heap(heap, later);
  std::optional<Mark> last;
  while (!heap.empty()) {
    std::ranges::pop_heap(heap, later);
    Run* run = heap.back();
    const Mark mark = run->marks[run->next++];
    if (last.has_value() && last->SameKey(mark)) f(*last, mark);
    last = mark;
    const absl::StatusOr<bool> more = Fill(run);
    if (!more.ok()) return more.status();
    if (*more) {
      std::ranges::push_heap(heap, later);
    } else {
      heap.pop_back();
    }
  }
  return absl::OkStatus();
}

}  // namespace raregistry::tools::registryctl

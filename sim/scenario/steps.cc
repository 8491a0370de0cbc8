#include "sim/scenario/steps.h"

#include <algorithm>
#include <utility>

namespace raregistry::sim {

std::string_view ToString(StepKind kind) {
  return kind == StepKind::kAction ? "action" : "fault";
}

bool IsEnabled(const EnabledSteps& steps, Process process, StepKind kind,
               uint64_t number) {
  return !steps.has_value() ||
         std::ranges::any_of(*steps, [&](const StepRange& range) {
           return range.process == process && range.kind == kind &&
                  range.first <= number && number <= range.last;
         });
}

size_t CountSteps(const std::vector<StepRange>& ranges) {
  size_t count = 0;
  for (const StepRange& range : ranges) count += range.last - range.first + 1;
  return count;
}

void RemoveSteps(std::vector<StepRange>* ranges, size_t begin, size_t end) {
  std::vector<StepRange> kept;
  size_t position = 0;
  for (const StepRange& range : *ranges) {
    const size_t size = range.last - range.first + 1;
    const size_t from = std::clamp(begin, position, position + size) - position;
    const size_t to = std::clamp(end, position, position + size) - position;
    position += size;
    if (from == to) {
      kept.push_back(range);
      continue;
    }
    if (from > 0) kept.emplace_back(range).last = range.first + from - 1;
    if (to < size) kept.emplace_back(range).first = range.first + to;
  }
  *ranges = std::move(kept);
}

}  // namespace raregistry::sim

#include "sim/checkers/log/violation.h"

#include <algorithm>
#include <utility>

namespace raregistry::sim {

std::string_view ToString(Violation::Kind kind) {
  switch (kind) {
    case Violation::Kind::kSafety:
      return "safety";
    case Violation::Kind::kLiveness:
      return "liveness";
    case Violation::Kind::kLinearizability:
      return "linearizability";
    case Violation::Kind::kCrash:
      return "crash";
  }
  return "?";
}

bool Violations::IsDisabled(std::string_view checker) const {
  return std::ranges::count(disabled_, checker) > 0;
}

void Violations::Count(std::string_view checker) {
  const auto known = judgments_->find(checker);
  ++(known != judgments_->end() ? known->second
                                : (*judgments_)[std::string(checker)]);
}

void Violations::Add(Violation::Kind kind, std::string_view checker,
                     std::string text) {
  if (list_.size() >= kKept || IsDisabled(checker)) return;
  // `event_storm` ends a run that would never end by itself.
  if (kind == Violation::Kind::kLiveness && checker != "event_storm" &&
      IsDisabled(ToString(kind))) {
    return;
  }
  list_.push_back({kind, std::string(checker), std::move(text)});
}

}  // namespace raregistry::sim

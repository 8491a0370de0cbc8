#include "registry/node/state_comparison.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::registry {

using raft::Index;
using raft::NodeId;

namespace {

std::optional<StateMark> Find(const std::vector<StateMark>& marks,
                              Index index) {
  for (const StateMark& mark : marks) {
    if (mark.index == index) return mark;
  }
  return std::nullopt;
}

}  // namespace

void StateComparison::OnApplied(const StateMark& mark) {
  if (!own_.empty() && own_.back().index == mark.index) {
    own_.pop_back();  // memory may have changed without an entry
  }
  CHECK(own_.empty() || own_.back().index < mark.index);
  if (own_.size() == kStateMarksKept) own_.erase(own_.begin());
  own_.push_back(mark);
  news_ = true;
}

// What it said of its old state does not speak for the new one; the others are
// told so.
void StateComparison::OnInstalled() {
  news_ = news_ || !own_.empty();
  own_.clear();
}

void StateComparison::OnMarks(NodeId from, std::vector<StateMark> marks) {
  for (const StateMark& mark : marks) {
    if (IsMarked(mark.index)) continue;
    newest_heard_ = std::max(newest_heard_, mark.index);
  }
  others_[from] = std::move(marks);
}

// Once: else two members would answer each other's marks for ever.
bool StateComparison::Heard(Index index) const {
  if (!own_.empty() && own_.back().index >= index) return false;
  return std::ranges::any_of(others_, [index](const auto& other) {
    return Find(other.second, index).has_value();
  });
}

bool StateComparison::TakeDue(raft::Time now) {
  const bool again = !own_.empty() && now >= told_at_ + kStateMarksRepeat;
  if (!news_ && !again) return false;
  news_ = false;
  told_at_ = now;
  return true;
}

// Newest first: states that agree again have no quarrel left.
StateComparison::Finding StateComparison::Compare(
    NodeId self, const std::vector<NodeId>& voters) const {
  for (auto own = own_.rbegin(); own != own_.rend(); ++own) {
    std::vector<StateMark> said;
    for (const NodeId voter : voters) {
      if (voter == self) {
        said.push_back(*own);
      } else if (const auto others = others_.find(voter);
                 others != others_.end()) {
        const std::optional<StateMark> mark = Find(others->second, own->index);
        if (mark.has_value()) said.push_back(*mark);
      }
    }
    for (const StateMark& one : said) {
      const auto same = std::count(said.begin(), said.end(), one);
      if (static_cast<size_t>(same) <= voters.size() / 2) continue;
      return {one == *own ? Verdict::kNothingWrong : Verdict::kMinority,
              own->index};
    }
    for (const StateMark& one : said) {
      if (one != *own) return {Verdict::kDisputed, own->index};
    }
  }
  return {};
}

}  // namespace raregistry::registry

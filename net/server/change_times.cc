#include "net/server/change_times.h"

#include <algorithm>

namespace raregistry::net {

void ChangeTimes::OnApplied(raft::Index applied, int64_t unix_ms,
                            const Kept& kept) {
  const raft::Index after = this->applied();
  while (spans_.size() >= kSpansMax ||
         (!spans_.empty() && spans_.front().through <= kept.begin)) {
    spans_.pop_front();
  }
  while (!spans_.empty() && spans_.back().through <= kept.through &&
         spans_.back().after >= kept.newest) {
    spans_.pop_back();
  }
  if (!spans_.empty() && spans_.back().unix_ms == unix_ms) {
    spans_.back().through = applied;
  } else {
    spans_.push_back({after, applied, unix_ms});
  }
}

int64_t ChangeTimes::TimeOf(raft::Index revision) const {
  const auto span =
      std::ranges::lower_bound(spans_, revision, {}, &Span::through);
  return span != spans_.end() && span->after < revision ? span->unix_ms : 0;
}

}  // namespace raregistry::net

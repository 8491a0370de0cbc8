#include "net/server/long_turns.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <numeric>
#include <string_view>

#include "absl/strings/str_cat.h"

namespace raregistry::net {
namespace {

constexpr raft::Duration kBetweenLines = raft::Millis(60'000);
// A few readings of the clocks replace those that a long turn has delayed.
constexpr raft::Duration kRecent = raft::Millis(5'000);
// Counted work explains a turn unless the turn took so many times as long.
constexpr uint64_t kSlowdownMax = 20;

// In the order of registry::Job.
constexpr std::array<std::string_view, registry::kJobs> kJobTexts = {
    "checking requests",
    "applying Raft log entries",
    "answering reads",
    "answering large reads",
    "freeing the names of an ended session or process",
    "matching changes with watches",
    "answering watches",
    "taking a snapshot"};

}  // namespace

bool LongTurns::OnTurn(raft::Time begun, raft::Time ended) {
  const raft::Duration took = ended - begun;
  if (took < kLong) return false;
  longest_ = ended < recent_until_ ? std::max(longest_, took) : took;
  recent_until_ = ended + kRecent;
  if (ended < logged_until_ && took.value() < 2 * logged_.value()) return false;
  logged_ = took;
  logged_until_ = ended + kBetweenLines;
  return true;
}

bool LongTurns::Explain(raft::Duration delay, raft::Time now) const {
  return now < recent_until_ && 2 * longest_.value() >= delay.value();
}

std::string LongTurns::Describe(raft::Duration took,
                                const registry::TurnWork& work,
                                const std::string& client) {
  std::string text = absl::StrCat("this node served nobody else for ",
                                  took.value() / 1'000, " ms");
  const uint64_t nanoseconds =
      std::accumulate(work.spent.begin(), work.spent.end(), uint64_t{0});
  if (kSlowdownMax * nanoseconds / 1'000 <
      static_cast<uint64_t>(took.value())) {
    return text +
           ", although it had little work; check whether the process was "
           "paused, swapped out or short of CPU time";
  }
  const auto job = std::ranges::max_element(work.spent) - work.spent.begin();
  absl::StrAppend(&text, ", mostly while ", std::string(kJobTexts[job]));
  if (!work.cause.operation.empty()) {
    absl::StrAppend(&text, " (", std::string(work.cause.operation), ")");
  }
  if (!client.empty()) absl::StrAppend(&text, " for ", client);
  return text;
}

}  // namespace raregistry::net

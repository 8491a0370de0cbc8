#include "registry/text/parse.h"

#include <algorithm>
#include <charconv>

namespace raregistry::registry {
namespace {

absl::Status Invalid(const std::string& text) {
  return absl::InvalidArgumentError(text);
}

std::string Quoted(std::string_view text) {
  return "\"" + std::string(text) + "\"";
}

// Optimal string alignment distance: edits of one character, and swaps of two
// neighbours.
size_t EditDistance(std::string_view a, std::string_view b) {
  std::vector<std::vector<size_t>> cost(a.size() + 1,
                                        std::vector<size_t>(b.size() + 1));
  for (size_t i = 0; i <= a.size(); ++i) cost[i][0] = i;
  for (size_t j = 0; j <= b.size(); ++j) cost[0][j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t differ = a[i - 1] == b[j - 1] ? 0 : 1;
      cost[i][j] = std::min({cost[i - 1][j] + 1, cost[i][j - 1] + 1,
                             cost[i - 1][j - 1] + differ});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
        cost[i][j] = std::min(cost[i][j], cost[i - 2][j - 2] + 1);
      }
    }
  }
  return cost[a.size()][b.size()];
}

}  // namespace

std::optional<std::string> Closest(std::string_view word,
                                   const std::vector<std::string>& candidates) {
  constexpr size_t kWordMax = 64;  // else the table costs more than the hint
  if (word.size() > kWordMax) return std::nullopt;
  size_t best = std::max<size_t>(1, word.size() / 3) + 1;
  std::optional<std::string> closest;
  for (const std::string& candidate : candidates) {
    const size_t distance = EditDistance(word, candidate);
    if (distance >= best) continue;
    best = distance;
    closest = candidate;
  }
  return closest;
}

absl::StatusOr<int64_t> ParseInteger(std::string_view text) {
  int64_t number = 0;
  std::string_view digits = text;
  if (digits.starts_with('+')) digits.remove_prefix(1);
  const auto [end, error] =
      std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (error == std::errc::result_out_of_range) {
    return Invalid(Quoted(text) + " does not fit into a 64-bit integer");
  }
  if (error != std::errc() || end != digits.data() + digits.size() ||
      (digits.size() < text.size() && digits.starts_with('-'))) {
    return Invalid(Quoted(text) + " is not a whole number");
  }
  return number;
}

std::optional<Pid> ParsePid(std::string_view text) {
  const size_t colon = text.find(':');
  const auto session = ParseInteger(text.substr(0, colon));
  const auto process =
      ParseInteger(colon == text.npos ? "0" : text.substr(colon + 1));
  if (!session.ok() || !process.ok() || *session < 0 || *process < 0) {
    return std::nullopt;
  }
  return Pid{SessionId(static_cast<uint64_t>(*session)),
             static_cast<uint64_t>(*process)};
}

absl::StatusOr<raft::NodeId> ParseNode(std::string_view text) {
  const std::string_view number = text.substr(text.starts_with('n') ? 1 : 0);
  const size_t dot = std::min(number.find('.'), number.size());
  const auto slot = ParseInteger(number.substr(0, dot));
  absl::StatusOr<int64_t> incarnation = 1;
  if (dot < number.size()) incarnation = ParseInteger(number.substr(dot + 1));
  if (!slot.ok() || *slot < 1 || *slot > UINT8_MAX || !incarnation.ok() ||
      *incarnation < 1 || *incarnation > UINT32_MAX) {
    return Invalid(Quoted(text) +
                   " is not a node number; expected a number from 1 to 255, or "
                   "NUMBER.INCARNATION such as 2.3");
  }
  return raft::NodeId{static_cast<uint8_t>(*slot),
                      static_cast<uint32_t>(*incarnation)};
}

absl::StatusOr<raft::Duration> ParseDuration(std::string_view text) {
  struct Unit {
    std::string_view name;
    int64_t micros;
  };
  constexpr Unit kUnits[] = {{"us", 1},
                             {"ms", 1000},
                             {"s", 1'000'000},
                             {"m", 60'000'000},
                             {"min", 60'000'000},
                             {"h", 3'600'000'000},
                             {"d", 86'400'000'000}};
  const size_t digits =
      std::min(text.find_first_not_of("0123456789"), text.size());
  for (const Unit& unit : kUnits) {
    if (text.substr(digits) != unit.name) continue;
    const absl::StatusOr<int64_t> number = ParseInteger(text.substr(0, digits));
    if (digits == 0) break;
    if (!number.ok() || *number > INT64_MAX / 1000 / unit.micros) {
      return Invalid(Quoted(text) + " exceeds the maximum duration");
    }
    return raft::Duration(*number * unit.micros);
  }
  return Invalid(Quoted(text) +
                 " is not a duration; expected a whole number with a unit, "
                 "such as 500us, 250ms, 10s, 5m or 1h");
}

}  // namespace raregistry::registry

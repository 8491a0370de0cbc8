#include "registry/text/parse.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/match.h"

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

constexpr std::string_view kDecimalDigits = "0123456789";
constexpr std::string_view kBlanks = " \t";

std::string_view TakePrefix(std::string_view* text, size_t size) {
  const std::string_view prefix = text->substr(0, size);
  text->remove_prefix(prefix.size());
  return prefix;
}

std::string_view TakeAny(std::string_view* text, std::string_view characters) {
  return TakePrefix(text, text->find_first_not_of(characters));
}

// Returns 0 for an unknown word. A lone M could mean months.
int64_t NanosecondsOfUnit(std::string_view word) {
  constexpr int64_t kSecondNanos = 1'000'000'000;
  static constexpr std::pair<std::string_view, int64_t> kUnits[] = {
      {"ns nsec nsecs nanosecond nanoseconds", 1},
      {"us µs μs usec usecs microsecond microseconds", 1'000},
      {"ms msec msecs millis millisecond milliseconds", 1'000'000},
      {"s sec secs second seconds", kSecondNanos},
      {"m min mins minute minutes", 60 * kSecondNanos},
      {"h hr hrs hour hours", 3'600 * kSecondNanos},
      {"d day days", 86'400 * kSecondNanos},
      {"w week weeks", 604'800 * kSecondNanos}};
  if (word == "M") return 0;
  for (auto [names, nanoseconds] : kUnits) {
    for (; !names.empty(); TakeAny(&names, kBlanks)) {
      const std::string_view name = TakePrefix(&names, names.find(' '));
      if (absl::EqualsIgnoreCase({name.data(), name.size()},
                                 {word.data(), word.size()})) {
        return nanoseconds;
      }
    }
  }
  return 0;
}

// Adds up numbers with units. Floating point would not be exact.
class DurationSum {
 public:
  // Returns false unless all of `text` is a duration.
  bool Read(std::string_view text) {
    TakeAny(&text, kBlanks);
    if (text == "0") return true;
    if (text.starts_with('+')) text.remove_prefix(1);
    do {
      if (!ReadPart(&text)) return false;
      TakeAny(&text, kBlanks);
    } while (!text.empty());
    return true;
  }

  bool Exceeds(int64_t micros) const {
    return nanos_ + (has_remainder_ ? 1 : 0) > Wide{micros} * 1'000;
  }
  bool exact() const { return !has_remainder_ && nanos_ % 1'000 == 0; }
  int64_t micros() const { return static_cast<int64_t>(nanos_ / 1'000); }

 private:
  using Wide = __int128;
  static constexpr Wide kSaturated = Wide{INT64_MAX} * 2'000;
  static constexpr int64_t kExponentMax = 30;

  bool ReadPart(std::string_view* text) {
    std::string digits(TakeAny(text, kDecimalDigits));
    auto point = static_cast<int64_t>(digits.size());
    if (text->starts_with('.')) {
      text->remove_prefix(1);
      digits += TakeAny(text, kDecimalDigits);
    }
    if (digits.empty()) return false;
    // Scripts print small numbers in a form such as 1e-05.
    if (text->starts_with('e') || text->starts_with('E')) {
      text->remove_prefix(1);
      const int64_t exponent =
          ParseInteger(TakeAny(text, "+-0123456789")).value_or(INT64_MAX);
      if (exponent > kExponentMax || exponent < -kExponentMax) return false;
      digits.insert(0, kExponentMax, '0').append(kExponentMax, '0');
      point += kExponentMax + exponent;
    }
    TakeAny(text, kBlanks);
    const int64_t unit = NanosecondsOfUnit(
        TakePrefix(text, text->find_first_of("0123456789. \t")));
    Add(digits, static_cast<size_t>(point), unit);
    return unit > 0;
  }

  void Add(std::string_view digits, size_t point, int64_t unit) {
    Wide whole = 0;
    for (const char digit : digits.substr(0, point)) {
      whole = std::min(whole * 10 + Wide{digit - '0'} * unit, kSaturated);
    }
    int64_t fraction = 0;
    for (size_t i = digits.size(); i > point; --i) {
      fraction += (digits[i - 1] - '0') * unit;
      has_remainder_ |= fraction % 10 != 0;
      fraction /= 10;
    }
    nanos_ = std::min(nanos_ + whole + fraction, kSaturated);
  }

  Wide nanos_ = 0;
  bool has_remainder_ = false;  // of less than a nanosecond
};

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
  DurationSum sum;
  if (!sum.Read(text)) {
    return Invalid(Quoted(text) +
                   " is not a duration; expected numbers with units, such as "
                   "250ms, 1.5s, 30min, 1h30m or 2d");
  }
  if (sum.Exceeds(INT64_MAX / 1000)) {
    return Invalid(Quoted(text) + " exceeds the maximum duration");
  }
  return raft::Duration(sum.micros() + (sum.exact() ? 0 : 1));
}

std::optional<int64_t> ParseExactMicroseconds(std::string_view text) {
  DurationSum sum;
  if (!sum.Read(text) || !sum.exact() || sum.Exceeds(INT64_MAX)) {
    return std::nullopt;
  }
  return sum.micros();
}

}  // namespace raregistry::registry

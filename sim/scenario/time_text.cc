#include "sim/scenario/time_text.h"

#include "absl/strings/ascii.h"
#include "registry/text/parse.h"

namespace raregistry::sim {

bool ReadTime(std::string_view text, int64_t* microseconds) {
  const bool negative = text.starts_with('-');
  std::optional<int64_t> value;
  if (const auto bare = registry::ParseInteger(text); bare.ok()) {
    value = *bare;
  } else {
    value = registry::ParseExactMicroseconds(text.substr(negative ? 1 : 0));
    if (value.has_value() && negative) value = -*value;
  }
  if (value.has_value()) *microseconds = *value;
  return value.has_value();
}

bool HasTimeUnit(std::string_view text) {
  return !text.empty() && absl::ascii_isalpha(text.back());
}

std::string TimeText(int64_t microseconds) {
  std::string text = std::to_string(microseconds);
  if (microseconds < 1'000) return text + (microseconds == 0 ? "s" : "us");
  const bool seconds = microseconds >= 1'000'000;
  text.insert(text.size() - (seconds ? 6 : 3), 1, '.');
  text.erase(text.find_last_not_of('0') + 1);
  if (text.back() == '.') text.pop_back();
  return text + (seconds ? "s" : "ms");
}

}  // namespace raregistry::sim

#include "registry/http_api/accept.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

namespace raregistry::registry {
namespace {

constexpr int kFullWeight = 1000;

// Splits at each separator outside quoted strings. The parts are in lower case,
// and have no white space.
std::vector<std::string> SplitHeaderList(std::string_view text,
                                         char separator) {
  std::vector<std::string> parts(1);
  bool quoted = false;
  bool escaped = false;
  for (const char c : text) {
    if (c == separator && !quoted) {
      parts.emplace_back();
      continue;
    }
    if (c == '"' && !escaped) quoted = !quoted;
    escaped = quoted && !escaped && c == '\\';
    if (c == ' ' || c == '\t') continue;
    parts.back() += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  }
  return parts;
}

// In thousandths. A weight that does not begin with 0 counts as 1.
int WeightOfMediaRange(const std::vector<std::string>& parameters) {
  for (const std::string_view parameter : parameters) {
    if (parameter == "q=0") return 0;
    if (!parameter.starts_with("q=0.")) continue;
    int weight = 0;
    int unit = kFullWeight;
    for (const char digit : parameter.substr(4, 3)) {
      unit /= 10;
      weight += std::clamp(digit - '0', 0, 9) * unit;
    }
    return weight;
  }
  return kFullWeight;
}

}  // namespace

bool PrefersEventStream(std::string_view accept) {
  std::map<std::string, int> weights;
  for (const std::string& range : SplitHeaderList(accept, ',')) {
    const std::vector<std::string> parts = SplitHeaderList(range, ';');
    weights.emplace(parts.front(), WeightOfMediaRange(parts));
  }
  const int stream = weights["text/event-stream"];
  if (stream == 0) return false;
  // The most specific range decides the weight of JSON.
  for (const char* range : {"application/json", "application/*", "*/*"}) {
    const auto json = weights.find(range);
    if (json != weights.end()) return stream >= json->second;
  }
  return true;
}

}  // namespace raregistry::registry

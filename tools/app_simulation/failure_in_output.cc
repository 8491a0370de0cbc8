#include "tools/app_simulation/failure_in_output.h"

#include <array>
#include <cctype>
#include <string_view>

namespace raregistry::tools::app {
namespace {

// What follows the place in a line.
struct Marker {
  std::string_view text;
  int numbers;  // 1 for FILE:LINE, and 2 for FILE:LINE:COLUMN
  bool ends_line;
};

constexpr Marker kUndefinedBehavior = {": runtime error: ", 2, false};
// GoogleTest, Catch2, and two of doctest.
constexpr std::array<Marker, 4> kAssertions = {
    {{": Failure", 1, true},
     {": FAILED:", 1, true},
     {": ERROR: CHECK", 1, false},
     {": FATAL ERROR: REQUIRE", 1, false}}};

// Returns the length of the place, or 0.
size_t PlaceBefore(const Marker& marker, std::string_view line) {
  const size_t size = line.find(marker.text);
  if (size == line.npos || (marker.ends_line && !line.ends_with(marker.text))) {
    return 0;
  }
  std::string_view rest = line.substr(0, size);
  for (int i = 0; i < marker.numbers; ++i) {
    const size_t colon = rest.find_last_not_of("0123456789");
    if (colon == rest.npos || colon + 1 == rest.size() || rest[colon] != ':') {
      return 0;
    }
    rest = rest.substr(0, colon);
  }
  // Otherwise the numbers are the time of a log line.
  return !rest.empty() && std::isalpha(static_cast<unsigned char>(rest.back()))
             ? size
             : 0;
}

// A framework keeps the colors that it chose for the test's terminal.
void RemoveColors(std::string* line) {
  size_t kept = 0;
  bool in_escape = false;
  for (const char c : *line) {
    in_escape |= c == '\x1b';
    (*line)[kept] = c;
    kept += in_escape ? 0 : 1;
    in_escape &= c != 'm';
  }
  line->resize(kept);
}

}  // namespace

std::pair<std::string, std::string> FindFailureInOutput(std::istream& output,
                                                        bool assertions) {
  for (std::string line; std::getline(output, line);) {
    RemoveColors(&line);
    if (line.find("==ERROR: AddressSanitizer") != line.npos) {
      return {"crash: AddressSanitizer", line};
    }
    size_t place = PlaceBefore(kUndefinedBehavior, line);
    for (const Marker& marker : kAssertions) {
      place = place == 0 && assertions ? PlaceBefore(marker, line) : place;
    }
    if (place > 0) {
      return {line.substr(0, place), line.substr(place + 2)};
    }
  }
  return {};
}

}  // namespace raregistry::tools::app

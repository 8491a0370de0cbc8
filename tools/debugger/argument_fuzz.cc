// Reads each line of the input as an argument that a user types: a duration, a
// clock time, a condition, a position and a filter.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <sstream>
#include <string>

#include "absl/time/time.h"
#include "raft/base/check.h"
#include "registry/text/parse.h"
#include "tools/common/clock_time.h"
#include "tools/debugger/condition.h"

namespace raregistry::tools {
namespace {

void CheckDuration(const std::string& text) {
  const std::optional<int64_t> exact = registry::ParseExactMicroseconds(text);
  const auto rounded = registry::ParseDuration(text);
  if (!rounded.ok()) return;
  CHECK_GE(rounded->value(), 0);
  CHECK_EQ(exact.value_or(rounded->value()), rounded->value());
  const std::string micros = std::to_string(rounded->value()) + "us";
  const auto again = registry::ParseDuration(micros);
  CHECK(again.ok() && *again == *rounded);
  CHECK(registry::ParseExactMicroseconds(micros) == rounded->value());
}

// An accepted time must mean the same when it is written in RFC 3339.
void CheckClockTime(const std::string& text) {
  const auto typed = ClockTime::Parse(text);
  if (!typed.ok()) return;
  const absl::Time today = absl::FromUnixSeconds(1'800'000'000);
  const absl::TimeZone utc = absl::UTCTimeZone();
  const auto time = typed->Resolve(today, utc);
  CHECK_EQ(time.status(), absl::OkStatus());
  const absl::civil_year_t year = absl::ToCivilYear(*time, utc).year();
  if (year < 1000 || year > 9999) return;
  const auto again = ClockTime::Parse(absl::FormatTime(*time, utc));
  CHECK(again.ok() && again->Resolve(today, utc) == time);
}

// Whatever is accepted must be usable without a crash.
void CheckQueries(const std::string& text) {
  const Turn turn;
  if (const auto condition = Condition::Parse(text); condition.ok()) {
    condition->Holds(turn, /*no_majority=*/false);
    condition->WhyNeverSimulated(3);
  }
  if (const auto position = RunPosition::Parse(text); position.ok()) {
    position->Reached(turn, turn.at);
  }
  if (const auto filter = TurnFilter::Parse({text}); filter.ok()) {
    filter->Shows(turn);
  }
}

}  // namespace
}  // namespace raregistry::tools

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  std::istringstream input({reinterpret_cast<const char*>(data), size});
  for (std::string line; std::getline(input, line);) {
    raregistry::tools::CheckDuration(line);
    raregistry::tools::CheckClockTime(line);
    raregistry::tools::CheckQueries(line);
  }
  return 0;
}

#include "tools/ctl/past/typed_time.h"

#include <cstdlib>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/clock.h"

namespace raregistry::tools::registryctl {
namespace {

// `as_utc` is the typed time, read as if it were UTC.
absl::StatusOr<absl::Time> InZone(absl::Time as_utc, absl::TimeZone zone) {
  // LocalTimeZone silently returns UTC for a name that it cannot load.
  const char* variable = std::getenv("TZ");
  std::string name = variable != nullptr ? variable : "";
  if (name.starts_with(':')) name.erase(0, 1);
  if (zone == absl::UTCTimeZone() && !name.empty() &&
      !absl::LoadTimeZone(name, &zone)) {
    return absl::InvalidArgumentError(
        "TZ=" + name +
        " is not a known time zone; correct it, or add an offset such as "
        "+01:00 to the time");
  }
  const absl::TimeZone::CivilInfo civil = absl::UTCTimeZone().At(as_utc);
  const absl::TimeZone::TimeInfo local = zone.At(civil.cs);
  if (local.kind == local.UNIQUE) return local.pre + civil.subsecond;
  return absl::InvalidArgumentError(absl::StrCat(
      "this local time ",
      local.kind == local.SKIPPED ? "was skipped" : "occurred twice",
      " when the clocks changed; write ", absl::FormatTime(local.pre, zone),
      " or ", absl::FormatTime(local.post, zone)));
}

}  // namespace

absl::StatusOr<absl::Time> ParseTypedTime(std::string_view typed) {
  const absl::TimeZone zone = absl::LocalTimeZone();
  const std::string text = absl::StrReplaceAll(
      absl::AsciiStrToUpper(std::string(typed)),
      {{"UTC", "Z"}, {"T", " "}, {",", "."}, {"\"", ""}, {"'", ""}});
  const std::string today = absl::FormatTime("%Y-%m-%d ", absl::Now(), zone);
  for (const std::string& full : {text, today + text, text + " 00:00"}) {
    for (const char* clock : {"%H:%M:%E*S", "%H:%M"}) {
      const std::string format = absl::StrCat("%E4Y-%m-%d ", clock);
      absl::Time time;
      if (absl::ParseTime(format + " %Ez", full, &time, nullptr)) return time;
      if (absl::ParseTime(format, full, &time, nullptr)) {
        return InZone(time, zone);
      }
    }
  }
  return absl::InvalidArgumentError(
      "\"" + std::string(typed) +
      "\" is not a time; use a form such as 14:03, "
      "'2026-03-01 14:03:07' or 2026-03-01T13:03:07Z");
}

absl::StatusOr<absl::Duration> ParseTypedAge(std::string_view typed) {
  std::string rest =
      absl::StrReplaceAll(std::string(typed), {{"min", "m"}, {" ", ""}});
  bool valid = !rest.empty() && rest.find_first_of("+-i") == std::string::npos;
  absl::Duration days_as_hours;
  if (const size_t unit = rest.find('d'); unit != std::string::npos) {
    valid = valid && rest.find_first_not_of("0123456789.") == unit &&
            absl::ParseDuration(rest.substr(0, unit) + "h", &days_as_hours);
    rest.erase(0, unit + 1);
  }
  absl::Duration age;
  if (valid && (rest.empty() || absl::ParseDuration(rest, &age))) {
    return 24 * days_as_hours + age;
  }
  return absl::InvalidArgumentError(
      "\"" + std::string(typed) +
      "\" is not a duration; use a form such as 90s, 1h30m, 1.5h or 2d");
}

}  // namespace raregistry::tools::registryctl

#include "tools/common/clock_time.h"

#include <cstdlib>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/clock.h"

namespace raregistry::tools {
namespace {

// Reads a date with a time of day as if it were UTC.
std::optional<absl::Time> ReadCivilText(const std::string& text) {
  absl::Time time;
  for (const char* format : {"%E4Y-%m-%d %H:%M:%E*S", "%E4Y-%m-%d %H:%M"}) {
    if (absl::ParseTime(format, text, &time, nullptr)) return time;
  }
  return std::nullopt;
}

std::optional<absl::TimeZone> ReadOffsetText(const std::string& text) {
  absl::Time midnight;
  if (!absl::ParseTime("%Ez", text, &midnight, nullptr)) return std::nullopt;
  return absl::FixedTimeZone(static_cast<int>(-absl::ToUnixSeconds(midnight)));
}

}  // namespace

absl::StatusOr<absl::TimeZone> LocalZone() {
  // LocalTimeZone silently returns UTC for a name that it cannot load.
  absl::TimeZone zone = absl::LocalTimeZone();
  const char* variable = std::getenv("TZ");
  std::string name = variable != nullptr ? variable : "";
  if (name.starts_with(':')) name.erase(0, 1);
  if (zone != absl::UTCTimeZone() || name.empty() ||
      absl::LoadTimeZone(name, &zone)) {
    return zone;
  }
  return absl::InvalidArgumentError(
      "TZ=" + name +
      " is not a known time zone; use a name such as Asia/Tokyo, or add an "
      "offset such as +01:00 to the time");
}

absl::StatusOr<ClockTime> ClockTime::Parse(std::string_view typed) {
  std::string text = absl::StrReplaceAll(
      absl::AsciiStrToUpper(std::string(typed)), {{"UTC", "Z"},
                                                  {"GMT", "Z"},
                                                  {"T", " "},
                                                  {",", "."},
                                                  {"\"", ""},
                                                  {"'", ""}});
  ClockTime time;
  const size_t offset = text.find_first_of("Z+-", text.find(':'));
  if (offset != std::string::npos) {
    time.offset_ = ReadOffsetText(text.substr(offset));
    if (time.offset_.has_value()) text.erase(offset);
  }
  std::optional<absl::Time> civil = ReadCivilText(text);
  if (!civil.has_value()) civil = ReadCivilText(text + " 00:00");
  time.has_date_ = civil.has_value();
  if (!civil.has_value()) civil = ReadCivilText("1970-01-01 " + text);
  if (!civil.has_value()) {
    return absl::InvalidArgumentError(
        "\"" + std::string(typed) +
        "\" is not a time; use a form such as 14:03, "
        "'2026-03-01 14:03:07' or 2026-03-01T13:03:07Z");
  }
  const absl::TimeZone::CivilInfo fields = absl::UTCTimeZone().At(*civil);
  time.civil_ = fields.cs;
  time.subsecond_ = fields.subsecond;
  return time;
}

absl::StatusOr<absl::TimeZone> ClockTime::ZoneOr(
    const absl::StatusOr<absl::TimeZone>& local) const {
  if (offset_.has_value()) return *offset_;
  return local;
}

absl::TimeZone::TimeInfo ClockTime::LookUp(absl::Time today,
                                           absl::TimeZone zone) const {
  if (has_date_) return zone.At(civil_);
  const absl::CivilSecond midnight = absl::ToCivilDay(today, zone);
  return zone.At(midnight + (civil_ - absl::CivilSecond()));
}

std::vector<absl::Time> ClockTime::Occurrences(absl::Time today,
                                               absl::TimeZone zone) const {
  const absl::TimeZone::TimeInfo info = LookUp(today, zone);
  if (info.kind == absl::TimeZone::TimeInfo::SKIPPED) return {};
  if (info.pre == info.post) return {info.pre + subsecond_};
  return {info.pre + subsecond_, info.post + subsecond_};
}

absl::StatusOr<absl::Time> ClockTime::Resolve(
    absl::Time today, const absl::StatusOr<absl::TimeZone>& local) const {
  const absl::StatusOr<absl::TimeZone> zone = ZoneOr(local);
  if (!zone.ok()) return zone.status();
  const std::vector<absl::Time> times = Occurrences(today, *zone);
  if (times.size() == 1) return times.front();
  const absl::TimeZone::TimeInfo info = LookUp(today, *zone);
  return absl::InvalidArgumentError(absl::StrCat(
      "this local time ", times.empty() ? "was skipped" : "occurred twice",
      " when the clocks changed; write ", absl::FormatTime(info.pre, *zone),
      " or ", absl::FormatTime(info.post, *zone)));
}

absl::StatusOr<absl::Time> ParseClockTime(std::string_view typed) {
  const absl::StatusOr<ClockTime> time = ClockTime::Parse(typed);
  if (!time.ok()) return time.status();
  return time->Resolve(absl::Now(), LocalZone());
}

}  // namespace raregistry::tools

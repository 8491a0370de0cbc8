// Parses the dates and times of day that people type on a command line.
#ifndef RAREGISTRY_TOOLS_COMMON_CLOCK_TIME_H_
#define RAREGISTRY_TOOLS_COMMON_CLOCK_TIME_H_

#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace raregistry::tools {

// Fails if TZ names a zone that cannot be loaded.
absl::StatusOr<absl::TimeZone> LocalZone();

class ClockTime {
 public:
  // Accepts RFC 3339, also with a space for the T, and without seconds, time,
  // date or offset.
  static absl::StatusOr<ClockTime> Parse(std::string_view typed);

  // The typed offset, or else `local`.
  absl::StatusOr<absl::TimeZone> ZoneOr(
      const absl::StatusOr<absl::TimeZone>& local) const;
  // When the clocks of `zone` show this time: twice or never if daylight saving
  // time repeats or skips it. A missing date is that of `today` in `zone`.
  std::vector<absl::Time> Occurrences(absl::Time today,
                                      absl::TimeZone zone) const;
  // The only such moment in the zone of ZoneOr, or an error that says why not.
  absl::StatusOr<absl::Time> Resolve(
      absl::Time today, const absl::StatusOr<absl::TimeZone>& local) const;

 private:
  absl::TimeZone::TimeInfo LookUp(absl::Time today, absl::TimeZone zone) const;

  absl::CivilSecond civil_;
  absl::Duration subsecond_;
  bool has_date_ = false;
  std::optional<absl::TimeZone> offset_;
};

// Resolves `typed` with the current date and the local zone.
absl::StatusOr<absl::Time> ParseClockTime(std::string_view typed);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_COMMON_CLOCK_TIME_H_

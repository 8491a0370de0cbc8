#include "tools/debugger/clock_position.h"

#include <algorithm>
#include <optional>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tools/common/clock_time.h"

namespace raregistry::tools {
namespace {

// A time of day may be on any day around the recording.
std::vector<absl::Time> PossibleTimes(const ClockTime& typed, absl::Time begin,
                                      absl::TimeZone zone) {
  std::set<absl::Time> times;
  for (int hours = -48; hours <= 72; hours += 12) {
    for (const absl::Time time :
         typed.Occurrences(begin + absl::Hours(hours), zone)) {
      times.insert(time);
    }
  }
  return {times.begin(), times.end()};
}

// "2:30" is short for "n2:30" if that member was recorded.
bool IsStepOfMember(const Recording& recording, const std::string& text) {
  return RunPosition::Parse(text).ok() &&
         std::ranges::any_of(recording.members(), [&](raft::NodeId member) {
           return ("n" + text).starts_with(ToString(member) + ":");
         });
}

}  // namespace

absl::Status CheckPositionSyntax(const std::string& text) {
  if (RunPosition::Parse(text).ok() || ClockTime::Parse(text).ok()) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "'", text,
      "' is not a position or a time; use a form such as n2:1597, 7.44s, "
      "begin, end, 14:03:07, '2026-03-01 14:03' or 2026-03-01T13:03:07Z"));
}

absl::StatusOr<RunPosition> FindPosition(
    const Recording& recording, const std::string& text, RangeEnd side,
    const absl::StatusOr<absl::TimeZone>& local, std::string* warning) {
  const absl::StatusOr<ClockTime> typed = ClockTime::Parse(text);
  if (!typed.ok() || IsStepOfMember(recording, text)) {
    return RunPosition::Parse(text);
  }
  const std::string flag =
      (side == RangeEnd::kFrom ? "--from=" : "--until=") + text;
  const std::optional<absl::Time> known =
      recording.WallClock(recording.begin());
  if (!known.has_value()) {
    return absl::FailedPreconditionError(
        flag +
        " cannot be found, because the recording has no clock times; give the "
        "seconds since its start instead, such as 7.44s");
  }
  const absl::StatusOr<absl::TimeZone> typed_zone = typed->ZoneOr(local);
  if (!typed_zone.ok()) return typed_zone.status();
  const absl::TimeZone zone = local.value_or(*typed_zone);
  const absl::Time begin = *known;
  const absl::Time end = recording.WallClock(recording.end()).value_or(begin);
  const auto distance = [&](absl::Time time) {
    return std::max({begin - time, time - end, absl::ZeroDuration()});
  };
  constexpr char kFormat[] = "%Y-%m-%d %H:%M:%E3S %Ez";
  const std::string extent =
      absl::StrCat("the recording, which lasts from ",
                   absl::FormatTime(kFormat, begin, zone), " to ",
                   absl::FormatTime(kFormat, end, zone));
  const std::vector<absl::Time> times =
      PossibleTimes(*typed, begin, *typed_zone);
  if (times.empty()) return typed->Resolve(begin, local).status();
  if (std::ranges::count(times, absl::ZeroDuration(), distance) > 1) {
    return absl::InvalidArgumentError(absl::StrCat(
        flag, " is ambiguous in ", extent, "; add the date and the offset"));
  }
  const absl::Time time = std::ranges::min(times, {}, distance);
  if (distance(time) == absl::ZeroDuration()) {
    const raft::Time at = recording.TimeAt(time).value_or(recording.end());
    return RunPosition::After(std::min(at, recording.end()) -
                              recording.begin());
  }
  const bool early = time < begin;
  const std::string outside =
      absl::StrCat(flag, early ? " is before " : " is after ", extent);
  if (early != (side == RangeEnd::kFrom)) {
    return absl::OutOfRangeError(outside + "; choose a time in that range");
  }
  *warning = outside;
  return early ? RunPosition() : RunPosition::End();
}

}  // namespace raregistry::tools

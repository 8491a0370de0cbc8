// Durations and clock times are read back exactly, or refused.
#include <cstdint>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "gtest/gtest.h"
#include "registry/text/parse.h"
#include "tools/common/args.h"
#include "tools/common/clock_time.h"

namespace raregistry::tools {
namespace {

constexpr int64_t kSecondUs = 1'000'000;
constexpr int kSpellings = 20'000;

// Returns -1 for a refusal.
int64_t MicrosOf(const std::string& text) {
  return registry::ParseDuration(text).value_or(raft::Duration(-1)).value();
}

class Speller {
 public:
  int64_t Below(int64_t end) { return static_cast<int64_t>(random_() % end); }
  template <typename T = std::string>
  T Any(const std::vector<T>& choices) {
    return choices[random_() % choices.size()];
  }

 private:
  std::mt19937_64 random_{20261122};
};

TEST(DurationTest, ReadsWhatPeopleType) {
  const std::vector<std::pair<std::string, int64_t>> seconds = {
      {"30mins", 1'800}, {"30 mins", 1'800},   {"1h30mins", 5'400},
      {"1.5h", 5'400},   {" 2 Hours ", 7'200}, {"1 h 30 m", 5'400},
      {"30m1h", 5'400},  {".5m", 30},          {"1.5d", 129'600},
      {"1e3s", 1'000},   {"+5s", 5},           {"0", 0}};
  for (const auto& [text, count] : seconds) {
    EXPECT_EQ(MicrosOf(text), count * kSecondUs) << text;
  }
  EXPECT_EQ(MicrosOf("1e-05s"), 10);
  EXPECT_EQ(MicrosOf("1.000000001s"), kSecondUs + 1);
  EXPECT_EQ(MicrosOf("9223372036854774.9999us"), INT64_MAX / 1000);
  EXPECT_EQ(MicrosOf("9223372036854775.0001us"), -1);
  EXPECT_FALSE(registry::ParseExactMicroseconds("1.0000000001s").has_value());
  EXPECT_EQ(registry::ParseExactMicroseconds("9223372036854.775807s"),
            INT64_MAX);
  for (const char* bad : {"",
                          " ",
                          "s",
                          "1",
                          "-1s",
                          "1h30",
                          "1M",
                          "1 month",
                          "1,5h",
                          "1 30m",
                          ".s",
                          "1h-5m",
                          "1.2.3s",
                          "1es",
                          "1e99s",
                          "inf",
                          "1:30",
                          "5mss",
                          "0x10s",
                          "9223372036854775807h",
                          "99999999999999999999999999999999999999999s"}) {
    EXPECT_EQ(MicrosOf(bad), -1) << bad;
  }
}

TEST(DurationTest, RandomSpellingsAreExactOrRefused) {
  const std::vector<std::pair<int64_t, std::vector<std::string>>> units = {
      {86'400 * kSecondUs, {"d", "day", "days"}},
      {3'600 * kSecondUs, {"h", "hr", "hrs", "hour", "hours"}},
      {60 * kSecondUs, {"m", "min", "mins", "minute", "minutes"}},
      {kSecondUs, {"s", "sec", "secs", "second", "seconds"}},
      {1'000, {"ms", "msec", "millis", "milliseconds"}}};
  Speller draw;
  for (int i = 0; i < kSpellings; ++i) {
    std::string text;
    int64_t micros = 0;
    bool valid = true;
    for (int64_t parts = 1 + draw.Below(3); parts > 0; --parts) {
      const auto [unit, names] = draw.Any(units);
      const int64_t whole = draw.Below(draw.Any<int64_t>({2, 60, 20'000}));
      const int64_t thousandths = draw.Below(2) * draw.Below(1'000);
      micros += whole * unit + thousandths * unit / 1'000;
      absl::StrAppend(&text, whole);
      if (thousandths > 0) absl::StrAppendFormat(&text, ".%03d", thousandths);
      std::string name = draw.Any(names);
      if (draw.Below(4) == 0) absl::AsciiStrToUpper(&name);
      const bool misspelled = draw.Below(20) == 0;
      if (misspelled) name += draw.Any({"x", "ss_", "onths", "-", ":"});
      valid = valid && !misspelled && name != "M";
      absl::StrAppend(&text, draw.Any({"", " "}), name, draw.Any({"", " "}));
    }
    ASSERT_EQ(MicrosOf(text), valid ? micros : -1) << text;
  }
}

TEST(DurationTest, AFlagWithAUnitInItsNameTakesADuration) {
  const auto read = [](const std::string& name, const std::string& text) {
    int64_t value = -1;
    Flags flags;
    flags.Number(name, &value, 0, 10'000, "N", "");
    return flags.Parse({"--" + name + "=" + text}).ok() ? value : -1;
  };
  EXPECT_EQ(read("election_ms", "1.5s"), 1'500);
  EXPECT_EQ(read("election_ms", "300"), 300);
  EXPECT_EQ(read("past_hours", "2 days"), 48);
  EXPECT_EQ(read("past_hours", "30min"), -1);
  EXPECT_EQ(read("election_ms", "1h"), -1);
  EXPECT_EQ(read("requests_per_second", "5s"), -1);
}

TEST(ClockTimeTest, RandomSpellingsAreExact) {
  Speller draw;
  const auto any_zone = [&draw] {
    return absl::FixedTimeZone(static_cast<int>(draw.Below(105) - 48) * 900);
  };
  for (int i = 0; i < kSpellings; ++i) {
    const auto [clock, precision] =
        draw.Any<std::pair<std::string, int64_t>>({{"%H:%M", 60 * kSecondUs},
                                                   {"%H:%M:%S", kSecondUs},
                                                   {"%H:%M:%E*S", 1}});
    const absl::Time time = absl::FromUnixMicros(
        draw.Below(4'000'000'000 * kSecondUs / precision) * precision);
    const absl::TimeZone local = any_zone();
    const std::string offset = draw.Any({"", "%Ez", " %Ez", "%z", "Z", " utc"});
    absl::TimeZone zone = offset.empty() ? local : any_zone();
    if (offset == "Z" || offset == " utc") zone = absl::UTCTimeZone();
    const std::string date = draw.Any({"", "%Y-%m-%d ", "%Y-%m-%dT"});
    const std::string text =
        absl::FormatTime(absl::StrCat(date, clock, offset), time, zone);
    // Any moment of the same day in the typed zone.
    const absl::Time now = absl::FromCivil(absl::ToCivilDay(time, zone), zone) +
                           absl::Seconds(draw.Below(86'400));
    const absl::StatusOr<ClockTime> typed = ClockTime::Parse(text);
    ASSERT_TRUE(typed.ok()) << text;
    ASSERT_EQ(typed->Resolve(now, local).value_or(absl::InfinitePast()), time)
        << text << " at " << now << " in " << local;
  }
}

TEST(ClockTimeTest, RefusesWhatItCannotKnow) {
  for (const char* bad : {"", "9", "9am", "2:30 pm", "25:00", "14:03 CET",
                          "14:03 UTC+1", "14:03+", "2026-02-30",
                          "01/02/2026 10:00", "infinite-future", "yesterday"}) {
    EXPECT_FALSE(ClockTime::Parse(bad).ok()) << bad;
  }
}

}  // namespace
}  // namespace raregistry::tools

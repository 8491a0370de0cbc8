// Reads and writes the times of scenario files, such as "1.5s" and "300ms".
#ifndef RAREGISTRY_SIM_SCENARIO_TIME_TEXT_H_
#define RAREGISTRY_SIM_SCENARIO_TIME_TEXT_H_

#include <cstdint>
#include <string>
#include <string_view>

namespace raregistry::sim {

inline constexpr char kTimeForms[] = "a time such as 1.5s, 300ms or 250us";

// Accepts the forms of ParseDuration, also negative ones, and a whole number of
// microseconds without a unit. The result must be exact.
bool ReadTime(std::string_view text, int64_t* microseconds);
bool HasTimeUnit(std::string_view text);
// ReadTime returns the same value for this text.
std::string TimeText(int64_t microseconds);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_TIME_TEXT_H_

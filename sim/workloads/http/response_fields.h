// Reads fields of JSON responses. Simulated clients write only integers and
// plain keys, so a search for the field's name is exact.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_RESPONSE_FIELDS_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_RESPONSE_FIELDS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/numbers.h"
#include "raft/base/check.h"
#include "registry/protocol/values.h"

namespace raregistry::sim {

// What follows the first field of this name; empty if there is none.
inline std::string_view AfterField(std::string_view json,
                                   std::string_view name) {
  const std::string marker = "\"" + std::string(name) + "\":";
  const size_t at = json.find(marker);
  return at == json.npos ? std::string_view() : json.substr(at + marker.size());
}

inline uint64_t LeadingNumber(std::string_view text) {
  uint64_t number = 0;
  CHECK(absl::SimpleAtoi(
      std::string(text.substr(0, text.find_first_not_of("0123456789"))),
      &number));
  return number;
}

// Requires that the field exists.
inline uint64_t NumberField(std::string_view json, std::string_view name) {
  return LeadingNumber(AfterField(json, name));
}

// Empty if the field does not exist.
inline std::string TextField(std::string_view json, std::string_view name) {
  const std::string_view rest = AfterField(json, name);
  if (rest.empty()) return "";
  return std::string(rest.substr(1, rest.find('"', 1) - 1));
}

// The first registration in `json`.
inline registry::Registration RegistrationIn(std::string_view json) {
  json = json.substr(json.find("{\"session\":"));
  return {.pid = {registry::SessionId(NumberField(json, "session")),
                  NumberField(json, "process")},
          .value = static_cast<int64_t>(NumberField(json, "value")),
          .revision = registry::Revision(NumberField(json, "revision")),
          .modified = registry::Revision(NumberField(json, "modified"))};
}

inline std::vector<registry::Registration> RegistrationsIn(
    std::string_view json) {
  std::vector<registry::Registration> all;
  for (size_t at = json.find("{\"session\":"); at != json.npos;
       at = json.find("{\"session\":", at + 1)) {
    all.push_back(RegistrationIn(json.substr(at)));
  }
  return all;
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_RESPONSE_FIELDS_H_

#include "registry/http_api/parameters.h"

#include <algorithm>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "registry/text/parse.h"

namespace raregistry::registry {

void Parameters::Refuse(std::string_view title) {
  if (!refusal_.has_value()) refusal_ = Refusal(400, title);
}

const std::string* Parameters::Text(const std::string& name) const {
  const auto found = target_->parameters.find(name);
  return found == target_->parameters.end() ? nullptr : &found->second;
}

bool Parameters::Flag(const std::string& name) {
  const std::string* text = Text(name);
  if (text == nullptr) return false;
  std::string word = *text;
  for (char& c : word) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  for (const std::string_view on : {"", "true", "1", "yes", "on"}) {
    if (word == on) return true;
  }
  for (const std::string_view off : {"false", "0", "no", "off"}) {
    if (word == off) return false;
  }
  Refuse(absl::StrCat("`", name,
                      "` must be true or false (or 1, 0, yes, no, on, off)"));
  return false;
}

std::optional<raft::Duration> Parameters::Time(const std::string& name) {
  const std::string* text = Text(name);
  if (text == nullptr) return std::nullopt;
  const absl::StatusOr<raft::Duration> time = ParseDuration(*text);
  if (time.ok()) return *time;
  Refuse(absl::StrCat(name, ": ", time.status().message()));
  return std::nullopt;
}

std::optional<int64_t> Parameters::Number(const std::string& name) {
  const std::string* text = Text(name);
  if (text == nullptr) return std::nullopt;
  const absl::StatusOr<int64_t> number = ParseInteger(*text);
  if (number.ok()) return *number;
  Refuse(absl::StrCat(name, ": ", number.status().message()));
  return std::nullopt;
}

std::optional<int64_t> Parameters::Count(const std::string& name) {
  const std::string* text = Text(name);
  if (text == nullptr) return std::nullopt;
  const absl::StatusOr<int64_t> number = ParseInteger(*text);
  if (number.ok() && *number >= 0) return *number;
  Refuse(
      absl::StrCat("`", name, "` must be a non-negative integer below 2^63"));
  return std::nullopt;
}

void Parameters::CheckSessionName(const std::string& name) {
  if (!name.empty() && name.find_first_not_of("0123456789") == name.npos) {
    Refuse(
        "a session name must not consist only of digits; use a random "
        "string, such as $(cat /proc/sys/kernel/random/uuid)");
  } else if (name.size() < kNonceBytesMin || name.size() > kNonceBytesMax) {
    Refuse(
        "a session name must be 8 to 64 bytes long; use a random string, "
        "such as $(cat /proc/sys/kernel/random/uuid)");
  }
}

void Parameters::Know(const std::vector<std::string>& names) {
  for (const auto& [name, value] : target_->parameters) {
    if (std::ranges::contains(names, name)) continue;
    const std::optional<std::string> closest = Closest(name, names);
    // The Python package matches "there is no parameter machine".
    return Refuse(absl::StrCat(
        "there is no parameter ", name, " here",
        closest.has_value() ? absl::StrCat("; did you mean ", *closest, "?")
                            : ""));
  }
}

}  // namespace raregistry::registry

#include "net/config/flags.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "raft/base/check.h"

namespace raregistry::net {
namespace {

absl::Status Invalid(std::string text) {
  return absl::InvalidArgumentError(std::move(text));
}

std::string Quoted(std::string_view text) {
  return "\"" + std::string(text) + "\"";
}

// If the flag's name ends with a unit of time, it also takes a duration.
absl::StatusOr<int64_t> NumberOfFlag(std::string_view name,
                                     std::string_view text, int64_t min,
                                     int64_t max) {
  absl::StatusOr<int64_t> number = ParseInteger(text);
  const std::string unit(name.substr(name.find_last_of("_-") + 1));
  const auto each = registry::ParseExactMicroseconds("1 " + unit);
  const auto micros = registry::ParseExactMicroseconds(text);
  const bool is_rate = name.find("_per_") != std::string_view::npos;
  if (!number.ok() && !is_rate && each.has_value() && micros.has_value()) {
    if (*micros % *each != 0) {
      return Invalid(absl::StrCat("\"", std::string(text),
                                  "\" is not a whole number of ", unit));
    }
    number = *micros / *each;
  }
  if (number.ok() && (*number < min || *number > max)) {
    return Invalid(absl::StrCat(*number, " is outside the allowed range of ",
                                min, " to ", max));
  }
  return number;
}

}  // namespace

std::string Hint(std::string_view prefix, std::string_view word,
                 const std::vector<std::string>& candidates) {
  const std::optional<std::string> closest = Closest(word, candidates);
  if (!closest.has_value()) return "";
  return " (did you mean " + std::string(prefix) + *closest + "?)";
}

absl::StatusOr<NumberRange> ParseNumberRange(std::string_view text) {
  const size_t dots = text.find("..");
  if (dots == std::string_view::npos) {
    return absl::InvalidArgumentError("expected a range in the form FROM..TO");
  }
  const absl::StatusOr<int64_t> first = ParseInteger(text.substr(0, dots));
  const absl::StatusOr<int64_t> last = ParseInteger(text.substr(dots + 2));
  if (!first.ok()) return first.status();
  if (!last.ok()) return last.status();
  if (*first < 0 || *last < *first) {
    return absl::InvalidArgumentError(
        "in a range FROM..TO, FROM must not be negative or greater than TO");
  }
  return NumberRange{static_cast<uint64_t>(*first),
                     static_cast<uint64_t>(*last)};
}

namespace {

// Without blanks, and without quotation marks that no shell has taken away:
// those of a container's `command:`, say.
std::string_view Unwrapped(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  for (bool again = true; again;) {
    text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
    text = text.substr(0, text.find_last_not_of(kSpace) + 1);
    again = text.size() > 1 && text.front() == text.back() &&
            (text.front() == '"' || text.front() == '\'') &&
            text.find(text.front(), 1) == text.size() - 1;
    if (again) text = text.substr(1, text.size() - 2);
  }
  return text;
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ParseList(std::string_view text) {
  std::vector<std::string> parts;
  text = Unwrapped(text);
  while (true) {
    const size_t comma = text.find(',');
    const std::string_view part = Unwrapped(text.substr(0, comma));
    if (part.empty())
      return Invalid("the list has an empty item; remove the extra comma");
    parts.emplace_back(part);
    if (comma == std::string_view::npos) return parts;
    text.remove_prefix(comma + 1);
  }
}

// ----------------------------------------------------------- declarations

void Flags::Add(std::string name, Setter setter, std::string placeholder,
                std::string help) {
  CHECK(Find(name) == nullptr);
  flags_.push_back({std::move(name), std::move(placeholder), std::move(help),
                    std::move(setter)});
}

void Flags::Text(std::string name, std::string* value, std::string placeholder,
                 std::string help) {
  if (!value->empty()) help += " (default: " + *value + ")";
  Add(
      std::move(name),
      [value](std::string_view text) {
        *value = text;
        return absl::OkStatus();
      },
      std::move(placeholder), std::move(help));
}

void Flags::Text(std::string name, std::optional<std::string>* value,
                 std::string placeholder, std::string help) {
  Add(
      std::move(name),
      [value](std::string_view text) {
        *value = std::string(text);
        return absl::OkStatus();
      },
      std::move(placeholder), std::move(help));
}

void Flags::Number(std::string name, int64_t* value, int64_t min, int64_t max,
                   std::string placeholder, std::string help) {
  absl::StrAppend(&help, " (default: ", *value, ")");
  auto set = [=](std::string_view text) -> absl::Status {
    const absl::StatusOr<int64_t> number = NumberOfFlag(name, text, min, max);
    if (number.ok()) *value = *number;
    return number.status();
  };
  Add(std::move(name), set, std::move(placeholder), std::move(help));
}

void Flags::Number(std::string name, std::optional<int64_t>* value, int64_t min,
                   int64_t max, std::string placeholder, std::string help) {
  auto set = [=](std::string_view text) -> absl::Status {
    const absl::StatusOr<int64_t> number = NumberOfFlag(name, text, min, max);
    if (number.ok()) *value = *number;
    return number.status();
  };
  Add(std::move(name), set, std::move(placeholder), std::move(help));
}

void Flags::Time(std::string name, raft::Duration* value,
                 std::string placeholder, std::string help) {
  const int64_t micros = value->value();
  absl::StrAppend(&help, " (default: ",
                  micros % 1'000'000 == 0
                      ? absl::StrCat(micros / 1'000'000, "s")
                      : absl::StrCat(micros / 1000, "ms"),
                  ")");
  Add(
      std::move(name),
      [value](std::string_view text) -> absl::Status {
        const absl::StatusOr<raft::Duration> time = ParseDuration(text);
        if (!time.ok()) return time.status();
        *value = *time;
        return absl::OkStatus();
      },
      std::move(placeholder), std::move(help));
}

void Flags::Time(std::string name, std::optional<raft::Duration>* value,
                 std::string placeholder, std::string help) {
  Add(
      std::move(name),
      [value](std::string_view text) -> absl::Status {
        const absl::StatusOr<raft::Duration> time = ParseDuration(text);
        if (!time.ok()) return time.status();
        *value = *time;
        return absl::OkStatus();
      },
      std::move(placeholder), std::move(help));
}

void Flags::Repeated(std::string name, std::vector<std::string>* values,
                     std::string placeholder, std::string help) {
  Add(
      std::move(name),
      [values](std::string_view text) -> absl::Status {
        absl::StatusOr<std::vector<std::string>> parts = ParseList(text);
        if (!parts.ok()) return parts.status();
        values->insert(values->end(), parts->begin(), parts->end());
        return absl::OkStatus();
      },
      std::move(placeholder), std::move(help));
  flags_.back().repeats = true;
}

void Flags::List(std::string name, std::vector<std::string>* value,
                 std::string placeholder, std::string help) {
  std::string shown;
  for (const std::string& part : *value) {
    shown += (shown.empty() ? "" : ",") + part;
  }
  if (!shown.empty()) help += " (default: " + shown + ")";
  Add(
      std::move(name),
      [value](std::string_view text) -> absl::Status {
        absl::StatusOr<std::vector<std::string>> parts = ParseList(text);
        if (!parts.ok()) return parts.status();
        *value = *std::move(parts);
        return absl::OkStatus();
      },
      std::move(placeholder), std::move(help));
}

void Flags::Choice(std::string name, std::string* value,
                   std::vector<std::string> choices, std::string help) {
  std::string shown;
  for (const std::string& choice : choices) {
    shown += (shown.empty() ? "" : "|") + choice;
  }
  if (!value->empty()) help += " (default: " + *value + ")";
  Add(
      std::move(name),
      [=](std::string_view text) -> absl::Status {
        if (std::find(choices.begin(), choices.end(), text) == choices.end()) {
          return Invalid(Quoted(text) + " is not one of " + shown +
                         Hint("", text, choices));
        }
        *value = text;
        return absl::OkStatus();
      },
      shown, std::move(help));
}

void Flags::Switch(std::string name, bool* value, std::string help) {
  Add(
      std::move(name),
      [value](std::string_view text) -> absl::Status {
        if (text != "true" && text != "false") {
          return Invalid(Quoted(text) + " is neither true nor false");
        }
        *value = text == "true";
        return absl::OkStatus();
      },
      "", std::move(help));
}

// ---------------------------------------------------------------- parsing

const Flags::Flag* Flags::Find(std::string_view name) const {
  for (const Flag& flag : flags_) {
    if (flag.name == name) return &flag;
  }
  return nullptr;
}

absl::Status Flags::Unknown(std::string_view name) const {
  return Invalid("unknown flag --" + std::string(name) +
                 Hint("--", name, Names()));
}

absl::Status Flags::Set(std::string_view name, std::string_view value) const {
  const Flag* flag = Find(name);
  if (flag == nullptr) return Unknown(name);
  const absl::Status set = flag->setter(value);
  if (set.ok()) return set;
  return Invalid("--" + flag->name + ": " + std::string(set.message()));
}

absl::StatusOr<std::vector<std::string>> Flags::Parse(
    const std::vector<std::string>& args, bool stop_at_word) const {
  std::vector<std::string> words;
  std::set<std::string> seen;
  for (size_t i = 0; i < args.size(); ++i) {
    std::string_view arg = args[i];
    const bool is_flag = arg.starts_with("--") && arg.size() > 2;
    if (!is_flag) {
      const bool ends_flags = arg == "--" && !stop_at_word;
      if (arg == "--" || stop_at_word) {
        words.insert(words.end(),
                     args.begin() + static_cast<ptrdiff_t>(i + ends_flags),
                     args.end());
        return words;
      }
      words.push_back(args[i]);
      continue;
    }
    arg.remove_prefix(2);
    const size_t equals = arg.find('=');
    const std::string_view name = arg.substr(0, equals);
    const Flag* flag = Find(name);
    if (flag == nullptr) return Unknown(name);
    if (!seen.insert(flag->name).second && !flag->repeats) {
      return Invalid("--" + flag->name + " is given twice; give it only once");
    }
    std::string_view value;
    if (equals != std::string_view::npos) {
      value = arg.substr(equals + 1);
    } else if (flag->placeholder.empty()) {
      value = "true";
    } else if (i + 1 < args.size()) {
      value = args[++i];
    } else {
      return Invalid("--" + flag->name + " needs a value: --" + flag->name +
                     "=" + flag->placeholder);
    }
    if (absl::Status set = Set(name, value); !set.ok()) return set;
  }
  return words;
}

std::vector<std::string> Flags::Names() const {
  std::vector<std::string> names;
  for (const Flag& flag : flags_) names.push_back(flag.name);
  return names;
}

// Descriptions are wrapped at kColumns. A flag that is wider than kIndentMax
// gets a line of its own.
std::string Flags::Help() const {
  constexpr size_t kColumns = 100;
  constexpr size_t kIndentMax = 32;
  std::vector<std::string> heads;
  size_t indent = 4;
  for (const Flag& flag : flags_) {
    std::string head = "  --" + flag.name;
    if (!flag.placeholder.empty()) head += "=" + flag.placeholder;
    indent = std::max(indent, std::min(head.size() + 2, kIndentMax));
    heads.push_back(std::move(head));
  }
  std::string help;
  for (size_t i = 0; i < heads.size(); ++i) {
    std::string line = heads[i];
    if (line.size() + 2 > indent) help += std::exchange(line, "") + "\n";
    const std::vector<std::string> words =
        absl::StrSplit(flags_[i].help, ' ', absl::SkipEmpty());
    for (const std::string& word : words) {
      if (line.size() > indent && line.size() + 1 + word.size() > kColumns) {
        help += std::exchange(line, "") + "\n";
      }
      line.resize(std::max(line.size() + 1, indent), ' ');
      line += word;
    }
    if (!line.empty()) help += line + "\n";
  }
  return help;
}

}  // namespace raregistry::net

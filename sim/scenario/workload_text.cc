#include "sim/scenario/workload_text.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {
namespace {

using StepKindForm = EnumForm<StepKind, kStepKinds>;

// Presents one option to FieldReader.
template <typename T>
struct OptionField {
  template <typename F>
  void Fields(F&& f) const {
    f(name, value);
  }
  std::string_view name;
  T value;
};

template <typename T>
uint32_t ReadOption(const WorkloadOption& option, FieldReader* reader) {
  OptionField<T> field{option.name, static_cast<T>(option.usual)};
  reader->Read(&field);
  return field.value;
}

std::string StepsText(const std::vector<StepRange>& ranges) {
  if (ranges.empty()) return "steps none\n";
  std::string text;
  const StepRange* before = nullptr;
  for (const StepRange& range : ranges) {
    if (before != nullptr && before->process == range.process &&
        before->kind == range.kind) {
      text.back() = ',';
    } else {
      absl::StrAppend(&text, "steps ", range.process, " ",
                      StepKindForm::Write(range.kind), " ");
    }
    absl::StrAppend(&text, range.first);
    if (range.last != range.first) absl::StrAppend(&text, "..", range.last);
    text += '\n';
    before = &range;
  }
  return text;
}

}  // namespace

std::string WorkloadsText(const std::vector<WorkloadSpec>& workloads,
                          const EnabledSteps& steps) {
  std::string text;
  for (const WorkloadSpec& spec : workloads) {
    absl::StrAppend(&text, "workload ", spec.name);
    for (const WorkloadOption& option : KindOf(spec).options) {
      const uint32_t value = spec.Get(option.name);
      if (value == option.usual) continue;
      const char* const flag = value == 0 ? "no" : "yes";
      absl::StrAppend(&text, " ", option.name, "=",
                      option.max == 1 ? flag : absl::StrCat(value));
    }
    text += '\n';
  }
  return steps.has_value() ? text + StepsText(*steps) : text;
}

absl::Status ReadWorkload(const std::vector<Word>& words, Scenario* scenario) {
  if (words.empty() || !words[0].name.empty() ||
      !WorkloadKinds().contains(words[0].text)) {
    std::string message = "expected one of the workloads";
    for (const auto& [name, kind] : WorkloadKinds()) message += " " + name;
    return absl::InvalidArgumentError(message);
  }
  WorkloadSpec& spec =
      scenario->workloads.emplace_back(WorkloadSpec{words[0].text});
  FieldReader reader({words.begin() + 1, words.end()});
  for (const WorkloadOption& option : KindOf(spec).options) {
    spec.Set(option.name, option.max == 1
                              ? ReadOption<bool>(option, &reader)
                              : ReadOption<uint32_t>(option, &reader));
  }
  return reader.Finish();
}

absl::Status ReadSteps(const std::vector<Word>& words, EnabledSteps* steps) {
  if (!steps->has_value()) steps->emplace();
  const std::vector<std::string> parts = absl::StrSplit(JoinWords(words), ' ');
  if (parts.size() == 1 && parts[0] == "none") return absl::OkStatus();
  absl::Status malformed = absl::InvalidArgumentError(
      "expected \"steps none\", or a process, a kind (" +
      StepKindForm::Wants() + ") and numbers, as in \"steps 4 action 3,7..9\"");
  StepRange range;
  if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &range.process) ||
      !StepKindForm::Read(parts[1], &range.kind)) {
    return malformed;
  }
  const std::vector<std::string> items = absl::StrSplit(parts[2], ',');
  for (const std::string& item : items) {
    const std::vector<std::string> ends = absl::StrSplit(item, "..");
    if (ends.size() > 2 || !absl::SimpleAtoi(ends.front(), &range.first) ||
        !absl::SimpleAtoi(ends.back(), &range.last)) {
      return malformed;
    }
    (*steps)->push_back(range);
  }
  return absl::OkStatus();
}

}  // namespace raregistry::sim

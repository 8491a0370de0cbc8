#include "sim/scenario/scenario_text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "raft/base/fields.h"
#include "registry/text/parse.h"
#include "sim/rules/rules.h"
#include "sim/scenario/field_text.h"
#include "sim/scenario/operation_forms.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/scenario_checks.h"
#include "sim/scenario/spelling.h"
#include "sim/scenario/statement.h"
#include "sim/scenario/time_text.h"
#include "sim/scenario/trigger_text.h"
#include "sim/scenario/workload_text.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {
namespace {

constexpr std::array kWays = {Partition::Way::kBoth, Partition::Way::kOut,
                              Partition::Way::kIn};
constexpr std::array kOperationClassList = {
    OperationClass::kRead, OperationClass::kWrite, OperationClass::kSync,
    OperationClass::kOther};
constexpr std::array kDamageKinds = {
    DamageKind::kBitRot, DamageKind::kLostWrite, DamageKind::kMisdirectedWrite,
    DamageKind::kFlippedBit, DamageKind::kNewestBit};
constexpr std::array kLosses = {
    SimDisk::Loss::kDrawn, SimDisk::Loss::kEverything, SimDisk::Loss::kNothing};
constexpr std::array kBlocks = {SimNetwork::Block::kHold,
                                SimNetwork::Block::kLose};
constexpr std::array kResets = {SimNetwork::Reset::kBoth,
                                SimNetwork::Reset::kFirstOnly,
                                SimNetwork::Reset::kSecondOnly};
constexpr std::array kStrangeDisks = {
    StrangeDisk::kBlank, StrangeDisk::kBlankJoiner, StrangeDisk::kOtherCluster,
    StrangeDisk::kOtherNode, StrangeDisk::kBlankVoter};
constexpr std::array kRegistryKinds = {registry::RegistryKind::kUnique,
                                       registry::RegistryKind::kDuplicate};
constexpr auto kMessageTypes = [] {
  std::array<MessageType, std::variant_size_v<raft::Message>> types = {};
  for (size_t i = 0; i < types.size(); ++i)
    types[i] = static_cast<MessageType>(i);
  return types;
}();

}  // namespace

template <>
struct WordForm<Partition::Way> : EnumForm<Partition::Way, kWays> {};
template <>
struct WordForm<OperationClass>
    : EnumForm<OperationClass, kOperationClassList> {};
template <>
struct WordForm<raft::Release> : EnumForm<raft::Release, raft::kReleases> {};
template <>
struct WordForm<MessageType> : EnumForm<MessageType, kMessageTypes> {};
template <>
struct WordForm<DamageKind> : EnumForm<DamageKind, kDamageKinds> {};
template <>
struct WordForm<SimDisk::Loss> : EnumForm<SimDisk::Loss, kLosses> {};
template <>
struct WordForm<SimNetwork::Block> : EnumForm<SimNetwork::Block, kBlocks> {};
template <>
struct WordForm<SimNetwork::Reset> : EnumForm<SimNetwork::Reset, kResets> {};
template <>
struct WordForm<StrangeDisk> : EnumForm<StrangeDisk, kStrangeDisks> {};
template <>
struct WordForm<registry::RegistryKind>
    : EnumForm<registry::RegistryKind, kRegistryKinds> {};

template <>
struct WordForm<Victim> {
  static constexpr bool kShown = true;
  static std::string Write(const Victim& victim) { return VictimText(victim); }
  static bool Read(std::string_view text, Victim* victim) {
    const std::optional<Victim> parsed = ParseVictim(text);
    if (parsed.has_value()) *victim = *parsed;
    return parsed.has_value();
  }
  static std::string Wants() { return "leader, follower or a node (n1)"; }
};

namespace {

using registry::CallBody;

template <typename T>
struct IsVariant : std::bool_constant<raft::DeclaredVariant<T>> {};
template <typename... Ts>
struct IsVariant<std::variant<Ts...>> : std::true_type {};

// Calls `f` with one value of every type in a variant, and in the variants
// that it holds.
template <typename V, size_t kIndex = 0, typename F>
void ForEachAlternative(F&& f) {
  if constexpr (kIndex < std::variant_size_v<V>) {
    using T = std::variant_alternative_t<kIndex, V>;
    if constexpr (IsVariant<T>::value) {
      ForEachAlternative<T>([&f](auto value) { f(T(std::move(value))); });
    } else {
      f(T());
    }
    ForEachAlternative<V, kIndex + 1>(f);
  }
}

// Calls `f` with what a variant holds, at any depth.
template <typename V, typename F>
void VisitInnermost(V& variant, F&& f) {
  std::visit(
      [&f](auto& one) {
        if constexpr (IsVariant<std::remove_cvref_t<decltype(one)>>::value) {
          VisitInnermost(one, f);
        } else {
          f(one);
        }
      },
      variant);
}

template <typename V>
std::string NameOf(const V& variant) {
  std::string name;
  VisitInnermost(variant, [&name](const auto& one) { name = one.kName; });
  return name;
}

// Makes `variant` hold the type of that name.
template <typename V>
absl::Status SetByName(std::string_view name, std::string_view what,
                       V* variant) {
  bool found = false;
  std::vector<std::string> names;
  ForEachAlternative<V>([&](auto value) {
    V one(std::move(value));
    names.emplace_back(NameOf(one));
    if (!absl::EqualsIgnoreCase(names.back(), std::string(name))) return;
    *variant = std::move(one);
    found = true;
  });
  if (found) return absl::OkStatus();
  const std::optional<std::string> similar = registry::Closest(name, names);
  return absl::InvalidArgumentError(
      "no " + std::string(what) + " \"" + std::string(name) + "\"; " +
      (similar.has_value() ? "did you mean " + *similar + "?"
                           : "there are " + absl::StrJoin(names, ", ")));
}

// The name, and the fields that do not have their defaults.
template <typename V>
std::vector<Word> VariantWords(const V& variant) {
  std::vector<Word> words = {{"", std::string(NameOf(variant))}};
  VisitInnermost(variant, [&words](const auto& one) {
    for (Word& word : WordsOf(one)) words.push_back(std::move(word));
  });
  return words;
}

std::vector<Word> AllFields(const Fault& fault) {
  field_text_internal::Collector collector(false);
  std::visit([&](const auto& one) { collector.Fields(one, ""); }, fault);
  return collector.Take();
}

std::string ReadableText(std::vector<Word> words) {
  MakeUnitsReadable(&words);
  return JoinWords(words);
}

// What stands between an operation's time and its name.
struct OperationHead {
  uint32_t client = 0;
  bool compare = false;
  bool own = false;
  int64_t max_age_us = 0;
  std::optional<registry::Error> result;
  RAREGISTRY_FIELDS(client, compare, own, max_age_us, result)
};

}  // namespace

std::string ToText(const TimedOperation& operation) {
  const auto& [at_us, client, body, compare, own, max_age_us, result] =
      operation;
  std::string text = "client=" + std::to_string(client) + " " +
                     ReadableText(VariantWords(body));
  if (compare) text += " compare=yes";
  if (own) text += " own=yes";
  if (max_age_us != 0) text += " max_age=" + TimeText(max_age_us);
  if (result.has_value()) text += " result=" + std::string(ToString(*result));
  return text;
}

std::string ToString(const Verdict& verdict) {
  return verdict.ok() ? "ok" : verdict.kind + " " + verdict.checker;
}

std::string ToText(const Fault& fault, uint32_t nodes) {
  const std::vector<Word> changed = VariantWords(fault);
  std::vector<Word> words = AllFields(fault);
  std::erase_if(words, [&changed](const Word& word) {
    return !IsEssentialField(word.name) && !std::ranges::count(changed, word);
  });
  MakeNodesReadable(nodes, &words);
  words.insert(words.begin(), changed.front());
  return ReadableText(std::move(words));
}

std::vector<std::string> FieldsOf(const Fault& fault) {
  std::vector<Word> words = AllFields(fault);
  const auto add_choices = [&]<typename T>(std::string_view name, const T&) {
    if constexpr (std::is_enum_v<T> || std::is_same_v<T, bool>) {
      std::ranges::find(words, name, &Word::name)->text =
          absl::StrReplaceAll(field_text_internal::Wants<T>(), {{" or ", "|"}});
    }
  };
  std::visit([&](const auto& one) { one.Fields(add_choices); }, fault);
  MakeUnitsReadable(&words);
  std::vector<std::string> fields;
  for (const auto& [name, text] : words) {
    fields.push_back(text.find('|') == text.npos ? name : name + "=" + text);
  }
  return fields;
}

std::string ToText(const Scenario& scenario) {
  // Whoever adds a part to these must write it here.
  const auto& [seed, config, plan, operations, workloads, steps,
               disabled_rules] = scenario;
  const auto& [faults, heal_at_us, lingering] = plan;
  // Only the form of release 1.5 may have lines that cannot run as written.
  const auto time = [units = RunsAsWritten(scenario)](int64_t us) {
    return units ? TimeText(us) : std::to_string(us);
  };
  std::string text = "seed " + std::to_string(seed) + "\n";
  std::vector<Word> fields = WordsOf(config);
  // Without a length, ParseScenario would wait for the `then` faults to end.
  if (!lingering.empty() && config.length_us == WorldConfig().length_us) {
    fields.push_back({"length_us", std::to_string(config.length_us)});
  }
  const std::string words = ReadableText(std::move(fields));
  if (!words.empty()) text += "config " + words + "\n";
  for (const std::string& rule : disabled_rules) {
    text += "disable " + rule + "\n";
  }
  for (const TimedFault& one : faults) {
    text += one.wait.has_value() ? TriggerText(one) : "at " + time(one.at_us);
    text += " " + ToText(one.fault, config.nodes) + "\n";
  }
  text += "heal " + time(heal_at_us) + "\n";
  for (const Fault& fault : lingering) {
    text += "then " + ToText(fault, config.nodes) + "\n";
  }
  for (const TimedOperation& one : operations) {
    text += "op " + time(one.at_us) + " " + ToText(one) + "\n";
  }
  return text + WorkloadsText(workloads, steps);
}

std::string ToText(const ScenarioFile& file) {
  std::string text = ToText(file.scenario);
  for (const RandomFaults& random : file.random) text += ToText(random) + "\n";
  for (const Expectation& outcome : file.outcomes) {
    text += "expect " + ToText(outcome) + "\n";
  }
  if (file.expect.has_value()) {
    text += "expect " + ToString(*file.expect) + "\n";
  }
  return text;
}

// ------------------------------------------------------------------ reading

namespace {

// One line: bare words first, then fields.
class Line {
 public:
  explicit Line(std::vector<Word> words) : words_(std::move(words)) {}

  // The next bare word, else an error that says what should be there.
  absl::StatusOr<std::string> Bare(std::string_view what) {
    if (next_ == words_.size() || !words_[next_].name.empty()) {
      return absl::InvalidArgumentError("expected " + std::string(what));
    }
    return words_[next_++].text;
  }
  template <typename T>
  absl::Status Number(std::string_view what, T* value) {
    const absl::StatusOr<std::string> text = Bare(what);
    if (!text.ok()) return text.status();
    if (field_text_internal::ReadWord(*text, value)) return absl::OkStatus();
    return absl::InvalidArgumentError(std::string(what) + " is " +
                                      field_text_internal::Wants<T>() +
                                      ", not \"" + *text + "\"");
  }
  absl::Status Time(int64_t* us) {
    const absl::StatusOr<std::string> text = Bare(kTimeForms);
    if (!text.ok()) return text.status();
    if (!ReadTime(*text, us)) {
      return absl::InvalidArgumentError("\"" + *text + "\" is not " +
                                        kTimeForms);
    }
    int64_t ignored = 0;
    const std::string next = next_ < words_.size() && words_[next_].name.empty()
                                 ? words_[next_].text
                                 : "";
    if (!HasTimeUnit(next) || !ReadTime(*text + next, &ignored)) return {};
    return absl::InvalidArgumentError("write " + *text + next +
                                      " without a space");
  }
  // The words that stand before the next bare one.
  std::vector<Word> TakeFields() {
    std::vector<Word> fields;
    while (next_ < words_.size() && !words_[next_].name.empty()) {
      fields.push_back(words_[next_++]);
    }
    return fields;
  }
  // Everything that is left.
  std::vector<Word> Rest() const {
    return {words_.begin() + static_cast<ptrdiff_t>(next_), words_.end()};
  }
  absl::Status End() const { return FieldReader(Rest()).Finish(); }

 private:
  std::vector<Word> words_;
  size_t next_ = 0;
};

// "Crash victim=leader ...", the rest of the line.
absl::Status ReadFault(Line* line, const Reading& reading, Fault* fault) {
  absl::StatusOr<std::string> name = line->Bare("the name of a fault");
  if (!name.ok()) return name.status();
  const std::string written = *name;
  std::vector<Word> fields = line->Rest();
  absl::Status status = ExpandFaultName(&*name, &fields);
  status.Update(SetByName(*name, "fault", fault));
  const std::vector<Word> known = AllFields(*fault);
  status.Update(
      ExpandFaultFields(known, reading.file.scenario.config.nodes, &fields));
  status.Update(ExpandPercentages(reading.has_units, &fields));
  FieldReader reader(fields);
  std::visit([&reader](auto& one) { reader.Read(&one); }, *fault);
  status.Update(reader.Finish());
  if (!status.ok() || !reading.has_units) return status;
  for (const Word& field : known) {
    const std::string brief = field.name.substr(0, field.name.rfind("_us"));
    if (brief == "first" && std::holds_alternative<Topology>(*fault)) continue;
    const auto sets_it = [&](const Word& word) {
      return word.name == field.name || word.name == brief ||
             (word.name == "with" && brief == "side");
    };
    if (IsEssentialField(field.name) && std::ranges::none_of(fields, sets_it)) {
      return absl::InvalidArgumentError(written + " needs the field `" + brief +
                                        "`");
    }
  }
  return status;
}

absl::Status ReadWaitingFault(std::vector<Word> words, Reading* reading) {
  std::vector<TimedFault>& faults = reading->file.scenario.plan.faults;
  TimedFault timed;
  absl::Status status =
      ReadWait(&words, faults.empty() ? nullptr : &faults.back(), &timed);
  Line line(std::move(words));
  if (status.ok()) status = ReadFault(&line, *reading, &timed.fault);
  faults.push_back(std::move(timed));
  return status;
}

absl::Status ReadOperation(Line* line, TimedOperation* operation) {
  std::vector<Word> fields = line->TakeFields();
  const absl::StatusOr<std::string> name =
      line->Bare("the name of an operation");
  if (!name.ok()) return name.status();
  const absl::Status set = SetByName(*name, "operation", &operation->body);
  if (!set.ok()) return set;
  for (Word& word : line->Rest()) fields.push_back(std::move(word));
  FieldReader reader(std::move(fields));
  OperationHead head;
  reader.Read(&head);
  VisitInnermost(operation->body, [&reader](auto& one) { reader.Read(&one); });
  operation->client = head.client;
  operation->compare = head.compare;
  operation->own = head.own;
  operation->max_age_us = head.max_age_us;
  operation->result = head.result;
  return reader.Finish();
}

absl::Status ReadExpectation(Line* line, Reading* reading) {
  constexpr char kKinds[] =
      "ok, seen, never, write_gap<=TIME, or a kind (safety, liveness, "
      "linearizability, crash)";
  ScenarioFile* file = &reading->file;
  if (const std::string text = JoinWords(line->Rest()); IsExpectation(text)) {
    const absl::StatusOr<Expectation> parsed = ParseExpectation(text);
    if (!parsed.ok()) return parsed.status();
    file->outcomes.push_back(*parsed);
    if (parsed->is_gap() || !reading->check_condition) return absl::OkStatus();
    return reading->check_condition(*parsed, file->scenario.config);
  }
  const absl::StatusOr<std::string> kind = line->Bare(kKinds);
  if (!kind.ok()) return kind.status();
  if (file->expect.has_value()) {
    return absl::InvalidArgumentError("a scenario ends in one way only");
  }
  file->expect.emplace();
  if (*kind == "ok") return line->End();
  const absl::StatusOr<std::string> checker =
      line->Bare(std::string(kKinds) + " and the name of a rule");
  if (!checker.ok()) return checker.status();
  if (*kind != "crash") {  // A crash is named after its place in the source.
    if (*kind != "safety" && *kind != "liveness" &&
        *kind != "linearizability" && *kind != "non-determinism") {
      return absl::InvalidArgumentError(std::string("expected ") + kKinds);
    }
    if (FindRule(*checker) == nullptr) {
      return absl::InvalidArgumentError("there is no rule \"" + *checker +
                                        "\"; see simulate --list_rules");
    }
  }
  file->expect = {*kind, *checker};
  return line->End();
}

absl::Status ReadDisabledRule(Line* line, Scenario* scenario) {
  const absl::StatusOr<std::string> rule = line->Bare("the name of a rule");
  if (!rule.ok()) return rule.status();
  scenario->disabled_rules.push_back(*rule);
  const std::string why = WhyNotDisabled(*rule);
  return why.empty() ? line->End() : absl::InvalidArgumentError(why);
}

}  // namespace

absl::Status ReadStatement(const std::vector<Word>& words, Reading* reading) {
  Line line(words);
  std::optional<NamesLine>* names = &reading->names;
  Scenario& scenario = reading->file.scenario;
  FaultPlan& plan = scenario.plan;
  const std::string verb = line.Bare("seed, config, at, ...").value_or("");
  absl::Status status;
  if (verb == "seed") {
    status = line.Number("a seed", &scenario.seed);
    return status.ok() ? line.End() : status;
  }
  if (verb == "config") {
    std::vector<Word> fields = line.Rest();
    status = ExpandPercentages(reading->has_units, &fields);
    if (!status.ok()) return status;
    const std::optional<raft::Release> implied = RemoveFormerLimits(&fields);
    reading->names_releases |=
        std::ranges::count(fields, "releases", &Word::name) > 0;
    if (implied.has_value() && !reading->names_releases) {
      std::vector<raft::Release>& oldest = scenario.config.releases;
      if (oldest.empty() || *implied < oldest[0]) oldest = {*implied};
    }
    FieldReader reader(std::move(fields));
    reader.Read(&scenario.config);
    return reader.Finish();
  }
  if (verb == "at") {
    plan.faults.emplace_back();
    status = line.Time(&plan.faults.back().at_us);
    return status.ok() ? ReadFault(&line, *reading, &plan.faults.back().fault)
                       : status;
  }
  if (verb == "when" || verb == "and") return ReadWaitingFault(words, reading);
  if (verb == "random") {
    return ReadRandomFaults(line.Rest(), &reading->file.random.emplace_back());
  }
  if (verb == "heal") {
    status = line.Time(&plan.heal_at_us);
    return status.ok() ? line.End() : status;
  }
  if (verb == "then") {
    return ReadFault(&line, *reading, &plan.lingering.emplace_back());
  }
  if (verb == "op") {
    scenario.operations.emplace_back();
    status = line.Time(&scenario.operations.back().at_us);
    return status.ok() ? ReadOperation(&line, &scenario.operations.back())
                       : status;
  }
  if (verb == "names") {
    FieldReader reader(line.Rest());
    reader.Read(names->has_value() ? &**names : &names->emplace());
    return reader.Finish();
  }
  if (verb == "workload") return ReadWorkload(line.Rest(), &scenario);
  if (verb == "steps") return ReadSteps(line.Rest(), &scenario.steps);
  if (verb == "disable") return ReadDisabledRule(&line, &scenario);
  if (verb == "expect") return ReadExpectation(&line, reading);
  return absl::InvalidArgumentError(
      "a line begins with seed, config, at, when, and, random, heal, then, op, "
      "workload, steps, "
      "disable or expect, not " +
      Quoted(JoinWords({words.front()})));
}

void SortByTime(Scenario* scenario) {
  const auto earlier = [](const auto& a, const auto& b) {
    return a.at_us < b.at_us;
  };
  std::vector<TimedFault>& faults = scenario->plan.faults;
  // A chain stays together, and survives the removal of its first fault.
  if (!faults.empty() && faults[0].follows()) {
    faults[0].wait->follows = false;
    if (faults[0].wait->condition.empty()) faults[0].wait.reset();
  }
  for (size_t i = 1; i < faults.size(); ++i) {
    if (faults[i].follows()) faults[i].at_us = faults[i - 1].at_us;
  }
  std::stable_sort(faults.begin(), faults.end(), earlier);
  std::vector<TimedOperation>& operations = scenario->operations;
  std::stable_sort(operations.begin(), operations.end(), earlier);
}

}  // namespace raregistry::sim

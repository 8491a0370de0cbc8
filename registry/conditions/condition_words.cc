#include "registry/conditions/condition_words.h"

#include <algorithm>
#include <array>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "registry/protocol/command.h"
#include "registry/text/parse.h"

namespace raregistry::registry {
namespace {

using Compare = ConditionPart::Compare;
using Takes = ConditionWord::Takes;
constexpr auto kEventWord = ConditionWord::Kind::kEvent;
constexpr auto kStateWord = ConditionWord::Kind::kState;

template <typename Enum, Enum kFirst, Enum kLast>
std::vector<std::string> EnumNames() {
  std::vector<std::string> names;
  for (int i = static_cast<int>(kFirst); i <= static_cast<int>(kLast); ++i) {
    names.emplace_back(ToString(static_cast<Enum>(i)));
  }
  return names;
}

template <bool StepFacts::*kFlag>
bool IsInState(const ConditionPart& /*part*/, const StepFacts& facts) {
  return facts.*kFlag;
}

template <bool StepFacts::Events::*kFlag>
bool HasHappened(const ConditionPart& /*part*/, const StepFacts& facts) {
  return facts.events.*kFlag;
}

template <auto kNumber>
bool HasNumber(const ConditionPart& part, const StepFacts& facts) {
  return part.Admits((facts.*kNumber).value());
}

template <uint64_t StepFacts::Events::*kBits, int kFirst = 0>
bool HasBit(const ConditionPart& part, const StepFacts& facts) {
  return (facts.events.*kBits >> (part.number + kFirst) & 1) != 0;
}

bool IsThatMember(const ConditionPart& part, const StepFacts& facts) {
  return part.member.incarnation == 0 ? facts.member.slot == part.member.slot
                                      : facts.member == part.member;
}

bool AppliesEntry(const ConditionPart& part, const StepFacts& facts) {
  const uint64_t last = facts.applied.value();
  const uint64_t first = last + 1 - facts.events.applied;
  return first <= last &&
         (part.Admits(first) || part.Admits(last) ||
          part.Admits(std::clamp<uint64_t>(part.number, first, last)));
}

constexpr auto kStepWords = std::to_array<ConditionWord>({
    {"member", Takes::kText, kStateWord,
     "the turn belongs to this member: member=n2", IsThatMember},
    {"role", Takes::kText, kStateWord,
     "the member is a leader, follower, candidate or pre-candidate: "
     "role=leader",
     [](const ConditionPart& part, const StepFacts& facts) {
       return static_cast<int>(facts.role) == part.number;
     },
     EnumNames<raft::Role, raft::Role::kFollower, raft::Role::kLeader>},
    {"term", Takes::kNumber, kStateWord, "the member's term: term>=2",
     HasNumber<&StepFacts::term>},
    {"commit", Takes::kNumber, kStateWord,
     "the member's commit index: commit>=100", HasNumber<&StepFacts::commit>},
    {"applied", Takes::kNumber, kStateWord,
     "the member's applied index: applied<=100",
     HasNumber<&StepFacts::applied>},
    {"voters", Takes::kNumber, kStateWord,
     "the number of voters in the member's newest membership: voters=4",
     [](const ConditionPart& part, const StepFacts& facts) {
       return facts.voters > 0 && part.Admits(facts.voters);
     }},
    {"joint", Takes::kNothing, kStateWord,
     "that membership is a joint one, with old and new voters",
     IsInState<&StepFacts::joint>},
    {"transferring", Takes::kNothing, kStateWord,
     "the member is handing over its leadership",
     IsInState<&StepFacts::transferring>},
    {"snapshotting", Takes::kNothing, kStateWord,
     "the member is writing a snapshot of its own state",
     IsInState<&StepFacts::snapshotting>},
    {"installing", Takes::kNothing, kStateWord,
     "the member has begun to receive a snapshot, and still lacks that state",
     IsInState<&StepFacts::installing>},
    {"down", Takes::kNothing, kStateWord,
     "the member's process has ended; only member= may accompany this word",
     IsInState<&StepFacts::down>},
    {"started", Takes::kNothing, kEventWord,
     "this is the first turn of the member's process",
     HasHappened<&StepFacts::Events::started>},
    {"election", Takes::kNothing, kEventWord,
     "the member starts a new term as a candidate; a pre-vote does not count",
     HasHappened<&StepFacts::Events::election>},
    {"installed", Takes::kNothing, kEventWord,
     "the member installs a snapshot that it has received",
     HasBit<&StepFacts::Events::probes,
            static_cast<int>(raft::ProbeId::kSnapshotInstalled)>},
    {"entry", Takes::kNumber, kEventWord,
     "the member applies this entry: entry=15", AppliesEntry},
    {"records", Takes::kNumber, kEventWord,
     "the member begins one write of so many log entries: records>=2",
     [](const ConditionPart& part, const StepFacts& facts) {
       return facts.events.records > 0 && part.Admits(facts.events.records);
     }},
    {"sent", Takes::kText, kEventWord,
     "the member sends a Raft message of this type: sent=VoteReply",
     HasBit<&StepFacts::Events::sent>, AlternativeNames<raft::Message>},
    {"received", Takes::kText, kEventWord,
     "the member receives a Raft message of this type: received=TimeoutNow",
     HasBit<&StepFacts::Events::received>, AlternativeNames<raft::Message>},
    {"request", Takes::kText, kEventWord,
     "a client sends the member this command: request=Claim",
     HasBit<&StepFacts::Events::requests>, AlternativeNames<Operation>},
    {"probe", Takes::kText, kEventWord,
     "a rare event of ProbeId in raft/io/raft_io.h: probe=truncated-suffix",
     HasBit<&StepFacts::Events::probes, 1>,
     EnumNames<raft::ProbeId, raft::ProbeId::kTruncatedSuffix,
               raft::kLastProbeId>},
    {"sync_failed", Takes::kNothing, kEventWord,
     "the Raft log cannot be written, because the disk is full",
     HasHappened<&StepFacts::Events::sync_failed>},
});

std::string Suggestion(std::string_view word,
                       const std::vector<std::string>& known) {
  const std::optional<std::string> closest = Closest(word, known);
  return closest.has_value() ? " (did you mean " + *closest + "?)" : "";
}

absl::Status ReadConditionText(ConditionPart* part) {
  if (part->compare != Compare::kIs) {
    return absl::InvalidArgumentError(
        absl::StrCat(part->word, " needs `=`: ", part->definition->help));
  }
  if (part->word == "member") {
    if (part->value == "leader" || part->value.starts_with("follower")) {
      return absl::InvalidArgumentError(
          "member needs a node such as n2; for a role, write role=leader");
    }
    const absl::StatusOr<raft::NodeId> member = ParseNode(part->value);
    part->member = member.value_or(raft::NodeId());
    if (part->value.find('.') == std::string::npos) {
      part->member.incarnation = 0;
    }
    return member.status();
  }
  if (part->definition->choices == nullptr) {
    return absl::OkStatus();
  }
  const std::vector<std::string> known = part->definition->choices();
  part->number = std::ranges::find(known, part->value) - known.begin();
  return part->number < std::ssize(known)
             ? absl::OkStatus()
             : absl::InvalidArgumentError(absl::StrCat(
                   part->word, " is one of ", absl::StrJoin(known, ", "),
                   Suggestion(part->value, known)));
}

absl::Status ReadConditionValue(ConditionPart* part) {
  const Takes takes = part->definition->takes;
  if (takes == Takes::kNothing) {
    return part->value.empty()
               ? absl::OkStatus()
               : absl::InvalidArgumentError(part->word + " takes no value");
  }
  if (part->value.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat(part->word, " needs a value: ", part->definition->help));
  }
  if (takes == Takes::kText) {
    return ReadConditionText(part);
  }
  if (takes == Takes::kTime) {
    const absl::StatusOr<raft::Duration> time = ParseDuration(part->value);
    part->number = time.value_or(raft::Duration()).value();
    if (part->compare == Compare::kIs) {
      part->compare = Compare::kAtLeast;
    }
    return time.status();
  }
  if (part->value.ends_with(":")) {  // as --only writes a session
    part->value.pop_back();
  }
  const absl::StatusOr<int64_t> number = ParseInteger(part->value);
  part->number = number.value_or(0);
  return number.status();
}

absl::StatusOr<ConditionPart> ParseConditionPart(
    const std::string& text, std::span<const ConditionWord> more) {
  const size_t end = std::min(text.find_first_of("<>="), text.size());
  ConditionPart part{.word = text.substr(0, end)};
  const std::string rest = text.substr(end);
  if (rest.starts_with('>') || rest.starts_with('<')) {
    part.compare = rest[0] == '>' ? Compare::kAtLeast : Compare::kAtMost;
  }
  const bool inclusive = rest.starts_with(">=") || rest.starts_with("<=");
  part.exclusive = part.compare != Compare::kIs && !inclusive;
  part.value = rest.substr(std::min<size_t>(rest.size(), inclusive ? 2 : 1));
  std::vector<std::string> names;
  for (const std::span<const ConditionWord> words : {StepWords(), more}) {
    for (const ConditionWord& word : words) {
      if (names.emplace_back(word.name) == part.word) {
        part.definition = &word;
      }
    }
  }
  if (part.definition == nullptr) {
    return absl::NotFoundError(absl::StrCat("'", part.word, "' is no condition",
                                            Suggestion(part.word, names)));
  }
  const absl::Status status = ReadConditionValue(&part);
  if (!status.ok()) {
    return status;
  }
  return part;
}

bool HasWord(std::span<const ConditionPart> parts, std::string_view word) {
  return std::ranges::count(parts, word, &ConditionPart::word) > 0;
}

// Whether `upper` allows only negative numbers, or another part demands a
// higher number than it allows.
bool IsContradicted(const ConditionPart& upper,
                    std::span<const ConditionPart> parts) {
  if (upper.compare == Compare::kAtLeast ||
      upper.definition->takes == Takes::kText) {
    return false;
  }
  if (upper.number < (upper.exclusive ? 1 : 0)) {
    return true;
  }
  return upper.word != "entry" &&
         std::ranges::any_of(parts, [&upper](const ConditionPart& lower) {
           return lower.word == upper.word &&
                  lower.compare != Compare::kAtMost &&
                  (lower.number > upper.number ||
                   (lower.number == upper.number &&
                    (lower.exclusive || upper.exclusive)) ||
                   (lower.exclusive && upper.exclusive &&
                    lower.number == upper.number - 1));
         });
}

}  // namespace

bool ConditionPart::Admits(uint64_t actual) const {
  if (number < 0) {
    return compare == Compare::kAtLeast;
  }
  const auto wanted = static_cast<uint64_t>(number);
  if (actual == wanted) {
    return !exclusive;
  }
  return compare == (actual > wanted ? Compare::kAtLeast : Compare::kAtMost);
}

std::span<const ConditionWord> StepWords() { return kStepWords; }

absl::StatusOr<std::vector<ConditionPart>> ParseCondition(
    std::string_view text, std::span<const ConditionWord> more) {
  std::vector<ConditionPart> parts;
  for (size_t at = text.find_first_not_of(' '); at != std::string_view::npos;
       at = text.find_first_not_of(' ', text.find(' ', at))) {
    const std::string word(text.substr(at, text.find(' ', at) - at));
    absl::StatusOr<ConditionPart> part = ParseConditionPart(word, more);
    if (!part.ok()) {
      return part.status();
    }
    parts.push_back(*std::move(part));
  }
  for (const ConditionPart& part : parts) {
    if (part.word != "down" && part.word != "member" &&
        HasWord(parts, "down")) {
      return absl::InvalidArgumentError(
          "only `member` may accompany `down`, not `" + part.word + "`");
    }
  }
  return parts;
}

bool MeetsCondition(const StepFacts& facts,
                    std::span<const ConditionPart> parts) {
  return (!facts.down || HasWord(parts, "down")) &&
         std::ranges::all_of(parts, [&facts](const ConditionPart& part) {
           return part.definition->holds == nullptr ||
                  part.definition->holds(part, facts);
         });
}

std::string WhyNeverMet(std::span<const ConditionPart> parts, uint32_t nodes) {
  for (const ConditionPart& part : parts) {
    if (part.word == "role" && part.value != "candidate" &&
        HasWord(parts, "election")) {
      return "in an `election`, a member is still a candidate; write "
             "role=leader term>=N instead";
    }
    if (IsContradicted(part, parts)) {
      return "no " + part.word + " meets all its bounds";
    }
    if (part.member.slot > nodes) {
      return absl::StrCat("there is no ", part.value, " in a cluster of ",
                          nodes);
    }
    if ((part.word == "member" || part.word == "role") &&
        std::ranges::count(parts, part.word, &ConditionPart::word) > 1) {
      return "a condition has only one " + part.word +
             "; write a line for each";
    }
  }
  return "";
}

}  // namespace raregistry::registry

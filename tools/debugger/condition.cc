#include "tools/debugger/condition.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <limits>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "tools/common/args.h"

namespace raregistry::tools {
namespace {

enum class Takes : uint8_t { kNothing, kText, kNumber, kTime };
struct Word {
  const char* name;
  Takes takes;
  const char* help;
};
constexpr std::array<Word, 19> kWords = {{
    {"member", Takes::kText, "the turn belongs to this member: member=n2"},
    {"role", Takes::kText,
     "the member is a leader, follower, candidate or pre-candidate: "
     "role=leader"},
    {"term", Takes::kNumber, "the member's term: term>=2"},
    {"commit", Takes::kNumber, "the member's commit index: commit>=100"},
    {"applied", Takes::kNumber, "the member's applied index: applied<=100"},
    {"voters", Takes::kNumber,
     "the number of voters in the member's newest membership: voters=4"},
    {"election", Takes::kNothing,
     "the member starts a new term as a candidate; a pre-vote does not count"},
    {"installed", Takes::kNothing,
     "the member installs a snapshot that it has received"},
    {"entry", Takes::kNumber, "the member applies this entry: entry=15"},
    {"key", Takes::kText, "the turn involves this name: key=services/db"},
    {"session", Takes::kNumber,
     "this session sends a request (reads have no session): session=17"},
    {"answer", Takes::kText,
     "a call that matches key= and session= gets this result: answer=ok"},
    {"disk", Takes::kTime, "a disk write took this long: disk>=100ms"},
    {"paused", Takes::kTime,
     "the member did not run for this long: paused>=500ms"},
    {"sync_failed", Takes::kNothing,
     "the Raft log cannot be written, because the disk is full"},
    {"no_majority", Takes::kNothing,
     "no majority of the members is connected, or elections have failed for "
     "1 s"},
    {"undelivered", Takes::kNothing,
     "the member sends a message that is known to be lost"},
    {"gone", Takes::kNothing,
     "a name is released; key= chooses the name, and session= its holder"},
    {"differs", Takes::kNothing, "the turn differs from the recording"},
}};

const Word* Find(std::string_view name) {
  const auto found = std::ranges::find_if(
      kWords, [&](const Word& word) { return word.name == name; });
  return found == kWords.end() ? nullptr : &*found;
}

// Words that are one of a few: what cannot be is no condition that never holds.
absl::Status CheckValue(const std::string& word, const std::string& value) {
  std::vector<std::string> known;
  if (word == "role") {
    for (const raft::Role role :
         {raft::Role::kFollower, raft::Role::kPreCandidate,
          raft::Role::kCandidate, raft::Role::kLeader}) {
      known.emplace_back(ToString(role));
    }
  } else if (word == "answer") {
    for (int error = 0; error <= static_cast<int>(registry::Error::kConflict);
         ++error) {
      known.emplace_back(ToString(static_cast<registry::Error>(error)));
    }
  } else if (word == "member") {
    if (value == "leader" || value.starts_with("follower")) {
      return absl::InvalidArgumentError(
          "member needs a node such as n2; for a role, write role=leader");
    }
    return ParseNode(value).status();
  }
  if (known.empty() || std::ranges::find(known, value) != known.end()) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      word, " is one of ", absl::StrJoin(known, ", "), Hint("", value, known)));
}

std::string Full(const NameChange& name) {
  return absl::StrCat(name.registry, "/", name.change.key);
}

}  // namespace

std::string Condition::Help() {
  std::string help;
  for (const Word& word : kWords) {
    absl::StrAppend(&help, "  ", word.name,
                    std::string(14 - std::strlen(word.name), ' '), word.help,
                    "\n");
  }
  return help;
}

absl::StatusOr<Condition> Condition::Parse(std::string_view text) {
  Condition condition;
  condition.text_ = std::string(text);
  const std::vector<std::string> words =
      absl::StrSplit(std::string(text), ' ', absl::SkipEmpty());
  for (const std::string& word : words) {
    const size_t end = word.find_first_of("<>=");
    Part part{.word = word.substr(0, end)};
    std::string rest = end == std::string::npos ? "" : word.substr(end);
    if (rest.starts_with('>')) part.compare = Compare::kAtLeast;
    if (rest.starts_with('<')) part.compare = Compare::kAtMost;
    const bool inclusive = rest.starts_with(">=") || rest.starts_with("<=");
    part.exclusive = part.compare != Compare::kIs && !inclusive;
    part.value = rest.substr(std::min<size_t>(rest.size(), inclusive ? 2 : 1));
    const Word* known = Find(part.word);
    if (known == nullptr) {
      std::vector<std::string> names;
      for (const Word& each : kWords) names.emplace_back(each.name);
      return absl::InvalidArgumentError(absl::StrCat(
          "'", part.word, "' is no condition", Hint("", part.word, names)));
    }
    if ((known->takes == Takes::kNothing) != part.value.empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat(part.word,
                       known->takes == Takes::kNothing ? " takes no value"
                                                       : " needs a value: ",
                       known->takes == Takes::kNothing ? "" : known->help));
    }
    const absl::Status value = CheckValue(part.word, part.value);
    if (!value.ok()) return value;
    if (known->takes == Takes::kNumber) {
      // A session as --only has it.
      if (part.value.ends_with(":")) part.value.pop_back();
      const absl::StatusOr<int64_t> number = ParseInteger(part.value);
      if (!number.ok()) return number.status();
      part.number = *number;
    }
    if (known->takes == Takes::kText && rest[0] != '=') {
      return absl::InvalidArgumentError(
          absl::StrCat(part.word, " needs `=`: ", known->help));
    }
    if (known->takes == Takes::kTime) {
      const absl::StatusOr<raft::Duration> time = ParseDuration(part.value);
      if (!time.ok()) return time.status();
      part.number = time->value();
      if (part.compare == Compare::kIs) part.compare = Compare::kAtLeast;
    }
    condition.parts_.push_back(std::move(part));
  }
  if (condition.parts_.empty()) {
    return absl::InvalidArgumentError("a condition is needed; it may have\n" +
                                      Help());
  }
  return condition;
}

std::string_view Condition::key() const {
  const auto found = std::ranges::find(parts_, "key", &Part::word);
  return found == parts_.end() ? std::string_view() : found->value;
}

std::optional<int64_t> Condition::session() const {
  for (const Part& part : parts_) {
    if (part.word == "session" && part.compare == Compare::kIs &&
        parts_.size() > 1) {
      return part.number;
    }
  }
  return std::nullopt;
}

bool Condition::IsState() const {
  return std::ranges::all_of(parts_, [](const Part& part) {
    constexpr std::string_view kStates[] = {
        "member", "role", "term", "commit", "applied", "voters", "no_majority"};
    return std::ranges::count(kStates, part.word) > 0;
  });
}

// Whether `upper` allows only negative numbers, or another part demands a
// higher number than it allows.
bool Condition::Contradicts(const Part& upper) const {
  if (upper.compare == Compare::kAtLeast) return false;
  if (upper.number < (upper.exclusive ? 1 : 0)) return true;
  if (upper.word == "entry") return false;
  return std::ranges::any_of(parts_, [&upper](const Part& lower) {
    return lower.word == upper.word && lower.compare != Compare::kAtMost &&
           static_cast<double>(lower.number) + lower.exclusive >
               static_cast<double>(upper.number) - upper.exclusive;
  });
}

std::string Condition::WhyNeverSimulated(uint32_t nodes) const {
  std::set<std::string> equalities;
  for (const Part& part : parts_) {
    if (part.word == "differs") return "only a recording can differ";
    if (part.word == "no_majority") {
      return "no_majority misses some outages, so it cannot prove that there "
             "was none; use `expect write_gap<=TIME`";
    }
    if (part.word == "role" && part.value != "candidate" && Has("election")) {
      return "in an `election`, a member is still a candidate; write "
             "role=leader term>=N instead";
    }
    if (Contradicts(part)) return "no " + part.word + " meets all its bounds";
    if (part.word == "member" && ParseNode(part.value)->slot > nodes) {
      return absl::StrCat("there is no ", part.value, " in a cluster of ",
                          nodes);
    }
    if (part.word == "key" && part.value.find('/') == std::string::npos) {
      return "a key begins with its registry, as in key=unique/" + part.value;
    }
    const bool single = part.word == "member" || part.word == "role" ||
                        part.word == "answer" ||
                        (part.word == "key" &&
                         (Has("answer") || Has("gone") || Has("session")));
    if (single && !equalities.insert(part.word).second) {
      return absl::StrCat("a condition has only one ", part.word,
                          "; write a line for each");
    }
  }
  return "";
}

bool Condition::Holds(const Turn& turn, bool no_majority) const {
  return std::ranges::all_of(
      parts_, [&](const Part& part) { return Holds(part, turn, no_majority); });
}

bool Condition::Has(std::string_view word) const {
  return std::ranges::count(parts_, word, &Part::word) > 0;
}

bool Condition::Part::Admits(uint64_t actual) const {
  if (number < 0) return compare == Compare::kAtLeast;
  const auto wanted = static_cast<uint64_t>(number);
  if (actual == wanted) return !exclusive;
  return compare == (actual > wanted ? Compare::kAtLeast : Compare::kAtMost);
}

bool Condition::Matches(const Span& call) const {
  return std::ranges::all_of(parts_, [&](const Part& part) {
    if (part.word == "answer") return ToString(call.error) == part.value;
    if (Has("gone")) return true;
    if (part.word == "key") {
      return std::ranges::count(call.keys, part.value) > 0;
    }
    return part.word != "session" ||
           (call.session.has_value() && part.Admits(call.session->value()));
  });
}

bool Condition::Matches(const NameChange& name) const {
  return name.gone() && std::ranges::all_of(parts_, [&](const Part& part) {
           if (part.word == "key") return Full(name) == part.value;
           return part.word != "session" ||
                  part.Admits(name.change.registration.pid.session.value());
         });
}

bool Condition::HoldsNumber(const Part& part, const Turn& turn) const {
  const auto compare = std::bind_front(&Part::Admits, &part);
  if (part.word == "term") return compare(turn.after.term.value());
  if (part.word == "commit") return compare(turn.after.commit.value());
  if (part.word == "applied") return compare(turn.after.applied.value());
  if (part.word == "voters") {
    return !turn.voters.empty() && compare(turn.voters.size());
  }
  if (part.word == "disk") {
    return turn.disk_took > raft::Duration(0) &&
           compare(static_cast<uint64_t>(turn.disk_took.value()));
  }
  if (part.word == "paused") {
    return turn.paused.length > raft::Duration(0) &&
           compare(static_cast<uint64_t>(turn.paused.length.value()));
  }
  // The only other word with a number is `entry`.
  const uint64_t first = turn.before.applied.value() + 1;
  const uint64_t last = turn.after.applied.value();
  return first <= last &&
         (compare(first) || compare(last) ||
          compare(std::clamp<uint64_t>(part.number, first, last)));
}

bool Condition::Holds(const Part& part, const Turn& turn,
                      bool no_majority) const {
  if (part.word == "member") {
    // Without an incarnation, it also means the member's replacements.
    const raft::NodeId member = *ParseNode(part.value);
    return part.value.find('.') == std::string::npos
               ? turn.place.member.slot == member.slot
               : turn.place.member == member;
  }
  if (part.word == "election") {
    return turn.after.role == raft::Role::kCandidate &&
           turn.after.term > turn.before.term;
  }
  if (part.word == "installed") {
    return std::ranges::count(turn.probes, raft::ProbeId::kSnapshotInstalled) >
           0;
  }
  if (part.word == "role") return ToString(turn.after.role) == part.value;
  if (part.word == "key") {
    return std::ranges::find(turn.keys, part.value) != turn.keys.end() ||
           std::ranges::find(turn.names, part.value, Full) != turn.names.end();
  }
  const auto matches = [this](const auto& one) { return Matches(one); };
  if (part.word == "gone") return std::ranges::any_of(turn.names, matches);
  if (part.word == "answer") return std::ranges::any_of(turn.calls, matches);
  if (part.word == "session") {
    return Has("gone") || Has("answer") ||
           std::ranges::any_of(turn.new_calls, matches);
  }
  if (part.word == "sync_failed") return turn.disk_failed;
  if (part.word == "no_majority") return no_majority;
  if (part.word == "undelivered") {
    return std::ranges::any_of(turn.out, &Item::lost);
  }
  if (part.word == "differs") return !turn.differs.empty();
  return HoldsNumber(part, turn);
}

absl::StatusOr<RunPosition> RunPosition::Parse(std::string_view typed) {
  const std::string text(typed);
  RunPosition position;
  if (text == "begin" || text.empty()) return position;
  if (text == "end") return End();
  if (const auto since = ParseDuration(text); since.ok()) return After(*since);
  const size_t colon = std::min(text.find(':'), text.size() - 1);
  const absl::StatusOr<raft::NodeId> member = ParseNode(text.substr(0, colon));
  const absl::StatusOr<int64_t> step = ParseInteger(text.substr(colon + 1));
  if (member.ok() && step.ok() && *step > 0) {
    position.place_ = Place{*member, static_cast<uint64_t>(*step)};
    return position;
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "'", text, "' is no place; these are: n2:1597, 7.44s, begin, end"));
}

RunPosition RunPosition::End() {
  return After(raft::Duration(std::numeric_limits<int64_t>::max()));
}

RunPosition RunPosition::After(raft::Duration since_begin) {
  RunPosition position;
  position.since_ = since_begin;
  return position;
}

bool RunPosition::Reached(const Turn& turn, raft::Time begin) const {
  if (!place_.has_value()) return turn.at - begin >= since_;
  return turn.place.member == place_->member &&
         turn.place.step + turn.steps > place_->step;
}

absl::StatusOr<TurnFilter> TurnFilter::Parse(
    const std::vector<std::string>& words) {
  TurnFilter only;
  only.words_ = words;
  for (const std::string& word : words) {
    const absl::StatusOr<int64_t> session = ParseInteger(
        word.ends_with(":") ? word.substr(0, word.size() - 1) : word);
    if (session.ok() && *session > 0) {
      only.sessions_.emplace_back(static_cast<uint64_t>(*session));
    } else if (word.find('/') != std::string::npos) {
      only.names_.emplace_back(word);
    } else {
      const absl::StatusOr<raft::NodeId> member = ParseNode(word);
      if (!member.ok()) {
        return absl::InvalidArgumentError(absl::StrCat(
            "'", word,
            "' is no member (n2), name (services/db) or session (17:)"));
      }
      only.members_.push_back(*member);
    }
  }
  return only;
}

bool TurnFilter::Shows(const Turn& turn) const {
  const auto has = [](const auto& list, const auto& what) {
    return std::ranges::find(list, what) != list.end();
  };
  if (!members_.empty() && !has(members_, turn.place.member)) return false;
  if (names_.empty() && sessions_.empty()) return true;
  return std::ranges::any_of(
             turn.keys, [&](const auto& key) { return has(names_, key); }) ||
         std::ranges::any_of(
             turn.names,
             [&](const auto& name) { return has(names_, Full(name)); }) ||
         std::ranges::any_of(turn.sessions,
                             [&](registry::SessionId session) {
                               return has(sessions_, session);
                             }) ||
         std::ranges::any_of(turn.calls, [&](const Span& call) {
           return has(sessions_, call.session);
         });
}

}  // namespace raregistry::tools

#include "tools/debugger/condition.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <limits>
#include <set>
#include <span>

#include "absl/strings/str_cat.h"
#include "tools/common/args.h"

namespace raregistry::tools {
namespace {

using registry::ConditionWord;
using Compare = registry::ConditionPart::Compare;
using Takes = ConditionWord::Takes;
constexpr auto kInOneTurn = ConditionWord::Kind::kEvent;

std::vector<std::string> ErrorNames() {
  std::vector<std::string> names;
  for (int error = 0; error <= static_cast<int>(registry::Error::kConflict);
       ++error) {
    names.emplace_back(ToString(static_cast<registry::Error>(error)));
  }
  return names;
}

// These need the text of a turn, earlier turns, or other members.
constexpr auto kTurnWords = std::to_array<ConditionWord>({
    {"key", Takes::kText, kInOneTurn,
     "the turn involves this name: key=services/db"},
    {"session", Takes::kNumber, kInOneTurn,
     "this session sends a request (reads have no session): session=17"},
    {"answer", Takes::kText, kInOneTurn,
     "a call that matches key= and session= gets this result: answer=ok",
     nullptr, ErrorNames},
    {"disk", Takes::kTime, kInOneTurn,
     "a disk write took this long: disk>=100ms"},
    {"paused", Takes::kTime, kInOneTurn,
     "the member did not run for this long: paused>=500ms"},
    {"no_majority", Takes::kNothing, ConditionWord::Kind::kState,
     "no majority of the members is connected, or elections have failed for "
     "1 s"},
    {"undelivered", Takes::kNothing, kInOneTurn,
     "the member sends a message that is known to be lost"},
    {"gone", Takes::kNothing, kInOneTurn,
     "a name is released; key= chooses the name, and session= its holder"},
    {"differs", Takes::kNothing, kInOneTurn,
     "the turn differs from the recording"},
});

// The views of a reconstructed turn are more exact than the node that stands in
// for its member.
registry::StepFacts FactsOfTurn(const Turn& turn) {
  registry::StepFacts facts = turn.facts;
  facts.member = turn.place.member;
  facts.role = turn.after.role;
  facts.term = turn.after.term;
  facts.commit = turn.after.commit;
  facts.applied = turn.after.applied;
  facts.voters = turn.voters.size();
  facts.events.started &= !turn.mid_process;
  facts.events.election = turn.after.role == raft::Role::kCandidate &&
                          turn.after.term > turn.before.term;
  facts.events.applied = facts.applied.value() -
                         std::min(facts.applied, turn.before.applied).value();
  return facts;
}

std::string Full(const NameChange& name) {
  return absl::StrCat(name.registry, "/", name.change.key);
}

}  // namespace

std::string Condition::Help() {
  std::string help;
  const auto add = [&help](std::span<const ConditionWord> words) {
    for (const ConditionWord& word : words) {
      absl::StrAppend(&help, "  ", word.name,
                      std::string(14 - std::strlen(word.name), ' '), word.help,
                      "\n");
    }
  };
  add(registry::StepWords());
  help += "The `when` lines of a scenario cannot use the following words:\n";
  add(kTurnWords);
  return help;
}

absl::StatusOr<Condition> Condition::Parse(std::string_view text) {
  auto parts = registry::ParseCondition(text, kTurnWords);
  if (!parts.ok()) return absl::InvalidArgumentError(parts.status().message());
  if (parts->empty()) {
    return absl::InvalidArgumentError("a condition is needed; it may have\n" +
                                      Help());
  }
  Condition condition;
  condition.text_ = std::string(text);
  condition.parts_ = *std::move(parts);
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
    return part.definition->kind == ConditionWord::Kind::kState;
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
    if (part.word == "key" && !part.value.contains('/')) {
      return "a key begins with its registry, as in key=unique/" + part.value;
    }
    const bool single = part.word == "answer" ||
                        (part.word == "key" &&
                         (Has("answer") || Has("gone") || Has("session")));
    if (single && !equalities.insert(part.word).second) {
      return absl::StrCat("a condition has only one ", part.word,
                          "; write a line for each");
    }
  }
  return registry::WhyNeverMet(parts_, nodes);
}

bool Condition::Holds(const Turn& turn, bool no_majority) const {
  return registry::MeetsCondition(FactsOfTurn(turn), parts_) &&
         std::ranges::all_of(parts_, [&](const Part& part) {
           return part.definition->holds != nullptr ||
                  Holds(part, turn, no_majority);
         });
}

bool Condition::HoldsWhileDown(raft::NodeId member) const {
  return registry::MeetsCondition({.member = member, .down = true}, parts_);
}

bool Condition::Has(std::string_view word) const {
  return std::ranges::count(parts_, word, &Part::word) > 0;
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

bool Condition::Holds(const Part& part, const Turn& turn,
                      bool no_majority) const {
  if (part.word == "key") {
    return std::ranges::contains(turn.keys, part.value) ||
           std::ranges::contains(turn.names, part.value, Full);
  }
  const auto matches = [this](const auto& one) { return Matches(one); };
  if (part.word == "gone") return std::ranges::any_of(turn.names, matches);
  if (part.word == "answer") return std::ranges::any_of(turn.calls, matches);
  if (part.word == "session") {
    return Has("gone") || Has("answer") ||
           std::ranges::any_of(turn.new_calls, matches);
  }
  if (part.word == "no_majority") return no_majority;
  if (part.word == "undelivered") {
    return std::ranges::any_of(turn.out, &Item::lost);
  }
  if (part.word == "differs") return !turn.differs.empty();
  const raft::Duration took =
      part.word == "disk" ? turn.disk_took : turn.paused.length;
  return took > raft::Duration(0) &&
         part.Admits(static_cast<uint64_t>(took.value()));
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
    } else if (word.contains('/')) {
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
    return std::ranges::contains(list, what);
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

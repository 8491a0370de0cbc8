// Parses the breakpoint conditions, positions and filters with which users
// inspect a run.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_CONDITION_H_
#define RAREGISTRY_TOOLS_DEBUGGER_CONDITION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/base/types.h"
#include "registry/conditions/condition_words.h"
#include "tools/debugger/turn.h"

namespace raregistry::tools {

// A condition such as "role=leader term>=2". A turn matches if all parts hold.
// The words `key`, `session` and `answer` must match one call. With `gone`, the
// first two must match one released name and its holder instead.
class Condition {
 public:
  // InvalidArgument names the unknown word, and suggests a similar one.
  static absl::StatusOr<Condition> Parse(std::string_view text);
  // What --help says about the words.
  static std::string Help();

  bool Holds(const Turn& turn, bool no_majority) const;
  bool HoldsWhileDown(raft::NodeId member) const;
  // Whether it holds until the member's next turn, and not just in one turn.
  bool IsState() const;
  // Why it cannot hold in any simulation of so many nodes, or an empty string.
  std::string WhyNeverSimulated(uint32_t nodes) const;
  // The REGISTRY/KEY that it is about, or nothing.
  std::string_view key() const;
  // The one session to which it restricts its other words, if any.
  std::optional<int64_t> session() const;
  bool Has(std::string_view word) const;
  const std::string& text() const { return text_; }

 private:
  using Part = registry::ConditionPart;

  bool Holds(const Part& part, const Turn& turn, bool no_majority) const;
  bool Matches(const Span& call) const;
  bool Matches(const NameChange& name) const;

  std::string text_;
  std::vector<Part> parts_;
};

// A position in a run: "n2:1597", "7.44s" (since the start), "begin" or "end".
class RunPosition {
 public:
  static absl::StatusOr<RunPosition> Parse(std::string_view text);
  // Whether the turn is at or after this position. `begin` is the run's start.
  bool Reached(const Turn& turn, raft::Time begin) const;
  static RunPosition End();
  static RunPosition After(raft::Duration since_begin);
  bool operator==(const RunPosition&) const = default;

 private:
  std::optional<Place> place_;
  raft::Duration since_;  // if there is no place
};

// A filter such as "n2,services/db,17:". It selects the turns of a member,
// about a name, or of a session.
class TurnFilter {
 public:
  static absl::StatusOr<TurnFilter> Parse(
      const std::vector<std::string>& words);
  bool Shows(const Turn& turn) const;
  const std::vector<std::string>& words() const { return words_; }

 private:
  std::vector<std::string> words_;  // as they were typed
  std::vector<raft::NodeId> members_;
  std::vector<std::string> names_;
  std::vector<registry::SessionId> sessions_;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_CONDITION_H_

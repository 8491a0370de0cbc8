// Prints a run for `replay` and `simulate`: its notable events, its turns, the
// position at which a condition holds, the state there, and the causes.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_SHOW_H_
#define RAREGISTRY_TOOLS_DEBUGGER_SHOW_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "raft/base/types.h"
#include "registry/node/node.h"
#include "tools/common/args.h"
#include "tools/debugger/condition.h"
#include "tools/debugger/run.h"
#include "tools/debugger/timeline.h"

namespace raregistry::tools {

struct ShowOptions {
  bool story = false;
  bool turns = false;
  bool json = false;
  bool back = false;  // stop at the last turn, not at the first
  bool interactive = false;
  std::optional<std::string> state;  // "": members
  std::optional<std::string> why;    // a place; "": where it stopped
  std::vector<Condition> breaks;     // one of them must hold
  RunPosition from;
  std::optional<RunPosition> until;
  TurnFilter only;
  // To step backward, the debugger runs forward from a copy of the process.
  // This many steps, about 0.2 seconds, lie between two copies.
  uint64_t steps_between_copies = 40'000;

  bool wanted() const {
    return story || turns || interactive || state.has_value() ||
           why.has_value() || !breaks.empty();
  }
};

// Declares the flags for ShowOptions, for every program that shows runs.
// If `from` and `until` are given, they handle the flags of those names.
void DeclareShow(Flags* flags, ShowOptions* options, Flags::Setter from = {},
                 Flags::Setter until = {});

// The current position and state while a run is being played.
struct Stop {
  uint64_t number = 0;  // of the turn, from 1
  const Turn& turn;
  const Timeline& timeline;
  const registry::Node& node;
  const std::vector<RunEvent>& story;  // the notable events of this turn
};

// Plays the run until `f` returns false, and returns the events after the last
// turn. `on_end`, which may be null, is called when a member has no more turns.
std::vector<RunEvent> Walk(
    const Run& run, const TurnBuilderOptions& options,
    const std::function<bool(const Stop&)>& f,
    const std::function<void(raft::NodeId, raft::Time)>& on_end = {},
    const std::function<void(const RunObserver::ProgramCall&)>& on_call = {});
// The number of the first turn that `wanted` accepts or, with `last`, of the
// last such turn. 0 if there is none.
uint64_t Find(const Run& run, bool last,
              const std::function<bool(const Stop&)>& wanted);
bool HoldsAny(const std::vector<Condition>& conditions, const Stop& stop);

// The format of --turns --json.
std::string JsonOf(const Turn& turn, raft::Time begin);

// Prints events, turns and states to standard output, as text or JSON.
class RunPrinter {
 public:
  RunPrinter(raft::Time begin, bool json) : begin_(begin), json_(json) {}

  void Story(const std::vector<RunEvent>& story) const;
  void Turn(const tools::Turn& turn, const std::vector<RunEvent>& story) const;
  void Why(const std::vector<RunEvent>& causes) const;
  // `what`: members, sessions, log, or names, records or messages[=PATTERN].
  absl::Status State(const std::string& what, const Stop& stop) const;

 private:
  std::string At(raft::Time at) const { return Seconds(at - begin_); }
  void Members(const Stop& stop) const;
  void MembersJson(const Stop& stop) const;
  void Names(const std::string& pattern, const Stop& stop) const;
  void Records(const std::string& pattern, const Stop& stop) const;
  void Messages(const std::string& pattern, const Stop& stop) const;
  void Sessions(const Stop& stop) const;
  void Log(const Stop& stop) const;

  raft::Time begin_;
  bool json_;
};

inline constexpr int kNeverHeld = 3;

// Prints everything that the options request. Returns 0, or kNeverHeld if no
// condition ever held, or an error for an invalid option.
absl::StatusOr<int> Show(const Run& run, const ShowOptions& options);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_SHOW_H_

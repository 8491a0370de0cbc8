// Decides what the debugger shows, and where it stops.
#include "tools/debugger/show.h"

#include <cstdio>
#include <utility>

#include "tools/debugger/debugger.h"

namespace raregistry::tools {
namespace {

template <typename T>
Flags::Setter Parsed(T* value) {
  return [value](std::string_view text) {
    const absl::StatusOr<T> parsed = T::Parse(text);
    if (parsed.ok()) *value = *parsed;
    return parsed.status();
  };
}

// --name or --name=VALUE.
Flags::Setter OrNothing(std::optional<std::string>* value) {
  return [value](std::string_view text) {
    *value = text == "true" ? "" : std::string(text);
    return absl::OkStatus();
  };
}

}  // namespace

void DeclareShow(Flags* flags, ShowOptions* options, Flags::Setter from,
                 Flags::Setter until) {
  if (!from) from = Parsed(&options->from);
  if (!until) {
    until = [options](std::string_view text) {
      return Parsed(&options->until.emplace())(text);
    };
  }
  flags->Switch("story", &options->story,
                "list the main events: elections, pauses, slow disks, lost "
                "names, evictions and operators' actions");
  flags->Switch("turns", &options->turns,
                "list the inputs and outputs of each turn");
  flags->Add(
      "state", OrNothing(&options->state), "",
      "show each member's state at --break, --until or the end; --state=WHAT "
      "shows sessions, log (the Raft log), names, records or messages, and the "
      "last "
      "three accept a pattern: --state='names=services/*'");
  flags->Add("why", OrNothing(&options->why), "",
             "explain the turn at --break or --until, or at --why=POSITION");
  flags->Switch("interactive", &options->interactive,
                "step through the run; type `help` for the commands");
  flags->Add("from", std::move(from), "POSITION",
             "start at a position such as n2:1597 (step 1597, on node 2), "
             "7.44s, begin or end");
  flags->Add("until", std::move(until), "POSITION", "stop at this position");
  flags->Add(
      "only",
      [options](std::string_view text) {
        const absl::StatusOr<std::vector<std::string>> words = ParseList(text);
        if (!words.ok()) return words.status();
        const absl::StatusOr<TurnFilter> only = TurnFilter::Parse(*words);
        if (only.ok()) options->only = *only;
        return only.status();
      },
      "WHAT,...",
      "show only the turns of a member (n2), a name (services/db) or a session "
      "(its number and a colon, as in 17:)");
  flags->Add(
      "break",
      [options](std::string_view text) {
        const absl::StatusOr<std::vector<std::string>> each = ParseList(text);
        if (!each.ok()) return each.status();
        for (const std::string& one : *each) {
          absl::StatusOr<Condition> condition = Condition::Parse(one);
          if (!condition.ok()) return condition.status();
          options->breaks.push_back(*std::move(condition));
        }
        return absl::OkStatus();
      },
      "CONDITION,...",
      "stop at the first turn that meets one of the conditions");
  flags->Switch("back", &options->back,
                "with --break, stop at the last such turn instead");
}

std::vector<RunEvent> Walk(
    const Run& run, const TurnBuilderOptions& options,
    const std::function<bool(const Stop&)>& f,
    const std::function<void(raft::NodeId, raft::Time)>& on_end,
    const std::function<void(const RunObserver::ProgramCall&)>& on_call) {
  Timeline timeline(run.voters());
  uint64_t number = 0;
  run.Play(
      options,
      {.on_turn =
           [&](const Turn& turn, const registry::Node& node) {
             const std::vector<RunEvent> story = timeline.Add(turn);
             return f({++number, turn, timeline, node, story});
           },
       .on_end =
           [&](raft::NodeId member, Ending ending, raft::Time at) {
             timeline.OnEnd(member, ending);
             if (on_end) on_end(member, at);
           },
       .on_note = [&](const RunObserver::Note& note) { timeline.OnNote(note); },
       .on_call = on_call,
       .on_unrecorded =
           [&](raft::NodeId member) { timeline.OnUnrecorded(member); }});
  return timeline.TakeNotes();
}

uint64_t Find(const Run& run, bool last,
              const std::function<bool(const Stop&)>& wanted) {
  uint64_t found = 0;
  Walk(run, {}, [&](const Stop& stop) {
    if (!wanted(stop)) return true;
    found = stop.number;
    return last;
  });
  return found;
}

bool HoldsAny(const std::vector<Condition>& conditions, const Stop& stop) {
  for (const Condition& condition : conditions) {
    if (condition.Holds(stop.turn, stop.timeline.no_majority())) return true;
    for (const auto& [member, ending] : stop.timeline.ended()) {
      if (condition.HoldsWhileDown(member)) return true;
    }
  }
  return false;
}

namespace {

// Where it stops, and whether because a condition held.
struct Found {
  uint64_t number = 0;
  bool held = false;
  bool reached = false;  // the place that was asked for
};

Found FindStop(const Run& run, const ShowOptions& options,
               const std::optional<RunPosition>& place) {
  Found found;
  bool begun = false;
  uint64_t last = 0;
  Walk(run, {.texts = !options.breaks.empty()}, [&](const Stop& stop) {
    last = stop.number;
    begun = begun || options.from.Reached(stop.turn, run.begin());
    if (begun && options.only.Shows(stop.turn) &&
        HoldsAny(options.breaks, stop)) {
      found = {.number = stop.number, .held = true};
      return options.back;
    }
    found.reached = place.has_value() && place->Reached(stop.turn, run.begin());
    return !found.reached;
  });
  if (!found.held) found.number = last;
  return found;
}

// Prints the requested details at a stop.
absl::Status ShowStop(const ShowOptions& options, const RunPrinter& printer,
                      bool held, const Stop& stop) {
  if (options.why.has_value()) {
    const std::string_view key =
        options.breaks.empty() ? "" : options.breaks.front().key();
    printer.Why(stop.timeline.Why(key));
  } else if (held && !options.turns) {
    printer.Turn(stop.turn, stop.story);
  }
  if (!options.state.has_value()) return absl::OkStatus();
  return printer.State(*options.state, stop);
}

}  // namespace

absl::StatusOr<int> Show(const Run& run, const ShowOptions& options) {
  if (options.interactive) {
    Debug(run, options);
    return 0;
  }
  std::optional<RunPosition> place = options.until;
  if (options.why.has_value() && !options.why->empty()) {
    absl::StatusOr<RunPosition> position = RunPosition::Parse(*options.why);
    if (!position.ok()) return position.status();
    place = *position;
  }
  const bool looks_for = place.has_value() || !options.breaks.empty() ||
                         options.state.has_value() || options.why.has_value();
  const Found found = looks_for ? FindStop(run, options, place) : Found();
  if (place.has_value() && !found.held && !found.reached &&
      *place != RunPosition::End()) {
    return absl::InvalidArgumentError(
        "this place is behind the end of the run");
  }
  const bool missed = !options.breaks.empty() && !found.held;
  const bool stops = !missed && (found.held || options.state.has_value() ||
                                 options.why.has_value());
  if (missed) std::fprintf(stderr, "no turn meets the condition\n");
  const RunPrinter printer(run.begin(), options.json);
  absl::Status status;
  bool begun = false;
  bool any = false;
  const std::vector<RunEvent> rest =
      Walk(run, {.texts = options.turns || options.story || stops},
           [&](const Stop& stop) {
             begun = begun || options.from.Reached(stop.turn, run.begin());
             if (begun && options.only.Shows(stop.turn)) {
               any = true;
               if (options.turns) {
                 printer.Turn(stop.turn, stop.story);
               } else if (options.story) {
                 printer.Story(stop.story);
               }
             }
             if (stop.number < found.number) return true;
             if (stops) status = ShowStop(options, printer, found.held, stop);
             return !stops && !place.has_value();
           });
  if (!status.ok()) return status;
  if (options.story) printer.Story(rest);
  if (!any) {
    std::fprintf(stderr, "--from, --until and --only leave no turn to show\n");
  }
  return missed ? kNeverHeld : 0;
}

}  // namespace raregistry::tools

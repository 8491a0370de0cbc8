#include "tools/simulator/simulated_run.h"

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "sim/scenario/scenario_edit.h"
#include "tools/debugger/message_matcher.h"
#include "tools/debugger/turn.h"
#include "tools/simulator/fault_words.h"
#include "tools/simulator/simulate_report.h"

namespace raregistry::tools {
namespace {

using NodeStep = sim::NodeObserver::Step;

// A member comes back as the same one, or as its next incarnation.
raft::NodeId MemberOf(const NodeStep& step) {
  return step.state.raft().config().self;
}

// Runs `scenario`, and reports each call when it ends. Calls without a result
// follow at the end of the run.
void SimulateWithCalls(const sim::Scenario& scenario, sim::Observers observers,
                       const RunObserver& observer) {
  std::map<std::pair<sim::Process, std::string>, RunObserver::ProgramCall> open;
  if (observer.on_call) {
    observers.calls = [&](const sim::ShownCall& call) {
      const raft::Time at(call.at.value());
      const std::pair key(call.process, call.id);
      if (!call.text.empty()) {
        open[key] = {absl::StrCat("client ", call.process),
                     call.text,
                     at,
                     at,
                     "open",
                     false};
      } else if (const auto ended = open.extract(key)) {
        RunObserver::ProgramCall& shown = ended.mapped();
        shown.end = at;
        shown.result = call.result;
        shown.ok = call.result == "ok";
        observer.on_call(shown);
      }
    };
  }
  const raft::Time end(sim::Simulate(scenario, observers).simulated_us);
  for (auto& [number, call] : open) {
    call.end = end;
    observer.on_call(call);
  }
}

}  // namespace

SimulatedRun::SimulatedRun(sim::Scenario scenario)
    : scenario_(std::move(scenario)) {
  MessageMatcher matcher;
  std::map<uint32_t, Place> turns;  // of each node, under way
  std::map<uint32_t, std::pair<const sim::Turns*, FatalFreeze>> lives;
  sim::Observers observers;
  observers.nodes.on_step = [&](const NodeStep& step) {
    lives[step.node] = {&step.turns,
                        {MemberOf(step), raft::Time(step.at.value())}};
    Place& turn = turns[step.node];
    if (!turn.valid()) turn = {MemberOf(step), step.number};
    matcher.OnStep(turn, raft::Time(step.at.value()), step.event, step.effects);
    if (std::holds_alternative<raft::Flush>(step.event)) turn = {};
  };
  observers.nodes.on_end = [&](sim::Instant /*at*/, uint32_t node) {
    turns.erase(node);
    const auto life = lives.extract(node);
    if (life.empty()) return;
    auto& [process, freeze] = life.mapped();
    if (freeze.last_turn.micros() >= process->paused_until().value()) return;
    freeze.begin = raft::Time(process->paused_from().value());
    freeze.length = raft::Duration(process->paused_for());
    fatal_freezes_.push_back(freeze);
  };
  result_ = sim::Simulate(scenario_, observers);
  matches_ = matcher.Match();
  for (const sim::Strike& one : result_.strikes) strikes_[one.fault] = one;
}

// Follows one repetition of the run, and reports its turns and notes.
class SimulatedRun::Playback {
 public:
  Playback(const SimulatedRun& run, const TurnBuilderOptions& options,
           const RunObserver& observer)
      : run_(run), options_(options), observer_(observer) {}

  void OnStep(const NodeStep& step) {
    if (!wanted_) return;
    const raft::NodeId member = MemberOf(step);
    Process& process = processes_[step.node];
    std::unique_ptr<TurnBuilder>& builder = process.builder;
    if (builder == nullptr) {
      const auto matches = run_.matches_.find(member);
      builder = std::make_unique<TurnBuilder>(
          member, options_, counts_[member],
          matches == run_.matches_.end() ? nullptr : &matches->second);
      failures_.erase(step.node);
    }
    const raft::Time at(step.at.value());
    if (std::exchange(now_, at) <= run_.end() && at > run_.end()) {
      Report({run_.end(), "end", "the run ends, and all clients leave"});
    }
    process.node = &step.state;
    process.ahead = step.clock - at;
    builder->SetFounding(step.founding);
    builder->SkipTo(step.number);
    builder->OnStep(at, step.event, step.effects, step.state);
    const sim::Instant thawed = step.turns.paused_until();
    if (std::exchange(process.thawed, thawed) != thawed) {
      builder->SetPaused({raft::Duration(thawed - step.turns.paused_from())});
    }
    counts_[member] = builder->counts();
    if (!std::holds_alternative<raft::Flush>(step.event)) return;
    const std::optional<Turn> turn = builder->Take(step.state, process.ahead);
    wanted_ = !turn.has_value() || observer_.on_turn(*turn, step.state);
  }

  void OnEnd(sim::Instant at, uint32_t node) {
    const auto ended = processes_.extract(node);
    if (ended.empty() || !wanted_ || !observer_.on_end) return;
    observer_.on_end(ended.mapped().builder->member(), Ending::kDied,
                     raft::Time(at.value()));
  }

  // A node on a failing disk tries to start many times a second.
  void OnFailure(sim::Instant at, uint32_t node, const std::string& text) {
    if (std::exchange(failures_[node], text) == text) return;
    Report({raft::Time(at.value()), "halt", text});
  }

  void OnNote(sim::Observers::Note note) {
    if (!wanted_ || !observer_.on_note) return;
    if (note.kind == "heal" && sim::FaultsOf(run_.scenario_) == 0) return;
    if (note.kind == "violation") EndTurns();
    // Whether an armed fault strikes is known only later.
    if (note.fault != nullptr) {
      note.strike = run_.strikes_.at(note.strike.fault);
    }
    Report(NoteInWords(note, run_.scenario_));
  }

 private:
  struct Process {
    std::unique_ptr<TurnBuilder> builder;
    const registry::Node* node = nullptr;
    raft::Duration ahead;  // its clock
    sim::Instant thawed;   // the end of the latest freeze that a turn has shown
  };

  void Report(const RunObserver::Note& note) const {
    if (wanted_ && observer_.on_note) observer_.on_note(note);
  }

  // The run ends in the middle of the turns in which a rule is broken.
  void EndTurns() const {
    for (const auto& [number, process] : processes_) {
      const std::optional<Turn> turn =
          process.builder->Take(*process.node, process.ahead);
      if (turn.has_value()) observer_.on_turn(*turn, *process.node);
    }
  }

  const SimulatedRun& run_;
  const TurnBuilderOptions& options_;
  const RunObserver& observer_;
  std::map<uint32_t, Process> processes_;
  std::map<uint32_t, std::string> failures_;  // the latest, since a node ran
  std::map<raft::NodeId, Counts> counts_;
  bool wanted_ = true;
  raft::Time now_;
};

void SimulatedRun::Play(const TurnBuilderOptions& options,
                        const RunObserver& observer) const {
  Playback playback(*this, options, observer);
  sim::Observers observers;
  observers.nodes.on_step = std::bind_front(&Playback::OnStep, &playback);
  observers.nodes.on_end = std::bind_front(&Playback::OnEnd, &playback);
  observers.nodes.on_failure = std::bind_front(&Playback::OnFailure, &playback);
  observers.notes = std::bind_front(&Playback::OnNote, &playback);
  SimulateWithCalls(scenario_, std::move(observers), observer);
}

size_t SimulatedRun::voters() const {
  const uint32_t first = scenario_.config.first_voters;
  return first == 0 ? scenario_.config.nodes : first;
}

std::string SimulatedRun::Headline() const {
  const std::vector<raft::Release>& named = scenario_.config.releases;
  std::string releases;
  for (size_t i = 0; i < scenario_.config.nodes && !named.empty(); ++i) {
    absl::StrAppend(&releases, i == 0 ? " of releases " : "/",
                    ToString(named[std::min(i, named.size() - 1)]));
  }
  uint64_t elections = 0;
  for (const auto& [name, value] : result_.counts) {
    if (name == "terms_begun") elections = value;
  }
  return absl::StrCat(
      "seed ", scenario_.seed, ": ", scenario_.config.nodes,
      scenario_.config.nodes == 1 ? " member" : " members", releases, ", ",
      Seconds(end() - begin()), ", ", Grouped(result_.steps), " steps; ",
      OutcomeText(elections, result_.writes.LongestOutage()),
      scenario_.disabled_rules.empty() ? "" : "; disabled rules: ",
      absl::StrJoin(scenario_.disabled_rules, ", "));
}

}  // namespace raregistry::tools

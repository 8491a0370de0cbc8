#include "tools/simulator/raft_steps.h"

#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <fstream>
#include <map>
#include <ostream>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "raft/raft.h"
#include "sim/simulation.h"
#include "tools/common/caller_path.h"

namespace raregistry::tools {
namespace {

constexpr int kRaftStepsVersion = 1;

// Builds a JSON object. Its strings are identifiers, which need no escapes.
class StepObject {
 public:
  StepObject& Json(std::string_view key, const absl::AlphaNum& json) {
    fields_.push_back(absl::StrCat("\"", std::string(key), "\":", json));
    return *this;
  }
  template <typename Tag, typename Rep>
  StepObject& Number(std::string_view key, raft::StrongNumber<Tag, Rep> value) {
    return Json(key, value.value());
  }
  StepObject& Flag(std::string_view key, bool value) {
    return Json(key, value ? "true" : "false");
  }
  StepObject& Name(std::string_view key, std::string_view name) {
    return Json(key, absl::StrCat("\"", std::string(name), "\""));
  }
  StepObject& Node(std::string_view key, raft::NodeId node) {
    return node.valid() ? Name(key, ToString(node)) : Json(key, "null");
  }
  StepObject& List(std::string_view key, const std::vector<std::string>& json) {
    return Json(key, absl::StrCat("[", absl::StrJoin(json, ","), "]"));
  }
  StepObject& Terms(std::string_view key,
                    const std::vector<raft::Entry>& entries) {
    std::vector<std::string> terms;
    terms.reserve(entries.size());
    for (const raft::Entry& entry : entries) {
      terms.push_back(absl::StrCat(entry.term.value()));
    }
    return List(key, terms);
  }

  std::string Text() const {
    return absl::StrCat("{", absl::StrJoin(fields_, ","), "}");
  }

 private:
  std::vector<std::string> fields_;
};

// The fields are listed here, and not taken from Fields(), so that a change of
// a message does not change the format.
std::string StepMessage(raft::NodeId from, raft::NodeId to,
                        const raft::Message& message) {
  StepObject json;
  std::visit([&json](const auto& one) { json.Name("type", one.kName); },
             message);
  json.Node("from", from).Node("to", to).Number("term", TermOf(message));
  if (const auto* request = std::get_if<raft::VoteRequest>(&message)) {
    json.Flag("pre_vote", request->pre_vote);
    json.Number("last_index", request->last_index);
    json.Number("last_term", request->last_term);
  } else if (const auto* vote = std::get_if<raft::VoteReply>(&message)) {
    json.Flag("pre_vote", vote->pre_vote).Flag("granted", vote->granted);
  } else if (const auto* append = std::get_if<raft::AppendRequest>(&message)) {
    json.Number("prev_index", append->prev_index);
    json.Number("prev_term", append->prev_term);
    json.Number("commit", append->commit).Terms("entries", append->entries);
  } else if (const auto* ack = std::get_if<raft::AppendReply>(&message)) {
    json.Flag("accepted", ack->accepted).Number("match", ack->match);
  } else if (const auto* heartbeat = std::get_if<raft::Heartbeat>(&message)) {
    json.Number("commit", heartbeat->commit);
  }
  return json.Text();
}

std::string StepPersist(const raft::Persist& persist) {
  StepObject json;
  json.Number("token", persist.token).Number("term", persist.term);
  json.Node("vote", persist.vote).Number("base", persist.base.index);
  json.Number("truncate_from", persist.truncate_from);
  return json.Terms("entries", persist.entries).Text();
}

std::string_view StepRole(raft::Role role) {
  switch (role) {
    case raft::Role::kFollower:
      return "follower";
    case raft::Role::kPreCandidate:
      return "pre-candidate";
    case raft::Role::kCandidate:
      return "candidate";
    case raft::Role::kLeader:
      return "leader";
  }
  return "";
}

std::string StepState(const raft::Raft& raft) {
  StepObject json;
  json.Name("role", StepRole(raft.role())).Number("term", raft.term());
  json.Node("vote", raft.vote()).Number("commit", raft.committable());
  json.Number("last_index", raft.last_index());
  return json.Number("last_term", raft.TermAt(raft.last_index())).Text();
}

std::string StepMembers(const raft::Membership& members) {
  const auto names = [&members](raft::Half half, raft::Standing standing) {
    std::vector<std::string> found;
    for (const raft::Member& member : members.members) {
      if (member.in(half) != standing) continue;
      found.push_back(absl::StrCat("\"", ToString(member.node), "\""));
    }
    return found;
  };
  StepObject json;
  json.List("voters", names(raft::Half::kAfter, raft::Standing::kVoter));
  json.List("learners", names(raft::Half::kAfter, raft::Standing::kLearner));
  if (members.joint()) {
    json.List("old_voters", names(raft::Half::kBefore, raft::Standing::kVoter));
  }
  return json.Text();
}

// Adds the step's inputs and outputs to `line`. Returns false if Raft had none.
bool AddRaftIo(const sim::NodeObserver::Step& step, StepObject* line) {
  const raft::NodeId self = step.state.raft().config().self;
  const auto* receive = std::get_if<raft::Receive>(&step.event);
  const auto* done = std::get_if<raft::PersistDone>(&step.event);
  if (receive != nullptr) {
    line->Json("receive", StepMessage(receive->from, self, receive->message));
  }
  if (done != nullptr) line->Number("persisted", done->token);
  bool persists = false;
  std::vector<std::string> sends;
  for (const registry::Effect& effect : step.effects) {
    if (const auto* send = std::get_if<raft::Send>(&effect)) {
      sends.push_back(StepMessage(self, send->to, send->message));
    } else if (const auto* persist = std::get_if<raft::Persist>(&effect)) {
      line->Json("persist", StepPersist(*persist));
      persists = true;
    } else if (const auto* probe = std::get_if<raft::Probe>(&effect)) {
      if (probe->id == raft::ProbeId::kTooOldToCount) {
        line->Flag("ignored", true);
      }
    }
  }
  if (!sends.empty()) line->List("send", sends);
  return receive != nullptr || done != nullptr || persists || !sends.empty();
}

class RaftStepWriter {
 public:
  explicit RaftStepWriter(std::ostream* out) : out_(*out) {}

  void Run(const sim::Scenario& scenario) {
    StepObject header;
    header.Name("type", "header").Name("format", "raregistry-raft-steps");
    header.Json("version", kRaftStepsVersion);
    header.Name("seed", absl::StrCat(scenario.seed));
    Write(header.Flag("lying_disks", scenario.config.lying_disks));
    sim::Observers observers;
    observers.nodes.on_step = [this](const sim::NodeObserver::Step& step) {
      OnStep(step);
    };
    observers.nodes.on_end = [this](sim::Instant /*at*/, uint32_t node) {
      if (const auto ended = running_.extract(node)) {
        Write(Line("stop").Node("node", ended.mapped().id));
      }
    };
    observers.notes = [this, &scenario](const sim::Observers::Note& note) {
      if (note.fault == nullptr || note.strike.withheld) return;
      StepObject line = Line("fault").Name("name", NameOf(*note.fault));
      if (const auto* damage = std::get_if<sim::DamageDisk>(note.fault)) {
        const uint32_t machine =
            damage->victim.Resolve(note.strike.leader, scenario.config.nodes);
        line.Node("victim", last_started_[machine]);
      }
      Write(line);
    };
    const sim::SimulationResult result = sim::Simulate(scenario, observers);
    std::vector<std::string> rules;
    rules.reserve(result.violations.size());
    for (const sim::Violation& violation : result.violations) {
      rules.push_back(absl::StrCat("\"", violation.checker, "\""));
    }
    Write(Line("end").List("violated", rules));
  }

 private:
  // What the file has last said about a running node.
  struct Running {
    raft::NodeId id;
    std::string state;
    raft::Membership members;
    bool in_turn = false;  // a step has been written since the last Flush
  };

  // No observer sees a node before its first step. That step only gives the
  // node its time or its settings, so the state is still the recovered state.
  Running Start(const sim::NodeObserver::Step& step) {
    const raft::Raft& raft = step.state.raft();
    Running node{raft.config().self, StepState(raft), raft.members()};
    last_started_[step.node] = node.id;
    std::vector<std::string> terms;
    for (raft::Index i = raft.base().index + 1; i <= raft.last_index(); ++i) {
      terms.push_back(absl::StrCat(raft.TermAt(i).value()));
    }
    StepObject line = Line("start");
    line.Node("node", node.id).Number("us", step.at).Json("state", node.state);
    line.Json("members", StepMembers(node.members));
    Write(line.Number("base", raft.base().index).List("entries", terms));
    return node;
  }

  void OnStep(const sim::NodeObserver::Step& step) {
    step_ = step.number;
    if (!running_.contains(step.node)) running_[step.node] = Start(step);
    Running& node = running_[step.node];
    const raft::Raft& raft = step.state.raft();
    StepObject line = Line("step");
    line.Node("node", node.id).Number("us", step.at);
    bool matters = AddRaftIo(step, &line);
    if (std::string state = StepState(raft); state != node.state) {
      node.state = std::move(state);
      line.Json("state", node.state);
      matters = true;
    }
    if (raft.members() != node.members) {
      node.members = raft.members();
      line.Json("members", StepMembers(node.members));
      matters = true;
    }
    node.in_turn |= matters;
    if (std::holds_alternative<raft::Flush>(step.event)) {
      line.Flag("ends_turn", true);
      matters = std::exchange(node.in_turn, false);
    }
    if (matters) Write(line);
  }

  StepObject Line(std::string_view type) const {
    return StepObject().Name("type", type).Json("step", step_);
  }

  // Each line is flushed, because the next step may crash.
  void Write(const StepObject& line) {
    out_ << line.Text() << '\n' << std::flush;
  }

  std::ostream& out_;
  uint64_t step_ = 0;
  std::map<uint32_t, Running> running_;            // by machine
  std::map<uint32_t, raft::NodeId> last_started_;  // by machine
};

}  // namespace

absl::Status WriteRaftSteps(const sim::Scenario& scenario,
                            const std::string& file) {
  std::ofstream out(CallerPath(file), std::ios::binary);
  std::fflush(nullptr);
  const pid_t child = out ? fork() : -1;
  if (child == 0) {
    RaftStepWriter(&out).Run(scenario);
    out.close();
    _exit(out ? 0 : EIO);
  }
  // The caller runs the scenario again, and reports a crash then.
  int status = 0;
  if (child > 0 && waitpid(child, &status, 0) == child &&
      !(WIFEXITED(status) && WEXITSTATUS(status) == EIO)) {
    return absl::OkStatus();
  }
  return absl::UnavailableError("cannot write " + file);
}

}  // namespace raregistry::tools

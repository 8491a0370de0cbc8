#include "tools/debugger/incident.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace raregistry::tools {
namespace {

// A shorter pause of a node starts no election.
constexpr raft::Duration kNodePauseMin = raft::Millis(300);
// The recordings of one fetch end at slightly different times.
constexpr raft::Duration kFetchSkew = raft::Millis(1'000);
// The test's programs need time to start, but not a quiet hour.
constexpr raft::Duration kFirstFaultAt = raft::Millis(3'000);
constexpr raft::Duration kQuietTimeMax = raft::Millis(20'000);

struct Outage {
  std::string victim;  // a node, or PROGRAM@MACHINE
  std::string kind;
  raft::Time begin;
  raft::Time noticed;
  std::optional<raft::Time> end;
  bool of_node = false;
  bool guessed = false;
};

class OutageFinder {
 public:
  void Add(const Stop& stop, bool collects);
  void EndNode(raft::NodeId node, raft::Time at) { ended_[node] = at; }
  std::vector<Outage> Take();

 private:
  struct Session {
    std::string program;
    raft::Time heard;
    bool ended = false;
  };

  void Hear(registry::SessionId id, const Stop& stop);
  void EndSession(const SessionEnd& end, const Stop& stop, bool collects);

  raft::Time end_;
  std::map<raft::NodeId, raft::Time> ended_;
  std::map<registry::SessionId, Session> sessions_;
  std::set<std::string> programs_;
  std::vector<Outage> outages_;
  std::map<std::string, size_t> last_;  // the latest outage of each program
  std::map<std::string, size_t> open_;  // the same, while it is absent
};

std::string ProgramName(const Stop& stop, registry::SessionId session) {
  const auto* identity = stop.node.state().FindIdentity(session);
  return identity == nullptr
             ? ""
             : absl::CHexEscape(identity->program + "@" + identity->machine);
}

// The default name of a program ends with its process ID in brackets.
std::string WithoutProcessId(std::string name) {
  const size_t open = name.rfind('[');
  const size_t close = name.find_first_not_of("0123456789", open + 1);
  return open != name.npos && close != name.npos && name[close] == ']'
             ? name.erase(open, close - open + 1)
             : name;
}

// Several processes may have one name. Only an ended or a new session therefore
// shows that the absent one is back, or that a new process has replaced it.
void OutageFinder::Hear(registry::SessionId id, const Stop& stop) {
  Session& session = sessions_[id];
  session.heard = stop.turn.at;
  if (session.program.empty()) {
    session.program = ProgramName(stop, id);
  } else if (!session.ended) {
    return;
  }
  auto open = open_.find(session.program);
  if (programs_.insert(session.program).second) {
    open = std::ranges::find(
        open_, WithoutProcessId(session.program),
        [](const auto& entry) { return WithoutProcessId(entry.first); });
  }
  if (open != open_.end()) {
    outages_[open->second].end = stop.turn.at;
    open_.erase(open);
  }
}

// A program has several sessions, whose ends are one outage.
void OutageFinder::EndSession(const SessionEnd& end, const Stop& stop,
                              bool collects) {
  const raft::Time at = stop.turn.at;
  Session& session =
      sessions_
          .try_emplace(end.session, Session{ProgramName(stop, end.session), at})
          .first->second;
  if (std::exchange(session.ended, true) || !collects) {
    return;
  }
  const bool closed = end.reason == registry::Reason::kConnectionClosed;
  const std::string program =
      session.program.empty() ? "unnamed@" : session.program;
  const auto [last, added] = last_.try_emplace(program, outages_.size());
  if (added || session.heard > outages_[last->second].noticed) {
    open_[program] = last->second = outages_.size();
    outages_.push_back({program, "Silence", session.heard});
  }
  Outage& outage = outages_[last->second];
  if (outage.kind == "Silence" && !outage.end.has_value()) {
    outage.kind = closed ? "Kill" : outage.kind;
    outage.begin = closed ? at : std::max(outage.begin, session.heard);
    outage.noticed = at;
  }
}

void OutageFinder::Add(const Stop& stop, bool collects) {
  const Turn& turn = stop.turn;
  const std::string node = ToString(turn.place.member);
  // In a time that no recording covers, programs may have come and gone.
  if (turn.mid_process && end_ + kFetchSkew < turn.at) {
    sessions_.clear();
    open_.clear();
    last_.clear();
  }
  end_ = std::max(end_, turn.at);
  const auto ended = ended_.extract(turn.place.member);
  if (collects && !ended.empty()) {
    const raft::Time since = ended.mapped();
    const Absence absence = turn.absence.value_or(Absence{turn.at - since});
    outages_.push_back({node, "Kill", since, since, std::nullopt, true});
    if (!absence.guessed) outages_.back().end = since + absence.length;
  } else if (collects && turn.paused.length >= kNodePauseMin) {
    const raft::Time since(turn.at.micros() - turn.paused.length.value());
    outages_.push_back({node, "Freeze", since, turn.at, turn.at, true,
                        turn.paused.certainty != NodePause::Certainty::kExact});
  }
  if (collects && turn.outage.has_value()) {
    const auto [since, back] = *turn.outage;
    outages_.push_back({node, "Kill", since, since, back, true, true});
  }
  for (const registry::SessionId session : turn.sessions) {
    Hear(session, stop);
  }
  for (const SessionEnd& end : turn.ends) {
    EndSession(end, stop, collects);
  }
}

std::vector<Outage> OutageFinder::Take() {
  for (const auto& [node, at] : ended_) {
    if (at + kFetchSkew < end_) {
      outages_.push_back({ToString(node), "Kill", at, end_, end_, true});
    }
  }
  std::ranges::stable_sort(outages_, {}, &Outage::begin);
  return std::move(outages_);
}

bool IsTestedNameCharacter(char c) {
  return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
}

using NameMap = std::map<std::string, std::string>;

absl::StatusOr<NameMap> ParseNames(const std::string& text) {
  NameMap names;
  for (const auto item : absl::StrSplit(text, ',', absl::SkipWhitespace())) {
    const size_t equals = item.rfind('=');
    const std::string tested(
        absl::StripAsciiWhitespace(item.substr(equals + 1)));
    if (equals == item.npos || tested.empty() ||
        !std::ranges::all_of(tested, IsTestedNameCharacter)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "--programs: `", item,
          "` is not RECORDED=TESTED, with the name of a program in the test"));
    }
    const std::string recorded(
        absl::StripAsciiWhitespace(item.substr(0, equals)));
    names[recorded] = tested;
  }
  return names;
}

// Returns an empty string if the victim is left out.
std::string TestedName(const Outage& outage, const NameMap& names,
                       std::set<std::string>* used) {
  const std::string process = outage.victim.substr(0, outage.victim.rfind('@'));
  std::string program = WithoutProcessId(process);
  for (const std::string& key :
       {outage.victim, process, WithoutProcessId(outage.victim), program}) {
    if (const auto found = names.find(key); found != names.end()) {
      used->insert(key);
      return found->second;
    }
  }
  std::ranges::replace_if(program, std::not_fn(IsTestedNameCharacter), '_');
  return outage.of_node || names.empty() ? program : "";
}

}  // namespace

absl::StatusOr<Reconstruction> ConvertIncident(const Run& run,
                                               const ShowOptions& options,
                                               const std::string& names) {
  const absl::StatusOr<NameMap> mapping = ParseNames(names);
  if (!mapping.ok()) {
    return mapping.status();
  }
  OutageFinder finder;
  bool begun = false;
  const auto add = [&](const Stop& stop) {
    begun = begun || options.from.Reached(stop.turn, run.begin());
    finder.Add(stop, begun);
    return !options.until || !options.until->Reached(stop.turn, run.begin());
  };
  Walk(run, {.names = false, .requests = true}, add,
       std::bind_front(&OutageFinder::EndNode, &finder));
  Reconstruction made;
  std::set<std::string> used;
  std::set<std::string> victims;
  int64_t at = 0;  // in the scenario
  int64_t busy_until = 0;
  std::optional<raft::Time> previous;
  for (const Outage& outage : finder.Take()) {
    victims.insert(outage.victim);
    const std::string program = TestedName(outage, *mapping, &used);
    const raft::Time end =
        outage.end.value_or(outage.noticed + kAssumedAbsence);
    absl::StrAppend(&made.report, "  ", outage.kind, " of ", outage.victim,
                    " at ", Seconds(outage.begin - run.begin()), " for ",
                    Seconds(end - outage.begin),
                    outage.end && !outage.guessed ? "" : " (assumed)",
                    program.empty() ? ": left out" : ": as " + program, "\n");
    if (program.empty()) {
      continue;
    }
    at = previous ? std::min(at + (outage.begin - *previous).value(),
                             busy_until + kQuietTimeMax.value())
                  : kFirstFaultAt.value();
    previous = outage.begin;
    busy_until = std::max(busy_until, at + (end - outage.begin).value());
    absl::StrAppend(&made.scenario, "at ", at, " ", outage.kind,
                    " program=", program,
                    " length_us=", (end - outage.begin).value(),
                    outage.of_node ? "" : " after_calls=1",
                    outage.end && !outage.guessed ? "" : "  # a guess", "\n");
  }
  for (const auto& [recorded, tested] : *mapping) {
    if (!used.contains(recorded) && !victims.empty()) {
      absl::StrAppend(&made.report, "  no fault was found for ", recorded,
                      "\n");
    }
  }
  if (made.scenario.empty()) {
    return absl::NotFoundError(
        victims.empty()
            ? "the recordings have no crash and no silence; `registryctl debug "
              "fetch --saved` gets those of nodes killed over an hour ago"
            : "--programs names none of the recorded victims: " +
                  absl::StrJoin(victims, ", "));
  }
  made.report = absl::StrCat("RunWithFaults must last longer than ",
                             Seconds(raft::Duration(at)), "\n", made.report);
  return made;
}

}  // namespace raregistry::tools

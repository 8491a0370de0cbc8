#include "tools/debugger/debugger.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "tools/debugger/process_snapshots.h"

namespace raregistry::tools {
namespace {

constexpr std::string_view kHelp =
    "next [N]  n          go on by one turn, or N\n"
    "continue  c          go on until a condition holds\n"
    "reverse-next  rn     go back by one turn\n"
    "reverse-continue rc  go back until a condition holds\n"
    "break CONDITION  b   stop there, as --break\n"
    "delete               forget all conditions\n"
    "goto PLACE           n2:1597, 7.44s, begin or end\n"
    "where                this turn\n"
    "list  l              the turns around it\n"
    "state [WHAT]         members, names[=REGISTRY/KEY*], records[=...],\n"
    "                     messages[=...], sessions, log\n"
    "why [PLACE]          the causes of this turn, or another\n"
    "only WHAT            show turns of n2, services/db, 17: (nothing: all)\n"
    "help, quit  q\n"
    "An empty line repeats.\n";

constexpr uint64_t kListed = 5;  // turns before and after

enum class Going : uint8_t {
  kStands,  // and reads commands
  kQuits,
  kShown,      // on by `count` turns that are shown
  kHolds,      // on until a condition holds
  kTo,         // to turn `target`
  kPlace,      // to the first turn at `place`
  kBack,       // to the last turn before `target` that is shown
  kBackHolds,  // ... and where a condition holds
  kList,       // through the turns around `at`, and back
};

// The state of the debugger, which a process passes to an earlier copy.
struct DebuggerState {
  Going going = Going::kStands;
  uint64_t at = 0;  // the turn where it stands; 0: before the first
  uint64_t count = 0;
  uint64_t target = 0;
  bool quiet = false;  // kTo: without showing the turn
  bool why = false;    // kPlace: only to say why, then back
  std::string place;
  std::string line;  // the last one that was typed
  std::vector<std::string> breaks;
  std::vector<std::string> only;

  std::string Text() const {
    return absl::StrCat(static_cast<int>(going), "\n", at, "\n", count, "\n",
                        target, "\n", quiet ? 1 : 0, "\n", why ? 1 : 0, "\n",
                        place, "\n", line, "\n", absl::StrJoin(breaks, "\v"),
                        "\n", absl::StrJoin(only, "\v"));
  }
  // Nothing, as of a process that was killed, means: quit.
  static DebuggerState Of(const std::string& text) {
    const std::vector<std::string> fields = absl::StrSplit(text, '\n');
    DebuggerState orders;
    orders.going = Going::kQuits;
    if (fields.size() != 10) return orders;
    const auto number = [&](size_t i) {
      uint64_t value = 0;
      return absl::SimpleAtoi(fields[i], &value) ? value : 0;
    };
    orders.going = static_cast<Going>(number(0));
    orders.at = number(1);
    orders.count = number(2);
    orders.target = number(3);
    orders.quiet = number(4) != 0;
    orders.why = number(5) != 0;
    orders.place = fields[6];
    orders.line = fields[7];
    orders.breaks = absl::StrSplit(fields[8], '\v', absl::SkipEmpty());
    orders.only = absl::StrSplit(fields[9], '\v', absl::SkipEmpty());
    return orders;
  }
};

void Say(const std::string& text) { std::printf("%s\n", text.c_str()); }

void Complain(const absl::Status& status) {
  if (!status.ok()) Say(absl::StrCat(status.message()));
}

// Without a buffer: an earlier copy of the process reads on from here.
bool ReadLine(std::string* line) {
  line->clear();
  char letter = 0;
  while (read(STDIN_FILENO, &letter, 1) == 1) {
    if (letter == '\n') return true;
    line->push_back(letter);
  }
  return !line->empty();
}

class Debugger {
 public:
  Debugger(const Run& run, const ShowOptions& options)
      : run_(run),
        printer_(run.begin(), options.json),
        steps_between_copies_(options.steps_between_copies),
        breaks_(options.breaks),
        only_(options.only) {
    for (const Condition& condition : breaks_) {
      debugger_state_.breaks.push_back(condition.text());
    }
    debugger_state_.only = only_.words();
  }

  void Do() {
    Ask(nullptr);
    while (debugger_state_.going != Going::kQuits) {
      ended_ = true;
      first_ = 1;
      last_ = {};
      steps_ = 0;
      reached_.clear();
      Walk(run_, {}, [this](const Stop& stop) {
        ended_ = OnTurn(stop);
        return ended_;
      });
      if (ended_) AtEnd();
      copies_.GoBack(debugger_state_.Text());
      // There is no copy: the run begins again.
      if (debugger_state_.going == Going::kTo && debugger_state_.target == 0) {
        debugger_state_.going = Going::kStands;
        Ask(nullptr);
      }
    }
    copies_.GoBack(debugger_state_.Text());
  }

 private:
  // Returns false if debugging continues at an earlier turn.
  bool OnTurn(const Stop& stop) {
    steps_ += stop.turn.steps;
    if (steps_ >= steps_between_copies_ && !KeepCopy(stop)) return false;
    last_ = stop.turn.place;
    Turn& reached = reached_[stop.turn.place.member];
    reached.place = stop.turn.place;
    reached.steps = stop.turn.steps;
    reached.at = stop.turn.at;
    if (!Arrives(stop)) return true;
    if (debugger_state_.going == Going::kStands) Ask(&stop);
    return IsAhead(stop.number + 1);
  }

  bool KeepCopy(const Stop& stop) {
    steps_ = 0;
    while (const std::optional<std::string> word = copies_.Keep()) {
      debugger_state_ = DebuggerState::Of(*word);
      Understand();
      first_ = stop.number;
      if (!IsAhead(stop.number)) return false;
    }
    return true;
  }

  // The texts of orders from another copy were checked there.
  void Understand() {
    breaks_.clear();
    for (const std::string& text : debugger_state_.breaks) {
      breaks_.push_back(*Condition::Parse(text));
    }
    only_ = *TurnFilter::Parse(debugger_state_.only);
  }

  // Whether what is wanted can be met from the turn `next` on.
  bool IsAhead(uint64_t next) const {
    switch (debugger_state_.going) {
      case Going::kStands:
      case Going::kQuits:
        return false;
      case Going::kShown:
      case Going::kHolds:
        return true;
      case Going::kTo:
        return debugger_state_.target >= next;
      case Going::kPlace:
        return !Passed(*RunPosition::Parse(debugger_state_.place));
      case Going::kBack:
      case Going::kBackHolds:
        return debugger_state_.target > next;
      case Going::kList:
        return ListedFirst() >= next;
    }
    return false;
  }
  uint64_t ListedFirst() const {
    return debugger_state_.at > kListed ? debugger_state_.at - kListed : 1;
  }
  bool Passed(const RunPosition& position) const {
    return std::ranges::any_of(reached_, [&](const auto& member) {
      return position.Reached(member.second, run_.begin());
    });
  }

  // Whether there is something to decide at this turn.
  bool Arrives(const Stop& stop) {
    const bool shown = only_.Shows(stop.turn);
    const uint64_t number = stop.number;
    switch (debugger_state_.going) {
      case Going::kShown:
        return number > debugger_state_.at && shown &&
               --debugger_state_.count == 0 && Show(stop);
      case Going::kHolds:
        return number > debugger_state_.at && shown &&
               HoldsAny(breaks_, stop) && Show(stop);
      case Going::kTo:
        if (number != debugger_state_.target) return false;
        if (!debugger_state_.quiet) return Show(stop);
        Stand(number);
        return true;
      case Going::kPlace:
        if (!RunPosition::Parse(debugger_state_.place)
                 ->Reached(stop.turn, run_.begin())) {
          return false;
        }
        if (!debugger_state_.why) return Show(stop);
        printer_.Why(stop.timeline.Why());
        Return();
        return true;
      case Going::kBack:
      case Going::kBackHolds:
        return SearchesBack(stop, shown);
      case Going::kList:
        return Lists(stop, shown);
      case Going::kStands:
      case Going::kQuits:
        break;
    }
    return true;
  }

  bool SearchesBack(const Stop& stop, bool shown) {
    if (stop.number < debugger_state_.target) {
      if (shown &&
          (debugger_state_.going == Going::kBack || HoldsAny(breaks_, stop))) {
        debugger_state_.count = stop.number;  // the last one so far
      }
      return false;
    }
    if (debugger_state_.count > 0) {
      debugger_state_.target = std::exchange(debugger_state_.count, 0);
      debugger_state_.going = Going::kTo;
      debugger_state_.quiet = false;
    } else if (first_ > 1) {
      debugger_state_.target = first_;  // from an earlier copy up to this one
    } else {
      Say(debugger_state_.going == Going::kBack ? "this is the first turn"
                                                : "no condition held before");
      Return();
    }
    return true;
  }

  bool Lists(const Stop& stop, bool shown) {
    if (stop.number < ListedFirst()) return false;
    if (shown) {
      std::printf("%s", stop.number == debugger_state_.at ? "> " : "  ");
      printer_.Turn(stop.turn, stop.story);
    }
    if (stop.number < debugger_state_.at + kListed) return false;
    Return();
    return true;
  }

  bool Show(const Stop& stop) {
    printer_.Turn(stop.turn, stop.story);
    Stand(stop.number);
    return true;
  }
  void Stand(uint64_t number) {
    debugger_state_.at = number;
    debugger_state_.going = Going::kStands;
  }
  // To where it stood.
  void Return() {
    debugger_state_.going = Going::kTo;
    debugger_state_.target = debugger_state_.at;
    debugger_state_.quiet = true;
  }

  // The run has ended without reaching the target.
  void AtEnd() {
    if (debugger_state_.going == Going::kPlace && last_.valid()) {
      if (debugger_state_.place != "end") {
        Say(debugger_state_.place + " is behind the end; the last turn:");
      }
      debugger_state_.place = ToString(last_);
      return;
    }
    if (debugger_state_.going == Going::kShown) Say("the run is over");
    if (debugger_state_.going == Going::kHolds) {
      Say("no condition holds any more");
    }
    Return();
  }

  // Reads commands until one of them moves it. `stop` is null before the first
  // turn.
  void Ask(const Stop* stop) {
    while (debugger_state_.going == Going::kStands) {
      if (isatty(STDIN_FILENO) != 0) std::printf("(replay) ");
      std::fflush(stdout);
      std::string line;
      if (!ReadLine(&line)) {
        debugger_state_.going = Going::kQuits;
        return;
      }
      if (line.empty()) line = debugger_state_.line;
      debugger_state_.line = line;
      Obey(line, stop);
    }
  }

  void Obey(const std::string& line, const Stop* stop) {
    const std::vector<std::string> words =
        absl::StrSplit(line, absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
    if (words.empty()) return;
    const std::string& word = words[0];
    const std::string rest = absl::StrJoin(words.begin() + 1, words.end(), " ");
    if (word == "quit" || word == "q") {
      debugger_state_.going = Going::kQuits;
    } else if (word == "next" || word == "n") {
      Next(rest);
    } else if (word == "continue" || word == "c") {
      Continue(Going::kHolds);
    } else if (word == "goto") {
      GoTo(rest, false);
    } else if (word == "why" && !rest.empty()) {
      GoTo(rest, true);
    } else if (!Set(word, rest) && !LookHere(word, rest, stop)) {
      Say(absl::StrCat("'", word, "' is no command; help names them"));
    }
  }

  // Commands that need a turn to stand at.
  bool LookHere(const std::string& word, const std::string& rest,
                const Stop* stop) {
    const bool back = word == "reverse-next" || word == "rn";
    const bool back_holds = word == "reverse-continue" || word == "rc";
    const bool list = word == "list" || word == "l";
    if (!back && !back_holds && !list && word != "where" && word != "why" &&
        word != "state") {
      return false;
    }
    if (stop == nullptr) {
      Say("nothing has run yet: next, or continue");
    } else if (back) {
      Continue(Going::kBack);
    } else if (back_holds) {
      Continue(Going::kBackHolds);
    } else if (list) {
      debugger_state_.going = Going::kList;
    } else if (word == "where") {
      printer_.Turn(stop->turn, stop->story);
    } else if (word == "why") {
      printer_.Why(stop->timeline.Why());
    } else {
      Complain(printer_.State(rest, *stop));
    }
    return true;
  }

  bool Set(const std::string& word, const std::string& rest) {
    if (word == "break" || word == "b") {
      const absl::StatusOr<Condition> condition = Condition::Parse(rest);
      if (condition.ok()) {
        breaks_.push_back(*condition);
        debugger_state_.breaks.push_back(condition->text());
      }
      Complain(condition.status());
    } else if (word == "delete") {
      breaks_.clear();
      debugger_state_.breaks.clear();
    } else if (word == "only") {
      const std::vector<std::string> what =
          absl::StrSplit(rest, ',', absl::SkipEmpty());
      const absl::StatusOr<TurnFilter> only = TurnFilter::Parse(what);
      if (only.ok()) {
        only_ = *only;
        debugger_state_.only = what;
      }
      Complain(only.status());
    } else if (word == "help") {
      std::printf("%s", std::string(kHelp).c_str());
    } else {
      return false;
    }
    return true;
  }

  void Next(const std::string& count) {
    uint64_t turns = 1;
    if (!count.empty() && (!absl::SimpleAtoi(count, &turns) || turns == 0)) {
      Say(absl::StrCat("'", count, "' is no number of turns"));
      return;
    }
    debugger_state_.going = Going::kShown;
    debugger_state_.count = turns;
  }

  void Continue(Going going) {
    if (breaks_.empty() && going != Going::kBack) {
      Say("no condition is set: break CONDITION");
      return;
    }
    debugger_state_.going = going;
    debugger_state_.count = 0;
    debugger_state_.target = debugger_state_.at;
  }

  void GoTo(const std::string& place, bool why) {
    const absl::StatusOr<RunPosition> position = RunPosition::Parse(place);
    if (!position.ok()) return Complain(position.status());
    debugger_state_.going = Going::kPlace;
    debugger_state_.place = place;
    debugger_state_.why = why;
  }

  const Run& run_;
  const RunPrinter printer_;
  const uint64_t steps_between_copies_;
  ProcessSnapshots copies_;
  DebuggerState debugger_state_;
  std::vector<Condition> breaks_;  // as orders_ has them
  TurnFilter only_;                // likewise
  bool ended_ = false;
  uint64_t first_ = 1;                    // turn of this search
  Place last_;                            // turn so far
  uint64_t steps_ = 0;                    // since the newest copy
  std::map<raft::NodeId, Turn> reached_;  // the last turn of each member
};

}  // namespace

void Debug(const Run& run, const ShowOptions& options) {
  Debugger(run, options).Do();
}

}  // namespace raregistry::tools

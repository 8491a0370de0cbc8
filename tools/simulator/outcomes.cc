#include "tools/simulator/outcomes.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "sim/scenario/time_text.h"
#include "tools/debugger/condition.h"
#include "tools/debugger/show.h"
#include "tools/simulator/progress.h"

namespace raregistry::tools {
namespace {

using ExpectationKind = sim::Expectation::Kind;

std::string Moment(raft::Time at) { return Seconds(at - raft::Time()); }

UnmetExpectation Unjudged(const sim::Expectation& expected, raft::Time at,
                          const std::string& why) {
  return {expected, at,
          absl::StrCat("`", ToText(expected),
                       "`: it cannot be judged, because ", why),
          /*judged=*/false};
}

// Follows one condition through the turns of a run.
class ConditionWatch {
 public:
  // When the clients leave at `end`, every name is released. That proves
  // nothing, so no window reaches beyond it.
  ConditionWatch(const sim::Expectation& expected, raft::Time end,
                 const std::vector<FatalFreeze>* fatal_freezes)
      : expected_(expected),
        fatal_freezes_(fatal_freezes),
        condition_(*Condition::Parse(expected.condition)),
        from_(expected.from_us.value_or(0)),
        until_(std::min(end.micros(), expected.until_us.value_or(INT64_MAX))),
        end_(end) {
    if (!condition_.key().empty()) {
      unseen_.push_back(
          *Condition::Parse("key=" + std::string(condition_.key())));
    }
    if (const std::optional<int64_t> session = condition_.session()) {
      unseen_.push_back(*Condition::Parse(absl::StrCat("session=", *session)));
    }
  }

  void OnTurn(const Stop& stop) {
    const Turn& turn = stop.turn;
    std::erase_if(unseen_,
                  [&](const Condition& one) { return one.Holds(turn, false); });
    if (condition_.Has("paused")) return WatchPauses(stop);
    if (!condition_.Holds(turn, stop.timeline.no_majority())) {
      return EndEpisode(turn.place.member, turn.at);
    }
    if (condition_.IsState()) {
      since_.emplace(turn.place.member, turn.at);
    } else {
      Add({turn.place.member, turn.at, turn.at});
    }
  }

  void OnEnd(raft::NodeId member, raft::Time at) {
    EndEpisode(member, at);
    if (condition_.HoldsWhileDown(member)) since_.emplace(member, at);
  }

  std::optional<UnmetExpectation> Finish() {
    while (!since_.empty()) EndEpisode(since_.begin()->first, end_);
    if (expected_.kind == ExpectationKind::kSeen) {
      if (first_.has_value()) return std::nullopt;
      return Unmet(until_, NeverSeenText());
    }
    if (first_.has_value()) return Unmet(first_->begin, HeldText());
    if (from_ >= end_ || expected_.until_us > end_.micros()) {
      return Unjudged(expected_, end_, "the run ended at " + Moment(end_));
    }
    if (unseen_.empty()) return std::nullopt;
    const Condition& first = unseen_.front();
    return Unjudged(
        expected_, until_,
        absl::StrCat(
            "nothing in the run involves ",
            first.key().empty() ? first.text() : std::string(first.key())));
  }

 private:
  // A time in which the condition holds for a member.
  struct Episode {
    raft::NodeId member;
    raft::Time begin;
    raft::Time end;
  };

  // A node that has lost its disk returns as another incarnation.
  void EndEpisode(raft::NodeId member, raft::Time at) {
    const auto held = std::ranges::find(
        since_, member.slot, [](const auto& one) { return one.first.slot; });
    if (held == since_.end()) return;
    Add({held->first, held->second, at});
    since_.erase(held);
  }

  // The other words may hold in the turn before a pause, or in the one after.
  void WatchPauses(const Stop& stop) {
    const Turn& turn = stop.turn;
    const raft::NodeId member = turn.place.member;
    Turn& last = last_turns_[member];
    const auto holds = [&](const Turn& one) {
      return one.place.valid() &&
             condition_.Holds(one, stop.timeline.no_majority());
    };
    last.paused = turn.paused;
    if (holds(last) || holds(turn)) {
      AddPause(member,
               raft::Time(turn.at.micros() - turn.paused.length.value()),
               turn.at);
    }
    last = turn;
    for (const FatalFreeze& freeze : *fatal_freezes_) {
      if (freeze.member != member || freeze.last_turn != turn.at) continue;
      last.paused = {freeze.length};
      if (holds(last)) {
        AddPause(member, freeze.begin, freeze.begin + freeze.length);
      }
    }
  }

  // A pause counts if it overlaps the window, or ends just as that begins.
  void AddPause(raft::NodeId member, raft::Time begin, raft::Time end) {
    if (begin < until_) Add({member, begin, end + raft::Duration(1)});
  }

  void Add(Episode episode) {
    const bool inside = episode.begin <= until_ &&
                        (episode.begin >= from_ || episode.end > from_);
    if (inside) episode.begin = std::max(episode.begin, from_);
    count_ += inside ? 1 : 0;
    std::optional<Episode>& first = inside ? first_ : first_outside_;
    if (!first.has_value() || episode.begin < first->begin) first = episode;
  }

  UnmetExpectation Unmet(raft::Time at, const std::string& why) const {
    return {expected_, at, absl::StrCat("`", ToText(expected_), "`: ", why)};
  }

  std::string HeldText() const {
    std::string text = absl::StrCat("it held on ", ToString(first_->member),
                                    " at ", Moment(first_->begin));
    text += condition_.IsState() || condition_.Has("paused")
                ? ", for " + Seconds(first_->end - first_->begin)
                : ", for one turn";
    if (count_ > 1) absl::StrAppend(&text, "; ", count_, " times in all");
    return text;
  }

  std::string NeverSeenText() const {
    std::string text =
        absl::StrCat("never seen: ", condition_.text(), ", from ",
                     Moment(from_), " until ", Moment(until_));
    if (first_outside_.has_value()) {
      absl::StrAppend(&text, "; it held on ", ToString(first_outside_->member),
                      " at ", Moment(first_outside_->begin));
    }
    return text;
  }

  sim::Expectation expected_;
  const std::vector<FatalFreeze>* fatal_freezes_;
  Condition condition_;
  std::vector<Condition> unseen_;  // its key and session, until a turn has them
  raft::Time from_;
  raft::Time until_;
  raft::Time end_;
  std::map<raft::NodeId, raft::Time> since_;  // of the unfinished episodes
  std::map<raft::NodeId, Turn> last_turns_;   // only for `paused`
  std::optional<Episode> first_;
  std::optional<Episode> first_outside_;  // of the window
  uint64_t count_ = 0;
};

std::optional<UnmetExpectation> JudgeGap(const sim::Expectation& expected,
                                         const sim::WriteTimes& writes) {
  const int64_t from_us = expected.from_us.value_or(writes.from_us());
  const int64_t wanted_us = expected.until_us.value_or(writes.until_us());
  const int64_t until_us = std::min(wanted_us, writes.until_us());
  const sim::WriteGap gap = writes.Longest(from_us, until_us);
  const bool at_most = expected.kind == ExpectationKind::kGapAtMost;
  if (!at_most && gap.length_us >= expected.gap_us) return std::nullopt;
  if (at_most && gap.length_us <= expected.gap_us) {
    if (until_us == wanted_us && until_us - from_us > expected.gap_us) {
      return std::nullopt;
    }
    return Unjudged(
        expected, raft::Time(until_us),
        absl::StrCat("the writes began at ",
                     Moment(raft::Time(writes.from_us())), " and ended at ",
                     Moment(raft::Time(writes.until_us()))));
  }
  const raft::Time from(gap.from_us);
  const raft::Duration length(gap.length_us);
  return UnmetExpectation{
      expected, from + raft::Duration(std::min(gap.length_us, expected.gap_us)),
      absl::StrCat("`", ToText(expected), "`: ",
                   at_most ? "no write was acknowledged for "
                           : "the longest time without a write was only ",
                   Seconds(length), ", from ", Moment(from), " until ",
                   Moment(from + length))};
}

bool IsSeen(const sim::Expectation& expectation) {
  return expectation.kind == ExpectationKind::kSeen;
}

void JudgeResults(const SimulatedRun& run,
                  std::vector<UnmetExpectation>* unmet) {
  const std::vector<sim::TimedOperation>& all = run.scenario().operations;
  for (size_t position = 0; position < all.size(); ++position) {
    const sim::TimedOperation& operation = all[position];
    const std::optional<registry::Error> got = ResultOf(run, position);
    if (!operation.result.has_value() || got == operation.result) continue;
    const raft::Time at(operation.at_us);
    unmet->push_back(
        {position, std::min(at, run.end()),
         absl::StrCat("`op ", sim::TimeText(operation.at_us), " ",
                      ToText(operation), "`: ",
                      got.has_value()
                          ? "the client got " + std::string(ToString(*got))
                          : "the client got no result, because it was not "
                            "running or the run ended")});
  }
}

}  // namespace

std::optional<registry::Error> ResultOf(const SimulatedRun& run,
                                        size_t position) {
  const auto response = run.result().responses.find(position);
  if (response == run.result().responses.end()) return std::nullopt;
  return registry::ErrorOf(response->second);
}

std::string UnmetExpectation::kind() const {
  const auto* expectation = std::get_if<sim::Expectation>(&line);
  if (expectation == nullptr) return "result";
  if (expectation->is_gap()) return "write_gap";
  return IsSeen(*expectation) ? "seen" : "never";
}

absl::Status CheckCondition(const sim::Expectation& expectation,
                            const sim::WorldConfig& config) {
  const absl::StatusOr<Condition> condition =
      Condition::Parse(expectation.condition);
  if (!condition.ok() || IsSeen(expectation)) return condition.status();
  const std::string why = condition->WhyNeverSimulated(config.nodes);
  return why.empty() ? absl::OkStatus() : absl::InvalidArgumentError(why);
}

std::vector<UnmetExpectation> JudgeOutcomes(
    const std::vector<sim::Expectation>& expected, const SimulatedRun& run) {
  std::vector<UnmetExpectation> unmet;
  std::vector<ConditionWatch> watches;
  for (const sim::Expectation& one : expected) {
    if (!one.is_gap()) {
      watches.emplace_back(one, run.end(), &run.fatal_freezes());
    } else if (auto failed = JudgeGap(one, run.result().writes)) {
      unmet.push_back(*std::move(failed));
    }
  }
  JudgeResults(run, &unmet);
  if (!watches.empty()) {
    Walk(
        run, {.texts = false, .names_max = SIZE_MAX},
        [&](const Stop& stop) {
          if (stop.turn.at > run.end()) return false;
          for (ConditionWatch& watch : watches) watch.OnTurn(stop);
          return true;
        },
        [&](raft::NodeId member, raft::Time at) {
          for (ConditionWatch& watch : watches) watch.OnEnd(member, at);
        });
  }
  for (ConditionWatch& watch : watches) {
    if (auto failed = watch.Finish()) unmet.push_back(*std::move(failed));
  }
  std::ranges::stable_sort(unmet, {}, &UnmetExpectation::at);
  return unmet;
}

std::string NotesOf(const std::vector<UnmetExpectation>& unmet) {
  std::string notes;
  for (const UnmetExpectation& one : unmet) {
    absl::StrAppend(&notes, "violation\t", one.at.micros(),
                    "\t0\tfailed expectation: ", one.text, "\n");
  }
  return notes;
}

OutcomeVerdict JudgeSeeds(
    const sim::ScenarioFile& file, const SweepOptions& sweep, bool strict,
    const std::function<std::optional<sim::Scenario>(uint64_t)>& scenario_of) {
  std::vector<sim::Expectation> expected = file.outcomes;
  const bool has_results = sim::ExpectsResults(file.scenario);
  std::vector<std::string> wanted;
  for (const sim::Expectation& one : expected) {
    if (IsSeen(one)) wanted.push_back(ToText(one).substr(sizeof "seen"));
  }
  OutcomeVerdict verdict;
  std::vector<SweepFailure> unseen;
  std::string seen_with;
  Progress progress;
  for (uint64_t seed = sweep.first_seed;
       (has_results || !expected.empty()) && seed <= sweep.last_seed; ++seed) {
    std::optional<sim::Scenario> scenario = scenario_of(seed);
    if (!scenario.has_value()) continue;
    progress.Show(absl::StrCat("judging the expectations of seed ", seed));
    if (!strict) unseen.clear();
    const SimulatedRun run(*std::move(scenario));
    for (const UnmetExpectation& one : JudgeOutcomes(expected, run)) {
      (one.kind() == "seen" ? unseen : verdict.failures)
          .push_back(
              {seed, std::string(kExpectationKind), one.kind(), one.text});
    }
    if (!unseen.empty() || !seen_with.empty()) continue;
    seen_with = strict && sweep.first_seed != sweep.last_seed
                    ? "each seed"
                    : absl::StrCat("--seed=", seed);
    if (!strict) std::erase_if(expected, IsSeen);
  }
  progress.Clear();
  if (unseen.empty() && !wanted.empty() && !seen_with.empty()) {
    verdict.seen = absl::StrCat("seen with ", seen_with, ": ",
                                absl::StrJoin(wanted, "; "), "\n");
  }
  verdict.failures.insert(verdict.failures.end(), unseen.begin(), unseen.end());
  std::ranges::stable_sort(verdict.failures, {}, &SweepFailure::seed);
  return verdict;
}

}  // namespace raregistry::tools

#include "sim/judgments.h"

#include <algorithm>

#include "sim/scenario/mixed.h"

namespace raregistry::sim {
namespace {

// The prefixes of the counters.
constexpr std::string_view kJudgments = "judged:";
constexpr std::string_view kRunsOfRule = "runs_judged:";
constexpr std::string_view kRunsOfFamily = "runs_under:";
constexpr std::string_view kCountedRuns = "runs_counted";
constexpr std::string_view kNodesOfRule = "nodes_judged:";
constexpr std::string_view kNodesOfFault = "nodes_hit:";
constexpr std::string_view kCountedNodes = "nodes_counted";

std::string Name(std::string_view prefix, std::string_view subject) {
  return std::string(prefix).append(subject);
}

std::string NameOfPair(std::string_view rule, std::string_view family) {
  return Name(kRunsOfFamily, rule).append("+").append(family);
}

uint64_t ValueOf(const std::vector<Count>& counts, std::string_view name) {
  const auto found = std::ranges::find(counts, name, &Count::first);
  return found == counts.end() ? 0 : found->second;
}

}  // namespace

JudgmentCounts* JudgmentLog::counts(const SimEvent& event) {
  using Kind = SimEvent::Kind;
  const bool of_process = event.kind == Kind::kTurn ||
                          event.kind == Kind::kDiskJob ||
                          event.kind == Kind::kRestart;
  return of_process && event.who < counts_.size() ? &counts_[event.who]
                                                  : counts();
}

JudgmentCounts JudgmentLog::Sum() const {
  JudgmentCounts sum;
  for (const JudgmentCounts& part : counts_) {
    for (const auto& [rule, times] : part) sum[rule] += times;
  }
  return sum;
}

void JudgmentLog::OnHeal(const FaultPlan& plan,
                         const std::vector<Strike>& strikes) {
  counts_at_heal_.assign(counts_.begin(), counts_.end() - 1);
  for (const Strike& strike : strikes) {
    const Fault& fault = plan.at(strike.fault);
    if (strike.withheld || VictimsOf(fault).empty()) continue;
    hits_.emplace(
        VictimsOf(fault).front().Resolve(strike.leader, counts_at_heal_.size()),
        NameOf(fault));
  }
}

void JudgmentLog::NoteFaults(const SimulationResult& so_far) {
  for (const FaultFamily& family : FaultFamilies()) {
    if (!counts_before_family_.contains(family.name) &&
        (ValueOf(so_far.faults, family.counter) > 0 ||
         ValueOf(so_far.counts, family.counter) > 0)) {
      counts_before_family_.emplace(family.name, Sum());
    }
  }
}

void JudgmentLog::AddTo(SimulationResult* result) const {
  std::vector<Count>& out = result->counts;
  out.emplace_back(kCountedRuns, 1);
  const JudgmentCounts sum = Sum();
  for (const auto& [rule, times] : sum) {
    out.emplace_back(Name(kJudgments, rule), times);
    out.emplace_back(Name(kRunsOfRule, rule), 1);
  }
  for (const auto& [family, before] : counts_before_family_) {
    out.emplace_back(Name(kRunsOfFamily, family), 1);
    for (const auto& [rule, times] : sum) {
      const auto earlier = before.find(rule);
      if (earlier != before.end() && earlier->second == times) continue;
      out.emplace_back(NameOfPair(rule, family), 1);
    }
  }
  JudgmentCounts nodes;
  for (uint32_t node = 0; node < counts_at_heal_.size(); ++node) {
    ++nodes[std::string(kCountedNodes)];
    std::vector<std::string> subjects = {""};
    for (const auto& [rule, times] : counts_[node]) {
      const auto earlier = counts_at_heal_[node].find(rule);
      if (earlier == counts_at_heal_[node].end() || earlier->second < times) {
        ++nodes[Name(kNodesOfRule, rule)];
        subjects.push_back(rule + "@");
      }
    }
    for (const auto& [victim, fault] : hits_) {
      if (victim != node) continue;
      for (const std::string& subject : subjects) {
        ++nodes[Name(kNodesOfFault, subject).append(fault)];
      }
    }
  }
  out.insert(out.end(), nodes.begin(), nodes.end());
}

uint64_t TimesJudged(const std::vector<Count>& sums, std::string_view rule) {
  return ValueOf(sums, Name(kJudgments, rule));
}

Meetings MeetingsOf(const std::vector<Count>& sums, std::string_view rule,
                    std::string_view family) {
  const uint64_t runs = std::max<uint64_t>(1, ValueOf(sums, kCountedRuns));
  return {.seen = ValueOf(sums, NameOfPair(rule, family)),
          .expected = ValueOf(sums, Name(kRunsOfRule, rule)) *
                      ValueOf(sums, Name(kRunsOfFamily, family)) / runs};
}

Meetings MeetingsAtVictims(const std::vector<Count>& sums,
                           std::string_view rule, std::string_view fault) {
  const uint64_t nodes = std::max<uint64_t>(1, ValueOf(sums, kCountedNodes));
  return {.seen = ValueOf(sums,
                          Name(kNodesOfFault, rule).append("@").append(fault)),
          .expected = ValueOf(sums, Name(kNodesOfRule, rule)) *
                      ValueOf(sums, Name(kNodesOfFault, fault)) / nodes};
}

}  // namespace raregistry::sim

#include "sim/sleeping_rules.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/str_split.h"
#include "sim/judgments.h"
#include "sim/rules/rules.h"
#include "sim/scenario/mixed.h"
#include "sim/scenario/worlds.h"

namespace raregistry::sim {
namespace {

constexpr uint64_t kMeetingsExpected = 20;

// In the tables below, a list of rules has the names of rules, and the first
// words of groups in rules/README.md.

// The runs that must exercise a rule.
struct Home {
  std::string_view world;
  Profile profile = Profile::kAll;
  bool operator==(const Home&) const = default;
};

// A rule should cover every family of faults, except in these pairs.
struct Uncovered {
  const char* rules;
  const char* families;
};
constexpr Uncovered kUncovered[] = {
    // A lease promises nothing if a clock exceeds the declared error.
    {"Names HTTP runs_while_held", "wild_clock"},
    // This workload changes the members itself, and old releases cannot enroll.
    {"Rejoining", "membership upgrade"},
    // It also uses up the faulty minority, and its rules end at a disaster.
    {"Rejoining", "lasting degraded recover restore format"},
    {"healthy_catch_up", "disk_loss clone"},
    // Hosts that embed nodes keep failing after the heal.
    {"prompt_cleanup", "embedded"},
    // The faults of a degraded run replace all others.
    {"Service",
     "power_loss pause disk_error disk_damage wild_clock membership upgrade "
     "disk_loss clone lasting recover restore format"},
    // The bound holds only with working disks and clocks, from version 2 on.
    {"lease_bound",
     "disk_error disk_damage full_disk wild_clock upgrade lasting"},
    // Neither a disaster nor embedded nodes are combined with lasting faults.
    {"Disaster", "lasting degraded"},
    {"healthy_catch_up", "embedded recover restore format"},
    // Disks work again from the heal on, and few lasting faults restart a node.
    {"halt lost_copy recovery refused_for_nothing durable_disk durable_log "
     "boot stranger identity refused_member",
     "lasting degraded"},
    // The protocol clients follow one log, so they stop at a disaster.
    {"Responses client lease lease_belief progress calls_answered "
     "watches_catch_up",
     "recover restore format"},
    // A recovered cluster starts with one node.
    {"deposed_answers committed_never_dropped removed_for_nothing",
     "recover restore format"},
};

bool Contains(const char* list, const std::string& word) {
  const std::vector<std::string> words = absl::StrSplit(list, ' ');
  return std::ranges::count(words, word) > 0;
}

bool IsListed(const Rule& rule, const char* list) {
  return Contains(list, rule.name) ||
         Contains(list, rule.group.substr(0, rule.group.find_first_of(" ,")));
}

Home HomeOf(const Rule& rule) {
  // The sweep itself checks these.
  if (IsListed(rule, "worker digest seal")) return {};
  for (const WorldKind& world : WorldKinds()) {  // The first that lists it.
    for (const auto& [profile, rules] : world.required_rules) {
      if (IsListed(rule, rules)) return {world.name, profile};
    }
  }
  return {kClusterWorld};
}

bool ShouldCover(const Rule& rule, const FaultFamily& family) {
  // Directories are formatted before the first fault, and the other rules
  // make promises only about a cluster without faults.
  if (IsListed(rule,
               "format answered_at_once learns_of_removal "
               "slow_link_keeps_names slow_link_loads_views Neighbors")) {
    return false;
  }
  // A corner case has only the faults of its script.
  if (HomeOf(rule).profile == Profile::kCorners) return false;
  // Without an upgrade, the version rises only at the first election.
  if (rule.name == "version") return family.name == "upgrade";
  return std::ranges::none_of(kUncovered, [&](const Uncovered& pairs) {
    return IsListed(rule, pairs.rules) &&
           Contains(pairs.families, std::string(family.name));
  });
}

}  // namespace

std::vector<std::string> IdleRules(const std::vector<Count>& sums,
                                   std::string_view world, Profile profile) {
  std::vector<std::string> idle;
  for (const Rule& rule : AllRules()) {
    if (HomeOf(rule) == Home{world, profile} &&
        TimesJudged(sums, rule.name) == 0) {
      idle.push_back(rule.name);
    }
  }
  return idle;
}

std::vector<std::string> SleepingRules(const std::vector<Count>& sums) {
  std::vector<std::string> pairs;
  for (const Rule& rule : AllRules()) {
    for (const FaultFamily& family : FaultFamilies()) {
      const Meetings meetings = MeetingsOf(sums, rule.name, family.name);
      if (meetings.expected >= kMeetingsExpected && meetings.seen == 0 &&
          ShouldCover(rule, family)) {
        pairs.push_back(PairName(rule.name, family));
      }
    }
    for (const Fault& fault : AllFaultKinds()) {
      const Meetings meetings =
          MeetingsAtVictims(sums, rule.name, NameOf(fault));
      if (meetings.expected >= kMeetingsExpected && meetings.seen == 0) {
        pairs.push_back(rule.name + "@" + std::string(NameOf(fault)));
      }
    }
  }
  return pairs;
}

}  // namespace raregistry::sim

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

// The first row that lists a rule says which runs must exercise it.
struct Home {
  const char* rules;
  const char* world;
  Profile profile = Profile::kAll;
};
constexpr Home kHomes[] = {
    {"worker digest seal", ""},  // The sweep itself checks these.
    {"lease_bound", kClusterWorld, Profile::kLeases},
    {"answered_at_once", kClusterWorld, Profile::kQuiet},
    {"slow_link_catch_up log_stands_still watch_time", kClusterWorld,
     Profile::kCorners},
    {"writes_commit names_kept views_recent views_catch_up leader_stays",
     kClusterWorld, Profile::kDegraded},
    {"lost_copy", kClusterWorld, Profile::kDisk},
    {"earlier_life_answers_nothing", kMixedWorld},
    {"learns_of_removal", "names", Profile::kHealthy},
    {"lost_majority_waits", "rejoin"},
    {"Neighbors", "neighbors"},
    {"Diagnosis", "incidents"},
    {"Backups Messages Service Names HTTP Actors Rejoining past_is_exact "
     "past_is_readable past_has_no_gap past_time_is_true archive_yields "
     "archive_is_bounded undo_saves_first undo_follows_plan Disaster",
     kMixedWorld},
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
  for (const Home& home : kHomes) {
    if (IsListed(rule, home.rules)) return home;
  }
  return {"", kClusterWorld};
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
    const Home home = HomeOf(rule);
    if (home.world == world && home.profile == profile &&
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
  }
  return pairs;
}

}  // namespace raregistry::sim

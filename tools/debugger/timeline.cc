#include "tools/debugger/timeline.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tools/debugger/message_text.h"

namespace raregistry::tools {
namespace {

using registry::Reason;

// Shorter ones are in every run, and change nothing.
constexpr raft::Duration kLongPause = raft::Millis(500);
constexpr raft::Duration kSlowDisk = raft::Millis(250);
constexpr raft::Duration kLongElection = raft::Millis(1'000);

constexpr uint64_t kActionsListed = 3;
// A series of actions ends after this time without another action.
constexpr raft::Duration kSeriesGap = raft::Millis(2'000);

std::string Names(const std::vector<raft::NodeId>& members) {
  std::string text;
  for (size_t i = 0; i < members.size(); ++i) {
    const char* between = i == 0                    ? ""
                          : i + 1 == members.size() ? " and "
                                                    : ", ";
    absl::StrAppend(&text, between, ToString(members[i]));
  }
  return text;
}

std::string WhyGone(const NameChange& name, bool evicted = false) {
  const registry::RegistrationChange& change = name.change;
  const std::string session =
      SessionWords(change.registration.pid.session, name.holder);
  switch (change.gone) {
    case Reason::kLeaseRanOut:
      return absl::StrCat("the lease of ", session, " ran out");
    case Reason::kConnectionClosed:
      return absl::StrCat("the client of ", session, " is gone");
    case Reason::kSessionEnded:
      return session + (evicted ? " was evicted" : " ended");
    case Reason::kProcessEnded:
      if (IsDeactivation(change)) return "the actor was deactivated";
      return absl::StrCat("process ", Words(change.registration.pid), " ended");
    case Reason::kTakenAway:
      return "it was taken away";
    default:
      return "it was given back";
  }
}

std::string PauseWords(const NodePause& pause) {
  using enum NodePause::Certainty;
  const NodePause::Certainty certainty = pause.certainty;
  const bool whole = certainty == kExact || certainty == kAmbiguous;
  const std::string length = (whole ? "" : "at least ") + Seconds(pause.length);
  if (certainty == kAmbiguous || certainty == kAmbiguousLowerBound) {
    return " did not run for " + length + ", or the network held its messages";
  }
  return " runs again after a pause of " + length;
}

// The owner did not give the name back: its client was lost.
bool IsLoss(Reason reason) {
  return reason == Reason::kLeaseRanOut || reason == Reason::kConnectionClosed;
}

bool Has(const Turn& turn, raft::ProbeId probe) {
  return (turn.facts.events.probes >> static_cast<int>(probe) & 1) != 0;
}

}  // namespace

void Timeline::Note(std::string_view kind, std::string text, Story* story,
                    raft::Duration lasted) const {
  story->push_back({.place = last_.place,
                    .at = last_.at,
                    .kind = kind,
                    .text = std::move(text),
                    .lasted = lasted});
}

void Timeline::OnNote(const RunObserver::Note& note) {
  // A broken rule is told again and again, until the run ends.
  if (!notes_.empty() && notes_.back().text == note.text) return;
  notes_.push_back({.at = note.at,
                    .kind = note.kind,
                    .text = note.text,
                    .lasted = note.lasts});
}

std::vector<RunEvent> Timeline::TakeNotes() {
  SummarizeActions(/*at_end=*/true, &notes_);
  return std::exchange(notes_, {});
}

std::vector<RunEvent> Timeline::Add(const Turn& turn) {
  if (views_.empty()) inherited_ = turn.after.last;
  last_ = turn;
  Story story = std::exchange(notes_, {});
  voters_.Update(turn);
  AddDelays(turn, &story);
  AddConnections(turn, &story);
  AddRoles(turn, &story);
  AddFailedElections(turn, &story);
  AddMembers(turn, &story);
  AddActions(turn, &story);
  AddNames(turn, &story);
  AddSuccessors(turn, &story);
  AddAnswers(turn, &story);
  if (Has(turn, raft::ProbeId::kSnapshotInstalled)) {
    Note("snapshot", ToString(turn.place.member) + " installs a snapshot",
         &story);
  }
  for (const std::string& text : turn.refused_saves) Note("save", text, &story);
  if (!turn.unknown.empty() && incomplete_.insert(turn.place.member).second) {
    Note("unknown", turn.unknown, &story);
  }
  if (!turn.differs.empty()) {
    Note("differs", "not as recorded: " + turn.differs, &story);
  }
  SummarizeActions(/*at_end=*/false, &story);
  Remember(turn);
  for (const RunEvent& turned : story) {
    if (turned.kind == "leader" && turn.after.role == raft::Role::kLeader) {
      outage_.clear();
    } else if (turned.kind == "connection" || turned.kind == "majority" ||
               turned.kind == "leader") {
      outage_.push_back(turned);
    }
  }
  return story;
}

// Records the events that may explain later turns.
void Timeline::Remember(const Turn& turn) {
  const raft::NodeId member = turn.place.member;
  views_[member] = turn.after;
  ended_.erase(member);
  for (const Item& item : turn.in) {
    if (item.kind != ItemKind::kMessage || !item.peer.valid()) continue;
    // A former leader's campaign does not postpone anybody's election.
    if (item.mark == Mark::kVote) continue;
    heard_[{member, item.peer}] = {turn.place, turn.at, item.text};
  }
  for (const registry::SessionId session : turn.sessions) {
    alive_[session] = {turn.place, turn.at, "request"};
  }
  for (const SessionEnd& end : turn.ends) {
    session_ends_[end.session] = {end, {turn.place, turn.at, ""}};
  }
  const auto give_up = [&](std::string why) {
    gave_up_[member] = {turn.place, turn.at, std::move(why)};
  };
  if (Has(turn, raft::ProbeId::kDiskHung)) {
    give_up(absl::StrCat("its disk hangs, the others commit without it: job ",
                         turn.before.disk_job, " has taken ",
                         Milliseconds(turn.at - turn.before.disk_since),
                         " so far"));
  } else if (Has(turn, raft::ProbeId::kHandedOverBehind)) {
    give_up("a follower has applied more of the log");
  } else {
    for (const Item& item : turn.in) {
      if (item.mark == Mark::kAskedToHandOver) {
        give_up("it was asked to");
      }
    }
  }
}

Timeline::LastCampaign Timeline::StoodIn(const Turn& turn) const {
  const raft::NodeId member = turn.place.member;
  LastCampaign stood{.campaign = turn.campaign, .leader = turn.before.leader};
  if (turn.campaign == raft::Campaign::kOrdered) {
    for (const Item& item : turn.in) {
      if (item.mark != Mark::kOrderToCampaign) continue;
      stood.leader = item.peer;
      const auto gave_up = gave_up_.find(item.peer);
      if (gave_up == gave_up_.end()) continue;
      stood.causes.push_back(
          {.place = gave_up->second.place,
           .at = gave_up->second.at,
           .kind = "message",
           .text = absl::StrCat(ToString(item.peer),
                                " gives up the lead: ", gave_up->second.text)});
    }
    return stood;
  }
  const auto heard = heard_.find({member, stood.leader});
  if (heard != heard_.end()) {
    stood.silent = turn.at - heard->second.at;
    stood.causes.push_back(
        {.place = heard->second.place,
         .at = heard->second.at,
         .kind = "silence",
         .text = absl::StrCat("silence: the last that ", ToString(member),
                              " heard from ", ToString(stood.leader), ", ",
                              Milliseconds(stood.silent), " before"),
         .lasted = stood.silent});
  }
  return stood;
}

std::string Timeline::ReasonOf(const LastCampaign& stood) const {
  if (!stood.leader.valid()) return "";
  const std::string leader = ToString(stood.leader);
  switch (stood.campaign) {
    case raft::Campaign::kOrdered:
      return absl::StrCat(": ", leader, " handed over to it");
    case raft::Campaign::kClosed:
      return absl::StrCat(": its connection with ", leader, " closed");
    default:
      return absl::StrCat(": it had heard nothing from ", leader, " for ",
                          Milliseconds(stood.silent));
  }
}

void Timeline::AddRoles(const Turn& turn, Story* story) {
  const raft::NodeId member = turn.place.member;
  const std::string name = ToString(member);
  const bool led = turn.before.role == raft::Role::kLeader;
  const bool leads = turn.after.role == raft::Role::kLeader;
  const bool stands = turn.after.role == raft::Role::kPreCandidate ||
                      turn.after.role == raft::Role::kCandidate || leads;
  // Further campaigns have the cause of the first one, until there is a leader.
  if (!stands && (led || turn.after.leader.valid())) stood_.erase(member);
  if (stands && turn.before.role == raft::Role::kFollower &&
      (turn.campaign != raft::Campaign::kAgain || !stood_.contains(member))) {
    stood_[member] = StoodIn(turn);
  }
  if (leads && (!led || turn.after.term != turn.before.term)) {
    Note("leader",
         absl::StrCat(name, " leads term ", turn.after.term.value(),
                      ReasonOf(stood_[member])),
         story);
    unanswered_told_ = false;
  } else if (led && !leads &&
             Has(turn, raft::ProbeId::kLeaderSteppedDownByQuorum)) {
    Note("leader", name + " does not lead any more: it hears no majority",
         story);
  }
}

// A partition or a power loss closes no connection, so the only sign of it is
// that campaigns fail.
void Timeline::AddFailedElections(const Turn& turn, Story* story) {
  const raft::Role role = turn.after.role;
  if (role == raft::Role::kLeader || without_majority_since_.has_value() ||
      (role == raft::Role::kFollower && turn.after.leader.valid())) {
    led_at_ = turn.at;
    elections_fail_ = false;
  } else if (role != raft::Role::kFollower && !no_majority() &&
             led_at_.has_value() && turn.at - *led_at_ >= kLongElection) {
    if (voters_.Untraced(connected_, ended_) > voters_.count() / 2) {
      const raft::Duration lasted = turn.at - *std::exchange(led_at_, {});
      return Note("connection",
                  ToString(turn.place.member) + " has seen no leader for " +
                      Seconds(lasted),
                  story);
    }
    elections_fail_ = true;
    Note("majority",
         "no majority has elected a leader for " + Seconds(turn.at - *led_at_),
         story);
  }
}

// A leader that was deposed and does not know it names old members.
// A cluster that is restored from a backup may have a lower term, but its
// indexes are above those of the cluster that it replaces.
void Timeline::AddMembers(const Turn& turn, Story* story) {
  if (turn.members.empty() || turn.after.last < members_leader_.commit) return;
  if (turn.after.term < members_leader_.term &&
      turn.after.commit <= members_leader_.last) {
    return;
  }
  members_leader_ = turn.after;
  const std::string before = std::exchange(members_, turn.members);
  if (before.empty() || before == members_) return;
  Note("members", "the members are " + members_, story);
}

void Timeline::AddDelays(const Turn& turn, Story* story) {
  const std::string name = ToString(turn.place.member);
  if (turn.paused.length >= kLongPause) {
    Note("pause", name + PauseWords(turn.paused), story, turn.paused.length);
  }
  if (turn.disk_took >= kSlowDisk) {
    Note("disk",
         absl::StrCat("the disk of ", name, " took ",
                      Milliseconds(turn.disk_took), " for a write"),
         story, turn.disk_took);
  }
  if (turn.facts.events.sync_failed) {
    Note("disk", absl::StrCat("the disk of ", name, " has no room for the log"),
         story);
  }
  for (const Item& item : turn.out) {
    if (item.mark == Mark::kHalts) {
      Note("halt", absl::StrCat(name, " ", item.text), story);
    }
  }
}

std::string Timeline::AgeWords(raft::Index entry) const {
  return entry > raft::Index(0) && entry <= inherited_
             ? "before the recording: "
             : "";
}

void Timeline::AddActions(const Turn& turn, Story* story) {
  for (const Action& action : turn.actions) {
    if (action.entry > raft::Index(0)) {
      if (action.entry <= actions_told_) continue;
      actions_told_ = action.entry;
    }
    if (action.evicts) evictions_.insert(action.entry);
    const std::string age = AgeWords(action.entry);
    Series& series = series_[age + action.group];
    if (series.count == 0) series.begin = turn.at;
    series.last = {turn.place, turn.at, "action", age + action.text};
    if (++series.count <= kActionsListed) {
      story->push_back(series.last);
    } else {
      ++series.unlisted;
    }
  }
}

// A summary has the time of its last action. To keep the story in order, all
// summaries are due as soon as there is anything else to report.
void Timeline::SummarizeActions(bool at_end, Story* story) {
  const bool all = at_end || !story->empty();
  for (auto it = series_.begin(); it != series_.end();) {
    Series& series = it->second;
    const bool over = last_.at - series.last.at >= kSeriesGap;
    if (series.unlisted > 0 && (all || over)) {
      RunEvent summary = series.last;
      absl::StrAppend(&summary.text, "; that makes ", Grouped(series.count),
                      " such actions in ", Seconds(summary.at - series.begin));
      story->insert(
          std::ranges::upper_bound(*story, summary.at, {}, &RunEvent::at),
          summary);
      series.unlisted = 0;
    }
    it = over ? series_.erase(it) : std::next(it);
  }
}

// Once for the cluster: each member applies the same entries.
void Timeline::AddNames(const Turn& turn, Story* story) {
  registry::Revision told = names_told_;
  std::map<std::pair<registry::Revision, registry::SessionId>,
           std::pair<const NameChange*, uint64_t>>
      losses;
  for (const NameChange& name : turn.names) {
    const bool lost =
        IsLoss(name.change.gone) || evictions_.contains(name.change.revision);
    if (!lost || name.change.revision <= names_told_) {
      continue;
    }
    told = std::max(told, name.change.revision);
    auto& loss =
        losses[{name.change.revision, name.change.registration.pid.session}];
    if (loss.first == nullptr) loss.first = &name;
    ++loss.second;
  }
  for (const auto& [of, loss] : losses) {
    const auto& [name, count] = loss;
    vacant_[Name(name->registry, name->change.key)] = *name;
    Note(
        "name",
        absl::StrCat(AgeWords(of.first), Name(name->registry, name->change.key),
                     count > 1 ? absl::StrCat(" and ", Grouped(count - 1),
                                              " more names are free: ")
                               : " is free: ",
                     WhyGone(*name, evictions_.contains(of.first))),
        story);
  }
  names_told_ = told;
}

void Timeline::AddSuccessors(const Turn& turn, Story* story) {
  if (vacant_.empty()) return;
  for (const NameChange& name : turn.names) {
    if (name.gone() || name.change.before.has_value()) continue;
    const auto lost = vacant_.find(Name(name.registry, name.change.key));
    // A member that lags applies registrations from before the loss.
    if (lost == vacant_.end() ||
        name.change.revision < lost->second.change.revision) {
      continue;
    }
    Note("holder",
         absl::StrCat(AgeWords(name.change.revision), lost->first,
                      " moves from ", HolderWords(lost->second), " to ",
                      HolderWords(name)),
         story);
    vacant_.erase(lost);
  }
}

std::string Timeline::EndOf(const std::vector<raft::NodeId>& lost) const {
  const auto all = [&](Ending ending) {
    return std::ranges::all_of(lost, [&](raft::NodeId peer) {
      const auto found = ended_.find(peer);
      return found != ended_.end() && found->second == ending;
    });
  };
  const bool one = lost.size() == 1;
  if (all(Ending::kTraceEnds)) {
    return one ? ", whose trace ends here: killed"
               : ", whose traces end here: killed";
  }
  if (all(Ending::kStopped)) return one ? "; it stopped" : "; they stopped";
  if (all(Ending::kDied)) return one ? "; it is down" : "; they are down";
  return "";
}

void Timeline::AddConnections(const Turn& turn, Story* story) {
  std::set<raft::NodeId>& peers = connected_[turn.place.member];
  peers.insert(turn.connected.begin(), turn.connected.end());
  std::vector<raft::NodeId> lost;
  for (const Item& item : turn.in) {
    if (item.kind != ItemKind::kConnection || !item.peer.valid()) continue;
    if (item.mark == Mark::kConnected) {
      peers.insert(item.peer);
    } else if (peers.erase(item.peer) > 0) {
      lost.push_back(item.peer);
    }
  }
  const size_t reached = voters_.Among(peers) + 1;
  const bool enough = reached > voters_.count() / 2;
  const bool votes = voters_.Contains(turn.place.member);
  if (!lost.empty()) {
    Note("connection",
         absl::StrCat(ToString(turn.place.member), " loses ", Names(lost),
                      EndOf(lost)),
         story);
    if (no_majority() || enough || !votes) return;
    if (voters_.MajorityMayBeConnected(connected_, ended_)) {
      Note("connection",
           absl::StrCat(ToString(turn.place.member),
                        " is not connected to a majority"),
           story);
    } else {
      without_majority_since_ = turn.at;
      Note("majority",
           absl::StrCat("no majority: ", reached, " of ", voters_.count(),
                        " members. Nothing is committed from here on"),
           story);
    }
  } else if (without_majority_since_.has_value() && enough && votes) {
    const raft::Duration lasted = turn.at - *without_majority_since_;
    without_majority_since_.reset();
    Note("majority",
         absl::StrCat("a majority is connected again, after ", Seconds(lasted)),
         story, lasted);
  }
}

void Timeline::AddAnswers(const Turn& turn, Story* story) {
  if (unanswered_told_) return;
  for (const Span& call : turn.calls) {
    if (!call.unanswered()) continue;
    Note("answer", "first call without an answer: " + call.text, story);
    unanswered_told_ = true;
    return;
  }
}

void Timeline::WhyNameGone(const NameChange& name, Story* causes) const {
  const registry::RegistrationChange& change = name.change;
  const registry::SessionId session = change.registration.pid.session;
  const auto ended = session_ends_.find(session);
  const std::string entry =
      absl::StrCat("entry ", change.revision.value(),
                   IsLoss(change.gone) || change.gone == Reason::kSessionEnded
                       ? absl::StrCat(" ends session ", session.value())
                       : absl::StrCat(", ", WhyGone(name)));
  Note("name",
       absl::StrCat(Name(name.registry, change.key), " loses its owner ",
                    HolderWords(name), ": ", entry),
       causes);
  if (ended == session_ends_.end()) return;
  const auto& [end, seen] = ended->second;
  const bool expired = end.reason == Reason::kLeaseRanOut;
  causes->push_back(
      {.place = seen.place,
       .at = seen.at,
       .kind = expired ? "timer" : "request",
       .text = absl::StrCat("the leader ", ToString(seen.place.member),
                            " ends session ", session.value(),
                            expired ? ": silent for longer than its lease"
                                    : ": its client is gone")});
  const auto alive = alive_.find(session);
  if (!expired || alive == alive_.end()) return;
  const raft::Duration silent = seen.at - alive->second.at;
  causes->push_back({.place = alive->second.place,
                     .at = alive->second.at,
                     .kind = "silence",
                     .text = absl::StrCat("silence: last request of session ",
                                          session.value(), ", ",
                                          Milliseconds(silent), " before"),
                     .lasted = silent});
}

void Timeline::WhyMessages(Story* causes) const {
  for (const Item& item : last_.in) {
    if (item.routine || item.kind == ItemKind::kTimer) continue;
    Note(ToString(item.kind),
         absl::StrCat(
             item.peer.valid() ? ToString(item.peer) + ": " : "", item.text,
             item.other.valid() ? " (" + ToString(item.other) + ")" : ""),
         causes);
  }
}

// Explains why a call got no response, or why nothing can be committed. Lists
// the failures since there was last a leader, newest first.
bool Timeline::WhyNoAnswer(Story* causes) const {
  const auto failed = std::ranges::find_if(last_.calls, &Span::unanswered);
  const bool fresh = !outage_.empty() && outage_.back().place == last_.place;
  if (outage_.empty() || (failed == last_.calls.end() && !fresh)) return false;
  if (failed != last_.calls.end()) Note("answer", failed->text, causes);
  causes->insert(causes->end(), outage_.rbegin(), outage_.rend());
  return true;
}

std::vector<RunEvent> Timeline::Why(std::string_view key) const {
  Story causes;
  for (const NameChange& name : last_.names) {
    if (!name.gone()) continue;
    if (!key.empty() &&
        absl::StrCat(name.registry, "/", name.change.key) != key) {
      continue;
    }
    WhyNameGone(name, &causes);
    return causes;
  }
  const raft::NodeId member = last_.place.member;
  const auto stood = stood_.find(member);
  if (last_.after.role != last_.before.role && stood != stood_.end() &&
      last_.after.role != raft::Role::kFollower) {
    Note("leader",
         absl::StrCat(ToString(member), " is ",
                      std::string(ToString(last_.after.role)), " of term ",
                      last_.after.term.value(), ReasonOf(stood->second)),
         &causes);
    causes.insert(causes.end(), stood->second.causes.begin(),
                  stood->second.causes.end());
    return causes;
  }
  if (WhyNoAnswer(&causes)) return causes;
  Note("turn", ToString(member) + " takes a turn", &causes);
  WhyMessages(&causes);
  return causes;
}

}  // namespace raregistry::tools

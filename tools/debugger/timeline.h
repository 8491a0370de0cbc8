// Timeline follows the turns of all members of a run. It finds the notable
// events, such as elections and pauses, and explains their causes.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_TIMELINE_H_
#define RAREGISTRY_TOOLS_DEBUGGER_TIMELINE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/base/types.h"
#include "tools/debugger/run.h"
#include "tools/debugger/turn.h"
#include "tools/debugger/voters.h"

namespace raregistry::tools {

// A notable event in a run, or a cause of such an event.
struct RunEvent {
  Place place;
  raft::Time at;
  std::string_view kind;  // "leader", "pause", "disk", "name", "message", ...
  std::string text;
  raft::Duration lasted;  // 0 for an instant
};

class Timeline {
 public:
  // `voters` is the number of voters, including those without a trace.
  explicit Timeline(size_t voters) : voters_(voters) {}

  void OnEnd(raft::NodeId member, Ending ending) {
    ended_[member] = ending;
    connected_.erase(member);
  }
  void OnUnrecorded(raft::NodeId member) {
    ended_.erase(member);
    views_.erase(member);
    if (views_.empty()) led_at_.reset();
  }
  // The note is reported with the events of the next turn.
  void OnNote(const RunObserver::Note& note);
  // Returns the notes and summaries that no turn has reported yet.
  std::vector<RunEvent> TakeNotes();
  // Adds the next turn, in causal order, and returns its notable events.
  std::vector<RunEvent> Add(const Turn& turn);

  // Explains the turn that was added last: first what happened, then its
  // causes, the most direct first. With `key`, it explains that REGISTRY/KEY,
  // if the turn involves it.
  std::vector<RunEvent> Why(std::string_view key = {}) const;

  // The members as of the last turn, omitting those that have not run yet.
  const std::map<raft::NodeId, MemberView>& members() const { return views_; }
  // Whether the member's process has exited.
  bool down(raft::NodeId member) const { return ended_.contains(member); }
  const std::map<raft::NodeId, Ending>& ended() const { return ended_; }
  bool no_majority() const {
    return without_majority_since_.has_value() || elections_fail_;
  }
  const Turn& last() const { return last_; }

 private:
  struct Seen {
    Place place;
    raft::Time at;
    std::string text;
  };
  // A member's most recent campaign: its cause, and how long the leader had
  // been silent.
  struct LastCampaign {
    raft::Campaign campaign = raft::Campaign::kNone;
    raft::NodeId leader;  // that was lost
    raft::Duration silent;
    std::vector<RunEvent> causes;
  };
  // Similar actions in quick succession. Only the first few are listed.
  struct Series {
    raft::Time begin;
    RunEvent last;
    uint64_t count = 0;
    uint64_t unlisted = 0;
  };
  using Story = std::vector<RunEvent>;

  void Note(std::string_view kind, std::string text, Story* story,
            raft::Duration lasted = {}) const;
  void Remember(const Turn& turn);
  void AddRoles(const Turn& turn, Story* story);
  void AddFailedElections(const Turn& turn, Story* story);
  void AddMembers(const Turn& turn, Story* story);
  void AddDelays(const Turn& turn, Story* story);
  void AddActions(const Turn& turn, Story* story);
  void SummarizeActions(bool at_end, Story* story);
  std::string AgeWords(raft::Index entry) const;
  void AddNames(const Turn& turn, Story* story);
  void AddSuccessors(const Turn& turn, Story* story);
  void AddConnections(const Turn& turn, Story* story);
  std::string EndOf(const std::vector<raft::NodeId>& lost) const;
  void AddAnswers(const Turn& turn, Story* story);
  std::string ReasonOf(const LastCampaign& stood) const;
  LastCampaign StoodIn(const Turn& turn) const;
  void WhyNameGone(const NameChange& name, Story* causes) const;
  void WhyMessages(Story* causes) const;
  bool WhyNoAnswer(Story* causes) const;

  Voters voters_;
  Turn last_;
  std::map<raft::NodeId, MemberView> views_;
  std::map<raft::NodeId, std::set<raft::NodeId>> connected_;
  std::map<raft::NodeId, Ending> ended_;
  Story notes_;
  Story outage_;  // what has led to the present lack of a leader or majority
  std::map<std::pair<raft::NodeId, raft::NodeId>, Seen> heard_;  // by, whom
  std::map<registry::SessionId, Seen> alive_;  // the last sign of life
  std::map<registry::SessionId, std::pair<SessionEnd, Seen>> session_ends_;
  std::map<raft::NodeId, Seen> gave_up_;  // when and why it stepped down
  std::map<raft::NodeId, LastCampaign> stood_;
  MemberView members_leader_;  // the leader that reported members_
  std::string members_;        // the last reported membership
  std::optional<raft::Time> without_majority_since_;
  // When a member last knew of a leader, or closed connections explained why
  // not.
  std::optional<raft::Time> led_at_;
  bool elections_fail_ = false;
  // The entries up to here were written before the first turn.
  raft::Index inherited_;
  raft::Index actions_told_;
  std::map<std::string, Series> series_;  // by Action::group
  std::set<raft::Index> evictions_;
  std::set<raft::NodeId> incomplete_;  // Their Turn::unknown was reported.
  registry::Revision names_told_;      // of lost names, up to here
  // The last loss of each reported name that has no new holder yet.
  std::map<std::string, NameChange> vacant_;
  // Initially true, because no response is expected before the first leader.
  bool unanswered_told_ = true;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_TIMELINE_H_

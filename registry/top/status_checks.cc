#include "registry/top/status_checks.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "registry/protocol/counters.h"
#include "registry/text/members.h"
#include "registry/top/cluster_comparison.h"

namespace raregistry::registry {
namespace {

// The first of the statuses with the highest index, or null.
const StatusReply* NewestStatus(const EndpointStatuses& answers,
                                raft::Index StatusReply::*index) {
  const StatusReply* newest = nullptr;
  for (const EndpointStatus& answer : answers) {
    if (answer.status != nullptr &&
        (newest == nullptr || answer.status->*index > newest->*index)) {
      newest = answer.status;
    }
  }
  return newest;
}

// By the newest membership, because a removed node may still list itself.
std::set<raft::NodeId> NewestVoters(const EndpointStatuses& answers) {
  std::set<raft::NodeId> voters;
  const StatusReply* newest = NewestStatus(answers, &StatusReply::commit);
  if (newest == nullptr) return voters;
  for (const MemberStatus& member : newest->members) {
    if (member.before == raft::Standing::kVoter ||
        member.after == raft::Standing::kVoter) {
      voters.insert(member.node);
    }
  }
  return voters;
}

bool SaysStalled(const StatusReply& status, raft::NodeId node) {
  return CounterValue(status, counters::kStalled, ToString(node)) > 0;
}

// A member that was not asked counts if a node that responded reaches it.
bool IsSeen(const EndpointStatuses& answers, const MemberStatus& member) {
  bool reached = false;
  bool silent = false;
  for (const auto& [endpoint, status, denied] : answers) {
    if (status == nullptr) {
      silent |= !denied && endpoint == member.client_address;
    } else if (status->node == member.node) {
      return true;
    } else {
      reached |= CounterValue(*status, counters::kPeerReached,
                              ToString(member.node)) > 0;
    }
  }
  return reached && !silent;
}

class StatusChecks {
 public:
  explicit StatusChecks(const EndpointStatuses& answers) : answers_(answers) {
    for (const EndpointStatus& answer : answers) {
      if (answer.status != nullptr) statuses_.push_back(answer.status);
    }
  }

  std::vector<TopWarning> Run() && {
    CheckPresence();
    CheckLeader();
    CheckFrames();
    CheckRoom();
    CheckStalls();
    CheckClocks();
    CheckMessages();
    CheckVersion();
    CheckReleases();
    CheckOmissions();
    CheckAgreement();
    return std::move(found_);
  }

 private:
  using enum Condition;

  template <typename... Parts>
  void Say(Condition condition, const Parts&... parts) {
    found_.push_back({condition, absl::StrCat(parts...)});
  }
  template <typename... Parts>
  void SayOf(raft::NodeId node, Condition condition, const Parts&... parts) {
    found_.push_back({condition, absl::StrCat(ToString(node), parts...), node});
  }

  void CheckPresence() {
    for (const auto& [endpoint, status, denied] : answers_) {
      if (status == nullptr) {
        if (!denied) Say(kUnreachable, endpoint, " does not respond");
      } else if (status->members.empty()) {
        SayOf(status->node, kJoining,
              " is waiting to join the cluster; see its diagnostic log");
      }
    }
  }

  void CheckLeader() {
    const StatusReply* one = nullptr;
    for (const StatusReply* status : statuses_) {
      if (status->members.empty()) continue;
      if (status->leader.valid()) return;
      one = status;
    }
    if (one == nullptr) return;
    const auto voters = std::ranges::count(one->members, raft::Standing::kVoter,
                                           &MemberStatus::after);
    Say(kNoLeader,
        "the cluster has no leader: names cannot be read or changed until ",
        voters / 2 + 1, " of the ", voters,
        " voters are running and can reach each other",
        std::ssize(statuses_) > voters / 2
            ? "\nif this lasts, the nodes' diagnostic logs say why"
            : "");
  }

  void CheckFrames() {
    const uint64_t window = SpecOf(kInvalidFrames).window_seconds;
    constexpr std::string_view kPrefix = counters::kFramesRefused.name;
    for (const StatusReply* status : statuses_) {
      for (const auto& [name, count] : status->counters) {
        if (!name.starts_with(kPrefix) || count == 0) continue;
        const std::string reason = name.substr(kPrefix.size());
        const auto quiet =
            CounterValue(*status, counters::kFramesQuiet, reason);
        if (quiet >= window) continue;
        Say(kInvalidFrames, ToString(status->node), " rejected ", count,
            " invalid network messages: ", reason);
      }
    }
  }

  void CheckRoom() {
    for (const StatusReply* status : statuses_) {
      if (status->room == Room::kEnough) continue;
      if (status->short_of_memory) {
        SayOf(status->node, kMemory,
              ": the stored data has reached the memory limit of at least one "
              "voter; while this node is the leader, it accepts only writes "
              "that remove data");
        continue;
      }
      SayOf(status->node, kDiskFull, ": the disk is full; ",
            status->room == Room::kShort
                ? "while this node is the leader, it accepts only writes that "
                  "remove data"
                : "this node cannot write its Raft log or acknowledge writes "
                  "until you free disk space");
    }
  }

  void CheckStalls() {
    std::map<std::string, raft::NodeId> stalled;
    for (const raft::NodeId voter : StalledVoters(answers_)) {
      stalled[ToString(voter)] = voter;
    }
    for (const StatusReply* status : statuses_) {
      if (SaysStalled(*status, status->node) &&
          stalled.erase(ToString(status->node)) > 0 &&
          status->room != Room::kNone) {
        SayOf(status->node, kStalled,
              ": this node does not keep up with the cluster, so do not stop "
              "another voter; see its diagnostic log",
              CounterValue(*status, counters::kWaitsForMemory) > 0
                  ? "; it waits for a snapshot to free memory, so check its "
                    "disk's speed and free space"
                  : "");
      }
    }
    const std::set<raft::NodeId> leaderless = VotersWithoutLeader(answers_);
    for (const auto& [name, voter] : stalled) {
      SayOf(voter, kStalled,
            leaderless.contains(voter)
                ? ": this voter knows no leader"
                : ": the leader cannot reach this voter, or it has stalled",
            ", so do not stop another voter");
    }
  }

  void CheckClocks() {
    uint64_t skew_ms = 0;  // Nodes report it only above 1 s.
    for (const StatusReply* status : statuses_) {
      skew_ms =
          std::max(skew_ms, CounterValue(*status, counters::kClockSkewMs));
    }
    if (skew_ms == 0) return;
    const uint64_t tenths = (skew_ms + 50) / 100;
    Say(kClockSkew, "the voters' clocks differ by ", tenths / 10, ".",
        tenths % 10,
        " s, so timers may run early or late; synchronize the clocks");
  }

  void CheckMessages() {
    const StatusReply* newest = NewestStatus(answers_, &StatusReply::applied);
    if (newest == nullptr) return;
    if (CounterValue(*newest, counters::kMessagesCautious) > 0) {
      Say(kHostCrashes,
          "hosts of an actor type have crashed while they ran messages",
          newest->version < kSchedulingSince
              ? ", so only one host at a time takes them, until a minute "
                "passes without a crash"
              : "; until 30 s pass without a crash, only one of the hosts that "
                "embed a node takes them, and last runs wait");
    }
    const uint64_t parked = CounterValue(*newest, counters::kMessagesParked);
    if (parked > 0) {
      Say(kMessagesParked, parked,
          parked == 1 ? " message is" : " messages are",
          " parked after repeatedly crashing or losing a host; see "
          "`registryctl messages list TYPE --failing`");
    }
    const uint64_t late =
        CounterValue(*newest, counters::kMessagesSentInFuture);
    if (late > 0) Say(kTimersLate, LateTimersText(late, "TYPE"));
  }

  // In the middle of an upgrade, or where an operator holds the version.
  void CheckVersion() {
    for (const StatusReply* status : statuses_) {
      if (status->version_held.empty()) continue;
      std::string reasons;
      for (const raft::VersionHeld& held : status->version_held) {
        const std::string_view reason =
            ReasonOf(held.versions, status->version);
        const char* why = "runs an older release";
        if (reason == "silent") why = "has not responded to the leader";
        if (reason == "configured") {
          why = "limits the cluster version with its `cluster_version` setting";
        }
        absl::StrAppend(&reasons, "\n  ", ToString(held.node), " ", why);
      }
      Say(kVersionHeld, "the cluster version cannot advance beyond ",
          status->version.value(), " because:", reasons);
    }
  }

  void CheckReleases() {
    std::map<std::string, std::string> nodes_of;
    for (const auto& [node, release] : KnownReleases(answers_)) {
      std::string& nodes = nodes_of[release];
      absl::StrAppend(&nodes, nodes.empty() ? "" : ", ", ToString(node));
    }
    if (nodes_of.size() < 2) return;
    Say(kReleasesDiffer, "the members run different releases: ",
        absl::StrJoin(nodes_of, "; ", absl::PairFormatter(" on ")));
  }

  // Members that the responding nodes list, but that were not asked.
  void CheckOmissions() {
    std::set<raft::NodeId> covered;
    for (const StatusReply* status : statuses_) covered.insert(status->node);
    for (const StatusReply* status : statuses_) {
      for (const MemberStatus& member : status->members) {
        const bool asked = std::ranges::count(answers_, member.client_address,
                                              &EndpointStatus::endpoint) > 0;
        if (asked || !covered.insert(member.node).second) continue;
        SayOf(member.node, kNotQueried, " at ", member.client_address,
              " is a member, but was not queried because it is not in "
              "--endpoints");
      }
    }
  }

  // With endpoints of two clusters, a client finds one name here and another
  // there. Members of one cluster must reach one state with the same entries.
  void CheckAgreement() {
    std::map<std::pair<raft::ClusterId, raft::Index>, const EndpointStatus*>
        seen;
    for (auto answer = answers_.begin(); answer != answers_.end(); ++answer) {
      const StatusReply* status = answer->status;
      if (status == nullptr) continue;
      const auto is_stranger = [status](const EndpointStatus& other) {
        return other.status != nullptr &&
               InDifferentClusters(*other.status, *status);
      };
      const auto stranger = std::find_if(answers_.begin(), answer, is_stranger);
      if (stranger != answer) {
        Say(kDifferentClusters, stranger->endpoint, " and ", answer->endpoint,
            " are members of different clusters");
      }
      const EndpointStatus& first =
          *seen.try_emplace({status->cluster, status->applied}, &*answer)
               .first->second;
      if (DigestText(*first.status) != DigestText(*status) &&
          !is_stranger(first)) {
        Say(kStatesDiffer, first.endpoint, " and ", answer->endpoint,
            " disagree about the state at index ", status->applied.value());
      }
    }
  }

  const EndpointStatuses& answers_;
  std::vector<const StatusReply*> statuses_;
  std::vector<TopWarning> found_;
};

}  // namespace

std::map<raft::NodeId, std::string> KnownReleases(
    const EndpointStatuses& answers) {
  std::map<raft::NodeId, std::string> releases;
  for (const EndpointStatus& answer : answers) {
    if (answer.status == nullptr) continue;
    releases[answer.status->node] = ReleaseText(answer.status->release);
    for (const auto& [node, release] : answer.status->peer_releases) {
      releases.try_emplace(node, ReleaseText(release));
    }
  }
  return releases;
}

std::vector<TopWarning> CheckStatuses(const EndpointStatuses& answers) {
  return StatusChecks(answers).Run();
}

TopWarning AsSentence(TopWarning finding) {
  std::string& text = finding.text;
  text = EscapedForDisplay(absl::StrReplaceAll(
      text, {{":\n  ", ": "}, {"\n  ", "; "}, {"\n", "; "}}));
  // The other texts begin with a number, a node or an endpoint.
  if (text.starts_with("the ")) text[0] = 'T';
  if (text.starts_with("hosts ")) text[0] = 'H';
  text += '.';
  return finding;
}

std::set<raft::NodeId> VotersWithoutLeader(const EndpointStatuses& answers) {
  const std::set<raft::NodeId> voters = NewestVoters(answers);
  std::set<raft::NodeId> found;
  for (const EndpointStatus& answer : answers) {
    if (answer.status != nullptr && !answer.status->leader.valid() &&
        voters.contains(answer.status->node)) {
      found.insert(answer.status->node);
    }
  }
  return found;
}

std::set<raft::NodeId> StalledVoters(const EndpointStatuses& answers) {
  std::set<raft::NodeId> stalled = VotersWithoutLeader(answers);
  for (const raft::NodeId voter : NewestVoters(answers)) {
    for (const EndpointStatus& answer : answers) {
      if (answer.status != nullptr && SaysStalled(*answer.status, voter)) {
        stalled.insert(voter);
      }
    }
  }
  return stalled;
}

std::optional<uint64_t> SpareVoters(const EndpointStatuses& answers) {
  const StatusReply* newest = NewestStatus(answers, &StatusReply::commit);
  if (newest == nullptr || newest->members.empty()) return std::nullopt;
  const std::set<raft::NodeId> stalled = StalledVoters(answers);
  // During a change, both the old and the new voters need a majority.
  const auto spare_among = [&](raft::Standing MemberStatus::*half) {
    int64_t voters = 0;
    int64_t working = 0;
    for (const MemberStatus& member : newest->members) {
      if (member.*half != raft::Standing::kVoter) continue;
      ++voters;
      if (!stalled.contains(member.node) && IsSeen(answers, member)) ++working;
    }
    return std::max<int64_t>(working - (voters / 2 + 1), 0);
  };
  return std::min(spare_among(&MemberStatus::before),
                  spare_among(&MemberStatus::after));
}

std::string SpareVotersText(uint64_t count) {
  if (count == 0) return "No voter can be spared.";
  return absl::StrCat(count, count == 1 ? " more voter" : " more voters",
                      " may fail.");
}

bool IsLearner(const EndpointStatuses& answers, raft::NodeId node) {
  const StatusReply* newest = NewestStatus(answers, &StatusReply::commit);
  return newest != nullptr &&
         std::ranges::count(newest->members, node, &MemberStatus::node) > 0 &&
         !NewestVoters(answers).contains(node);
}

std::string LateTimersText(uint64_t count, const std::string& shown_type) {
  return absl::StrCat(
      count,
      count == 1 ? " timer or delayed message" : " timers or delayed messages",
      " will run late, because the cluster's clock has gone back; if the clock "
      "is right now, run `registryctl messages reschedule ",
      shown_type, "`, with --timer if others are for a fixed date");
}

}  // namespace raregistry::registry

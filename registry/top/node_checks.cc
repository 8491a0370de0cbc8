// Checks the members, their disks and links, and the stored messages.
#include <algorithm>
#include <string>
#include <utility>

#include "registry/protocol/counters.h"
#include "registry/top/checks.h"
#include "registry/top/figures_text.h"
#include "registry/top/status_checks.h"

namespace raregistry::registry {
namespace {

// A restart may take this long, and so may catching up afterward.
constexpr uint64_t kRestartMicros = 10'000'000;
// An election, a transfer, or a new node's search for the leader is shorter.
constexpr uint64_t kElectionMicros = 3'000'000;
// A link is an outlier if it is this many times slower than usual.
constexpr uint64_t kOutlierFactor = 4;
constexpr uint64_t kOutlierLinkMicros = 40'000;
constexpr uint64_t kMissedHeartbeatsPercent = 8;
constexpr uint64_t kSlowSyncMicros = 100'000;
constexpr uint64_t kStalledSyncMicros = 2'000'000;
constexpr uint64_t kMinuteMicros = 60'000'000;
// The limit of the alert rule.
constexpr uint64_t kMessageWaitMicros = 300'000'000;

// Names what takes the most memory, or returns "" if that is unknown.
std::string LargestConsumer(const top::NodeReport& report) {
  const auto size = [](const top::RegistryMemory& one) {
    return one.name_bytes() + one.record_bytes() + one.message_bytes();
  };
  uint64_t other = report.state_bytes();
  for (const auto& one : report.registries()) {
    other -= std::min(other, size(one));
  }
  if (other > report.state_bytes() / 2) {
    return "receipts, sessions and other data take " + TopSizeText(other);
  }
  if (report.registries().empty()) return "";
  return "the largest registry is " + report.registries(0).name() + " with " +
         TopSizeText(size(report.registries(0)));
}

// Whether the node knows a leader, or has known one until a moment ago.
bool HasLeaderOrJustHad(const NodeView& node) {
  const auto& status = node.member->status;
  return status &&
         (status->leader.valid() ||
          (node.report.has_upkeep() &&
           node.report.upkeep().leaderless_micros() < kElectionMicros));
}

bool HasResponded(const NodeView& node) {
  return node.member->status || node.member->denied;
}

bool HasJustStarted(const NodeView& node) {
  const uint64_t uptime = node.report.uptime_micros();
  return uptime > 0 && uptime < kRestartMicros;
}

bool IsYoung(const NodeView& node) {
  return HasJustStarted(node) && node.report.uptime_micros() < kElectionMicros;
}

class NodeChecks {
 public:
  NodeChecks(const ClusterView& view, Findings* found)
      : view_(view), found_(*found) {}

  void Run() {
    CheckLeader();
    CheckYoungMajority();
    for (const NodeView& node : view_.nodes) {
      CheckContact(node);
      if (!node.member->status) continue;
      CheckSpeed(node);
      CheckRoom(node);
      CheckFiles(node);
    }
    CheckPast(/*for_free_space=*/true);
    CheckPast(/*for_free_space=*/false);
    CheckMessages();
    CheckDispute();
    AddWhatStatusSays();
  }

 private:
  using enum Condition;

  template <typename... Parts>
  void Add(const NodeView& node, Condition condition, const Parts&... parts) {
    found_.Add(
        {condition, absl::StrCat(parts..., "."), node.member->member.node});
  }

  bool HoldsForAMajority(bool (*holds)(const NodeView&)) const {
    int lead = 0;
    for (const NodeView& node : view_.nodes) {
      if (node.member->member.after != raft::Standing::kVoter) continue;
      lead += holds(node) ? 1 : -1;
    }
    return lead > 0;
  }

  void CheckLeader() {
    if (view_.leader.valid()) return;
    if (view_.nodes.empty()) {
      return found_.Add(kNoStatus, "This node has not joined a cluster yet");
    }
    if (view_.statuses.empty()) {
      if (std::ranges::any_of(view_.nodes, HasResponded)) {
        return found_.Add(kNoStatus,
                          "The members refuse to give their status, so the "
                          "cluster's health is unknown");
      }
      return found_.Add(kNoLeader, "No member responds");
    }
    // If each new leader dies, no node lives long enough to miss one for long.
    const bool may_keep_dying = HoldsForAMajority(HasJustStarted) &&
                                !std::ranges::all_of(view_.nodes, HasResponded);
    if (HoldsForAMajority(HasLeaderOrJustHad) && !may_keep_dying) {
      return found_.Add(kElection, "The voters are electing a leader");
    }
    found_.Add(kNoLeader, "The cluster has no leader, so requests fail; ",
               view_.statuses.size(), " of ", view_.nodes.size(),
               " members responded");
  }

  // A majority that keeps dying leaves no witness of its earlier restarts.
  void CheckYoungMajority() {
    if (view_.nodes.size() > 1 && HoldsForAMajority(IsYoung) &&
        std::ranges::any_of(view_.nodes, [](const NodeView& node) {
          return HasJustStarted(node) && node.report.elections_size() > 0;
        })) {
      found_.Add(kNodeRestarts,
                 "A majority of the voters has just restarted, after the "
                 "cluster lost its leader");
    }
  }

  // Whether the leader has lost contact with the member so recently that the
  // member may only be restarting. A majority that keeps dying cannot tell.
  bool MayBeRestarting(const NodeView& node) const {
    if (view_.leading == nullptr || !view_.leading->has_report ||
        !HoldsForAMajority(HasResponded) || HoldsForAMajority(IsYoung)) {
      return false;
    }
    const top::NodeReport& report = view_.leading->report;
    for (const top::Absence& absence : report.upkeep().absences()) {
      if (absence.node() == node.member->member.node.slot) {
        return absence.micros() < kRestartMicros;
      }
    }
    // The status is newer than the report.
    const StatusReply& status = *view_.leading->member->status;
    return FindCounter(status, counters::kPeerReached, node.name) == 0U &&
           CounterValue(status, counters::kStalled, node.name) == 0;
  }

  void CheckContact(const NodeView& node) {
    const auto& status = node.member->status;
    if (IsOutOfReach(view_, node)) return;
    if (!status && node.member->certificate_expired) {
      Add(node, kCertificateExpiry, node.name,
          " cannot be reached over TLS, because its certificate or authority "
          "has expired");
    } else if (!HasResponded(node)) {
      if (MayBeRestarting(node)) {
        return Add(node, kMemberAway, node.name,
                   " has just stopped responding, and may be restarting");
      }
      Add(node, kUnreachable, node.name, " does not respond",
          view_.newest ? view_.Named(" at ", node.member->member.client_address)
                       : "");
    } else if (status && !status->leader.valid() && view_.leader.valid()) {
      if (HasLeaderOrJustHad(node) || MayBeRestarting(node)) {
        return Add(node, kMemberAway, node.name,
                   " is looking for the leader, as after a restart");
      }
      Add(node, kUnreachable, node.name, " has no contact with the leader ",
          ToString(view_.leader));
    }
  }

  void CheckSpeed(const NodeView& node) {
    const uint64_t sync = node.report.sync().mean_micros();
    const uint64_t trip = node.link.round_trip_micros();
    // Other links are no measure, because a member may be in a distant region.
    uint64_t best_trip = trip;
    const auto lower = [](uint64_t* best, uint64_t measured) {
      if (measured > 0) *best = std::min(*best, measured);
    };
    lower(&best_trip, node.link.usual_micros());
    for (const top::PeerLink& back : node.report.peers()) {
      if (back.node() == view_.leader.slot) {
        lower(&best_trip, back.usual_micros());
      }
    }
    if (node.report.pending_sync_micros() >= kStalledSyncMicros ||
        CounterValue(*node.member->status, counters::kDiskStalled) > 0) {
      Add(node, kSlowDisk, "The disk of ", node.name, " has stalled in a sync");
    } else if (sync >= kSlowSyncMicros) {
      Add(node, kSlowDisk, "The disk of ", node.name, " takes ",
          TopTimeText(sync), " per sync");
    }
    if (trip >= std::max(kOutlierFactor * best_trip, kOutlierLinkMicros)) {
      Add(node, kSlowLink, "The link from the leader ", ToString(view_.leader),
          " to ", node.name, " has a round trip of ", TopTimeText(trip),
          " instead of ", TopTimeText(best_trip));
    } else if (node.link.missed_percent() >= kMissedHeartbeatsPercent) {
      Add(node, kSlowLink, "The link between the leader ",
          ToString(view_.leader), " and ", node.name, " loses or delays ",
          node.link.missed_percent(), "% of the heartbeats");
    }
  }

  void CheckRoom(const NodeView& node) {
    const StatusReply& status = *node.member->status;
    if (status.room == Room::kNone ||
        (status.room == Room::kShort && !status.short_of_memory)) {
      Add(node, kDiskFull, "The disk of ", node.name, " is full");
    }
    const uint64_t limit = node.report.state_bytes_max();
    const bool full =
        status.short_of_memory ||
        CounterValue(status, counters::kRecordsFull) > 0 ||
        (limit > 0 && node.report.state_bytes() >= limit / 10 * 9);
    // All nodes hold the same data, so one warning is enough.
    if (!full || found_.Has(kMemory)) return;
    found_.Add(kMemory, "The data is at or near the memory limit",
               limit > 0 ? ", which allows " + TopSizeText(limit) : "",
               view_.newest
                   ? view_.Named("; ", LargestConsumer(view_.newest->report))
                   : "");
  }

  void CheckFiles(const NodeView& node) {
    const top::Upkeep& upkeep = node.report.upkeep();
    const int64_t left = upkeep.certificate_seconds_left();
    if (left != 0) {
      found_.Add(
          kCertificateExpiry, node.name,
          " needs a new certificate or authority; the first one",
          left < 0 ? " has expired"
                   : " expires in " +
                         TopTimeText(static_cast<uint64_t>(left) * 1'000'000));
    }
    if (upkeep.files_rejected()) {
      found_.Add(kFilesRejected, node.name,
                 " has rejected its new configuration or certificates");
    }
  }

  // The nodes of a busy cluster all reach the same limit, and share a notice.
  void CheckPast(bool for_free_space) {
    std::string names;
    top::PastCut best;
    for (const NodeView& node : view_.nodes) {
      const top::PastCut& cut = node.report.upkeep().past_cut();
      if (!node.report.upkeep().has_past_cut() ||
          cut.for_free_space() != for_free_space) {
        continue;
      }
      absl::StrAppend(&names, names.empty() ? "" : ", ", node.name);
      if (cut.reach_micros() >= best.reach_micros()) best = cut;
    }
    if (names.empty()) return;
    found_.Add(kPastCut, names, " deleted past states ",
               for_free_space ? "to free disk space"
                              : "to limit the size of the archive",
               "; the rest covers ",
               best.reach_micros() < kMinuteMicros
                   ? "less than a minute"
                   : "at most " + TopTimeText(best.reach_micros()),
               " instead of ", TopTimeText(best.wanted_micros()));
  }

  // Any other node may be cut off, and have messages that ran long ago.
  void CheckMessages() {
    if (view_.leading == nullptr) return;
    for (const auto& one : view_.leading->report.upkeep().messages()) {
      const std::string type =
          view_.Named("the type ", one.type(), "an actor type");
      if (one.parked() > 0) {
        found_.Add(kMessagesParked, one.parked(),
                   one.parked() == 1 ? " message for " : " messages for ", type,
                   one.parked() == 1 ? " is" : " are",
                   " parked after repeatedly crashing or losing a host");
      }
      if (one.failures() > 0) {
        found_.Add(kMessagesFailing, "A message for ", type, " has failed ",
                   one.failures(), " times in a row",
                   one.failing() > 1
                       ? absl::StrCat(", and ", one.failing(), " await a retry")
                       : "",
                   view_.Named(": ", one.error()));
      }
      if (one.longest_wait_micros() >= kMessageWaitMicros) {
        found_.Add(kMessagesWaiting, "A due message for ", type,
                   " has waited for ", TopTimeText(one.longest_wait_micros()));
      }
    }
  }

  // Whether another finding says why the voter does not keep up.
  bool ExplainsStall(raft::NodeId voter) const {
    if (!view_.leader.valid()) return true;
    if (std::ranges::count(found_.all(), voter, &TopWarning::node) > 0) {
      return true;
    }
    return std::ranges::any_of(view_.nodes, [voter](const NodeView& node) {
      return node.member->member.node == voter && HasJustStarted(node);
    });
  }

  // A new check of `registryctl status` reaches `top` by default.
  bool IsCovered(const TopWarning& finding) const {
    switch (finding.condition) {
      case kUnreachable:
      case kNoLeader:
      case kNotQueried:
        return true;  // The checks above know more about these.
      case kStalled:
        return ExplainsStall(finding.node);
      default:
        return found_.Has(finding.condition);
    }
  }

  void AddWhatStatusSays() {
    std::vector<TopWarning> findings = CheckStatuses(view_.statuses);
    std::erase_if(findings,
                  [this](const TopWarning& one) { return IsCovered(one); });
    for (TopWarning& one : findings) found_.Add(AsSentence(std::move(one)));
  }

  // Busy members are rarely at the same index, so their digests prove little.
  void CheckDispute() {
    for (const NodeView& node : view_.nodes) {
      const auto& status = node.member->status;
      if (status && CounterValue(*status, counters::kStatesDisputed) > 0) {
        return found_.Add(kStatesDiffer,
                          "The members' copies of the data differ, and no "
                          "majority has the same copy, so writes are refused");
      }
    }
  }

  const ClusterView& view_;
  Findings& found_;
};

}  // namespace

void CheckNodes(const ClusterView& view, Findings* found) {
  NodeChecks(view, found).Run();
}

}  // namespace raregistry::registry

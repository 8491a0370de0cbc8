#include "registry/top/conditions.h"

#include <iterator>

#include "raft/base/check.h"

namespace raregistry::registry {
namespace condition_table {
namespace {

using enum Condition;
using enum Severity;

constexpr std::string_view kOnlyHostsKnow =
    "Only the programs measure this, and the rules cover the nodes' metrics.";
constexpr std::string_view kNoProgramMetrics =
    "The metrics do not distinguish programs.";
constexpr std::string_view kNeedsNoAction = "A notice needs no action.";

constexpr ConditionSpec kRows[] = {
    {kStatesDiffer, "states_differ", kCritical, 15, "RaregistryStatesDiffer",
     "",
     "Copy every member's data directory, and follow the recovery steps in the "
     "manual."},
    {kDifferentClusters, "different_clusters", kCritical, 15, "",
     "Each scrape job covers one cluster, whatever a client lists.",
     "List only the nodes of one cluster in the endpoints of every client."},
    {kNoStatus, "no_status", kWarning, 15, "", "It concerns only the viewer.",
     "Use a valid account, and ask a member of the cluster."},
    {kUnreachable, "unreachable", kWarning, 15,
     "RaregistryMemberDown RaregistryMemberStuck RaregistryMemberCutOff "
     "RaregistryOneFailureFromStop",
     "", "Start the node, or repair its network."},
    {kNoLeader, "no_leader", kCritical, 15, "RaregistryNoLeader", "",
     "Start the missing voters. If their disks are lost, recover the cluster."},
    {kSlowDisk, "slow_disk", kWarning, 15, "RaregistryDiskSlow", "",
     "If the node leads and another disk is faster, run `registryctl "
     "transfer`. Stop other users of the disk, or replace it."},
    {kSlowLink, "slow_link", kWarning, 15, "",
     "The usual round trip depends on the deployment.",
     "Repair the network. If all of the leader's links are slow, run "
     "`registryctl transfer`."},
    {kMemory, "memory", kCritical, 15,
     "RaregistryMemoryFull RaregistryRecordsFull", "",
     "Shrink the named registry with `records delete`, `messages discard` or "
     "`unregister`, or raise the memory limit."},
    {kDiskFull, "disk_full", kCritical, 15,
     "RaregistryDiskFull RaregistryDiskFilling", "", "Free disk space."},
    {kStalled, "stalled", kWarning, 15,
     "RaregistryBehind RaregistryOneFailureFromStop", "",
     "Do not stop another voter. Read this voter's diagnostic log."},
    {kClockSkew, "clock_skew", kWarning, 15, "RaregistryClockSkew", "",
     "Synchronize the nodes' clocks."},
    {kCertificateExpiry, "certificate_expiry", kWarning, 15,
     "RaregistryCertificateEnds", "",
     "Put new certificates into the `peer_tls` and `client_tls` directories."},
    {kFilesRejected, "files_rejected", kWarning, 15, "RaregistryFilesRefused",
     "", "Correct the file that the node's diagnostic log names."},
    {kNodeRestarts, "node_restarts", kWarning, 70, "RaregistryRestarts", "",
     "Read the node's diagnostic log and its supervisor's log, and check its "
     "memory limit and its network."},
    {kRepeatedElections, "repeated_elections", kWarning, 70,
     "RaregistryLeaderChanges", "",
     "Check the nodes for crashes, slow disks, CPU overload and network "
     "problems."},
    {kProgramRestarts, "program_restarts", kWarning, 70, "", kNoProgramMetrics,
     "Read the program's log, and run `registryctl history` for its names."},
    {kLostLeases, "lost_leases", kWarning, 70, "", kNoProgramMetrics,
     "Find out why the program crashes, pauses or loses its network, or give "
     "it a longer lease."},
    {kStuckLock, "stuck_lock", kWarning, 15, "",
     "The metrics do not distinguish locks.",
     "Find out what the holder waits for, and restart it if it hangs."},
    {kNoHost, "no_host", kCritical, 15, "RaregistryMessagesWaiting", "",
     "Start or restart the type's hosts. If the type is retired, stop its "
     "callers, and use `registryctl messages discard`."},
    {kHungHandler, "hung_handler", kWarning, 30, "", kOnlyHostsKnow,
     "Kill and restart the program. `registryctl unregister REGISTRY KEY "
     "--force` frees the name, but not the thread."},
    {kSlowHandler, "slow_handler", kWarning, 30, "", kOnlyHostsKnow,
     "Fix the method, or the service that it waits for. If work waits for "
     "threads, add hosts."},
    {kHotKey, "hot_key", kWarning, 30, "", kOnlyHostsKnow,
     "Slow down the named caller, restrict its account, or spread the work "
     "over more keys. More hosts do not help."},
    {kHostFull, "host_full", kWarning, 30, "", kOnlyHostsKnow,
     "Remove the cause that the warning names, for example by adding hosts or "
     "raising a limit."},
    {kCallsFailing, "calls_failing", kCritical, 30, "",
     "Only callers and actor hosts know this, and the rules cover the nodes' "
     "metrics.",
     "Repair what the error names: the handler, the host or server, the path "
     "to its address, or the permissions of the caller."},
    {kHostCrashes, "host_crashes", kWarning, 75, "",
     "It ends by itself, and a message that keeps crashing hosts is parked.",
     "Read the hosts' logs, and run `registryctl messages list TYPE "
     "--failing`."},
    {kMessagesParked, "messages_parked", kWarning, 15,
     "RaregistryMessagesParked", "",
     "Run `registryctl messages list TYPE --failing`. Fix the handler and "
     "retry the message, or discard it."},
    {kMessagesFailing, "messages_failing", kWarning, 15,
     "RaregistryMessagesFailing", "",
     "Run `registryctl messages list TYPE --failing`. Fix the handler and "
     "retry the message, or discard it."},
    {kMessagesWaiting, "messages_waiting", kWarning, 15,
     "RaregistryMessagesWaiting", "",
     "Run `registryctl messages list TYPE`. Look for a handler that hangs, or "
     "add hosts."},
    {kTimersLate, "timers_late", kWarning, 15, "RaregistryTimersSentInFuture",
     "",
     "Check the clocks, and then run `registryctl messages reschedule TYPE`."},
    {kFlood, "flood", kWarning, 15, "",
     "The metrics do not distinguish clients.",
     "Stop the client, revoke all of its account's permissions with "
     "`registryctl account allow NAME --allow=none`, or set a quota."},
    {kOverloaded, "overloaded", kWarning, 15, "",
     "A limit for the latency or the refusals depends on the application.",
     "Reduce the load, or raise the node's CPU limit, connection limit or "
     "quota."},
    {kRefusals, "refusals", kWarning, 30, "RaregistryConnectionsFull", "",
     "Slow down the named client, drain its backlog, or raise the limit."},
    {kDenied, "denied", kWarning, 30, "", kNoProgramMetrics,
     "Correct the client's secret, certificate or permissions, or stop the "
     "client."},
    {kRequestsFailing, "requests_failing", kCritical, 30, "", kNoProgramMetrics,
     "Remove the cause that the error or an earlier warning names."},
    {kUnanswered, "unanswered", kCritical, 15, "",
     "The rules cover its causes, such as slow disks and members that lag.",
     "Check the disks and the network of a majority of the voters."},
    {kMemberAway, "member_away", kNotice, 15, "", kNeedsNoAction,
     "Wait for the member before you stop another voter."},
    {kElection, "election", kNotice, 15, "", kNeedsNoAction,
     "Wait for the election to end."},
    {kJoining, "joining", kNotice, 15, "", kNeedsNoAction,
     "If this lasts, read the node's diagnostic log."},
    {kVersionHeld, "version_held", kNotice, 15, "", kNeedsNoAction,
     "Upgrade the member, and remove its `cluster_version` setting. Start an "
     "absent member, or run `registryctl member remove`."},
    {kReleasesDiffer, "releases_differ", kNotice, 15, "", kNeedsNoAction,
     "Finish the upgrade."},
    {kInvalidFrames, "invalid_frames", kNotice, 30, "", kNeedsNoAction,
     "If the count grows, look for the sender in the node's diagnostic log."},
    {kNotQueried, "not_queried", kNotice, 15, "", kNeedsNoAction,
     "Add the member to `--endpoints`."},
    {kRelayed, "relayed", kNotice, 15, "", kNeedsNoAction,
     "Behind a tunnel, do nothing. Otherwise, check the members' client "
     "addresses."},
    {kOutOfReach, "out_of_reach", kNotice, 15, "", kNeedsNoAction,
     "Add these members to `--endpoints`."},
    {kPastCut, "past_cut", kNotice, 15, "", kNeedsNoAction,
     "If the disk was short of space, free some. Otherwise, set `past_mib` "
     "above the limit in the node's diagnostic log, or lower `past_hours`."},
    {kNameExpires, "name_expires", kNotice, 70, "", kNeedsNoAction,
     "If the name should stay, renew it within a third of its TTL, or raise "
     "the TTL."},
    {kLongHandler, "long_handler", kNotice, 30, "", kNeedsNoAction,
     "If callers time out, treat it as a `slow_handler`."},
    {kMainClient, "main_client", kNotice, 30, "", kNeedsNoAction,
     "If you do not expect that load, treat it as a `flood`."},
};

constexpr bool FollowsTheEnum() {
  for (size_t i = 0; i < std::size(kRows); ++i) {
    if (static_cast<size_t>(kRows[i].condition) != i) return false;
  }
  return true;
}
static_assert(FollowsTheEnum(), "Each condition needs a row, in its order.");

}  // namespace
}  // namespace condition_table

std::span<const ConditionSpec> AllConditions() {
  return condition_table::kRows;
}

const ConditionSpec& SpecOf(Condition condition) {
  const auto index = static_cast<size_t>(condition);
  CHECK(index < AllConditions().size());
  return AllConditions()[index];
}

std::string_view SeverityName(Severity severity) {
  if (severity == Severity::kNotice) return "notice";
  return severity == Severity::kWarning ? "warning" : "critical";
}

}  // namespace raregistry::registry

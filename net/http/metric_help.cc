#include "net/http/metric_help.h"

namespace raregistry::net {
namespace {

struct MetricHelpEntry {
  std::string_view name;
  std::string_view text;
};

// No text may begin with a digit, because scripts search the page for strings
// such as "raregistry_leader 1".
constexpr MetricHelpEntry kMetricHelp[] = {
    {"process_cpu_seconds_total",
     "The CPU time that the process has used, in user and kernel mode."},
    {"process_open_fds", "The number of open file descriptors."},
    {"process_resident_memory_bytes", "The resident memory of the process."},
    {"raregistry_anonymous_requests_total",
     "The number of requests that were not authenticated as an account."},
    {"raregistry_applied_index",
     "The index of the last Raft log entry that this node has applied."},
    {"raregistry_build_info",
     "Always 1. The label contains the node's release number."},
    {"raregistry_catch_ups_abandoned_total",
     "How often a follower fell so far behind while catching up that this "
     "node, as leader, had to start over with another snapshot."},
    {"raregistry_certificate_expiry_timestamp_seconds",
     "The earliest expiration time of any certificate or revocation list in a "
     "TLS file, as a Unix timestamp."},
    {"raregistry_certificates_current",
     "Whether the node uses the TLS files that are now on disk."},
    {"raregistry_clients_overrun_total",
     "The number of clients that were disconnected, because they did not read "
     "their responses."},
    {"raregistry_clock_skew_seconds",
     "The largest difference between the voters' wall clocks, or 0 if it is at "
     "most 1 s."},
    {"raregistry_cluster_version",
     "The cluster version, which determines the available features."},
    {"raregistry_commit_index",
     "The index of the last Raft log entry that this node knows to be "
     "committed."},
    {"raregistry_commit_seconds",
     "The time from when the leader proposes a batch of writes until a "
     "majority has stored it."},
    {"raregistry_config_current",
     "Whether the node uses its newest configuration."},
    {"raregistry_connections", "The number of open connections."},
    {"raregistry_connections_refused_total",
     "The number of connections that the node refused because it had reached "
     "its connection limit."},
    {"raregistry_denied_total",
     "The number of requests that failed with permission_denied."},
    {"raregistry_disk_free_bytes",
     "The free space on the file system of the data directory."},
    {"raregistry_disk_room",
     "The value is 2 if there is enough space, 1 if new names are refused, or "
     "0 if the node cannot write its Raft log."},
    {"raregistry_forwarded_requests_total",
     "Requests that this node forwarded for clients that cannot reach the "
     "leader."},
    {"raregistry_has_leader", "Whether this node knows the current leader."},
    {"raregistry_leader", "Whether this node is the leader."},
    {"raregistry_leader_changes_total",
     "How often this node has seen the leader change."},
    {"raregistry_leaderless_seconds",
     "The duration of each period in which this node had no known leader, "
     "recorded when the period ends."},
    {"raregistry_log_sync_seconds",
     "The time to write to the Raft log and sync it to disk."},
    {"raregistry_memory_full",
     "Whether new names are refused because a voter lacks memory."},
    {"raregistry_message_bytes",
     "The memory that the messages and timers of an actor type use."},
    {"raregistry_message_longest_wait_seconds",
     "The longest time for which a due message has been waiting or running."},
    {"raregistry_messages",
     "The number of stored messages and timers, including failing and parked "
     "messages."},
    {"raregistry_messages_failing",
     "The number of messages that have failed and will be retried."},
    {"raregistry_messages_parked",
     "The number of messages that wait for an operator, because their hosts "
     "repeatedly crashed or were lost."},
    {"raregistry_messages_sent_in_future",
     "The number of timers and delayed messages that will run late, because "
     "the cluster's clock was ahead when they were sent."},
    {"raregistry_past_bytes", "The size of the archive of past states."},
    {"raregistry_past_seconds",
     "The age of the oldest past state that has a recorded time."},
    {"raregistry_peer_reached",
     "Whether this node can reach the member in the peer label."},
    {"raregistry_plaintext_connections",
     "The number of open connections that do not use TLS."},
    {"raregistry_quorum_margin",
     "How many more voters can fail before the cluster loses its majority."},
    {"raregistry_receipt_bytes", "The size of all receipts."},
    {"raregistry_receipts",
     "The number of stored responses to writes of durable actors."},
    {"raregistry_record_bytes", "The size of all records."},
    {"raregistry_records", "The number of records in all registries."},
    {"raregistry_records_full",
     "Whether records cannot grow, because the memory limit is nearly "
     "reached."},
    {"raregistry_registrations",
     "The number of registrations in all registries."},
    {"raregistry_registries", "The number of registries in the cluster."},
    {"raregistry_relayed_actor_calls_total",
     "The number of actor calls that this node has received over HTTP, by "
     "outcome."},
    {"raregistry_request_seconds", "The latency of HTTP requests."},
    {"raregistry_requests_queued_total",
     "The number of commands and status requests that waited for a later "
     "turn."},
    {"raregistry_requests_shed_total",
     "The number of commands and status requests that were refused, because "
     "too many were waiting for a later turn."},
    {"raregistry_requests_total",
     "The number of requests that this node has handled, by protocol and "
     "outcome."},
    {"raregistry_sessions", "The number of open sessions in the cluster."},
    {"raregistry_snapshots_abandoned_total",
     "The number of snapshots that were given up, because writes waited too "
     "long for them."},
    {"raregistry_state_bytes", "The memory that the replicated state uses."},
    {"raregistry_state_limit_bytes",
     "The largest state that fits the node with the least memory."},
    {"raregistry_states_disputed",
     "Whether the members' copies of the data differ and no majority of the "
     "voters has the same data."},
    {"raregistry_stuck",
     "Whether the node's event loop has made no progress for 30 s."},
    {"raregistry_syncs_paced_total",
     "The number of log syncs that this node delayed and enlarged, because its "
     "disk stalled repeatedly under frequent syncs."},
    {"raregistry_tls_handshakes_total",
     "The number of TLS handshakes, by outcome."},
    {"raregistry_turn_seconds",
     "The processing time of one iteration of the node's event loop."},
    {"raregistry_voters_missing",
     "The number of voters that this node cannot reach."},
    {"raregistry_waiting",
     "The number of clients that are queued for a name, summed over all "
     "names."},
    {"raregistry_watchers",
     "The number of watch requests that are waiting for a change on this "
     "node."},
    {"raregistry_watches_refused_total",
     "The number of watch requests that were refused at the node's limit."},
};

}  // namespace

std::string_view MetricHelp(std::string_view name) {
  for (const MetricHelpEntry& entry : kMetricHelp) {
    if (entry.name == name) return entry.text;
  }
  return {};
}

}  // namespace raregistry::net

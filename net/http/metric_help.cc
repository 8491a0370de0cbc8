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
    {"process_start_time_seconds", "When the process started, as Unix time."},
    {"raregistry_applied_index",
     "The index of the last Raft log entry that this node has applied."},
    {"raregistry_build_info",
     "Always 1. The label contains the node's release number."},
    {"raregistry_certificate_expiry_timestamp_seconds",
     "The earliest expiration time of the certificates or revocation lists in "
     "use in a "
     "TLS file, as a Unix timestamp."},
    {"raregistry_certificate_renewal_timestamp_seconds",
     "When the renewal of a certificate in use becomes overdue, as a Unix "
     "timestamp."},
    {"raregistry_certificates_current",
     "Whether the node uses the TLS files that are now on disk."},
    {"raregistry_cluster_version",
     "The cluster version, which determines the available features."},
    {"raregistry_commit_index",
     "The index of the last Raft log entry that this node knows to be "
     "committed."},
    {"raregistry_commit_seconds",
     "The time from when the leader proposes a batch of writes until a "
     "majority has stored it."},
    {"raregistry_config_current",
     "Whether the last reload of the configuration, if any, succeeded."},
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
    {"raregistry_has_leader", "Whether this node knows the current leader."},
    {"raregistry_http_bytes", "The memory that HTTP clients hold."},
    {"raregistry_http_limit_bytes", "The memory that HTTP clients may hold."},
    {"raregistry_http_refusals_total",
     "The number of HTTP requests and connections that were ended to free "
     "memory."},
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
    {"raregistry_peer_round_trip_seconds",
     "The round-trip time from the leader to that member."},
    {"raregistry_past_bytes", "The size of the archive of past states."},
    {"raregistry_past_seconds",
     "The age of the oldest past state that has a recorded time."},
    {"raregistry_plaintext_connections",
     "The number of open connections that do not use TLS."},
    {"raregistry_quorum_margin",
     "How many more voters can fail before the cluster loses its majority."},
    {"raregistry_registrations",
     "The number of registrations in all registries."},
    {"raregistry_registries", "The number of registries in the cluster."},
    {"raregistry_relayed_actor_calls_total",
     "The number of actor calls that this node has received over HTTP, by "
     "outcome."},
    {"raregistry_request_seconds", "The latency of HTTP requests."},
    {"raregistry_requests_total",
     "The number of requests that this node has handled, by protocol and "
     "outcome."},
    {"raregistry_sessions", "The number of open sessions in the cluster."},
    {"raregistry_state_bytes", "The memory that the replicated state uses."},
    {"raregistry_state_limit_bytes",
     "The largest state that fits the node with the least memory."},
    {"raregistry_stuck",
     "Whether the node's event loop has made no progress for 30 s."},
    {"raregistry_tls_handshakes_total",
     "The number of TLS handshakes, by outcome."},
    {"raregistry_turn_seconds",
     "The processing time of one iteration of the node's event loop."},
    {"raregistry_voters_missing",
     "The number of voters that this node cannot reach."},
    {"raregistry_waiting",
     "The number of clients that are queued for a name, summed over all "
     "names."},
};

}  // namespace

std::string_view MetricHelp(std::string_view name) {
  for (const MetricHelpEntry& entry : kMetricHelp) {
    if (entry.name == name) return entry.text;
  }
  return {};
}

}  // namespace raregistry::net

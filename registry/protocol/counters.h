// The table of the counters in a node's status. Include this header only from
// .cc files, so that few files depend on the table.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_COUNTERS_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_COUNTERS_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "registry/protocol/protocol.h"

namespace raregistry::registry {

struct CounterSpec {
  // A name that ends with a dot takes a suffix, such as a peer's ID.
  std::string_view name;
  // Traces contain digests of status replies, so a new counter must be absent
  // when a trace of an earlier release is replayed.
  bool omit_zero = false;
  // The name, TYPE and HELP of the counter's own metric, if it has one.
  std::string_view metric;
  std::string_view type;
  std::string_view help;
};

// Keeps the counters of `status` sorted by name.
void AddCounter(StatusReply* status, const CounterSpec& counter, uint64_t value,
                std::string_view suffix = "");
std::optional<uint64_t> FindCounter(const StatusReply& status,
                                    const CounterSpec& counter,
                                    std::string_view suffix = "");
// Returns 0 if the status lacks the counter.
uint64_t CounterValue(const StatusReply& status, const CounterSpec& counter,
                      std::string_view suffix = "");

}  // namespace raregistry::registry

namespace raregistry::counters {

using Spec = registry::CounterSpec;

inline constexpr Spec kAppendsPutOff{.name = "appends_put_off"};
inline constexpr Spec kApplied{.name = "applied"};
inline constexpr Spec kBehind{.name = "behind", .omit_zero = true};
inline constexpr Spec kBulkDropped{.name = "bulk_dropped"};
inline constexpr Spec kBulkJobs{.name = "bulk_jobs"};
inline constexpr Spec kClientsAccepted{.name = "clients_accepted"};
inline constexpr Spec kClientsRefused{.name = "clients_refused",
                                      .omit_zero = true};
inline constexpr Spec kCommands{.name = "commands"};
inline constexpr Spec kCommandsRefused{.name = "commands_refused"};
inline constexpr Spec kCommandsWithoutRoom{.name = "commands_without_room"};
inline constexpr Spec kDenied{.name = "denied"};
inline constexpr Spec kDiskStalled{.name = "disk_stalled", .omit_zero = true};
inline constexpr Spec kExpiriesRefused{.name = "expiries_refused"};
inline constexpr Spec kFramesIn{.name = "frames_in"};
inline constexpr Spec kFramesOut{.name = "frames_out"};
// The seconds since the counter kFramesRefused with that suffix last rose.
inline constexpr Spec kFramesQuiet{.name = "frames_quiet_seconds.",
                                   .omit_zero = true};
inline constexpr Spec kFramesRefused{.name = "frames_refused."};
inline constexpr Spec kHandshakesTimedOut{.name = "handshakes_timed_out"};
inline constexpr Spec kKeepAlives{.name = "keep_alives"};
inline constexpr Spec kLeaderships{.name = "leaderships"};
inline constexpr Spec kLogReadsFailed{.name = "log_reads_failed",
                                      .omit_zero = true};
inline constexpr Spec kLogReleases{.name = "log_releases"};
inline constexpr Spec kLogReleasesFailed{.name = "log_releases_failed"};
inline constexpr Spec kMajorityStalled{.name = "majority_stalled",
                                       .omit_zero = true};
inline constexpr Spec kMessages{.name = "messages", .omit_zero = true};
inline constexpr Spec kMessagesCautious{.name = "messages_cautious",
                                        .omit_zero = true};
inline constexpr Spec kMessagesFailing{.name = "messages_failing",
                                       .omit_zero = true};
inline constexpr Spec kMessagesParked{.name = "messages_parked",
                                      .omit_zero = true};
inline constexpr Spec kMessagesSentInFuture{.name = "messages_sent_in_future",
                                            .omit_zero = true};
inline constexpr Spec kOutcomeUnknown{.name = "outcome_unknown"};
inline constexpr Spec kPeerConnects{.name = "peer_connects"};
inline constexpr Spec kPeerDials{.name = "peer_dials"};
inline constexpr Spec kPeerMessagesDropped{.name = "peer_messages_dropped"};
inline constexpr Spec kPeerMessagesWithheld{.name = "peer_messages_withheld"};
inline constexpr Spec kPeerQueuesFull{.name = "peer_queues_full"};
inline constexpr Spec kPermissionsPending{.name = "permissions_pending",
                                          .omit_zero = true};
inline constexpr Spec kProposals{.name = "proposals"};
inline constexpr Spec kProposed{.name = "proposed"};
inline constexpr Spec kReadRounds{.name = "read_rounds"};
inline constexpr Spec kReads{.name = "reads"};
inline constexpr Spec kReadsFailed{.name = "reads_failed"};
inline constexpr Spec kRepliesForgotten{.name = "replies_forgotten"};
inline constexpr Spec kRoomTries{.name = "room_tries"};
inline constexpr Spec kSessionsBack{.name = "sessions_back"};
inline constexpr Spec kSessionsClosed{.name = "sessions_closed"};
inline constexpr Spec kSessionsExpired{.name = "sessions_expired"};
inline constexpr Spec kSessionsMarked{.name = "sessions_marked"};
inline constexpr Spec kSnapshotsFailed{.name = "snapshots_failed"};
inline constexpr Spec kSnapshotsInstalled{.name = "snapshots_installed"};
inline constexpr Spec kSnapshotsTaken{.name = "snapshots_taken"};
inline constexpr Spec kSnapshotsUnreadable{.name = "snapshots_unreadable"};
inline constexpr Spec kStalled{.name = "stalled.", .omit_zero = true};
inline constexpr Spec kSyncs{.name = "syncs"};
inline constexpr Spec kTransfers{.name = "transfers"};
inline constexpr Spec kTurns{.name = "turns"};
inline constexpr Spec kVersionsRaised{.name = "versions_raised"};
inline constexpr Spec kWalEntries{.name = "wal_entries"};
inline constexpr Spec kWalRecords{.name = "wal_records"};
inline constexpr Spec kWatches{.name = "watches"};
inline constexpr Spec kWatchesWoken{.name = "watches_woken"};

// These counters also have a metric of their own.
inline constexpr Spec kAnonymousRequests{
    .name = "anonymous_requests",
    .metric = "raregistry_anonymous_requests_total",
    .type = "counter",
    .help =
        "The number of requests that were not authenticated as an account."};
inline constexpr Spec kNameReleaseLease{
    .name = "name_release_lease",
    .omit_zero = true,
    .metric = "raregistry_name_release_lease",
    .type = "gauge",
    .help = "1 if this node runs with name_release = lease."};
inline constexpr Spec kCatchUpsAbandoned{
    .name = "catch_ups_abandoned",
    .omit_zero = true,
    .metric = "raregistry_catch_ups_abandoned_total",
    .type = "counter",
    .help =
        "How often a follower fell so far behind while catching up that this "
        "node, as leader, had to start over with another snapshot."};
inline constexpr Spec kClientsOverrun{
    .name = "clients_overrun",
    .metric = "raregistry_clients_overrun_total",
    .type = "counter",
    .help =
        "The number of clients that were disconnected, because they did not "
        "read their responses."};
inline constexpr Spec kClockSkewMs{
    .name = "clock_skew_ms",
    .omit_zero = true,
    .metric = "raregistry_clock_skew_seconds",
    .type = "gauge",
    .help =
        "The largest difference between the voters' wall clocks, or 0 if it is "
        "at most 1 s."};
inline constexpr Spec kPeerReached{
    .name = "peer_reached.",
    .metric = "raregistry_peer_reached",
    .type = "gauge",
    .help = "Whether this node can reach the member in the peer label."};
inline constexpr Spec kReceiptBytes{.name = "receipt_bytes",
                                    .omit_zero = true,
                                    .metric = "raregistry_receipt_bytes",
                                    .type = "gauge",
                                    .help = "The size of all receipts."};
inline constexpr Spec kReceipts{
    .name = "receipts",
    .omit_zero = true,
    .metric = "raregistry_receipts",
    .type = "gauge",
    .help = "The number of stored responses to writes of durable actors."};
inline constexpr Spec kRecordBytes{.name = "record_bytes",
                                   .omit_zero = true,
                                   .metric = "raregistry_record_bytes",
                                   .type = "gauge",
                                   .help = "The size of all records."};
inline constexpr Spec kRecords{
    .name = "records",
    .omit_zero = true,
    .metric = "raregistry_records",
    .type = "gauge",
    .help = "The number of records in all registries."};
inline constexpr Spec kRecordsFull{.name = "records_full",
                                   .omit_zero = true,
                                   .metric = "raregistry_records_full",
                                   .type = "gauge",
                                   .help =
                                       "Whether records cannot grow, because "
                                       "the memory limit is nearly reached."};
inline constexpr Spec kRequestsForwarded{
    .name = "requests_forwarded",
    .omit_zero = true,
    .metric = "raregistry_forwarded_requests_total",
    .type = "counter",
    .help =
        "Requests that this node forwarded for clients that cannot reach the "
        "leader."};
inline constexpr Spec kRequestsQueued{
    .name = "requests_queued",
    .omit_zero = true,
    .metric = "raregistry_requests_queued_total",
    .type = "counter",
    .help =
        "The number of commands and status requests that waited for a later "
        "turn."};
inline constexpr Spec kRequestsShed{
    .name = "requests_shed",
    .omit_zero = true,
    .metric = "raregistry_requests_shed_total",
    .type = "counter",
    .help =
        "The number of commands and status requests that were refused, because "
        "too many were waiting for a later turn."};
inline constexpr Spec kSnapshotsAbandoned{
    .name = "snapshots_abandoned",
    .omit_zero = true,
    .metric = "raregistry_snapshots_abandoned_total",
    .type = "counter",
    .help =
        "The number of snapshots that were given up, because writes waited too "
        "long for them."};
inline constexpr Spec kLogReads{
    .name = "log_reads",
    .omit_zero = true,
    .metric = "raregistry_log_reads_total",
    .type = "counter",
    .help =
        "The number of pieces of the Raft log that were read back from the "
        "disk, because they had left the memory."};
inline constexpr Spec kWaitsForMemory{
    .name = "waits_for_memory",
    .omit_zero = true,
    .metric = "raregistry_waits_for_memory",
    .type = "gauge",
    .help =
        "Whether this follower has paused applying entries, because its "
        "snapshot cannot keep up with the writes."};
inline constexpr Spec kStatesDisputed{
    .name = "states_disputed",
    .metric = "raregistry_states_disputed",
    .type = "gauge",
    .help =
        "Whether the members' copies of the data differ and no majority of the "
        "voters has the same data."};
inline constexpr Spec kSyncsPaced{
    .name = "syncs_paced",
    .omit_zero = true,
    .metric = "raregistry_syncs_paced_total",
    .type = "counter",
    .help =
        "The number of log syncs that this node delayed and enlarged, because "
        "its disk stalled repeatedly under frequent syncs."};
inline constexpr Spec kWatchers{.name = "watchers",
                                .metric = "raregistry_watchers",
                                .type = "gauge",
                                .help =
                                    "The number of watch requests that are "
                                    "waiting for a change on this node."};
inline constexpr Spec kWatchesRefused{
    .name = "watches_refused",
    .omit_zero = true,
    .metric = "raregistry_watches_refused_total",
    .type = "counter",
    .help =
        "The number of watch requests that were refused at the node's limit."};

}  // namespace raregistry::counters

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_COUNTERS_H_

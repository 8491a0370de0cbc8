// Behavior lists the differences in what the nodes of two releases decide. A
// real node always behaves like the current release. A replay imitates the
// release that made the recording, and a simulated node may imitate any
// release. registry/replica/FORMAT.md explains how to add a difference.
//
// Only the differences that came with a new cluster version are not listed;
// their conditions test that version instead (version.h). No predicate may
// change the result of a log entry.
#ifndef RAREGISTRY_RAFT_BASE_BEHAVIOR_H_
#define RAREGISTRY_RAFT_BASE_BEHAVIOR_H_

#include <array>
#include <cstdint>
#include <string>

namespace raregistry::raft {

// Recordings store these values: 100 * major + minor.
enum class Release : uint16_t {
  k1_0 = 100,
  k1_1 = 101,
  k1_2 = 102,
  k1_3 = 103,
  k1_4 = 104,
  k1_5 = 105,
  k1_6 = 106,
  k1_7 = 107,
  k1_8 = 108,
  k2_0 = 200,
};
inline constexpr std::array kReleases = {
    Release::k1_0, Release::k1_1, Release::k1_2, Release::k1_3, Release::k1_4,
    Release::k1_5, Release::k1_6, Release::k1_7, Release::k1_8, Release::k2_0};
inline constexpr Release kCurrentRelease = kReleases.back();

// For example, "1.5".
inline std::string ToString(Release release) {
  const auto number = static_cast<unsigned>(release);
  return std::to_string(number / 100) + "." + std::to_string(number % 100);
}

class Behavior {
 public:
  constexpr Behavior() = default;
  constexpr explicit Behavior(Release release) : release_(release) {}

  constexpr Release release() const { return release_; }
  bool operator==(const Behavior&) const = default;

  // ---- Release 1.1

  // The names of an ended session are freed over several turns.
  bool frees_names_in_steps() const { return release_ >= Release::k1_1; }
  // A new leader hands over to a follower that has applied far more of the log.
  bool hands_over_when_behind() const { return release_ >= Release::k1_1; }
  // A small state gets its snapshot after less of the log than a large state.
  bool snapshots_small_states_early() const {
    return release_ >= Release::k1_1;
  }

  // ---- Release 1.3

  // A leader keeps the entries that follow a snapshot which it is sending.
  bool keeps_log_for_catch_up() const { return release_ >= Release::k1_3; }

  // ---- Release 1.4

  // A node spaces its syncs if its disk stalls when they come too fast.
  bool paces_syncs() const { return release_ >= Release::k1_4; }

  // ---- Release 1.5

  // One budget bounds all work of a turn, instead of the separate limits in the
  // files named legacy_scheduling.cc.
  bool budgets_turns() const { return release_ >= Release::k1_5; }

  // ---- Release 1.6

  // A follower's request for a read index counts toward confirming that read.
  bool confirms_reads_by_request() const { return release_ >= Release::k1_6; }
  // A leader measures its round trips, and first asks only the fastest quorum
  // to confirm a read.
  bool asks_fastest_quorum() const { return release_ >= Release::k1_6; }
  // A leader tells a follower of a commit without waiting for its sync.
  bool tells_commits_early() const { return release_ >= Release::k1_6; }
  // Only regular heartbeats repeat a lost append, not the rounds of reads.
  bool repairs_with_heartbeats() const { return release_ >= Release::k1_6; }
  // The routine keep-alives of idle clients wait to share a round.
  bool batches_keep_alives() const { return release_ >= Release::k1_6; }
  // A new leader waits for the sessions of a program that seems to have been
  // killed, and the other members send that program to the leader.
  bool waits_for_holders() const { return release_ >= Release::k1_6; }
  // Responses state the kind of their registry, which saves clients a request.
  bool states_registry_kinds() const { return release_ >= Release::k1_6; }
  // Small responses may use a reserve when the clients' queues are full.
  bool reserves_output() const { return release_ >= Release::k1_6; }
  // Many syncs make a snapshot due, however small their entries are.
  bool snapshots_after_syncs() const { return release_ >= Release::k1_6; }
  // A busy node leaves its flight recorder a gap between two snapshots.
  bool spaces_snapshots() const { return release_ >= Release::k1_6; }
  // A snapshot that the log outruns takes larger slices, and delays large
  // commands.
  bool hurries_outrun_snapshots() const { return release_ >= Release::k1_6; }
  // After several abandoned snapshots, commands wait for one more attempt, and
  // then the waiting backups fail.
  bool limits_snapshot_attempts() const { return release_ >= Release::k1_6; }
  // A large frame gets more time while it advances, and its bytes count as a
  // heartbeat or as the reply to a heartbeat.
  bool credits_frame_progress() const { return release_ >= Release::k1_6; }
  // A node keeps the queue to a slow peer short, so that heartbeats can pass.
  bool paces_peers() const { return release_ >= Release::k1_6; }
  // A node dials a member's successor instead of the replaced member.
  bool prefers_successor() const { return release_ >= Release::k1_6; }

  // ---- Release 1.7

  // A leader sends a snapshot after a probe is rejected, even if it has
  // compacted its log while the probe was in flight.
  bool heeds_outdated_probes() const { return release_ >= Release::k1_7; }
  // Responses say whether the disk or the memory is full, and whether the
  // `call` permission is missing.
  bool states_causes() const { return release_ >= Release::k1_7; }
  // A request for a transfer waits for a target that was told to campaign, even
  // after the leader has resumed its writes.
  bool awaits_ordered_target() const { return release_ >= Release::k1_7; }
  // A client with many unread responses may pause for six frame timeouts
  // instead of one, unless the queues of all clients together are full.
  bool waits_for_slow_readers() const { return release_ >= Release::k1_7; }
  // A host's work for its actors does not count toward its account's quota.
  bool exempts_actor_work() const { return release_ >= Release::k1_7; }
  // A leader denies the commands of accounts before they enter the Raft log,
  // and not only those of `anonymous`.
  bool denies_accounts_early() const { return release_ >= Release::k1_7; }
  // A node passes a status request on to the member that the request names.
  bool relays_statuses() const { return release_ >= Release::k1_7; }
  // A leader's next offer continues behind the actors of its previous offer.
  bool advances_offers() const { return release_ >= Release::k1_7; }

  // ---- Release 1.8

  // A candidate repeats its vote request to a voter that has missed it.
  bool repeats_vote_requests() const { return release_ >= Release::k1_8; }
  // An offer to a host that runs no messages counts as advice to hand over.
  bool urges_hosts_without_threads() const { return release_ >= Release::k1_8; }
  // A node with a memory limit takes a snapshot when its Raft log is long, and
  // a leader then hands over. A leader also sends a membership change past a
  // full window, and marks no session while its commit index stands still.
  bool limits_log_memory() const { return release_ >= Release::k1_8; }
  // Only in this release, a follower with a long Raft log withholds
  // acknowledgments, and a leader with a long Raft log delays all commands.
  bool withholds_acknowledgments() const { return release_ == Release::k1_8; }
  // The upkeep of an HTTP front end's own session is no anonymous request.
  bool counts_only_clients() const { return release_ >= Release::k1_8; }
  // An explanation names the other type at which a type's messages wait.
  bool names_backlogs() const { return release_ >= Release::k1_8; }
  // A node does not dial an absent incarnation at the address of a peer that
  // has connected to this node, even if its own dial to that peer is not ready.
  bool trusts_accepted_peers() const { return release_ >= Release::k1_8; }

  // ---- Release 2.0

  // A node's hello to a peer names its release.
  bool states_release() const { return release_ >= Release::k2_0; }
  // A node evicts durable entries from memory, and reads them back from its
  // disk. Followers report their Pressure, and the leader acts on it.
  bool reads_log_back() const { return release_ >= Release::k2_0; }
  // A learner has caught up when it has the committed entries.
  bool measures_learners_by_commit() const { return release_ >= Release::k2_0; }
  // A leader admits large commands at the rate of its links, and lets small
  // commands pass them.
  bool paces_large_commands() const { return release_ >= Release::k2_0; }

 private:
  Release release_ = kCurrentRelease;
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_BASE_BEHAVIOR_H_

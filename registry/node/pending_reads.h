// PendingReads holds linearizable reads and keep-alives until they can be
// answered. A read waits for the end of its turn, then for a read index, and
// then until that index is applied. The applied read indexes also bound the age
// of the node's state.
#ifndef RAREGISTRY_REGISTRY_NODE_PENDING_READS_H_
#define RAREGISTRY_REGISTRY_NODE_PENDING_READS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "raft/io/raft_io.h"
#include "registry/protocol/protocol.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

class PendingReads {
 public:
  struct KeepAlive {
    SessionId session;
    raft::Term term;  // that the node led when the keep-alive arrived
    Revision removed_after = {};
  };
  struct Read {
    ConnectionId connection;
    uint64_t request = 0;
    std::variant<ReadOperation, KeepAlive> what;
    Freshness freshness;  // if it cannot be linearizable
    bool identities = false;
    uint32_t bytes = 0;  // of memory; 0 for a keep-alive
    // Set if it has no read index, and relies on `freshness`: the age of the
    // state when that was decided. The state only becomes newer.
    std::optional<raft::Duration> age = std::nullopt;
  };
  // Reads that share a read index.
  struct Round {
    raft::Time begun_at;
    std::vector<Read> reads;
  };
  // For checkers; see NodeSizes.
  struct Sizes {
    size_t of_turn = 0;
    size_t held = 0;
    size_t counted = 0;  // size(), recounted from the containers
    size_t rounds = 0;
    size_t unapplied_indexes = 0;
    raft::Index last_unapplied;
  };

  void Add(Read&& read);
  // Adds a keep-alive that joins the next round, but causes no round before
  // `until`.
  void Hold(Read&& keep_alive, raft::Time until);
  // When BeginRound must be called for the held keep-alives.
  raft::Time held_until() const { return held_until_; }
  raft::Duration SinceLastRound(raft::Time now) const {
    return last_round_at_ ? now - *last_round_at_ : kAgeUnknown;
  }
  // Whether the latest two reads of this turn came from the connection.
  bool EndsWithTwoOf(ConnectionId connection) const {
    return of_turn_.size() >= 2 && of_turn_.back().connection == connection &&
           of_turn_.end()[-2].connection == connection;
  }
  // Groups the reads of this turn and the held keep-alives into a round.
  // nullopt: no round is needed yet.
  std::optional<raft::ReadId> BeginRound(raft::Time now);
  // Removes a round whose read index has arrived or failed.
  Round TakeRound(raft::ReadId id);
  // Holds a round until its read index is applied.
  void AwaitIndex(raft::Index index, Round round);
  // Holds one read until `index` is applied, without an effect on Age.
  void Defer(raft::Index index, const Read& read);

  // Updates the age of the state.
  void OnApplied(raft::Index applied);
  bool HasDue(raft::Index applied) const {
    return !ready_.empty() && ready_.begin()->first <= applied;
  }
  // Whether any read waits for its index to be applied.
  bool AwaitsIndex() const { return !ready_.empty(); }
  // Removes the group of reads with the lowest index. Requires AwaitsIndex.
  std::vector<Read> TakeDue();
  // Removes the keep-alives that are held, or wait for an index to be applied.
  std::vector<Read> TakeKeepAlives();
  static std::vector<Read> ExtractKeepAlives(std::vector<Read>* reads);

  // An upper bound on the time since the state held all committed entries.
  raft::Duration Age(raft::Time now) const;
  size_t size() const { return size_; }
  uint64_t bytes() const { return bytes_; }
  Sizes sizes() const;

  template <typename F>
  void EachField(F& f) {
    f(of_turn_, last_id_, rounds_, ready_, size_, bytes_, complete_soon_,
      complete_at_);
    if (f.layout() >= 2) f(held_, held_until_, last_round_at_);
  }

 private:
  std::vector<Read> TakeHeld();

  std::vector<Read> of_turn_;
  std::vector<Read> held_;
  raft::Time held_until_ = raft::Time::Never();
  std::optional<raft::Time> last_round_at_;
  raft::ReadId last_id_;
  std::map<raft::ReadId, Round> rounds_;
  // By the index that must be applied first.
  std::multimap<raft::Index, std::vector<Read>> ready_;
  size_t size_ = 0;  // reads in the four containers above
  uint64_t bytes_ = 0;
  // The unapplied read indexes, and when each was requested.
  std::deque<std::pair<raft::Index, raft::Time>> complete_soon_;
  // The state holds everything that was committed at this time.
  std::optional<raft::Time> complete_at_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_PENDING_READS_H_

// StateComparison: whether this replica's state is the others'.
//
// Equal logs give equal states, unless a bit flips in memory, a compiler or a
// release of ours applies a command differently, or a snapshot is wrong in a
// way that its checksums do not show. Nothing in Raft would notice; the
// replicas would answer the same question differently for ever. So every member
// marks the digest of its state at every kStateMarkEvery-th index and tells all
// others its last few marks: when there is a new one, and again every
// kStateMarksRepeat, because messages get lost and members come back.
//
// A quiet cluster may need days for so many entries. So from cluster version 3
// on a leader also marks wherever it stands when it is new, and when a member
// connects; the others mark what they hear of. That is when states differ:
//   n3's disk was copied, and behind a partition n1 and n2 both led term 5
//   the partition heals; both logs end at index 40 of term 5, with other
//   entries
//
// What follows, from the newest mark that tells anything:
//   another state than a majority of the voters has
//       This replica stops (StateDiffers), at once and before it answers
//       anything else, and comes back as a new incarnation, which gets a
//       snapshot from another member.
//   voters differ, and no majority is known to agree
//       Nobody can say who is right. A leader takes no writes until a majority
//       agrees: the one that was away has told its marks, or a member that is
//       wrong has been removed. Reads go on, from states that may differ.
//
// Why it does not repair itself in place: its snapshots, from which a boot
// begins, may be as wrong as its memory, and of the entries before them there
// is no log any more. Its log and its vote are sound, but a node that keeps
// them and throws away its state would need a way to say that it acknowledges
// entries and cannot apply them. A copy that is not trusted has a way back
// already, as a new incarnation, as after a damaged disk, and there is no need
// for a second one that runs once in years. If it is started again
// all the same, it goes on from its own snapshot and log; if those are wrong,
// the next comparison finds it again.
//
// Bound: a difference that is there when the next multiple of kStateMarkEvery
// is applied is found when the marks of a majority have arrived: a message
// after the last of them has applied it, or a repeat later. One that an entry
// has removed again by then is none.
//
// Pure values; the caller brings the time.
#ifndef RAREGISTRY_REGISTRY_NODE_STATE_COMPARISON_H_
#define RAREGISTRY_REGISTRY_NODE_STATE_COMPARISON_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "raft/base/types.h"
#include "registry/node/node_io.h"

namespace raregistry::registry {

// FORMAT: all members mark the same indexes.
inline constexpr uint64_t kStateMarkEvery = 1024;
// Of its own marks, so many are remembered and told. A member that is further
// behind is compared when it has caught up.
inline constexpr size_t kStateMarksKept = 16;
inline constexpr raft::Duration kStateMarksRepeat = raft::Millis(1000);

constexpr bool IsMarked(raft::Index index) {
  return index.value() % kStateMarkEvery == 0;
}

class StateComparison {
 public:
  enum class Verdict : uint8_t {
    kNothingWrong = 0,  // as far as is known
    kDisputed = 1,      // voters differ, without a majority
    kMinority = 2,      // a majority of the voters has another state
  };
  struct Finding {
    Verdict verdict = Verdict::kNothingWrong;
    raft::Index index;  // where; 0: nothing was compared
    bool operator==(const Finding&) const = default;
  };

  // This replica has applied everything up to this index, in order.
  void OnApplied(const StateMark& mark);
  // Whether the state at `applied` is to be marked, though it is no multiple of
  // kStateMarkEvery: another member has.
  bool MarkedByOthers(raft::Index applied) const {
    return applied <= newest_heard_ && Heard(applied);
  }
  // Its state was replaced by another member's.
  void OnInstalled();
  // All that another member remembers; takes the place of what it said before.
  void OnMarks(raft::NodeId from, std::vector<StateMark> marks);

  // `self` need not be a voter: a learner is measured by the voters.
  Finding Compare(raft::NodeId self,
                  const std::vector<raft::NodeId>& voters) const;

  // Whether the others are to be told marks() now; then they count as told.
  bool TakeDue(raft::Time now);
  const std::vector<StateMark>& marks() const { return own_; }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(own_, others_, newest_heard_, news_, told_at_);
  }

 private:
  bool Heard(raft::Index index) const;

  std::vector<StateMark> own_;  // ascending
  std::map<raft::NodeId, std::vector<StateMark>> others_;
  raft::Index newest_heard_;  // of the marks between the multiples
  bool news_ = false;
  raft::Time told_at_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_STATE_COMPARISON_H_

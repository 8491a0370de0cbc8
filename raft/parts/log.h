// Log: this node's entries, which of them are durable, and which are in memory.
#ifndef RAREGISTRY_RAFT_PARTS_LOG_H_
#define RAREGISTRY_RAFT_PARTS_LOG_H_

#include <utility>
#include <vector>

#include "raft/base/check.h"
#include "raft/base/types.h"
#include "raft/io/message.h"
#include "raft/io/raft_io.h"
#include "raft/parts/entry_store.h"
#include "raft/parts/log_sizes.h"

namespace raregistry::raft {

// Entries are contiguous from behind `base`, up to which a snapshot covers
// everything: all of that is committed. Three marks: stable <= handed <= last.
// Up to `stable` the entries are known durable, up to `handed` they left in
// some Persist, the rest leaves in the next one.
//
// Durable entries may be evicted, oldest first. The log then knows only their
// terms and, roughly, their sizes.
class Log {
 public:
  Log() = default;
  // `restored` is contiguous from behind `base` and durable.
  explicit Log(std::vector<Entry> restored, EntryId base = {},
               const Limits& limits = {});
  // Appends a further restored entry, and evicts all that exceed `cache_bytes`.
  void Restore(Entry entry, uint64_t cache_bytes);

  EntryId base() const { return base_; }
  // The entries after this index are in memory. It is at least the base.
  Index evicted() const { return evicted_; }
  const LogSizes& sizes() const { return sizes_; }
  Index last_index() const { return last_; }
  Term last_term() const { return runs_.empty() ? Term(0) : runs_.back().term; }
  Index stable() const { return stable_; }
  size_t persists_under_way() const { return outstanding_.size(); }
  // Whether some of the entries from `from` on are on their way to the disk.
  bool persisting(Index from) const {
    return from <= handed_ && stable_ < handed_;
  }
  // Requires evicted() < index <= last_index().
  const Entry& at(Index index) const {
    CHECK_GT(index, evicted_);
    CHECK_LE(index, last_index());
    return entries_[forgotten_ + (index - evicted_ - 1)];
  }
  // Whether the term there is known: not that of what a snapshot took the place
  // of, but for its last entry.
  bool KnowsTermAt(Index index) const {
    return index == Index(0) || (index >= base_.index && index <= last_index());
  }
  // Term 0 at index 0. Requires KnowsTermAt(index). Nearly always that of the
  // last run; else O(log runs).
  Term TermAt(Index index) const {
    CHECK(KnowsTermAt(index));
    return !runs_.empty() && index >= runs_.back().first ? runs_.back().term
                                                         : OlderTermAt(index);
  }
  // Whether the log holds this place; index 0 with term 0 always matches. So
  // does what lies before the base: it is committed, and whoever asks leads in
  // a term not below ours, so has it as well (Leader Completeness).
  bool Holds(Index index, Term term) const;
  // Whether a log that ends at (index, term) is at least as complete as this
  // one: the later last term wins, then the longer log (thesis 3.6.1).
  bool AtLeastAsCompleteAs(Index index, Term term) const;
  // The newest place at or before `bound` whose term is at most `term`; the
  // base if there is none behind it. O(log runs).
  Index LastAtMost(Index bound, Term term) const;

  // The entries [first, first + count). Requires that they are in memory.
  std::vector<Entry> Copy(Index first, size_t count) const;

  // Requires entry.index == last_index() + 1 and a term that does not fall.
  void Append(Entry entry);
  // Removes every entry from `from` on. Requires 1 <= from <= last_index().
  void TruncateFrom(Index from);

  // Forgets entries up to `through`, which a durable snapshot covers; at most
  // what is durable here. FreeCompacted frees their memory.
  void Compact(Index through);
  // Like Compact, but the entries stay in the log, on the disk.
  void Evict(Index through);
  // Frees a bounded number of compacted or evicted entries. Call it on every
  // tick.
  void FreeCompacted(size_t batch_entries = SIZE_MAX);
  size_t compacted_in_memory() const { return forgotten_; }
  // A durable snapshot takes the place of the whole log.
  void Reset(EntryId base);

  // Whether the log changed since the last HandOut.
  bool dirty() const;
  // Moves what changed into `persist`, which will be known as `token`.
  void HandOut(PersistToken token, Persist* persist);
  // Every Persist up to `token` is durable.
  void PersistDone(PersistToken token);
  // The token after which the entry that is at `index` now is durable: 0 if it
  // is already, `next` if it has not been handed out.
  PersistToken DurableWith(Index index, PersistToken next) const;

  // For checkpoints: what is known of the entries, not they.
  template <typename F>
  void EachField(F& f) {
    f(stable_, handed_, truncate_from_, reset_, outstanding_);
    if (f.layout() < 3) return;
    // A recording may lack the evicted entries, and then has a later base.
    EntryId base = base_;
    Index evicted = evicted_;
    std::vector<Run> runs = runs_;
    f(base, evicted, runs, sizes_);
    if constexpr (F::kReads) {
      if (!f.Require(base.index <= base_.index && stable_ <= last_ &&
                     runs.empty() == runs_.empty())) {
        return;
      }
      base_ = base;
      runs_ = std::move(runs);
      Evict(evicted);
    }
  }

 private:
  // Entries of one term, which stand together since terms never fall. A term is
  // asked for at every message, and there are as many runs as there were
  // elections: no entry need be looked at.
  struct Run {
    Index first;
    Term term;
  };

  // A Persist under way. Its completion makes durable no more than what it
  // wrote and was not overwritten since:
  //   t1 = Persist{entries 3..5 of term 2}          stable_after 5
  //   a new leader truncates from 4                 t1.stable_after becomes 3
  //   t2 = Persist{truncate 4, entry 4 of term 3}   stable_after 4
  //   t1 done: stable is 3. "Durable up to 5" here would acknowledge the new
  //   entry 4, which a crash can still lose (A-B-A).
  struct Outstanding {
    PersistToken token;
    Index stable_after;
  };

  Term OlderTermAt(Index index) const;

  EntryId base_;
  EntryStore entries_;
  // The number of evicted entries at its front. Freeing a million at once would
  // delay requests, so FreeCompacted does it in steps.
  size_t forgotten_ = 0;
  Index evicted_;
  Index last_;             // evicted_ plus the number of the others
  std::vector<Run> runs_;  // rising in both
  LogSizes sizes_{Limits().mark_bytes()};
  Index stable_;
  Index handed_;
  Index truncate_from_;  // in the next Persist; 0: nothing
  bool reset_ = false;   // the next Persist names the base
  std::vector<Outstanding> outstanding_;

  friend struct StateHash;  // for tools/model_check
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_PARTS_LOG_H_

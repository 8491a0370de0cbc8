// Session: what the replicated state knows of one client: its lease as data,
// the replies kept for its retries, and what its processes hold.
#ifndef RAREGISTRY_REGISTRY_STATE_SESSION_H_
#define RAREGISTRY_REGISTRY_STATE_SESSION_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "registry/protocol/command.h"
#include "registry/state/record.h"
#include "registry/state/released_processes.h"
#include "registry/state/state_digest.h"

namespace raregistry::registry {

// A registration seen from its owner. The registry owns the record.
struct Holding {
  uint64_t process = 0;
  // Another one with the same key only when the state is copied: Relink.
  mutable Record* record = nullptr;
};

// A place in a queue seen from who waits there.
struct QueuePlace {
  uint64_t process = 0;
  Revision registry;
  std::string key;
  Revision revision;

  auto operator<=>(const QueuePlace&) const = default;
};

// Orders holdings by (process, registry, key, revision), and finds a place
// among them without a record.
struct HoldingOrder {
  using is_transparent = void;
  struct Bound {
    uint64_t process = 0;
    Revision registry;
    std::string_view key;
    Revision revision;
  };
  static Bound Rest(const Holding& h) {
    return {h.process, h.record->registry(), h.record->key(),
            h.record->revision()};
  }
  static const Bound& Rest(const Bound& bound) { return bound; }
  // A record is looked at only for holdings of one process: each look may be a
  // cache miss, and programs give each of their names a process of its own.
  template <typename A, typename B>
  bool operator()(const A& a, const B& b) const {
    if (a.process != b.process) return a.process < b.process;
    const Bound& x = Rest(a);
    const Bound& y = Rest(b);
    return std::tie(x.registry, x.key, x.revision) <
           std::tie(y.registry, y.key, y.revision);
  }
};

// The bytes of the values and responses in a reply.
uint64_t TextBytesOf(const CommandReply& reply);
uint64_t TextBytesOf(const Value& value);

// A container without rights or clocks. Copyable, deeply.
class Session {
 public:
  Session(std::string nonce, raft::Duration ttl);

  const std::string& nonce() const { return nonce_; }
  // Data for the leader's expiry; 0 is a permanent session.
  raft::Duration ttl() const { return ttl_; }
  // So many eighths of its TTL the leaders have not heard of it, as they have
  // marked in the log; at most kSilentMax.
  uint32_t silent() const { return silent_; }
  void set_silent(uint32_t eighths) { silent_ = eighths; }
  // Where its program takes messages; empty: it takes none.
  const std::string& host() const { return host_; }
  void set_host(std::string address) { host_ = std::move(address); }
  // nullptr: it has none.
  const ProgramIdentity* identity() const { return identity_.get(); }
  void set_identity(ProgramIdentity identity);
  // Since when the connection to a member holds it that was the last to do so:
  // ActFor. 0: none ever did.
  Revision held() const { return held_; }
  void set_held(Revision since) { held_ = since; }
  // Whose it is: Accounts. 0: `anonymous`.
  Revision account() const { return account_; }
  void set_account(Revision account) { account_ = account; }
  const ReleasedProcesses& released() const { return released_; }
  ReleasedProcesses* mutable_released() { return &released_; }

  // ---- exactly once (thesis 6.3)

  // Every sequence below it is answered and forgotten; starts at 0, never
  // falls.
  Sequence low_water() const { return low_water_; }
  // The reply kept under `sequence`, or nullptr.
  const CommandReply* FindReply(Sequence sequence) const;
  // Requires a sequence in [low_water, low_water + kReplyWindow) that has no
  // reply yet. `digest` is the reply's share of the state digest.
  void KeepReply(Sequence sequence, const CommandReply& reply,
                 const StateDigest& digest);
  // Raises the low water mark (a lower one is ignored) and forgets the replies
  // below it. Returns the sum of their digests.
  StateDigest RaiseLowWater(Sequence mark);
  size_t reply_count() const { return replies_.size(); }
  // The memory of the kept replies, beyond the few that every session has.
  uint64_t reply_memory() const {
    return reply_bytes_ - std::min(reply_bytes_, kUsualReplyBytes);
  }
  bool KeepsReplyBelow(Sequence mark) const {
    return !replies_.empty() && replies_.begin()->first < mark;
  }
  // The sum of the digests of all replies that are kept.
  const StateDigest& replies_digest() const { return replies_digest_; }
  // Calls f(Sequence, const CommandReply&, const StateDigest&) in order.
  template <typename F>
  void ForEachReply(F&& f) const {
    for (const auto& [sequence, kept] : replies_) {
      f(sequence, kept.reply, kept.digest);
    }
  }

  // ---- what all processes hold together, so that the end of the session can
  // take it out of every sum at once

  // One more registration in `registry`, whose share of the state digest is
  // `share`; or one less.
  void CountIn(Revision registry, const StateDigest& share);
  void CountOut(Revision registry, const StateDigest& share);
  // The share of one of them has changed.
  void ChangeShare(const StateDigest& before, const StateDigest& after);
  // Whether it has had a registration since it was opened or loaded. Not part
  // of the replicated state.
  bool has_registered() const { return has_registered_; }
  uint64_t registration_count() const { return registration_count_; }
  const StateDigest& registrations_digest() const {
    return registrations_digest_;
  }
  // By registry; none of them 0.
  const absl::btree_map<Revision, uint64_t>& counts() const { return counts_; }

  // ---- the reverse index: what each process holds

  // Requires that the holding is not there (Add) or is there (Remove).
  void AddHolding(Record* record);
  void RemoveHolding(const Record& record);
  // What `process` holds under one key of a registry, in order of revision.
  std::vector<Record*> HoldingsUnder(uint64_t process, Revision registry,
                                     std::string_view key) const;
  // Whether `process` has a name or a queue position.
  bool IsActive(uint64_t process) const;
  // One of the names of `process`, or nullptr if it has none.
  const Record* FirstHolding(uint64_t process) const;
  // Removes and returns all that one process holds, in order of (registry,
  // key, revision).
  std::vector<Record*> TakeHoldings(uint64_t process);
  bool HoldsMoreThan(uint64_t process, uint64_t count) const;
  // Moves what one process holds, with its sums, into a session of its own. It
  // visits either these registrations or all the others, whichever are fewer.
  Session SplitOff(uint64_t process, StateDigest (*share_of)(const Record&));
  // Where its processes wait for names, and which names of its own others wait
  // for, as (registry, key).
  const absl::btree_set<QueuePlace>& places() const { return places_; }
  absl::btree_set<QueuePlace>* mutable_places() { return &places_; }
  const absl::btree_set<std::pair<Revision, std::string>>& awaited() const {
    return awaited_;
  }
  absl::btree_set<std::pair<Revision, std::string>>* mutable_awaited() {
    return &awaited_;
  }
  // Removes and returns the first of all that is held; nullptr if nothing is.
  Record* TakeOne();
  // Calls f(key) for each holding of `process` in `registry` whose key is
  // after `after` (from the first if null), repeats included, in byte order,
  // until f returns false.
  template <typename F>
  void ForEachKeyAfter(uint64_t process, Revision registry,
                       const std::string* after, F&& f) const {
    // Revisions are at least 1: no holding is equal to a bound made here.
    const Bound bound =
        after == nullptr
            ? Bound{process, registry, "", Revision(0)}
            : Bound{process, registry, *after, Revision(UINT64_MAX)};
    for (auto it = holdings_.lower_bound(bound);
         it != holdings_.end() && it->process == process &&
         it->record->registry() == registry;
         ++it) {
      if (!f(it->record->key())) return;
    }
  }
  // For a copy of the state: each record is replaced by f(record), its copy.
  template <typename F>
  void Relink(F&& f) {
    for (const Holding& holding : holdings_)
      holding.record = f(*holding.record);
  }

 private:
  using Bound = HoldingOrder::Bound;
  struct KeptReply {
    CommandReply reply;
    StateDigest digest;
  };
  using Holdings = absl::btree_set<Holding, HoldingOrder>;
  static constexpr uint64_t kUsualReplyBytes = 2 << 10;

  std::pair<Holdings::iterator, Holdings::iterator> RangeOf(uint64_t process);
  void MoveHoldings(Holdings::iterator first, Holdings::iterator end,
                    StateDigest (*share_of)(const Record&), Session* to);

  std::string nonce_;
  raft::Duration ttl_;
  uint32_t silent_ = 0;
  bool has_registered_ = false;
  std::string host_;
  std::shared_ptr<const ProgramIdentity> identity_;  // copies may share it
  Revision held_;
  Revision account_;
  ReleasedProcesses released_;
  Sequence low_water_;
  // A B-tree would keep moving the large values.
  std::map<Sequence, KeptReply> replies_;
  StateDigest replies_digest_;
  uint64_t reply_bytes_ = 0;
  uint64_t registration_count_ = 0;
  StateDigest registrations_digest_;
  absl::btree_map<Revision, uint64_t> counts_;
  Holdings holdings_;
  absl::btree_set<QueuePlace> places_;
  absl::btree_set<std::pair<Revision, std::string>> awaited_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_SESSION_H_

// History keeps a member's recent changes of registrations, to answer watches.
// It is not replicated state: each member has its own, which starts at the
// snapshot that the member loaded.
#ifndef RAREGISTRY_REGISTRY_WATCH_HISTORY_H_
#define RAREGISTRY_REGISTRY_WATCH_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "registry/protocol/command.h"
#include "registry/scheduling/turn_budget.h"
#include "registry/state/change_log.h"
#include "registry/watch/registry_history.h"

namespace raregistry::registry {

// The most changes that are kept of one registry, and the most bytes of all
// registries together. A node with little memory keeps fewer bytes. Of the
// changes that are over 200,000 revisions old, a registry keeps only those
// among its newest 10,000.
inline constexpr uint64_t kHistoryChanges = 100'000;
inline constexpr uint64_t kHistoryBytes = 256 << 20;
inline constexpr uint64_t kHistoryOfCheckpoint = 64 << 10;

// Whether the process and the key of a change are those that are asked for.
bool Matches(const Changes& asked, const ChangeView& change);

// Hears of each change once it is readable. In both calls, the listener has
// heard of all changes of the registry up to `shown`.
class ChangeListener {
 public:
  virtual bool Wants(Revision registry) const = 0;
  // Returns false to hear of the same change again in a later turn.
  virtual bool OnChange(const ChangeView& change, Revision shown,
                        TurnBudget* budget) = 0;
  // The listener will never hear of some changes after `shown`.
  virtual void OnGap(Revision registry, Revision shown) = 0;

 protected:
  ~ChangeListener() = default;
};

// Every member keeps every change, even without watches, so that a client whose
// member fails can resume at any other. Recording must therefore be cheap: a
// typical change is copied once to the end of a block, with no sorting.
//
// Registries do not delay each other, and when bytes are short, the registry
// that has the most loses its oldest changes. A registry is identified by the
// revision that created it. A copy is independent of the original.
class History {
 public:
  // With `legacy_scheduling`, all registries share one sequence of
  // changes and its limits, and no gaps are reported.
  explicit History(uint64_t changes_max, uint64_t drops_max = kRegistriesMax,
                   uint64_t bytes_max = kHistoryBytes,
                   bool legacy_scheduling = false,
                   size_t batch_items = SIZE_MAX);

  // Clears the history, which then starts after revision `at`.
  void Begin(Revision at);
  // Adds the holds and the changes since the last call. They complete all
  // revisions up to `through`, except in the registries that are held.
  void Add(const std::vector<ChangeHold>& holds, const ChangeLog& changes,
           Revision through);
  // Settles and announces changes, one registry after the other, while the
  // budget lasts. `listener` may be null.
  void Advance(TurnBudget* budget, ChangeListener* listener);
  // Whether Advance has work to do.
  bool busy() const { return !busy_.empty(); }
  // Add and Advance, for a caller without a budget or a listener.
  void Follow(const ChangeLog& changes, Revision through,
              const std::vector<ChangeHold>& holds = {});

  // Records that a registry was dropped. Otherwise a lagging watch would look
  // for its missed changes in a new registry of the same name:
  //   A watch has seen revision 100. The last name is removed at 110, and the
  //   registry is dropped at 120. At 130 it is created again, without that
  //   name.
  void AddDrop(const RegistryDrop& drop);
  // Why a watch that has seen the revision `after` must list its names again,
  // if it must. `registry` is absent if none has that name now.
  std::optional<ReloadCause> WhyReload(const std::string& name,
                                       std::optional<Revision> registry,
                                       Revision after) const;

  // Keeps the identity of an ended session for the changes that it made.
  void AddEnded(const EndedIdentity& ended);
  // nullptr: the session is open, or its identity is forgotten.
  const ProgramIdentity* FindEnded(SessionId session) const;

  // Records why sessions ended at this revision, unless their programs exited.
  void AddCause(Revision at, RemovalCause cause);

  // The revisions of the oldest and the newest settled change, or 0.
  Revision oldest() const;
  Revision newest() const { return newest_; }
  // Of a registry: the changes after begin() and up to through() are readable,
  // and the listener has heard of those up to announced().
  Revision begin(Revision registry) const;
  Revision through(Revision registry) const;
  Revision announced(Revision registry) const;
  // No registry begins earlier, or is readable through an earlier revision.
  Revision begin() const { return begin(Revision()); }
  Revision through() const {
    return legacy_scheduling_ ? through(Revision()) : all_;
  }
  // The changes of the registry that has the most. O(registries).
  uint64_t size() const;
  // As ChangeView::size and ProgramIdentity::bytes count them.
  uint64_t bytes() const { return bytes_ + identity_bytes_; }

  // For checkpoints, which require !busy() and no holds. Of a long history, a
  // checkpoint stores only where it begins. The reader has the changes since
  // the last snapshot, and assumes that there were none before.
  template <typename F>
  void EachField(F& f) {
    bool whole = bytes() <= kHistoryOfCheckpoint;
    f(whole, begin_, dropped_, drops_begin_, last_visited_);
    if (whole) {
      f(applied_, all_, newest_, bytes_, registries_);
      f(identities_, ends_, identity_bytes_, causes_);
      return;
    }
    Beginnings beginnings = GetBeginnings();
    f(beginnings);
    if (F::kReads) SetBeginnings(beginnings);
  }

  // The response to `asked`. It has at most `bytes_max` of changes, but at
  // least one change if any exists. Without changes, its `revision` says up to
  // where there are none. With `of_open`, which finds the identities of open
  // sessions, it also has identities within the same limit.
  using FindIdentity = std::function<const ProgramIdentity*(SessionId)>;
  ReadReply Read(const Changes& asked, Revision registry, size_t bytes_max,
                 const FindIdentity& of_open = nullptr) const;
  // Likewise, for a request with `newest`. The response has identities, and
  // `more` if older changes are kept.
  ReadReply ReadNewest(const Changes& asked, Revision registry,
                       size_t bytes_max, const FindIdentity& of_open) const;
  // The most changes that Read would pass over.
  uint64_t CountAfter(Revision registry, Revision after) const;

 private:
  using Beginnings = std::map<Revision, std::pair<Revision, ReloadCause>>;

  const RegistryHistory* Find(Revision registry) const;
  // The caller adjusts bytes_.
  RegistryHistory& Touch(Revision registry);
  bool Announce(Revision registry, RegistryHistory* history, TurnBudget* budget,
                ChangeListener* listener);
  void Trim(RegistryHistory* history, uint64_t count_max, uint64_t bytes_max);
  void ForgetOld();
  void FitBytes();
  void ForgetIdentities();
  Beginnings GetBeginnings() const;
  void SetBeginnings(const Beginnings& beginnings);
  const ProgramIdentity* IdentityFor(SessionId session,
                                     const FindIdentity& of_open) const;

  uint64_t changes_max_;
  uint64_t drops_max_;
  uint64_t bytes_max_;
  bool legacy_scheduling_;
  size_t batch_items_;  // see Limits
  Revision begin_;
  Revision applied_;  // the last `through` of Add
  Revision all_;      // its last value at which every registry was readable
  Revision newest_;
  Revision legacy_shown_;  // through() before the last Add
  uint64_t bytes_ = 0;
  std::map<Revision, RegistryHistory> registries_;
  absl::btree_set<Revision> busy_;  // the registries that Advance must visit
  absl::btree_set<Revision> held_;
  Revision last_visited_;
  absl::btree_set<Revision> gone_;  // dropped, and still in registries_
  absl::btree_map<std::string, Revision> dropped_;
  Revision drops_begin_;  // the drops after it are in dropped_
  absl::btree_map<SessionId, ProgramIdentity> identities_;  // of ended sessions
  std::deque<std::pair<Revision, SessionId>> ends_;  // of the same, in order
  uint64_t identity_bytes_ = 0;
  absl::btree_map<Revision, RemovalCause> causes_;  // Each has a change.
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WATCH_HISTORY_H_

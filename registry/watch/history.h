// History keeps a member's recent changes of registrations, to answer watches.
// It is not replicated state: each member has its own, which starts at the
// snapshot that the member loaded.
#ifndef RAREGISTRY_REGISTRY_WATCH_HISTORY_H_
#define RAREGISTRY_REGISTRY_WATCH_HISTORY_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "registry/protocol/command.h"
#include "registry/state/change_log.h"

namespace raregistry::registry {

// The limits on the number and the size of the changes that are kept. A node
// with little memory keeps fewer bytes.
inline constexpr uint64_t kHistoryChanges = 100'000;
inline constexpr uint64_t kHistoryBytes = 256 << 20;
inline constexpr uint64_t kHistoryOfCheckpoint = 64 << 10;

// Whether the process and the key of a change are those that are asked for.
bool Matches(const Changes& asked, const ChangeView& change);

// Every member keeps every change, even without watches, so that a client whose
// member fails can resume at any other. Recording must therefore be cheap: a
// typical change is copied once to the end of a block, with no sorting or
// searching.
//
// A copy is independent of the original.
class History {
 public:
  explicit History(uint64_t changes_max, uint64_t drops_max = kRegistriesMax,
                   uint64_t bytes_max = kHistoryBytes);

  // Clears the history, which then starts after revision `at`.
  void Begin(Revision at);
  // Adds the changes since the last call. They complete all revisions up to
  // `through`. Calls f(const ChangeView&) for each change that becomes visible.
  template <typename F>
  void Follow(const ChangeLog& changes, Revision through, F&& f) {
    if (waiting_.empty() && changes.in_order() && changes.last() <= through) {
      Show(changes, f);
    } else {
      for (const ChangeLog& settled : Settle(changes, through)) {
        Show(settled, f);
      }
    }
    through_ = std::max(through_, through);
  }

  // Records that a registry was dropped. Otherwise a lagging watch would look
  // for its missed changes in a new registry of the same name:
  //   A watch has seen revision 100. The last name is removed at 110, and the
  //   registry is dropped at 120. At 130 it is created again, without that
  //   name.
  void AddDrop(const std::string& name, Revision at);
  bool DroppedSince(const std::string& name, Revision after) const;

  // Keeps the identity of an ended session until its changes are forgotten.
  void AddEnded(const EndedIdentity& ended);
  // nullptr: the session is open, or no kept change needs its identity.
  const ProgramIdentity* FindEnded(SessionId session) const;

  // Records why sessions ended at this revision, unless their programs exited.
  void AddCause(Revision at, RemovalCause cause);

  // The revisions of the oldest and the newest visible change, or 0.
  Revision oldest() const {
    return blocks_.empty() ? Revision()
                           : blocks_.front().changes.first().revision;
  }
  Revision newest() const {
    return blocks_.empty() ? Revision() : blocks_.back().changes.last();
  }
  // Revisions above this one are known.
  Revision begin() const { return begin_; }
  Revision through() const { return through_; }
  uint64_t size() const { return size_; }
  // As ChangeView::size and ProgramIdentity::bytes count them.
  uint64_t bytes() const { return bytes_ + identity_bytes_; }

  // For checkpoints. Of a long history, a checkpoint stores only where it
  // begins. The reader has the changes since the last snapshot, and assumes
  // that there were none before.
  template <typename F>
  void EachField(F& f) {
    bool whole = bytes() <= kHistoryOfCheckpoint;
    f(whole, begin_, dropped_);
    if (whole) f(through_, size_, bytes_, blocks_, waiting_);
    if (whole) f(identities_, ends_, identity_bytes_, causes_);
  }

  // The response to `asked` for the registry that was created at revision
  // `registry`. It has at most `bytes_max` of changes, but at least one change
  // if any exists. Without changes, its `revision` says up to where there are
  // none. With `of_open`, which finds the identities of open sessions, it also
  // has identities within the same limit.
  using FindIdentity = std::function<const ProgramIdentity*(SessionId)>;
  ReadReply Read(const Changes& asked, Revision registry, size_t bytes_max,
                 const FindIdentity& of_open = nullptr) const;
  // Likewise, for a request with `newest`. The response has identities, and
  // `more` if older changes are kept.
  ReadReply ReadNewest(const Changes& asked, Revision registry,
                       size_t bytes_max, const FindIdentity& of_open) const;

 private:
  // A run of complete changes, with a filter of their keys. The filter lets
  // most reads for a single key skip the block.
  class Block {
   public:
    ChangeLog changes;
    void NoteKey(Revision registry, std::string_view key);
    // Returns false only if no change is about the key.
    bool MayHave(Revision registry, std::string_view key) const;
    template <typename F>
    void EachField(F& f) {
      f(changes, keys_);
    }

   private:
    static constexpr size_t kBits = 8192;
    std::array<uint64_t, kBits / 64> keys_{};
  };
  static constexpr uint64_t kBlockChanges = 256;
  // A block is freed as a whole, so its size is the amount by which the memory
  // can exceed bytes().
  static constexpr size_t kBlockBytes = 512 << 10;

  // The changes of one log entry, while more of them may still arrive.
  struct Waiting {
    std::vector<std::pair<Revision, RegistrationChange>> changes;
    // The removal of an ended session's name is reported early if another
    // process registers the name meanwhile. That timing differs between
    // members. The order must not, because a watch may resume in the middle at
    // another member.
    std::vector<std::pair<Revision, RegistrationChange>> early;
  };

  template <typename F>
  void Show(const ChangeLog& changes, F&& f) {
    changes.ForEach([this](const ChangeView& change) {
      if (change.revision > begin_) Append(change);
      return true;
    });
    ForgetTooMany();
    changes.ForEach([&](const ChangeView& change) {
      if (change.revision > begin_) f(change);
      return true;
    });
  }
  void Append(const ChangeView& change);
  // Adds `changes` to the waiting ones, and returns the complete changes up to
  // `through`, in order.
  std::vector<ChangeLog> Settle(const ChangeLog& changes, Revision through);
  static ChangeLog InOrder(Waiting waiting);
  void ForgetTooMany();
  void ForgetFirst();
  void ForgetIdentities();
  const ProgramIdentity* IdentityFor(SessionId session,
                                     const FindIdentity& of_open) const;

  uint64_t changes_max_;
  uint64_t drops_max_;
  uint64_t bytes_max_;
  Revision begin_;
  Revision through_;
  uint64_t size_ = 0;
  uint64_t bytes_ = 0;
  std::deque<Block> blocks_;  // none of them empty
  absl::btree_map<Revision, Waiting> waiting_;
  absl::btree_map<std::string, Revision> dropped_;
  absl::btree_map<SessionId, ProgramIdentity> identities_;  // of ended sessions
  std::deque<std::pair<Revision, SessionId>> ends_;  // of the same, in order
  uint64_t identity_bytes_ = 0;
  absl::btree_map<Revision, RemovalCause> causes_;  // Each has a change.
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WATCH_HISTORY_H_

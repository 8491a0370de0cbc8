// View is a local copy of part of a registry, kept up to date by polling a
// member. It does no I/O: the caller sends its requests and passes in the
// responses.
//
//   View view("services", KeyRange(), wait);
//   for (;;) {
//     const auto news = view.Take(<the response to view.Next()>);
//     if (news.has_value()) ... view.registrations() ...
#ifndef RAREGISTRY_REGISTRY_CLIENT_VIEW_H_
#define RAREGISTRY_REGISTRY_CLIENT_VIEW_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "raft/base/types.h"
#include "registry/protocol/command.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {

// An update of a view: `changes` have brought it to `revision`. The changes of
// one revision are never split. If `listed` is set, the changes are the
// difference between the previous contents, initially empty, and a new listing.
// They then omit names that came and went in between, and give no reason for
// removals.
struct ViewUpdate {
  std::vector<RegistrationChange> changes;
  Revision revision;
  bool listed = false;
  // The identities of the sessions in `changes` and, if `listed`, of all
  // sessions in the view.
  SessionIdentities identities = {};
  ReloadCause reload = {};  // why the view has listed its names again
};

// The identities of the sessions that appear in a copy of a registry.
class IdentityTable {
 public:
  void Add(const SessionIdentities& identities);
  // Returns an empty identity if the session is absent.
  const ProgramIdentity& Of(SessionId session) const;
  // Removes the sessions that have no registration, once they are so many that
  // the walk over all registrations is worth it.
  void Prune(const absl::btree_map<Place, Registration>& registrations);
  SessionIdentities All() const;
  size_t size() const { return identities_.size(); }

 private:
  absl::btree_map<SessionId, ProgramIdentity> identities_;
};

// A copy is independent of the original.
class View {
 public:
  using Registrations = absl::btree_map<Place, Registration>;

  // `wait` is how long a member may hold a request while nothing changes.
  // `page` is the number of registrations in a page of a listing; 0 means the
  // maximum.
  View(std::string registry, KeyRange range, raft::Duration wait,
       uint32_t page = 0);

  // The next request, which any member may answer.
  ReadRequest Next() const;
  // Takes the response. Returns nullopt if the view has no new revision yet.
  // After an error, the same request may be sent again.
  std::optional<ViewUpdate> Take(ReadReply reply);

  // The registrations at revision().
  const Registrations& registrations() const { return registrations_; }
  Revision revision() const { return revision_; }  // 0: none yet
  // Whether it is reading a listing, so that registrations() may be outdated.
  bool listing() const { return listing_; }
  // Whether the last response took a listing further than any earlier attempt.
  bool advanced() const { return advanced_; }
  // Whether the next request is for a page that would do so.
  bool NeedsNewPage() const { return NeedsPage() && pages_ >= most_pages_; }
  // The total size of the view, including an incomplete listing or revision.
  size_t entries() const {
    return registrations_.size() + list_.size() + part_.size();
  }

 private:
  bool NeedsPage() const;
  void BeginList();
  void TakePage(ReadReply reply);
  std::optional<ViewUpdate> TakeChanges(ReadReply reply);
  std::optional<ViewUpdate> EndList(Revision revision);

  Changes asked_;
  raft::Duration wait_;
  uint32_t page_;
  Registrations registrations_;
  Revision revision_;
  // The changes of an incomplete revision.
  std::vector<RegistrationChange> part_;
  SessionIdentities part_identities_;
  IdentityTable identities_;  // of registrations_

  // The state of a listing in progress. Its pages have different revisions, so
  // it is complete only when all changes from the first page's revision to the
  // newest page's have been applied. Applying a change again has no effect.
  bool listing_ = true;
  bool paged_ = false;  // it has all its pages
  ReloadCause reload_ = ReloadCause::kUnknown;
  std::optional<Place> last_;
  Revision newest_page_;
  size_t pages_ = 0;
  size_t most_pages_ = 0;  // of earlier attempts at this listing
  bool advanced_ = false;
  Registrations list_;
  IdentityTable list_identities_;
};

// Applies `news` to a copy that has received all earlier updates of the view.
void Apply(const ViewUpdate& news, View::Registrations* copy);
// Does the same for the identities. `news` must already be applied to `copy`.
void Apply(const ViewUpdate& news, const View::Registrations& copy,
           IdentityTable* identities);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_VIEW_H_

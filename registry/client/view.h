// View: a part of a registry, kept up to date by asking a member again and
// again. A part of the pure client machine: the caller carries the questions.
//
//   View view("services", KeyRange(), wait);
//   for (;;) {
//     const auto news = view.Take(<the answer to view.Next()>);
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

// The view shows `revision`, and `changes` have led there, those of one
// revision together. `listed`: they are the difference to a new list, at first
// to nothing. Names that came and went in between are not among them, and
// nobody knows why those that are gone are so.
struct ViewNews {
  std::vector<RegistrationChange> changes;
  Revision revision;
  bool listed = false;
};

// Copyable, deeply.
class View {
 public:
  using Registrations = absl::btree_map<Place, Registration>;

  // `wait`: how long a member may keep a question when nothing changes.
  // `page`: registrations of a page of a list; 0: as many as there can be.
  View(std::string registry, KeyRange range, raft::Duration wait,
       uint32_t page = 0);

  // What to ask next; any member may answer.
  ReadRequest Next() const;
  // Takes the answer. nullopt: the view has no new revision yet; if the answer
  // was an error, the same question may be asked again.
  std::optional<ViewNews> Take(ReadReply reply);

  // What stands at revision().
  const Registrations& registrations() const { return registrations_; }
  Revision revision() const { return revision_; }  // 0: none yet
  // Of all that the view keeps: its registrations, and those of a new list and
  // of a revision that are not whole yet.
  size_t entries() const {
    return registrations_.size() + list_.size() + part_.size();
  }

 private:
  void BeginList();
  void TakePage(ReadReply reply);
  std::optional<ViewNews> TakeChanges(ReadReply reply);
  std::optional<ViewNews> EndList(Revision revision);

  Changes asked_;
  raft::Duration wait_;
  uint32_t page_;
  Registrations registrations_;
  Revision revision_;
  std::vector<RegistrationChange> part_;  // of a revision that is not whole

  // While a list is made. Its pages have revisions of their own: the list is
  // whole when all changes since the first page are applied to it, up to the
  // newest page. What a page had already is done again, and changes nothing.
  bool listing_ = true;
  bool paged_ = false;  // it has all its pages
  std::optional<Place> last_;
  Revision first_page_;
  Revision newest_page_;
  Registrations list_;
};

// Brings a copy that has had all earlier news of a view up to date.
void Apply(const ViewNews& news, View::Registrations* copy);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_VIEW_H_

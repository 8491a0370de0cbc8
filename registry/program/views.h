// Views is the part of Program that maintains its local copies of registries.
// Program sends their requests.
#ifndef RAREGISTRY_REGISTRY_PROGRAM_VIEWS_H_
#define RAREGISTRY_REGISTRY_PROGRAM_VIEWS_H_

#include <algorithm>
#include <cstddef>
#include <optional>
#include <variant>
#include <vector>

#include "absl/container/btree_map.h"
#include "raft/base/types.h"
#include "registry/client/view.h"
#include "registry/program/program_io.h"

namespace raregistry::registry {

// Asks whether the registry has the kind that the view expects. The request
// follows this program's earlier operations on names. Pass the result to
// OnKind.
struct AskForKind {
  ViewId view;
  AskAboutName ask;  // without its number
};
// Asks for the view's next changes or page. Pass the result to OnAnswer.
struct ViewRequest {
  ViewId view;
  ReadRequest request;
  bool retry = false;  // the last request has failed
};
using ViewsEffect = std::variant<AskForKind, ViewRequest, ViewResponse,
                                 RegistrationGone, ViewHindered, ViewOver>;
using ViewsEffects = std::vector<ViewsEffect>;

// A copy is independent of the original.
class Views {
 public:
  // `wait` is how long a member may hold a request while nothing changes.
  explicit Views(raft::Duration wait);

  void Begin(const WatchNames& event, ViewsEffects* effects);
  void TakeMore(ViewId view, ViewsEffects* effects);
  void End(ViewId view);
  void EndAll(const CallResult& why, ViewsEffects* effects);
  void OnKind(ViewId view, const CallResult& result, ViewsEffects* effects);
  void OnAnswer(ViewId view, CallResult result, ViewsEffects* effects);
  // A member has answered this program at that revision.
  void Saw(Revision revision) { seen_ = std::max(seen_, revision); }
  // The client has moved to another cluster, whose revisions may be lower.
  void OnOtherCluster();

  size_t size() const { return open_.size(); }
  size_t entries() const;

 private:
  struct Open {
    View view;
    bool once = false;
    bool paced = false;
    std::optional<Revision> until_gone;
    bool follows_updates = false;
    std::optional<Pid> holder;  // of that registration, once it was seen
    Changes since_begin;        // of that registration's name
    bool seeks_end = false;  // not in the first listing, so search its changes
    bool asks = false;       // a request for changes is in flight
    bool stale = false;      // ... and was made for another cluster
  };

  void Ask(ViewId id, Open* open, ViewsEffects* effects, bool retry = false);
  // Moves `until_gone` to the holder's present registration, or else to its
  // last one in `changes`. Returns whether it has a present one.
  static bool FollowUpdates(Open* open,
                            const std::vector<RegistrationChange>& changes);
  // Returns false once the end of the registration has been reported, with or
  // without its reason.
  static bool SeeksEnd(ViewId id, Open* open, const CallResult& result,
                       ViewsEffects* effects);
  // Returns false, after reporting it, if the registration is gone.
  bool Stands(ViewId id, const Open& open, const ViewUpdate& news,
              ViewsEffects* effects) const;

  raft::Duration wait_;
  Revision seen_;
  absl::btree_map<ViewId, Open> open_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROGRAM_VIEWS_H_

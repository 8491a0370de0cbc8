#include "sim/workloads/names/watching.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::sim {

using registry::ViewId;

void SimulatedViews::Watch(const std::string& registry,
                           std::optional<registry::RegistryKind> kind,
                           bool paced) {
  const ViewId id(++last_view_);
  views_.emplace(id, View{.registry = registry, .paced = paced});
  tell_(registry::WatchNames{
      .view = id, .registry = registry, .kind = kind, .paced = paced});
}

void SimulatedViews::Monitor(const std::string& registry,
                             registry::RegistryKind kind,
                             const std::string& key,
                             const registry::Registration& one,
                             bool follows_updates) {
  const ViewId id(++last_view_);
  monitors_.emplace(id, Monitored{registry, key, one.revision});
  if (follows_updates) monitors_.at(id).holder = one.pid;
  tell_(registry::WatchNames{.view = id,
                             .registry = registry,
                             .kind = kind,
                             .range = registry::KeyRange::OfKey(key),
                             .until_gone = one.revision,
                             .follows_updates = follows_updates});
}

void SimulatedViews::Await(const std::string& registry,
                           registry::RegistryKind kind,
                           const std::string& key) {
  const ViewId id(++last_view_);
  views_.emplace(id, View{.registry = registry, .awaited = key});
  tell_(registry::WatchNames{.view = id,
                             .registry = registry,
                             .kind = kind,
                             .range = registry::KeyRange::OfKey(key),
                             .until_found = true});
}

void SimulatedViews::TakeMore() {
  std::vector<ViewId> over;
  for (const auto& [id, view] : views_) {
    if (view.awaited.empty()) continue;
    if (!view.registrations.empty() || id.value() % 2 == 0) over.push_back(id);
  }
  for (const ViewId id : over) {
    tell_(registry::EndView{id});
    views_.erase(id);
  }
  for (const ViewId view : std::exchange(paused_, {})) {
    tell_(registry::TakeMore{view});
  }
}

void SimulatedViews::CancelMonitors(uint64_t turn) {
  std::vector<ViewId> canceled;
  for (const auto& [id, monitored] : monitors_) {
    if ((id.value() + turn) % 8 == 0) canceled.push_back(id);
  }
  for (const ViewId id : canceled) {
    if (monitors_.erase(id) > 0) tell_(registry::EndView{id});
  }
}

void SimulatedViews::OnNews(const registry::ViewResponse& news) {
  const auto found = views_.find(news.view);
  CHECK(found != views_.end());
  if (!news.news.has_value()) return;
  View& view = found->second;
  if (view.revision != registry::Revision()) judged_("view_goes_on");
  if (news.news->revision < view.revision) {
    wrong_("view_goes_on", "sees " + view.registry + " at revision " +
                               std::to_string(news.news->revision.value()) +
                               " after " +
                               std::to_string(view.revision.value()));
  }
  view.revision = news.news->revision;
  registry::Apply(*news.news, &view.registrations);
  if (view.paced && !news.news->changes.empty()) paused_.push_back(news.view);
}

void SimulatedViews::OnGone(const registry::RegistrationGone& gone) {
  const auto found = monitors_.find(gone.view);
  if (found == monitors_.end()) {
    return wrong_("gone_is_gone", "hears of one end twice, or after canceling");
  }
  const Monitored monitored = found->second;
  monitors_.erase(found);
  ++gone_;
  judged_("gone_is_gone");
  if (ledger_->Stands(monitored.registry, monitored.key, monitored.revision)) {
    wrong_("gone_is_gone",
           "is told that " + monitored.key + " ended, which stands");
  }
  // Without a change, the member had forgotten whose registration it was. A
  // holder registers again if an operator was quicker than its first response.
  if (monitored.holder.has_value() && gone.change.has_value() &&
      !ledger_->WasTaken(monitored.registry, monitored.key,
                         gone.change->registration.revision) &&
      ledger_->Holds(monitored.registry, monitored.key, *monitored.holder)) {
    wrong_("gone_is_gone",
           "takes an update of " + monitored.key + " for its end");
  }
}

size_t SimulatedViews::entries(size_t holders) const {
  size_t most = holders;
  for (const auto& [id, view] : views_) {
    most = std::max(most, view.registrations.size());
  }
  return size() * (most + 3);
}

std::string SimulatedViews::WhyUntrue(
    const registry::StateMachine& state) const {
  for (const auto& [id, view] : views_) {
    const registry::Need need{.right = registry::Right::kRead,
                              .registry = view.registry};
    if (!Allows(state.accounts().at(registry::AccountId()).grants, need)) {
      return "still watches " + view.registry + ", without the right";
    }
    if (!view.awaited.empty()) {
      const registry::Lookup lookup{view.registry, view.awaited};
      if (state.Read(lookup).registrations.empty()) continue;
      return "still waits for " + view.awaited + ", which has a holder";
    }
    registry::View::Registrations there;
    const registry::ReadReply reply =
        state.Read(registry::List{.registry = view.registry});
    CHECK(!reply.more);
    for (size_t i = 0; i < reply.keys.size(); ++i) {
      there[{reply.keys[i], reply.registrations[i].revision}] =
          reply.registrations[i];
    }
    judged_("view_is_true");
    if (there == view.registrations) continue;
    return "sees " + std::to_string(view.registrations.size()) +
           " registrations in " + view.registry + ", and not the " +
           std::to_string(there.size()) + " that the cluster has";
  }
  for (const auto& [id, one] : monitors_) {
    if (one.holder.has_value()
            ? !ledger_->Holds(one.registry, one.key, *one.holder)
            : !ledger_->Stands(one.registry, one.key, one.revision)) {
      return "is not told that " + one.key + " has ended";
    }
  }
  return "";
}

}  // namespace raregistry::sim

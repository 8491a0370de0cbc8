#include "registry/program/monitors.h"

#include <algorithm>

#include "raft/base/check.h"

namespace raregistry::registry {
namespace {

// For changes that another member has shown already.
constexpr raft::Duration kMemberLags = raft::Millis(10);

std::tuple<SessionId, uint64_t, Revision> HolderEntry(const Pid& pid,
                                                      Revision revision) {
  return {pid.session, pid.local % kSecondProcess, revision};
}

RegistrationGone GoneBy(ViewId id, const RegistrationChange& change,
                        const SessionIdentities& identities) {
  RegistrationGone gone{id, change};
  const SessionId session = change.registration.pid.session;
  AddIdentity(session, IdentityOf(identities, session), &gone.identities);
  return gone;
}

}  // namespace

void Monitors::Begin(const WatchNames& event, Revision seen, Revision current,
                     ViewsEffects* effects) {
  const Revision token = event.until_gone.value_or(Revision());
  const Key key(event.registry, event.range.from);
  const auto [entry, is_new] = by_key_.try_emplace(key, last_group_ + 1);
  if (is_new) {
    const View view(event.registry, event.range, wait_);
    groups_.emplace(++last_group_, Group{key, view});
    effects->push_back(ViewRequest{last_group_, view.Next()});
  }
  Group& group = groups_.at(entry->second);
  // A token of another cluster may never be reached. An update may have
  // replaced the registration long ago, and only that change tells whose it
  // was.
  Monitor monitor{
      .group = entry->second,
      .token = token,
      .follows_updates = event.follows_updates,
      .needs = current == Revision() ? token : std::min(token, current),
      .after = event.follows_updates ? token : std::max(seen, token)};
  if (is_new) monitor.needs = Revision();
  CHECK(monitors_.emplace(event.view, monitor).second);
  group.members.insert(event.view);
  if (group.view.listing() || group.view.revision() < monitor.needs) {
    group.joining.emplace(monitor.needs, event.view);
  } else {
    Join(event.view, effects);
  }
}

void Monitors::OnAnswer(ViewId id, CallResult result, ViewsEffects* effects) {
  if (groups_.contains(id)) return OnView(id, std::move(result), effects);
  const auto found = monitors_.find(id);
  if (found == monitors_.end()) return;
  const ViewId group = found->second.group;
  OnSought(id, result, effects);
  EndIfUnused(group, effects);
}

void Monitors::OnView(ViewId id, CallResult result, ViewsEffects* effects) {
  Group& group = groups_.at(id);
  auto* reply = std::get_if<ReadReply>(&result);
  std::optional<ViewUpdate> news;
  if (std::exchange(group.stale, false)) {
    // The response is ignored.
  } else if (EndsView(ErrorOf(result))) {
    while (!group.members.empty()) {
      effects->push_back(ViewOver{*group.members.begin(), result});
      Remove(*group.members.begin());
    }
  } else if (reply == nullptr) {
    effects->push_back(
        ViewHindered{*group.members.begin(), std::get<Failure>(result)});
  } else {
    news = group.view.Take(std::move(*reply));
  }
  if (news.has_value()) {
    // An update adds a registration before it removes one, but the difference
    // of two listings begins with the removals.
    for (const RegistrationChange& change : news->changes) {
      if (change.gone != Reason::kNone) continue;
      const Registration& added = change.registration;
      group.holders.insert(HolderEntry(added.pid, added.revision));
    }
    for (const RegistrationChange& change : news->changes) {
      if (change.gone == Reason::kNone) continue;
      OnChange(&group, change, news->identities, effects);
    }
    while (!group.joining.empty() &&
           group.joining.begin()->first <= news->revision) {
      const ViewId joined = group.joining.begin()->second;
      group.joining.erase(group.joining.begin());
      Join(joined, effects);
    }
  }
  if (group.members.empty()) return EndIfUnused(id, effects);
  effects->push_back(ViewRequest{id, group.view.Next(), reply == nullptr});
}

void Monitors::OnChange(Group* group, const RegistrationChange& change,
                        const SessionIdentities& identities,
                        ViewsEffects* effects) {
  const Registration& removed = change.registration;
  group->holders.erase(HolderEntry(removed.pid, removed.revision));
  for (;;) {
    const auto next = group->attached.lower_bound({removed.revision, ViewId()});
    if (next == group->attached.end() || next->first != removed.revision) break;
    const ViewId id = next->second;
    group->attached.erase(next);
    if (FollowUpdate(id, &monitors_.at(id), group)) continue;
    effects->push_back(GoneBy(id, change, identities));
    Remove(id);
  }
}

bool Monitors::FollowUpdate(ViewId id, Monitor* monitor, Group* group) {
  if (!monitor->follows_updates || !monitor->holder.has_value()) return false;
  const auto next =
      group->holders.lower_bound(HolderEntry(*monitor->holder, Revision()));
  if (next == group->holders.end() ||
      *next != HolderEntry(*monitor->holder, std::get<Revision>(*next))) {
    return false;
  }
  monitor->token = std::get<Revision>(*next);
  group->attached.emplace(monitor->token, id);
  return true;
}

void Monitors::Join(ViewId id, ViewsEffects* effects) {
  Monitor& monitor = monitors_.at(id);
  Group& group = groups_.at(monitor.group);
  const View::Registrations& present = group.view.registrations();
  const auto found = present.find({group.key.second, monitor.token});
  if (found == present.end()) return Seek(id, effects);
  monitor.holder = found->second.pid;
  group.attached.emplace(monitor.token, id);
}

// The end may lie between the call of Monitor and the view's revision:
//   Monitor(x) returns; x is released; then a member lists the name
// The reason is among the changes since the last response before that call.
void Monitors::Seek(ViewId id, ViewsEffects* effects) {
  const Monitor& monitor = monitors_.at(id);
  const Group& group = groups_.at(monitor.group);
  if (monitor.after >= group.view.revision()) {
    effects->push_back(RegistrationGone{id});
    Remove(id);
    return;
  }
  effects->push_back(ViewRequest{
      id, ReadRequest{Changes{.registry = group.key.first,
                              .range = KeyRange::OfKey(group.key.second),
                              .after = monitor.after,
                              .wait = kMemberLags}}});
}

void Monitors::OnSought(ViewId id, const CallResult& result,
                        ViewsEffects* effects) {
  Monitor& monitor = monitors_.at(id);
  // The holder may be alive, so an outage must not count as its end.
  if (monitor.follows_updates && ErrorOf(result) == Error::kUnavailable) {
    return Seek(id, effects);
  }
  const auto* reply = std::get_if<ReadReply>(&result);
  if (reply == nullptr || reply->error != Error::kOk) {
    effects->push_back(RegistrationGone{id});
    return Remove(id);
  }
  const RegistrationChange* end = nullptr;
  for (const RegistrationChange& change : reply->changes) {
    const Registration& one = change.registration;
    if (one.revision == monitor.token) monitor.holder = one.pid;
    if (monitor.follows_updates && monitor.holder.has_value() &&
        IsSameHolder(one.pid, *monitor.holder)) {
      monitor.token = std::max(monitor.token, one.revision);
    }
    if (one.revision == monitor.token && change.gone != Reason::kNone) {
      end = &change;
    }
  }
  if (FollowUpdate(id, &monitor, &groups_.at(monitor.group))) return;
  if (end == nullptr && !reply->more) {
    monitor.after = std::max(monitor.after, reply->revision);
    return Seek(id, effects);
  }
  effects->push_back(end == nullptr ? RegistrationGone{id}
                                    : GoneBy(id, *end, reply->identities));
  Remove(id);
}

void Monitors::End(ViewId id, ViewsEffects* effects) {
  const auto found = monitors_.find(id);
  if (found == monitors_.end()) return;
  const ViewId group = found->second.group;
  Remove(id);
  EndIfUnused(group, effects);
}

void Monitors::EndAll(const CallResult& why, ViewsEffects* effects) {
  while (!monitors_.empty()) {
    effects->push_back(ViewOver{monitors_.begin()->first, why});
    End(monitors_.begin()->first, effects);
  }
}

void Monitors::Remove(ViewId id) {
  const Monitor monitor = monitors_.extract(id).mapped();
  Group& group = groups_.at(monitor.group);
  group.members.erase(id);
  group.joining.erase({monitor.needs, id});
  group.attached.erase({monitor.token, id});
}

void Monitors::EndIfUnused(ViewId group, ViewsEffects* effects) {
  const auto found = groups_.find(group);
  if (!found->second.members.empty()) return;
  by_key_.erase(found->second.key);
  groups_.erase(found);
  effects->push_back(CancelViewRequest{group});
}

// The other cluster's revisions say nothing about the monitored registrations.
void Monitors::OnOtherCluster() {
  for (auto& [id, group] : groups_) {
    group.view.Take(
        {.error = Error::kCompacted, .reload = ReloadCause::kOtherCluster});
    group.stale = true;
  }
  for (auto& [id, monitor] : monitors_) {
    ByRevision& joining = groups_.at(monitor.group).joining;
    if (joining.erase({monitor.needs, id}) > 0) joining.emplace(Revision(), id);
    monitor.needs = Revision();
    monitor.after = Revision(UINT64_MAX);
  }
}

size_t Monitors::entries() const {
  size_t entries = monitors_.size();
  for (const auto& [id, group] : groups_) entries += group.view.entries();
  return entries;
}

}  // namespace raregistry::registry

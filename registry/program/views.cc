#include "registry/program/views.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::registry {
namespace {

// For changes that another member has shown already.
constexpr raft::Duration kMemberLags = raft::Millis(10);

// A member refuses such a request immediately, and would do so again:
//   an account loses its permission; the view retries as fast as the network
//   allows, and its old copy counts as current, because a member responds
bool EndsView(Error error) {
  return error == Error::kInvalid || error == Error::kTooLarge ||
         error == Error::kPermissionDenied;
}

}  // namespace

void Views::Begin(const WatchNames& event, ViewsEffects* effects) {
  Open open{.view = View(event.registry, event.range, wait_),
            .once = event.once,
            .paced = event.paced,
            .until_gone = event.until_gone,
            .follows_updates = event.follows_updates,
            .since_begin = {
                .registry = event.registry,
                .range = event.range,
                .after = std::max(seen_, event.until_gone.value_or(seen_)),
                .wait = kMemberLags}};
  // An update may have replaced the registration long ago, and only that change
  // tells whose it was.
  if (event.follows_updates) {
    open.since_begin.after = event.until_gone.value_or(seen_);
  }
  const auto [place, is_new] = open_.emplace(event.view, std::move(open));
  CHECK(is_new);
  if (!event.kind.has_value()) return Ask(event.view, &place->second, effects);
  effects->push_back(
      AskForKind{event.view,
                 {.registry = event.registry,
                  .kind = *event.kind,
                  .key = event.range.one() ? event.range.from : "",
                  .body = ReadOperation(Count{.registry = event.registry}),
                  .deadline = raft::Time::Never(),
                  .from_stop = event.from_stop}});
}

void Views::Ask(ViewId id, Open* open, ViewsEffects* effects, bool retry) {
  open->asks = true;
  effects->push_back(ViewRequest{
      id, open->seeks_end ? ReadRequest{open->since_begin} : open->view.Next(),
      retry});
}

void Views::TakeMore(ViewId view, ViewsEffects* effects) {
  const auto found = open_.find(view);
  if (found != open_.end()) Ask(view, &found->second, effects);
}

void Views::EndAll(const CallResult& why, ViewsEffects* effects) {
  for (const auto& [id, open] : std::exchange(open_, {})) {
    effects->push_back(ViewOver{id, why});
  }
}

void Views::OnKind(ViewId view, const CallResult& result,
                   ViewsEffects* effects) {
  const auto found = open_.find(view);
  if (found == open_.end()) return;
  if (ErrorOf(result) != Error::kKindMismatch) {
    return Ask(view, &found->second, effects);
  }
  open_.erase(found);
  effects->push_back(ViewOver{view, result});
}

void Views::OnAnswer(ViewId view, CallResult result, ViewsEffects* effects) {
  const auto found = open_.find(view);
  if (found == open_.end()) return;
  Open& open = found->second;
  open.asks = false;
  if (std::exchange(open.stale, false)) return Ask(view, &open, effects);
  if (open.seeks_end) {
    if (SeeksEnd(view, &open, result, effects)) {
      return Ask(view, &open, effects);
    }
    open_.erase(found);
    return;
  }
  const Error error = ErrorOf(result);
  if (EndsView(error)) {
    open_.erase(found);
    effects->push_back(ViewOver{view, std::move(result)});
    return;
  }
  auto* reply = std::get_if<ReadReply>(&result);
  if (reply == nullptr) {
    effects->push_back(ViewHindered{view, std::get<Failure>(result)});
    return Ask(view, &open, effects, /*retry=*/true);
  }
  if (error == Error::kNotFound) {
    effects->push_back(ViewHindered{view, {error, reply->detail}});
  }
  const bool first = open.view.revision() == Revision();
  std::optional<ViewUpdate> news = open.view.Take(std::move(*reply));
  const bool changed = news.has_value() && !news->changes.empty();
  if (open.until_gone.has_value()) {
    if (news.has_value()) FollowUpdates(&open, news->changes);
    open.seeks_end = first && news.has_value() &&
                     news->revision > open.since_begin.after &&
                     !open.view.registrations().contains(
                         {open.since_begin.range.from, *open.until_gone});
    if (news.has_value() && !open.seeks_end &&
        !Stands(view, open, *news, effects)) {
      open_.erase(found);
      return;
    }
  } else {
    const bool gap = news.has_value() && news->listed && !first;
    const bool over = news.has_value() && open.once;
    effects->push_back(ViewResponse{view, std::move(news), gap});
    if (over || (changed && open.paced)) return;
  }
  Ask(view, &open, effects);
}

bool Views::FollowUpdates(Open* open,
                          const std::vector<RegistrationChange>& changes) {
  if (!open->follows_updates) return false;
  for (const RegistrationChange& change : changes) {
    if (change.registration.revision == open->until_gone) {
      open->holder = change.registration.pid;
    }
  }
  if (!open->holder.has_value()) return false;
  for (const auto& [place, registration] : open->view.registrations()) {
    if (!IsSameHolder(registration.pid, *open->holder)) continue;
    open->until_gone = place.revision;
    return true;
  }
  for (const RegistrationChange& change : changes) {
    if (IsSameHolder(change.registration.pid, *open->holder)) {
      open->until_gone = change.registration.revision;
    }
  }
  return false;
}

// The end may lie between the call of Monitor and the first list:
//   Monitor(x) returns; x is given back; then a member lists the name
// The reason is among the changes since the last answer before that call.
bool Views::SeeksEnd(ViewId id, Open* open, const CallResult& result,
                     ViewsEffects* effects) {
  const auto* reply = std::get_if<ReadReply>(&result);
  RegistrationGone gone{.view = id};
  // The holder may be alive, so an outage must not count as its end.
  if (open->follows_updates && ErrorOf(result) == Error::kUnavailable) {
    return true;
  }
  if (reply != nullptr && reply->error == Error::kOk) {
    if (FollowUpdates(open, reply->changes)) {
      open->seeks_end = false;
      return true;
    }
    const auto end =
        std::ranges::find_if(reply->changes, [open](const auto& change) {
          return change.registration.revision == open->until_gone &&
                 change.gone != Reason::kNone;
        });
    if (end != reply->changes.end()) {
      gone.change = *end;
      gone.identities = reply->identities;
    } else if (!reply->more && reply->revision < open->view.revision()) {
      open->since_begin.after =
          std::max(open->since_begin.after, reply->revision);
      return true;
    }
  }
  effects->push_back(std::move(gone));
  return false;
}

bool Views::Stands(ViewId id, const Open& open, const ViewUpdate& news,
                   ViewsEffects* effects) const {
  const Revision revision = *open.until_gone;
  if (std::ranges::any_of(open.view.registrations(),
                          [revision](const auto& entry) {
                            return entry.first.revision == revision;
                          })) {
    return true;
  }
  RegistrationGone gone{.view = id};
  for (const RegistrationChange& change : news.changes) {
    if (change.registration.revision != revision ||
        change.gone == Reason::kNone) {
      continue;
    }
    gone.change = change;
    gone.identities = news.identities;
    break;
  }
  effects->push_back(std::move(gone));
  return false;
}

void Views::OnOtherCluster() {
  seen_ = Revision();
  for (auto& [id, open] : open_) {
    // As if a member had forgotten what happened since.
    open.view.Take(
        {.error = Error::kCompacted, .reload = ReloadCause::kOtherCluster});
    open.stale = open.asks;
    open.seeks_end = false;
  }
}

size_t Views::entries() const {
  size_t entries = open_.size();
  for (const auto& [id, open] : open_) entries += open.view.entries();
  return entries;
}

Views::Views(raft::Duration wait) : wait_(wait) {}

void Views::End(ViewId view) { open_.erase(view); }

}  // namespace raregistry::registry

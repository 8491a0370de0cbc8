#include "registry/program/views.h"

#include <optional>
#include <string>
#include <utility>

#include "raft/base/check.h"
#include "registry/client/trouble_text.h"

namespace raregistry::registry {

Views::Views(raft::Duration wait) : wait_(wait), monitors_(wait) {}

void Views::Begin(const WatchNames& event, ViewsEffects* effects) {
  const bool checks_kind = event.kind.has_value();
  if (!checks_kind) return Start({event, seen_}, Revision(), effects);
  CHECK(unchecked_.emplace(event.view, Unchecked{event, seen_}).second);
  // Only a monitor needs a current revision. A view's first page has its own.
  ReadOperation read = ListRegistries{};
  if (event.until_gone.has_value()) read = Count{.registry = event.registry};
  effects->push_back(
      AskForKind{event.view,
                 {.registry = event.registry,
                  .kind = *event.kind,
                  .key = event.range.one() ? event.range.from : "",
                  .body = std::move(read),
                  .deadline = raft::Time::Never(),
                  .from_stop = event.from_stop}});
}

void Views::OnKind(ViewId view, const CallResult& result,
                   ViewsEffects* effects) {
  const auto checked = unchecked_.extract(view);
  if (checked.empty()) return;
  if (ErrorOf(result) == Error::kKindMismatch) {
    effects->push_back(ViewOver{view, result});
    return;
  }
  const auto* reply = std::get_if<ReadReply>(&result);
  Start(checked.mapped(), reply == nullptr ? Revision() : reply->revision,
        effects);
}

void Views::Start(const Unchecked& view, Revision current,
                  ViewsEffects* effects) {
  const WatchNames& event = view.event;
  if (event.until_gone.has_value()) {
    return monitors_.Begin(event, view.seen, current, effects);
  }
  const auto [place, is_new] = open_.emplace(
      event.view, Open{View(event.registry, event.range, wait_), event.once,
                       event.paced, event.until_found});
  CHECK(is_new);
  Ask(event.view, &place->second, effects);
}

void Views::Ask(ViewId id, Open* open, ViewsEffects* effects, bool retry) {
  open->asks = true;
  if (open->view.NeedsNewPage()) loading_.insert(id);
  effects->push_back(ViewRequest{id, open->view.Next(), retry});
}

void Views::TakeMore(ViewId view, ViewsEffects* effects) {
  const auto found = open_.find(view);
  if (found != open_.end()) Ask(view, &found->second, effects);
}

void Views::End(ViewId view, ViewsEffects* effects) {
  unchecked_.erase(view);
  open_.erase(view);
  loading_.erase(view);
  monitors_.End(view, effects);
  effects->push_back(CancelViewRequest{view});
}

void Views::EndAll(const CallResult& why, ViewsEffects* effects) {
  for (const auto& [id, view] : std::exchange(unchecked_, {})) {
    effects->push_back(ViewOver{id, why});
  }
  for (const auto& [id, open] : std::exchange(open_, {})) {
    effects->push_back(ViewOver{id, why});
  }
  loading_.clear();
  monitors_.EndAll(why, effects);
}

void Views::OnAnswer(ViewId view, CallResult result, ViewsEffects* effects) {
  const auto found = open_.find(view);
  if (found == open_.end()) {
    return monitors_.OnAnswer(view, std::move(result), effects);
  }
  Open& open = found->second;
  open.asks = false;
  loading_.erase(view);
  if (std::exchange(open.stale, false)) return Ask(view, &open, effects);
  const Error error = ErrorOf(result);
  // The arriving bytes of each new attempt would keep a List waiting forever.
  const auto* failure = std::get_if<Failure>(&result);
  const bool hopeless =
      open.once && failure != nullptr &&
      failure->detail.find(kResponseBreaks) != std::string::npos;
  if (EndsView(error) || hopeless) {
    open_.erase(found);
    effects->push_back(ViewOver{view, std::move(result)});
    return;
  }
  auto* reply = std::get_if<ReadReply>(&result);
  if (reply == nullptr) {
    effects->push_back(ViewHindered{view, std::get<Failure>(result)});
    return Ask(view, &open, effects, /*retry=*/true);
  }
  const bool overtaken = error == Error::kCompacted && open.view.listing() &&
                         (reply->reload == ReloadCause::kTooManyChanges ||
                          reply->reload == ReloadCause::kMemory);
  if (error == Error::kNotFound || overtaken) {
    effects->push_back(ViewHindered{view, {error, reply->detail}});
  }
  const bool first = open.view.revision() == Revision();
  std::optional<ViewUpdate> news = open.view.Take(std::move(*reply));
  const bool gap = news.has_value() && news->listed && !first;
  const bool pauses =
      news.has_value() &&
      (open.once || (open.paced && !news->changes.empty()) ||
       (open.until_found && !open.view.registrations().empty()));
  effects->push_back(ViewResponse{view, std::move(news), gap,
                                  open.view.listing(), open.view.advanced()});
  if (!pauses) Ask(view, &open, effects);
}

void Views::OnProgress(raft::Time now, ViewsEffects* effects) {
  constexpr raft::Duration kInterval = raft::Millis(250);
  if (now < next_progress_) return;
  next_progress_ = now + kInterval;
  for (const ViewId view : loading_) {
    effects->push_back(
        ViewResponse{.view = view, .listing = true, .advanced = true});
  }
}

void Views::OnOtherCluster() {
  seen_ = Revision();
  for (auto& [id, view] : unchecked_) view.seen = Revision();
  for (auto& [id, open] : open_) {
    // As if a member had forgotten what happened since.
    open.view.Take(
        {.error = Error::kCompacted, .reload = ReloadCause::kOtherCluster});
    open.stale = open.asks;
  }
  monitors_.OnOtherCluster();
}

size_t Views::entries() const {
  size_t entries = unchecked_.size() + open_.size() + monitors_.entries();
  for (const auto& [id, open] : open_) entries += open.view.entries();
  return entries;
}

}  // namespace raregistry::registry

// The part of Background that passes the changes of views to the program.
#include <memory>
#include <utility>
#include <vector>

#include "net/library/background.h"
#include "net/library/guarded.h"
#include "registry/client/trouble_text.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

using registry::ViewId;

namespace {

void Retire(const std::shared_ptr<Watcher>& watcher) {
  if (watcher == nullptr) return;
  watcher->ended = true;
  watcher->worker->Retire();
}

}  // namespace

void Background::Watch(registry::WatchNames watch,
                       std::shared_ptr<ViewState> state,
                       std::shared_ptr<Watcher> watcher) {
  watch.paced = watcher != nullptr;
  views_.emplace(watch.view, Watching{std::move(state), std::move(watcher)});
  link_.Do(std::move(watch));
}

void Background::EndWatch(ViewId view) {
  const auto found = views_.find(view);
  if (found == views_.end()) return;
  Retire(found->second.watcher);
  views_.erase(found);
  link_.Do(registry::EndView{view});
}

void Background::On(const registry::ViewResponse& news) {
  const auto found = views_.find(news.view);
  if (found == views_.end()) return;
  const Watching& watching = found->second;
  if (news.listing) return watching.state->HeardWhileListing(news.advanced);
  watching.state->Heard(news.news);
  if (watching.watcher == nullptr || !news.news.has_value()) return;
  if (news.gap) {
    report_(ChangesMayBeMissing(watching.state->registry(), news.news->reload));
  }
  if (!news.news->changes.empty()) TellWatcher(news.view, watching, *news.news);
}

// Nothing more is asked until the function has taken all that there is, so that
// a slow one does not fill the memory.
void Background::TellWatcher(ViewId view, const Watching& watching,
                             const registry::ViewUpdate& news) {
  std::vector<Answer> changes;
  for (const registry::RegistrationChange& change : news.changes) {
    changes.push_back({.entries = {ToEntry(change, news.identities)}});
  }
  watching.watcher->worker->Run(
      [view, report = report_, queue = queue_, watcher = watching.watcher,
       state = watching.state, changes = std::move(changes)] {
        for (const Answer& change : changes) {
          if (watcher->ended || state->released()) return;
          CallGuarded("Watch", watcher->about, report,
                      [&] { watcher->each(change); });
        }
        // The function may have ended the client, and this with it.
        if (watcher->ended) return;
        queue->Post([view](Background* background) {
          background->Do(registry::TakeMore{view});
        });
      });
}

void Background::On(const registry::RegistrationGone& gone) {
  const auto found = views_.find(gone.view);
  if (found == views_.end()) return;
  const std::shared_ptr<Watcher> watcher = std::move(found->second.watcher);
  const std::shared_ptr<ViewState> state = std::move(found->second.state);
  views_.erase(found);
  Answer change{.entries = {*watcher->monitored}};
  if (gone.change.has_value()) {
    change.entries[0] = ToEntry(*gone.change, gone.identities);
  } else {  // it had ended before this began
    change.entries[0].gone = registry::Reason::kUnknown;
  }
  watcher->worker->Run([watcher, state, change, report = report_] {
    CallGuarded("Monitor", watcher->about, report,
                [&] { watcher->each(change); });
    state->Cancel();  // destroys the callback on this thread
  });
  watcher->worker->Retire();
}

// The callback of a Watch or Monitor cannot be told of an outage. One report a
// minute stands for all of them.
void Background::ReportIfStale(const Watching& watching) {
  if (watching.watcher == nullptr || net::Now() < report_stale_at_ ||
      watching.state->IsCurrent()) {
    return;
  }
  report_stale_at_ = net::Now() + raft::Millis(60'000);
  const Watcher& watcher = *watching.watcher;
  report_(CallbackIsStale(
      FunctionText(watcher.monitored.has_value() ? "Monitor" : "Watch",
                   watcher.about),
      link_.program().client().trouble()));
}

// A watch that begins while no node is reachable has no request that could
// fail. So all watches are checked after each lease without a connection.
void Background::ReportStaleWatchers() {
  const raft::Time now = net::Now();
  if (in_trouble_ && now < check_watchers_at_) return;
  check_watchers_at_ = now + link_.program().client().options().session_ttl;
  if (!in_trouble_) return;
  for (const auto& [id, watching] : views_) {
    if (now < report_stale_at_) break;
    ReportIfStale(watching);
  }
}

// One report a minute stands for all watches that cannot become current.
void Background::On(const registry::ViewHindered& hindered) {
  constexpr int kRestartsTolerated = 2;
  const auto found = views_.find(hindered.view);
  if (found == views_.end()) return;
  ViewState& state = *found->second.state;
  const bool refused =
      hindered.why.detail.starts_with(registry::kTooManyWatches);
  const bool overtaken = hindered.why.error == registry::Error::kCompacted &&
                         state.Overtaken() > kRestartsTolerated;
  if (!refused && hindered.why.error == registry::Error::kUnavailable) {
    ReportIfStale(found->second);
  }
  const bool breaks = hindered.why.detail.contains(registry::kResponseBreaks);
  if ((!refused && !overtaken && !breaks) ||
      net::Now() < report_watch_limit_at_) {
    return;
  }
  report_watch_limit_at_ = net::Now() + raft::Millis(60'000);
  if (breaks) {
    Answer notice =
        WhyNotWatched(state.registry(), state.unique(), hindered.why);
    notice.code = Code::kWaiting;
    notice.message += " The library keeps trying.";
    return report_(notice);
  }
  report_(refused ? TooManyWatches(state.registry(), hindered.why.detail)
                  : ListingOvertaken(state.registry()));
}

void Background::On(const registry::ViewOver& over) {
  const auto found = views_.find(over.view);
  if (found == views_.end()) return;
  const Watching watching = std::move(found->second);
  views_.erase(found);
  Retire(watching.watcher);
  const auto* failure = std::get_if<registry::Failure>(&over.why);
  if (failure != nullptr && failure->detail == registry::kProgramEnds) {
    return watching.state->Over(TheClientHasEnded());
  }
  const Answer why = WhyNotWatched(watching.state->registry(),
                                   watching.state->unique(), over.why);
  watching.state->Over(why);
  report_(why);
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

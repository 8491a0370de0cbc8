// Simulates stale reads and watching clients. Each watching client keeps a
// registry::View of part of a registry. The model checks every response that
// the view receives, and the view's resulting content.
#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "registry/node/read_cost.h"
#include "sim/cluster/workload_internal.h"

namespace raregistry::sim {
namespace {

using registry::Error;
using registry::KeyRange;
using registry::ReadReply;

constexpr int64_t kAgainMs = 10;
constexpr int64_t kDeniedMs = 100;
// A request for changes must outlast its wait of up to a second.
constexpr raft::Duration kShortestWatchDeadline = raft::Millis(1'500);

KeyRange DrawWatched(Draws* draws) {
  switch (draws->Below(4)) {
    case 0:
      return KeyRange::OfKey("hot-" + std::to_string(draws->Below(3)));
    case 1:
      return KeyRange::OfPrefix("hot-");
    default:
      return KeyRange();
  }
}

}  // namespace

void Workload::JudgeOldRead(uint32_t client, const Pending& pending,
                            const registry::CallResult& result) {
  const auto* reply = std::get_if<ReadReply>(&result);
  if (reply == nullptr) {
    ++effects_.unavailable;
    return;
  }
  ++effects_.answered;
  effects_.old_reads += reply->age.has_value();
  const auto& request = std::get<registry::ReadRequest>(pending.body);
  Report(
      order_.OldReadReturned(WithPageOf(options_.page_items, request.operation),
                             request.freshness, *reply, at(client).caller));
  JudgeAge(pending, *reply);
}

// A response must include everything that was committed `age` before it was
// sent, within the declared clock error. The check uses the time of the
// request, which precedes the response.
void Workload::JudgeAge(const Pending& pending, const ReadReply& reply) {
  if (!reply.age || *reply.age == registry::kAgeUnknown) return;
  const auto missing = committed_at_.upper_bound(reply.revision);
  if (missing == committed_at_.end()) return;
  // The age must cover the time since that commit, so a clock that was wrong
  // only before the commit excuses nothing.
  if (node_clocks_beyond_ && node_clocks_beyond_() >= missing->second) return;
  const int64_t before_us = pending.asked - missing->second;
  violations_->Judged("age");
  if (before_us <= reply.age->value() * 110 / 100) return;
  violations_->Add(Violation::Kind::kSafety, "age",
                   "an answer as of " + std::to_string(reply.revision.value()) +
                       " is said to be " + std::to_string(reply.age->value()) +
                       " us old, but lacks what was committed " +
                       std::to_string(before_us) + " us before the question");
}

void Workload::BeginWatch(uint32_t client) {
  Client& watcher = at(client);
  Draws draws(options_.seed, Stream::kClient, client, watcher.self.life(), 2);
  if (options_.watch > raft::Duration(0)) {
    watcher.watching =
        Observing{.view = registry::View(kUniqueRegistry, KeyRange(),
                                         raft::Millis(draws.Between(20, 100))),
                  .registry = kUniqueRegistry,
                  .next_at = watcher.self.now()};
    return;
  }
  if (draws.Chance(300'000)) return;
  std::string registry =
      draws.Chance(700'000) ? kUniqueRegistry : kDuplicateRegistry;
  KeyRange range = DrawWatched(&draws);
  const raft::Duration wait = raft::Millis(draws.Between(20, 1'000));
  const auto page = static_cast<uint32_t>(draws.Between(1, 4));
  if (draws.Chance(300'000)) {
    registry = draws.Chance(500'000) ? kLocks : kPassing;
    range = KeyRange();
  }
  watcher.watching =
      Observing{.view = registry::View(registry, range, wait, page),
                .registry = registry,
                .range = range,
                .next_at = watcher.self.now()};
}

void Workload::GoOnWatching(uint32_t client) {
  Client& watcher = at(client);
  if (!watcher.watching.has_value() || !watcher.watching->next_at ||
      *watcher.watching->next_at > watcher.self.now()) {
    return;
  }
  Observing& watching = *watcher.watching;
  watching.next_at.reset();
  watching.call = registry::CallId(++watcher.last_call);
  watching.asked = watching.view.Next();
  watching.asked_at = scheduler_->now();
  std::optional<raft::Time> deadline;
  if (options_.deadline < kShortestWatchDeadline) {
    deadline = watcher.self.now() + kShortestWatchDeadline;
  }
  watcher.self->Call(*watching.call, watching.asked, deadline);
}

// Checks that no watch starves. For example, 50 clients watch while names
// change constantly. A member responds to only a few clients in each turn, and
// those clients immediately send their next request.
void Workload::CheckWatchTime(uint32_t client) {
  const Observing& watching = *at(client).watching;
  const auto* changes =
      std::get_if<registry::Changes>(&watching.asked.operation);
  if (options_.watch == raft::Duration(0) || changes == nullptr) return;
  const int64_t took_us = scheduler_->now() - watching.asked_at;
  const int64_t most_us = changes->wait.value() + options_.watch.value();
  violations_->Judged("watch_time");
  if (took_us <= most_us) return;
  violations_->Add(Violation::Kind::kLiveness, "watch_time",
                   "client " + std::to_string(client) +
                       " waits for changes for " + std::to_string(took_us) +
                       " us, at most " + std::to_string(most_us));
}

void Workload::OnWatched(uint32_t client, const registry::CallResult& result) {
  Client& watcher = at(client);
  Observing& watching = *watcher.watching;
  watching.call.reset();
  CheckWatchTime(client);
  const auto* reply = std::get_if<ReadReply>(&result);
  watching.next_at =
      watcher.self.now() + raft::Millis(reply == nullptr ? kAgainMs : 0);
  if (reply == nullptr) return;
  Report(order_.OldReadReturned(
      WithPageOf(options_.page_items, watching.asked.operation),
      watching.asked.freshness, *reply, watcher.caller));
  watching.denied = reply->error == Error::kPermissionDenied;
  if (watching.denied) {  // retry until the permission is restored
    watching.next_at = watcher.self.now() + raft::Millis(kDeniedMs);
    return;
  }
  ++effects_.watch_answers;
  effects_.watch_changes += reply->changes.size();
  effects_.watch_parts += !reply->changes.empty() && reply->more;
  effects_.watches_renewed += reply->error == Error::kCompacted;
  const auto news = watching.view.Take(*reply);
  if (!news.has_value()) return;
  violations_->Judged("watch");
  if (news->revision < watching.shown) {
    violations_->Add(Violation::Kind::kSafety, "watch",
                     "client " + std::to_string(client) +
                         " is shown an older revision than before");
  }
  watching.shown = news->revision;
  // Each such response makes a view of the library count as current.
  CheckViewAge(watcher, "views_recent", watching.asked_at);
  if (news->listed || !news->changes.empty()) {
    Report(order_.JudgeView(watching.registry, watching.range, watching.shown,
                            watching.view.registrations()));
  }
}

bool Workload::Watched(registry::Revision revision) const {
  return std::ranges::all_of(clients_, [revision](const auto& client) {
    return !client->self.up() || !client->watching.has_value() ||
           client->watching->denied || client->watching->shown >= revision;
  });
}

}  // namespace raregistry::sim

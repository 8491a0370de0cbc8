#include "registry/node/messages/message_service.h"

#include <algorithm>
#include <utility>

namespace raregistry::registry {
namespace {

// Release 1.4 ignored the open deliveries.
raft::Duration LegacyLongestWait(const MessageStore& store, Revision type,
                                 ClusterTime now) {
  constexpr size_t kSample = 256;
  raft::Duration longest(0);
  if (!store.Has(type)) return longest;
  for (size_t line = 0; line < MessageStore::kTaken; ++line) {
    size_t seen = 0;
    for (const auto& [position, actor] :
         store.ActorsIn(type, static_cast<MessageStore::Line>(line))) {
      if (seen++ == kSample) break;
      longest = std::max(longest, now - actor.first->waits_since());
    }
  }
  return longest;
}

// Messages count toward the type at which they originate, wherever they wait.
void AddBacklog(ConnectionId connection, const std::string& type,
                const MessageService::Context& context, ReadReply* reply) {
  const LeaderView& view = context.view;
  if (!view.leading || !view.raft.config().behavior.names_backlogs()) return;
  const Revision origin = view.state.TypeOf(type);
  const Revision other = view.state.messages().LargestBacklogFrom(origin);
  if (other == Revision() || other == origin) return;
  const std::string& name = view.state.NameOf(other);
  if (context.access
          .Refusal(context.permissions, connection, ListMessages{name})
          .error == Error::kOk) {
    reply->registries.push_back({.name = name});
  }
}

}  // namespace

std::optional<ClusterTime> MessageService::ShareClock(const raft::Raft& raft,
                                                      const StateMachine& state,
                                                      raft::Time now) {
  if (state.version() < kMessagesSince) return std::nullopt;
  const std::optional<ClusterTime> own =
      clock_.ClockOf(raft.config().self, now);
  if (own.has_value() && !clock_.exchanges()) clock_.BeginExchange(now);
  return own;
}

void MessageService::OnDue(ConnectionId connection, uint64_t request,
                           const DueActors& asked, const Context& context) {
  const LeaderView& view = context.view;
  Failure refusal{Error::kOk};
  if (due_.size() >= context.requests_max) {
    refusal = {Error::kUnavailable, std::string(kOverloaded)};
  } else if (view.leading) {
    refusal = context.access.Refusal(context.permissions, connection, asked);
  }
  if (refusal.error != Error::kOk) {
    return context.respond(connection, request, std::move(refusal));
  }
  DueActors known = asked;
  // In a simulation, a node can emulate release 1.4.
  if (view.raft.config().versions.understands < kSchedulingSince) {
    known.host = {};
  } else if (asked.explain) {
    MessagePage page{.now = view.cluster_now,
                     .version = view.state.version(),
                     .waiting_because = due_.Explain(view, asked.registry)};
    ReadReply reply{.revision = view.state.applied(),
                    .messages = std::move(page)};
    AddBacklog(connection, asked.registry, context, &reply);
    return context.respond(connection, request, std::move(reply));
  }
  due_.Add({connection, request, std::move(known),
            view.now + std::min(asked.wait, kChangesWaitMax)},
           view.now);
}

// A Take that the state machine will refuse must not affect the scheduling.
Allowance MessageService::OnTake(ConnectionId connection, SessionId host,
                                 const std::string& type,
                                 const Context& context) {
  const bool may_take =
      context.view.leading &&
      context.access.MayRenew(context.view.state, connection, host) &&
      context.access.Refusal(context.permissions, connection, DueActors{type})
              .error == Error::kOk;
  return may_take ? due_.OnTake(context.view, type, host) : Allowance::kNothing;
}

void MessageService::Flush(const Context& context) {
  const StateMachine& state = context.view.state;
  for (DueRequests::Request& request : due_.TakeAnswered(context.view)) {
    // The permission may have ended while the request waited.
    Failure refusal = context.access.Refusal(context.permissions,
                                             request.connection, request.asked);
    if (refusal.error != Error::kOk) {
      context.respond(request.connection, request.id, std::move(refusal));
      continue;
    }
    MessagePage page{.due = std::move(request.offered),
                     .now = context.view.cluster_now,
                     .cluster_full = context.cluster_full()};
    if (request.asked.host != DueActors::Host()) {
      page.version = state.version();
      page.one_host =
          state.mailboxes().CautionOf(state.TypeOf(request.asked.registry),
                                      page.now, page.version) != nullptr;
    }
    context.respond(
        request.connection, request.id,
        ReadReply{.revision = state.applied(), .messages = std::move(page)});
  }
}

void MessageService::AddTotals(const LeaderView& view,
                               const ListMessages& asked, MessagePage* page) {
  page->now = view.cluster_now;
  if (asked.token != Revision()) return;
  const MessageStore& store = view.state.messages();
  const Revision type = view.state.TypeOf(asked.registry);
  page->totals = store.TotalsOf(type, page->now);
  if (!view.legacy_scheduling) return;
  page->totals.sent_in_future = 0;
  page->totals.longest_wait = LegacyLongestWait(store, type, page->now);
}

}  // namespace raregistry::registry

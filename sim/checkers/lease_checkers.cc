#include "sim/checkers/lease_checkers.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "registry/wire/command_codec.h"
#include "sim/checkers/log/checker_text.h"
#include "sim/checkers/session_text.h"

namespace raregistry::sim {

registry::SessionId SessionOf(const registry::ClientRequest& request) {
  if (const auto* alive =
          std::get_if<registry::KeepAliveRequest>(&request.body)) {
    return alive->session;
  }
  const auto* command = std::get_if<registry::CommandRequest>(&request.body);
  if (command == nullptr) return registry::SessionId(0);
  const std::optional<registry::Command> decoded =
      registry::DecodeCommand(command->command.view());
  return decoded.has_value() ? decoded->session : registry::SessionId(0);
}

// ------------------------------------------------------------- never early

void LeasePromise::OnRequest(uint32_t node,
                             const registry::ClientReceived& received,
                             Instant now, std::optional<raft::Term> leads_in) {
  const auto* alive =
      std::get_if<registry::KeepAliveRequest>(&received.request.body);
  if (alive == nullptr) return;
  asked_[node][Request(received.connection, received.request.id)] = {
      alive->session, now, leads_in};
}

void LeasePromise::OnReply(uint32_t node, const registry::Reply& reply,
                           std::optional<raft::Term> leads_in,
                           const LeaseEnd& ends, Violations* violations) {
  const auto asked =
      asked_[node].find(Request(reply.connection, reply.response.id));
  if (asked == asked_[node].end()) return;
  const auto [session, arrived, led_in] = asked->second;
  asked_[node].erase(asked);
  const auto* alive =
      std::get_if<registry::KeepAliveReply>(&reply.response.body);
  if (alive == nullptr || alive->error != registry::Error::kOk) return;
  const auto lease = leases_.find(session);
  if (lease == leases_.end()) return;
  if (!leads_in.has_value() || leads_in != led_in) {
    violations->Add(Violation::Kind::kSafety, "lease_promise",
                    NodeName(node) + " answers ok for " + Text(session) +
                        ", but does not lead as when it was asked");
  }
  if (ends.Ending(node, session)) {
    violations->Add(Violation::Kind::kSafety, "lease_promise",
                    NodeName(node) + " answers ok for " + Text(session) +
                        ", whose end it has proposed");
  }
  lease->second.alive_at = std::max(lease->second.alive_at, arrived);
  Check(session, lease->second, violations);
}

void LeasePromise::OnApplied(
    const registry::Command& command, const registry::CommandReply& reply,
    Instant now, const std::function<Instant(registry::SessionId)>& beyond,
    Violations* violations) {
  const raft::Duration ttl = registry::TtlOf(command.operation);
  if (ttl > raft::Duration(0) && reply.session != registry::SessionId()) {
    leases_.try_emplace(reply.session, Lease{ttl, Instant(), {}, {}});
    return;
  }
  const auto* expire =
      std::get_if<registry::ExpireSessions>(&command.operation);
  if (expire == nullptr) return;
  for (const registry::SessionId session : expire->sessions) {
    const auto lease = leases_.find(session);
    if (lease == leases_.end() || lease->second.expired_at.has_value()) {
      continue;
    }
    lease->second.expired_at = now;
    lease->second.leader_beyond = beyond(session);
    Check(session, lease->second, violations);
  }
}

void LeasePromise::Check(registry::SessionId session, const Lease& lease,
                         Violations* violations) const {
  if (!lease.expired_at.has_value() || lease.alive_at == Instant()) return;
  if (lease.leader_beyond < lease.alive_at) violations->Judged("lease_promise");
  const int64_t lasted = *lease.expired_at - lease.alive_at;
  if (lasted >= lease.ttl.value()) return;
  // A sign that arrived after the end is never answered "ok".
  if (lasted >= 0 && lease.leader_beyond >= lease.alive_at) return;
  violations->Add(
      Violation::Kind::kSafety, "lease_promise",
      Text(session) + " expired at " +
          std::to_string(lease.expired_at->value()) + " us, " +
          std::to_string(lasted) +
          " us after the arrival of a keep-alive that was answered ok; its TTL "
          "is " +
          std::to_string(lease.ttl.value()) + " us");
}

// ------------------------------------------------------------- the client's

// ------------------------------------------------------------- not for ever

void LeaseEnd::OnTick(uint32_t node, raft::Time now) {
  views_[node].now = std::max(views_[node].now, now);
}

void LeaseEnd::OnRequest(uint32_t node,
                         const registry::ClientReceived& received,
                         std::optional<raft::Term> leads_in) {
  View& view = views_[node];
  const registry::SessionId session = SessionOf(received.request);
  const auto found = view.leases.find(session);
  if (found == view.leases.end()) {
    if (leads_in.has_value()) view.early[session] = *leads_in;
    return;
  }
  Lease& lease = found->second;
  lease.heard = view.now;
  lease.heard_in = leads_in;
  if (leads_in.has_value()) lease.before = 0;
}

void LeaseEnd::OnSessionChange(uint32_t node,
                               const registry::SessionChange& change) {
  View& view = views_[node];
  if (change.silent.has_value()) {
    const auto lease = view.leases.find(change.session);
    if (lease != view.leases.end()) lease->second.silent = *change.silent;
    return;
  }
  if (!change.opened) {
    view.leases.erase(change.session);
    return;
  }
  if (change.ttl == raft::Duration(0)) return;
  Lease lease{.ttl = change.ttl, .heard = view.now};
  const auto early = view.early.find(change.session);
  if (early != view.early.end()) lease.heard_in = early->second;
  view.leases[change.session] = lease;
  view.look_at = view.now;
}

void LeaseEnd::OnProposed(uint32_t node,
                          const std::vector<registry::SessionId>& ends) {
  View& view = views_[node];
  for (const registry::SessionId session : ends) {
    const auto lease = view.leases.find(session);
    if (lease != view.leases.end()) lease->second.ending = true;
  }
}

std::string LeaseEnd::WhyNotBack(
    uint32_t node, raft::Term term,
    const std::vector<registry::SessionId>& back) const {
  const View& view = views_[node];
  for (const registry::SessionId session : back) {
    const auto lease = view.leases.find(session);
    if (lease == view.leases.end() || lease->second.heard_in == term) continue;
    return "logs that " + Text(session) +
           " is back, and has not heard of it since it leads";
  }
  return "";
}

bool LeaseEnd::Ending(uint32_t node, registry::SessionId session) const {
  const View& view = views_[node];
  const auto lease = view.leases.find(session);
  return view.leads_in.has_value() && lease != view.leases.end() &&
         lease->second.ending;
}

void LeaseEnd::OnTurnEnd(uint32_t node, const Turn& turn,
                         Violations* violations) {
  View& view = views_[node];
  const bool anew = turn.leads_in != view.leads_in;
  // Forgotten when a leadership ends, because the first turn of the next one
  // may already propose ends.
  if (anew && view.leads_in.has_value()) {
    for (auto& [session, lease] : view.leases) lease.ending = false;
  }
  view.leads_in = turn.leads_in;
  if (turn.log_was_shut) view.shut_at = view.now;
  if (!turn.leads_in.has_value()) return;
  if (anew) {
    view.since = view.look_at = view.now;
    for (auto& [session, lease] : view.leases) {
      // All that others have marked is applied: the leader's own first entry
      // is. Of what it heard in this term it knows that those are back.
      lease.before = lease.heard_in == turn.leads_in ? 0 : lease.silent;
      lease.retry_at = raft::Time();
      lease.turns_late = 0;
    }
    view.early.clear();
  }
  if (view.now < view.look_at) return;
  view.look_at = raft::Time::Never();
  for (auto& [session, lease] : view.leases) {
    if (lease.ending) continue;
    violations->Judged("lease_end");
    const raft::Time due = view.DueOf(lease);
    view.look_at = std::min(view.look_at, due);
    if (due > view.now) {
      lease.turns_late = 0;
      continue;
    }
    if (view.shut_at.has_value() &&
        view.now < *view.shut_at + registry::kExpiryRetry) {
      lease.retry_at = *view.shut_at + registry::kExpiryRetry;
      continue;
    }
    // Every lease that was there when this one fell due may come first, each
    // once. Those that ended since took their look as well: with two looks a
    // turn and ten leases, four of them may be gone when the fifth turn looks
    // at the last one.
    if (lease.turns_late++ == 0) lease.due_with = view.leases.size();
    if (lease.turns_late * turn.looks_max < lease.due_with) continue;
    violations->Add(Violation::Kind::kSafety, "lease_end",
                    NodeName(node) + " leads and lets " + Text(session) +
                        " live on " + std::to_string((view.now - due).value()) +
                        " us after its lease ran out");
  }
}

std::string LeaseEnd::Overdue(uint32_t node, raft::Time now) const {
  const View& view = views_[node];
  std::string text;
  if (!view.leads_in.has_value()) return text;
  for (const auto& [session, lease] : view.leases) {
    if (view.DueOf(lease) + kEndTakes >= now) continue;
    text += (text.empty() ? "" : ", ") + Text(session);
  }
  return text;
}

void LeaseEnd::OnSleep(uint32_t node, raft::Time wake, Violations* violations) {
  const View& view = views_[node];
  if (!view.leads_in.has_value() || wake <= view.look_at) return;
  for (const auto& [session, lease] : view.leases) {
    // What is due already has its next turn at once; but if the log was shut
    // to its end, only the node knows when, in one of its turns since then.
    const bool refused = lease.retry_at > raft::Time();
    raft::Time late = std::max(view.DueOf(lease), view.now);
    if (refused || view.shut_at.has_value()) {
      late = std::max(
          late, (refused ? view.now : *view.shut_at) + registry::kExpiryRetry);
    }
    if (lease.ending || wake <= late) continue;
    violations->Add(Violation::Kind::kLiveness, "lease_end",
                    NodeName(node) + " leads and sleeps beyond the end of " +
                        Text(session) + ", whose lease runs out in " +
                        std::to_string((view.DueOf(lease) - view.now).value()) +
                        " us");
  }
}

LeaseEnd::LeaseEnd(uint32_t nodes) : views_(nodes) {}

void LeaseEnd::OnBoot(uint32_t node) { views_[node] = View{}; }

LeasePromise::LeasePromise(uint32_t nodes) : asked_(nodes) {}

void LeasePromise::OnBoot(uint32_t node) { asked_[node].clear(); }

}  // namespace raregistry::sim

#include "registry/node/messages/allowances.h"

#include <algorithm>
#include <utility>

#include "registry/protocol/members.h"

namespace raregistry::registry {
namespace {

using Cause = Allowances::Verdict::Cause;
using Takers = std::map<SessionId, MessageStore::TakenCounts>;

const Takers& TakersIn(const StateMachine& state, Revision type) {
  static const auto* const kNone = new Takers;
  return state.messages().Has(type) ? state.messages().TakersOf(type) : *kNone;
}

bool HasLastRun(const StateMachine& state, Revision type, SessionId session) {
  const Takers& takers = TakersIn(state, type);
  const auto taker = takers.find(session);
  const int crashes =
      MessageStore::CrashesIn(Allowances::LineOfLastRuns(state));
  return taker != takers.end() && taker->second[crashes] > 0;
}

// Whether a voter is missing, and the majority needs all others. A dead voter
// looks alive for a while, but cannot store the entry that noted its crash.
bool IsMajorityAtRisk(const LeaderView& view, raft::Index crash) {
  const auto votes = [&view](raft::NodeId node) {
    const raft::Member* member = view.raft.members().Find(node);
    return member != nullptr && member->after == raft::Standing::kVoter;
  };
  size_t voters = votes(view.raft.config().self) ? 1 : 0;
  size_t missing = 0;
  for (const raft::Peer& peer : view.raft.peers()) {
    if (!votes(peer.id)) continue;
    ++voters;
    const auto& follower = peer.follower;
    if (!follower.answered || follower.progress.match() < crash ||
        view.now - follower.heard_at > view.raft.config().election) {
      ++missing;
    }
  }
  return MajorityNeedsAll(voters, missing);
}

}  // namespace

raft::Duration Allowances::Host::patience() const {
  return hands_over() ? std::clamp(says.patience, kPatience, kOldHostPatience)
                      : kOldHostPatience;
}

bool Allowances::Host::IsPresent(raft::Time now) const {
  return waiting > 0 || (seen != raft::Time() &&
                         now - seen < (hands_over() ? patience() : kPatience));
}

void Allowances::OnAsked(const DueActors& asked, raft::Time now) {
  Host& host = types_[asked.registry]
                   .hosts.try_emplace(asked.session, Host{.first_asked = now})
                   .first->second;
  // A program may host a type twice, and take messages only once.
  if (host.waiting == 0 || asked.host.threads != DueActors::Threads::kNone) {
    host.says = asked.host;
  }
  host.taking = false;
  ++host.waiting;
  if (asked.own_only && asked.host.threads == DueActors::Threads::kFree) {
    host.full_until = now + kShortCrashWait;
  }
}

void Allowances::OnAnswered(const DueActors& asked, raft::Time now) {
  const auto type = types_.find(asked.registry);
  if (type == types_.end()) return;
  const auto host = type->second.hosts.find(asked.session);
  if (host == type->second.hosts.end() || host->second.waiting == 0) return;
  --host->second.waiting;
  host->second.seen = now;
}

const Allowances::Host* Allowances::Find(const std::string& type,
                                         SessionId session) const {
  const auto found = types_.find(type);
  if (found == types_.end()) return nullptr;
  const auto host = found->second.hosts.find(session);
  return host == found->second.hosts.end() ? nullptr : &host->second;
}

Allowance Allowances::OnTake(const LeaderView& view, const std::string& type,
                             SessionId session) {
  if (!view.state.HasSession(session) ||
      !view.state.CreatedOf(type).has_value()) {
    return Allowance::kNothing;
  }
  Host& host = types_[type].hosts[session];
  if (host.seen != raft::Time()) host.seen = view.now;
  Update(view, type);
  const Allowance allowance = Judge(view, type, session).allowance;
  host.taking = true;
  if (allowance == Allowance::kLastRun) {
    reservations_.at(session) = {type, view.now + kLongCrashWait, view.now};
  } else if (allowance != Allowance::kNothing) {
    host.took = view.now;
  }
  return allowance;
}

void Allowances::Update(const LeaderView& view, const std::string& name) {
  if (!inherited_ || !reservations_.empty()) UpdateReservations(view);
  Type& type = types_[name];
  const Revision id = view.state.TypeOf(name);
  const Mailboxes& mailboxes = view.state.mailboxes();
  const auto last = mailboxes.interruptions().find(id);
  // Two hosts may have crashed together with the previous leader, and one of
  // those crashes may have been counted by now.
  const auto is_silent = [&](const auto& taker) {
    return !view.has_heard(taker.first) &&
           (view.legacy_scheduling || !type.hosts.contains(taker.first));
  };
  const bool one_is_counted =
      last != mailboxes.interruptions().end() &&
      last->second.IsWithin(kShortCrashWait, view.cluster_now);
  type.takers_silent =
      std::ranges::count_if(TakersIn(view.state, id), is_silent) >=
      (one_is_counted ? 1 : 2);

  type.majority_at_risk = false;
  if (last != mailboxes.interruptions().end() &&
      last->second.IsWithin(kLongCrashWait, view.cluster_now)) {
    if (std::exchange(type.interrupted_at, last->second.time) !=
        last->second.time) {
      type.interrupted_by = view.state.applied();
    }
    type.majority_at_risk = IsMajorityAtRisk(view, type.interrupted_by);
  }
  if (mailboxes.CautionOf(id, view.cluster_now, view.state.version())) {
    ChooseOnlyHost(view, id, &type);
  } else {
    type.only_host = SessionId();
  }
}

// The choice lasts while the host has deliveries, also if it has crashed. The
// next host thus gets nothing before that crash has been counted.
void Allowances::ChooseOnlyHost(const LeaderView& view, Revision id,
                                Type* type) {
  const Takers& takers = TakersIn(view.state, id);
  const bool of_all = view.state.version() < kSchedulingSince;
  const auto can_take = [&](SessionId session, const Host& host) {
    return (of_all || !host.says.without_node) &&
           host.says.threads == DueActors::Threads::kFree &&
           host.IsPresent(view.now) && view.state.HasSession(session);
  };
  if (takers.contains(type->only_host)) return;
  const auto chosen = type->hosts.find(type->only_host);
  if (chosen != type->hosts.end() && can_take(chosen->first, chosen->second) &&
      (!of_all || takers.empty())) {
    return;
  }
  type->only_host = SessionId();
  for (const auto& [session, counts] : takers) {
    const auto host = type->hosts.find(session);
    if (of_all || host == type->hosts.end() ||
        !host->second.says.without_node) {
      type->only_host = session;
      return;
    }
  }
  for (const auto& [session, host] : type->hosts) {
    if (can_take(session, host)) type->only_host = session;
  }
}

void Allowances::UpdateReservations(const LeaderView& view) {
  const StateMachine& state = view.state;
  if (!std::exchange(inherited_, true)) {
    const raft::Time since = view.leading_since;
    for (Revision id = state.messages().TypeAfter(Revision()); id != Revision();
         id = state.messages().TypeAfter(id)) {
      for (const auto& [session, counts] : TakersIn(state, id)) {
        if (!HasLastRun(state, id, session)) continue;
        reservations_[session] = {state.NameOf(id), since + kLongCrashWait,
                                  since};
      }
    }
  }
  std::erase_if(reservations_, [&](const auto& entry) {
    const auto& [session, reservation] = entry;
    if (HasLastRun(state, state.TypeOf(reservation.type), session)) {
      return false;
    }
    if (view.now >= reservation.until || !state.HasSession(session)) {
      return true;
    }
    if (reservation.started == raft::Time::Never()) return false;
    const Host* host = Find(reservation.type, session);
    if (host != nullptr && host->taking) return false;
    types_[reservation.type].last_run_ended = view.now;
    return true;
  });
}

Allowances::Verdict Allowances::JudgeCrashes(const LeaderView& view,
                                             const std::string& name,
                                             SessionId session) const {
  const StateMachine& state = view.state;
  const Type& type = types_.at(name);
  const Host* host = Find(name, session);
  const bool has_node = host == nullptr || !host->says.without_node;
  const bool stamps = state.version() >= kSchedulingSince;
  Verdict verdict{stamps ? Allowance::kInterruptedTwice
                         : Allowance::kInterruptedOnce};
  if (has_node && type.takers_silent) {
    return {Allowance::kNothing, Cause::kNewLeader};
  }
  if (state.mailboxes().interruptions().empty()) return verdict;
  const Revision id = state.TypeOf(name);
  const Interruption* caution =
      state.mailboxes().CautionOf(id, view.cluster_now, state.version());
  if (has_node && type.majority_at_risk) {
    const auto left = [&](raft::Duration wait) {
      return type.interrupted_at + wait - view.cluster_now;
    };
    if (caution != nullptr) {
      return {Allowance::kNothing, Cause::kVoterMissing, left(kLongCrashWait)};
    }
    if (left(kShortCrashWait) > raft::Duration(0)) {
      return {Allowance::kUntried, Cause::kVoterMissing, left(kLongCrashWait)};
    }
    return {Allowance::kInterruptedOnce, Cause::kVoterMissing,
            left(kLongCrashWait)};
  }
  if (caution == nullptr || (stamps && !has_node)) return verdict;
  // Below kSchedulingSince, the state machine accepts only a sole taker.
  const Takers& takers = TakersIn(state, id);
  if (session != type.only_host ||
      (!stamps && takers.size() > takers.count(session))) {
    verdict.allowance = Allowance::kNothing;
  }
  verdict.cause = Cause::kOneHost;
  verdict.lasts = caution->time + Mailboxes::CautionTime(state.version()) -
                  view.cluster_now;
  verdict.host = type.only_host;
  return verdict;
}

Allowances::Verdict Allowances::Judge(const LeaderView& view,
                                      const std::string& type,
                                      SessionId session) const {
  const Verdict verdict = JudgeCrashes(view, type, session);
  const auto found = reservations_.find(session);
  if (found == reservations_.end() || view.now >= found->second.until) {
    return verdict;
  }
  const Reservation& reservation = found->second;
  if (reservation.started != raft::Time::Never()) {
    return {Allowance::kNothing, Cause::kLastRun, reservation.until - view.now};
  }
  const raft::Time busy_until = BusyUntil(view, session);
  const bool starts = reservation.type == type && busy_until <= view.now &&
                      verdict.cause == Cause::kNone;
  return {starts ? Allowance::kLastRun : Allowance::kNothing, Cause::kLastRun,
          std::max(busy_until, view.now) + kLongCrashWait - view.now};
}

raft::Time Allowances::BusyUntil(const LeaderView& view,
                                 SessionId session) const {
  const MessageStore& store = view.state.messages();
  raft::Time until;
  for (const auto& [name, type] : types_) {
    const auto host = type.hosts.find(session);
    if (host == type.hosts.end() || !host->second.taking) continue;
    until = std::max(until, host->second.took + kLongCrashWait);
  }
  for (Revision id = store.TypeAfter(Revision()); id != Revision();
       id = store.TypeAfter(id)) {
    if (!store.TakersOf(id).contains(session)) continue;
    const Host* host = Find(view.state.NameOf(id), session);
    const raft::Time took = std::max(
        view.leading_since, host == nullptr ? raft::Time() : host->took);
    until = std::max(until, took + kLongCrashWait);
  }
  return until;
}

// The threads of a busy host are about to become free, unless they hang.
bool Allowances::MayRunLast(const LeaderView& view, const std::string& type,
                            SessionId session, const Host& host) const {
  using Threads = DueActors::Threads;
  const Threads threads = host.says.threads;
  return host.IsPresent(view.now) && view.state.HasSession(session) &&
         view.now >= host.full_until &&
         (threads == Threads::kFree ||
          (threads == Threads::kBusy && view.now < BusyUntil(view, session))) &&
         JudgeCrashes(view, type, session).cause == Cause::kNone;
}

bool Allowances::IsSoleHostOfAType(const LeaderView& view,
                                   SessionId session) const {
  const auto is_other = [&](const auto& one) {
    return one.first != session && one.second.IsPresent(view.now) &&
           one.second.says.threads != DueActors::Threads::kNone;
  };
  return std::ranges::any_of(types_, [&](const auto& type) {
    return type.second.hosts.contains(session) &&
           std::ranges::none_of(type.second.hosts, is_other);
  });
}

SessionId Allowances::Reserve(const LeaderView& view, const std::string& name) {
  const Type& type = types_.at(name);
  for (auto& [session, reservation] : reservations_) {
    if (reservation.type != name || view.now >= reservation.until) continue;
    if (reservation.started != raft::Time::Never()) return {};
    const Host* host = Find(name, session);
    if (host == nullptr || !MayRunLast(view, name, session, *host)) return {};
    reservation.until = view.now + kPatience;
    return session;
  }
  // A rolling deployment has already passed the newest host.
  for (auto host = type.hosts.rbegin(); host != type.hosts.rend(); ++host) {
    const SessionId session = host->first;
    if (reservations_.contains(session) ||
        !MayRunLast(view, name, session, host->second)) {
      continue;
    }
    // A sole host alternates last runs with other work.
    raft::Time free_since = host->second.first_asked;
    for (const auto& [other, of_other] : types_) {
      if (!of_other.hosts.contains(session)) continue;
      free_since = std::max(free_since, of_other.last_run_ended);
    }
    if (view.now < free_since + kPatience && IsSoleHostOfAType(view, session)) {
      continue;
    }
    reservations_[session] = {name, view.now + kPatience};
    return session;
  }
  return {};
}

void Allowances::Prune(const LeaderView& view) {
  if (view.now < prune_at_ || !view.leading) return;
  prune_at_ = view.now + kShortCrashWait;
  for (auto type = types_.begin(); type != types_.end();) {
    const bool exists = view.state.CreatedOf(type->first).has_value();
    std::erase_if(type->second.hosts, [&](const auto& host) {
      return !view.state.HasSession(host.first) ||
             (!exists && !host.second.IsPresent(view.now));
    });
    type = type->second.hosts.empty() ? types_.erase(type) : std::next(type);
  }
}

}  // namespace raregistry::registry

// The part of ActorCalls that locates and activates actors.
#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "registry/actors/actor_calls.h"
#include "registry/actors/host_condition.h"
#include "registry/client/backoff.h"
#include "registry/protocol/records.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kHostListLifetime = raft::Millis(1'000);
// Applies instead when the list has proved to be wrong or useless.
constexpr raft::Duration kDoubtedListLifetime = raft::Millis(50);
constexpr raft::Duration kRereadInterval = raft::Millis(5'000);
constexpr Backoff kRelocateDelay{raft::Millis(2), raft::Millis(200)};
// A host whose session was just replaced has no address for a moment. So many
// lookups take about half a second.
constexpr uint8_t kLookupsWithoutAddress = 9;
// By then, a parked poll's handler has run again without crashing its host.
constexpr raft::Duration kSurvivedRerun = raft::Millis(1'500);
constexpr char kNoHosts[] = "no program hosts this type";
constexpr char kNoHostAddress[] =
    "the cluster gave no address for the actor's host; a caller needs the "
    "permission `call` on the type and on TYPE.hosts";

bool HasAddress(const ListedHost& host) { return !host.address.empty(); }

// A queued command can take a name in a host's next session, which has no
// address yet. So a missing address shows a denial only if an earlier host list
// had that address, or hid all addresses. The sessions of volatile actors are
// never listed, so the list cannot excuse them.
bool ShowsDenial(const HostList& hosts, SessionId holder) {
  if (std::ranges::none_of(hosts, HasAddress)) return !hosts.empty();
  if (!HasDurableHost(hosts)) return true;
  return std::ranges::any_of(hosts, [&](const ListedHost& host) {
    return host.process.session == holder && HasAddress(host);
  });
}

}  // namespace

RouteId ActorCalls::RouteOf(const StartMessage& start, Env* env) {
  const auto [entry, is_new] =
      types_[start.registry].routes.try_emplace(start.key, last_number_ + 1);
  const RouteId id = entry->second;
  if (!is_new) {
    Route& route = routes_.at(id);
    if (route.waiting.empty() && route.sent.empty() &&
        links_.FailedAfter(route.at.address, route.located)) {
      Relocate(id, &route, env);
    }
    return id;
  }
  ++last_number_;
  // Each new route may evict several idle ones, so the cache shrinks after a
  // burst.
  for (int i = 0;
       i < 4 && !routes_.empty() && routes_.size() >= env->options.routes_max;
       ++i) {
    auto old = routes_.upper_bound(eviction_cursor_);
    if (old == routes_.end()) old = routes_.begin();
    eviction_cursor_ = old->first;
    if (old->second.waiting.empty() && old->second.sent.empty()) {
      EraseRoute(old->first);
    }
  }
  routes_.emplace(id, Route{.type = start.registry, .key = start.key});
  to_look_up_.push_back(id);
  return id;
}

ActorCalls::Route* ActorCalls::FindRoute(RouteId id) {
  const auto found = routes_.find(id);
  return found == routes_.end() ? nullptr : &found->second;
}

void ActorCalls::EraseRoute(RouteId id) {
  Route& route = routes_.at(id);
  LeaveHost(id, &route);
  Type& type = types_.at(route.type);
  type.routes.erase(route.key);
  if (type.routes.empty() && type.listing.empty()) types_.erase(route.type);
  routes_.erase(id);
}

void ActorCalls::ForgetLocations(Env* env) {
  for (auto& [name, type] : types_) {
    type.listed = type.list_expires = raft::Time();
    type.list.StartOver();
  }
  for (auto next = routes_.begin(); next != routes_.end();) {
    auto& [id, route] = *next++;
    if (route.at.address.empty()) continue;
    route.phase = Phase::kDraining;
    Pump(id, env);
  }
}

void ActorCalls::LeaveHost(RouteId id, Route* route) {
  links_.Detach(route->at.address, id);
  attempts_.erase(std::exchange(route->activation, 0));
  route->at = {};
}

void ActorCalls::Relocate(RouteId id, Route* route, Env* env) {
  LeaveHost(id, route);
  route->phase = Phase::kLookingUp;
  route->tried.clear();
  const raft::Duration delay = kRelocateDelay.AfterFreeRetry(++route->failures);
  if (delay == raft::Duration(0)) return to_look_up_.push_back(id);
  pauses_.emplace(env->now + delay, id.value());
}

void ActorCalls::Locate(RouteId id, Route* route, ProcessAt at, Env* env) {
  LeaveHost(id, route);
  route->phase = Phase::kLocated;
  route->at = std::move(at);
  route->located = env->now;
  route->all_hosts_refused = false;
  route->full.clear();
  route->without_address = 0;
  route->round = ++last_number_;
  route->error = Error::kUnavailable;
  route->trouble.clear();
  Pump(id, env);
}

// Lifetimes differ, so that the routes of a burst do not expire together.
raft::Time ActorCalls::ExpiryOf(RouteId id, const Route& route,
                                const Env& env) {
  return route.located +
         raft::Duration(env.options.route_lifetime.value() / 256 *
                        static_cast<int64_t>(240 - id.value() % 61));
}

// A busy route keeps sending during the lookup, because its calls in flight may
// wait for a handler that needs the route. All polls end with the route.
bool ActorCalls::RenewIfOld(RouteId id, Route* route, Env* env) {
  if (env->now <= ExpiryOf(id, *route, *env)) return true;
  if (route->sent.empty()) {
    Relocate(id, route, env);
    return false;
  }
  if (polls()) return false;
  if (!std::exchange(route->renewing, true)) {
    env->Read({Env::Purpose::kRenewRoute, id.value()},
              Lookup{route->type, route->key});
  }
  return true;
}

void ActorCalls::OnRenewed(RouteId id, const CallResult& result, Env* env) {
  Route* route = FindRoute(id);
  if (route == nullptr) return;
  route->renewing = false;
  if (route->phase != Phase::kLocated) return;
  const ReadReply* reply = LookupReplyIn(result);
  if (reply != nullptr &&
      HostAddressIn(*reply, route->at.process.session) == route->at.address) {
    route->located = env->now;
    return;
  }
  route->phase = Phase::kDraining;
  Pump(id, env);
}

void ActorCalls::OnResponse(const ClusterResponse& response, Env* env) {
  const auto [purpose, id] = response.tag;
  if (purpose == Env::Purpose::kLocate) {
    OnLookup(RouteId(id), response.result, env);
  } else if (purpose == Env::Purpose::kRenewRoute) {
    OnRenewed(RouteId(id), response.result, env);
  } else if (purpose == Env::Purpose::kListHosts) {
    OnHostList(id, response.result, env);
  } else if (purpose == Env::Purpose::kCheckLink) {
    OnLinkChecked(id, response.result, env);
  } else {
    OnSessionChecked(response.result, env);
  }
}

const ReadReply* ActorCalls::ReplyOrRetry(RouteId id, const CallResult& result,
                                          Env* env) {
  Route* route = FindRoute(id);
  if (route == nullptr) return nullptr;
  if (const ReadReply* reply = LookupReplyIn(result)) return reply;
  const Failure why = CauseOf(result);
  if (why.error == Error::kPermissionDenied || why.error == Error::kInvalid) {
    FailWaiting(id, why, env);
  } else {
    route->error = Error::kUnavailable;
    route->trouble.clear();
    Relocate(id, route, env);
  }
  return nullptr;
}

void ActorCalls::OnLookup(RouteId id, const CallResult& result, Env* env) {
  --lookups_;
  const ReadReply* reply = ReplyOrRetry(id, result, env);
  if (reply == nullptr) return;
  Route* route = &routes_.at(id);
  route->looked_up = reply->revision;
  const bool guarded = CountCrashes(
      route,
      reply->registrations.empty() ? SessionId()
                                   : reply->registrations.front().pid.session,
      env);
  if (route->waiting.empty()) return EraseRoute(id);
  // Hosts are often killed together, and the next death would be final. The
  // members also need a moment to notice that a voter has died.
  if (guarded) {
    pauses_.emplace(env->now + kRelocateDelay.longest, id.value());
    return;
  }
  if (reply->registrations.empty()) return ChooseHost(id, route, env);
  const Registration& holder = reply->registrations.front();
  if (holder.value == Value(std::string(kUndoHolderValue))) {
    route->error = Error::kUnavailable;
    route->trouble = "`registryctl past apply` is restoring the actor's state";
    return Relocate(id, route, env);
  }
  // An ordinary server would ignore the ActorHeader, and execute every retry.
  if (holder.value != Value(std::string(kActorValue)) ||
      holder.pid.local < kFirstActorProcess) {
    return FailWaiting(id,
                       {Error::kUnavailable,
                        "the name is held by a process that is not an actor"},
                       env);
  }
  std::string address = HostAddressIn(*reply, holder.pid.session);
  if (!address.empty()) {
    return Locate(id, route, {holder.pid, std::move(address)}, env);
  }
  // The host list is read before the last lookup, which decides.
  Type& type = types_.at(route->type);
  if (route->without_address == kLookupsWithoutAddress - 2) {
    type.list.StartOver();
    type.listing.push_back(id);
    if (type.listing.size() == 1) ReadHostList(route->type, &type, env);
    return;
  }
  if (route->without_address == kLookupsWithoutAddress - 1 &&
      !ShowsDenial(type.list.hosts(), holder.pid.session)) {
    route->without_address = 0;
  }
  OnNoAddress(id, route, env);
}

void ActorCalls::OnNoAddress(RouteId id, Route* route, Env* env) {
  if (++route->without_address == kLookupsWithoutAddress) {
    return FailWaiting(id, {Error::kPermissionDenied, kNoHostAddress}, env);
  }
  route->error = Error::kPermissionDenied;
  route->trouble = kNoHostAddress;
  Relocate(id, route, env);
}

// A host counts as crashed if it dropped the connection and lost the actor. A
// call cannot know whether it was the cause.
bool ActorCalls::CountCrashes(Route* route, SessionId holder, Env* env) {
  if (!route->cut_off) return false;
  bool guarded = false;
  route->cut_off = !route->sent.empty();
  for (auto next = route->waiting.begin(); next != route->waiting.end();) {
    const uint64_t number = *next++;
    Call& call = calls_.at(number);
    if (call.crashes.suspect == SessionId()) continue;
    if (call.crashes.suspect == holder) {
      route->cut_off = true;
      continue;
    }
    call.crashes.suspect = SessionId();
    // If a parked poll's handler has crashed the host, it will crash the next
    // one too, and that counts.
    if (call.crashes.parked) {
      ++call.crashes.excused;
      if (call.crashes_max == 1) guarded = call.crashes.guarded = true;
      continue;
    }
    if (++call.crashes.count != call.crashes_max) continue;
    Fail(number, Error::kOutcomeUnknown,
         absl::StrCat("its host has crashed ",
                      call.crashes.count == 1
                          ? "once"
                          : absl::StrCat(call.crashes.count, " times"),
                      " during the call, which may be the cause"),
         env);
  }
  return guarded;
}

void ActorCalls::NoteResponse(Attempt poll, CallOutcome outcome) {
  Route& route = routes_.at(poll.route);
  route.failures = 0;
  Call& call = calls_.at(poll.call);
  call.crashes.suspect = SessionId();
  if (call.crashes_max != 1 || outcome == CallOutcome::kFull) return;
  call.crashes.responder = route.at;
  call.crashes.held_at = route.looked_up;
}

bool ActorCalls::HasLostHost(uint64_t poll) const {
  const auto found = calls_.find(poll);
  if (found == calls_.end()) return false;
  const Crashes& crashes = found->second.crashes;
  return crashes.guarded || crashes.suspect != SessionId();
}

bool ActorCalls::HandBack(const Route& route, Env* env) {
  const size_t before = route.waiting.size();
  for (auto next = route.waiting.begin(); next != route.waiting.end();) {
    const uint64_t number = *next++;
    Call& call = calls_.at(number);
    Crashes& crashes = call.crashes;
    if (crashes.responder.process == route.at.process) continue;
    // Another subscriber's poll may have crashed the host between two polls of
    // this topic.
    crashes.guarded |= call.crashes_max == 1 &&
                       crashes.responder.process != Pid() &&
                       !links_.Responds(crashes.responder.address);
    // The responder's orderly stop must not excuse a crash of the next host.
    if (!crashes.guarded) crashes.responder = {};
    if (!crashes.guarded || crashes.approved == route.at.process) continue;
    Finish(number, Error::kUnavailable, "", env);
    poll_results_.back().handed_back = route.at;
  }
  return route.waiting.size() < before;
}

void ActorCalls::ReadHostList(const std::string& name, Type* type, Env* env) {
  listings_.emplace(++last_number_, name);
  env->Read({Env::Purpose::kListHosts, last_number_},
            type->list.Next(name, raft::Duration(0)));
}

void ActorCalls::OnHostList(uint64_t request, const CallResult& result,
                            Env* env) {
  const std::string name = std::move(listings_.extract(request).mapped());
  Type& type = types_.at(name);
  const HostListReader::Outcome outcome = type.list.Take(result);
  if (outcome == HostListReader::Outcome::kPartial) {
    return ReadHostList(name, &type, env);
  }
  if (outcome != HostListReader::Outcome::kFailed) {
    type.listed = env->now;
    type.list_expires = env->now + kHostListLifetime;
  }
  const std::vector<RouteId> waiting = std::exchange(type.listing, {});
  if (type.routes.empty()) types_.erase(name);
  for (const RouteId id : waiting) {
    Route* route = FindRoute(id);
    if (route == nullptr) continue;
    const bool lacks_address = route->phase == Phase::kLookingUp;
    if (lacks_address && ErrorOf(result) == Error::kPermissionDenied) {
      FailWaiting(id, {Error::kPermissionDenied, kNoHostAddress}, env);
      continue;
    }
    if (ReplyOrRetry(id, result, env) == nullptr) continue;
    if (lacks_address) {
      OnNoAddress(id, route, env);
    } else {
      ChooseHost(id, route, env);
    }
  }
}

void ActorCalls::NoteStop(Route* route, std::string_view text) {
  if (route->trouble.empty()) {
    route->trouble =
        "the actor is stopping or moving, and a handler may still be running";
  }
  if (text.starts_with(kMovesForMethod)) {
    route->moves_for = text.substr(kMovesForMethod.size(), kMethodBytesMax);
  }
}

void ActorCalls::ChooseHost(RouteId id, Route* route, Env* env) {
  if (route->phase == Phase::kActivating) {
    route->tried.push_back(route->at.process);
  }
  LeaveHost(id, route);
  Type& type = types_.at(route->type);
  if (type.list_expires <= env->now) {
    route->phase = Phase::kListing;
    type.listing.push_back(id);
    if (type.listing.size() == 1) ReadHostList(route->type, &type, env);
    return;
  }
  const HostList& hosts = type.list.hosts();
  const ListedHost* host = NextHost(*route, hosts, env);
  route->error = hosts.empty() ? Error::kNotFound : Error::kUnavailable;
  if (host == nullptr || !route->tried.empty()) {
    type.list_expires = type.listed + kDoubtedListLifetime;
    // Changes come from any member, which may lag.
    if (host == nullptr || type.reread_at <= env->now) {
      type.reread_at = env->now + kRereadInterval;
      type.list.StartOver();
    }
  }
  if (host != nullptr) {
    route->phase = Phase::kActivating;
    route->at = {host->process, host->address};
    return Pump(id, env);
  }
  OnNoHost(id, route, hosts, env);
}

// An unsuitable host is asked last, because its refusal names the cause.
const ListedHost* ActorCalls::NextHost(const Route& route,
                                       const HostList& hosts, Env* env) {
  const auto untried = [&](const ListedHost& host) {
    return !host.address.empty() &&
           std::ranges::count(route.tried, host.process) == 0 &&
           !links_.Avoid(host.address, env);
  };
  const std::string method =
      route.waiting.empty() ? "" : calls_.at(*route.waiting.begin()).method;
  const bool is_new = std::ranges::any_of(
      hosts, [&](const ListedHost& host) { return host.Lacks(method); });
  const bool durable = HasDurableHost(hosts);
  const auto suits = [&](const ListedHost& host) {
    return TakesActors(host, durable) && host.health == HostHealth::kHealthy &&
           (!is_new || host.Offers(method)) && untried(host);
  };
  const ListedHost* best = nullptr;
  if (!route.moves_for.empty()) {
    best = BestHost(hosts, route.key, [&](const ListedHost& host) {
      return host.Offers(route.moves_for) && suits(host);
    });
  }
  if (best == nullptr) best = BestHost(hosts, route.key, suits);
  return best != nullptr ? best : BestHost(hosts, route.key, untried);
}

// A full host with library 1.5 stops even a watched actor for a retry, so two
// of those would displace each other forever.
bool ActorCalls::Insists(const Route& route) const {
  const auto is_full = [&](auto& h) { return route.full.contains(h.process); };
  if (polls() || is_full(route.at)) return polls() != is_full(route.at);
  const std::string& method = calls_.at(*route.waiting.begin()).method;
  const HostList& hosts = types_.at(route.type).list.hosts();
  if (std::ranges::none_of(hosts, is_full)) return true;
  return std::ranges::none_of(hosts, [&](const ListedHost& h) {
    return h.Lacks(method) ? h.process == route.at.process : is_full(h);
  });
}

void ActorCalls::OnNoHost(RouteId id, Route* route, const HostList& hosts,
                          Env* env) {
  route->all_hosts_refused = !route->tried.empty();
  if (hosts.empty()) {
    route->trouble = kNoHosts;
    for (auto next = route->waiting.begin(); next != route->waiting.end();) {
      const uint64_t number = *next++;
      if (calls_.at(number).delays_exit) {
        Fail(number, Error::kNotFound, kNoHosts, env);
      }
    }
    if (route->waiting.empty()) return EraseRoute(id);
  } else if (route->tried.empty()) {
    const auto known = std::ranges::find_if(hosts, HasAddress);
    if (known == hosts.end()) {
      route->phase = Phase::kLookingUp;
      return OnNoAddress(id, route, env);
    }
    route->trouble = std::string(kHostUnreachable) + known->address;
  }
  Relocate(id, route, env);
}

void ActorCalls::OnActivation(RouteId id, const MessageAnswered& response,
                              Env* env) {
  Route* route = &routes_.at(id);
  if (response.outcome == CallOutcome::kReplied) {
    if (links_.AdvancedAt(route->at.address) == env->now) {
      for (const uint64_t poll : route->waiting) {
        SetDeadline(poll, env->now + env->options.poll_timeout);
      }
    }
    route->moves_for.clear();
    // This lookup also checks the caller's permission for the key.
    LeaveHost(id, route);
    route->phase = Phase::kLookingUp;
    route->tried.clear();
    return to_look_up_.push_front(id);
  }
  route->trouble = response.outcome == CallOutcome::kFull
                       ? response.text
                       : "no host has activated the actor yet";
  if (response.text.starts_with(kDeclinedForMethod)) {
    route->moves_for =
        response.text.substr(kDeclinedForMethod.size(), kMethodBytesMax);
  }
  route->full.erase(route->at.process);
  if (response.text.starts_with(kNoRoom)) route->full.insert(route->at.process);
  if (response.outcome == CallOutcome::kRetry) return Relocate(id, route, env);
  ChooseHost(id, route, env);
}

void ActorCalls::OnLink(const HostOpened& event, Env* env) {
  links_.OnHeard(event.address, env->now);
  for (const RouteId id : links_.RoutesOf(event.address)) Pump(id, env);
}

void ActorCalls::OnLink(const HostClosed& event, Env* env) {
  links_.OnClosed(event.address, env->now);
  for (const RouteId id : links_.RoutesOf(event.address)) {
    Route& route = routes_.at(id);
    // The responder may restart at its address before it has lost the name.
    for (const uint64_t number : route.waiting) {
      Crashes& crashes = calls_.at(number).crashes;
      crashes.guarded |= crashes.responder.address == event.address;
    }
    if (event.nothing_begun || route.sent.empty()) continue;
    route.cut_off = true;
    for (const uint64_t number : route.sent) {
      Call& call = calls_.at(number);
      call.crashes.suspect = route.at.process.session;
      call.crashes.parked = call.renews;
      if (call.renews && env->now - call.started >= kSurvivedRerun) {
        call.crashes.excused = 0;
      }
    }
  }
  OnLinkLost(event.address, !event.nothing_begun, env);
}

// A located route stays with its host until the host responds again, or until
// CheckLink finds that its actors have moved.
void ActorCalls::OnLinkLost(const std::string& address, bool in_doubt,
                            Env* env) {
  for (const RouteId id : links_.RoutesOf(address)) {
    Route& route = routes_.at(id);
    while (!route.sent.empty()) {
      EndAttempt(*route.sent.begin(), in_doubt, *env);
    }
    if (route.phase == Phase::kActivating) {
      route.trouble = std::string(kHostUnreachable) + address;
      ChooseHost(id, &route, env);
    } else if (route.phase == Phase::kDraining) {
      Relocate(id, &route, env);
    }
  }
}

// A host loses all names of a session at once, so one lookup stands for all
// routes that wait for the host.
void ActorCalls::CheckLink(const std::string& address, Env* env) {
  const Route& route = routes_.at(links_.NextRouteOf(address));
  const bool of_host = route.phase == Phase::kActivating;
  SendLinkCheck(
      {route.at, route.type, of_host},
      of_host ? LookupOfHosts(route.type) : Lookup{route.type, route.key}, env);
}

void ActorCalls::SendLinkCheck(LinkCheck check, const Lookup& lookup,
                               Env* env) {
  link_checks_.emplace(++last_number_, std::move(check));
  env->Read({Env::Purpose::kCheckLink, last_number_}, lookup);
}

void ActorCalls::OnLinkChecked(uint64_t request, const CallResult& result,
                               Env* env) {
  LinkCheck check = std::move(link_checks_.extract(request).mapped());
  const ProcessAt at = check.at;
  const ReadReply* reply = LookupReplyIn(result);
  const bool gone =
      reply != nullptr && !links_.Responds(at.address) &&
      std::ranges::none_of(reply->registrations, [&](const Registration& one) {
        return (check.of_host || one.pid == at.process) &&
               HostAddressIn(*reply, one.pid.session) == at.address;
      });
  // A distant host may have stopped an idle actor, and be about to respond.
  if (gone && !check.of_host && !links_.FailedAfter(at.address, {})) {
    check.of_host = true;
    const Lookup hosts = LookupOfHosts(check.type);
    return SendLinkCheck(std::move(check), hosts, env);
  }
  links_.OnChecked(at.address, env->now);
  if (!gone) return;
  links_.Close(at.address, env);
  OnLinkLost(at.address, /*in_doubt=*/true, env);
  for (const RouteId id : links_.RoutesOf(at.address)) {
    Relocate(id, &routes_.at(id), env);
  }
}

size_t ActorCalls::entries() const {
  return calls_.size() + attempts_.size() + routes_.size() + types_.size() +
         pauses_.size() + to_look_up_.size() + listings_.size() +
         link_checks_.size() + links_.size();
}

}  // namespace raregistry::registry

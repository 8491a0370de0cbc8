// Routes messages: tracks the holders of names, and the programs that run them.
#include <algorithm>
#include <iterator>
#include <utility>

#include "raft/base/check.h"
#include "registry/calls/calls.h"
#include "registry/client/backoff.h"

namespace raregistry::registry {
namespace {

// A holder that rejects messages but still has the name is retried after this
// delay, which doubles with each attempt. A change to the name ends the wait.
constexpr Backoff kDoubtedWait{raft::Millis(100), raft::Millis(3'200)};

}  // namespace

// ------------------------------------------------------------------ holders

void Calls::Find(RouteId id, Route* route, CallsEffects* effects) {
  if (std::exchange(route->asking, true)) return;
  route->asked = last_order_;
  effects->push_back(
      FindHolder{.route = id, .registry = route->registry, .key = route->key});
}

void Calls::Doubt(Route* route, std::string_view gone) {
  route->doubted = route->at->process;
  route->gone = gone;
  route->hangs = false;
  ++route->doubts;
}

void Calls::OnNoServer(Route* route, bool call_denied, CallsEffects* effects) {
  const size_t first = effects->size();
  EndWaiting(route, route->asked, Error::kNotFound, kNoServer, effects);
  for (size_t i = first; i < effects->size(); ++i) {
    std::get<MessageDone>((*effects)[i]).call_denied = call_denied;
  }
}

void Calls::OnEvent(const HolderFound& event, CallsEffects* effects) {
  const auto found = routes_.find(event.route);
  if (found == routes_.end()) return;
  Route& route = found->second;
  route.asking = false;
  const bool waited = std::exchange(route.patient, false);
  const auto* reply = std::get_if<ReadReply>(&event.result);
  const Error error = ErrorOf(event.result);
  if (reply == nullptr && error != Error::kUnavailable) {
    // A retry would fail too, for example if the registry is of another kind.
    const auto* failure = std::get_if<Failure>(&event.result);
    EndWaiting(&route, last_order_, error,
               failure == nullptr ? "" : failure->detail, effects);
    return;
  }
  if (reply == nullptr) {
    route.trouble = std::get<Failure>(event.result).detail;
  } else if (error != Error::kOk) {
    // The name has no holder. This result does not apply to messages that were
    // queued after the lookup began.
    route.doubts = 0;
    route.trouble.clear();
    EndWaiting(&route, route.asked, error, reply->detail, effects);
  } else {
    const Pid holder = reply->registrations.front().pid;
    const auto host =
        std::ranges::find(reply->hosts, holder.session, &Host::session);
    if (host == reply->hosts.end()) {
      OnNoServer(&route, reply->call_denied, effects);
    } else if (holder == route.doubted && route.doubts > 0 && !waited) {
      // The old holder is still registered. The registration of its successor
      // ends the wait.
      if (route.waiting.empty()) return;
      route.trouble = !route.gone.empty()
                          ? std::string(route.gone)
                          : std::string(kServerUnreachable) + host->address;
      route.asking = route.patient = true;
      route.asked = last_order_;
      effects->push_back(
          FindHolder{.route = event.route,
                     .registry = route.registry,
                     .key = route.key,
                     .after = reply->revision,
                     .wait = kDoubtedWait.Doubled(route.doubts - 1)});
      return;
    } else {
      if (holder != route.doubted) {
        route.doubts = 0;
        route.trouble.clear();
      }
      Follow(event.route, &route, reply->revision, effects);
      route.at = ProcessAt{holder, host->address};
      for (const auto& [order, message] : std::exchange(route.waiting, {})) {
        if (messages_.at(message).from == holder) {
          Done(message, Error::kInvalid, "itself", effects);
        } else {
          route.waiting.emplace(order, message);
        }
      }
    }
  }
  Pump(event.route, effects);
}

void Calls::Follow(RouteId id, Route* route, Revision after,
                   CallsEffects* effects) {
  if (route->followed || followed_ >= options_.followed_max) return;
  route->followed = true;
  ++followed_;
  effects->push_back(FollowHolder{.route = id,
                                  .registry = route->registry,
                                  .key = route->key,
                                  .after = after});
}

// The route is kept while it has messages, whose responses decide the next
// step.
void Calls::OnEvent(const HolderFollowed& event, CallsEffects* effects) {
  const auto found = routes_.find(event.route);
  if (found == routes_.end()) return;
  Route& route = found->second;
  route.followed = false;
  --followed_;
  const bool unused = now_ - route.used >= options_.idle;
  if (!event.changed && !unused) {
    return Follow(event.route, &route, event.revision, effects);
  }
  if (route.sent.empty() && route.waiting.empty()) route.at.reset();
}

void Calls::EndWaiting(Route* route, uint64_t newest, Error error,
                       std::string_view text, CallsEffects* effects) {
  while (!route->waiting.empty() && route->waiting.begin()->first <= newest) {
    const MessageId message = route->waiting.begin()->second;
    route->waiting.erase(route->waiting.begin());
    Done(message, error, std::string(text), effects);
  }
}

// -------------------------------------------------------------------- peers

// Whether messages may be sent to `address` now. A program that has been silent
// for long is probed first, because a message to a machine that has lost power
// would have an unknown outcome.
bool Calls::IsThere(const std::string& address, CallsEffects* effects) {
  const auto [found, is_new] = peers_.try_emplace(address);
  Peer& peer = found->second;
  if (is_new) {
    peer.heard = now_;
    look_at_ = std::min(look_at_, now_ + options_.silence);
    effects->push_back(OpenHost{address});
    return false;
  }
  if (peer.state == PeerState::kOpening || peer.asked.has_value()) return false;
  if (now_ - peer.heard < options_.silence) return true;
  AskPeer(address, &peer, effects);
  return false;
}

void Calls::AskPeer(const std::string& address, Peer* peer,
                    CallsEffects* effects) {
  peer->asked = now_;
  ++peer->questions;
  look_at_ = std::min(look_at_, now_ + options_.silence);
  effects->push_back(SendMessage{.address = address});
}

void Calls::OnEvent(const HostOpened& event, CallsEffects* effects) {
  const auto found = peers_.find(event.address);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  peer.state = PeerState::kOpen;
  peer.heard = now_;
  look_at_ = std::min(look_at_, now_ + options_.silence);
  const absl::btree_set<RouteId> routes = peer.routes;
  for (const RouteId id : routes) Pump(id, effects);
}

void Calls::OnEvent(const HostClosed& event, CallsEffects* effects) {
  if (!peers_.contains(event.address)) return;
  LosePeer(event.address, event.nothing_begun, effects);
}

// Messages that were sent may have been handled, so they are not sent again.
// Queued messages go to the name's current holder.
void Calls::LosePeer(const std::string& address, bool nothing_begun,
                     CallsEffects* effects) {
  const auto found = peers_.find(address);
  const Peer peer = std::move(found->second);
  peers_.erase(found);
  for (const MessageId message : peer.behind) {
    Done(message, Error::kOutcomeUnknown, std::string(kConnectionLost),
         effects);
  }
  for (const RouteId id : peer.routes) {
    const auto lost = routes_.find(id);
    if (lost == routes_.end()) continue;
    Route& route = lost->second;
    if (!route.at.has_value() || route.at->address != address) continue;
    if (route.refused == 0) Doubt(&route, /*gone=*/"");
    for (const auto& [order, message] : std::exchange(route.sent, {})) {
      if (nothing_begun && !messages_.at(message).told) {
        route.waiting.emplace(order, message);
      } else {
        Done(message, Error::kOutcomeUnknown, std::string(kConnectionLost),
             effects);
      }
    }
    route.sent_bytes = 0;
    route.refused = 0;
    route.trouble = std::string(kServerUnreachable) + address;
    if (route.only) {
      EndWaiting(&route, last_order_, Error::kUnavailable, route.trouble,
                 effects);
    } else {
      route.at.reset();
    }
    Pump(id, effects);
  }
}

bool Calls::Needs(RouteId id, const std::string& address) const {
  const auto found = routes_.find(id);
  if (found == routes_.end()) return false;
  const Route& route = found->second;
  return route.at.has_value() && route.at->address == address &&
         (!route.sent.empty() || !route.waiting.empty());
}

// Periodically probes silent peers, and closes unresponsive or unused
// connections.
void Calls::LookAtPeers(CallsEffects* effects) {
  std::vector<std::string> lost;
  std::vector<std::string> idle;
  look_at_ = raft::Time::Never();
  for (auto& [address, peer] : peers_) {
    const raft::Duration silent = now_ - peer.heard;
    if (peer.state == PeerState::kOpening) {
      // A program that is exiting still has its port open, but never sends a
      // hello.
      if (silent >= raft::Duration(2 * options_.silence.value())) {
        lost.push_back(address);
      } else {
        look_at_ = std::min(look_at_, now_ + options_.silence);
      }
      continue;
    }
    for (auto it = peer.routes.begin(); it != peer.routes.end();) {
      it = Needs(*it, address) ? std::next(it) : peer.routes.erase(it);
    }
    if (peer.asked.has_value()) {
      if (now_ - *peer.asked >= raft::Duration(2 * options_.silence.value())) {
        lost.push_back(address);
        continue;
      }
    } else if (peer.routes.empty() && peer.behind.empty()) {
      if (silent >= options_.idle) {
        idle.push_back(address);
        continue;
      }
      look_at_ = std::min(look_at_, peer.heard + options_.idle);
      continue;
    } else if (silent >= options_.silence) {
      AskPeer(address, &peer, effects);
    }
    look_at_ = std::min(look_at_, now_ + options_.silence);
  }
  for (const std::string& address : idle) {
    effects->push_back(CloseHost{address});
    peers_.erase(address);
  }
  for (const std::string& address : lost) {
    effects->push_back(CloseHost{address});
    LosePeer(address, /*nothing_begun=*/false, effects);
  }
}

}  // namespace raregistry::registry

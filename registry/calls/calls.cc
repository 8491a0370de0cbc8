#include "registry/calls/calls.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::registry {

void Calls::Step(CallsEvent event, CallsEffects* effects) {
  std::visit([&](auto& e) { OnEvent(std::move(e), effects); }, event);
}

raft::Time Calls::NextDeadline() const {
  if (deadlines_.empty()) return look_at_;
  return std::min(look_at_, deadlines_.begin()->first);
}

size_t Calls::entries() const {
  size_t entries =
      messages_.size() + deadlines_.size() + routes_.size() + by_name_.size();
  for (const auto& [id, route] : routes_) {
    entries += route.waiting.size() + route.sent.size();
  }
  for (const auto& [address, peer] : peers_) {
    entries += 1 + peer.routes.size() + peer.behind.size();
  }
  return entries;
}

// The time of a turn comes before its bytes. So a program that has overslept a
// deadline gives a message that is at its server this one turn more:
//   A calls B, and is stopped for 6 s; B replies at once
//   A would say that no reply came, with the reply in its socket
void Calls::OnEvent(const raft::Tick& event, CallsEffects* effects) {
  const raft::Time before = std::exchange(now_, std::max(now_, event.now));
  auto next = deadlines_.begin();
  while (next != deadlines_.end() && next->first <= now_) {
    const auto [deadline, id] = *next;
    const Message& message = messages_.at(id);
    const auto route = routes_.find(message.route);
    const bool sent = route == routes_.end() ||
                      !route->second.waiting.contains(message.order);
    if (!sent || deadline <= before || now_ - deadline < kOverslept) {
      Expire(id, "", effects);
    }
    next = deadlines_.upper_bound({deadline, id});
  }
  // The response to a ping may wait in the socket too.
  if (look_at_ <= before ||
      (look_at_ <= now_ && now_ - look_at_ < kOverslept)) {
    LookAtPeers(effects);
  }
}

// Notifies the caller now. A later response only frees space in the window.
void Calls::Expire(MessageId id, std::string_view why, CallsEffects* effects) {
  Message& message = messages_.at(id);
  deadlines_.erase({message.deadline, id});
  message.told = true;
  // The route of a message that runs where it led before may be forgotten.
  const auto found = routes_.find(message.route);
  if (found == routes_.end() ||
      !found->second.waiting.contains(message.order)) {
    // Its server may be at work on it. It keeps its place in the window.
    effects->push_back(
        MessageDone{id, Error::kOutcomeUnknown, std::string(kNoReplyInTime)});
    if (!message.promised) Meter(message.route, *effects);
    return;
  }
  Route& route = found->second;
  std::string trouble = why.empty() ? route.trouble : std::string(why);
  // The members have named the holder, so the message waits for that program.
  if (why.empty() && route.refused != 0) {
    trouble = route.gone;
  } else if (why.empty() && route.at.has_value()) {
    const auto peer = peers_.find(route.at->address);
    const bool answers = peer != peers_.end() &&
                         peer->second.state == PeerState::kOpen &&
                         !peer->second.asked.has_value();
    trouble = answers ? WhyWindowIsFull(route)
                      : std::string(kServerUnreachable) + route.at->address;
  }
  effects->push_back(MessageDone{id, Error::kUnavailable, std::move(trouble)});
  Meter(message.route, *effects);
  route.waiting.erase(message.order);
  const RouteId of = message.route;
  Erase(id);
  Pump(of, effects);
}

std::string Calls::WhyWindowIsFull(const Route& route) const {
  if (route.hangs) return std::string(kServerRefused).append(kHandlerHangs);
  // An overloaded server still replies to its oldest message, or refuses it.
  const bool silent =
      !route.sent.empty() && messages_.at(route.sent.begin()->second).told;
  return std::string(silent ? kServerIsSilent : kServerIsFull);
}

void Calls::OnEvent(StartMessage&& event, CallsEffects* effects) {
  const auto refuse = [&](Error error, std::string_view text) {
    effects->push_back(MessageDone{event.message, error, std::string(text)});
    meter_.Note({event.registry, event.key}, {error, text}, now_);
  };
  if (event.denied) return refuse(Error::kPermissionDenied, "");
  if (event.text.size() > kMessageBytesMax) {
    return refuse(Error::kTooLarge, "message");
  }
  if (event.deadline <= now_) return refuse(Error::kUnavailable, kNoTime);
  if (messages_.size() >= options_.messages_max ||
      bytes_ + event.text.size() > options_.bytes_max) {
    return refuse(Error::kUnavailable, kOverloaded);
  }
  const RouteId id = RouteOf(event);
  Route& route = routes_.at(id);
  route.used = now_;
  // What held up earlier messages may be long over.
  if (route.waiting.empty() && !route.asking) route.trouble.clear();
  if (event.from != Pid() && route.at.has_value() &&
      route.at->process == event.from) {
    return refuse(Error::kInvalid, "itself");
  }
  const uint64_t order = ++last_order_;
  bytes_ += event.text.size();
  CHECK(messages_
            .emplace(event.message, Message{.route = id,
                                            .order = order,
                                            .text = std::move(event.text),
                                            .deadline = event.deadline,
                                            .from = event.from,
                                            .promised = event.promised})
            .second);
  deadlines_.emplace(event.deadline, event.message);
  route.waiting.emplace(order, event.message);
  Pump(id, effects);
}

// Each holder that is called alone has a route of its own, which goes with its
// last message.
RouteId Calls::RouteOf(const StartMessage& start) {
  if (!start.only.has_value()) {
    const auto [found, is_new] =
        by_name_.try_emplace({start.registry, start.key});
    if (!is_new) return found->second;
    found->second = RouteId(last_route_ + 1);
  }
  if (!start.only.has_value() && by_name_.size() > options_.routes_max) {
    ForgetIdleRoute();
  }
  const RouteId id(++last_route_);
  routes_.emplace(id, Route{.registry = start.registry,
                            .key = start.key,
                            .only = start.only.has_value(),
                            .at = start.only});
  return id;
}

// The oldest of those that nothing uses. It may be asked for again.
void Calls::ForgetIdleRoute() {
  const auto idle = std::ranges::find_if(routes_, [](const auto& entry) {
    const Route& route = entry.second;
    return !route.only && !route.asking && !route.followed &&
           route.waiting.empty() && route.sent.empty();
  });
  if (idle == routes_.end()) return;
  by_name_.erase({idle->second.registry, idle->second.key});
  routes_.erase(idle);
}

// ---------------------------------------------------------------- messages

// Does for the route what comes next.
void Calls::Pump(RouteId id, CallsEffects* effects) {
  const auto found = routes_.find(id);
  if (found == routes_.end()) return;
  Route& route = found->second;
  if (route.refused != 0) {
    if (route.sent.upper_bound(route.refused) != route.sent.end()) return;
    Leave(&route);
    if (route.only) {
      EndWaiting(&route, last_order_, Error::kNotFound, "key", effects);
    } else {
      route.at.reset();
    }
  }
  if (route.waiting.empty()) {
    if (route.only && route.sent.empty()) routes_.erase(found);
    return;
  }
  if (!route.at.has_value()) {
    Find(id, &route, effects);
  } else if (IsThere(route.at->address, effects)) {
    SendWaiting(id, &route, effects);
  } else {
    peers_.at(route.at->address).routes.insert(id);
  }
}

void Calls::SendWaiting(RouteId id, Route* route, CallsEffects* effects) {
  Peer& peer = peers_.at(route->at->address);
  while (!route->waiting.empty() &&
         (ends_ || route->sent.size() < options_.window_messages)) {
    const MessageId next = route->waiting.begin()->second;
    const Message& message = messages_.at(next);
    const size_t bytes = message.text.size();
    if (!ends_ && !route->sent.empty() &&
        route->sent_bytes + bytes > options_.window_bytes) {
      return;
    }
    if (route->sent.empty()) peer.routes.insert(id);
    route->waiting.erase(route->waiting.begin());
    route->sent.emplace(message.order, next);
    route->sent_bytes += bytes;
    effects->push_back(SendMessage{
        route->at->address, next, route->at->process, message.text,
        message.promised ? raft::Duration()
                         : std::max(message.deadline - now_, raft::Micros(1))});
  }
  if (ends_) AskWhatArrived(route->at->address, effects);
}

void Calls::OnEvent(MessageAnswered&& event, CallsEffects* effects) {
  auto peer = peers_.find(event.address);
  if (peer == peers_.end()) return;
  peer->second.heard = now_;
  if (event.message == MessageId() && peer->second.questions > 0 &&
      --peer->second.questions == 0 && ends_) {
    HaveArrived(event.address, effects);
    peer = peers_.find(event.address);
  }
  if (peer->second.asked.has_value()) {
    peer->second.asked.reset();
    const absl::btree_set<RouteId> routes = peer->second.routes;
    for (const RouteId id : routes) Pump(id, effects);
    peer = peers_.find(event.address);  // Pump may add others
  }
  const auto found = messages_.find(event.message);
  if (found == messages_.end()) return;
  if (peer->second.behind.erase(event.message) > 0) {
    return Finish(std::move(event), effects);
  }
  const Message& message = found->second;
  const RouteId id = message.route;
  const auto lane = routes_.find(id);
  // The other side answers twice, or what it was not asked.
  if (lane == routes_.end() || lane->second.sent.erase(message.order) == 0) {
    return;
  }
  Route& route = lane->second;
  route.sent_bytes -= message.text.size();
  if (route.sent.empty()) peer->second.routes.erase(id);
  if (event.outcome == CallOutcome::kNoProcess) {
    if (route.refused == 0) {
      route.refused = message.order;
      Doubt(&route, event.text == kStopping ? kServerStops : kServerGone);
    }
    if (message.told) {
      Erase(event.message);
    } else {
      route.waiting.emplace(message.order, event.message);
    }
    return Pump(id, effects);
  }
  route.doubts = 0;
  route.doubted = Pid();
  route.trouble.clear();
  route.hangs =
      event.outcome == CallOutcome::kFull && event.text == kHandlerHangs;
  Finish(std::move(event), effects);
  Pump(id, effects);
}

Pid Calls::RecipientOf(MessageId message) const {
  const auto found = messages_.find(message);
  if (found == messages_.end()) return {};
  const auto route = routes_.find(found->second.route);
  return route != routes_.end() && route->second.at.has_value()
             ? route->second.at->process
             : Pid();
}

// Handles the response of a server that has started the message or is full.
void Calls::Finish(MessageAnswered&& event, CallsEffects* effects) {
  switch (event.outcome) {
    case CallOutcome::kReplied:
      Done(event.message, Error::kOk, std::move(event.text), effects);
      break;
    case CallOutcome::kFull:
      Done(event.message, Error::kUnavailable,
           event.text.empty() ? std::string(kServerIsFull)
                              : std::string(kServerRefused) + event.text,
           effects);
      break;
    case CallOutcome::kNoProcess:
      Done(event.message, Error::kUnavailable, "", effects);
      break;
    default:
      Done(event.message, Error::kOutcomeUnknown,
           std::string(kServerFailed) + event.text, effects);
  }
}

// Started messages stay with the old program while the route moves elsewhere.
void Calls::Leave(Route* route) {
  Peer& peer = peers_.at(route->at->address);
  for (const auto& [order, message] : std::exchange(route->sent, {})) {
    peer.behind.insert(message);
  }
  route->sent_bytes = 0;
  route->refused = 0;
}

// The message is in no list of its route any more.
void Calls::Done(MessageId id, Error error, std::string text,
                 CallsEffects* effects) {
  const Message& message = messages_.at(id);
  if (!message.told) {
    deadlines_.erase({message.deadline, id});
    effects->push_back(MessageDone{id, error, std::move(text)});
    Meter(message.route, *effects);
  }
  Erase(id);
}

// Applications also call names to find out whether anybody holds them.
void Calls::Meter(RouteId id, const CallsEffects& effects) {
  const auto& done = std::get<MessageDone>(effects.back());
  if (!meter_.Needs(done.error)) return;
  const auto route = routes_.find(id);
  if (route == routes_.end()) return;
  meter_.Note(
      {route->second.registry, route->second.key},
      {done.error, done.text,
       done.error == Error::kNotFound || done.text.starts_with(kServerFailed)},
      now_);
}

void Calls::Erase(MessageId id) {
  const auto found = messages_.find(id);
  bytes_ -= found->second.text.size();
  messages_.erase(found);
}

Calls::Calls(raft::Time now, const CallsOptions& options)
    : options_(options), now_(now) {}

RAREGISTRY_DEFINE_VARIANT(CallsEvent);
RAREGISTRY_DEFINE_VARIANT(CallsEffect);

}  // namespace raregistry::registry

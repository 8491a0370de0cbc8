#include "registry/actors/host_links.h"

#include <algorithm>
#include <utility>

#include "registry/client/backoff.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kLinkScanInterval = raft::Millis(100);
constexpr Backoff kRedialDelay{raft::Millis(2), raft::Millis(500)};
constexpr int64_t kSaturatedUs = 100'000;
// A failure that is older than this says nothing about the host.
constexpr raft::Duration kAvoidFor = raft::Millis(3'000);

}  // namespace

bool HostLinks::Attach(const std::string& address, RouteId route,
                       ActorEnvironment* env) {
  Link& link = links_[address];
  link.routes.insert(route);
  DialOrPing(address, &link, env);
  return link.state == State::kOpen;
}

void HostLinks::Detach(const std::string& address, RouteId route) {
  const auto found = links_.find(address);
  if (found != links_.end()) found->second.routes.erase(route);
}

std::vector<RouteId> HostLinks::RoutesOf(const std::string& address) const {
  const auto found = links_.find(address);
  if (found == links_.end()) return {};
  return {found->second.routes.begin(), found->second.routes.end()};
}

RouteId HostLinks::NextRouteOf(const std::string& address) {
  Link& link = links_.at(address);
  const auto next = link.routes.upper_bound(link.checked);
  link.checked = next == link.routes.end() ? *link.routes.begin() : *next;
  return link.checked;
}

// A host that has been silent gets a ping before a request, because a request
// to a machine without power has an unknown outcome.
void HostLinks::DialOrPing(const std::string& address, Link* link,
                           ActorEnvironment* env) {
  due_ = std::min(due_, env->now + kLinkScanInterval);
  const raft::Duration elapsed = env->now - link->since;
  if (link->state == State::kClosed &&
      elapsed >= kRedialDelay.AfterFreeRetry(link->failures)) {
    link->state = State::kDialing;
    link->since = env->now;
    env->Emit(SetActorLink{channel_, address, /*open=*/true});
  } else if (link->state == State::kOpen && elapsed >= env->calls.silence) {
    link->state = State::kPinged;
    link->since = env->now;
    env->Emit(SendActorRequest{.address = address, .channel = channel_});
  }
}

bool HostLinks::OnHeard(const std::string& address, raft::Time now) {
  const auto found = links_.find(address);
  if (found == links_.end()) return false;
  Link& link = found->second;
  link.since = now;
  link.failures = 0;
  return std::exchange(link.state, State::kOpen) != State::kOpen;
}

// Responses on a link with spare capacity must not hide an actor that hangs.
void HostLinks::OnBytes(const std::string& address, bool complete,
                        raft::Time now) {
  const auto found = links_.find(address);
  if (found == links_.end()) return;
  Link& link = found->second;
  const int64_t elapsed = (now - link.since).value();
  const bool inside = std::exchange(link.receiving, !complete);
  link.busy_us = std::clamp<int64_t>(
      link.busy_us + (inside ? elapsed : -elapsed), 0, 2 * kSaturatedUs);
  if (link.busy_us >= kSaturatedUs) link.advanced_at = now;
}

std::optional<raft::Time> HostLinks::AdvancedAt(
    const std::string& address) const {
  const auto found = links_.find(address);
  return found == links_.end() ? std::nullopt : found->second.advanced_at;
}

void HostLinks::OnClosed(const std::string& address, raft::Time now) {
  const auto found = links_.find(address);
  if (found == links_.end()) return;
  Link& link = found->second;
  link.state = State::kClosed;
  link.receiving = false;
  link.advanced_at.reset();
  link.since = link.last_failure = now;
  if (link.failures++ == 0) link.first_failure = now;
  due_ = std::min(due_, now);
}

// A killed host is evicted within milliseconds, so the first checks are
// frequent.
void HostLinks::OnChecked(const std::string& address, raft::Time now) {
  const auto found = links_.find(address);
  if (found == links_.end()) return;
  Link& link = found->second;
  const raft::Duration pause((now - link.first_failure).value() / 8);
  link.check_at = now + std::clamp(pause, raft::Millis(2), kLinkScanInterval);
  due_ = std::min(due_, link.check_at);
}

void HostLinks::Close(const std::string& address, ActorEnvironment* env) {
  const auto found = links_.find(address);
  if (found == links_.end() || found->second.state == State::kClosed) return;
  env->Emit(SetActorLink{channel_, address, /*open=*/false});
  OnClosed(address, env->now);
}

HostLinks::Findings HostLinks::OnTick(ActorEnvironment* env) {
  Findings findings;
  if (env->now < due_) return findings;
  due_ = raft::Time::Never();
  for (auto next = links_.begin(); next != links_.end();) {
    const auto entry = next++;
    auto& [address, link] = *entry;
    const raft::Duration elapsed = env->now - link.since;
    const bool waits =
        link.state == State::kDialing || link.state == State::kPinged;
    if (waits && elapsed.value() >= 2 * env->calls.silence.value()) {
      Close(address, env);
      findings.lost.push_back(address);
    } else if (!link.routes.empty()) {
      DialOrPing(address, &link, env);
      if (link.failures == 0 && (!waits || elapsed < kLinkScanInterval)) {
        continue;
      }
      if (link.check_at <= env->now) {
        link.check_at = raft::Time::Never();
        findings.to_check.push_back(address);
      }
      due_ = std::min(due_, link.check_at);
    } else if (elapsed >= env->calls.idle) {
      Close(address, env);
      links_.erase(entry);
    } else {
      due_ = std::min(due_, waits ? env->now + kLinkScanInterval
                                  : link.since + env->calls.idle);
    }
  }
  return findings;
}

bool HostLinks::Responds(const std::string& address) const {
  const auto found = links_.find(address);
  return found != links_.end() && found->second.state == State::kOpen;
}

bool HostLinks::FailedAfter(const std::string& address, raft::Time time) const {
  const auto found = links_.find(address);
  return found != links_.end() && found->second.failures > 0 &&
         found->second.first_failure > time;
}

bool HostLinks::Avoid(const std::string& address, ActorEnvironment* env) {
  const auto found = links_.find(address);
  if (found == links_.end()) return false;
  Link& link = found->second;
  if (link.failures == 0 || env->now - link.last_failure >= kAvoidFor) {
    return false;
  }
  DialOrPing(address, &link, env);
  return true;
}

}  // namespace raregistry::registry

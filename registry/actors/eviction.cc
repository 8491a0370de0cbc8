#include "registry/actors/eviction.h"

#include <algorithm>
#include <utility>

#include "registry/client/backoff.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kMonitorDialTimeout = raft::Millis(2'000);
constexpr Backoff kMonitorDelay{raft::Millis(2), raft::Millis(1'000)};

}  // namespace

void Eviction::Monitor(const HostList& hosts, ActorEnvironment* env) {
  for (auto next = peers_.begin(); next != peers_.end();) {
    const auto peer = next++;
    const bool wanted = std::ranges::any_of(hosts, [&](const ListedHost& host) {
      return host.address == peer->first &&
             host.process.session == peer->second.session;
    });
    if (wanted) continue;
    SetLink(peer->first, &peer->second, /*open=*/false, env);
    peers_.erase(peer);
  }
  for (const ListedHost& host : hosts) {
    peers_.try_emplace(host.address,
                       Peer{host.identity, host.process.session, env->now});
  }
}

void Eviction::SetLink(const std::string& address, Peer* peer, bool open,
                       ActorEnvironment* env) {
  if (std::exchange(peer->linked, open) == open) return;
  env->Emit(SetActorLink{ActorChannel::kMonitor, address, open});
}

void Eviction::OnLink(const HostOpened& event, ActorEnvironment* env) {
  const auto found = peers_.find(event.address);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  if (event.identity == peer.identity) {
    peer.answered_directly = !event.indirect;
    peer.due = raft::Time::Never();
    return;
  }
  SetLink(event.address, &peer, /*open=*/false, env);
  OnFailure(&peer, /*absent=*/true, env);
}

void Eviction::OnLink(const HostClosed& event, ActorEnvironment* env) {
  const auto found = peers_.find(event.address);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  peer.linked = false;
  if (env->now - peer.dialed >= kMonitorDelay.longest) peer.failures = 0;
  OnFailure(&peer, event.refused, env);
}

// The first redial can reach a dying process whose listener is not closed yet.
void Eviction::OnFailure(Peer* peer, bool absent, ActorEnvironment* env) {
  if (absent && peer->answered_directly && env->sessions.may_evict) {
    peer->due = raft::Time::Never();
    env->Write({RequestTag::Purpose::kEvict, peer->session.value()},
               kHostSession, EndSession{peer->session},
               env->now + env->options.lease);
  } else {
    peer->due = env->now + kMonitorDelay.AfterFreeRetry(++peer->failures);
  }
}

// If the permission is missing, the lease ends the session.
void Eviction::OnResponse(const ClusterResponse& response,
                          ActorEnvironment* env) {
  const Error error = ErrorOf(response.result);
  if (error != Error::kUnavailable && error != Error::kOutcomeUnknown) return;
  for (auto& [address, peer] : peers_) {
    if (peer.session.value() == response.tag.id && !peer.linked) {
      peer.due = env->now + kMonitorDelay.longest;
    }
  }
}

void Eviction::OnTick(ActorEnvironment* env) {
  for (auto& [address, peer] : peers_) {
    if (env->now < peer.due) continue;
    SetLink(address, &peer, /*open=*/false, env);
    SetLink(address, &peer, /*open=*/true, env);
    peer.dialed = env->now;
    peer.due = env->now + kMonitorDialTimeout;
  }
}

raft::Time Eviction::NextDeadline() const {
  raft::Time next = raft::Time::Never();
  for (const auto& [address, peer] : peers_) next = std::min(next, peer.due);
  return next;
}

}  // namespace raregistry::registry

#include "registry/actors/placement.h"

#include <algorithm>
#include <utility>

namespace raregistry::registry {
namespace {

constexpr raft::Duration kHostWatchWait = raft::Millis(5'000);
constexpr raft::Duration kHostWatchRetry = raft::Millis(250);
// Bounds the hashes that one step of a pass computes.
constexpr size_t kRankingsPerStep = 10'000;

}  // namespace

bool Placement::OnResponse(const CallResult& result, ActorEnvironment* env) {
  const ReadReply* reply = LookupReplyIn(result);
  if (std::exchange(waits_for_change_, false) || reply == nullptr) {
    read_at_ = reply == nullptr ? env->now + kHostWatchRetry : env->now;
    return true;
  }
  HostList hosts = HostListIn(*reply);
  if (std::ranges::count(hosts, entry_, &ListedHost::process) == 0) {
    return false;
  }
  if (hosts != hosts_) {
    hosts_ = std::move(hosts);
    cursor_.clear();
    if (rate_ > 0) move_at_ = env->now + env->options.stable_after;
  }
  waits_for_change_ = true;
  env->Read({RequestTag::Purpose::kWatchHosts, entry_.local},
            Changes{.registry = LookupOfHosts(type_).registry,
                    .range = KeyRange::OfKey(kActorHostsKey),
                    .after = reply->revision,
                    .wait = kHostWatchWait},
            kHostWatchWait + ActorEnvironment::kRequestTimeout.value());
  return true;
}

void Placement::Follow(uint64_t confinements_ended, raft::Time now) {
  if (std::exchange(confinements_ended_, confinements_ended) ==
          confinements_ended ||
      rate_ == 0 || hosts_.empty()) {
    return;
  }
  cursor_.clear();
  if (move_at_ == raft::Time::Never()) move_at_ = now;
}

std::vector<ActivationId> Placement::OnTick(
    const std::map<std::string, ActivationId>& active, ActorEnvironment* env) {
  if (read_at_ <= env->now) {
    read_at_ = raft::Time::Never();
    env->Read({RequestTag::Purpose::kWatchHosts, entry_.local},
              LookupOfHosts(type_));
  }
  std::vector<ActivationId> moves;
  if (env->now < move_at_) return moves;
  const uint64_t moves_max = std::max<uint64_t>(rate_ / 20, 1);
  const auto usable = [&, durable =
                              HasDurableHost(hosts_)](const ListedHost& host) {
    return host.process == entry_ ||
           (TakesActors(host, durable) && host.health == HostHealth::kHealthy);
  };
  auto next = active.upper_bound(cursor_);
  for (size_t work = 0; next != active.end() && moves.size() < moves_max &&
                        work < kRankingsPerStep;
       ++next, work += hosts_.size()) {
    cursor_ = next->first;
    const ListedHost* best = BestHost(hosts_, cursor_, usable);
    if (best != nullptr && best->identity != env->identity) {
      moves.push_back(next->second);
    }
  }
  const auto pause = static_cast<int64_t>(moves.size() * 1'000'000 / rate_);
  move_at_ = next == active.end()
                 ? raft::Time::Never()
                 : env->now + std::max(raft::Micros(pause), raft::Millis(1));
  return moves;
}

void Placement::AddSuccessors(const std::string& identity,
                              HostList* successors) const {
  const size_t own =
      std::ranges::find(hosts_, entry_, &ListedHost::process) - hosts_.begin();
  const size_t limit = successors->size() + 2;
  for (size_t i = 1; i < hosts_.size() && successors->size() < limit; ++i) {
    const ListedHost& host = hosts_[(own + i) % hosts_.size()];
    if (host.identity != identity && !host.address.empty()) {
      successors->push_back(host);
    }
  }
}

}  // namespace raregistry::registry

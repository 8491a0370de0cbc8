#include "registry/actors/placement.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace raregistry::registry {
namespace {

constexpr raft::Duration kHostWatchWait = raft::Millis(5'000);
constexpr raft::Duration kHostWatchRetry = raft::Millis(250);
// Bounds the hashes that one step of a pass computes.
constexpr size_t kRankingsPerStep = 10'000;

}  // namespace

void Placement::Read(ActorEnvironment* env) {
  ReadOperation next = reader_.Next(type_, kHostWatchWait);
  const bool waits = std::holds_alternative<Changes>(next);
  env->Read(
      {RequestTag::Purpose::kWatchHosts, entry_.local}, std::move(next),
      ActorEnvironment::kRequestTimeout + (waits ? kHostWatchWait.value() : 0));
}

Placement::News Placement::OnResponse(const CallResult& result,
                                      ActorEnvironment* env) {
  using Outcome = HostListReader::Outcome;
  const Outcome outcome = reader_.Take(result);
  // The pause keeps a refused request for changes from looping.
  if (outcome == Outcome::kFailed ||
      (outcome == Outcome::kPartial && ErrorOf(result) != Error::kOk)) {
    read_at_ = env->now + kHostWatchRetry;
    return News::kNone;
  }
  if (outcome == Outcome::kPartial) {
    Read(env);
    return News::kNone;
  }
  const auto own = std::ranges::find(hosts(), entry_, &ListedHost::process);
  if (own == hosts().end()) return News::kEntryMissing;
  // The account may get the permission to see addresses later.
  if (own->address.empty() && std::exchange(lacks_addresses_, true)) {
    lacks_addresses_ = false;
    reader_.StartOver();
  }
  Read(env);
  if (outcome == Outcome::kUnchanged) return News::kNone;
  cursor_.clear();
  if (rate_ > 0) move_at_ = env->now + env->options.stable_after;
  return News::kListChanged;
}

void Placement::Follow(uint64_t confinements_ended, raft::Time now) {
  if (std::exchange(confinements_ended_, confinements_ended) ==
          confinements_ended ||
      rate_ == 0 || hosts().empty()) {
    return;
  }
  cursor_.clear();
  if (move_at_ == raft::Time::Never()) move_at_ = now;
}

std::vector<ActivationId> Placement::OnTick(
    const std::map<std::string, ActivationId>& active, ActorEnvironment* env) {
  if (read_at_ <= env->now) {
    read_at_ = raft::Time::Never();
    Read(env);
  }
  std::vector<ActivationId> moves;
  if (env->now < move_at_) return moves;
  const uint64_t moves_max = std::max<uint64_t>(rate_ / 20, 1);
  const auto usable = [&, durable =
                              HasDurableHost(hosts())](const ListedHost& host) {
    return host.process == entry_ ||
           (TakesActors(host, durable) && host.health == HostHealth::kHealthy);
  };
  const auto own = std::ranges::find(hosts(), entry_, &ListedHost::process);
  // Such a host probably runs an earlier release of the application, which
  // might not preserve the newer parts of a state.
  std::map<const ListedHost*, bool> is_older;
  auto next = active.upper_bound(cursor_);
  for (size_t work = 0; next != active.end() && moves.size() < moves_max &&
                        work < env->Batch(kRankingsPerStep);
       ++next, work += hosts().size()) {
    cursor_ = next->first;
    const ListedHost* best = BestHost(hosts(), cursor_, usable);
    if (best == nullptr || best->identity == env->identity) continue;
    const auto [older, is_new] = is_older.try_emplace(best, false);
    if (is_new && own != hosts().end()) {
      older->second = best->LacksMethodOf(*own);
    }
    if (!older->second) moves.push_back(next->second);
  }
  const auto pause = static_cast<int64_t>(moves.size() * 1'000'000 / rate_);
  move_at_ = next == active.end()
                 ? raft::Time::Never()
                 : env->now + std::max(raft::Micros(pause), raft::Millis(1));
  return moves;
}

void Placement::AddSuccessors(const std::string& identity,
                              HostList* successors) const {
  const size_t own = std::ranges::find(hosts(), entry_, &ListedHost::process) -
                     hosts().begin();
  const size_t limit = successors->size() + 2;
  for (size_t i = 1; i < hosts().size() && successors->size() < limit; ++i) {
    const ListedHost& host = hosts()[(own + i) % hosts().size()];
    if (host.identity != identity && !host.address.empty()) {
      successors->push_back(host);
    }
  }
}

}  // namespace raregistry::registry

#include "registry/actors/host_condition.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "registry/actors/refusal.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kDeclineTime = raft::Millis(2'000);
constexpr size_t kFailingKeys = 3;
constexpr raft::Duration kReportInterval = raft::Millis(10'000);
// Per interval. The operator needs every key whose handler hangs.
constexpr uint32_t kHungReportsMax = 32;

bool TakesMessages(const ListedHost& host) {
  return host.marks.contains(kMessagesMark);
}

std::string HungText(const HostCondition::Handler& one, raft::Duration time) {
  const char* hook = one.stopping ? "stopping" : "starting";
  return absl::StrCat("has been ",
                      one.running.method.empty() ? hook : "running", " for ",
                      time.value() / 1'000'000, " s, and may hang");
}

}  // namespace

void HostCondition::OnHostList(HostList list, const Pid& own) {
  const bool durable = HasDurableHost(list);
  std::erase_if(list, [&](const ListedHost& one) {
    return one.process == own || !TakesActors(one, durable);
  });
  peers_ = std::move(list);
  knows_peers_ = true;
  peer_delivers_ = std::ranges::any_of(peers_, TakesMessages);
  outranked_ = durable && !durable_;
}

bool HostCondition::PeerOffers(std::string_view method) const {
  return std::ranges::any_of(
      peers_, [&](const ListedHost& peer) { return peer.Offers(method); });
}

bool HostCondition::PeerDelivers(std::optional<std::string_view> method) const {
  if (!method.has_value()) return peer_delivers_;
  return std::ranges::any_of(peers_, [&](const ListedHost& peer) {
    return TakesMessages(peer) && peer.Offers(*method);
  });
}

HostHealth HostCondition::health() const {
  if (stuck_) return HostHealth::kStuck;
  return failed_starts_.size() < kFailingKeys ? HostHealth::kHealthy
                                              : HostHealth::kFailing;
}

// Once all hosts have refused, a host takes a key that it had declined.
std::string HostCondition::WhyRefused(const ActorHeader& header,
                                      bool has_method, raft::Time now) const {
  if (outranked_) return std::string(kVolatileBesideDurable);
  if (stuck_) return std::string(kHostStuck);
  const auto found = declined_.find(header.activate);
  if (found == declined_.end() || header.retry || now >= found->second.until) {
    return "";
  }
  // Callers of the older methods would bring the actor straight back.
  const Declined& declined = found->second;
  const auto offers_both = [&](const ListedHost& peer) {
    return peer.Offers(declined.method) && peer.Offers(header.method);
  };
  const bool takes = declined.cause == Declined::Cause::kMethod && has_method &&
                     std::ranges::none_of(peers_, offers_both);
  return takes ? "" : declined.why;
}

bool HostCondition::HandsOver(const std::string& key) const {
  const auto found = declined_.find(key);
  return !outranked_ && !stuck_ && found != declined_.end() &&
         found->second.cause != Declined::Cause::kBroken;
}

// The host remembers the key, so that other callers move on too.
void HostCondition::Decline(const std::string& key, Declined declined) {
  prune_at_ = std::min(prune_at_, declined.until);
  declined_[key] = std::move(declined);
}

void HostCondition::DeclineForMethod(const std::string& key,
                                     const std::string& method,
                                     raft::Time now) {
  Decline(key, {now + kDeclineTime, std::string(kDeclinedForMethod) + method,
                Declined::Cause::kMethod, method});
}

std::string HostCondition::WhereTo(const std::string& key, raft::Time now) {
  const auto found = declined_.find(key);
  if (found == declined_.end() || found->second.method.empty()) return "";
  found->second.until = now + kDeclineTime;
  return std::string(kMovesForMethod) + found->second.method;
}

// Calls are refused too, or they would bring the actor straight back.
void HostCondition::DeclineForMessages(const std::string& key, bool busy,
                                       raft::Time now) {
  Decline(key, {now + kDeclineTime, "the host cannot run the actor's messages",
                busy ? Declined::Cause::kBusy : Declined::Cause::kMessages});
}

bool HostCondition::DeclinesMessagesOf(const std::string& key,
                                       raft::Time now) const {
  const auto found = declined_.find(key);
  return found != declined_.end() && now < found->second.until &&
         (found->second.cause == Declined::Cause::kMessages ||
          (found->second.cause == Declined::Cause::kMethod &&
           PeerDelivers(found->second.method)));
}

// The start may take as long to fail on each of the other hosts.
void HostCondition::DeclineBroken(const std::string& key,
                                  const std::string& why, raft::Duration took,
                                  raft::Time now) {
  const int64_t others = took.value() * std::ssize(peers_);
  Decline(key, {now + (kDeclineTime + others), why});
}

void HostCondition::NoteFailedStart(const std::string& key, const Env& env) {
  forgive_at_ = env.now + raft::Duration(6 * env.options.hung_after.value());
  if (failed_starts_.size() < kFailingKeys) failed_starts_.insert(key);
}

void HostCondition::InspectSoon(const Env& env) {
  inspect_at_ =
      std::min(inspect_at_,
               env.now + raft::Duration(env.options.hung_after.value() / 10));
}

void HostCondition::OnTick(bool busy, Env* env) {
  if (forgive_at_ <= env->now) {
    forgive_at_ = raft::Time::Never();
    failed_starts_.clear();
  }
  if (prune_at_ <= env->now) {
    std::erase_if(declined_, [&](const auto& one) {
      return one.second.until <= env->now;
    });
    prune_at_ =
        declined_.empty() ? raft::Time::Never() : env->now + kDeclineTime;
  }
  if (inspect_at_ > env->now) return;
  inspect_at_ = raft::Time::Never();
  if (!busy) hung_.clear();
  if (!busy && !stuck_) return;
  InspectSoon(*env);
  env->Emit(InspectHandlers{host_});
}

void HostCondition::OnHandlersSeen(const std::vector<Handler>& handlers,
                                   bool has_free_thread, Env* env) {
  hung_.clear();
  bool progresses = has_free_thread;
  const auto reported = std::exchange(reported_hung_, {});
  for (const Handler& one : handlers) {
    const auto& [activation, method, since] = one.running;
    const raft::Duration time = env->now - since;
    if (time < env->options.hung_after) {
      // Stop hooks have a thread in reserve.
      progresses |= !one.stopping;
      continue;
    }
    hung_.push_back(one);
    if (!one.started && method.empty()) NoteFailedStart(one.key, *env);
    const auto earlier = reported.find(activation);
    if ((earlier != reported.end() && earlier->second == since) ||
        Report(ActorReport::Kind::kHung, one.key, method, HungText(one, time),
               env)) {
      reported_hung_[activation] = since;
    }
  }
  const bool was_stuck = std::exchange(stuck_, !hung_.empty() && !progresses);
  if (stuck_ && !was_stuck) {
    Report(ActorReport::Kind::kHost, "", "",
           "takes no new actors, because " + std::string(kHostStuck), env);
  }
}

raft::Time HostCondition::NextDeadline() const {
  return std::min({inspect_at_, prune_at_, forgive_at_});
}

// A report of a hung handler is postponed, not omitted.
bool HostCondition::Report(ActorReport::Kind kind, const std::string& key,
                           const std::string& method, std::string text,
                           Env* env) {
  ReportLimit& limit = reports_[kind];
  if (limit.resets <= env->now) {
    limit.resets = env->now + kReportInterval;
    limit.sent = 0;
  }
  const bool hung = kind == ActorReport::Kind::kHung;
  if (limit.sent == (hung ? kHungReportsMax : 1)) {
    if (!hung) ++limit.omitted;
    return false;
  }
  ++limit.sent;
  env->Emit(ActorReport{host_, kind, key, method, std::move(text),
                        std::exchange(limit.omitted, 0)});
  return true;
}

std::string HostCondition::ExplainRefusal(const std::string& key,
                                          const CallResult& result, Env* env) {
  std::string cause = PublicCauseOf(result);
  if (const Failure whole = CauseOf(result); whole.detail != cause) {
    Report(ActorReport::Kind::kSaveRefused, key, "",
           "cannot save its changes: " + whole.detail, env);
  }
  return cause;
}

void HostCondition::ReportResult(const std::string& key,
                                 const std::string& method,
                                 const ActorResult& result, Env* env,
                                 bool may_refuse) {
  if (result.status == ActorResult::Status::kThrew &&
      !(may_refuse && ParseRefusal(result.text).has_value())) {
    Report(ActorReport::Kind::kFailed, key, method, "failed: " + result.text,
           env);
  }
  if (result.took >= kSlowHandler) {
    Report(ActorReport::Kind::kSlow, key, method,
           absl::StrCat("took ", result.took.value() / 1'000, " ms"), env);
  }
}

}  // namespace raregistry::registry

#include "registry/actors/actor_runtime.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/base/digest.h"
#include "registry/actors/actor_calls.h"
#include "registry/actors/actor_hosting.h"
#include "registry/actors/eviction.h"
#include "registry/actors/host_entry.h"
#include "registry/actors/placement.h"
#include "registry/actors/subscriptions.h"

namespace raregistry::registry {
namespace {

// A program that connected while the cluster was being founded has no id yet.
bool Differ(raft::FoundingId a, raft::FoundingId b) {
  return a != b && a != raft::FoundingId() && b != raft::FoundingId();
}

}  // namespace

std::string HostIdentityOf(std::string_view nonce) {
  raft::Digest digest;
  digest.AddText(nonce);
  return absl::StrCat(absl::Hex(digest.value(), absl::kZeroPad16));
}

struct ActorRuntime::Parts {
  struct Hosted {
    HostActors settings;
    HostEntry entry;
    ActorHostChanged reported;
    std::optional<Placement> placement;  // while the entry is registered
  };

  void On(raft::Tick tick);
  void On(const ActorSessions& sessions);
  void On(OwnAddress own);
  void On(ClusterResponse&& response);
  void On(StartMessage&& start);
  void On(FlushMessages) { calls.FailAll(/*promised_too=*/false, &env); }
  void On(AbandonActorCalls) { calls.FailAll(/*promised_too=*/true, &env); }
  void On(Subscribe&& event) { subscriptions.Add(std::move(event), &env); }
  void On(Unsubscribe event) { subscriptions.Remove(event.subscription, &env); }
  void On(const HostActors& settings);
  void On(DrainActors drain);
  void On(DrainAllActors);
  void On(BatchRun&& run) { hosting.OnBatchRun(std::move(run), &env); }
  void On(StopRun run) { hosting.OnStopRun(run.activation); }
  void On(ActorRequestReceived&& received);
  void On(ActorLinkEvent&& event);
  void On(const HandlersSeen& seen) { hosting.OnHandlersSeen(seen, &env); }
  void On(CallerCongested change) { hosting.OnCongestion(change, &env); }

  void OnHostList(const ClusterResponse& response);
  void AdvanceHosts();
  ActorHostState StateOf(const Hosted& host) const;

  ActorEnvironment env;
  ActorCalls calls;
  Subscriptions subscriptions;
  ActorHosting hosting;
  Eviction eviction;
  std::map<ActorHostId, Hosted> hosts;
  bool lists_changed = false;
};

void ActorRuntime::Parts::On(raft::Tick tick) {
  env.now = std::max(env.now, tick.now);
  calls.OnTick(&env);
  subscriptions.OnTick(&env);
  hosting.OnTick(&env);
  AdvanceHosts();
  for (auto& [id, host] : hosts) {
    if (!host.placement.has_value()) continue;
    host.placement->Follow(hosting.type(id).confinements_ended, env.now);
    for (const ActivationId actor :
         host.placement->OnTick(hosting.activations().keys(id), &env)) {
      hosting.Stop(actor, ActorStopReason::kRebalance, &env);
    }
  }
  eviction.OnTick(&env);
}

void ActorRuntime::Parts::On(const ActorSessions& sessions) {
  const ActorSessions before = std::exchange(env.sessions, sessions);
  calls.OnSession(before.ids[kCallerSession], &env);
  if (Differ(before.founding, sessions.founding)) {
    calls.ForgetLocations(&env);
    subscriptions.polls().ForgetLocations(&env);
    env.clock_offset = raft::Duration(0);
    for (auto& [id, host] : hosts) host.entry.OnClusterReplaced();
  }
  hosting.OnTick(&env);
  AdvanceHosts();
}

void ActorRuntime::Parts::On(OwnAddress own) {
  env.own = std::move(own);
  AdvanceHosts();
}

void ActorRuntime::Parts::On(ClusterResponse&& response) {
  using enum RequestTag::Purpose;
  switch (response.tag.purpose) {
    case kLocate:
    case kRenewRoute:
    case kListHosts:
    case kCheckLink:
    case kCheckSession:
      return (response.tag.id < ActorCalls::kFirstOfPolls
                  ? calls
                  : subscriptions.polls())
          .OnResponse(response, &env);
    case kGuardMajority:
      return subscriptions.OnGuardResponse(response, &env);
    case kEvict:
      return eviction.OnResponse(response, &env);
    case kLoad:
    case kSave:
    case kConfirm:
    case kConfirmGroup:
    case kVerify:
    case kDue:
    case kTake:
    case kReadDelivery:
    case kEndDelivery:
      return hosting.OnResponse(std::move(response), &env);
    case kSetUpHost:
      hosts.at(ActorHostId(response.tag.id))
          .entry.OnResponse(response.result, &env);
      break;
    case kWatchHosts:
      OnHostList(response);
      break;
    case kRegister:
      if (ErrorOf(response.result) == Error::kNotFound) {
        for (auto& [id, host] : hosts) host.entry.OnRegistryMissing();
      }
      [[fallthrough]];
    case kRelease:
      hosting.OnResponse(std::move(response), &env);
  }
  AdvanceHosts();
}

void ActorRuntime::Parts::OnHostList(const ClusterResponse& response) {
  for (auto& [id, host] : hosts) {
    if (!host.placement.has_value() ||
        host.placement->entry().local != response.tag.id) {
      continue;
    }
    const auto news = host.placement->OnResponse(response.result, &env);
    if (news == Placement::News::kEntryMissing) {
      host.entry.OnEntryMissing();
    } else if (news == Placement::News::kListChanged) {
      lists_changed = true;
      hosting.OnHostList(id, host.placement->hosts(), host.placement->entry(),
                         &env);
    }
  }
}

void ActorRuntime::Parts::On(StartMessage&& start) {
  if (hosting.activations().IsSelfCall(start)) {
    return env.Emit(MessageDone{start.message, Error::kInvalid,
                                "an actor cannot call itself"});
  }
  const bool delays_exit = hosting.activations().IsDraining(start.from);
  calls.Start(std::move(start), &env, delays_exit);
}

void ActorRuntime::Parts::On(const HostActors& settings) {
  if (const auto problem =
          CheckActorName("type", settings.type, kActorTypeBytesMax)) {
    return env.Emit(
        ActorHostChanged{settings.host, ActorHostState::kDrained, *problem});
  }
  hosts.emplace(settings.host,
                Hosted{settings, HostEntry(settings), {settings.host}});
  hosting.AddHost(settings);
  AdvanceHosts();
}

void ActorRuntime::Parts::On(DrainActors drain) {
  const auto found = hosts.find(drain.host);
  if (found == hosts.end()) return;
  found->second.entry.Withdraw();
  found->second.entry.Advance(&env);
  hosting.Drain(drain.host);
}

void ActorRuntime::Parts::On(DrainAllActors) {
  subscriptions.EndAll(&env);
  for (const auto& [id, host] : hosts) On(DrainActors{id});
}

// Session numbers of another founding mean other programs in this cluster.
void ActorRuntime::Parts::On(ActorRequestReceived&& received) {
  CallRequest& request = received.request;
  if (request.actor.has_value() &&
      !Differ(request.actor->founding, env.sessions.founding)) {
    ActorHeader& header = *request.actor;
    if (header.activate.empty()) {
      return hosting.OnRequest(received.ticket, request.process,
                               std::move(header), std::move(request.text),
                               &env);
    }
    for (const auto& [id, host] : hosts) {
      if (host.entry.process() == request.process && host.entry.IsReady(env)) {
        return hosting.Activate(id, header, received.ticket, &env);
      }
    }
  }
  env.Answer(received.ticket, CallOutcome::kNoProcess);
}

void ActorRuntime::Parts::On(ActorLinkEvent&& event) {
  if (event.channel != ActorChannel::kMonitor) {
    ActorCalls& owner =
        event.channel == ActorChannel::kCalls ? calls : subscriptions.polls();
    std::visit([&](auto& what) { owner.OnLink(std::move(what), &env); },
               event.what);
  } else if (const auto* opened = std::get_if<HostOpened>(&event.what)) {
    eviction.OnLink(*opened, &env);
  } else if (const auto* closed = std::get_if<HostClosed>(&event.what)) {
    eviction.OnLink(*closed, &env);
  }
}

ActorHostState ActorRuntime::Parts::StateOf(const Hosted& host) const {
  using enum ActorHostState;
  const ActorHostId id = host.settings.host;
  if (!host.entry.withdrawn()) {
    return host.entry.IsReady(env) && hosting.type(id).condition.MayServe()
               ? kAccepting
               : kWaiting;
  }
  if (!hosting.HasStopped(id)) return kDraining;
  return host.entry.removed() && hosting.activations().keys(id).empty()
             ? kDrained
             : kStopped;
}

void ActorRuntime::Parts::AdvanceHosts() {
  for (auto next = hosts.begin(); next != hosts.end();) {
    const auto current = next++;
    auto& [id, host] = *current;
    host.entry.SetHealth(hosting.type(id).condition.health());
    host.entry.Advance(&env);
    const Pid entry = host.entry.process();
    if (entry !=
        (host.placement.has_value() ? host.placement->entry() : Pid())) {
      host.placement.reset();
      if (entry != Pid()) host.placement.emplace(host.settings, entry, env.now);
      lists_changed = true;
    }
    ActorHostChanged status{id, StateOf(host)};
    hosting.SetAccepting(id, status.state == ActorHostState::kAccepting);
    if (status.state == ActorHostState::kWaiting) {
      status.why = host.entry.trouble();
      if (hosting.type(id).condition.outranked()) {
        status.why = {Error::kInvalid, std::string(kVolatileBesideDurable)};
      }
    }
    if (status == host.reported) continue;
    host.reported = status;
    env.Emit(status);
    if (status.state != ActorHostState::kDrained) continue;
    hosting.RemoveHost(id);
    hosts.erase(current);
  }
  if (!std::exchange(lists_changed, false)) return;
  HostList monitored;
  for (const auto& [id, host] : hosts) {
    if (!host.placement.has_value()) continue;
    host.placement->AddSuccessors(env.identity, &monitored);
  }
  eviction.Monitor(monitored, &env);
}

ActorRuntime::ActorRuntime(const ActorsOptions& options,
                           const CallsOptions& calls, std::string identity,
                           raft::Time now)
    : parts_(std::make_unique<Parts>()) {
  parts_->env = {options, calls, std::move(identity), now};
}

ActorRuntime::ActorRuntime(const ActorRuntime& other)
    : parts_(std::make_unique<Parts>(*other.parts_)) {}

ActorRuntime& ActorRuntime::operator=(const ActorRuntime& other) {
  if (this != &other) parts_ = std::make_unique<Parts>(*other.parts_);
  return *this;
}

ActorRuntime::~ActorRuntime() = default;

void ActorRuntime::Step(ActorEvent&& event, ActorEffects* effects) {
  std::visit([this](auto& one) { parts_->On(std::move(one)); }, event);
  parts_->calls.Settle(&parts_->env);
  parts_->subscriptions.Settle(&parts_->env);
  parts_->hosting.Settle(&parts_->env);
  const auto changes = [this](const auto& host) {
    return host.second.entry.withdrawn() ||
           host.second.entry.health() !=
               parts_->hosting.type(host.first).condition.health();
  };
  if (std::ranges::any_of(parts_->hosts, changes)) parts_->AdvanceHosts();
  effects->clear();
  effects->swap(parts_->env.effects);
}

raft::Time ActorRuntime::NextDeadline() const {
  raft::Time next = std::min({parts_->calls.NextDeadline(),
                              parts_->subscriptions.NextDeadline(),
                              parts_->hosting.NextDeadline(parts_->env),
                              parts_->eviction.NextDeadline()});
  for (const auto& [id, host] : parts_->hosts) {
    next = std::min(next, host.entry.NextDeadline());
    if (!host.placement.has_value()) continue;
    next = std::min(next, host.placement->NextDeadline());
  }
  return next;
}

std::vector<std::string> ActorRuntime::TakeReports(LinkId link) {
  std::vector<std::string> reports;
  for (const auto& [id, host] : parts_->hosts) {
    if (host.entry.process() == Pid()) continue;
    std::string report = parts_->hosting.meter(id).TakeReport(
        host.settings.type, parts_->hosting.type(id).condition,
        {link, host.entry.process().session}, parts_->env.now);
    if (!report.empty()) reports.push_back(std::move(report));
  }
  return reports;
}

const ActorHosting& ActorRuntime::hosted_actors() const {
  return parts_->hosting;
}

const ActorSessions& ActorRuntime::sessions() const {
  return parts_->env.sessions;
}

std::optional<uint32_t> ActorRuntime::SessionHolding(const std::string& type,
                                                     const std::string& key,
                                                     Revision token) const {
  return parts_->hosting.activations().SessionHolding(type, key, token);
}

bool ActorRuntime::hosting() const {
  return !parts_->hosts.empty() && parts_->env.HasLease(kHostSession);
}

bool ActorRuntime::calling() const { return parts_->calls.size() > 0; }

const CallMeter& ActorRuntime::call_meter() const {
  return parts_->calls.meter();
}

bool ActorRuntime::subscribed() const {
  return parts_->subscriptions.size() > 0;
}

std::vector<MethodCounts> ActorRuntime::CountsOf(ActorHostId host) const {
  if (!parts_->hosts.contains(host)) return {};
  return parts_->hosting.CountsOf(host);
}

size_t ActorRuntime::objects(uint32_t session) const {
  return parts_->hosting.objects_in(session);
}

size_t ActorRuntime::entries() const {
  return parts_->calls.entries() + parts_->subscriptions.entries() +
         parts_->hosting.entries() + parts_->eviction.size() +
         parts_->hosts.size();
}

RAREGISTRY_DEFINE_VARIANT(ActorEvent);
RAREGISTRY_DEFINE_VARIANT(ActorEffect);

}  // namespace raregistry::registry
